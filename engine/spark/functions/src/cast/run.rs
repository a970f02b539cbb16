//! Casts of whole columns.

use super::from_text::{self, NoDecimal};
use super::moments::{shorten, to_date, to_interval, to_timestamp};
use super::numbers::{DOUBLE_POWERS, fits, pow10, rescale};
use crate::call::{Call, primitives};
use crate::error::{self, Fault, Result, engine};
use crate::kernels::rounding;
use crate::spark_type;
use crate::text::{Cells, Spelling, Style, number, read_units};
use crate::time::interval::{self, Units};
use crate::time::{SECOND, write, zone::Zone};
use crate::variant;
use arrow::array::*;
use arrow::compute::cast as plain;
use arrow::datatypes::*;
use firesteel_sources::invalid_utf8;
use firesteel_spark_tree::DataType as Spark;
use std::sync::Arc;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Ansi,
    Try,
    Legacy,
}

pub(super) struct Context {
    pub mode: Mode,
    pub zone: Zone,
    pub spelling: Spelling,
    pub from: Vec<Units>,
    pub to: Vec<Units>,
}

impl Context {
    /// NULL or an error for a value that does not fit.
    pub fn lost<T>(&self, fault: impl FnOnce() -> Fault) -> Result<Option<T>> {
        if self.mode == Mode::Ansi { Err(fault()) } else { Ok(None) }
    }

    pub fn kept<T>(&self, value: Option<T>, fault: impl FnOnce() -> Fault) -> Result<Option<T>> {
        value.map_or_else(|| self.lost(fault), |value| Ok(Some(value)))
    }
}

/// `spark_cast(value, "MODE;UNITS OF INTERVALS;UNITS OF THE RESULT'S")`
pub(crate) fn run(call: &Call<'_>) -> Result<ArrayRef> {
    let mut options = call.option(1)?.unwrap_or_default().split(';');
    let mode = match options.next() {
        Some("try") => Mode::Try,
        Some("legacy") => Mode::Legacy,
        _ => Mode::Ansi,
    };
    let mut units = || read_units(options.next().unwrap_or_default()).collect();
    let context =
        Context { mode, zone: call.zone()?, spelling: Spelling::of(call), from: units(), to: units() };
    cast(&call.column(0)?.array, call.result, &context)
}

/// A column as another type, with NULL for what does not fit.
pub(crate) fn try_cast(array: &ArrayRef, to: &DataType, zone: Zone) -> Result<ArrayRef> {
    cast(
        array,
        to,
        &Context { mode: Mode::Try, zone, spelling: Spelling::default(), from: Vec::new(), to: Vec::new() },
    )
}

fn cast(array: &ArrayRef, to: &DataType, context: &Context) -> Result<ArrayRef> {
    use DataType::*;
    Ok(match (array.data_type(), to) {
        (Duration(_), Duration(_)) | (Interval(IntervalUnit::YearMonth), Interval(_)) => {
            shorten(array, context)
        }
        (from, to) if from == to => Arc::clone(array),
        (Null, to) => new_null_array(to, array.len()),
        (from, _) if variant::is_variant(from) => {
            let values = (0..array.len()).map(|row| variant::read(array, row)).collect::<Result<Vec<_>>>()?;
            variant::to_column(
                &values.iter().map(Option::as_ref).collect::<Vec<_>>(),
                to,
                &context.zone,
                context.mode != Mode::Try,
            )?
        }
        _ if variant::is_variant(to) => {
            variant::column((0..array.len()).map(|row| variant::from_column(array, row)))?
        }
        (Utf8, Time64(_)) => Arc::new(each_text::<arrow::datatypes::Time64NanosecondType>(array, |text| {
            let fault =
                || crate::error::invalid_input(text, &firesteel_spark_tree::DataType::Time { precision: 6 });
            context.kept(crate::kernels::times::parse_time(text), fault)
        })?),
        (List(_), List(item)) => {
            let (_, offsets, values, nulls) = array.as_list::<i32>().clone().into_parts();
            let values = cast(&values, item.data_type(), context)?;
            Arc::new(ListArray::try_new(Arc::clone(item), offsets, values, nulls)?)
        }
        (Struct(_), Struct(fields)) => {
            let (_, columns, nulls) = array.as_struct().clone().into_parts();
            let columns =
                columns.iter().zip(fields).map(|(column, field)| cast(column, field.data_type(), context));
            let columns = columns.collect::<Result<Vec<_>>>()?;
            Arc::new(StructArray::try_new_with_length(fields.clone(), columns, nulls, array.len())?)
        }
        (Map(..), Map(entries, sorted)) => {
            let (_, offsets, values, nulls, _) = array.as_map().clone().into_parts();
            let values: ArrayRef = Arc::new(values);
            let values = cast(&values, entries.data_type(), context)?.as_struct().clone();
            Arc::new(MapArray::try_new(Arc::clone(entries), offsets, values, nulls, *sorted)?)
        }
        (Binary, Utf8) => invalid_utf8::to_strings(array.as_binary()),
        (_, Utf8) => to_text(array, context)?,
        (_, Int8 | Int16 | Int32 | Int64) => to_whole(array, to, context)?,
        (_, Float32 | Float64) => to_floating(array, to, context)?,
        (_, Decimal128(precision, scale)) => to_decimal(array, (*precision, *scale), context)?,
        (_, Boolean) => to_boolean(array, context)?,
        (_, Binary) => to_binary(array)?,
        (_, Date32) => to_date(array, context)?,
        (_, Timestamp(_, at)) => to_timestamp(array, at.is_some(), context)?.with_type(to),
        (_, Interval(_) | Duration(_)) => to_interval(array, to, context)?,
        (from, to) => return Err(engine(format!("no cast of {from} to {to}"))),
    })
}

trait WithType {
    fn with_type(self, to: &DataType) -> ArrayRef;
}

impl WithType for TimestampMicrosecondArray {
    fn with_type(self, to: &DataType) -> ArrayRef {
        Arc::new(self.with_data_type(to.clone()))
    }
}

/// Each value by itself.
pub(super) fn each<F: ArrowPrimitiveType, T: ArrowPrimitiveType>(
    array: &ArrayRef,
    value: impl Fn(F::Native) -> Result<Option<T::Native>>,
) -> Result<PrimitiveArray<T>> {
    let array = array.as_primitive::<F>();
    primitives(array.len(), |row| if array.is_null(row) { Ok(None) } else { value(array.values()[row]) })
}

pub(super) fn each_text<T: ArrowPrimitiveType>(
    array: &ArrayRef,
    value: impl Fn(&str) -> Result<Option<T::Native>>,
) -> Result<PrimitiveArray<T>> {
    let array = array.as_string::<i32>();
    primitives(array.len(), |row| if array.is_null(row) { Ok(None) } else { value(array.value(row)) })
}

fn to_text(array: &ArrayRef, context: &Context) -> Result<ArrayRef> {
    let style = if context.mode == Mode::Legacy { Style::LegacyCast } else { Style::Cast };
    let cells = Cells::new(array.as_ref(), style, &context.zone, &mut context.from.iter().copied())?
        .spelled(context.spelling);
    let mut builder = StringBuilder::with_capacity(array.len(), array.len() * 8);
    let mut text = String::new();
    for row in 0..array.len() {
        if cells.is_null(row) {
            builder.append_null();
            continue;
        }
        text.clear();
        cells.write(row, &mut text);
        builder.append_value(&text);
    }
    Ok(Arc::new(builder.finish()))
}

fn bounds(to: &DataType) -> (i64, i64) {
    match to {
        DataType::Int8 => (i8::MIN.into(), i8::MAX.into()),
        DataType::Int16 => (i16::MIN.into(), i16::MAX.into()),
        DataType::Int32 => (i32::MIN.into(), i32::MAX.into()),
        _ => (i64::MIN, i64::MAX),
    }
}

/// What is left of a number in a smaller type, as Java cuts it.
fn cut(value: i64, to: &DataType) -> i64 {
    match to {
        DataType::Int8 => i64::from(value as i8),
        DataType::Int16 => i64::from(value as i16),
        DataType::Int32 => i64::from(value as i32),
        _ => value,
    }
}

fn to_whole(array: &ArrayRef, to: &DataType, context: &Context) -> Result<ArrayRef> {
    use DataType::*;
    let from = array.data_type();
    let (least, most) = bounds(to);
    let target = spark_type(to)?;
    let source = spark_type(from)?;
    let within = |value: i64| (least..=most).contains(&value).then_some(value);
    // The number, and what is left of it before ANSI mode.
    let whole = |value: i128, text: &dyn Fn() -> String| match i64::try_from(value).ok().and_then(within) {
        Some(value) => Ok(Some(value)),
        None if context.mode == Mode::Legacy => Ok(Some(cut(value as i64, to))),
        None => context.lost(|| error::cast_overflow(&text(), &source, &target)),
    };
    let found = match from {
        Boolean => return Ok(plain(array, to)?),
        Int8 | Int16 | Int32 | Int64 => {
            let suffix = if *from == Int64 {
                "L"
            } else if *from == Int32 {
                ""
            } else {
                "S"
            };
            let array = plain(array, &Int64)?;
            each::<Int64Type, Int64Type>(&array, |v| whole(v.into(), &|| format!("{v}{suffix}")))?
        }
        Float32 | Float64 => {
            let array = plain(array, &Float64)?;
            each::<Float64Type, Int64Type>(&array, |v| {
                if context.mode == Mode::Legacy {
                    return Ok(Some(if *to == Int64 { v as i64 } else { cut(i64::from(v as i32), to) }));
                }
                let fits = v.floor() <= most as f64 && v.ceil() >= least as f64;
                context.kept(fits.then_some(v as i64), || {
                    let mut text = String::new();
                    number::double(v, &mut text);
                    let suffix = if v.is_finite() { "D" } else { "" };
                    error::cast_overflow(&format!("{text}{suffix}"), &source, &target)
                })
            })?
        }
        Decimal128(_, scale) => {
            let unit = pow10(u32::try_from(*scale).unwrap_or(0));
            each::<Decimal128Type, Int64Type>(array, |v| {
                whole(v / unit, &|| format!("{}BD", decimal_text(v, *scale)))
            })?
        }
        Utf8 => each_text::<Int64Type>(array, |text| {
            let value = from_text::whole(text, context.mode == Mode::Legacy).and_then(within);
            context.kept(value, || error::invalid_input(text, &target))
        })?,
        Timestamp(..) => each::<TimestampMicrosecondType, Int64Type>(array, |v| {
            context.kept(within(v.div_euclid(SECOND)), || {
                let mut text = String::new();
                write::timestamp(context.zone.local(v), &mut text);
                error::cast_overflow(&format!("TIMESTAMP '{text}'"), &source, &target)
            })
        })?,
        Duration(_) => {
            let unit = unit_of(&context.from);
            each::<DurationMicrosecondType, Int64Type>(array, |v| {
                whole((v / unit).into(), &|| v.to_string())
            })?
        }
        Interval(IntervalUnit::YearMonth) => {
            let unit = unit_of(&context.from);
            each::<IntervalYearMonthType, Int64Type>(array, |v| {
                whole((i64::from(v) / unit).into(), &|| v.to_string())
            })?
        }
        _ => return Ok(new_null_array(to, array.len())),
    };
    Ok(plain(&found, to)?)
}

fn unit_of(units: &[Units]) -> i64 {
    units.first().map_or(1, |units| interval::size(units.to))
}

fn decimal_text(value: i128, scale: i8) -> String {
    let mut text = String::new();
    number::decimal(value, scale, &mut text);
    text
}

fn to_floating(array: &ArrayRef, to: &DataType, context: &Context) -> Result<ArrayRef> {
    let found: ArrayRef = match array.data_type() {
        DataType::Utf8 if *to == DataType::Float32 => {
            let target = Spark::Float;
            Arc::new(each_text::<Float32Type>(array, |text| {
                context.kept(from_text::float(text), || error::invalid_input(text, &target))
            })?)
        }
        DataType::Utf8 => Arc::new(each_text::<Float64Type>(array, |text| {
            context.kept(from_text::double(text), || error::invalid_input(text, &Spark::Double))
        })?),
        DataType::Decimal128(_, scale) => {
            Arc::new(each::<Decimal128Type, Float64Type>(array, |v| Ok(Some(decimal_as_double(v, *scale))))?)
        }
        DataType::Timestamp(..) => Arc::new(each::<TimestampMicrosecondType, Float64Type>(array, |v| {
            Ok(Some(v as f64 / SECOND as f64))
        })?),
        DataType::Date32 => return Ok(new_null_array(to, array.len())),
        DataType::Boolean => plain(array, &DataType::Int32)?,
        _ => Arc::clone(array),
    };
    Ok(plain(&found, to)?)
}

/// The nearest double: a division is right as long as both sides are exact.
fn decimal_as_double(value: i128, scale: i8) -> f64 {
    if value.unsigned_abs() < 1 << 53 && (0..=22).contains(&scale) {
        return value as i64 as f64 / DOUBLE_POWERS[scale as usize];
    }
    decimal_text(value, scale).parse().unwrap_or(f64::NAN)
}

pub(super) fn to_decimal(
    array: &ArrayRef,
    (precision, scale): (u8, i8),
    context: &Context,
) -> Result<ArrayRef> {
    use DataType::*;
    let target = Spark::Decimal { precision, scale };
    let overflow = |text: String| move || error::decimal_overflow(&text, precision, scale);
    let exact = |value: i128, from: i8| {
        let moved = rescale(value, from, scale).filter(|value| fits(*value, precision));
        context.kept(moved, || overflow(decimal_text(value, from))())
    };
    let found = match array.data_type() {
        Boolean | Int8 | Int16 | Int32 | Int64 => {
            let array = plain(array, &Int64)?;
            each::<Int64Type, Decimal128Type>(&array, |v| exact(v.into(), 0))?
        }
        Float32 | Float64 => {
            let array = plain(array, &Float64)?;
            each::<Float64Type, Decimal128Type>(&array, |v| {
                if !v.is_finite() {
                    return Ok(None);
                }
                if let Some(found) = rounding::unscaled_half_up(v, scale.into())
                    .map(i128::from)
                    .filter(|found| fits(*found, precision))
                {
                    return Ok(Some(found));
                }
                let text = format!("{v}");
                context.kept(from_text::decimal(&text, precision, scale).ok(), overflow(text))
            })?
        }
        Decimal128(_, from) => each::<Decimal128Type, Decimal128Type>(array, |v| exact(v, *from))?,
        Utf8 => {
            each_text::<Decimal128Type>(array, |text| match from_text::decimal(text, precision, scale) {
                Ok(value) => Ok(Some(value)),
                Err(NoDecimal::Invalid) => context.lost(|| error::invalid_input(text, &target)),
                Err(NoDecimal::TooLarge) => context.lost(overflow(text.to_owned())),
            })?
        }
        Timestamp(..) => each::<TimestampMicrosecondType, Decimal128Type>(array, |v| exact(v.into(), 6))?,
        Duration(_) => {
            let unit = unit_of(&context.from);
            each::<DurationMicrosecondType, Decimal128Type>(array, |v| {
                // Seconds have six digits behind the point, larger units are whole.
                if unit == SECOND { exact(v.into(), 6) } else { exact((v / unit).into(), 0) }
            })?
        }
        Interval(IntervalUnit::YearMonth) => {
            let unit = unit_of(&context.from);
            each::<IntervalYearMonthType, Decimal128Type>(array, |v| exact((i64::from(v) / unit).into(), 0))?
        }
        _ => return Ok(new_null_array(&Decimal128(precision, scale), array.len())),
    };
    Ok(Arc::new(found.with_precision_and_scale(precision, scale)?))
}

fn to_boolean(array: &ArrayRef, context: &Context) -> Result<ArrayRef> {
    use DataType::*;
    let mut builder = BooleanBuilder::with_capacity(array.len());
    match array.data_type() {
        Utf8 => {
            for text in array.as_string::<i32>() {
                let value = text.map(|text| {
                    context.kept(from_text::boolean(text), || error::invalid_input(text, &Spark::Boolean))
                });
                builder.append_option(value.transpose()?.flatten());
            }
        }
        Float32 | Float64 => {
            let array = plain(array, &Float64)?;
            array
                .as_primitive::<Float64Type>()
                .iter()
                .for_each(|v| builder.append_option(v.map(|v| v != 0.0)));
        }
        Decimal128(..) => {
            array
                .as_primitive::<Decimal128Type>()
                .iter()
                .for_each(|v| builder.append_option(v.map(|v| v != 0)));
        }
        Int8 | Int16 | Int32 | Int64 | Timestamp(..) => {
            let array = plain(array, &Int64)?;
            array.as_primitive::<Int64Type>().iter().for_each(|v| builder.append_option(v.map(|v| v != 0)));
        }
        _ => builder.append_nulls(array.len()),
    }
    Ok(Arc::new(builder.finish()))
}

/// Text as UTF-8, whole numbers as their bytes, the largest first.
fn to_binary(array: &ArrayRef) -> Result<ArrayRef> {
    let width = match array.data_type() {
        DataType::Utf8 => return Ok(invalid_utf8::to_bytes(array)?),
        DataType::Int8 => 1,
        DataType::Int16 => 2,
        DataType::Int32 => 4,
        _ => 8,
    };
    let array = plain(array, &DataType::Int64)?;
    let bytes =
        array.as_primitive::<Int64Type>().iter().map(|v| v.map(|v| v.to_be_bytes()[8 - width..].to_vec()));
    Ok(Arc::new(bytes.collect::<BinaryArray>()))
}
