//! How many rows a plan has and what it costs, from what the footers of files say.

mod keys;
mod selectivity;
mod values;

pub use keys::Matching;
pub use selectivity::{narrow, share_of_pairs};
pub use values::{Values, bytes_of, number};

use crate::cost::{Costs, Outcome, Sides, Size, keeps_probe_rows};
use crate::statistics::{is_shared, rows_of};
use datafusion::common::DFSchema;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion, TreeNodeVisitor};
use datafusion::error::Result;
use datafusion::logical_expr::utils::grouping_set_to_exprlist;
use datafusion::logical_expr::{Aggregate, Expr, GroupingSet, Join, JoinType, LogicalPlan, TableScan};
use std::collections::BTreeSet;
use values::combinations;

/// What a list is guessed to have.
const ELEMENTS: f64 = 10.0;

#[derive(Debug, Clone)]
pub struct Estimate {
    pub size: Size,
    pub columns: Vec<Values>,
    /// For a join, the way that the cost is of.
    pub join: Option<Joining>,
}

#[derive(Debug, Clone, Copy)]
pub struct Joining {
    pub sides: Sides,
    /// The share of the probe side's rows that a run-time filter lets pass.
    pub passing: f64,
}

/// The estimates of the plans that a walk has left and whose parents it has not.
pub struct Estimates {
    costs: Costs,
    stack: Vec<Option<Estimate>>,
}

impl Estimates {
    pub fn new(costs: Costs) -> Self {
        Self { costs, stack: Vec::new() }
    }

    /// To be called for each node after its inputs.
    pub fn leave(&mut self, node: &LogicalPlan) -> Option<&Estimate> {
        let inputs = self.stack.split_off(self.stack.len().saturating_sub(node.inputs().len()));
        let inputs: Option<Vec<Estimate>> = inputs.into_iter().collect();
        self.stack.push(inputs.and_then(|inputs| Estimate::of_node(node, inputs, self.costs)));
        self.stack.last()?.as_ref()
    }
}

impl TreeNodeVisitor<'_> for Estimates {
    type Node = LogicalPlan;

    fn f_up(&mut self, node: &LogicalPlan) -> Result<TreeNodeRecursion> {
        self.leave(node);
        Ok(TreeNodeRecursion::Continue)
    }
}

impl Estimate {
    /// `None` if a table in it does not know its rows.
    pub fn of(plan: &LogicalPlan, costs: Costs) -> Option<Self> {
        let mut estimates = Estimates::new(costs);
        plan.visit(&mut estimates).ok()?;
        estimates.stack.pop()?
    }

    pub fn values(&self, expr: &Expr, schema: &DFSchema) -> Values {
        Values::of_expression(expr, schema, &self.columns, self.size.rows)
    }

    fn of_node(node: &LogicalPlan, inputs: Vec<Self>, costs: Costs) -> Option<Self> {
        let row_bytes = node.schema().fields().iter().map(|field| bytes_of(field.data_type())).sum();
        let mut inputs = inputs.into_iter().map(|input| Self { join: None, ..input });
        let leaf = |rows: f64, columns| Self { size: Size::of_scan(rows, row_bytes), columns, join: None };
        let mut estimate = match node {
            LogicalPlan::TableScan(scan) => {
                let rows = rows_of(scan).filter(|rows| costs.takes_guesses || !rows.is_guess)?;
                // The conditions of a shared part have dropped its rows before they were stored.
                let mut estimate = leaf(if is_shared(scan) { rows.kept } else { rows.read }, rows.columns);
                let tested = Size::of_scan(estimate.size.rows, bytes_only_tested(scan));
                estimate.size.cost += tested.cost;
                estimate.size.avoidable_cost += tested.avoidable_cost;
                estimate.size.unfiltered_rows = rows.read;
                estimate.with_rows(rows.kept.min(scan.fetch.unwrap_or(usize::MAX) as f64))
            }
            LogicalPlan::Values(values) => leaf(values.values.len() as f64, Vec::new()),
            LogicalPlan::EmptyRelation(_) => leaf(1.0, Vec::new()),
            LogicalPlan::Filter(filter) => {
                let mut input = inputs.next()?;
                let share = narrow(&filter.predicate, filter.input.schema(), &mut input.columns);
                input.size.rows *= share;
                input
            }
            LogicalPlan::Projection(projection) => {
                let input = inputs.next()?;
                let columns =
                    projection.expr.iter().map(|expr| input.values(expr, projection.input.schema()));
                Self { columns: columns.collect(), ..input }
            }
            LogicalPlan::Aggregate(aggregate) => inputs.next()?.grouped(aggregate, row_bytes)?,
            LogicalPlan::Join(join) => Self::joined(join, inputs.next()?, inputs.next()?, row_bytes, costs),
            LogicalPlan::Union(_) => inputs.reduce(Self::beside)?,
            LogicalPlan::SubqueryAlias(_) | LogicalPlan::Subquery(_) | LogicalPlan::Repartition(_) => {
                inputs.next()?
            }
            LogicalPlan::Window(_) => {
                inputs.next().map(|input| Self { size: input.size.sorted(), ..input })?.fenced()
            }
            LogicalPlan::Sort(_) | LogicalPlan::Limit(_) => inputs.next()?.fenced(),
            LogicalPlan::Unnest(unnest) => {
                let mut input = Self { columns: Vec::new(), ..inputs.next()?.fenced() };
                input.size.rows *= if unnest.list_type_columns.is_empty() { 1.0 } else { ELEMENTS };
                input
            }
            _ if firesteel_operators::added_columns(node).is_some() => inputs.next()?.fenced(),
            _ => return None,
        };
        let size = &mut estimate.size;
        size.rows = size.rows.max(1.0);
        size.unfiltered_rows = size.unfiltered_rows.max(size.rows);
        size.row_bytes =
            f64::max(row_bytes, 1.0) + estimate.columns.iter().map(|values| values.large_bytes).sum::<f64>();
        if let Some(most) = rows_at_most(node) {
            size.rows = size.rows.min(most);
            size.unfiltered_rows = size.unfiltered_rows.min(most);
        }
        let rows = size.rows;
        estimate.columns.resize(node.schema().fields().len(), Values::unknown(rows));
        estimate.columns.iter_mut().for_each(|values| *values = values.among(rows));
        Some(estimate)
    }

    fn with_rows(mut self, rows: f64) -> Self {
        self.size.rows = rows;
        self
    }

    /// Above an operator that no run-time filter passes.
    fn fenced(mut self) -> Self {
        self.size.avoidable_cost = 0.0;
        self
    }

    fn beside(mut self, other: Self) -> Self {
        self.size.rows += other.size.rows;
        self.size.unfiltered_rows += other.size.unfiltered_rows;
        self.size.cost += other.size.cost;
        self.size.avoidable_cost += other.size.avoidable_cost;
        self.columns.iter_mut().zip(other.columns).for_each(|(own, other)| *own = own.beside(other));
        self
    }

    fn grouped(self, aggregate: &Aggregate, row_bytes: f64) -> Option<Self> {
        let keys = grouping_set_to_exprlist(&aggregate.group_expr).ok()?;
        let keys: Vec<_> = keys.into_iter().map(|key| self.values(key, aggregate.input.schema())).collect();
        let sets = match aggregate.group_expr.as_slice() {
            [Expr::GroupingSet(GroupingSet::Rollup(keys))] => keys.len() as f64 + 1.0,
            [Expr::GroupingSet(GroupingSet::Cube(keys))] => 2f64.powf(keys.len() as f64),
            [Expr::GroupingSet(GroupingSet::GroupingSets(sets))] => sets.len() as f64,
            _ => 1.0,
        };
        // Rows draw their keys at random from those that there are.
        let (possible, rows) = (combinations(&keys).min(1e30), self.size.rows);
        let groups = (possible * -(-rows / possible).exp_m1() * sets.sqrt()).max(1.0);
        let mut size = self.size.grouped(groups, sets, row_bytes);
        size.unfiltered_rows = size.unfiltered_rows.min(keys.iter().map(|key| key.domain).product());
        let is_unique = keys.len() == 1;
        let columns =
            keys.into_iter().map(|key| Values { is_unique, table_rows: groups, kept_rows: groups, ..key });
        Some(Self { size, columns: columns.collect(), join: None })
    }

    fn joined(join: &Join, mut left: Self, mut right: Self, row_bytes: f64, costs: Costs) -> Self {
        let schemas = (join.left.schema(), join.right.schema());
        let keys = join.on.iter().map(|(a, b)| (left.values(a, schemas.0), right.values(b, schemas.1)));
        let keys: Vec<_> = keys.collect();
        let matching = Matching::of(&keys, join.filter.as_ref().map_or(1.0, share_of_pairs));
        let (rows, join_type) = ((left.size.rows, right.size.rows), join.join_type);
        let pairs = (!keys.is_empty()).then(|| matching.pairs(rows.0, rows.1));
        let outcome = Outcome { join_type, pairs, rows: matching.rows(join_type, rows.0, rows.1), row_bytes };
        let (size, sides) = costs.join(left.size, right.size, outcome);
        let (probe, as_built) =
            if sides.builds_left { (&right, join_type) } else { (&left, join_type.swap()) };
        let built_and_probed = keys.iter().map(|(a, b)| if sides.builds_left { (a, b) } else { (b, a) });
        // What is counted comes from a table's column, which a filter can reach.
        let shares = built_and_probed
            .filter(|(_, probed)| probed.is_counted)
            .map(|(built, probed)| built.distinct / probed.distinct);
        let is_thinned = probe.size.avoidable_cost > 0.0 && !keeps_probe_rows(as_built);
        let joining = Joining { sides, passing: shares.filter(|_| is_thinned).fold(1.0, f64::min) };
        if matches!(join_type, JoinType::Inner | JoinType::LeftSemi | JoinType::RightSemi) {
            for ((a, b), (of_a, of_b)) in join.on.iter().zip(keys) {
                left.set(a, schemas.0, of_a.equal_to(of_b));
                right.set(b, schemas.1, of_b.equal_to(of_a));
            }
        }
        if matches!(join_type, JoinType::Left | JoinType::Full) {
            right.pad();
        }
        if matches!(join_type, JoinType::Right | JoinType::Full) {
            left.pad();
        }
        let columns = match join_type {
            JoinType::LeftSemi | JoinType::LeftAnti | JoinType::LeftMark => left.columns,
            JoinType::RightSemi | JoinType::RightAnti | JoinType::RightMark => right.columns,
            _ => [left.columns, right.columns].concat(),
        };
        Self { size, columns, join: Some(joining) }
    }

    fn set(&mut self, key: &Expr, schema: &DFSchema, values: Values) {
        let at = key.try_as_col().and_then(|column| schema.maybe_index_of_column(column));
        if let Some(column) = at.and_then(|at| self.columns.get_mut(at)) {
            *column = values;
        }
    }

    /// Half of an outer join's rows are guessed to have no partner.
    fn pad(&mut self) {
        self.columns.iter_mut().for_each(|values| values.nulls = values.nulls.max(0.5));
    }
}

/// The bytes of a row's columns that a scan reads for its own conditions, and does not hand on.
fn bytes_only_tested(scan: &TableScan) -> f64 {
    let tested = scan.filters.iter().flat_map(Expr::column_refs).map(|column| column.name.as_str());
    let schema = scan.source.schema();
    BTreeSet::from_iter(tested)
        .into_iter()
        .filter(|name| !scan.projected_schema.has_column_with_unqualified_name(name))
        .filter_map(|name| schema.field_with_name(name).ok())
        .map(|field| bytes_of(field.data_type()))
        .sum()
}

fn rows_at_most(node: &LogicalPlan) -> Option<f64> {
    let limits = matches!(node, LogicalPlan::Limit(_) | LogicalPlan::Sort(_));
    Some(limits.then(|| node.max_rows())??.max(1) as f64)
}
