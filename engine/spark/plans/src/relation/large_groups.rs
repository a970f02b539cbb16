//! Aggregates spill by groups, so the state of one group has to fit. These rewrites keep it small where the input is large.

use super::group::aggregated;
use crate::faults::{Fault, Result};
use crate::lower::{has, is_aggregate, is_window, parts};
use crate::position::{count_among, index_among};
use crate::resolve::Resolver;
use crate::rows::{Key, Rows};
use crate::scope::{by_id, new_id};
use crate::size::only_filters_a_database;
use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::functions_aggregate::first_last::first_value_udaf;
use datafusion::functions_aggregate::min_max::max_udaf;
use datafusion::logical_expr::expr::AggregateFunction;
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan, lit, when};
use firesteel_operators::{Expand, Slot};
use firesteel_spark_functions::{self as functions, GroupWindows, Typed};
use firesteel_spark_tree::Condition;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// Each takes a sort of all rows.
const RANKED_COLUMNS_MAX: usize = 32;

impl Resolver<'_> {
    /// Gives approximate percentiles a sketch. With `keys`, exact ones and `mode` get windows.
    pub(super) fn bound_states(
        &self,
        rows: &mut Rows,
        exprs: &mut [&mut Expr],
        keys: Option<&[Expr]>,
    ) -> Result<()> {
        if self.running(rows).is_some() {
            let has_sketch =
                |part: &Expr| Ok(functions::with_sketches(part.clone(), rows.plan.schema()) != *part);
            if exprs.iter().any(|expr| expr.exists(has_sketch).unwrap_or(false)) {
                self.catalog.notify(
                    "percentile_approx in a stream keeps all values of a group, and not a sketch as Spark does. \
                     Group by a window with a watermark, so that the state does not grow for good"
                        .to_owned(),
                );
            }
        }
        if rows.stream.is_some() || self.is_small(rows) {
            return Ok(());
        }
        if let Some(keys) = keys {
            self.split_jvm_aggregates(rows, exprs, keys)?;
            self.unpivot_percentiles(rows, exprs, keys)?;
        }

        let input = Arc::clone(rows.plan.schema());
        let mut windows = keys.map(|keys| Windows {
            resolver: self,
            rows,
            keys,
            columns: HashMap::new(),
            ranks: HashMap::new(),
            frequencies: HashMap::new(),
        });

        let mut failure = None;
        for expr in exprs {
            let bounded = std::mem::take(*expr).transform_up(|part| {
                let mut part = functions::with_sketches(part, &input);
                if let Some(windows) =
                    windows.as_mut().filter(|windows| windows.columns.len() < RANKED_COLUMNS_MAX)
                {
                    let ranked = functions::with_ranked_values(part, &input, windows, self.session);
                    part = ranked.map_err(|error| failure = Some(error)).unwrap_or_default();
                }
                Ok(Transformed::yes(part))
            });
            **expr = bounded?.data;
        }
        failure.map_or(Ok(()), |error| Err(error.into()))
    }

    /// As Spark plans `DISTINCT` aggregates: rows are copied for each distinct argument and grouped by it, too. A second aggregate then
    /// sees each value once. Gives the plan, and the column of each call.
    pub(super) fn expanded(
        &self,
        rows: &mut Rows,
        keys: &[Expr],
        calls: Vec<Expr>,
    ) -> Result<(LogicalPlan, Vec<Expr>)> {
        let set_column = new_id("set");
        let in_set = |set: i32| by_id(&set_column).eq(lit(set));
        let mut expand = Expand { sets: 0, set_column: set_column.clone(), slots: Vec::new() };
        let mut slot_types = Vec::new();

        let mut of_distinct = Vec::new();
        for call in calls.iter().filter_map(distinct_call) {
            let value = call.params.args[0].clone();
            let value = match &call.params.filter {
                Some(filter) => when(Expr::clone(filter), value).end()?,
                None => value,
            };
            let data_type = value.get_type(rows.plan.schema())?;
            let slot = slot_types.iter().position(|known| *known == data_type).unwrap_or_else(|| {
                slot_types.push(data_type);
                expand.slots.push(Slot { name: new_id("value"), sources: BTreeMap::new() });
                slot_types.len() - 1
            });

            let slot = &mut expand.slots[slot];
            slot.sources.insert(expand.sets, self.id(rows, value)?);
            of_distinct.push(only_where(call.func.call(vec![by_id(&slot.name)]), &in_set(expand.sets)));
            expand.sets += 1;
        }

        let is_regular = in_set(expand.sets);
        let regular = calls.iter().filter(|call| distinct_call(call).is_none());
        let regular: Vec<_> = regular.map(|call| only_where(call.clone(), &is_regular)).collect();
        expand.sets += i32::from(!regular.is_empty());

        let mut all_keys = keys.to_vec();
        all_keys.extend(expand.slots.iter().map(|slot| &slot.name).chain([&set_column]).map(|id| by_id(id)));
        let (first, of_regular) =
            aggregated(expand.above(std::mem::take(&mut rows.plan))?, &all_keys, None, regular)?;

        let mut of_distinct = of_distinct.into_iter();
        // Each group has one such row. With `max`, other rules see that the order of rows does not matter.
        let schema = Arc::clone(first.schema());
        let mut of_regular = of_regular.into_iter().map(|column| {
            let is_plain = column
                .get_type(&schema)
                .is_ok_and(|own| own.is_string() || own.is_primitive() && !own.is_floating());
            let function = if is_plain { max_udaf() } else { first_value_udaf() };
            only_where(function.call(vec![column]), &is_regular)
        });
        let second = calls.iter().filter_map(|call| {
            if distinct_call(call).is_some() { of_distinct.next() } else { of_regular.next() }
        });
        let (plan, mut columns) = aggregated(first, keys, None, second.collect())?;

        // Without keys, an empty input has a row, in which a count is 0.
        for (call, column) in calls.iter().zip(&mut columns) {
            let Expr::AggregateFunction(call) = call else { continue };
            let default = call.func.default_value(&column.get_type(plan.schema())?)?;
            if !default.is_null() {
                *column = when(column.clone().is_not_null(), column.clone()).otherwise(lit(default))?;
            }
        }
        Ok((plan, columns))
    }
}

/// Whether an aggregate in it keeps the values of its group. Rows are then copied for grouping sets, so its arguments have to be the
/// same for each copy.
pub(super) fn keeps_values(exprs: &[&mut Expr], rows: &Rows) -> bool {
    let calls = parts(exprs.iter().map(|expr| &**expr), is_aggregate);
    let is_list = |call: &Expr| call.get_type(rows.plan.schema()).is_ok_and(|own| own.is_nested());
    let differs = |call: &Expr| {
        call.is_volatile() || has(call, |part| is_window(part) || functions::Position::of(part).is_some())
    };
    calls.iter().any(|call| distinct_call(call).is_some() || is_list(call)) && !calls.iter().any(differs)
}

/// One whose result is small, and which skips NULLs.
fn distinct_call(call: &Expr) -> Option<&AggregateFunction> {
    let Expr::AggregateFunction(call) = call else { return None };
    let is_total = matches!(call.func.name(), "count" | "sum" | "avg");
    (call.params.distinct && call.params.args.len() == 1 && is_total).then_some(call)
}

/// DataFusion groups by a single distinct argument itself, beside `sum`, `min` and `max`. A database may do it all.
pub(super) fn needs_expand(calls: &[Expr], keys: &[Expr], rows: &Rows) -> bool {
    let Some(first) = calls.iter().find_map(distinct_call) else { return false };
    let is_simple = |call: &Expr| match call {
        Expr::AggregateFunction(call) if call.params.filter.is_some() => false,
        Expr::AggregateFunction(call) if call.params.distinct => call.params.args == first.params.args,
        Expr::AggregateFunction(call) => matches!(call.func.name(), "sum" | "min" | "max"),
        _ => false,
    };
    // Only its accumulator knows the sketch of no rows.
    let is_sketch = |call: &Expr| call.get_type(rows.plan.schema()).is_ok_and(|own| own == DataType::Binary);
    if keys.is_empty() && calls.iter().any(is_sketch) {
        return false;
    }
    !calls.iter().all(is_simple) && !only_filters_a_database(&rows.plan)
}

pub(super) fn only_where(mut call: Expr, condition: &Expr) -> Expr {
    if let Expr::AggregateFunction(call) = &mut call {
        let own = call.params.filter.take().map(|filter| *filter);
        call.params.filter = conjunction([condition.clone()].into_iter().chain(own)).map(Box::new);
    }
    call
}

struct Windows<'a, 'r> {
    resolver: &'a Resolver<'r>,
    rows: &'a mut Rows,
    keys: &'a [Expr],
    columns: HashMap<Expr, Expr>,
    ranks: HashMap<Expr, [Expr; 2]>,
    /// DataFusion cannot plan the same window twice in a row.
    frequencies: HashMap<Expr, Expr>,
}

impl Windows<'_, '_> {
    fn add(
        &mut self,
        window: impl FnOnce(LogicalPlan, Vec<Expr>) -> Result<(LogicalPlan, Expr)>,
    ) -> Result<Expr> {
        let (plan, column) = window(std::mem::take(&mut self.rows.plan), self.keys.to_vec())?;
        self.rows.plan = plan;
        Ok(column)
    }
}

impl GroupWindows for Windows<'_, '_> {
    fn column(&mut self, value: Expr) -> std::result::Result<Typed, Condition> {
        if !self.columns.contains_key(&value) {
            self.columns.insert(value.clone(), by_id(&self.resolver.id(self.rows, value.clone())?));
        }
        let expr = self.columns[&value].clone();
        let data_type = functions::spark_type(&expr.get_type(self.rows.plan.schema()).map_err(Fault::from)?)?;
        Ok(Typed { expr, data_type, nullable: true })
    }

    fn index_and_count(&mut self, column: &Expr) -> std::result::Result<[Expr; 2], Condition> {
        if !self.ranks.contains_key(column) {
            let order = Key::of(&column.clone().sort(true, false));
            let index = self.add(|plan, keys| index_among(plan, keys, order.as_slice()))?;
            let count = self.add(|plan, keys| count_among(plan, keys, column.clone()))?;
            self.ranks.insert(column.clone(), [index, count]);
        }
        Ok(self.ranks[column].clone())
    }

    fn frequency(&mut self, column: &Expr) -> std::result::Result<Expr, Condition> {
        if !self.frequencies.contains_key(column) {
            let count = self
                .add(|plan, keys| count_among(plan, [keys, vec![column.clone()]].concat(), column.clone()))?;
            self.frequencies.insert(column.clone(), count);
        }
        Ok(self.frequencies[column].clone())
    }
}
