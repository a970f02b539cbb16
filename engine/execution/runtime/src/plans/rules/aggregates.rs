//! Two of DataFusion's physical rules for aggregates that leave plans which cannot run.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::aggregate_statistics::AggregateStatistics;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::AggregateExec;
use std::sync::Arc;

type Plan = Arc<dyn ExecutionPlan>;

/// Takes the place of `AggregateStatistics`. Where a total has a `FILTER`, that rule goes on below it, and puts the values of the
/// next total in its place.
#[derive(Debug)]
pub struct TotalsFromStatistics;

impl PhysicalOptimizerRule for TotalsFromStatistics {
    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        let is_unfiltered_total = |node: &Plan| Ok(has_filter(node) == Some(false));
        let is_misread =
            |node: &Plan| Ok(has_filter(node) == Some(true) && node.exists(is_unfiltered_total)?);
        if plan.exists(is_misread)? { Ok(plan) } else { AggregateStatistics::new().optimize(plan, config) }
    }

    fn name(&self) -> &str {
        "aggregate_statistics"
    }

    fn schema_check(&self) -> bool {
        false
    }
}

/// Of an aggregate without keys.
fn has_filter(node: &Plan) -> Option<bool> {
    let total = node.downcast_ref::<AggregateExec>().filter(|aggregate| aggregate.group_expr().is_empty())?;
    Some(total.filter_expr().iter().any(Option::is_some))
}

/// `LimitedDistinctAggregation` lets a `DISTINCT` stop early. If its input turns out to be sorted later, the operator takes that limit
/// for one of a sort, and fails.
#[derive(Debug)]
pub struct NoSoftLimitsOnSortedGroups;

impl PhysicalOptimizerRule for NoSoftLimitsOnSortedGroups {
    fn optimize(&self, plan: Plan, _config: &ConfigOptions) -> Result<Plan> {
        let plan = plan.transform_up(|node| match node.downcast_ref::<AggregateExec>() {
            Some(groups)
                if groups.aggr_expr().is_empty()
                    && groups.limit_options().is_some_and(|limit| limit.descending.is_none())
                    && !groups.is_unordered_unfiltered_group_by_distinct() =>
            {
                Ok(Transformed::yes(Arc::new(groups.with_new_limit_options(None)) as Plan))
            }
            _ => Ok(Transformed::no(node)),
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "no_soft_limits_on_sorted_groups"
    }

    fn schema_check(&self) -> bool {
        true
    }
}
