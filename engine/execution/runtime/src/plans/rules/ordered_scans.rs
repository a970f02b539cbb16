//! `LimitPushdown` tells a scan that gets a limit that its order is of no concern, also below a merge of sorted partitions. The
//! partitions then take each other's files, and `ORDER BY … LIMIT` gives other rows.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::datasource::physical_plan::FileScanConfig;
use datafusion::datasource::source::DataSourceExec;
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::limit_pushdown::LimitPushdown;
use datafusion::physical_optimizer::pushdown_sort::PushdownSort;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::sorts::sort::SortExec;
use std::sync::Arc;

type Plan = Arc<dyn ExecutionPlan>;

/// Takes the place of that rule, which removes no scan.
#[derive(Debug)]
pub struct LimitsIntoOrderedScans;

impl PhysicalOptimizerRule for LimitsIntoOrderedScans {
    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        let mut before = Vec::new();
        plan.apply(|node| {
            before.extend(preserves_order(node));
            Ok(TreeNodeRecursion::Continue)
        })?;

        let mut before = before.into_iter();
        let plan = LimitPushdown::new().optimize(plan, config)?.transform_down(|node| {
            let has_lost_it = preserves_order(&node).is_some_and(|now| before.next() == Some(true) && !now);
            Ok(match has_lost_it.then(|| node.with_preserve_order(true)).flatten() {
                Some(ordered) => Transformed::yes(ordered),
                None => Transformed::no(node),
            })
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "LimitPushdown"
    }

    fn schema_check(&self) -> bool {
        true
    }
}

/// Takes the place of `PushdownSort`, which also reverses a scan that has a limit: that then gives its last rows instead of its first.
#[derive(Debug)]
pub struct SortsIntoUnlimitedScans;

impl PhysicalOptimizerRule for SortsIntoUnlimitedScans {
    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        let is_limited_scan = |node: &Plan| Ok(node.is::<DataSourceExec>() && node.fetch().is_some());
        match plan.exists(|node| Ok(node.is::<SortExec>() && node.exists(is_limited_scan)?))? {
            true => Ok(plan),
            false => PushdownSort::new().optimize(plan, config),
        }
    }

    fn name(&self) -> &str {
        "PushdownSort"
    }

    fn schema_check(&self) -> bool {
        true
    }
}

/// Of a scan of files.
fn preserves_order(node: &Plan) -> Option<bool> {
    let files = node.downcast_ref::<DataSourceExec>()?.data_source().downcast_ref::<FileScanConfig>()?;
    Some(files.preserve_order)
}
