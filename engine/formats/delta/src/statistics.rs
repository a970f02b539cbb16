//! The statistics of a data file as the JSON in its `add` action. Pure.

use crate::schema::DeltaSchema;
use crate::{AddFile, Metadata, properties};
use arrow::compute::kernels::cast_utils::string_to_datetime;
use arrow::datatypes::{DataType, Date32Type, Decimal128Type, DecimalType, TimeUnit};
use chrono::{DateTime, Utc};
use datafusion::common::ScalarValue;
use firesteel_lake::statistics::{ColumnKey, FileStatistics, FooterIds};
use firesteel_lake::{DataFile, Datum, FileEntry};
use firesteel_types::{Condition, DataType as SparkType, Field};
use serde::Deserialize;
use serde_json::{Map, Value};

/// Spark cuts longer strings.
const PREFIX_CHARS: usize = 32;
/// Some writers round a decimal with more digits to a double.
const EXACT_DIGITS: u8 = 15;
/// 1973. Before it some zones had offsets with seconds, which Spark leaves out of a bound.
const WHOLE_MINUTES_SINCE_MICROS: i64 = 94_694_400_000_000;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct LoggedStatistics {
    num_records: Option<u64>,
    min_values: Map<String, Value>,
    max_values: Map<String, Value>,
    null_count: Map<String, Value>,
}

impl FileEntry for AddFile {
    fn statistics(&self) -> Box<dyn FileStatistics> {
        let parsed = self.stats.as_deref().and_then(|json| serde_json::from_str(json).ok());
        Box::<LoggedStatistics>::new(parsed.unwrap_or_default())
    }

    fn live_rows(&self) -> Option<u64> {
        let deleted = self.deletion_vector.as_ref().map_or(0, |vector| vector.cardinality);
        self.statistics().rows()?.checked_sub(deleted)
    }

    fn modified_ms(&self) -> i64 {
        self.modification_time
    }
}

impl FileStatistics for LoggedStatistics {
    fn rows(&self) -> Option<u64> {
        self.num_records
    }

    fn nulls(&self, column: ColumnKey<'_>) -> Option<u64> {
        self.null_count.get(column.name)?.as_u64()
    }

    fn bound(&self, column: ColumnKey<'_>, is_max: bool) -> Option<ScalarValue> {
        let values = if is_max { &self.max_values } else { &self.min_values };
        bound(values.get(column.name)?, column.data_type, is_max)
    }
}

/// A value that no row goes beyond, whoever has written the file. Floats have none: writers leave NaN out of their maximum.
fn bound(value: &Value, data_type: &DataType, is_max: bool) -> Option<ScalarValue> {
    let parsed = |text: String| ScalarValue::try_from_string(text, data_type).ok();
    match data_type {
        _ if data_type.is_signed_integer() => parsed(value.as_i64()?.to_string()),
        DataType::Decimal128(..=EXACT_DIGITS, scale) => {
            parsed(format!("{:.*}", usize::try_from(*scale).ok()?, value.as_f64()?))
        }
        DataType::Date32 => parsed(value.as_str()?.to_owned()),
        DataType::Timestamp(TimeUnit::Microsecond, zone) => {
            let micros = string_to_datetime(&Utc, value.as_str()?).ok()?.timestamp_micros();
            // Bounds are cut to milliseconds.
            let micros =
                Some(micros + if is_max { 999 } else { 0 }).filter(|at| *at >= WHOLE_MINUTES_SINCE_MICROS)?;
            Some(ScalarValue::TimestampMicrosecond(Some(micros), zone.clone()))
        }
        _ if data_type.is_string() => {
            let text = value.as_str()?;
            // Old writers mark a maximum that they have cut with a character that is not the largest.
            let prefix: String = text.trim_end_matches('\u{FFFD}').chars().take(PREFIX_CHARS).collect();
            let is_cut = is_max && (prefix != text || prefix.chars().count() == PREFIX_CHARS);
            if !is_cut {
                return parsed(text.to_owned());
            }
            // The next text that does not begin with the prefix.
            let mut above = prefix.trim_end_matches(char::MAX).to_owned();
            let next = (above.pop()?..=char::MAX).nth(1)?;
            parsed(format!("{above}{next}"))
        }
        _ => None,
    }
}

/// A column that is no struct, or such a field of a struct.
struct Leaf<'a> {
    /// The index of a column. Fields count on behind the last column.
    id: i32,
    /// The index of the column that it is or is in.
    column: usize,
    path: Vec<String>,
    data_type: &'a SparkType,
}

fn leaves(columns: &[Field]) -> Vec<Leaf<'_>> {
    fn collect<'a>(field: &'a Field, column: usize, above: &[String], found: &mut Vec<Leaf<'a>>) {
        let path = [above, std::slice::from_ref(&field.name)].concat();
        match &field.data_type {
            SparkType::Struct(fields) => fields.iter().for_each(|field| collect(field, column, &path, found)),
            data_type => found.push(Leaf { id: column as i32, column, path, data_type }),
        }
    }

    let mut found = Vec::new();
    for (column, field) in columns.iter().enumerate() {
        collect(field, column, &[], &mut found);
    }
    let nested = found.iter_mut().filter(|leaf| leaf.path.len() > 1);
    nested.zip(columns.len() as i32..).for_each(|(leaf, id)| leaf.id = id);
    found
}

/// What gets statistics in a new file: the columns that the table lists, or else its first leaves.
pub fn indexed(metadata: &Metadata) -> Result<FooterIds, Condition> {
    let schema = DeltaSchema::of(metadata)?;
    let physical = schema.physical();
    let both = leaves(&schema.stored).into_iter().zip(leaves(&physical));
    let in_files = both.filter(|(leaf, _)| !schema.partition_by.contains(&leaf.column));

    let chosen: Vec<_> = match properties::statistics_columns(metadata) {
        None => in_files.take(properties::indexed_columns(metadata)).collect(),
        Some(listed) => {
            let is_within = |path: &[String], own: &Vec<String>| {
                own.len() <= path.len()
                    && own.iter().zip(path).all(|(own, name)| own.to_lowercase() == name.to_lowercase())
            };
            in_files.filter(|(leaf, _)| listed.iter().any(|own| is_within(&leaf.path, own))).collect()
        }
    };
    Ok(FooterIds::Named(chosen.into_iter().map(|(_, stored)| (stored.path, stored.id)).collect()))
}

/// The JSON for a new file. The ids of its statistics are those that [`indexed`] has given.
pub fn encode(file: &DataFile, physical: &[Field]) -> String {
    let mut mins = Vec::new();
    let mut maxes = Vec::new();
    let mut nulls = Vec::new();

    let leaves = leaves(physical);
    for leaf in &leaves {
        let Some(known) = file.statistics.iter().find(|known| known.id == leaf.id) else { continue };
        let path = leaf.path.as_slice();

        nulls.extend(known.nulls.map(|count| (path, count.to_string())));
        if let Some((min, max)) = &known.bounds
            && let Some(min) = json(min, leaf.data_type, false)
            && let Some(max) = json(max, leaf.data_type, true)
        {
            mins.push((path, min));
            maxes.push((path, max));
        }
    }

    format!(
        r#"{{"numRecords":{},"minValues":{},"maxValues":{},"nullCount":{}}}"#,
        file.rows,
        object(&mins, 0),
        object(&maxes, 0),
        object(&nulls, 0)
    )
}

/// Nests values by their paths from `depth` on. They stay text, because a JSON library would round decimals.
fn object(values: &[(&[String], String)], depth: usize) -> String {
    let member = |same: &[(&[String], String)]| {
        let (path, value) = &same[0];
        let value = if path.len() == depth + 1 { value.clone() } else { object(same, depth + 1) };
        format!("{}:{value}", Value::from(path[depth].as_str()))
    };
    let members = values.chunk_by(|(one, _), (other, _)| one[depth] == other[depth]).map(member);
    format!("{{{}}}", Vec::from_iter(members).join(","))
}

fn json(value: &Datum, data_type: &SparkType, is_max: bool) -> Option<String> {
    // Readers differ in how they spell other years.
    let quoted = |text: String| (text.find('-') == Some(4)).then(|| format!("\"{text}\""));
    match (value, data_type) {
        (Datum::Text(text), _) => Some(Value::from(text.as_str()).to_string()),
        (Datum::Long(number), SparkType::Byte | SparkType::Short | SparkType::Integer | SparkType::Long) => {
            Some(number.to_string())
        }
        (&Datum::Decimal(number), SparkType::Decimal { precision, scale }) => {
            Some(Decimal128Type::format_decimal(number, *precision, *scale))
        }
        (&Datum::Long(days), SparkType::Date) => {
            quoted(Date32Type::to_naive_date_opt(days.try_into().ok()?)?.to_string())
        }
        (&Datum::Long(micros), SparkType::Timestamp | SparkType::TimestampNtz) => {
            let millis = (i128::from(micros) + if is_max { 999 } else { 0 }).div_euclid(1000);
            let time =
                DateTime::from_timestamp_millis(millis.try_into().ok()?)?.format("%Y-%m-%dT%H:%M:%S%.3f");
            quoted(format!("{time}{}", if *data_type == SparkType::Timestamp { "Z" } else { "" }))
        }
        _ => None,
    }
}
