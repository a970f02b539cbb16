//! Which side of each join is built, and whether it is broadcast. DataFusion would choose by estimates of its own, which know little above
//! the first join. So a join that is settled stands in the plan as another operator until DataFusion has chosen for the rest.

use crate::cost::{Costs, Sides};
use crate::estimate::Estimates;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{Join, JoinType, LogicalPlan};
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::joins::{CrossJoinExec, HashJoinExec, NestedLoopJoinExec, PartitionMode};
use datafusion::physical_plan::projection::{ProjectionExec, ProjectionExpr};
use datafusion::physical_plan::{
    ChildStats, ChildrenPropertiesMode, DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties,
    ReplaceChildrenOptions, Statistics, StatisticsArgs,
};
use firesteel_operators::{JoinHint, PlansItself, no_expressions, step_as};
use std::fmt;
use std::sync::Arc;

type Plan = Arc<dyn ExecutionPlan>;

/// Puts a step above each join that has a hint or an estimate.
pub fn settle(plan: LogicalPlan, mut costs: Costs) -> Result<Transformed<LogicalPlan>> {
    costs.takes_guesses = true;
    let mut estimates = Estimates::new(costs);
    plan.transform_up(|node| {
        let chosen =
            estimates.leave(&node).and_then(|estimate| Some((estimate.join?.sides, estimate.size.rows)));
        let node = node.map_subqueries(|subquery| settle(subquery, costs))?;
        // `NOT IN` runs in one way only.
        let is_fixed = matches!(&node.data, LogicalPlan::Join(join) if join.null_aware);
        let estimated = chosen.map(|(sides, rows)| (sides, format!("Estimate: rows={rows:.0},")));
        let hinted = hinted_sides(&node.data).map(|sides| (sides, "Hint:".to_owned()));
        let Some((sides, reason)) = hinted.or(estimated).filter(|_| !is_fixed) else { return Ok(node) };
        settled(node.data, sides, &reason).map(Transformed::yes)
    })
}

pub fn settled(join: LogicalPlan, sides: Sides, reason: &str) -> Result<LogicalPlan> {
    let name = format!(
        "{reason} build={}, {}",
        if sides.builds_left { "left" } else { "right" },
        if sides.is_broadcast { "broadcast" } else { "shuffled" }
    );
    let columns = join.schema().fields().iter().map(|field| field.name().clone()).collect();
    Settled { name, sides, columns }.above(join)
}

/// For the step above a join that shuffles both sides.
pub fn shuffled_join(node: &LogicalPlan) -> Option<(&Join, Sides)> {
    let sides = step_as::<Settled>(node)?.sides;
    let LogicalPlan::Join(join) = node.inputs().pop()? else { return None };
    (!sides.is_broadcast && !join.on.is_empty()).then_some((join, sides))
}

/// As in Spark, a side whose rows have to be kept without a match cannot be broadcast. Two equal hints leave it to the estimates.
fn hinted_sides(node: &LogicalPlan) -> Option<Sides> {
    use JoinType::{Inner, Right, RightAnti, RightMark, RightSemi};
    let LogicalPlan::Join(join) = node else { return None };
    let usable = |side: &LogicalPlan, as_built: JoinType| {
        JoinHint::of(side).filter(|hint| match hint {
            JoinHint::Broadcast => matches!(as_built, Inner | Right | RightSemi | RightAnti | RightMark),
            JoinHint::Shuffle => !join.on.is_empty(),
        })
    };

    let left = usable(&join.left, join.join_type);
    let right = usable(&join.right, join.join_type.swap());
    (left != right).then(|| Sides {
        builds_left: left > right,
        is_broadcast: left.max(right) == Some(JoinHint::Broadcast),
    })
}

#[derive(Debug)]
struct Settled {
    name: String,
    sides: Sides,
    columns: Vec<String>,
}

impl PlansItself for Settled {
    fn name(&self) -> &str {
        &self.name
    }

    fn operator(&self, input: Plan) -> Result<Plan> {
        let settled = |join| Arc::new(SettledJoinExec { join, sides: self.sides }) as Plan;
        // Keys that are computed are taken off above the join.
        let plan = match input.is::<ProjectionExec>() {
            true => input.map_children(|join| Ok(Transformed::yes(settled(join))))?.data,
            false => settled(input),
        };
        let schema = plan.schema();
        let names = schema.fields().iter().map(|field| field.name());
        if names.clone().eq(&self.columns) {
            return Ok(plan);
        }
        // The planner holds a step to the logical plan's names, though not its own operators.
        let renamed = names
            .zip(&self.columns)
            .enumerate()
            .map(|(at, (own, name))| ProjectionExpr::new(Arc::new(Column::new(own, at)), name.clone()));
        Ok(Arc::new(ProjectionExec::try_new(renamed.collect::<Vec<_>>(), plan)?))
    }
}

/// Runs after DataFusion's `JoinSelection`, and makes joins of the settled ones.
#[derive(Debug)]
pub struct SettledSides;

impl PhysicalOptimizerRule for SettledSides {
    fn optimize(&self, plan: Plan, _config: &ConfigOptions) -> Result<Plan> {
        let plan = plan.transform_up(|node| match node.downcast_ref::<SettledJoinExec>() {
            Some(settled) => settled.as_settled().map(Transformed::yes),
            None => Ok(Transformed::no(node)),
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "settled_sides"
    }

    fn schema_check(&self) -> bool {
        true
    }
}

#[derive(Debug)]
struct SettledJoinExec {
    join: Plan,
    sides: Sides,
}

impl SettledJoinExec {
    fn as_settled(&self) -> Result<Plan> {
        let swaps = !self.sides.builds_left;
        if let Some(join) = self.join.downcast_ref::<HashJoinExec>() {
            let mode = match (*join.partition_mode(), self.sides.is_broadcast) {
                (PartitionMode::Auto, true) => PartitionMode::CollectLeft,
                (PartitionMode::Auto, false) => PartitionMode::Partitioned,
                // The session's options leave no choice.
                (mode, _) => mode,
            };
            return match swaps {
                true => join.swap_inputs(mode),
                false => Ok(Arc::new(join.builder().with_partition_mode(mode).build()?)),
            };
        }
        match (self.join.downcast_ref::<NestedLoopJoinExec>(), self.join.downcast_ref::<CrossJoinExec>()) {
            (Some(join), _) if swaps => join.swap_inputs(),
            (_, Some(join)) if swaps => join.swap_inputs(),
            _ => Ok(Arc::clone(&self.join)),
        }
    }
}

impl DisplayAs for SettledJoinExec {
    fn fmt_as(&self, format: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.join.fmt_as(format, f)
    }
}

impl ExecutionPlan for SettledJoinExec {
    no_expressions!();

    fn name(&self) -> &str {
        "SettledJoinExec"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        self.join.properties()
    }

    fn children(&self) -> Vec<&Plan> {
        self.join.children()
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        let options = ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute);
        Ok(Arc::new(Self {
            join: Arc::clone(&self.join).replace_children(children, options)?,
            sides: self.sides,
        }))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        self.join.execute(partition, context)
    }

    fn child_stats_requests(&self, partition: Option<usize>) -> Vec<ChildStats> {
        self.join.child_stats_requests(partition)
    }

    fn statistics_from_inputs(
        &self,
        inputs: &[Arc<Statistics>],
        args: &StatisticsArgs,
    ) -> Result<Arc<Statistics>> {
        self.join.statistics_from_inputs(inputs, args)
    }
}
