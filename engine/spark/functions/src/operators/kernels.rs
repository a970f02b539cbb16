//! Arithmetic that can fail: overflow and division by zero, by the mode of the session.

use super::arithmetic::Arithmetic;
use crate::call::{Call, Column};
use crate::cast::{self, divide_wide, fits, pow10};
use crate::error::{self, Fault, Result, engine};
use crate::text::number;
use arrow::array::*;
use arrow::compute::kernels::numeric;
use arrow::datatypes::*;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Ansi,
    Try,
    Legacy,
}

fn mode(call: &Call<'_>, at: usize) -> Result<Mode> {
    Ok(match call.option(at)? {
        Some("try") => Mode::Try,
        Some("legacy") => Mode::Legacy,
        _ => Mode::Ansi,
    })
}

pub(crate) fn add(call: &Call<'_>) -> Result<ArrayRef> {
    run(call, Arithmetic::Add)
}

pub(crate) fn subtract(call: &Call<'_>) -> Result<ArrayRef> {
    run(call, Arithmetic::Subtract)
}

pub(crate) fn multiply(call: &Call<'_>) -> Result<ArrayRef> {
    run(call, Arithmetic::Multiply)
}

pub(crate) fn divide(call: &Call<'_>) -> Result<ArrayRef> {
    run(call, Arithmetic::Divide)
}

pub(crate) fn div(call: &Call<'_>) -> Result<ArrayRef> {
    run(call, Arithmetic::Div)
}

pub(crate) fn remainder(call: &Call<'_>) -> Result<ArrayRef> {
    run(call, Arithmetic::Remainder)
}

pub(crate) fn pmod(call: &Call<'_>) -> Result<ArrayRef> {
    run(call, Arithmetic::Pmod)
}

fn run(call: &Call<'_>, operator: Arithmetic) -> Result<ArrayRef> {
    let mode = mode(call, 2)?;
    match call.column(0)?.array.data_type() {
        DataType::Int8 => whole::<Int8Type>(call, operator, mode),
        DataType::Int16 => whole::<Int16Type>(call, operator, mode),
        DataType::Int32 => whole::<Int32Type>(call, operator, mode),
        DataType::Int64 => whole::<Int64Type>(call, operator, mode),
        DataType::Float32 => floating::<Float32Type>(call, operator, mode, |a, b| {
            if operator == Arithmetic::Pmod { pmod_f64(a.into(), b.into()) as f32 } else { a % b }
        }),
        DataType::Float64 => floating::<Float64Type>(call, operator, mode, |a, b| {
            if operator == Arithmetic::Pmod { pmod_f64(a, b) } else { a % b }
        }),
        DataType::Decimal128(..) => decimal(call, operator, mode),
        other => Err(engine(format!("{} of {other}", operator.symbol()))),
    }
}

fn pmod_f64(a: f64, b: f64) -> f64 {
    let rest = a % b;
    if rest < 0.0 { (rest + b) % b } else { rest }
}

/// NULL or an error where a divisor is zero.
fn by_zero<T>(operator: Arithmetic, mode: Mode) -> Result<Option<T>> {
    match (mode, operator) {
        (Mode::Ansi, Arithmetic::Remainder | Arithmetic::Pmod) => Err(error::remainder_by_zero()),
        (Mode::Ansi, _) => Err(error::divide_by_zero()),
        _ => Ok(None),
    }
}

fn whole<T>(call: &Call<'_>, operator: Arithmetic, mode: Mode) -> Result<ArrayRef>
where
    T: ArrowPrimitiveType,
    T::Native: ArrowNativeTypeOp + std::fmt::Display,
{
    if let Some(found) = fast(call, operator, mode)? {
        return Ok(found);
    }
    let (left, right) = (call.values::<T>(0)?, call.values::<T>(1)?);
    let name = match operator {
        Arithmetic::Add => "try_add",
        Arithmetic::Subtract => "try_subtract",
        _ => "try_multiply",
    };
    let overflow = |a: T::Native, b: T::Native| match T::DATA_TYPE {
        DataType::Int8 | DataType::Int16 => {
            error::binary_overflow(&format!("{a}S"), operator.symbol(), &format!("{b}S"), name)
        }
        _ => error::overflow("overflow", if operator == Arithmetic::Div { "" } else { name }),
    };
    call.make::<T>(|row| {
        let (Some(a), Some(b)) = (left.get(row), right.get(row)) else { return Ok(None) };
        let (checked, wrapped) = match operator {
            Arithmetic::Add => (a.add_checked(b).ok(), a.add_wrapping(b)),
            Arithmetic::Subtract => (a.sub_checked(b).ok(), a.sub_wrapping(b)),
            Arithmetic::Multiply => (a.mul_checked(b).ok(), a.mul_wrapping(b)),
            _ if b.is_zero() => return by_zero(operator, mode),
            Arithmetic::Divide | Arithmetic::Div => (a.div_checked(b).ok(), a.div_wrapping(b)),
            Arithmetic::Remainder => (Some(a.mod_wrapping(b)), a.mod_wrapping(b)),
            Arithmetic::Pmod => {
                let rest = a.mod_wrapping(b);
                let negative = rest.is_lt(T::Native::ZERO);
                let rest = if negative { rest.add_wrapping(b).mod_wrapping(b) } else { rest };
                (Some(rest), rest)
            }
        };
        match (checked, mode) {
            (Some(value), _) => Ok(Some(value)),
            (None, Mode::Legacy) => Ok(Some(wrapped)),
            (None, Mode::Try) => Ok(None),
            (None, Mode::Ansi) => Err(overflow(a, b)),
        }
    })
}

/// Whole columns at once. Nothing if it failed somewhere: then the rows are asked one by one.
fn fast(call: &Call<'_>, operator: Arithmetic, mode: Mode) -> Result<Option<ArrayRef>> {
    let (left, right) = (call.column(0)?, call.column(1)?);
    let datum = |column: &Column| -> Box<dyn Datum> {
        match column.constant {
            true => Box::new(Scalar::new(std::sync::Arc::clone(&column.array))),
            false => Box::new(std::sync::Arc::clone(&column.array)),
        }
    };
    let (a, b) = (datum(left), datum(right));
    let (a, b) = (a.as_ref(), b.as_ref());
    let found = match (operator, mode) {
        (Arithmetic::Add, Mode::Legacy) => numeric::add_wrapping(a, b),
        (Arithmetic::Add, _) => numeric::add(a, b),
        (Arithmetic::Subtract, Mode::Legacy) => numeric::sub_wrapping(a, b),
        (Arithmetic::Subtract, _) => numeric::sub(a, b),
        (Arithmetic::Multiply, Mode::Legacy) => numeric::mul_wrapping(a, b),
        (Arithmetic::Multiply, _) => numeric::mul(a, b),
        _ => return Ok(None),
    };
    Ok(found.ok())
}

fn floating<T: ArrowPrimitiveType>(
    call: &Call<'_>,
    operator: Arithmetic,
    mode: Mode,
    remainder: impl Fn(T::Native, T::Native) -> T::Native,
) -> Result<ArrayRef>
where
    T::Native: ArrowNativeTypeOp,
{
    let (left, right) = (call.values::<T>(0)?, call.values::<T>(1)?);
    call.make::<T>(|row| {
        let (Some(a), Some(b)) = (left.get(row), right.get(row)) else { return Ok(None) };
        Ok(Some(match operator {
            Arithmetic::Add => a.add_wrapping(b),
            Arithmetic::Subtract => a.sub_wrapping(b),
            Arithmetic::Multiply => a.mul_wrapping(b),
            // Both zeros are zero here.
            _ if b.add_wrapping(T::Native::ZERO).is_zero() => return by_zero(operator, mode),
            Arithmetic::Divide | Arithmetic::Div => a.div_wrapping(b),
            Arithmetic::Remainder | Arithmetic::Pmod => remainder(a, b),
        }))
    })
}

fn decimal(call: &Call<'_>, operator: Arithmetic, mode: Mode) -> Result<ArrayRef> {
    let scale_of = |at: usize| match call.column(at)?.array.data_type() {
        DataType::Decimal128(_, scale) => Ok(i32::from(*scale)),
        other => Err(engine(format!("{other} instead of a decimal"))),
    };
    let (s1, s2) = (scale_of(0)?, scale_of(1)?);
    let (left, right) = (call.decimal(0)?, call.decimal(1)?);
    let (precision, scale) = match call.result {
        DataType::Decimal128(precision, scale) => (*precision, *scale),
        _ => (38, 0),
    };
    // Most results need no rounding, and fit into 128 bits on the way.
    let exact_scale = if operator == Arithmetic::Multiply { s1 + s2 } else { s1.max(s2) };
    if exact_scale == i32::from(scale)
        && let Some(found) = fast(call, operator, Mode::Ansi)?
    {
        let (found, limit) = (found.as_primitive::<Decimal128Type>(), pow10(precision.into()).unsigned_abs());
        if found.values().iter().all(|value| value.unsigned_abs() < limit) {
            return Ok(std::sync::Arc::new(found.clone().with_data_type(call.result.clone())));
        }
    }
    let lost = |value: i256| -> Result<Option<i128>> {
        match mode {
            Mode::Ansi => Err(too_large(value, precision, scale)),
            _ => Ok(None),
        }
    };
    let shift = u32::try_from(i32::from(scale) - s1 + s2).ok().filter(|_| operator == Arithmetic::Divide);
    let factor = shift.and_then(|shift| 10i64.checked_pow(shift));
    let value = |row: usize| -> Result<Option<i128>> {
        let (Some(a), Some(b)) = (left.get(row), right.get(row)) else { return Ok(None) };
        if b == 0 && !matches!(operator, Arithmetic::Add | Arithmetic::Subtract | Arithmetic::Multiply) {
            return by_zero(operator, mode);
        }
        if let Some(found) = factor.and_then(|factor| narrow_quotient(a, factor, b))
            && fits(found, precision)
        {
            return Ok(Some(found));
        }
        let (exact, divisor) = compute(operator, (a, s1), (b, s2), i32::from(scale));
        let found =
            exact.and_then(|exact| divide_wide(exact, divisor)).filter(|value| fits(*value, precision));
        match found {
            Some(found) => Ok(Some(found)),
            None => lost(exact.unwrap_or(i256::MAX)),
        }
    };
    if *call.result == DataType::Int64 {
        return call.longs(|row| {
            Ok(match value(row)? {
                None => None,
                Some(value) if mode == Mode::Legacy => Some(value as i64),
                Some(value) => Some(i64::try_from(value).map_err(|_| error::overflow("overflow", ""))?),
            })
        });
    }
    call.make::<Decimal128Type>(value)
}

/// `value * factor / by`, rounded, if the value has 64 bits. That takes a tenth of the time of a division of 256.
#[inline]
fn narrow_quotient(value: i128, factor: i64, by: i128) -> Option<i128> {
    let scaled = i128::from(i64::try_from(value).ok()?) * i128::from(factor);
    let (Ok(size), Ok(by_size)) = (u64::try_from(scaled.unsigned_abs()), u64::try_from(by.unsigned_abs()))
    else {
        return Some(cast::divide(scaled, by));
    };
    let rest = size % by_size;
    let rounded = i128::from(size / by_size) + i128::from(rest >= by_size - rest);
    Some(if (scaled < 0) == (by < 0) { rounded } else { -rounded })
}

/// The exact result times a power of ten that it still has to be divided by, so that it has `scale` digits behind the point.
fn compute(
    operator: Arithmetic,
    (a, s1): (i128, i32),
    (b, s2): (i128, i32),
    scale: i32,
) -> (Option<i256>, i256) {
    let (a, b) = (i256::from_i128(a), i256::from_i128(b));
    let up = |value: i256, by: i32| value.checked_mul(power(by));
    let common = s1.max(s2);
    let (left, right) = (up(a, common - s1), up(b, common - s2));
    let settle = |value: Option<i256>, from: i32| {
        let value = if scale > from { value.and_then(|value| up(value, scale - from)) } else { value };
        (value, power(from - scale))
    };
    match operator {
        Arithmetic::Add => settle(left.zip(right).and_then(|(a, b)| a.checked_add(b)), common),
        Arithmetic::Subtract => settle(left.zip(right).and_then(|(a, b)| a.checked_sub(b)), common),
        Arithmetic::Multiply => settle(a.checked_mul(b), s1 + s2),
        Arithmetic::Remainder => settle(left.zip(right).and_then(|(a, b)| a.checked_rem(b)), common),
        Arithmetic::Pmod => {
            let rest = left.zip(right).and_then(|(a, b)| a.checked_rem(b));
            let positive = rest.zip(right).and_then(|(rest, b)| {
                if rest < i256::ZERO { rest.checked_add(b)?.checked_rem(b) } else { Some(rest) }
            });
            settle(positive, common)
        }
        Arithmetic::Div => (left.zip(right).and_then(|(a, b)| a.checked_div(b)), i256::ONE),
        Arithmetic::Divide => {
            let shift = scale - s1 + s2;
            let divisor = if shift < 0 { up(b, -shift).unwrap_or(i256::MAX) } else { b };
            (up(a, shift), divisor)
        }
    }
}

/// 10^`exponent`; 1 where that is negative.
fn power(exponent: i32) -> i256 {
    let exponent = u32::try_from(exponent).unwrap_or(0);
    i256::from_i128(pow10(exponent)).wrapping_mul(i256::from_i128(pow10(exponent.saturating_sub(38))))
}

fn too_large(value: i256, precision: u8, scale: i8) -> Fault {
    let mut text = String::new();
    match value.to_i128() {
        Some(value) => number::decimal(value, scale, &mut text),
        None => text = value.to_string(),
    }
    error::decimal_overflow(&text, precision, scale)
}

pub(crate) fn negative(call: &Call<'_>) -> Result<ArrayRef> {
    let array = &call.column(0)?.array;
    Ok(match array.data_type() {
        DataType::Interval(IntervalUnit::MonthDayNano) => numeric::neg_wrapping(array)?,
        _ if !call.ansi => numeric::neg_wrapping(array)?,
        _ => numeric::neg(array).map_err(|_| error::overflow("overflow", ""))?,
    })
}

pub(crate) fn abs(call: &Call<'_>) -> Result<ArrayRef> {
    let array = &call.column(0)?.array;
    let ansi = call.ansi;
    fn size<T: ArrowPrimitiveType>(array: &ArrayRef, ansi: bool) -> Result<ArrayRef>
    where
        T::Native: ArrowNativeTypeOp,
    {
        let array = array.as_primitive::<T>();
        let mut builder =
            PrimitiveBuilder::<T>::with_capacity(array.len()).with_data_type(array.data_type().clone());
        for value in array {
            builder.append_option(match value {
                Some(value) if value.is_lt(T::Native::ZERO) && ansi => {
                    Some(value.neg_checked().map_err(|_| error::overflow("overflow", ""))?)
                }
                Some(value) if value.is_lt(T::Native::ZERO) => Some(value.neg_wrapping()),
                value => value,
            });
        }
        Ok(std::sync::Arc::new(builder.finish()))
    }
    match array.data_type() {
        DataType::Int8 => size::<Int8Type>(array, ansi),
        DataType::Int16 => size::<Int16Type>(array, ansi),
        DataType::Int32 => size::<Int32Type>(array, ansi),
        DataType::Int64 => size::<Int64Type>(array, ansi),
        DataType::Float32 => size::<Float32Type>(array, ansi),
        DataType::Float64 => size::<Float64Type>(array, ansi),
        DataType::Decimal128(..) => size::<Decimal128Type>(array, ansi),
        DataType::Duration(_) => size::<DurationMicrosecondType>(array, ansi),
        DataType::Interval(IntervalUnit::YearMonth) => size::<IntervalYearMonthType>(array, ansi),
        other => Err(engine(format!("abs of {other}"))),
    }
}
