//! Dates and times in other forms than `2024-12-31 23:59:59`.

use super::{Kind, Options};
use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime};

/// Forms that can mean one day only: with the year first, with the month's name, and, as nobody writes a month before a point, with points.
const CLEAR: [&str; 7] =
    ["%Y/%m/%d", "%Y.%m.%d", "%d.%m.%Y", "%d %b %Y", "%d-%b-%Y", "%b %d, %Y", "%d %B %Y"];

/// The date as programs write it, if its form is the one that was named, or clear by itself.
pub fn read(text: &str, kind: Kind, options: &Options) -> Option<String> {
    let text = text.trim();
    match kind {
        Kind::Date => {
            let date = match &options.date_format {
                Some(format) => NaiveDate::parse_from_str(text, format).ok(),
                None if is_iso(text) => None,
                None => clear_date(text),
            };
            date.map(|date| date.format("%Y-%m-%d").to_string())
        }
        Kind::Time => {
            let time = NaiveTime::parse_from_str(text, options.time_format.as_ref()?).ok()?;
            Some(time.format("%H:%M:%S%.f").to_string())
        }
        Kind::Timestamp => {
            let time = NaiveDateTime::parse_from_str(text, options.timestamp_format.as_ref()?).ok()?;
            Some(time.format("%Y-%m-%dT%H:%M:%S%.f").to_string())
        }
        Kind::Instant => {
            let format = options.timestamp_tz_format.as_ref().or(options.timestamp_format.as_ref())?;
            match DateTime::parse_from_str(text, format) {
                Ok(time) => Some(time.to_rfc3339()),
                // Without an offset it is in the column's own time zone.
                Err(_) => {
                    let time = NaiveDateTime::parse_from_str(text, format).ok()?;
                    Some(time.format("%Y-%m-%dT%H:%M:%S%.f").to_string())
                }
            }
        }
        _ => None,
    }
}

/// Whether it begins as `2024-` does.
pub fn is_iso(text: &str) -> bool {
    matches!(text.as_bytes(), [a, b, c, d, b'-', ..] if [a, b, c, d].iter().all(|b| b.is_ascii_digit()))
}

/// A date that can be no other one.
pub fn clear_date(text: &str) -> Option<NaiveDate> {
    // Years of two digits are not clear.
    let has_year = text.as_bytes().split(|b| !b.is_ascii_digit()).any(|digits| digits.len() == 4);
    has_year.then(|| CLEAR.iter().find_map(|format| NaiveDate::parse_from_str(text, format).ok()))?
}

/// The format by which texts with slashes would be dates, as somebody has to say it: `None` for texts that are none.
pub fn slashed<'a>(mut texts: impl Iterator<Item = &'a str>) -> Option<&'static str> {
    let first = texts.next()?;
    let mut formats = ["%d/%m/%Y", "%m/%d/%Y"]
        .into_iter()
        .filter(|format| NaiveDate::parse_from_str(first, format).is_ok());
    let format = formats.next()?;
    match texts.all(|text| NaiveDate::parse_from_str(text, format).is_ok()) {
        true => Some(format),
        false => Some("%m/%d/%Y"),
    }
}
