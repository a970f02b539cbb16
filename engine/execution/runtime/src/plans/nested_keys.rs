//! Keeps DataFusion's dynamic filters from plans that join or rank by structs or lists.
//!
//! Such a filter has bounds on the key. `min`, `max` and sorts do not order the NULLs inside a value as `>=` does, so it would drop rows.

use crate::plans::rules::Rule;
use datafusion::common::tree_node::TreeNode;
use datafusion::config::ConfigOptions;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use std::sync::Arc;

/// Wraps the rule that pushes dynamic filters down.
#[derive(Debug)]
pub struct NoFiltersOnNestedKeys(pub Rule);

impl PhysicalOptimizerRule for NoFiltersOnNestedKeys {
    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        if !plan.exists(|node| Ok(has_nested_key(node.as_ref())))? {
            return self.0.optimize(plan, config);
        }
        let mut config = config.clone();
        config.optimizer.enable_join_dynamic_filter_pushdown = false;
        config.optimizer.enable_topk_dynamic_filter_pushdown = false;
        self.0.optimize(plan, &config)
    }

    fn name(&self) -> &str {
        self.0.name()
    }

    fn schema_check(&self) -> bool {
        self.0.schema_check()
    }
}

fn has_nested_key(node: &dyn ExecutionPlan) -> bool {
    let is_nested = |key: &Arc<dyn PhysicalExpr>, input: &Arc<dyn ExecutionPlan>| {
        key.data_type(&input.schema()).is_ok_and(|data_type| data_type.is_nested())
    };
    if let Some(join) = node.downcast_ref::<HashJoinExec>() {
        return join.on().iter().any(|(key, _)| is_nested(key, join.left()));
    }
    let top_k = node.downcast_ref::<SortExec>().filter(|sort| sort.fetch().is_some());
    top_k.is_some_and(|sort| sort.expr().iter().any(|key| is_nested(&key.expr, sort.input())))
}
