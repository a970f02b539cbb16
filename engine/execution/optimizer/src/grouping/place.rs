//! Where below an aggregate its parts can be computed: wherever all of their arguments are there. The rows are grouped by every column that
//! is still read above, so that all rows of an early group share their fate in the joins.

use super::split::{Part, Split};
use crate::estimate::Estimate;
use crate::expressions::{Input, has_plain_equality, is_movable, substituted};
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DFSchema};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, ExprSchemable, Filter, Join, JoinType, LogicalPlan, Projection};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Places further down are not looked at.
const DEPTH_MAX: usize = 40;
/// An early sum has room for so many times the rows that are estimated.
const ROWS_MARGIN: f64 = 1000.0;

#[derive(Clone)]
pub struct Place<'a> {
    pub plan: &'a LogicalPlan,
    /// The positions of its columns that are read above.
    pub keys: BTreeSet<usize>,
    /// Over its columns.
    pub parts: Vec<Part>,
    /// From the aggregate's input down.
    pub path: Vec<Step<'a>>,
}

/// A node above a place.
#[derive(Clone)]
pub struct Step<'a> {
    pub node: &'a LogicalPlan,
    /// Whether the place is in the right side of this join.
    pub is_right: bool,
    read: BTreeSet<usize>,
}

/// What the names of columns that are added below the plan can begin with.
pub fn free_prefix(plan: &LogicalPlan) -> Result<String> {
    let mut prefix = "__part_".to_owned();
    plan.apply(|node| {
        while node.schema().fields().iter().any(|field| field.name().starts_with(&prefix)) {
            prefix.push('x');
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(prefix)
}

/// All places below a join.
pub fn places<'a>(input: &'a LogicalPlan, split: &Split) -> Result<Vec<Place<'a>>> {
    let keys = positions(&split.still_read, input.schema()).collect();
    let mut open = vec![Place { plan: input, keys, parts: split.parts.clone(), path: Vec::new() }];
    let mut found = Vec::new();
    while let Some(place) = open.pop() {
        if place.path.len() < DEPTH_MAX {
            open.extend(place.below()?);
        }
        if place.path.iter().any(|step| matches!(step.node, LogicalPlan::Join(_))) {
            found.push(place);
        }
    }
    Ok(found)
}

fn positions<'a>(
    exprs: impl IntoIterator<Item = &'a Expr>,
    schema: &DFSchema,
) -> impl Iterator<Item = usize> {
    exprs.into_iter().flat_map(Expr::column_refs).filter_map(|column| schema.maybe_index_of_column(column))
}

/// A projection's or an alias's columns, over those of its input.
pub fn definitions(node: &LogicalPlan) -> Option<Vec<Expr>> {
    match node {
        LogicalPlan::Projection(projection) => {
            Some(projection.expr.iter().map(|expr| expr.clone().unalias()).collect())
        }
        LogicalPlan::SubqueryAlias(alias) => {
            Some(alias.input.schema().columns().into_iter().map(Expr::from).collect())
        }
        _ => None,
    }
}

impl<'a> Place<'a> {
    fn below(&self) -> Result<Vec<Self>> {
        let node = self.plan;
        if !node.expressions().iter().all(is_movable) {
            return Ok(Vec::new());
        }
        let at = |plan, keys, parts, is_right| {
            let step = Step { node, is_right, read: self.keys.clone() };
            Self { plan, keys, parts, path: self.path.iter().cloned().chain([step]).collect() }
        };
        if let Some(exprs) = definitions(node) {
            let input = node.inputs()[0];
            let keys = positions(self.keys.iter().map(|key| &exprs[*key]), input.schema()).collect();
            let mut parts = self.parts.clone();
            for part in &mut parts {
                part.argument = substituted(&part.argument, |column| {
                    Ok(exprs[node.schema().index_of_column(column)?].clone())
                })?;
            }
            return Ok(vec![at(input, keys, parts, false)]);
        }
        Ok(match node {
            LogicalPlan::Filter(Filter { predicate, input, .. }) => {
                let keys = positions([predicate], input.schema()).chain(self.keys.iter().copied()).collect();
                vec![at(input, keys, self.parts.clone(), false)]
            }
            LogicalPlan::Join(join) => [false, true]
                .into_iter()
                .filter_map(|is_right| {
                    self.in_side(join, is_right)
                        .map(|(side, keys)| at(side, keys, self.parts.clone(), is_right))
                })
                .collect(),
            _ => Vec::new(),
        })
    }

    /// A side of the join and the keys there, if the parts can be computed in it.
    fn in_side(&self, join: &'a Join, is_right: bool) -> Option<(&'a LogicalPlan, BTreeSet<usize>)> {
        let is_padded = match (join.join_type, is_right) {
            (JoinType::Inner, _) | (JoinType::Left | JoinType::LeftSemi | JoinType::LeftAnti, false) => false,
            (JoinType::Left, true) => true,
            _ => return None,
        };
        let side = if is_right { &join.right } else { &join.left };
        let first = if is_right { join.left.schema().fields().len() } else { 0 };
        let own = first..first + side.schema().fields().len();
        let suits = |part: &Part| {
            positions([&part.argument], &join.schema).all(|at| own.contains(&at))
                && (!is_padded || is_null_if_padded(&part.argument))
        };
        let compared =
            join.on.iter().map(|(left, right)| if is_right { right } else { left }).chain(&join.filter);
        let above = self.keys.iter().filter(|key| own.contains(key)).map(|key| key - first);
        self.parts
            .iter()
            .all(suits)
            .then(|| (side.as_ref(), positions(compared, side.schema()).chain(above).collect()))
    }

    pub fn key_columns(&self) -> Vec<Expr> {
        self.keys
            .iter()
            .map(|key| Expr::from(Column::from(self.plan.schema().qualified_field(*key))))
            .collect()
    }

    /// Whether grouping here changes no value, and cannot fail: it meets rows that a join would have dropped.
    pub fn is_safe(&self, estimate: &Estimate) -> bool {
        let schema = self.plan.schema();
        let input = Input { schema, values: &estimate.columns };
        let fits = |part: &Part| {
            let rows = estimate.size.unfiltered_rows * ROWS_MARGIN;
            part.function.name() != "sum"
                || part.call().get_type(schema).is_ok_and(|sum| input.sum_fits(&part.argument, rows, &sum))
        };
        // Without keys there would be a row even for no input.
        !self.keys.is_empty()
            && self.keys.iter().all(|key| has_plain_equality(schema.field(*key).data_type()))
            && self.parts.iter().all(|part| !input.may_fail(&part.argument) && fits(part))
    }

    /// The aggregate's input, with `grouped` in this place: the keys under their names, and the parts.
    pub fn input_with(&self, grouped: LogicalPlan) -> Result<LogicalPlan> {
        self.path.iter().rev().try_fold(grouped, |below, step| self.step_above(step, Arc::new(below)))
    }

    fn step_above(&self, step: &Step, below: Arc<LogicalPlan>) -> Result<LogicalPlan> {
        Ok(match step.node {
            LogicalPlan::Filter(filter) => {
                LogicalPlan::Filter(Filter::try_new(filter.predicate.clone(), below)?)
            }
            LogicalPlan::Join(join) => {
                let Join {
                    left,
                    right,
                    on,
                    filter,
                    join_type,
                    join_constraint,
                    null_equality,
                    null_aware,
                    ..
                } = join.clone();
                let (left, right) = if step.is_right { (left, below) } else { (below, right) };
                LogicalPlan::Join(Join::try_new(
                    left,
                    right,
                    on,
                    filter,
                    join_type,
                    join_constraint,
                    null_equality,
                    null_aware,
                )?)
            }
            node => {
                let exprs = definitions(node)
                    .unwrap_or_default()
                    .into_iter()
                    .zip(node.schema().columns())
                    .enumerate();
                let read = exprs.filter(|(at, _)| step.read.contains(at)).map(|(_, (expr, name))| {
                    match expr.try_as_col() == Some(&name) {
                        true => expr,
                        false => expr.alias_qualified(name.relation, name.name),
                    }
                });
                let parts = self.parts.iter().map(|part| Column::new_unqualified(&part.name).into());
                LogicalPlan::Projection(Projection::try_new(read.chain(parts).collect(), below)?)
            }
        })
    }
}

/// Whether a row without a partner adds nothing to an aggregate of it, as the NULL that stands for the part there does not.
fn is_null_if_padded(argument: &Expr) -> bool {
    match argument {
        Expr::Cast(cast) => is_null_if_padded(&cast.expr),
        other => other.try_as_col().is_some(),
    }
}
