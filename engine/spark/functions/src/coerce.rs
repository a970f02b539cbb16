//! Which type values become where they meet, by Spark's rules: ANSI mode's, and those from before.

use crate::{Session, Typed};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::Expr;
use firesteel_spark_tree::{DataType, Field};

pub(crate) const MAX_PRECISION: u8 = 38;
/// What text beside a decimal becomes.
const SYSTEM_DECIMAL: DataType = DataType::Decimal { precision: 38, scale: 18 };

pub fn is_integral(t: &DataType) -> bool {
    matches!(t, DataType::Byte | DataType::Short | DataType::Integer | DataType::Long)
}

pub fn is_floating(t: &DataType) -> bool {
    matches!(t, DataType::Float | DataType::Double)
}

pub fn is_number(t: &DataType) -> bool {
    is_integral(t) || is_floating(t) || matches!(t, DataType::Decimal { .. })
}

pub(crate) fn is_text(t: &DataType) -> bool {
    matches!(t, DataType::String | DataType::Char(_) | DataType::VarChar(_))
}

fn is_atomic(t: &DataType) -> bool {
    !matches!(
        t,
        DataType::Null
            | DataType::Array { .. }
            | DataType::Map { .. }
            | DataType::Struct(_)
            | DataType::CalendarInterval
            | DataType::Variant
            | DataType::UserDefined(_)
    )
}

/// The decimal that holds every value of an integral type.
pub(crate) fn as_decimal(t: &DataType) -> Option<(u8, i8)> {
    Some(match t {
        DataType::Byte => (3, 0),
        DataType::Short => (5, 0),
        DataType::Integer => (10, 0),
        DataType::Long => (20, 0),
        DataType::Decimal { precision, scale } => (*precision, *scale),
        _ => return None,
    })
}

/// The same for the right side of an operator, where a constant counts with the digits that it has: `1.5 + 1` is a decimal(3,1).
pub(crate) fn as_exact_decimal(value: &Typed) -> Option<(u8, i8)> {
    let digits = |n: i64| (n.unsigned_abs().max(1).ilog10() + 1) as u8;
    match &value.expr {
        Expr::Literal(ScalarValue::Int8(Some(n)), _) => Some((digits(i64::from(*n)), 0)),
        Expr::Literal(ScalarValue::Int16(Some(n)), _) => Some((digits(i64::from(*n)), 0)),
        Expr::Literal(ScalarValue::Int32(Some(n)), _) => Some((digits(i64::from(*n)), 0)),
        Expr::Literal(ScalarValue::Int64(Some(n)), _) => Some((digits(*n), 0)),
        _ => as_decimal(&value.data_type),
    }
}

/// A decimal type within 38 digits: whole digits are kept before digits of the fraction, of which at least six stay.
pub(crate) fn bounded(precision: i32, scale: i32) -> (u8, i8) {
    let max = i32::from(MAX_PRECISION);
    if precision <= max {
        return (precision as u8, scale as i8);
    }
    let whole = precision - scale;
    let least = scale.min(6);
    (MAX_PRECISION, (max - whole).max(least) as i8)
}

/// The decimal that holds values of both.
pub(crate) fn wider_decimal(a: (u8, i8), b: (u8, i8)) -> (u8, i8) {
    let whole = |(precision, scale): (u8, i8)| i32::from(precision) - i32::from(scale);
    let scale = i32::from(a.1.max(b.1));
    let wanted = whole(a).max(whole(b)) + scale;
    let max = i32::from(MAX_PRECISION);
    if wanted <= max {
        return (wanted as u8, scale as i8);
    }
    (MAX_PRECISION, (max - whole(a).max(whole(b))).clamp(0, scale) as i8)
}

/// The type of values of all these types where they meet: `CASE`, `UNION`, `coalesce`, `array`.
pub fn common_type(types: &[DataType], session: &Session) -> Option<DataType> {
    let mut types = types.iter();
    let first = types.next()?.clone();
    types.try_fold(first, |a, b| common(&a, b, session.ansi))
}

fn common(a: &DataType, b: &DataType, ansi: bool) -> Option<DataType> {
    tightest(a, b, ansi, &|a, b| common(a, b, ansi)).or_else(|| match (is_text(a), is_text(b)) {
        (true, false) => with_text(b, ansi),
        (false, true) => with_text(a, ansi),
        _ => None,
    })
}

/// Text beside another type: in ANSI mode it becomes that, before it was the other way round.
fn with_text(other: &DataType, ansi: bool) -> Option<DataType> {
    match other {
        _ if !is_atomic(other) => None,
        _ if !ansi => (!matches!(other, DataType::Binary | DataType::Boolean)).then_some(DataType::String),
        other if is_integral(other) => Some(DataType::Long),
        other if is_number(other) => Some(DataType::Double),
        other => Some(other.clone()),
    }
}

/// The type that two sides of a comparison are compared in.
pub(crate) fn comparison_type(left: &Typed, right: &Typed, session: &Session) -> Option<DataType> {
    let (a, b) = (&left.data_type, &right.data_type);
    if matches!(a, DataType::Decimal { .. }) && is_integral(b)
        || matches!(b, DataType::Decimal { .. }) && is_integral(a)
    {
        let (precision, scale) = wider_decimal(as_exact_decimal(left)?, as_exact_decimal(right)?);
        return Some(DataType::Decimal { precision, scale });
    }
    if session.ansi {
        return common(a, b, true);
    }
    tightest(a, b, false, &|a, b| common(a, b, false)).or_else(|| match (is_text(a), is_text(b)) {
        (true, false) if is_atomic(b) => Some(b.clone()),
        (false, true) if is_atomic(a) => Some(a.clone()),
        _ => None,
    })
}

/// The type that both fit without loss. `inside` decides for elements, keys, values and fields.
fn tightest(
    a: &DataType,
    b: &DataType,
    ansi: bool,
    inside: &dyn Fn(&DataType, &DataType) -> Option<DataType>,
) -> Option<DataType> {
    use DataType as T;
    Some(match (a, b) {
        (a, b) if a == b => a.clone(),
        (T::Null, other) | (other, T::Null) => other.clone(),
        (a, b) if is_text(a) && is_text(b) => T::String,
        (a, b) if is_number(a) && is_number(b) => wider_number(a, b, ansi),
        (T::Date, T::Timestamp) | (T::Timestamp, T::Date) => T::Timestamp,
        (T::Date, T::TimestampNtz) | (T::TimestampNtz, T::Date) => T::TimestampNtz,
        (T::Timestamp, T::TimestampNtz) | (T::TimestampNtz, T::Timestamp) => T::Timestamp,
        (T::Time { precision: a }, T::Time { precision: b }) => T::Time { precision: *a.max(b) },
        (T::YearMonthInterval { from: f, to: t }, T::YearMonthInterval { from, to }) => {
            T::YearMonthInterval { from: *f.min(from), to: *t.max(to) }
        }
        (T::DayTimeInterval { from: f, to: t }, T::DayTimeInterval { from, to }) => {
            T::DayTimeInterval { from: *f.min(from), to: *t.max(to) }
        }
        (T::Array { element: a, contains_null: n }, T::Array { element: b, contains_null: m }) => {
            T::Array { element: Box::new(inside(a, b)?), contains_null: *n || *m }
        }
        (
            T::Map { key: k, value: v, value_contains_null: n },
            T::Map { key, value, value_contains_null: m },
        ) => T::Map {
            key: Box::new(inside(k, key)?),
            value: Box::new(inside(v, value)?),
            value_contains_null: *n || *m,
        },
        (T::Struct(a), T::Struct(b)) if a.len() == b.len() => {
            let fields = a.iter().zip(b).map(|(a, b)| {
                a.name.eq_ignore_ascii_case(&b.name).then_some(())?;
                Some(Field {
                    name: a.name.clone(),
                    data_type: inside(&a.data_type, &b.data_type)?,
                    nullable: a.nullable || b.nullable,
                    metadata: None,
                })
            });
            T::Struct(fields.collect::<Option<_>>()?)
        }
        _ => return None,
    })
}

fn wider_number(a: &DataType, b: &DataType, ansi: bool) -> DataType {
    let rank = |t: &DataType| match t {
        DataType::Byte => 0,
        DataType::Short => 1,
        DataType::Integer => 2,
        DataType::Long => 3,
        DataType::Float => 4,
        _ => 5,
    };
    match (as_decimal(a), as_decimal(b)) {
        _ if matches!(a, DataType::Decimal { .. }) && is_floating(b) => DataType::Double,
        _ if matches!(b, DataType::Decimal { .. }) && is_floating(a) => DataType::Double,
        (Some(x), Some(y)) if !(is_integral(a) && is_integral(b)) => {
            let (precision, scale) = wider_decimal(x, y);
            DataType::Decimal { precision, scale }
        }
        _ => {
            let wider = if rank(a) >= rank(b) { a } else { b };
            // A float does not hold every whole number.
            if ansi && *wider == DataType::Float { DataType::Double } else { wider.clone() }
        }
    }
}

/// The type that an argument becomes where a function wants another; nothing if Spark does not convert it by itself.
pub(crate) fn implicit(from: &DataType, to: &DataType) -> Option<DataType> {
    Some(match (from, to) {
        (from, to) if from == to => to.clone(),
        (DataType::Null, to) => to.clone(),
        (from, DataType::Decimal { .. }) if is_text(from) && *to == SYSTEM_DECIMAL => SYSTEM_DECIMAL,
        (from, to) if is_text(from) && is_text(to) => to.clone(),
        (from, DataType::Boolean | DataType::Binary) if is_text(from) => to.clone(),
        (from, to) if is_text(from) && is_atomic(to) => to.clone(),
        (DataType::Binary, to) if is_text(to) => to.clone(),
        (from, to) if is_atomic(from) && is_text(to) => to.clone(),
        (from, to) if is_number(from) && is_number(to) => to.clone(),
        (DataType::Date, DataType::Timestamp | DataType::TimestampNtz)
        | (DataType::Timestamp | DataType::TimestampNtz, DataType::Date)
        | (DataType::Timestamp, DataType::TimestampNtz)
        | (DataType::TimestampNtz, DataType::Timestamp) => to.clone(),
        (DataType::DayTimeInterval { .. }, DataType::DayTimeInterval { .. })
        | (DataType::YearMonthInterval { .. }, DataType::YearMonthInterval { .. }) => to.clone(),
        (DataType::Array { element: a, contains_null }, DataType::Array { element: b, .. }) => {
            DataType::Array { element: Box::new(implicit(a, b)?), contains_null: *contains_null }
        }
        _ => return None,
    })
}
