//! Values as text. A column's type is looked at once for a batch.

use crate::options::raised;
use crate::patterns::Clock;
use arrow::array::{Array, ArrayAccessor, ArrayRef, AsArray};
use arrow::datatypes::*;
use datafusion::common::not_impl_err;
use datafusion::error::Result;
use firesteel_spark_functions::number_text::{decimal_with_exponent, double, float, whole};
use firesteel_spark_functions::time::interval::{self, Units};
use firesteel_spark_functions::time::write;
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_tree::{DataType as Spark, Field as SparkField};

/// Appends the value of a row that is not NULL.
pub type Formatter<'a> = Box<dyn Fn(usize, &mut String) + 'a>;

fn each<'a, A: ArrayAccessor + 'a>(values: A, write: impl Fn(A::Item, &mut String) + 'a) -> Formatter<'a> {
    Box::new(move |row, out| write(values.value(row), out))
}

/// As a cast to text gives it; `None` for NULL. Instants are shown in `zone`.
pub fn text(column: &ArrayRef, row: usize, zone: &Zone) -> Result<Option<String>> {
    if column.is_null(row) || column.data_type() == &DataType::Null {
        return Ok(None);
    }
    let mut out = String::new();
    match column.data_type() {
        DataType::Timestamp(TimeUnit::Microsecond, own) => {
            let micros = column.as_primitive::<TimestampMicrosecondType>().value(row);
            write::timestamp(if own.is_some() { zone.local(micros) } else { micros }, &mut out);
        }
        _ => simple(column.as_ref())?(row, &mut out),
    }
    Ok(Some(out))
}

/// For values that have the same text everywhere.
fn simple(column: &dyn Array) -> Result<Formatter<'_>> {
    Ok(match column.data_type() {
        DataType::Boolean => {
            each(column.as_boolean(), |value, out| out.push_str(if value { "true" } else { "false" }))
        }
        DataType::Int8 => each(column.as_primitive::<Int8Type>(), whole),
        DataType::Int16 => each(column.as_primitive::<Int16Type>(), whole),
        DataType::Int32 => each(column.as_primitive::<Int32Type>(), whole),
        DataType::Int64 => each(column.as_primitive::<Int64Type>(), whole),
        DataType::Float32 => each(column.as_primitive::<Float32Type>(), float),
        DataType::Float64 => each(column.as_primitive::<Float64Type>(), double),
        DataType::Decimal128(_, scale) => each(column.as_primitive::<Decimal128Type>(), |value, out| {
            decimal_with_exponent(value, *scale, out)
        }),
        DataType::Utf8 => each(column.as_string::<i32>(), |text, out| out.push_str(text)),
        DataType::LargeUtf8 => each(column.as_string::<i64>(), |text, out| out.push_str(text)),
        DataType::Utf8View => each(column.as_string_view(), |text, out| out.push_str(text)),
        DataType::Date32 => {
            each(column.as_primitive::<Date32Type>(), |days, out| write::date(days.into(), out))
        }
        other => return not_impl_err!("{other} as text in files"),
    })
}

/// Only the units of intervals depend on it, so the plan of an older driver does without.
pub fn type_at(fields: &[SparkField], at: usize) -> &Spark {
    fields.get(at).map_or(&Spark::Null, |field| &field.data_type)
}

/// For the values of CSV, and the scalars of JSON.
pub fn formatter<'a>(column: &'a dyn Array, data_type: &Spark, clock: &'a Clock) -> Result<Formatter<'a>> {
    Ok(match (column.data_type(), data_type) {
        // An invalid pattern is an error only for a value that needs it.
        _ if column.logical_null_count() == column.len() => Box::new(|_, _| {}),
        (DataType::Timestamp(_, zone), _) => each(
            column.as_primitive::<TimestampMicrosecondType>(),
            clock.timestamp_writer(zone.is_some()).map_err(raised)?,
        ),
        (DataType::Date32, _) if let Some(pattern) = clock.date_pattern().map_err(raised)? => {
            each(column.as_primitive::<Date32Type>(), |days, out| pattern.write_date(days, out))
        }
        (DataType::Interval(_), &Spark::YearMonthInterval { from, to }) => {
            each(column.as_primitive::<IntervalYearMonthType>(), move |months, out| {
                interval::write_months(months, Units { from, to }, out)
            })
        }
        (DataType::Duration(_), &Spark::DayTimeInterval { from, to }) => {
            each(column.as_primitive::<DurationMicrosecondType>(), move |micros, out| {
                interval::write_micros(micros, Units { from, to }, out)
            })
        }
        (DataType::Binary, _) => each(column.as_binary::<i32>(), |bytes, out| {
            let bytes: Vec<_> = bytes.iter().map(|byte| format!("{byte:02X}")).collect();
            out.extend(["[", &bytes.join(" "), "]"]);
        }),
        _ => simple(column)?,
    })
}
