//! Casts: those that somebody wrote, and those that types ask for.

mod from_text;
mod moments;
mod numbers;
mod rules;
mod run;

pub(crate) use from_text::decimal as parse_decimal;
pub(crate) use numbers::{DOUBLE_POWERS, divide, divide_wide, fits, pow10, rescale};
pub(crate) use rules::may_lose;
pub(crate) use run::{run, try_cast};

use crate::coerce::{is_floating, is_integral, is_text};
use crate::signature::same_values;
use crate::text::{interval_units, unlike_vectors};
use crate::time::zone::Zone;
use crate::time::{DAY, parse};
use crate::{Session, Typed, arrow_type, table, udf};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::expr::Cast;
use datafusion::logical_expr::{Expr, lit};
use firesteel_spark_tree::{CastMode, Condition, DataType};

/// A cast that somebody wrote, or that a plan needs (`UNION`, `INSERT`).
pub fn cast(value: Typed, to: &DataType, mode: CastMode, session: &Session) -> Result<Typed, Condition> {
    let value = crate::without_collation(value);
    if to.collation().is_some() {
        return Ok(Typed { data_type: to.clone(), ..cast(value, &DataType::String, mode, session)? });
    }

    // Lengths are checked where a table's column is written, not by a cast.
    let to = if is_text(to) { &DataType::String } else { to };
    if same_values(&value.data_type, to) {
        return Ok(Typed { data_type: to.clone(), ..value });
    }
    if let Some(found) = moments::of_time(&value, to, mode, session)? {
        return Ok(found);
    }
    let mode = match mode {
        CastMode::Session if session.ansi => "ansi",
        CastMode::Ansi => "ansi",
        CastMode::Try => "try",
        CastMode::Session | CastMode::Legacy => "legacy",
    };
    rules::check(&value.data_type, to, mode != "legacy")?;
    let nullable = value.nullable
        || mode == "try"
        || value.data_type == DataType::Variant
        || rules::may_lose(&value.data_type, to);
    if let Some(moment) = special(&value, to, session) {
        return Ok(Typed { expr: Expr::Literal(moment, None), data_type: to.clone(), nullable });
    }
    if is_plain(&value.data_type, to, session) {
        let expr = Expr::Cast(Cast::new(Box::new(value.expr), arrow_type(to)));
        return Ok(Typed { expr, data_type: to.clone(), nullable });
    }
    let value = if is_text(to) { for_text(value, session)? } else { value };
    let options = format!("{mode};{};{}", interval_units(&value.data_type), interval_units(to));
    let options = Typed { expr: lit(options), data_type: DataType::String, nullable: false };
    udf::call(table::own("cast")?, vec![value, options], to.clone(), nullable, session)
}

/// A cast in a query's text. Its result is no literal, whose digits would decide the type of decimal arithmetic.
pub fn written_cast(
    value: Typed,
    to: &DataType,
    mode: CastMode,
    session: &Session,
) -> Result<Typed, Condition> {
    let value = cast(value, to, mode, session)?;
    let nullable = value.nullable || mode == CastMode::Try;
    let expr = match value.expr {
        literal @ Expr::Literal(..) if is_integral(to) => {
            Expr::Cast(Cast::new(Box::new(literal), arrow_type(to)))
        }
        expr => expr,
    };
    Ok(Typed { expr, nullable, ..value })
}

/// A value that is about to become text, so that no struct in it is written as a vector.
pub(crate) fn for_text(value: Typed, session: &Session) -> Result<Typed, Condition> {
    match unlike_vectors(&value.data_type) {
        Some(renamed) => cast(value, &renamed, CastMode::Session, session),
        None => Ok(value),
    }
}

/// Casts that lose nothing stay DataFusion's, which looks through them when it pushes filters down.
fn is_plain(from: &DataType, to: &DataType, session: &Session) -> bool {
    let rank = |t: &DataType| match t {
        DataType::Byte => Some(0),
        DataType::Short => Some(1),
        DataType::Integer => Some(2),
        DataType::Long => Some(3),
        _ => None,
    };
    let utc = || matches!(Zone::find(&session.time_zone), Some(Zone::Fixed(0)));
    match (from, to) {
        (DataType::Null, _) | (DataType::Float, DataType::Double) => true,
        (from, to) if is_text(from) && is_text(to) => true,
        (from, to) if is_integral(from) && is_floating(to) => true,
        (from, to) if rank(from).is_some() && rank(to).is_some() => rank(from) <= rank(to),
        (DataType::Boolean, to) => is_integral(to),
        (from, DataType::Decimal { precision, scale }) => rules::holds((*precision, *scale), from),
        (DataType::Date, DataType::TimestampNtz) => true,
        (DataType::Date, DataType::Timestamp) => utc(),
        _ => false,
    }
}

/// `'today'` and its like, which only constants can say.
fn special(value: &Typed, to: &DataType, session: &Session) -> Option<ScalarValue> {
    let Expr::Literal(ScalarValue::Utf8(Some(text)), _) = &value.expr else { return None };
    let zone = Zone::find(&session.time_zone)?;
    let now = zone.local(session.now);
    let midnight = now - now.rem_euclid(DAY);
    // A zone may follow the word, and does not count.
    let (word, rest) = parse::trim(text).split_once(' ').unwrap_or((parse::trim(text), ""));
    let local = match word.to_lowercase().as_str() {
        _ if !rest.is_empty() && (word.eq_ignore_ascii_case("now") || Zone::find(rest).is_none()) => {
            return None;
        }
        "epoch" if *to == DataType::Timestamp => zone.local(0),
        "epoch" => 0,
        "now" => now,
        "today" => midnight,
        "yesterday" => midnight - DAY,
        "tomorrow" => midnight + DAY,
        _ => return None,
    };
    match to {
        DataType::Date => Some(ScalarValue::Date32(i32::try_from(local.div_euclid(DAY)).ok())),
        DataType::Timestamp => {
            Some(ScalarValue::TimestampMicrosecond(Some(zone.instant(local)), Some("UTC".into())))
        }
        DataType::TimestampNtz => Some(ScalarValue::TimestampMicrosecond(Some(local), None)),
        _ => None,
    }
}

pub(crate) fn can_cast(from: &DataType, to: &DataType) -> bool {
    rules::check(from, to, true).is_ok()
}
