//! Dates and timestamps as people write them. Pure.

use chrono::{Datelike, NaiveDate};
use firesteel_spark_tree::DataType;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// The spellings of a date beside ISO's. Nobody writes the month first with points.
const FORMATS: [&str; 10] = [
    "%Y/%m/%d",
    "%Y.%m.%d",
    "%d.%m.%Y",
    "%d/%m/%Y",
    "%m/%d/%Y",
    "%d-%m-%Y",
    "%m-%d-%Y",
    "%d %B %Y",
    "%d-%B-%Y",
    "%B %d, %Y",
];
const ISO: DateSpelling = DateSpelling(FORMATS.len());

/// An index of [`FORMATS`], or [`ISO`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DateSpelling(usize);

impl DateSpelling {
    /// The date that a text begins with, and what follows it.
    fn split(self, text: &str) -> Option<(NaiveDate, &str)> {
        if let Some(format) = FORMATS.get(self.0) {
            // A year of two digits could be the day.
            return NaiveDate::parse_and_remainder(text, format)
                .ok()
                .filter(|(date, _)| (1000..=9999).contains(&date.year()));
        }
        let rest = behind(text, "0000-00-00")?;
        let date = NaiveDate::from_ymd_opt(
            text[..4].parse().ok()?,
            text[5..7].parse().ok()?,
            text[8..10].parse().ok()?,
        );
        Some((date?, rest))
    }

    /// The text with its date in ISO's spelling.
    pub fn to_iso(self, text: &str) -> Option<Cow<'_, str>> {
        if self == ISO {
            return Some(Cow::Borrowed(text));
        }
        self.split(text).map(|(date, time)| Cow::Owned(format!("{date}{time}")))
    }
}

/// What follows `form` at the start of a text. A `0` in it stands for any digit.
fn behind<'a>(text: &'a str, form: &str) -> Option<&'a str> {
    let (start, rest) = text.split_at_checked(form.len())?;
    let fits = |(byte, wanted): (u8, u8)| if wanted == b'0' { byte.is_ascii_digit() } else { byte == wanted };
    start.bytes().zip(form.bytes()).all(fits).then_some(rest)
}

/// The type of a date with this time behind it. Digits beyond microseconds have to be zeros.
fn type_by_time(time: &str) -> Option<TimeType> {
    let Some(time) = time.strip_prefix([' ', 'T']) else { return time.is_empty().then_some(TimeType::Date) };
    let (clock, zone) = time.split_at(time.find(['Z', '+', '-']).unwrap_or(time.len()));
    let (clock, fraction) =
        clock.split_once('.').map_or((clock, None), |(clock, digits)| (clock, Some(digits)));

    let is_below = |part: &str, end: u8| part.parse().is_ok_and(|number: u8| number < end);
    let forms: &[&str] = if zone.is_empty() && fraction.is_none() {
        &["0:00", "00:00", "0:00:00", "00:00:00"]
    } else {
        &["00:00:00"]
    };
    let is_clock = forms.iter().any(|form| behind(clock, form) == Some(""))
        && clock.split(':').zip([24, 60, 60]).all(|(part, end)| is_below(part, end));
    let is_fraction = fraction.is_none_or(|digits| {
        (1..=9).contains(&digits.len())
            && digits.bytes().enumerate().all(|(at, digit)| digit == b'0' || at < 6 && digit.is_ascii_digit())
    });
    let is_offset = |offset: &str| {
        ["00", "0000", "00:00"].iter().any(|form| behind(offset, form) == Some(""))
            && is_below(&offset[..2], 18)
    };

    match zone {
        _ if !is_clock || !is_fraction => None,
        "" => Some(TimeType::Local),
        _ => {
            (zone == "Z" || zone.strip_prefix(['+', '-']).is_some_and(is_offset)).then_some(TimeType::Instant)
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum TimeType {
    Date,
    Local,
    Instant,
}

/// The spellings that all values of a column fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeSurvey {
    /// A bit for each [`DateSpelling`].
    spellings: u16,
    time_type: TimeType,
}

impl TimeSurvey {
    /// Surveys one value. It tries only the spellings that the `earlier` values have left.
    pub fn of(text: &str, earlier: Option<Self>) -> Option<Self> {
        let mut found: Option<Self> = None;
        for spelling in spellings(earlier.map_or(u16::MAX, |earlier| earlier.spellings)) {
            if let Some(time_type) = spelling.split(text).and_then(|(_, time)| type_by_time(time)) {
                found.get_or_insert(Self { spellings: 0, time_type }).spellings |= 1 << spelling.0;
            }
        }
        found
    }

    /// `None` if no spelling or no type has both. A time without a zone is no instant.
    pub fn merged(self, other: Self) -> Option<Self> {
        let time_type = match (self.time_type, other.time_type) {
            (one, other) if one == other => one,
            (TimeType::Instant, _) | (_, TimeType::Instant) => return None,
            _ => TimeType::Local,
        };
        let spellings = self.spellings & other.spellings;
        (spellings != 0).then_some(Self { spellings, time_type })
    }

    /// `None` if the day and the month could be swapped.
    pub fn spelling(self) -> Option<DateSpelling> {
        spellings(self.spellings).next().filter(|_| self.spellings.count_ones() == 1)
    }

    pub fn data_type(self) -> DataType {
        match self.time_type {
            TimeType::Date => DataType::Date,
            TimeType::Local => DataType::TimestampNtz,
            TimeType::Instant => DataType::Timestamp,
        }
    }
}

fn spellings(bits: u16) -> impl Iterator<Item = DateSpelling> {
    (0..=ISO.0).filter(move |at| bits & (1 << at) != 0).map(DateSpelling)
}
