//! Keys for rows that do not stream by in their order, and numbers made of such keys.

use super::columns::with_column;
use super::{Positioned, State};
use crate::expression::{int, sure};
use crate::faults::Result;
use crate::lower::place_among;
use crate::rows::Key;
use crate::scope::{by_id, new_id};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::functions_aggregate::count::count_udaf;
use datafusion::logical_expr::expr::WindowFunction;
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan, Window, lit};
use firesteel_operators::{Numbering, PlansItself, ROW_BITS};
use firesteel_spark_functions::{self as functions, Session, spark_type};
use std::sync::Arc;

/// So many columns are compared one by one. The others are compared by one hash.
const COMPARED_COLUMNS: usize = 4;
/// How the names of windows begin that only count rows.
const COUNTING: &str = "counting:";

/// Breaks ties by the order within the physical plan's streams.
pub(super) fn as_they_come(mut rows: Positioned) -> Result<Positioned> {
    let column = new_id("row");
    rows.keys.push(Key::ascending(column.clone()));
    Ok(Positioned { plan: Numbering { column, ..Numbering::default() }.above(rows.plan)?, ..rows })
}

/// The first function of a window that the query has asked for.
pub(super) fn sorting_function(window: &Window) -> Option<&WindowFunction> {
    let Expr::Alias(named) = window.window_expr.first()? else { return None };
    let Expr::WindowFunction(function) = named.expr.as_ref() else { return None };
    (!named.name.starts_with(COUNTING)).then_some(function.as_ref())
}

/// A window leaves its rows sorted.
pub(super) fn sorted_by(window: &Window, rows: Positioned) -> Positioned {
    let Some(function) = sorting_function(window) else { return rows };
    let groups = function.params.partition_by.iter().map(|key| key.clone().sort(true, true));
    let sorts: Vec<_> = groups.chain(function.params.order_by.iter().cloned()).collect();
    match sorts.is_empty() {
        true => rows,
        false => Positioned::by(rows.plan, sorts.iter().filter_map(Key::of).chain(rows.keys).collect()),
    }
}

/// Adds each row's index among those with equal `groups`, from 0. The rows keep their positions.
pub(crate) fn index_among(plan: LogicalPlan, groups: Vec<Expr>, keys: &[Key]) -> Result<(LogicalPlan, Expr)> {
    let name = format!("{COUNTING}{}", new_id(""));
    let mut window = None;
    let index = place_among(groups, keys.iter().map(Key::sort).collect()).transform_up(|part| {
        Ok(match part {
            Expr::WindowFunction(_) => {
                window = Some(part.alias(&name));
                Transformed::yes(by_id(&name))
            }
            part => Transformed::no(part),
        })
    })?;
    Ok((LogicalPlan::Window(Window::try_new(Vec::from_iter(window), Arc::new(plan))?), index.data))
}

/// The same order with one key that counts the rows of each partition. Rows without partitions become one.
pub(crate) fn densified(rows: Positioned) -> Result<Positioned> {
    if rows.state != State::Sparse {
        return Ok(rows);
    }
    let (id, first) = (new_id("position"), new_id("partition"));
    let Some(partitions) = rows.partitions else {
        let (plan, index) = index_among(rows.plan, Vec::new(), &rows.keys)?;
        return Ok(Positioned::at(with_column(plan, index, &id)?, id, 1, State::Dense));
    };
    let plan = with_column(rows.plan, by_id(&rows.keys[0].id) & lit(-1i64 << ROW_BITS), &first)?;
    let (plan, index) = index_among(plan, vec![by_id(&first)], &rows.keys)?;
    Ok(Positioned::at(with_column(plan, by_id(&first) + index, &id)?, id, partitions, State::Dense))
}

pub(crate) fn single_key(rows: Positioned) -> Result<Positioned> {
    if rows.partitions.is_some() && rows.keys.len() == 1 { Ok(rows) } else { densified(rows) }
}

/// Orders rows by these columns.
pub(super) fn by_values(plan: LogicalPlan, columns: &[String]) -> Result<Positioned> {
    let (mut keys, mut others) = (Vec::new(), Vec::new());
    for id in columns {
        match keys.len() < COMPARED_COLUMNS && !by_id(id).get_type(plan.schema())?.is_nested() {
            true => keys.push(Key::ascending(id.clone())),
            false => others.push(id.clone()),
        }
    }
    if others.is_empty() {
        return Ok(Positioned::by(plan, keys));
    }
    let (id, hash) = (new_id("hash"), hash_of(&plan, &others)?);
    keys.push(Key::ascending(id.clone()));
    Ok(Positioned::by(with_column(plan, hash, &id)?, keys))
}

/// A BIGINT.
pub(crate) fn hash_of(plan: &LogicalPlan, columns: &[String]) -> Result<Expr> {
    let (session, mut values) = (Session::default(), vec![int(0)]);
    for (at, id) in (1..).zip(columns) {
        let mut value = sure(by_id(id), spark_type(&by_id(id).get_type(plan.schema())?)?);
        value.nullable = true;
        // The hash skips NULLs, so indexes stand between the values: (1, NULL) is not (NULL, 1).
        values.extend([value, int(at)]);
    }
    Ok(functions::scalar("xxhash64", values, &session)?.expr)
}

/// The number of a column's values among the rows with equal `groups`. It leaves the rows' order alone.
pub(crate) fn count_among(plan: LogicalPlan, groups: Vec<Expr>, column: Expr) -> Result<(LogicalPlan, Expr)> {
    let name = format!("{COUNTING}{}", new_id(""));
    let mut count = WindowFunction::new(count_udaf(), vec![column]);
    count.params.partition_by = groups;

    let window = Window::try_new(vec![Expr::from(count).alias(&name)], Arc::new(plan))?;
    Ok((LogicalPlan::Window(window), by_id(&name)))
}
