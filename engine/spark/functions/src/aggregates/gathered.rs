//! Aggregates that need all values of a group at once.

use super::{Aggregation, Built, typed};
use crate::build::constant;
use crate::coerce::{is_number, is_text};
use crate::operators::logic::is_not_null;
use crate::signature::{unexpected, wrong_count};
use crate::types::{DAY_TIME, YEAR_MONTH};
use crate::{Order, Session, Typed, cast, keys, known_value, table};
use datafusion::common::DFSchema;
use datafusion::common::ScalarValue;
use datafusion::functions_aggregate::array_agg::array_agg_udaf;
use datafusion::logical_expr::ExprSchemable;
use datafusion::logical_expr::expr::AggregateFunction;
use datafusion::logical_expr::{AggregateUDF, Expr, lit};
use firesteel_spark_tree::{CastMode, Condition, DataType, Field};
use std::sync::Arc;

/// An alias that marks an `array_agg` whose order users see. Whoever plans it gives it the order of the rows.
const IN_ROW_ORDER: &str = "collect_list";

/// Spark's default. Less would save little.
const ACCURACY_MIN: i64 = 10_000;

/// Whether an aggregate's value depends on the order of its rows.
pub fn observes_order(function: &AggregateUDF) -> bool {
    matches!(function.name(), "first_value" | "last_value")
        || function.aliases().iter().any(|name| name == IN_ROW_ORDER)
}

/// The same call with its rows in this order. `value` is its argument.
///
/// A list is gathered with its keys and sorted afterwards: DataFusion's ordered `array_agg` keeps a whole batch alive for each struct.
pub fn with_row_order(
    mut call: AggregateFunction,
    value: Typed,
    order: Vec<Order>,
    session: &Session,
) -> Result<Expr, Condition> {
    if call.func.name() != "array_agg" || order.is_empty() {
        call.params.order_by =
            order.into_iter().map(|key| key.value.expr.sort(!key.descending, key.nulls_first)).collect();
        return Ok(Expr::AggregateFunction(call));
    }
    let list_of = |element: DataType| DataType::Array { element: Box::new(element), contains_null: true };
    let like = (list_of(value.data_type.clone()), false);
    let (mut arguments, mut fields) = (Vec::new(), vec![value]);
    for key in order {
        arguments.extend([constant(key.descending)?, constant(key.nulls_first)?]);
        fields.push(key.value);
    }
    let row = table::scalar("struct", fields, session)?;
    (call.func, call.params.args) = (array_agg_udaf(), vec![row.expr]);
    arguments.insert(0, typed(Expr::AggregateFunction(call), list_of(row.data_type), true));
    Ok(table::call("sorted_by_fields", arguments, like, session)?.expr)
}

/// A `sum` or `avg` of few doubles, added one by one for Spark's last digits: without keys, DataFusion adds several
/// lanes side by side. Other calls stay as they are.
pub fn added_in_order(call: Expr, input: &DFSchema, session: &Session) -> Result<Expr, Condition> {
    let is_double = call.get_type(input).is_ok_and(|own| own.is_floating());

    match call {
        Expr::AggregateFunction(mut call)
            if is_double && !call.params.distinct && matches!(call.func.name(), "sum" | "avg") =>
        {
            let is_mean = constant(call.func.name() == "avg")?;
            call.func = array_agg_udaf();
            for argument in &mut call.params.args {
                *argument = datafusion::logical_expr::cast(
                    std::mem::take(argument),
                    crate::arrow_type(&DataType::Double),
                );
            }

            let list = DataType::Array { element: Box::new(DataType::Double), contains_null: true };
            let values = typed(Expr::AggregateFunction(call), list, true);
            Ok(table::call("sum_in_order", vec![values, is_mean], (DataType::Double, true), session)?.expr)
        }
        other => Ok(other),
    }
}

/// All values of a group but NULL, in any order.
fn gather(call: &mut Aggregation<'_>, value: Typed) -> Built {
    gather_by(array_agg_udaf(), call, value)
}

fn gather_in_order(call: &mut Aggregation<'_>, value: Typed) -> Built {
    let function = array_agg_udaf().as_ref().clone();
    gather_by(Arc::new(function.with_aliases([IN_ROW_ORDER])), call, value)
}

fn gather_by(function: Arc<AggregateUDF>, call: &mut Aggregation<'_>, value: Typed) -> Built {
    if !call.order.is_empty() && (call.over.is_some() || call.distinct) {
        return gather_and_sort(call, value);
    }
    let keeps_nulls = call.ignore_nulls.take() == Some(false);
    // A window has no FILTER on executors.
    if call.over.is_some() {
        call.ignore_nulls = Some(!keeps_nulls);
    } else if !keeps_nulls {
        call.only_where(is_not_null(vec![value.clone()], call.session)?)?;
    }
    let element = Box::new(value.data_type);
    let data_type = DataType::Array { element, contains_null: keeps_nulls };
    let found = typed(call.call(function, vec![value.expr]), data_type.clone(), true);
    // A group without values has an empty array, not NULL.
    table::call("list_or_empty", vec![found], (data_type, false), call.session)
}

/// DataFusion's `array_agg` takes no order in a window, and with DISTINCT only that of its values.
fn gather_and_sort(call: &mut Aggregation<'_>, value: Typed) -> Built {
    let (session, order) = (call.session, std::mem::take(&mut call.order));
    let like = (DataType::Array { element: Box::new(value.data_type.clone()), contains_null: false }, false);
    call.only_where(is_not_null(vec![value.clone()], session)?)?;
    let mut directions = Vec::new();
    let mut fields = vec![value];
    for key in order {
        directions.extend([constant(key.descending)?, constant(key.nulls_first)?]);
        fields.push(keys::normalized(key.value));
    }
    directions.insert(0, gather(call, table::scalar("struct", fields, session)?)?);
    table::call("sorted_by_fields", directions, like, session)
}

pub(super) fn list(mut call: Aggregation<'_>) -> Built {
    call.count(1, 1)?;
    let value = call.arguments.remove(0);
    gather_in_order(&mut call, value)
}

pub(super) fn set(mut call: Aggregation<'_>) -> Built {
    let session = call.session;
    call.count(1, 1)?;
    let value = keys::normalized(call.arguments.remove(0));
    let stored = crate::arrow_type(&value.data_type);
    let is_flat = !stored.is_nested() && !stored.is_null();
    if is_flat && call.over.is_none() && call.order.is_empty() && call.ignore_nulls != Some(false) {
        call.distinct = false;
        return in_order(gather_by(Arc::clone(&super::sets::FUNCTION), &mut call, value)?, session);
    }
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
    if !sortable {
        return Ok(set);
    }

    let sorted = table::scalar("sort_array", vec![set], session)?;
    // Scripts for PySpark 4 may rely on the sorted sets of earlier releases of Firesteel.
    if !session.conf.is_spark_3() {
        return Ok(sorted);
    }
    let like = (sorted.data_type.clone(), sorted.nullable);
    table::call("in_hash_order", vec![sorted], like, session)
}

/// `mode(x)`, `mode(x, deterministic)`, `mode() WITHIN GROUP (ORDER BY x)`. Of several, the first in that order.
pub(super) fn mode(mut call: Aggregation<'_>) -> Built {
    match (call.order.len(), call.arguments.len()) {
        (0, 0) => return Err(within_group(&call, "WITHIN_GROUP_MISSING", "needs a value or WITHIN GROUP")),
        (0, 2) => drop(call.flag(1)?),
        (0, _) => call.count(1, 2)?,
        (1, 0) => {}
        _ => {
            return Err(within_group(&call, "WRONG_NUM_ORDERINGS", "takes one value or one key of an order"));
        }
    }
    let (value, descending) = ordered(&mut call)?;
    let like = (value.data_type.clone(), true);
    let all = gather(&mut call, keys::normalized(value))?;
    table::call("mode_of", vec![all, constant(descending)?], like, call.session)
}

fn within_group(call: &Aggregation<'_>, kind: &str, message: &str) -> Condition {
    Condition::new(
        format!("INVALID_WITHIN_GROUP_EXPRESSION.{kind}"),
        "42K0K",
        format!("`{}` {message}", call.name),
    )
    .with("funcName", format!("`{}`", call.name))
}

/// The value that is ordered by, of `WITHIN GROUP (ORDER BY …)`, else the first argument.
fn ordered(call: &mut Aggregation<'_>) -> Result<(Typed, bool), Condition> {
    match call.order.pop() {
        Some(_) if call.distinct => Err(within_group(call, "DISTINCT_UNSUPPORTED", "takes no DISTINCT here")),
        Some(_) if !call.order.is_empty() => Err(within_group(call, "WRONG_NUM_ORDERINGS", "takes one key")),
        Some(order) => Ok((order.value, order.descending)),
        None if call.arguments.is_empty() => Err(wrong_count(call.name, "> 0", 0)),
        None => Ok((call.arguments.remove(0), false)),
    }
}

/// `median(x)`, `percentile(x, p, frequency)`, `percentile_cont(p) WITHIN GROUP (ORDER BY x)`, `percentile_disc`. Several `p` give an array.
pub(super) fn percentile(mut call: Aggregation<'_>) -> Built {
    let session = call.session;
    let (value, descending) = ordered(&mut call)?;
    if call.name == "median" {
        call.count(0, 0).map_err(|_| wrong_count(call.name, "1", call.arguments.len() + 1))?;
        call.arguments.push(constant(0.5)?);
    }
    call.count(1, 2).map_err(|_| wrong_count(call.name, "[2, 3]", call.arguments.len() + 1))?;
    let one = match &value.data_type {
        DataType::DayTimeInterval { .. } => DAY_TIME,
        DataType::YearMonthInterval { .. } => YEAR_MONTH,
        t if is_number(t) || is_text(t) || *t == DataType::Null => DataType::Double,
        t => return Err(unexpected(call.name, 0, "(\"NUMERIC\" or \"ANSI INTERVAL\")", t)),
    };
    let value = match one {
        DataType::Double => value,
        _ => table::helper("interval_count", vec![value], session)?,
    };
    let mut value = keys::normalized(cast(value, &DataType::Double, CastMode::Session, session)?);
    if call.arguments.len() == 2 {
        call.only_where(is_not_null(vec![value.clone()], session)?)?;
        value = table::scalar("struct", vec![value, call.argument(1, &DataType::Long)?], session)?;
    }
    let (shares, data_type) = shares(&call, one)?;
    let method = match call.name {
        "percentile_disc" if session.conf.flag("spark.sql.legacy.percentileDiscCalculation", false) => {
            "lower"
        }
        "percentile_disc" => "discrete",
        _ => "linear",
    };
    let arguments = vec![gather(&mut call, value)?, shares, constant(descending)?, constant(method)?];
    table::call("percentile_of", arguments, (data_type, true), session)
}

/// The first argument as one share or an array of them, and the type of the answer.
fn shares(call: &Aggregation<'_>, one: DataType) -> Result<(Typed, DataType), Condition> {
    let array = |element| DataType::Array { element: Box::new(element), contains_null: false };
    let (shares, data_type) = match call.arguments[0].data_type {
        DataType::Array { .. } => (call.argument(0, &array(DataType::Double))?, array(one)),
        _ => (call.argument(0, &DataType::Double)?, one),
    };
    let wrong = |kind: &str| {
        let message = format!("the percentage of `{}` has to be between 0 and 1", call.name);
        Err(Condition::new(format!("DATATYPE_MISMATCH.{kind}"), "42K09", message)
            .with("exprName", "percentage"))
    };
    match known_value(&shares) {
        Some(known) if known.is_null() => wrong("UNEXPECTED_NULL"),
        Some(ScalarValue::Float64(Some(share))) if !(0.0..=1.0).contains(&share) => {
            wrong("VALUE_OUT_OF_RANGE")
        }
        _ => Ok((shares, data_type)),
    }
}

/// `percentile_approx(x, p, accuracy)`: a value that is there. The accuracy is for [a sketch](super::large_groups).
pub(super) fn quantile(mut call: Aggregation<'_>) -> Built {
    let session = call.session;
    call.count(2, 3)?;
    let value = match call.arguments.remove(0) {
        value if is_text(&value.data_type) || value.data_type == DataType::Null => {
            cast(value, &DataType::Double, CastMode::Session, session)?
        }
        value => value,
    };
    let (shares, data_type) = shares(&call, value.data_type.clone())?;
    let accuracy = match call.arguments.get(1) {
        Some(given) => cast(given.clone(), &DataType::Long, CastMode::Try, session)
            .ok()
            .and_then(|given| known_value(&given)),
        None => None,
    };
    let accuracy =
        constant(accuracy.and_then(|given| i64::try_from(given).ok()).unwrap_or(0).max(ACCURACY_MIN))?;
    table::call("quantile_of", vec![gather(&mut call, value)?, shares, accuracy], (data_type, true), session)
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
    let value = text(call.arguments.remove(0))?;
    let separator = table::scalar("coalesce", vec![text(separator)?, constant("")?], session)?;
    let unordered_set = call.distinct && call.order.is_empty();
    let all = gather_in_order(&mut call, value)?;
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

/// The distinct elements of a group's arrays; NULL among them only with RESPECT NULLS.
pub(super) fn union(mut call: Aggregation<'_>) -> Built {
    let (session, keeps_nulls) = (call.session, call.ignore_nulls.take() == Some(false));
    let all = of_all(call, "flatten")?;
    let all = if keeps_nulls { all } else { table::scalar("array_compact", vec![all], session)? };
    let mut set = in_order(table::scalar("array_distinct", vec![all], session)?, session)?;
    if let DataType::Array { contains_null, .. } = &mut set.data_type {
        *contains_null = keeps_nulls;
    }
    Ok(Typed { nullable: false, ..set })
}

/// `histogram_numeric(x, bins)`: centres in the type of `x`, and heights.
pub(super) fn histogram(mut call: Aggregation<'_>) -> Built {
    call.count(2, 2)?;
    let (value, session) = (call.arguments.remove(0), call.session);
    let keeps_type = session.conf.flag("spark.sql.legacy.histogramNumericPropagateInputType", true);
    let centre = if keeps_type { value.data_type.clone() } else { DataType::Double };
    let bin = vec![Field::new("x", centre, true), Field::new("y", DataType::Double, true)];
    let all = gather(&mut call, cast(value, &DataType::Double, CastMode::Session, session)?)?;
    let bins = table::helper("histogram_of", vec![all, call.arguments.remove(0)], session)?;
    cast(
        bins,
        &DataType::Array { element: Box::new(DataType::Struct(bin)), contains_null: true },
        CastMode::Session,
        session,
    )
}
