//! Texts read by a pattern of Java's.

use super::pattern::{Item, Pattern, month_name, weekday_name};
use super::{DAY, HOUR, MINUTE, SECOND, civil, parse::Moment, zone::Zone};

/// What a text said.
#[derive(Debug, Clone, Default)]
struct Fields {
    year: Option<i64>,
    month: Option<i64>,
    day: Option<i64>,
    day_of_year: Option<i64>,
    hour: Option<i64>,
    /// 0 to 11.
    half_hour: Option<i64>,
    afternoon: Option<bool>,
    minute: Option<i64>,
    second: Option<i64>,
    micros: Option<i64>,
    before_christ: bool,
    is_loose: bool,
    zone: Option<Zone>,
}

impl Pattern {
    /// The moment that a text names; nothing if it does not follow the pattern to its end, or names no day that there is.
    pub(crate) fn read(&self, text: &str) -> Option<Moment> {
        self.read_as(text, false)
    }

    /// Loosely, as Spark 2 did: numbers have any length, names either form, and anything may follow.
    pub(crate) fn read_as(&self, text: &str, is_loose: bool) -> Option<Moment> {
        let mut fields = Fields { is_loose, ..Fields::default() };
        let rest = read_items(&self.items, text, &mut fields)?;
        if !rest.is_empty() && !is_loose {
            return None;
        }
        fields.moment()
    }

    /// Whether this is what casts read anyway.
    pub fn text(&self) -> &str {
        &self.text
    }
}

impl Fields {
    fn moment(self) -> Option<Moment> {
        let year = self.year.unwrap_or(1970);
        let year = if self.before_christ { 1 - year } else { year };
        let days = match self.day_of_year {
            Some(day) if self.month.is_none() && self.day.is_none() => {
                let most = if civil::is_leap(year) { 366 } else { 365 };
                (1..=most).contains(&day).then(|| civil::days(year, 1, 1) + day - 1)?
            }
            _ => i64::from(civil::checked_days(year, self.month.unwrap_or(1), self.day.unwrap_or(1))?),
        };
        let hour = match (self.hour, self.half_hour) {
            (Some(hour), _) => hour,
            (None, Some(hour)) => hour + if self.afternoon.unwrap_or(false) { 12 } else { 0 },
            (None, None) if self.afternoon == Some(true) => 12,
            (None, None) => 0,
        };
        let (minute, second) = (self.minute.unwrap_or(0), self.second.unwrap_or(0));
        if hour > 23 || minute > 59 || second > 59 {
            return None;
        }
        let time = hour * HOUR + minute * MINUTE + second * SECOND + self.micros.unwrap_or(0);
        Some(Moment { local: days.checked_mul(DAY)?.checked_add(time)?, zone: self.zone, only_time: false })
    }
}

fn read_items<'a>(items: &[Item], mut text: &'a str, fields: &mut Fields) -> Option<&'a str> {
    for (at, item) in items.iter().enumerate() {
        text = match item {
            Item::Text(expected) => {
                let start = text.get(..expected.len())?;
                start.eq_ignore_ascii_case(expected).then(|| &text[expected.len()..])?
            }
            Item::Optional(items) => {
                let mut tried = fields.clone();
                match read_items(items, text, &mut tried) {
                    Some(rest) => {
                        *fields = tried;
                        rest
                    }
                    None => text,
                }
            }
            Item::Field(letter, count) => {
                // Digits that follow one another without anything between them have fixed places.
                let adjacent =
                    matches!(items.get(at + 1), Some(Item::Field(next, n)) if is_number(*next, *n));
                read_field(*letter, *count, adjacent, text, fields)?
            }
        };
    }
    Some(text)
}

fn is_number(letter: char, count: usize) -> bool {
    match letter {
        'M' | 'L' | 'Q' | 'q' => count <= 2,
        'y' | 'd' | 'D' | 'F' | 'H' | 'k' | 'K' | 'h' | 'm' | 's' | 'S' => true,
        _ => false,
    }
}

fn read_field<'a>(
    letter: char,
    count: usize,
    adjacent: bool,
    text: &'a str,
    fields: &mut Fields,
) -> Option<&'a str> {
    if is_number(letter, count) {
        return read_number(letter, count, adjacent, text, fields);
    }
    let read_name = |text, count, name: fn(usize) -> Option<&'static str>| match fields.is_loose {
        true => read_name(text, 4, name).or_else(|| read_name(text, 3, name)),
        false => read_name(text, count, name),
    };
    match letter {
        'M' | 'L' => {
            let (month, rest) =
                read_name(text, count, |index| (index < 12).then(|| month_name(index as i64 + 1)))?;
            fields.month = Some(month as i64 + 1);
            Some(rest)
        }
        'E' => Some(
            read_name(text, count.max(3), |index| (index < 7).then(|| weekday_name(index as i64 + 1)))?.1,
        ),
        'a' => {
            let half = text.get(..2)?;
            fields.afternoon = Some(half.eq_ignore_ascii_case("pm"));
            (half.eq_ignore_ascii_case("am") || half.eq_ignore_ascii_case("pm")).then(|| &text[2..])
        }
        'G' => {
            let era = text.get(..2)?;
            fields.before_christ = era.eq_ignore_ascii_case("bc");
            (era.eq_ignore_ascii_case("ad") || era.eq_ignore_ascii_case("bc")).then(|| &text[2..])
        }
        'X' | 'x' | 'Z' | 'O' if text.starts_with(['Z', 'z']) => {
            fields.zone = Some(Zone::UTC);
            Some(&text[1..])
        }
        'X' | 'x' | 'Z' | 'O' | 'z' | 'V' => {
            let inside = |c: char| c.is_ascii_alphanumeric() || "+-:/_".contains(c);
            let end = text.find(|c| !inside(c)).unwrap_or(text.len());
            fields.zone = Some(Zone::find(&text[..end])?);
            Some(&text[end..])
        }
        _ => None,
    }
}

fn read_number<'a>(
    letter: char,
    count: usize,
    adjacent: bool,
    text: &'a str,
    fields: &mut Fields,
) -> Option<&'a str> {
    let (sign, text) = match text.as_bytes().first() {
        Some(b'-') if letter == 'y' => (-1, &text[1..]),
        Some(b'+') if letter == 'y' && count >= 4 => (1, &text[1..]),
        _ => (1, text),
    };
    let found = text.bytes().take_while(u8::is_ascii_digit).count();
    let (least, most) = match letter {
        _ if fields.is_loose && !adjacent => (1, 9),
        'S' => (1, count),
        'y' if count == 2 || count >= 4 => (count, count),
        _ if count >= 2 || adjacent => (count, count),
        'y' => (1, 10),
        'D' => (1, 3),
        _ => (1, 2),
    };
    let used = found.min(most);
    if used < least {
        return None;
    }
    let (digits, rest) = text.split_at(used);
    let value = sign * digits.parse::<i64>().ok()?;
    match letter {
        // Two digits name a year from eighty years ago to twenty ahead.
        'y' if fields.is_loose && count <= 2 && used == 2 => {
            let now = std::time::SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
            let first = civil::date((now / 86_400) as i64).0 - 80;
            fields.year = Some(first + (value - first).rem_euclid(100));
        }
        'S' if fields.is_loose => fields.micros = Some((value < 1000).then_some(value * 1000)?),
        'y' if count == 2 && !fields.is_loose => fields.year = Some(2000 + value),
        'y' => fields.year = Some(value),
        'M' | 'L' => fields.month = Some(value),
        'd' => fields.day = Some(value),
        'D' => fields.day_of_year = Some(value),
        'H' => fields.hour = Some(value),
        'k' => fields.hour = Some((1..=24).contains(&value).then_some(value % 24)?),
        'K' => fields.half_hour = Some((0..=11).contains(&value).then_some(value)?),
        'h' => fields.half_hour = Some((1..=12).contains(&value).then_some(value % 12)?),
        'm' => fields.minute = Some(value),
        's' => fields.second = Some(value),
        'S' => fields.micros = Some(format!("{digits:0<6}")[..6].parse().ok()?),
        _ => {}
    }
    Some(rest)
}

/// Which of some names a text begins with, whole or its first three letters.
fn read_name(
    text: &str,
    count: usize,
    name: impl Fn(usize) -> Option<&'static str>,
) -> Option<(usize, &str)> {
    let mut index = 0;
    while let Some(name) = name(index) {
        let name = if count == 3 { &name[..3] } else { name };
        if text.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name)) {
            return Some((index, &text[name.len()..]));
        }
        index += 1;
    }
    None
}
