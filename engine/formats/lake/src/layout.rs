//! Where and how tasks write a table's data files. Pure.

use crate::statistics::FooterIds;
use crate::transform::HOUR_MICROS;
use crate::{Datum, PartitionField, Transform};
use arrow::datatypes::{Decimal128Type, DecimalType};
use firesteel_sources::files::hive;
use firesteel_types::DataType;
use serde::{Deserialize, Serialize};

/// Iceberg's readers never parse a directory's name, so a long value can be cut.
const VALUE_CHARS_MAX: usize = 16;

#[derive(Debug, Clone)]
pub struct FileLayout {
    pub directory: String,
    pub encoding: FileEncoding,
}

#[derive(Debug, Clone)]
pub enum FileEncoding {
    /// As the session writes a plain table. Only some columns get statistics.
    Plain { statistics: FooterIds },
    /// With all columns and their field ids, whatever the session says.
    Specified(FileSpec),
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FileSpec {
    pub style: PathStyle,
    pub compression: String,
    /// A larger file is closed, and another begun.
    pub target_bytes: u64,
    /// Whether the rows of a partition are shuffled to one task.
    pub shuffles: bool,
    /// The ids of the timestamps that are stored as milliseconds.
    pub millisecond_ids: Vec<i32>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum PathStyle {
    Iceberg,
    /// Its readers compute the directory from the partition, so this has to spell it as they do.
    Paimon {
        null_name: String,
        has_iso_dates: bool,
    },
}

impl PathStyle {
    /// The name of the directory for a partition field's value, which has this type. `None` if it has no spelling here.
    pub fn directory(&self, field: &PartitionField, value: &Datum, data_type: &DataType) -> Option<String> {
        match self {
            Self::Iceberg => {
                let encoded =
                    |text: &str| url::form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
                Some(format!(
                    "{}={}",
                    encoded(&field.name),
                    encoded(&readable(&field.transform, value, data_type))
                ))
            }
            Self::Paimon { null_name, has_iso_dates } => {
                let text = match (value, data_type) {
                    (Datum::Null, _) => null_name.clone(),
                    (Datum::Text(text), _) if text.chars().all(is_java_blank) => null_name.clone(),
                    (Datum::Text(text), _) => text.clone(),
                    (Datum::Long(_), DataType::Date) if *has_iso_dates => {
                        readable(&field.transform, value, data_type)
                    }
                    (Datum::Long(_), DataType::Timestamp | DataType::TimestampNtz) => return None,
                    (Datum::Long(number), _) => number.to_string(),
                    (Datum::Boolean(on), _) => on.to_string(),
                    _ => return None,
                };
                Some(hive::directory(&field.name, Some(&text)).replace('}', "%7D"))
            }
        }
    }

    /// A file's path below its partition's directory.
    pub fn file(&self, name: &str) -> String {
        match self {
            Self::Iceberg => format!("{name}.parquet"),
            Self::Paimon { .. } => format!("bucket-0/data-{name}.parquet"),
        }
    }
}

/// Java's `Character.isWhitespace`.
fn is_java_blank(c: char) -> bool {
    matches!(c, '\u{1c}'..='\u{1f}')
        || c.is_whitespace() && !matches!(c, '\u{85}' | '\u{a0}' | '\u{2007}' | '\u{202f}')
}

fn readable(transform: &Transform, value: &Datum, data_type: &DataType) -> String {
    let time = |number: i64, unit_micros: i64, format: &str| {
        let time = number.checked_mul(unit_micros).and_then(chrono::DateTime::from_timestamp_micros);
        time.map_or(number.to_string(), |time| time.format(format).to_string())
    };
    match (value, transform, data_type) {
        (Datum::Null, ..) => "null".to_owned(),
        (Datum::Long(years), Transform::Year, _) => (1970 + years).to_string(),
        (Datum::Long(months), Transform::Month, _) => {
            format!("{}-{:02}", 1970 + months.div_euclid(12), months.rem_euclid(12) + 1)
        }
        (Datum::Long(hours), Transform::Hour, _) => time(*hours, HOUR_MICROS, "%Y-%m-%d-%H"),
        (Datum::Long(days), _, DataType::Date) => time(*days, 24 * HOUR_MICROS, "%Y-%m-%d"),
        (Datum::Long(micros), _, DataType::Timestamp | DataType::TimestampNtz) => {
            time(*micros, 1, "%Y-%m-%dT%H:%M:%S%.f")
        }
        (Datum::Long(number), ..) => number.to_string(),
        (Datum::Boolean(on), ..) => on.to_string(),
        (Datum::Double(bits), ..) => format!("{:?}", f64::from_bits(*bits)),
        (Datum::Decimal(unscaled), _, DataType::Decimal { scale, .. }) => {
            Decimal128Type::format_decimal(*unscaled, 38, *scale)
        }
        (Datum::Decimal(unscaled), ..) => unscaled.to_string(),
        // Encoded, a character takes 12 bytes at most, and one of ASCII 3.
        (Datum::Text(text), ..) => {
            text.chars().take(VALUE_CHARS_MAX * if text.is_ascii() { 4 } else { 1 }).collect()
        }
        (Datum::Bytes(bytes), ..) => {
            bytes.iter().take(VALUE_CHARS_MAX).map(|byte| format!("{byte:02x}")).collect()
        }
    }
}
