//! Parses a text by a pattern, as Java's `DateTimeFormatter` does in its strict mode.

use super::names::{ERAS, region, strip_generic_zone_name, strip_name, strip_zone_name};
use super::pattern::{Item, ParserPolicy, Pattern, UPGRADE};
use super::{DAY, HOUR, MINUTE, SECOND, civil, parse::Moment, zone::Zone};
use firesteel_spark_tree::Condition;

/// What a text has said.
#[derive(Debug, Clone, Copy, Default)]
struct Fields {
    era: Option<i64>,
    year: Option<i64>,
    quarter: Option<i64>,
    month: Option<i64>,
    day: Option<i64>,
    day_of_year: Option<i64>,
    weekday: Option<i64>,
    hour: Option<i64>,
    hour_of_half: Option<i64>,
    half: Option<i64>,
    minute: Option<i64>,
    second: Option<i64>,
    nanos: Option<i64>,
    zone: Option<Zone>,
}

/// A field may be given twice, with one value.
fn set(field: &mut Option<i64>, value: i64) -> Option<()> {
    (*field.get_or_insert(value) == value).then_some(())
}

fn is_possible(zone: Zone) -> bool {
    !matches!(zone, Zone::Fixed(offset) if offset.abs() > 18 * HOUR)
}

impl Pattern {
    /// The moment that a text names; `None` if it does not follow the pattern, or its fields contradict each other.
    /// The legacy parser has rules of its own for a time in the session's `zone`.
    pub fn read(&self, text: &str, zone: &Zone) -> Result<Option<Moment>, Condition> {
        Ok(self.read_any_offset(text, Some(zone))?.filter(|moment| moment.zone.is_none_or(is_possible)))
    }

    /// Without a zone, whichever the text has.
    pub(crate) fn read_local(&self, text: &str) -> Result<Option<i64>, Condition> {
        Ok(self.read_any_offset(text, None)?.map(|moment| moment.local))
    }

    /// The days since 1970 that a text names.
    #[inline]
    pub(crate) fn read_date(&self, text: &str) -> Result<Option<i32>, Condition> {
        Ok(self.read_local(text)?.and_then(|local| local.div_euclid(DAY).try_into().ok()))
    }

    #[inline]
    fn read_any_offset(&self, text: &str, zone: Option<&Zone>) -> Result<Option<Moment>, Condition> {
        if self.policy == ParserPolicy::Legacy {
            return Ok(self.read_legacy(text, zone));
        }
        self.check_readable()?;
        if self.fixed.items == self.items.len()
            && let Some(local) = self.fixed.read(text.as_bytes())
        {
            return Ok(Some(Moment { local, zone: None, only_time: false }));
        }
        let mut fields = Fields::default();
        let rest = self.read_items(&self.items, text, &mut fields);
        let moment = rest.filter(|rest| rest.is_empty()).and_then(|_| self.moment(fields));
        if moment.is_none() {
            self.check_legacy(text, zone)?;
        }
        Ok(moment)
    }

    /// Under the policy `EXCEPTION`, fails for a text that the legacy parser reads.
    pub(crate) fn check_legacy(&self, text: &str, zone: Option<&Zone>) -> Result<(), Condition> {
        if self.policy != ParserPolicy::Exception || self.read_legacy(text, zone).is_none() {
            return Ok(());
        }

        let message = format!(
            "only the legacy parser reads '{text}'; set spark.sql.legacy.timeParserPolicy to LEGACY or CORRECTED"
        );
        let name = "INCONSISTENT_BEHAVIOR_CROSS_VERSION.PARSE_DATETIME_BY_NEW_PARSER";
        Err(Condition::new(name, "42K0B", message)
            .with("datetime", format!("'{text}'"))
            .with("config", "\"spark.sql.legacy.timeParserPolicy\"")
            .raised_as(UPGRADE))
    }

    fn moment(&self, mut fields: Fields) -> Option<Moment> {
        let year = match (fields.era, fields.year) {
            (Some(_), Some(..1)) => return None,
            (Some(0), Some(year)) => 1 - year,
            (None, Some(_)) if self.has_era => 1970,
            (_, year) => year.unwrap_or(1970),
        };
        let first = i64::from(civil::checked_days(year, 1, 1)?);
        if let Some(day) = fields.day_of_year {
            let (of_year, month, day) = civil::date(first + day.min(400) - 1);
            (of_year == year).then_some(())?;
            set(&mut fields.month, month)?;
            set(&mut fields.day, day)?;
        }
        let days = i64::from(civil::checked_days(year, fields.month.unwrap_or(1), fields.day.unwrap_or(1))?);
        if let (Some(_), Some(month), Some(_)) = (fields.year, fields.month, fields.day) {
            set(&mut fields.weekday, civil::weekday(days))?;
            set(&mut fields.quarter, (month + 2) / 3)?;
        }
        // Java checks an offset only when it has a whole date and a time to apply it to.
        let has_time = fields.hour.or(fields.hour_of_half.and(fields.half)).is_some();
        if has_time && fields.year.and(fields.month).and(fields.day).is_some() {
            fields.zone.is_none_or(is_possible).then_some(())?;
        }
        let hour = fields.hour.unwrap_or(fields.hour_of_half.unwrap_or(0) + 12 * fields.half.unwrap_or(0));
        set(&mut fields.hour_of_half, hour % 12)?;
        set(&mut fields.half, hour / 12)?;
        let (minute, second) = (fields.minute.unwrap_or(0), fields.second.unwrap_or(0));
        (hour < 24 && minute < 60 && second < 60).then_some(())?;
        let time = hour * HOUR + minute * MINUTE + second * SECOND + fields.nanos.unwrap_or(0) / 1_000;
        Some(Moment { local: days.checked_mul(DAY)?.checked_add(time)?, zone: fields.zone, only_time: false })
    }

    fn read_items<'a>(&self, items: &[Item], mut text: &'a str, fields: &mut Fields) -> Option<&'a str> {
        for (at, item) in items.iter().enumerate() {
            text = match item {
                Item::Text(expected) if let Some(rest) = text.strip_prefix(expected) => rest,
                Item::Text(expected) => strip_name(text, &[expected.as_str()])?.1,
                Item::Optional(items) => {
                    let before = *fields;
                    self.read_items(items, text, fields).unwrap_or_else(|| {
                        *fields = before;
                        text
                    })
                }
                Item::Field(letter, count) => match digit_counts(*letter, *count) {
                    Some(digits) => read_number((*letter, *count), digits, &items[at + 1..], text, fields)?,
                    None => self.read_word(*letter, *count, text, fields)?,
                },
            };
        }
        Some(text)
    }

    fn read_word<'a>(
        &self,
        letter: char,
        count: usize,
        text: &'a str,
        fields: &mut Fields,
    ) -> Option<&'a str> {
        let long = usize::from(count >= 4);
        let (field, names, first): (_, &[&str], _) = match letter {
            'M' => (&mut fields.month, &self.names.months[long], 1),
            'L' => (&mut fields.month, &self.names.standalone_months[long], 1),
            'E' => (&mut fields.weekday, &self.names.weekdays[long], 1),
            'a' => (&mut fields.half, &self.names.am_pm, 0),
            'G' => (&mut fields.era, &ERAS[long], 0),
            'Q' | 'q' => (&mut fields.quarter, &["Q1", "Q2", "Q3", "Q4"], 1),
            _ => {
                let (zone, rest) = read_zone(letter, count, text)?;
                // An offset decides where there is a region, too.
                if !matches!(fields.zone, Some(Zone::Fixed(_))) {
                    fields.zone = Some(zone);
                }
                return Some(rest);
            }
        };
        let (index, rest) = strip_name(text, names)?;
        set(field, index as i64 + first).map(|()| rest)
    }
}

/// The least and the most digits of a numeric field.
fn digit_counts(letter: char, count: usize) -> Option<(usize, usize)> {
    match (letter, count) {
        ('S', _) => Some((1, count)),
        ('y', 1 | 3..) => Some((count, 18)),
        ('D', 2..) => Some((count, 3)),
        ('y' | 'M' | 'L' | 'Q' | 'q' | 'd' | 'H' | 'k' | 'K' | 'h' | 'm' | 's', 2) => Some((2, 2)),
        ('M' | 'L' | 'Q' | 'q' | 'd' | 'D' | 'F' | 'H' | 'k' | 'K' | 'h' | 'm' | 's', 1) => Some((1, 18)),
        _ => None,
    }
}

/// A field of variable width leaves their digits to the fields of fixed width that follow it directly.
fn read_number<'a>(
    (letter, count): (char, usize),
    (least, most): (usize, usize),
    following: &[Item],
    text: &'a str,
    fields: &mut Fields,
) -> Option<&'a str> {
    let fixed_width = |item: &Item| match item {
        Item::Field(letter, count) => digit_counts(*letter, *count).filter(|(least, most)| least == most),
        _ => None,
    };
    let reserved: usize = match letter {
        'S' => 0,
        _ => following.iter().map_while(fixed_width).map(|(width, _)| width).sum(),
    };
    let sign = text.bytes().next().filter(|sign| letter == 'y' && count != 2 && b"+-".contains(sign));
    let text = &text[usize::from(sign.is_some())..];
    let found = text.bytes().take_while(u8::is_ascii_digit).count();
    let used = found.saturating_sub(reserved).clamp(least, most);
    (used <= found).then_some(())?;
    let value = text[..used].bytes().fold(0, |value, digit| value * 10 + i64::from(digit - b'0'));
    let within = |least: i64, most: i64| (least..=most).contains(&value).then_some(value);
    match letter {
        'y' if count == 2 => set(&mut fields.year, 2000 + value),
        'y' if sign == Some(b'-') => set(&mut fields.year, -within(1, 999_999_999)?),
        // A year that is wider than its pattern has a plus, and no other has.
        'y' if sign.is_some() != (count >= 4 && used > count) => None,
        'y' => set(&mut fields.year, within(0, 999_999_999)?),
        'Q' | 'q' => set(&mut fields.quarter, within(1, 4)?),
        'M' | 'L' => set(&mut fields.month, value),
        'd' => set(&mut fields.day, value),
        'D' => set(&mut fields.day_of_year, value),
        'H' => set(&mut fields.hour, value),
        'k' => set(&mut fields.hour, within(1, 24)? % 24),
        'K' => set(&mut fields.hour_of_half, within(0, 11)?),
        'h' => set(&mut fields.hour_of_half, within(1, 12)? % 12),
        'm' => set(&mut fields.minute, value),
        's' => set(&mut fields.second, value),
        'S' => set(&mut fields.nanos, value * 10i64.pow(9 - used as u32)),
        _ => Some(()),
    }?;
    Some(&text[used..])
}

fn read_zone(letter: char, count: usize, text: &str) -> Option<(Zone, &str)> {
    match (letter, count) {
        ('X', _) | ('Z', 5) | ('V' | 'z', _) if text.starts_with(['Z', 'z']) && !text.starts_with("Zulu") => {
            Some((Zone::UTC, &text[1..]))
        }
        ('X' | 'x', 1) => read_offset(text, "", 1..=2),
        ('X' | 'x', 2) | ('Z', 1..=3) => read_offset(text, "", 2..=2),
        ('X' | 'x', 3) => read_offset(text, ":", 2..=2),
        ('X' | 'x', 4) => read_offset(text, "", 2..=3),
        ('X' | 'x' | 'Z', 5) => read_offset(text, ":", 2..=3),
        ('O' | 'Z', _) => {
            let rest = strip_name(text, &["GMT"])?.1;
            match rest.as_bytes() {
                [sign @ (b'+' | b'-'), b'0'..=b'9', more @ ..]
                    if count == 1 && !more.first().is_some_and(u8::is_ascii_digit) =>
                {
                    let padded = format!("{}0{}", char::from(*sign), &rest[1..]);
                    read_offset(&padded, ":", 1..=3)
                        .map(|(zone, left)| (zone, &rest[rest.len() - left.len()..]))
                }
                [b'+' | b'-', ..] => read_offset(rest, ":", if count == 1 { 1..=3 } else { 2..=3 }),
                _ => Some((Zone::UTC, rest)),
            }
        }
        _ if text.starts_with(['+', '-']) => possible_offset(text),
        _ => {
            if let Some((_, rest)) = strip_name(text, &["UTC", "GMT", "UT"]) {
                return possible_offset(rest).or(Some((Zone::UTC, rest)));
            }
            let end = text.find(|c: char| !c.is_ascii_alphanumeric() && !"+-/_".contains(c));
            let (id, rest) = text.split_at(end.unwrap_or(text.len()));
            let by_id =
                (id.len() > 3 || letter == 'V').then(|| region(id)).flatten().map(|zone| (zone, rest));
            let has_style =
                |(_, rest): &(Zone, &str)| text[..text.len() - rest.len()].contains(' ') == (count == 4);
            by_id.or_else(|| {
                strip_zone_name(text)
                    .or_else(|| strip_generic_zone_name(text))
                    .filter(|found| letter == 'z' && has_style(found))
            })
        }
    }
}

fn possible_offset(text: &str) -> Option<(Zone, &str)> {
    read_offset(text, ":", 2..=3).filter(|(zone, _)| is_possible(*zone))
}

/// A sign and so many of hours, minutes and seconds, of two digits each.
pub(super) fn read_offset<'a>(
    text: &'a str,
    separator: &str,
    parts: std::ops::RangeInclusive<usize>,
) -> Option<(Zone, &'a str)> {
    let (mut rest, mut offset) = (text.strip_prefix(['+', '-'])?, 0);
    for (at, unit) in [HOUR, MINUTE, SECOND].into_iter().enumerate().take(*parts.end()) {
        let digits = rest.strip_prefix(if at == 0 { "" } else { separator });
        match digits.map(|digits| (digits.as_bytes(), digits)) {
            Some(([tens @ b'0'..=b'5', ones @ b'0'..=b'9', ..], digits)) => {
                offset += i64::from((tens - b'0') * 10 + (ones - b'0')) * unit;
                rest = &digits[2..];
            }
            _ if at < *parts.start() => return None,
            _ => break,
        }
    }
    Some((Zone::Fixed(if text.starts_with('-') { -offset } else { offset }), rest))
}
