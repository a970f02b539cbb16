//! The transforms of hidden partitioning, as Iceberg's specification defines them. Pure.

use crate::Datum;
use chrono::Datelike;
use firesteel_types::DataType;
use serde::{Deserialize, Serialize};
use std::fmt;

pub(crate) const HOUR_MICROS: i64 = 3_600_000_000;
const DAY_MICROS: i64 = 24 * HOUR_MICROS;
/// After 400 years the calendar repeats.
const CYCLE_DAYS: i64 = 146_097;

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum Transform {
    Identity,
    Bucket(u32),
    Truncate(u32),
    Year,
    Month,
    Day,
    Hour,
    Void,
    /// Such a table can be read.
    Unknown(String),
}

impl From<String> for Transform {
    fn from(text: String) -> Self {
        let width = |name: &str| {
            let digits = text.strip_prefix(name)?.strip_prefix('[')?.strip_suffix(']')?;
            digits.parse().ok().filter(|width| *width > 0)
        };
        match text.as_str() {
            "identity" => Self::Identity,
            "year" => Self::Year,
            "month" => Self::Month,
            "day" => Self::Day,
            "hour" => Self::Hour,
            "void" => Self::Void,
            _ => width("bucket")
                .map(Self::Bucket)
                .or(width("truncate").map(Self::Truncate))
                .unwrap_or(Self::Unknown(text)),
        }
    }
}

impl From<Transform> for String {
    fn from(transform: Transform) -> Self {
        transform.to_string()
    }
}

impl fmt::Display for Transform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bucket(count) => write!(f, "bucket[{count}]"),
            Self::Truncate(width) => write!(f, "truncate[{width}]"),
            Self::Unknown(text) => f.write_str(text),
            plain => f.write_str(&format!("{plain:?}").to_lowercase()),
        }
    }
}

impl Transform {
    /// By its name in `PARTITIONED BY`.
    pub fn of_function(name: &str, width: Option<u32>) -> Option<Self> {
        Some(match (name, width) {
            ("identity", None) => Self::Identity,
            ("bucket", Some(count)) => Self::Bucket(count),
            ("truncate", Some(width)) => Self::Truncate(width),
            ("year" | "years", None) => Self::Year,
            ("month" | "months", None) => Self::Month,
            ("day" | "days" | "date", None) => Self::Day,
            ("hour" | "hours" | "date_hour", None) => Self::Hour,
            _ => return None,
        })
    }

    /// As `PARTITIONED BY` has it.
    pub fn sql(&self, column: &str) -> String {
        match self {
            Self::Identity => column.to_owned(),
            Self::Bucket(count) => format!("bucket({count}, {column})"),
            Self::Truncate(width) => format!("truncate({width}, {column})"),
            Self::Year | Self::Month | Self::Day | Self::Hour => format!("{self}s({column})"),
            Self::Void | Self::Unknown(_) => format!("{self}({column})"),
        }
    }

    /// The name that a partition field gets unless it is given one.
    pub fn field_name(&self, column: &str) -> String {
        match self {
            Self::Identity => column.to_owned(),
            Self::Bucket(_) => format!("{column}_bucket"),
            Self::Truncate(_) => format!("{column}_trunc"),
            other => format!("{column}_{other}"),
        }
    }

    /// `None` if it does not apply to such a column.
    pub fn result_type(&self, source: &DataType) -> Option<DataType> {
        use DataType as T;
        let source = source.clone().without_lengths();
        let is_instant = matches!(source, T::Timestamp | T::TimestampNtz);
        let is_time = is_instant || source == T::Date;
        let has_prefix = matches!(source, T::Integer | T::Long | T::Decimal { .. } | T::String | T::Binary);
        let is_plain =
            is_time || has_prefix || matches!(source, T::Boolean | T::Byte | T::Short | T::Float | T::Double);
        match self {
            Self::Identity | Self::Void if is_plain => Some(source),
            Self::Truncate(_) if has_prefix => Some(source),
            Self::Bucket(_) if has_prefix || is_time => Some(T::Integer),
            Self::Year | Self::Month if is_time => Some(T::Integer),
            Self::Day if is_time => Some(T::Date),
            Self::Hour if is_instant => Some(T::Integer),
            _ => None,
        }
    }

    /// `is_date`: a number counts days, and not microseconds. `None` if it does not apply.
    pub fn apply(&self, value: Datum, is_date: bool) -> Option<Datum> {
        let days = |number: i64| if is_date { number } else { number.div_euclid(DAY_MICROS) };
        let bucket = |count: &u32, bytes: &[u8]| {
            Datum::Long(((murmur3::murmur3_32_of_slice(bytes, 0) & 0x7fff_ffff) % count).into())
        };
        Some(match (self, value) {
            (Self::Unknown(_), _) => return None,
            (Self::Void, _) | (_, Datum::Null) => Datum::Null,
            (Self::Identity, value) => value,
            (Self::Bucket(count), Datum::Long(number)) => bucket(count, &number.to_le_bytes()),
            (Self::Bucket(count), Datum::Decimal(unscaled)) => bucket(count, &Datum::decimal_bytes(unscaled)),
            (Self::Bucket(count), Datum::Text(text)) => bucket(count, text.as_bytes()),
            (Self::Bucket(count), Datum::Bytes(bytes)) => bucket(count, &bytes),
            (Self::Truncate(width), Datum::Long(number)) => {
                Datum::Long(number.wrapping_sub(number.rem_euclid((*width).into())))
            }
            (Self::Truncate(width), Datum::Decimal(unscaled)) => {
                Datum::Decimal(unscaled.wrapping_sub(unscaled.rem_euclid((*width).into())))
            }
            (Self::Truncate(width), Datum::Text(text)) => {
                Datum::Text(text.chars().take(*width as usize).collect())
            }
            (Self::Truncate(width), Datum::Bytes(bytes)) => {
                Datum::Bytes(bytes.into_iter().take(*width as usize).collect())
            }
            (Self::Year, Datum::Long(number)) => Datum::Long(months(days(number))?.div_euclid(12)),
            (Self::Month, Datum::Long(number)) => Datum::Long(months(days(number))?),
            (Self::Day, Datum::Long(number)) => Datum::Long(days(number)),
            (Self::Hour, Datum::Long(micros)) => Datum::Long(micros.div_euclid(HOUR_MICROS)),
            _ => return None,
        })
    }
}

/// Since January 1970.
fn months(days: i64) -> Option<i64> {
    let date = chrono::DateTime::from_timestamp(days.rem_euclid(CYCLE_DAYS) * 86_400, 0)?;
    Some((days.div_euclid(CYCLE_DAYS) * 400 + i64::from(date.year() - 1970)) * 12 + i64::from(date.month0()))
}
