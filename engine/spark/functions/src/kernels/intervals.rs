//! Dates, instants and intervals, added and multiplied.

use crate::call::{Call, Column};
use crate::cast::{decimal_as_double, pow10};
use crate::error::{Result, engine, overflow, runtime};
use crate::time::{DAY, civil, zone::Zone};
use arrow::array::*;
use arrow::datatypes::*;

/// Any interval as months, days and microseconds.
fn parts(column: &Column, row: usize) -> Result<Option<(i64, i64, i64)>> {
    if column.is_null(row) {
        return Ok(None);
    }
    let row = column.row(row);
    Ok(Some(match column.array.data_type() {
        DataType::Interval(IntervalUnit::YearMonth) => {
            (column.array.as_primitive::<IntervalYearMonthType>().value(row).into(), 0, 0)
        }
        DataType::Duration(_) => {
            let micros = column.array.as_primitive::<DurationMicrosecondType>().value(row);
            // Days follow the clock, so that 24 hours stay 24 hours of it where it is changed.
            (0, micros / DAY, micros % DAY)
        }
        DataType::Interval(IntervalUnit::MonthDayNano) => {
            let value = column.array.as_primitive::<IntervalMonthDayNanoType>().value(row);
            (value.months.into(), value.days.into(), value.nanoseconds / 1_000)
        }
        other => return Err(engine(format!("{other} instead of an interval"))),
    }))
}

/// `shift(moment, interval, sign)`
pub(crate) fn shift(call: &Call<'_>) -> Result<ArrayRef> {
    let (moments, by, sign) = (call.column(0)?, call.column(1)?, call.int(2)?);
    let from_date = *moments.array.data_type() == DataType::Date32;
    let to_date = *call.result == DataType::Date32;
    let zone = match call.result {
        DataType::Timestamp(_, Some(_)) => call.zone()?,
        _ => Zone::UTC,
    };
    let (dates, instants) = match from_date {
        true => (Some(call.date(0)?), None),
        false => (None, Some(call.instant(0)?)),
    };
    let moved = |row: usize| -> Result<Option<i64>> {
        let local = match (&dates, &instants) {
            (Some(dates), _) => dates.get(row).map(|days| i64::from(days) * DAY),
            (_, Some(instants)) => instants.get(row).map(|instant| zone.local(instant)),
            _ => None,
        };
        let (Some(local), Some((months, days, micros))) = (local, parts(by, row)?) else { return Ok(None) };
        let sign = i64::from(sign.get(row).unwrap_or(1));
        let date = civil::add_months(local.div_euclid(DAY), sign * months) + sign * days;
        let local = date.checked_mul(DAY).and_then(|midnight| midnight.checked_add(local.rem_euclid(DAY)));
        let local = local.ok_or_else(|| overflow("long overflow", ""))?;
        Ok(Some(if to_date { local } else { zone.instant(local).saturating_add(sign * micros) }))
    };
    if to_date {
        return call.dates(|row| Ok(moved(row)?.and_then(|local| i32::try_from(local.div_euclid(DAY)).ok())));
    }
    call.instants(moved)
}

/// The time between two dates, or two instants.
pub(crate) fn subtract_moments(call: &Call<'_>) -> Result<ArrayRef> {
    if *call.column(0)?.array.data_type() == DataType::Date32 {
        let (end, start) = (call.date(0)?, call.date(1)?);
        return call.make::<DurationMicrosecondType>(|row| {
            Ok(end.get(row).zip(start.get(row)).map(|(end, start)| (i64::from(end) - i64::from(start)) * DAY))
        });
    }
    let zone = match call.column(0)?.array.data_type() {
        DataType::Timestamp(_, Some(_)) => call.zone()?,
        _ => Zone::UTC,
    };
    let (end, start) = (call.instant(0)?, call.instant(1)?);
    call.make::<DurationMicrosecondType>(|row| {
        Ok(end.get(row).zip(start.get(row)).map(|(end, start)| zone.local(end) - zone.local(start)))
    })
}

/// `add_intervals(a, b, sign)`, both of one kind.
pub(crate) fn add_intervals(call: &Call<'_>) -> Result<ArrayRef> {
    let (left, right, signs) = (call.column(0)?, call.column(1)?, call.int(2)?);
    let sum = |row: usize| -> Result<Option<(i64, i64, i64)>> {
        let sign = i64::from(signs.get(row).unwrap_or(1));
        let pair = parts(left, row)?.zip(parts(right, row)?);
        Ok(pair.map(|(a, b)| (a.0 + sign * b.0, a.1 + sign * b.1, a.2 + sign * b.2)))
    };
    build(call, sum)
}

/// Months, days and microseconds as the interval that the plan expects.
fn build(call: &Call<'_>, parts: impl Fn(usize) -> Result<Option<(i64, i64, i64)>>) -> Result<ArrayRef> {
    let too_large =
        || runtime("INTERVAL_ARITHMETIC_OVERFLOW.WITHOUT_SUGGESTION", "22015", "an interval is too long");
    let int = |value: i64| i32::try_from(value).map_err(|_| too_large());
    match call.result {
        DataType::Interval(IntervalUnit::YearMonth) => call.make::<IntervalYearMonthType>(|row| {
            Ok(match parts(row)? {
                Some((months, ..)) => Some(int(months)?),
                None => None,
            })
        }),
        DataType::Duration(_) => call.make::<DurationMicrosecondType>(|row| {
            let Some((_, days, micros)) = parts(row)? else { return Ok(None) };
            Ok(Some(days.checked_mul(DAY).and_then(|days| days.checked_add(micros)).ok_or_else(too_large)?))
        }),
        _ => call.make::<IntervalMonthDayNanoType>(|row| {
            let Some((months, days, micros)) = parts(row)? else { return Ok(None) };
            let nanos = micros.checked_mul(1_000).ok_or_else(too_large)?;
            Ok(Some(IntervalMonthDayNano::new(int(months)?, int(days)?, nanos)))
        }),
    }
}

fn scaled(call: &Call<'_>, divide: bool) -> Result<ArrayRef> {
    let (intervals, by) = (call.column(0)?, call.column(1)?);
    let factor = |row: usize| {
        if by.is_null(row) {
            return None;
        }
        let row = by.row(row);
        Some(match by.array.data_type() {
            DataType::Decimal128(_, scale) => {
                decimal_as_double(by.array.as_primitive::<Decimal128Type>().value(row), *scale)
            }
            _ => by.array.as_primitive::<Float64Type>().value(row),
        })
    };
    build(call, |row| {
        let (Some((months, days, micros)), Some(factor)) = (parts(intervals, row)?, factor(row)) else {
            return Ok(None);
        };
        if divide && factor == 0.0 {
            let condition = runtime("INTERVAL_DIVIDED_BY_ZERO", "22012", "an interval is divided by zero");
            let lenient = !call.ansi || call.has(2) && call.option(2)? == Some("try");
            return if lenient { Ok(None) } else { Err(condition.into()) };
        }
        let scale = |value: i64| {
            let exact = if divide { value as f64 / factor } else { value as f64 * factor };
            // Halves go away from zero, as in `round`.
            exact.round() as i64
        };
        Ok(Some(match call.result {
            DataType::Duration(_) => (0, 0, scale(days * DAY + micros)),
            _ => (scale(months), scale(days), scale(micros)),
        }))
    })
}

pub(crate) fn scale_interval(call: &Call<'_>) -> Result<ArrayRef> {
    scaled(call, false)
}

pub(crate) fn split_interval(call: &Call<'_>) -> Result<ArrayRef> {
    scaled(call, true)
}

/// How often one interval fits another.
pub(crate) fn div_intervals(call: &Call<'_>) -> Result<ArrayRef> {
    let (left, right) = (call.column(0)?, call.column(1)?);
    call.longs(|row| {
        let Some((a, b)) = parts(left, row)?.zip(parts(right, row)?) else { return Ok(None) };
        let size = |(months, days, micros): (i64, i64, i64)| months + days * DAY + micros;
        match size(b) {
            0 if call.ansi => Err(crate::error::divide_by_zero()),
            0 => Ok(None),
            by => Ok(Some(size(a) / by)),
        }
    })
}

/// `make_interval(years, months, weeks, days, hours, minutes, seconds)`; seconds are a decimal(18,6).
pub(crate) fn make_interval(call: &Call<'_>) -> Result<ArrayRef> {
    let numbers = (0..6).map(|at| call.int(at)).collect::<Result<Vec<_>>>()?;
    let seconds = call.decimal(6)?;
    build(call, |row| {
        let mut parts = [0i64; 6];
        for (part, column) in parts.iter_mut().zip(&numbers) {
            let Some(value) = column.get(row) else { return Ok(None) };
            *part = value.into();
        }
        let Some(seconds) = seconds.get(row) else { return Ok(None) };
        let [years, months, weeks, days, hours, minutes] = parts;
        let micros = i128::from(hours * 60 + minutes) * 60 * pow10(6) + seconds;
        let fits = [years * 12 + months, weeks * 7 + days].iter().all(|part| i32::try_from(*part).is_ok());
        if !fits && !call.ansi {
            return Ok(None);
        }
        Ok(Some((years * 12 + months, weeks * 7 + days, i64::try_from(micros).unwrap_or(i64::MAX))))
    })
}

/// `interval_part(interval, 'day')`; seconds are a decimal(8,6).
pub(crate) fn interval_part(call: &Call<'_>) -> Result<ArrayRef> {
    use crate::time::{HOUR, MINUTE};
    let (intervals, name) = (call.column(0)?, call.option(1)?.unwrap_or_default().to_owned());
    let value = |row: usize| -> Result<Option<i64>> {
        let Some((months, days, micros)) = parts(intervals, row)? else { return Ok(None) };
        Ok(Some(match name.as_str() {
            "year" => months / 12,
            "month" => months % 12,
            "day" => days,
            "hour" => micros / HOUR,
            "minute" => micros / MINUTE % 60,
            "second" => micros % MINUTE,
            other => {
                return Err(
                    runtime("INVALID_EXTRACT_FIELD", "42601", format!("an interval has no {other}")).into()
                );
            }
        }))
    };
    match call.result {
        DataType::Decimal128(..) => call.make::<Decimal128Type>(|row| Ok(value(row)?.map(i128::from))),
        DataType::Int32 => call.ints(|row| Ok(value(row)?.and_then(|value| i32::try_from(value).ok()))),
        _ => call.make::<Int8Type>(|row| Ok(value(row)?.and_then(|value| i8::try_from(value).ok()))),
    }
}

/// `sequence(start, end, interval)` of dates or instants.
pub(crate) fn sequence_of_moments(call: &Call<'_>) -> Result<ArrayRef> {
    let DataType::List(item) = call.result else { return Err(engine("a sequence is an array")) };
    let is_date = *item.data_type() == DataType::Date32;
    let zone = match item.data_type() {
        DataType::Timestamp(_, Some(_)) => call.zone()?,
        _ => Zone::UTC,
    };
    let read = |at: usize| -> Result<Vec<Option<i64>>> {
        if is_date {
            let dates = call.date(at)?;
            return Ok((0..call.rows).map(|row| dates.get(row).map(|days| i64::from(days) * DAY)).collect());
        }
        let instants = call.instant(at)?;
        Ok((0..call.rows).map(|row| instants.get(row).map(|instant| zone.local(instant))).collect())
    };
    let (starts, ends, steps) = (read(0)?, read(1)?, call.column(2)?);
    let mut builder = ListBuilder::new(Int64Builder::new());
    for (row, (start, end)) in starts.into_iter().zip(ends).enumerate() {
        let (Some(start), Some(end), Some((months, days, micros))) = (start, end, parts(steps, row)?) else {
            builder.append_null();
            continue;
        };
        // A month has at least 28 days: enough to see whether the step leads to the end.
        let step = (months * 28 + days) * DAY + micros;
        super::arrays::check_step(start, end, step)?;
        for count in 0.. {
            let date = civil::add_months(start.div_euclid(DAY), count * months) + count * days;
            let at = date * DAY + start.rem_euclid(DAY) + count * micros;
            if step > 0 && at > end || step < 0 && at < end || step == 0 && count > 0 {
                break;
            }
            builder.values().append_value(if is_date { at.div_euclid(DAY) } else { zone.instant(at) });
        }
        builder.append(true);
    }
    let (_, offsets, values, nulls) = builder.finish().into_parts();
    let values = match is_date {
        true => arrow::compute::cast(&arrow::compute::cast(&values, &DataType::Int32)?, &DataType::Date32)?,
        false => arrow::compute::cast(&values, item.data_type())?,
    };
    Ok(std::sync::Arc::new(ListArray::try_new(std::sync::Arc::clone(item), offsets, values, nulls)?))
}
