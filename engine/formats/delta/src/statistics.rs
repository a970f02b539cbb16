//! The statistics of data files: made from a Parquet footer, and used for data skipping. Pure.

use crate::AddFile;
use arrow::array::{ArrayRef, BooleanArray, UInt64Array};
use arrow::compute::kernels::cast_utils::string_to_datetime;
use arrow::datatypes::{DataType, Date32Type, Decimal128Type, DecimalType, Schema, TimeUnit};
use chrono::{DateTime, Utc};
use datafusion::common::pruning::PruningStatistics;
use datafusion::common::{Column, ScalarValue};
use parquet::file::metadata::ParquetMetaData;
use parquet::file::statistics::Statistics;
use serde::Deserialize;
use serde_json::{Map, Value};
use std::collections::HashSet;
use std::sync::Arc;

/// Spark cuts longer strings.
const PREFIX_CHARS: usize = 32;
/// Some writers round a decimal with more digits to a double.
const EXACT_DIGITS: u8 = 15;
/// 1973. Before it some zones had offsets with seconds, which Spark leaves out of a bound.
const WHOLE_MINUTES_SINCE_MICROS: i64 = 94_694_400_000_000;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct FileStatistics {
    pub num_records: Option<u64>,
    min_values: Map<String, Value>,
    max_values: Map<String, Value>,
    null_count: Map<String, Value>,
}

impl FileStatistics {
    pub fn of(file: &AddFile) -> Self {
        file.stats.as_deref().and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }
}

/// The statistics of some files, for a `PruningPredicate` over columns with their physical names.
pub struct DataSkipping<'a> {
    files: Vec<FileStatistics>,
    schema: &'a Schema,
}

impl<'a> DataSkipping<'a> {
    pub fn new<'f>(files: impl Iterator<Item = &'f AddFile>, schema: &'a Schema) -> Self {
        Self { files: files.map(FileStatistics::of).collect(), schema }
    }

    fn bounds(&self, column: &Column, is_max: bool) -> Option<ArrayRef> {
        let data_type = self.schema.field_with_name(&column.name).ok()?.data_type();
        let unknown = ScalarValue::try_new_null(data_type).ok()?;
        let of_file = |file: &FileStatistics| {
            let values = if is_max { &file.max_values } else { &file.min_values };
            values
                .get(&column.name)
                .and_then(|value| bound(value, data_type, is_max))
                .unwrap_or(unknown.clone())
        };
        ScalarValue::iter_to_array(self.files.iter().map(of_file)).ok()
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

impl PruningStatistics for DataSkipping<'_> {
    fn min_values(&self, column: &Column) -> Option<ArrayRef> {
        self.bounds(column, false)
    }

    fn max_values(&self, column: &Column) -> Option<ArrayRef> {
        self.bounds(column, true)
    }

    fn num_containers(&self) -> usize {
        self.files.len()
    }

    fn null_counts(&self, column: &Column) -> Option<ArrayRef> {
        // For lists and maps some writers count the NULLs inside.
        self.schema.field_with_name(&column.name).ok().filter(|field| !field.data_type().is_nested())?;
        let counts = self.files.iter().map(|file| file.null_count.get(&column.name)?.as_u64());
        Some(Arc::new(UInt64Array::from_iter(counts)))
    }

    fn row_counts(&self) -> Option<ArrayRef> {
        Some(Arc::new(UInt64Array::from_iter(self.files.iter().map(|file| file.num_records))))
    }

    fn contained(&self, _: &Column, _: &HashSet<ScalarValue>) -> Option<BooleanArray> {
        None
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Stored {
    Number(i128),
    Text(String),
}

/// The JSON for a new file, with the plain ones among its first `indexed` columns. `schema` has the file's columns.
pub fn of_footer(footer: &ParquetMetaData, schema: &Schema, indexed: usize) -> String {
    let (mut mins, mut maxes, mut nulls) = (Vec::new(), Vec::new(), Vec::new());
    for (leaf, column) in footer.file_metadata().schema_descr().columns().iter().enumerate().take(indexed) {
        let [name] = column.path().parts() else { continue };
        let Ok(field) = schema.field_with_name(name) else { continue };
        let chunks = footer
            .row_groups()
            .iter()
            .map(|group| Some((group.column(leaf).statistics()?, group.num_rows())));
        let Some(mut chunks) = chunks.collect::<Option<Vec<_>>>() else { continue };
        let entry = |json: String| format!("{}:{json}", Value::from(name.as_str()));
        let null_count: Option<u64> = chunks.iter().map(|(chunk, _)| chunk.null_count_opt()).sum();
        nulls.extend(null_count.map(|count| entry(count.to_string())));
        chunks.retain(|(chunk, rows)| chunk.null_count_opt() != u64::try_from(*rows).ok());
        let all = |is_max| chunks.iter().map(|(chunk, _)| stored(chunk, is_max)).collect::<Option<Vec<_>>>();
        // A session may have timestamps written as milliseconds.
        let is_millis = column.converted_type() == parquet::basic::ConvertedType::TIMESTAMP_MILLIS;
        let min = all(false).and_then(|all| json(all.into_iter().min()?, field.data_type(), false));
        let max = all(true).and_then(|all| json(all.into_iter().max()?, field.data_type(), true));
        if let Some((min, max)) = min.zip(max).filter(|_| !is_millis) {
            mins.push(entry(min));
            maxes.push(entry(max));
        }
    }
    format!(
        r#"{{"numRecords":{},"minValues":{{{}}},"maxValues":{{{}}},"nullCount":{{{}}}}}"#,
        footer.file_metadata().num_rows(),
        mins.join(","),
        maxes.join(","),
        nulls.join(",")
    )
}

fn stored(chunk: &Statistics, is_max: bool) -> Option<Stored> {
    let bytes = if is_max { chunk.max_bytes_opt() } else { chunk.min_bytes_opt() }?;
    match chunk {
        Statistics::Int32(_) => Some(Stored::Number(i32::from_le_bytes(bytes.try_into().ok()?).into())),
        Statistics::Int64(_) => Some(Stored::Number(i64::from_le_bytes(bytes.try_into().ok()?).into())),
        Statistics::FixedLenByteArray(_) if bytes.len() <= 16 => {
            let sign = i128::from(bytes.first()?.cast_signed() >> 7);
            Some(Stored::Number(bytes.iter().fold(sign, |number, byte| number << 8 | i128::from(*byte))))
        }
        Statistics::ByteArray(_) => Some(Stored::Text(std::str::from_utf8(bytes).ok()?.to_owned())),
        _ => None,
    }
}

fn json(value: Stored, data_type: &DataType, is_max: bool) -> Option<String> {
    // Readers differ in how they spell other years.
    let quoted = |text: String| (text.find('-') == Some(4)).then(|| format!("\"{text}\""));
    match (value, data_type) {
        (Stored::Text(text), _) if data_type.is_string() => Some(Value::from(text).to_string()),
        (Stored::Number(number), _) if data_type.is_signed_integer() => Some(number.to_string()),
        (Stored::Number(number), DataType::Decimal128(precision, scale)) => {
            Some(Decimal128Type::format_decimal(number, *precision, *scale))
        }
        (Stored::Number(days), DataType::Date32) => {
            quoted(Date32Type::to_naive_date_opt(days.try_into().ok()?)?.to_string())
        }
        (Stored::Number(micros), DataType::Timestamp(TimeUnit::Microsecond, zone)) => {
            let millis = (micros + if is_max { 999 } else { 0 }).div_euclid(1000);
            let time =
                DateTime::from_timestamp_millis(millis.try_into().ok()?)?.format("%Y-%m-%dT%H:%M:%S%.3f");
            quoted(format!("{time}{}", if zone.is_some() { "Z" } else { "" }))
        }
        _ => None,
    }
}
