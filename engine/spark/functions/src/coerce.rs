//! Which type values become where they meet, by Spark's rules: ANSI mode's, and those from before.

use crate::cast::may_lose;
use crate::{Session, Typed};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::Expr;
use firesteel_spark_tree::{DataType, Field};

pub(crate) const MAX_PRECISION: u8 = 38;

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
            // It meets no other type: functions settle which collation counts.
            | DataType::Collated(_)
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
fn wider_decimal(a: (u8, i8), b: (u8, i8), session: &Session) -> (u8, i8) {
    let whole = |(precision, scale): (u8, i8)| i32::from(precision) - i32::from(scale);
    let scale = i32::from(a.1.max(b.1));
    let wanted = whole(a).max(whole(b)) + scale;
    let max = i32::from(MAX_PRECISION);
    if wanted <= max {
        return (wanted as u8, scale as i8);
    }
    if session.conf.flag("spark.sql.legacy.decimal.retainFractionDigitsOnTruncate", false) {
        return (MAX_PRECISION, scale as i8);
    }
    (MAX_PRECISION, (max - whole(a).max(whole(b))).clamp(0, scale) as i8)
}

/// The type of values of all these types where they meet: `CASE`, `UNION`, `coalesce`, `array`.
pub fn common_type(types: &[DataType], session: &Session) -> Option<DataType> {
    let first = types.first()?;
    // Before ANSI mode, one text makes text of types that have nothing else in common.
    let start = types.iter().find(|t| !session.ansi && is_text(t)).unwrap_or(first).clone();
    types.iter().try_fold(start, |a, b| common(&a, b, session))
}

/// The same for comparisons and unions, where structs with equal types may call their fields differently. The first names count.
pub fn common_type_by_position(types: &[DataType], session: &Session) -> Option<DataType> {
    common_type(types, session).or_else(|| {
        let model = types.iter().find(|t| **t != DataType::Null)?;
        common_type(&types.iter().map(|t| named_like(t, model)).collect::<Option<Vec<_>>>()?, session)
    })
}

/// A type with the field names of another; nothing if they differ in more than names and nullability.
fn named_like(t: &DataType, model: &DataType) -> Option<DataType> {
    use DataType as T;
    Some(match (t, model) {
        (T::Struct(fields), T::Struct(models)) if fields.len() == models.len() => {
            let field = |(field, model): (&Field, &Field)| {
                Some(Field::new(&model.name, named_like(&field.data_type, &model.data_type)?, field.nullable))
            };
            T::Struct(fields.iter().zip(models).map(field).collect::<Option<_>>()?)
        }
        (T::Array { element, contains_null }, T::Array { element: model, .. }) => {
            T::Array { element: Box::new(named_like(element, model)?), contains_null: *contains_null }
        }
        (T::Map { key, value, value_contains_null }, T::Map { key: k, value: v, .. }) => T::Map {
            key: Box::new(named_like(key, k)?),
            value: Box::new(named_like(value, v)?),
            value_contains_null: *value_contains_null,
        },
        _ if t == model || *t == T::Null => t.clone(),
        _ => return None,
    })
}

/// The same where text does not become another type, nor the other way round: elements of arrays, keys of maps.
pub(crate) fn common_type_without_text(types: &[DataType], session: &Session) -> Option<DataType> {
    fn common(a: &DataType, b: &DataType, session: &Session) -> Option<DataType> {
        tightest(a, b, session, common)
    }
    types.iter().try_fold(DataType::Null, |a, b| common(&a, b, session))
}

fn common(a: &DataType, b: &DataType, session: &Session) -> Option<DataType> {
    tightest(a, b, session, common).or_else(|| match (is_text(a), is_text(b)) {
        (true, false) => with_text(b, session.ansi),
        (false, true) => with_text(a, session.ansi),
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
        let (precision, scale) = wider_decimal(as_exact_decimal(left)?, as_exact_decimal(right)?, session);
        return Some(DataType::Decimal { precision, scale });
    }
    let as_text = || session.conf.flag("spark.sql.legacy.typeCoercion.datetimeToString.enabled", false);
    let other = if is_text(a) { b } else { a };
    match other {
        _ if session.ansi || is_text(a) == is_text(b) || !is_atomic(other) => {
            common_type_by_position(&[a.clone(), b.clone()], session)
        }
        // No decimal type has room for every text.
        DataType::Decimal { .. } => Some(DataType::Double),
        DataType::Date | DataType::Timestamp if as_text() => Some(DataType::String),
        other => Some(other.clone()),
    }
}

/// The type that both fit without loss. `inside` decides for elements, keys, values and fields.
fn tightest(
    a: &DataType,
    b: &DataType,
    session: &Session,
    inside: fn(&DataType, &DataType, &Session) -> Option<DataType>,
) -> Option<DataType> {
    use DataType as T;
    // The type of a part, and whether a cast to it may give NULL.
    let inside = |a: &DataType, b: &DataType| {
        inside(a, b, session).map(|to| (may_lose(a, &to) || may_lose(b, &to), to))
    };
    Some(match (a, b) {
        (a, b) if a == b => a.clone(),
        (T::Null, other) | (other, T::Null) => other.clone(),
        (a, b) if is_text(a) && is_text(b) => T::String,
        (a, b) if is_number(a) && is_number(b) => wider_number(a, b, session),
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
            let (loses, element) = inside(a, b)?;
            T::Array { element: Box::new(element), contains_null: *n || *m || loses }
        }
        (
            T::Map { key: k, value: v, value_contains_null: n },
            T::Map { key, value, value_contains_null: m },
        ) => {
            let ((_, key), (loses, value)) = (inside(k, key)?, inside(v, value)?);
            T::Map { key: Box::new(key), value: Box::new(value), value_contains_null: *n || *m || loses }
        }
        (T::Struct(a), T::Struct(b)) if a.len() == b.len() => {
            let fields = a.iter().zip(b).map(|(a, b)| {
                (a.name == b.name || !session.case_sensitive && a.name.eq_ignore_ascii_case(&b.name))
                    .then_some(())?;
                let (loses, data_type) = inside(&a.data_type, &b.data_type)?;
                Some(Field::new(&a.name, data_type, a.nullable || b.nullable || loses))
            });
            T::Struct(fields.collect::<Option<_>>()?)
        }
        _ => return None,
    })
}

fn wider_number(a: &DataType, b: &DataType, session: &Session) -> DataType {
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
            let (precision, scale) = wider_decimal(x, y, session);
            DataType::Decimal { precision, scale }
        }
        _ => {
            let wider = if rank(a) >= rank(b) { a } else { b };
            // A float does not hold every whole number.
            if session.ansi && *wider == DataType::Float { DataType::Double } else { wider.clone() }
        }
    }
}

/// The type that an argument becomes where a function wants another; nothing if Spark does not convert it by itself.
pub(crate) fn implicit(from: &DataType, to: &DataType) -> Option<DataType> {
    Some(match (from, to) {
        (from, to) if from == to => to.clone(),
        (DataType::Null, to) => to.clone(),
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
