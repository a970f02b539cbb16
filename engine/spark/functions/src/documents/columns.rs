//! Parsed documents as Arrow arrays, and what becomes of a record that does not fit.

use super::options::DocumentOptions;
use crate::call::Call;
use crate::cast::parse_decimal;
use crate::error::{Result, engine};
use crate::formats::{locale::Locale, numbers};
use crate::json::Json;
use crate::kernels::encoding::{from_base64, to_base64};
use crate::time::interval::{self, Units};
use crate::variant::{self, is_variant};
use arrow::array::*;
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::datatypes::*;
use firesteel_spark_tree::Condition;
use std::sync::Arc;

/// So many rows are parsed at a time, so that their trees stay in the CPU's cache.
const CHUNK_ROWS: usize = 256;

/// Fits no scalar type.
pub(super) const MISFIT: Json = Json::Object(Vec::new());

/// A value of CSV or XML, which have only texts, as JSON has a value of this type.
pub(super) fn scalar(text: String, data_type: &DataType) -> Json<'static> {
    match data_type {
        DataType::Boolean => text.to_lowercase().parse().map_or(MISFIT, Json::Boolean),
        DataType::Binary => Json::Text(to_base64(text.as_bytes()).into()),
        DataType::Int8 if text.parse::<i8>().is_err() => MISFIT,
        DataType::Float32 => {
            numbers::float(&text).map_or(MISFIT, |value| Json::Number(format!("{value:e}").into()))
        }
        DataType::Float64 => {
            numbers::double(&text).map_or(MISFIT, |value| Json::Number(format!("{value:e}").into()))
        }
        number if number.is_integer() => text.parse::<i64>().map_or(MISFIT, |_| Json::Number(text.into())),
        _ => Json::Text(text.into()),
    }
}

/// The values of the texts in the first argument. `parse` also says whether a text is well-formed; it is malformed, too,
/// if a value does not fit its type.
pub(super) fn records<'a>(
    call: &'a Call<'_>,
    options: &DocumentOptions,
    mut parse: impl FnMut(&'a str) -> (Option<Json<'a>>, bool),
) -> Result<ArrayRef> {
    let texts = call.text(0)?;
    let chunk = |first: usize| {
        let texts: Vec<_> = (first..call.rows.min(first + CHUNK_ROWS)).map(|row| texts.get(row)).collect();
        let parsed: Vec<_> = texts.iter().map(|text| text.map_or((None, true), &mut parse)).collect();
        converted(&texts, &parsed, call.result, options)
    };
    let chunks = (0..call.rows.max(1)).step_by(CHUNK_ROWS).map(chunk).collect::<Result<Vec<_>>>()?;
    Ok(arrow::compute::concat(&chunks.iter().map(AsRef::as_ref).collect::<Vec<_>>())?)
}

fn converted(
    texts: &[Option<&str>],
    parsed: &[(Option<Json<'_>>, bool)],
    result: &DataType,
    options: &DocumentOptions,
) -> Result<ArrayRef> {
    let values: Vec<Option<&Json>> = parsed.iter().map(|(json, _)| json.as_ref()).collect();
    let (array, fits) = Columns { options, units: options.units.iter() }.column(&values, result)?;
    let malformed = |row: usize| texts[row].filter(|_| !parsed[row].1 || fits[row] != Fit::Whole);
    if let Some(record) = (0..texts.len()).filter(|_| options.fails_fast()).find_map(malformed) {
        return Err(super::results::malformed(record));
    }
    let Some(rows) = array.as_struct_opt() else { return Ok(array) };
    let corrupt = rows
        .fields()
        .find(options.corrupt_column())
        .filter(|(_, field)| *field.data_type() == DataType::Utf8);
    let Some((corrupt, _)) = corrupt else { return Ok(array) };
    let (fields, mut columns, nulls) = rows.clone().into_parts();
    columns[corrupt] = Arc::new((0..texts.len()).map(malformed).collect::<StringArray>());
    Ok(Arc::new(StructArray::try_new(fields, columns, nulls)?))
}

/// How a value fits its type, the worst last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    Whole,
    /// A field within it is NULL because it does not fit.
    Partly,
    /// It is NULL.
    Not,
}

/// The worst fit in each run of elements. One element that does not fit makes its array or map NULL.
fn worst(elements: &[Fit], lengths: impl Iterator<Item = usize>) -> Vec<Fit> {
    let mut elements = elements.iter().copied();
    lengths.map(|length| elements.by_ref().take(length).max().unwrap_or(Fit::Whole)).collect()
}

fn text<'a>(json: &'a Json) -> Option<&'a str> {
    if let Json::Text(text) = json { Some(text) } else { None }
}

fn whole<T: std::str::FromStr>(json: &Json) -> Option<T> {
    if let Json::Number(digits) = json { digits.parse().ok() } else { None }
}

fn floating<T: std::str::FromStr>(json: &Json, reads_words: bool) -> Option<T> {
    match json {
        // A whole number has no negative zero.
        Json::Number(digits) if digits == "-0" => "0",
        Json::Number(digits) => digits,
        Json::Text(text) if reads_words => match text.as_ref() {
            "NaN" => "NaN",
            "Infinity" | "+Infinity" | "+INF" => "inf",
            "-Infinity" | "-INF" => "-inf",
            _ => return None,
        },
        _ => return None,
    }
    .parse()
    .ok()
}

struct Columns<'a> {
    options: &'a DocumentOptions,
    units: std::slice::Iter<'a, Units>,
}

impl Columns<'_> {
    fn column(&mut self, values: &[Option<&Json>], data_type: &DataType) -> Result<(ArrayRef, Vec<Fit>)> {
        let mut fits = vec![Fit::Whole; values.len()];
        if is_variant(data_type) {
            return Ok((
                variant::column(values.iter().map(|value| Ok(value.map(variant::Value::of_json))))?,
                fits,
            ));
        }
        let values: Vec<Option<&Json>> =
            values.iter().map(|value| value.filter(|json| !matches!(json, Json::Null))).collect();
        let array: ArrayRef = match data_type {
            DataType::List(item) => {
                let lists = values
                    .iter()
                    .map(|value| if let Some(Json::List(list)) = value { Some(list) } else { None });
                let lists: Vec<_> = lists.collect();
                let elements: Vec<_> =
                    lists.iter().flatten().flat_map(|list| list.iter().map(Some)).collect();
                let offsets = OffsetBuffer::from_lengths(lists.iter().map(|list| list.map_or(0, Vec::len)));
                let (elements, inner) = self.column(&elements, item.data_type())?;
                fits = worst(&inner, offsets.lengths());
                let nulls = NullBuffer::from_iter(
                    lists.iter().zip(&fits).map(|(list, fit)| list.is_some() && *fit != Fit::Not),
                );
                Arc::new(ListArray::try_new(Arc::clone(item), offsets, elements, Some(nulls))?)
            }
            DataType::Map(entries, _) => {
                let DataType::Struct(fields) = entries.data_type() else {
                    return Err(engine("a map without entries"));
                };
                let maps = values
                    .iter()
                    .map(|value| if let Some(Json::Object(map)) = value { Some(map) } else { None });
                let maps: Vec<_> = maps.collect();
                let entries = || maps.iter().flatten().flat_map(|map| map.iter());
                let keys: ArrayRef = Arc::new(StringArray::from_iter_values(
                    entries().map(|(name, _)| name).collect::<Vec<_>>(),
                ));
                let found: Vec<_> = entries().map(|(_, value)| Some(value)).collect();
                let (found, inner) = self.column(&found, fields[1].data_type())?;
                let sizes: Vec<Option<usize>> = maps.iter().map(|map| map.map(Vec::len)).collect();
                fits = worst(&inner, sizes.iter().map(|size| size.unwrap_or(0)));
                let maps = crate::conform::conform(
                    crate::kernels::maps::last_wins(keys, found, &sizes)?,
                    data_type,
                )?;
                arrow::compute::nullif(&maps, &fits.iter().map(|fit| Some(*fit == Fit::Not)).collect())?
            }
            DataType::Struct(fields) => {
                let mut columns = Vec::with_capacity(fields.len());
                for field in fields {
                    let parts: Vec<_> =
                        values.iter().map(|value| value.and_then(|json| json.field(field.name()))).collect();
                    let (array, inner) = self.column(&parts, field.data_type())?;
                    fits.iter_mut()
                        .zip(inner)
                        .for_each(|(fit, inner)| *fit = inner.min(Fit::Partly).max(*fit));
                    columns.push(array);
                }
                let nulls =
                    NullBuffer::from_iter(values.iter().map(|value| matches!(value, Some(Json::Object(_)))));
                Arc::new(StructArray::try_new_with_length(
                    fields.clone(),
                    columns,
                    Some(nulls),
                    values.len(),
                )?)
            }
            _ => self.scalars(&values, data_type)?,
        };
        let is_strict =
            data_type.is_floating() || matches!(data_type, DataType::Date32 | DataType::Timestamp(..));
        let allows_empty = !is_strict && self.options.flag("allowsemptytext", false)?;
        if array.null_count() == 0 {
            return Ok((array, fits));
        }
        for (at, value) in values.iter().enumerate() {
            if value.is_some_and(|json| !allows_empty || text(json) != Some("")) && array.is_null(at) {
                fits[at] = Fit::Not;
            }
        }
        Ok((array, fits))
    }

    fn scalars(&mut self, values: &[Option<&Json>], data_type: &DataType) -> Result<ArrayRef> {
        let options = self.options;
        macro_rules! each {
            ($array:ty, $convert:expr) => {
                Arc::new(values.iter().map(|value| value.and_then($convert)).collect::<$array>())
            };
        }
        let reads_words = options.flag("allownonnumericnumbers", true)?;
        Ok(match data_type {
            DataType::Null => new_null_array(data_type, values.len()),
            DataType::Boolean => {
                each!(BooleanArray, |json| if let Json::Boolean(value) = json { Some(*value) } else { None })
            }
            // Spark's parser of JSON also takes a byte without a sign.
            DataType::Int8 => {
                each!(Int8Array, |json| whole(json).or_else(|| whole(json).map(u8::cast_signed)))
            }
            DataType::Int16 => each!(Int16Array, whole),
            DataType::Int32 => each!(Int32Array, whole),
            DataType::Int64 => each!(Int64Array, whole),
            DataType::Float32 => each!(Float32Array, |json| floating(json, reads_words)),
            DataType::Float64 => each!(Float64Array, |json| floating(json, reads_words)),
            DataType::Decimal128(precision, scale) => {
                let locale = Locale::of(&options.all);
                let found = values.iter().map(|value| match value {
                    Some(Json::Number(digits)) => parse_decimal(digits, *precision, *scale).ok(),
                    Some(Json::Text(text)) => locale.fitted(text, *precision, *scale),
                    _ => None,
                });
                Arc::new(found.collect::<Decimal128Array>().with_precision_and_scale(*precision, *scale)?)
            }
            DataType::Utf8 => each!(StringArray, |json| Some(json.copied_text())),
            DataType::Binary => each!(BinaryArray, |json| from_base64(text(json)?)),
            DataType::Date32 => {
                let days = values
                    .iter()
                    .map(|value| value.and_then(text).map_or(Ok(None), |text| options.read_date(text)));
                Arc::new(days.collect::<Result<Date32Array>>()?)
            }
            DataType::Timestamp(_, zone) => {
                let micros = values.iter().map(|value| match (value, zone) {
                    (Some(Json::Text(text)), Some(_)) => options.read_timestamp(text),
                    (Some(Json::Text(text)), None) => options.read_timestamp_ntz(text),
                    (Some(json), Some(_)) => {
                        Ok(whole::<i64>(json).and_then(|seconds| seconds.checked_mul(1_000_000)))
                    }
                    _ => Ok(None),
                });
                Arc::new(
                    micros.collect::<Result<TimestampMicrosecondArray>>()?.with_data_type(data_type.clone()),
                )
            }
            DataType::Time64(_) => {
                each!(Time64NanosecondArray, |json| crate::kernels::times::parse_time(text(json)?))
            }
            DataType::Duration(_) => {
                let units = self.units.next().copied().unwrap_or(Units::DAY_TO_SECOND);
                each!(DurationMicrosecondArray, |json| interval::parse(text(json)?, units))
            }
            DataType::Interval(IntervalUnit::YearMonth) => {
                let units = self.units.next().copied().unwrap_or(Units::YEAR_TO_MONTH);
                each!(IntervalYearMonthArray, |json| i32::try_from(interval::parse(text(json)?, units)?).ok())
            }
            DataType::Interval(_) => {
                each!(IntervalMonthDayNanoArray, |json| interval::parse_calendar(text(json)?))
            }
            other => return Err(Condition::unsupported(format!("reading {other} from a text")).into()),
        })
    }
}
