//! `CommonSubplans`: a dear part that a query has several times, as a common table expression or a view gives it, is computed once before
//! the rest.

use crate::cost::{Costs, remaining};
use crate::estimate::{Estimate, Estimates};
use crate::expressions::{is_movable, substituted};
use crate::paths::Traced;
use crate::shared::{Shared, named};
use crate::statistics::{Rows, table_of, with_rows};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, NullEquality};
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::unnormalize_cols;
use datafusion::logical_expr::{Expr, JoinType, LogicalPlan, LogicalPlanBuilder};
use std::collections::HashMap;
use std::mem::{Discriminant, discriminant};
use std::sync::Arc;

/// Of one query. Each is a run of its own.
const SHARED_MAX: usize = 8;

/// The rest of the plan, and its shared parts, each after those that it reads. They may read parts that the plan has already.
pub fn extract(mut plan: LogicalPlan, costs: Costs) -> Result<(LogicalPlan, Vec<Shared>)> {
    let mut shared: Vec<Shared> = Vec::new();
    while shared.len() < SHARED_MAX {
        let mut survey = Survey::new(costs);
        survey.later_parts = shared.iter().map(|part| Arc::as_ptr(&part.rows).addr()).collect();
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
        Rows {
            read: size.unfiltered_rows,
            kept: size.rows,
            columns,
            is_guess: false,
            without_nulls: Vec::new(),
        },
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
    Scan { table: usize, projection: Option<Vec<usize>> },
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

/// Numbers the shapes of plans whose scans are measured.
pub struct Survey {
    costs: Costs,
    numbers: HashMap<Shape, usize>,
    found: Vec<Found>,
    /// The addresses of tables that are computed after whatever is found now, which therefore must not read them.
    later_parts: Vec<usize>,
}

impl Survey {
    pub fn new(costs: Costs) -> Self {
        Self { costs, numbers: HashMap::new(), found: Vec::new(), later_parts: Vec::new() }
    }

    /// Plans with one number have the same rows. `None` for one that cannot be shared.
    pub fn number_of(&mut self, mut plan: &LogicalPlan) -> Result<Option<usize>> {
        while let LogicalPlan::SubqueryAlias(alias) = plan {
            plan = &alias.input;
        }
        Ok(self.shapes_of(plan)?.pop().flatten())
    }

    /// The number of each node's shape, inputs first; `None` for a node that cannot be shared.
    fn shapes_of(&mut self, plan: &LogicalPlan) -> Result<Vec<Option<usize>>> {
        let mut estimates = Estimates::new(self.costs);
        let mut nodes: Vec<SurveyedNode> = Vec::new();
        // For each plan whose parent is to come: its shape, and the index of its top node.
        let mut open: Vec<(Option<usize>, usize)> = Vec::new();
        plan.clone().transform_up(|node| {
            let (shapes, inputs): (Vec<_>, Vec<_>) = open.drain(open.len() - node.inputs().len()..).unzip();
            let shapes: Option<Vec<usize>> = shapes.into_iter().collect();
            let estimate = estimates.leave(&node);
            let is_alias = matches!(node, LogicalPlan::SubqueryAlias(_));
            let number = match shapes {
                Some(shapes) if is_alias => shapes.first().copied(),
                shapes => {
                    let shape = shapes.and_then(|shapes| shape_of(&node, shapes, &self.later_parts));
                    shape.zip(estimate).map(|(shape, estimate)| self.number(shape, &node, estimate))
                }
            };

            let own = nodes.len();
            let join = estimate.and_then(|estimate| estimate.join);
            let builds_left = join.map(|join| join.sides.builds_left);
            open.push((number, own));
            nodes.push(SurveyedNode {
                plan: node.clone(),
                number: number.filter(|_| !is_alias),
                share: 1.0,
                inputs,
                builds_left,
            });
            if let Some(join) = join.filter(|join| join.passing < 1.0) {
                thin_probe_side(&mut nodes, own, remaining(join.passing));
            }
            Ok(Transformed::no(node))
        })?;
        for (number, share) in nodes.iter().filter_map(|node| Some((node.number?, node.share))) {
            self.found[number].copies.push(share);
        }
        Ok(nodes.into_iter().map(|node| node.number).collect())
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

struct SurveyedNode {
    plan: LogicalPlan,
    number: Option<usize>,
    /// The share of its work that run-time filters leave. They would come too late for shared rows.
    share: f64,
    /// Their indexes.
    inputs: Vec<usize>,
    /// Of a join.
    builds_left: Option<bool>,
}

fn thin_probe_side(nodes: &mut [SurveyedNode], join: usize, share: f64) {
    let SurveyedNode { plan: LogicalPlan::Join(plan), builds_left: Some(builds_left), inputs, .. } =
        &nodes[join]
    else {
        return;
    };
    let probe = inputs[usize::from(*builds_left)];
    let keys = plan.on.iter().map(|(left, right)| if *builds_left { right } else { left });
    for key in Vec::from_iter(keys.cloned()) {
        thin(nodes, probe, key, share);
    }
}

/// A filter reaches the nodes that its key comes from, and through a build side the probe side of that join.
fn thin(nodes: &mut [SurveyedNode], at: usize, key: Expr, share: f64) {
    let was_thinner = nodes[at].share <= share;
    nodes[at].share = nodes[at].share.min(share);
    for Traced { path, expr } in (Traced { path: Vec::new(), expr: key }).below(&nodes[at].plan) {
        let input = path[0];
        thin(nodes, nodes[at].inputs[input], expr, share);
        if !was_thinner && nodes[at].builds_left == Some(input == 0) {
            thin_probe_side(nodes, at, share);
        }
    }
}

/// `None` for what has an order, or may give other rows each time.
fn shape_of(node: &LogicalPlan, inputs: Vec<usize>, later_parts: &[usize]) -> Option<Shape> {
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
            let table =
                Some(Arc::as_ptr(&table_of(scan)?).addr()).filter(|table| !later_parts.contains(table))?;
            let details = Details::Scan { table, projection: scan.projection.clone() };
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
