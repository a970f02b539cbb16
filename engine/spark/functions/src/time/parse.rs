//! Dates and instants from text, as casts read them.

use super::{DAY, HOUR, MINUTE, SECOND, civil, zone::Zone};

/// Java's idea of space: everything up to the blank.
#[inline]
pub(crate) fn trim(text: &str) -> &str {
    if matches!(text.as_bytes(), [b'!'..=b'~', .., b'!'..=b'~']) {
        return text;
    }
    text.trim_matches(|c: char| c <= ' ' || c == '\u{7f}')
}

/// Days since 1970 of `2020`, `2020-1`, `2020-01-31`, the last with anything behind a blank or `T`.
pub fn date(text: &str) -> Option<i32> {
    let (date, rest) = date_part(trim(text), 7)?;
    (rest.is_none() || date.complete).then(|| civil::checked_days(date.year, date.month, date.day)).flatten()
}

struct Date {
    year: i64,
    month: i64,
    day: i64,
    complete: bool,
}

#[inline(always)]
fn two_digits(tens: u8, ones: u8) -> Option<i64> {
    (tens.is_ascii_digit() && ones.is_ascii_digit()).then(|| i64::from((tens & 15) * 10 + (ones & 15)))
}

/// A date, and what follows the blank or `T` behind it.
#[inline(always)]
fn date_part(text: &str, year_digits: usize) -> Option<(Date, Option<&str>)> {
    iso_date(text).map_or_else(|| loose_date_part(text, year_digits), |date| Some((date, text.get(11..))))
}

#[inline(always)]
fn iso_date(text: &str) -> Option<Date> {
    let (&[c1, c2, y1, y2, b'-', m1, m2, b'-', d1, d2], [] | [b' ' | b'T', ..]) =
        text.as_bytes().split_first_chunk()?
    else {
        return None;
    };
    Some(Date {
        year: two_digits(c1, c2)? * 100 + two_digits(y1, y2)?,
        month: two_digits(m1, m2)?,
        day: two_digits(d1, d2)?,
        complete: true,
    })
}

fn loose_date_part(text: &str, year_digits: usize) -> Option<(Date, Option<&str>)> {
    let (negative, unsigned) = match text.as_bytes().first()? {
        b'-' => (true, &text[1..]),
        b'+' => (false, &text[1..]),
        _ => (false, text),
    };
    let end = unsigned.find([' ', 'T']).unwrap_or(unsigned.len());
    let mut parts = unsigned[..end].split('-');
    let year = number(parts.next()?, 4, year_digits)?;
    let month = parts.next().map(|part| number(part, 1, 2));
    let day = parts.next().map(|part| number(part, 1, 2));
    if parts.next().is_some() {
        return None;
    }
    let date = Date {
        year: if negative { -year } else { year },
        month: month.unwrap_or(Some(1))?,
        day: day.unwrap_or(Some(1))?,
        complete: day.is_some(),
    };
    Some((date, unsigned.get(end + 1..)))
}

fn number(text: &str, least: usize, most: usize) -> Option<i64> {
    let fits = (least..=most).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_digit());
    fits.then(|| text.parse().ok()).flatten()
}

/// What a text says of an instant: microseconds on a clock, and whose clock that is, if it says so.
#[derive(Debug, Clone, Copy)]
pub struct Moment {
    pub local: i64,
    pub zone: Option<Zone>,
    /// A time alone, which is meant of today.
    pub only_time: bool,
}

impl Moment {
    /// Gives a time alone the date that its zone, or else this one, has now.
    pub(crate) fn on_today(self, zone: &Zone) -> Self {
        if !self.only_time {
            return self;
        }
        let now = std::time::SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as i64;
        let today = self.zone.as_ref().unwrap_or(zone).local(now).div_euclid(DAY);
        Self { local: today * DAY + self.local, only_time: false, ..self }
    }

    pub fn instant(&self, zone: &Zone) -> i64 {
        self.zone.as_ref().unwrap_or(zone).instant(self.local)
    }
}

/// `2020-01-31 1:02:03.5 Europe/Berlin`, with less of it where Spark takes less.
pub fn timestamp(text: &str) -> Option<Moment> {
    let is_padded = !text.starts_with('T');
    let text = trim(text);
    if is_padded && text.starts_with('T') {
        return None;
    }
    let only_time = matches!(text.as_bytes(), [b'T' | b':', ..] | [_, b':', ..] | [_, _, b':', ..]);
    if only_time {
        let (micros, zone) = time(text.strip_prefix('T').unwrap_or(text))?;
        return Some(Moment { local: micros, zone, only_time });
    }
    let (date, rest) = date_part(text, 6)?;
    let days = i64::from(civil::checked_days(date.year, date.month, date.day)?);
    let midnight = days.checked_mul(DAY)?;
    let (micros, zone) = match rest {
        None => (0, None),
        Some(rest) if date.complete => time(rest)?,
        Some(_) => return None,
    };
    Some(Moment { local: midnight.checked_add(micros)?, zone, only_time })
}

/// Microseconds since midnight, and the zone behind them.
fn time(text: &str) -> Option<(i64, Option<Zone>)> {
    #[inline(always)]
    fn next(rest: &str) -> Option<(i64, &str, bool)> {
        match rest.strip_prefix(':') {
            Some(rest) => digits(rest).map(|(value, rest)| (value, rest, true)),
            None => Some((0, rest, false)),
        }
    }
    let (hour, rest) = digits(text)?;
    let (minute, rest, _) = next(rest)?;
    let (second, rest, has_seconds) = next(rest)?;
    if !has_seconds && !rest.is_empty() {
        return None;
    }
    let (fraction, rest) = match rest.strip_prefix('.') {
        Some(rest) => {
            let end = rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len());
            let shown = &rest[..end.min(6)];
            let value: i64 = if shown.is_empty() { 0 } else { shown.parse().ok()? };
            (value * 10i64.pow(6 - shown.len() as u32), &rest[end..])
        }
        None => (0, rest),
    };
    if hour > 23 || minute > 59 || second > 59 {
        return None;
    }
    let zone = match if rest.is_empty() { rest } else { rest.trim_matches(|c| c <= ' ') } {
        "" => None,
        "Z" => Some(Zone::UTC),
        name => Some(Zone::find(name)?),
    };
    Some((hour * HOUR + minute * MINUTE + second * SECOND + fraction, zone))
}

/// One or two digits, and what follows.
#[inline(always)]
fn digits(text: &str) -> Option<(i64, &str)> {
    match *text.as_bytes() {
        [_, b'0'..=b'9', b'0'..=b'9', ..] => None,
        [tens, ones @ b'0'..=b'9', ..] => Some((two_digits(tens, ones)?, &text[2..])),
        [ones, ..] => Some((two_digits(b'0', ones)?, &text[1..])),
        [] => None,
    }
}
