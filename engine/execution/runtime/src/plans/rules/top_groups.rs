//! `GROUP BY k ORDER BY k LIMIT n`, where the grouping may keep only `n` groups.
//!
//! DataFusion's `TopKAggregation` looks for that grouping through each operator that keeps the number of rows, a window too, and follows
//! the sort key by its name, also where a projection computes it. So we look for the grouping, and ask that rule only about the two.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalSortExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::topk_aggregation::TopKAggregation;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode, LimitOptions};
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use std::sync::Arc;

type Plan = Arc<dyn ExecutionPlan>;

/// Takes the place of DataFusion's rule.
#[derive(Debug)]
pub struct TopGroups;

impl PhysicalOptimizerRule for TopGroups {
    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        let plan = plan.transform_down(|node| {
            let Some(sort) = node.downcast_ref::<SortExec>().filter(|sort| sort.fetch().is_some()) else {
                return Ok(Transformed::no(node));
            };
            let [key] = &sort.expr()[..] else { return Ok(Transformed::no(node)) };
            let Some(column) = key.expr.downcast_ref::<Column>() else { return Ok(Transformed::no(node)) };

            let index = column.index();
            let top = Top { key: key.clone(), rows: sort.fetch(), config };
            node.map_children(|input| top.limit_grouping_in(input, index))
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "LimitAggregation"
    }

    fn schema_check(&self) -> bool {
        true
    }
}

/// A sort with a limit.
struct Top<'a> {
    key: PhysicalSortExpr,
    rows: Option<usize>,
    config: &'a ConfigOptions,
}

impl Top<'_> {
    /// `index` is that of the sort key among the columns of `plan`.
    fn limit_grouping_in(&self, plan: Plan, index: usize) -> Result<Transformed<Plan>> {
        if let Some(projection) = plan.downcast_ref::<ProjectionExec>() {
            let source = projection.expr()[index].expr.downcast_ref::<Column>().map(Column::index);
            return match source {
                Some(index) => plan.map_children(|input| self.limit_grouping_in(input, index)),
                None => Ok(Transformed::no(plan)),
            };
        }
        if is_exchange(&plan) {
            return plan.map_children(|input| self.limit_grouping_in(input, index));
        }

        match self.limit_of(&plan, index)? {
            Some(limit) => with_limit(plan, limit),
            None => Ok(Transformed::no(plan)),
        }
    }

    /// What DataFusion's rule makes of the sort right above this operator.
    fn limit_of(&self, plan: &Plan, index: usize) -> Result<Option<LimitOptions>> {
        let Some(grouping) = plan.downcast_ref::<AggregateExec>() else { return Ok(None) };
        // Its table of groups does not find NaN again.
        if plan.schema().fields().iter().any(|field| field.data_type().is_floating()) {
            return Ok(None);
        }

        let no_rows: Plan = Arc::new(EmptyExec::new(grouping.input().schema()));
        let alone = Arc::clone(plan).map_children(|_| Ok(Transformed::yes(Arc::clone(&no_rows))))?.data;

        let column = Column::new(plan.schema().field(index).name(), index);
        let key = PhysicalSortExpr::new(Arc::new(column), self.key.options);
        let sort = SortExec::new([key].into(), alone).with_fetch(self.rows);

        let sort = TopKAggregation::new().optimize(Arc::new(sort), self.config)?;
        let limited = sort.children().into_iter().find_map(|input| input.downcast_ref::<AggregateExec>());
        Ok(limited.and_then(AggregateExec::limit_options).filter(|limit| limit.descending.is_some()))
    }
}

fn is_exchange(plan: &Plan) -> bool {
    (plan.is::<RepartitionExec>() || plan.is::<CoalescePartitionsExec>()) && plan.fetch().is_none()
}

/// Limits a grouping, and the partial one that feeds it.
fn with_limit(plan: Plan, limit: LimitOptions) -> Result<Transformed<Plan>> {
    if is_exchange(&plan) {
        return plan.map_children(|input| with_limit(input, limit));
    }
    let Some(grouping) = plan.downcast_ref::<AggregateExec>() else { return Ok(Transformed::no(plan)) };

    let limited: Plan = Arc::new(grouping.with_new_limit_options(Some(limit)));
    match grouping.mode() {
        AggregateMode::Final | AggregateMode::FinalPartitioned => {
            Ok(Transformed::yes(limited.map_children(|input| with_limit(input, limit))?.data))
        }
        _ => Ok(Transformed::yes(limited)),
    }
}
