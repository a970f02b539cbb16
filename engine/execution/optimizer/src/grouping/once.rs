//! `GroupOnce`: `… FROM t JOIN … WHERE k IN (SELECT k FROM t GROUP BY k HAVING …) GROUP BY …` reads and groups `t` once.
//!
//! If the outer query reads nothing of `t` but `k` and aggregates, it can group `t` by `k` early. These are the subquery's groups, and the
//! semi join keeps those of them that pass its `HAVING`.

use super::Functions;
use super::place::{Place, definitions, free_prefix, places};
use super::split::Split;
use crate::cost::Costs;
use crate::estimate::Estimate;
use crate::expressions::{is_movable, substituted};
use crate::statistics::table_of;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{Column, DFSchema, NullEquality, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::unnormalize_col;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{Aggregate, Expr, Filter, Join, JoinType, LogicalPlan, Projection, TableScan};
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

pub fn rewrite(plan: LogicalPlan, functions: Functions, costs: Costs) -> Result<Transformed<LogicalPlan>> {
    plan.transform_up_with_subqueries(|node| {
        let LogicalPlan::Aggregate(aggregate) = &node else { return Ok(Transformed::no(node)) };
        let prefix = free_prefix(&node)?;
        let Some(split) = Split::of(aggregate, functions, &prefix, false) else {
            return Ok(Transformed::no(node));
        };
        for mut place in places(&aggregate.input, &split)? {
            if let Some((step, having)) =
                (0..place.path.len()).find_map(|step| Some((step, repeated(&place, step)?)))
                && Estimate::of(place.plan, costs).is_some_and(|input| place.is_safe(&input))
            {
                place.path.remove(step);
                let grouped = having.of_groups(&place, &prefix)?;
                return Ok(Transformed::yes(split.above(place.input_with(grouped)?)?));
            }
        }
        Ok(Transformed::no(node))
    })
}

/// The subquery of a semi join above the place, if it groups the same rows by the same keys, and is joined by those.
fn repeated<'a>(place: &Place<'a>, step: usize) -> Option<Having<'a>> {
    let LogicalPlan::Join(join) = place.path[step].node else { return None };
    let is_by_keys = join.filter.is_none() && join.null_equality == NullEquality::NullEqualsNothing;
    if join.join_type != JoinType::LeftSemi || !is_by_keys {
        return None;
    }
    let (mut having, keys) = Having::of(join)?;
    let (ours, theirs) = (Rows::of(place.plan)?, Rows::of(&having.aggregate.input)?);
    having.in_place =
        theirs.columns.iter().map(|theirs| ours.columns.iter().position(|ours| ours == theirs)).collect();
    let own = |column: &Column| having.position_in_place(column);
    let keys: Vec<usize> = keys.into_iter().map(own).collect::<Option<_>>()?;
    let is_joined = |(key, (left, _)): (&usize, &(Expr, Expr))| {
        position(left, join.left.schema())
            .is_some_and(|left| equal_columns(place, *key, step).contains(&left))
    };
    let suits = Arc::ptr_eq(&table_of(ours.scan)?, &table_of(theirs.scan)?)
        && ours.conditions == theirs.conditions
        && place.keys == keys.iter().copied().collect()
        && having
            .aggregate
            .group_expr
            .iter()
            .all(|key| key.try_as_col().and_then(own).is_some_and(|key| place.keys.contains(&key)))
        && keys.iter().zip(&join.on).all(is_joined)
        && having.aggregate.aggr_expr.iter().flat_map(Expr::column_refs).all(|column| own(column).is_some());
    suits.then_some(having)
}

fn position(expr: &Expr, schema: &DFSchema) -> Option<usize> {
    schema.maybe_index_of_column(expr.try_as_col()?)
}

/// The columns that have the value of the place's `key` in the input of a step above. None beyond an outer join: a group that is dropped
/// below it would leave its partners.
fn equal_columns(place: &Place, key: usize, step: usize) -> BTreeSet<usize> {
    let mut equal = BTreeSet::from([key]);
    for step in place.path[step + 1..].iter().rev() {
        equal = match (step.node, definitions(step.node)) {
            (node, Some(exprs)) => {
                let is_equal = |at: &usize| {
                    position(&exprs[*at], node.inputs()[0].schema()).is_some_and(|at| equal.contains(&at))
                };
                (0..exprs.len()).filter(is_equal).collect()
            }
            (LogicalPlan::Join(join), _) if join.join_type == JoinType::Inner => {
                let offset = join.left.schema().fields().len();
                let own: BTreeSet<_> =
                    equal.iter().map(|at| if step.is_right { at + offset } else { *at }).collect();
                let pairs = join.on.iter().filter_map(|(a, b)| {
                    Some([position(a, join.left.schema())?, position(b, join.right.schema())? + offset])
                });
                pairs
                    .filter(|pair| pair.iter().any(|at| own.contains(at)))
                    .flatten()
                    .chain(own.iter().copied())
                    .collect()
            }
            _ if step.is_right => BTreeSet::new(),
            _ => equal,
        };
    }
    equal
}

/// The rows of a table that meet some conditions. Expressions are over the table's columns, without its name.
struct Rows<'a> {
    scan: &'a TableScan,
    conditions: HashSet<Expr>,
    columns: Vec<Expr>,
}

impl<'a> Rows<'a> {
    fn of(plan: &'a LogicalPlan) -> Option<Self> {
        let mut above = Vec::new();
        let mut node = plan;
        while let LogicalPlan::SubqueryAlias(_) | LogicalPlan::Projection(_) | LogicalPlan::Filter(_) = node {
            above.push(node);
            node = node.inputs()[0];
        }
        let LogicalPlan::TableScan(scan @ TableScan { fetch: None, .. }) = node else { return None };
        let conditions = scan.filters.iter().cloned().map(unnormalize_col).collect();
        let columns = node.schema().fields().iter().map(|field| Column::new_unqualified(field.name()).into());
        let mut rows = Self { scan, conditions, columns: columns.collect() };
        for node in above.into_iter().rev() {
            let input = node.inputs()[0].schema();
            let of_table = |expr: &Expr| {
                substituted(expr, |column| Ok(rows.columns[input.index_of_column(column)?].clone()))
                    .ok()
                    .filter(is_movable)
            };
            if let LogicalPlan::Filter(filter) = node {
                let conditions: Vec<_> =
                    split_conjunction(&filter.predicate).into_iter().map(of_table).collect::<Option<_>>()?;
                rows.conditions.extend(conditions);
            } else {
                rows.columns = definitions(node)?.iter().map(of_table).collect::<Option<_>>()?;
            }
        }
        Some(rows)
    }
}

/// A grouping and the condition on its groups.
struct Having<'a> {
    aggregate: &'a Aggregate,
    condition: &'a Expr,
    /// For each column of the grouping's input, the same one of the place.
    in_place: Vec<Option<usize>>,
}

impl<'a> Having<'a> {
    /// The right side of a join, and the columns of the grouping's input that the join's keys are.
    fn of(join: &'a Join) -> Option<(Self, Vec<&'a Column>)> {
        let mut plan = join.right.as_ref();
        let mut keys: Vec<usize> =
            join.on.iter().map(|(_, key)| position(key, plan.schema())).collect::<Option<_>>()?;
        while let Some(exprs) = definitions(plan) {
            plan = plan.inputs()[0];
            keys = keys.into_iter().map(|key| position(&exprs[key], plan.schema())).collect::<Option<_>>()?;
        }
        let LogicalPlan::Filter(Filter { predicate: condition, input, .. }) = plan else { return None };
        let LogicalPlan::Aggregate(aggregate) = input.as_ref() else { return None };
        let keys =
            keys.into_iter().map(|key| aggregate.group_expr.get(key)?.try_as_col()).collect::<Option<_>>()?;
        aggregate
            .aggr_expr
            .iter()
            .chain([condition])
            .all(is_movable)
            .then_some((Self { aggregate, condition, in_place: Vec::new() }, keys))
    }

    fn position_in_place(&self, column: &Column) -> Option<usize> {
        *self.in_place.get(self.aggregate.input.schema().maybe_index_of_column(column)?)?
    }

    /// The place's early groups that pass the condition.
    fn of_groups(&self, place: &Place, prefix: &str) -> Result<LogicalPlan> {
        let own = |column: &Column| {
            let at = self
                .position_in_place(column)
                .ok_or_else(|| internal_datafusion_err!("{column} is not grouped early"))?;
            Ok(Column::from(place.plan.schema().qualified_field(at)).into())
        };
        let mut calls: Vec<(Expr, String)> =
            place.parts.iter().map(|part| (part.call(), part.name.clone())).collect();
        let mut outputs =
            self.aggregate.group_expr.iter().map(|key| substituted(key, own)).collect::<Result<Vec<_>>>()?;
        for call in &self.aggregate.aggr_expr {
            let call = substituted(&call.clone().unalias_nested().data, own)?;
            let at = calls.iter().position(|(known, _)| *known == call).unwrap_or_else(|| {
                calls.push((call, format!("{prefix}{}", calls.len())));
                calls.len() - 1
            });
            outputs.push(Column::new_unqualified(&calls[at].1).into());
        }
        let condition = substituted(self.condition, |column| {
            Ok(outputs[self.aggregate.schema.index_of_column(column)?].clone())
        })?;
        // The semi join found no partner for NULL.
        let condition = place.key_columns().into_iter().map(Expr::is_not_null).fold(condition, Expr::and);
        let calls = calls.into_iter().map(|(call, name)| call.alias(name)).collect();
        let groups = Aggregate::try_new(Arc::new(place.plan.clone()), place.key_columns(), calls)?;
        let passing = Filter::try_new(condition, Arc::new(LogicalPlan::Aggregate(groups)))?;
        let parts = place.parts.iter().map(|part| Column::new_unqualified(&part.name).into());
        let columns = place.key_columns().into_iter().chain(parts).collect();
        Ok(LogicalPlan::Projection(Projection::try_new(columns, Arc::new(LogicalPlan::Filter(passing)))?))
    }
}
