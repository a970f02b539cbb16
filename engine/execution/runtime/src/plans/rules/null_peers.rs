//! The frame of a NULL key is all of its peers, and DataFusion's streaming window may miss those in later batches. Executors have
//! an operator that waits for them; a plan for this process gets the one that reads whole partitions.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowAggExec};
use datafusion::physical_plan::{ExecutionPlan, InputOrderMode};
use firesteel_tuned::window::key_with_null_peers;
use std::sync::Arc;

#[derive(Debug)]
pub struct WholeNullPeers;

impl PhysicalOptimizerRule for WholeNullPeers {
    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        _config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let is_affected = |window: &&BoundedWindowAggExec| {
            window.input_order_mode == InputOrderMode::Sorted
                && window.window_expr().iter().any(|call| key_with_null_peers(call.as_ref()).is_some())
        };

        let plan = plan.transform_up(|node| {
            let Some(window) = node.downcast_ref().filter(is_affected) else {
                return Ok(Transformed::no(node));
            };
            let is_partitioned = !window.partition_keys().is_empty();
            let whole = WindowAggExec::try_new(
                window.window_expr().to_vec(),
                Arc::clone(window.input()),
                is_partitioned,
            )?;
            Ok(Transformed::yes(Arc::new(whole) as _))
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "whole_null_peers"
    }

    fn schema_check(&self) -> bool {
        true
    }
}
