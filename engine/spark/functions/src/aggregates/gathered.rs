//! Aggregates that need all values of a group at once.

use super::{Aggregation, Built, typed};
use crate::coerce::is_text;
use crate::operators::logic::is_not_null;
use crate::{Typed, cast, table};
use datafusion::functions_aggregate::array_agg::array_agg_udaf;
use datafusion::logical_expr::lit;
use firesteel_spark_tree::{CastMode, Condition, DataType, Field};

/// All values of a group but NULL.
fn gather(call: &mut Aggregation<'_>, value: Typed) -> Result<Typed, Condition> {
    let keeps_nulls = call.ignore_nulls.take() == Some(false);
    // A window has no FILTER on executors.
    if call.over.is_some() {
        call.ignore_nulls = Some(!keeps_nulls);
    } else if value.nullable && !keeps_nulls {
        call.only_where(is_not_null(vec![value.clone()], call.session)?)?;
    }
    let element = Box::new(value.data_type);
    let data_type = DataType::Array { element, contains_null: keeps_nulls };
    let found = typed(call.call(array_agg_udaf(), vec![value.expr]), data_type.clone(), true);
    // A group without values has an empty array, not NULL.
    table::call("list_or_empty", vec![found], (data_type, false), call.session)
}

pub(super) fn list(mut call: Aggregation<'_>) -> Built {
    call.count(1, 1)?;
    let value = call.arguments.remove(0);
    gather(&mut call, value)
}

pub(super) fn set(mut call: Aggregation<'_>) -> Built {
    let session = call.session;
    call.count(1, 1)?;
    let value = call.arguments.remove(0);
    // In a window DataFusion takes no DISTINCT.
    call.distinct = call.over.is_none();
    in_order(table::scalar("array_distinct", vec![gather(&mut call, value)?], session)?, session)
}

/// A set has no order, so any is as good: that of its values is the same each time.
fn in_order(set: Typed, session: &crate::Session) -> Built {
    let sortable = match &set.data_type {
        DataType::Array { element, .. } => !matches!(**element, DataType::Map { .. }),
        _ => false,
    };
    if sortable { table::scalar("sort_array", vec![set], session) } else { Ok(set) }
}

/// A function of ours over all doubles of a group.
pub(super) fn number(mut call: Aggregation<'_>, function: &str) -> Built {
    let session = call.session;
    call.count(1, 1)?;
    let value = cast(call.arguments.remove(0), &DataType::Double, CastMode::Session, session)?;
    table::call(function, vec![gather(&mut call, value)?], (DataType::Double, true), session)
}

/// One of the values of a group.
pub(super) fn one_of_all(mut call: Aggregation<'_>, function: &str) -> Built {
    let session = call.session;
    let (value, descending) = ordered(&mut call)?;
    if descending {
        return Err(Condition::unsupported(format!("`{}` with a descending order", call.name)));
    }
    let data_type = value.data_type.clone();
    table::call(function, vec![gather(&mut call, value)?], (data_type, true), session)
}

/// The value that is ordered by, of `WITHIN GROUP (ORDER BY …)`, else the first argument.
fn ordered(call: &mut Aggregation<'_>) -> Result<(Typed, bool), Condition> {
    match call.order.pop() {
        Some(order) => Ok((order.value, order.descending)),
        None if call.arguments.is_empty() => Err(crate::signature::wrong_count(call.name, "> 0", 0)),
        None => Ok((call.arguments.remove(0), false)),
    }
}

/// `percentile(x, p)`, `percentile_cont(p) WITHIN GROUP (ORDER BY x)`: between two values where need be. Several `p` give an array.
pub(super) fn percentile(mut call: Aggregation<'_>, median: bool) -> Built {
    let session = call.session;
    let (value, descending) = ordered(&mut call)?;
    let value = cast(value, &DataType::Double, CastMode::Session, session)?;
    if !median && call.arguments.is_empty() {
        return Err(crate::signature::wrong_count(call.name, "[2, 3]", 1));
    }
    let is_one =
        |frequency: &Typed| crate::known_value(frequency).is_some_and(|known| known.to_string() == "1");
    let all = match call.arguments.get(1).filter(|frequency| !is_one(frequency)).cloned() {
        Some(frequency) => {
            call.only_where(is_not_null(vec![value.clone()], session)?)?;
            let repeated = table::scalar(
                "array_repeat",
                vec![value, cast(frequency, &DataType::Integer, CastMode::Session, session)?],
                session,
            )?;
            table::scalar("flatten", vec![gather(&mut call, repeated)?], session)?
        }
        None => gather(&mut call, value)?,
    };
    let wanted = if median { typed(lit(0.5), DataType::Double, false) } else { call.arguments.remove(0) };
    let (wanted, data_type) = wanted_and_type(wanted, DataType::Double, descending, session)?;
    table::call("percentile_of", vec![all, wanted], (data_type, true), session)
}

fn wanted_and_type(
    wanted: Typed,
    one: DataType,
    descending: bool,
    session: &crate::Session,
) -> Result<(Typed, DataType), Condition> {
    if let DataType::Array { .. } = wanted.data_type {
        let doubles = DataType::Array { element: Box::new(DataType::Double), contains_null: false };
        let wanted = cast(wanted, &doubles, CastMode::Session, session)?;
        return Ok((wanted, DataType::Array { element: Box::new(one), contains_null: false }));
    }
    let wanted = cast(wanted, &DataType::Double, CastMode::Session, session)?;
    if !descending {
        return Ok((wanted, one));
    }
    let whole = typed(lit(1.0), DataType::Double, false);
    Ok((table::scalar("-", vec![whole, wanted], session)?, one))
}

/// `percentile_approx(x, p, accuracy)`: a value that is there. It is exact here, whatever accuracy is asked for.
pub(super) fn quantile(mut call: Aggregation<'_>) -> Built {
    let session = call.session;
    let (value, descending) = ordered(&mut call)?;
    if call.arguments.is_empty() {
        return Err(crate::signature::wrong_count(call.name, "[2, 3]", 1));
    }
    let value = if is_text(&value.data_type)
        || (call.name == "percentile_disc" && crate::is_number(&value.data_type))
    {
        cast(value, &DataType::Double, CastMode::Session, session)?
    } else {
        value
    };
    let wanted = call.arguments.remove(0);
    let (wanted, data_type) = wanted_and_type(wanted, value.data_type.clone(), descending, session)?;
    table::call("quantile_of", vec![gather(&mut call, value)?, wanted], (data_type, true), session)
}

/// Texts of a group with something between them.
pub(super) fn listagg(mut call: Aggregation<'_>) -> Built {
    let session = call.session;
    call.count(1, 2)?;
    let separator = if call.arguments.len() == 2 { call.arguments.pop() } else { None };
    let separator = separator.filter(|separator| separator.data_type != DataType::Null);
    let separator = separator.unwrap_or_else(|| typed(lit(""), DataType::String, false));
    let is_binary = call.arguments[0].data_type == DataType::Binary;
    // Bytes are joined as their hexadecimal digits.
    let text = |value: Typed| {
        if is_binary {
            table::scalar("hex", vec![value], session)
        } else {
            cast(value, &DataType::String, CastMode::Session, session)
        }
    };
    let (value, separator) = (text(call.arguments.remove(0))?, text(separator)?);
    let unordered_set = call.distinct && call.order.is_empty();
    let all = gather(&mut call, value)?;
    let all = if unordered_set { in_order(all, session)? } else { all };
    // Nothing to join is NULL, not an empty text.
    let size = table::scalar("array_size", vec![all.clone()], session)?;
    let some = table::scalar(">", vec![size, typed(lit(0i32), DataType::Integer, false)], session)?;
    let joined = table::scalar("array_join", vec![all, separator], session)?;
    let joined = if is_binary { table::scalar("unhex", vec![joined], session)? } else { joined };
    table::scalar("when", vec![some, joined], session)
}

/// A helper of one array with all values of a group.
pub(super) fn of_all(call: Aggregation<'_>, helper: &str) -> Built {
    let session = call.session;
    table::helper(helper, vec![list(call)?], session)
}

/// The distinct elements of a group's arrays.
pub(super) fn union(call: Aggregation<'_>) -> Built {
    let session = call.session;
    let step = |all, name: &str| table::scalar(name, vec![all], session);
    in_order(
        ["array_compact", "array_distinct"].into_iter().try_fold(of_all(call, "flatten")?, step)?,
        session,
    )
}

/// `histogram_numeric(x, bins)`: centres in the type of `x`, and heights.
pub(super) fn histogram(mut call: Aggregation<'_>) -> Built {
    call.count(2, 2)?;
    let (value, session) = (call.arguments.remove(0), call.session);
    let bin = vec![Field::new("x", value.data_type.clone(), true), Field::new("y", DataType::Double, true)];
    let all = gather(&mut call, cast(value, &DataType::Double, CastMode::Session, session)?)?;
    let bins = table::helper("histogram_of", vec![all, call.arguments.remove(0)], session)?;
    cast(
        bins,
        &DataType::Array { element: Box::new(DataType::Struct(bin)), contains_null: true },
        CastMode::Session,
        session,
    )
}
