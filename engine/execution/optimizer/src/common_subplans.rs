//! `CommonSubplans`: a dear part that a query has several times, as a common table expression or a view gives it, is computed once before
//! the rest.

use crate::cost::{Costs, remaining};
use crate::estimate::{Estimate, Estimates};
use crate::expressions::{is_movable, substituted};
use crate::shared::{Shared, SharedRows, named};
use crate::statistics::{Rows, table_of, with_rows};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, NullEquality};
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::unnormalize_cols;
use datafusion::logical_expr::{Expr, JoinType, LogicalPlan, LogicalPlanBuilder};
use std::any::Any;
use std::collections::HashMap;
use std::mem::{Discriminant, discriminant};
use std::ops::Range;
use std::sync::Arc;

/// Of one query. Each is a run of its own.
const SHARED_MAX: usize = 8;

/// The rest of the plan, and its shared parts, each after those that it reads.
pub fn extract(mut plan: LogicalPlan, costs: Costs) -> Result<(LogicalPlan, Vec<Shared>)> {
    let mut shared: Vec<Shared> = Vec::new();
    while shared.len() < SHARED_MAX {
        let mut survey = Survey::new(costs);
        let plans = || std::iter::once(&plan).chain(shared.iter().map(|part| &part.plan));
        let shapes: Vec<_> = plans().map(|plan| survey.shapes_of(plan)).collect::<Result<_>>()?;
        let Some((shape, found)) = survey.best() else { break };
        let (part, scan) = share(found, format!("shared_{}", shared.len() + 1))?;
        for (plan, shapes) in
            std::iter::once(&mut plan).chain(shared.iter_mut().map(|part| &mut part.plan)).zip(shapes)
        {
            let mut shapes = shapes.into_iter();
            let replaced =
                std::mem::take(plan).transform_up(|node| match shapes.next().flatten() == Some(shape) {
                    true => named(scan.clone(), node.schema().columns()).map(Transformed::yes),
                    false => Ok(Transformed::no(node)),
                })?;
            *plan = replaced.data;
        }
        shared.push(part);
    }
    // No part reads one that was found before it.
    shared.reverse();
    Ok((plan, shared))
}

/// The part, and a scan of its rows.
fn share(found: &Found, name: String) -> Result<(Shared, LogicalPlan)> {
    let part = Shared::new(found.plan.clone(), name.clone())?;
    let Estimate { size, columns, .. } = found.estimate.clone();
    let table = with_rows(
        Arc::clone(&part.rows) as _,
        Rows { read: size.unfiltered_rows, kept: size.rows, columns, is_guess: false },
    );
    Ok((part, LogicalPlanBuilder::scan(name, provider_as_source(table), None)?.build()?))
}

/// What a node does, without the names in it: two copies of a view differ in those.
#[derive(PartialEq, Eq, Hash)]
struct Shape {
    kind: Discriminant<LogicalPlan>,
    details: Details,
    exprs: Vec<Expr>,
    /// The numbers of their shapes.
    inputs: Vec<usize>,
}

#[derive(PartialEq, Eq, Hash)]
enum Details {
    None,
    Scan { table: *const (), projection: Option<Vec<usize>> },
    Join { join_type: JoinType, keys: usize, null_equality: NullEquality, null_aware: bool },
    Aggregate { keys: usize },
}

/// A shape's first node.
struct Found {
    plan: LogicalPlan,
    estimate: Estimate,
    /// The share of its work that each copy does.
    copies: Vec<f64>,
}

struct Survey {
    costs: Costs,
    numbers: HashMap<Shape, usize>,
    found: Vec<Found>,
}

impl Survey {
    fn new(costs: Costs) -> Self {
        Self { costs, numbers: HashMap::new(), found: Vec::new() }
    }

    /// The number of each node's shape, inputs first; `None` for a node that cannot be shared.
    fn shapes_of(&mut self, plan: &LogicalPlan) -> Result<Vec<Option<usize>>> {
        let mut estimates = Estimates::new(self.costs);
        // For each node, also the share of its work that run-time filters leave. They would come too late for shared rows.
        let mut nodes: Vec<(Option<usize>, f64)> = Vec::new();
        // For each plan whose parent is to come: its shape, and where its nodes are.
        let mut open: Vec<(Option<usize>, Range<usize>)> = Vec::new();
        plan.clone().transform_up(|node| {
            let inputs = open.split_off(open.len() - node.inputs().len());
            let estimate = estimates.leave(&node);
            if let Some(join) = estimate.and_then(|estimate| estimate.join) {
                let probe = inputs[usize::from(join.sides.builds_left)].1.clone();
                nodes[probe].iter_mut().for_each(|(_, share)| *share = share.min(remaining(join.passing)));
            }
            let own = inputs.first().map_or(nodes.len(), |(_, first)| first.start)..nodes.len() + 1;
            let inputs: Option<Vec<usize>> = inputs.into_iter().map(|(shape, _)| shape).collect();
            if matches!(node, LogicalPlan::SubqueryAlias(_)) {
                open.push((inputs.and_then(|inputs| inputs.first().copied()), own));
                nodes.push((None, 1.0));
            } else {
                let shape = inputs.and_then(|inputs| shape_of(&node, inputs)).zip(estimate);
                let number = shape.map(|(shape, estimate)| self.number(shape, &node, estimate));
                open.push((number, own));
                nodes.push((number, 1.0));
            }
            Ok(Transformed::no(node))
        })?;
        for (number, share) in nodes.iter().filter_map(|(number, share)| Some(((*number)?, *share))) {
            self.found[number].copies.push(share);
        }
        Ok(nodes.into_iter().map(|(number, _)| number).collect())
    }

    fn number(&mut self, shape: Shape, node: &LogicalPlan, estimate: &Estimate) -> usize {
        let number = *self.numbers.entry(shape).or_insert(self.found.len());
        if number == self.found.len() {
            self.found.push(Found { plan: node.clone(), estimate: estimate.clone(), copies: Vec::new() });
        }
        number
    }

    fn best(&self) -> Option<(usize, &Found)> {
        let saving = |found: &Found| self.costs.saved_by_sharing(found.estimate.size, &found.copies);
        let has_columns = |found: &Found| !found.plan.schema().fields().is_empty();
        let worth =
            self.found.iter().enumerate().filter(|(_, found)| has_columns(found) && saving(found) > 0.0);
        worth.max_by(|a, b| saving(a.1).total_cmp(&saving(b.1)))
    }
}

/// `None` for what has an order, or may give other rows each time.
fn shape_of(node: &LogicalPlan, inputs: Vec<usize>) -> Option<Shape> {
    let kind = discriminant(node);
    let exprs = node.expressions();
    if !exprs.iter().all(is_movable) {
        return None;
    }
    let placed = |expr: &Expr, sides: &[&LogicalPlan]| {
        let place = |column: &Column| {
            let places = sides
                .iter()
                .enumerate()
                .filter_map(|(side, input)| Some((side, input.schema().maybe_index_of_column(column)?)));
            Ok(Column::new_unqualified(format!("{:?}", places.collect::<Vec<_>>())).into())
        };
        substituted(&expr.clone().unalias_nested().data, place).ok()
    };
    let sides = node.inputs();
    let details = match node {
        LogicalPlan::TableScan(scan)
            if scan.fetch.is_none() && !firesteel_operators::reads_fixed_splits(scan) =>
        {
            let table = table_of(scan).filter(|table| !(table.as_ref() as &dyn Any).is::<SharedRows>())?;
            let details =
                Details::Scan { table: Arc::as_ptr(&table).cast(), projection: scan.projection.clone() };
            return Some(Shape { kind, details, exprs: unnormalize_cols(exprs), inputs });
        }
        LogicalPlan::Join(join) => Details::Join {
            join_type: join.join_type,
            keys: join.on.len(),
            null_equality: join.null_equality,
            null_aware: join.null_aware,
        },
        LogicalPlan::Aggregate(aggregate) => Details::Aggregate { keys: aggregate.group_expr.len() },
        LogicalPlan::Filter(_)
        | LogicalPlan::Projection(_)
        | LogicalPlan::Window(_)
        | LogicalPlan::Union(_) => Details::None,
        _ => return None,
    };
    let exprs = exprs.iter().map(|expr| placed(expr, &sides)).collect::<Option<_>>()?;
    Some(Shape { kind, details, exprs, inputs })
}
