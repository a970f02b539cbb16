//! Limits that the encoding can hold: it cuts those beyond [`LIMIT_MAX`] to their lower half, so that `LIMIT 4294967297` would be one row.

use datafusion::common::not_impl_err;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::source::DataSourceExec;
use datafusion::error::Result;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::limit::{GlobalLimitExec, LocalLimitExec};
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};
use std::sync::Arc;

/// The most rows that most operators can be told to take or pass by.
pub const LIMIT_MAX: usize = u32::MAX as usize;

/// Has larger limits held by an operator whose encoding has room for them.
pub fn limits_that_fit(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let plan = plan.transform_up(|node| {
        if let Some(limit) = node.downcast_ref::<GlobalLimitExec>() {
            if limit.skip() > LIMIT_MAX {
                return not_impl_err!("OFFSET {}\nhint: at most {LIMIT_MAX}", limit.skip());
            }
            return Ok(Transformed::no(node));
        }
        let Some(limit) = node.fetch().filter(|limit| *limit > LIMIT_MAX && is_cut(&node)) else {
            return Ok(Transformed::no(node));
        };
        let unlimited = match node.downcast_ref::<LocalLimitExec>() {
            Some(node) => Some(Arc::clone(node.input())),
            None => node.with_fetch(None),
        };
        let Some(unlimited) = unlimited else {
            return not_impl_err!("LIMIT {limit}\nhint: at most {LIMIT_MAX}");
        };
        // Of several partitions each would have had the limit, and something above has it for all.
        Ok(Transformed::yes(match unlimited.output_partitioning().partition_count() {
            1 => Arc::new(GlobalLimitExec::new(unlimited, 0, Some(limit))),
            _ => unlimited,
        }))
    })?;
    Ok(plan.data)
}

/// Whether the encoding has 32 bits for the operator's limit.
fn is_cut(node: &Arc<dyn ExecutionPlan>) -> bool {
    node.is::<LocalLimitExec>()
        || node.is::<FilterExec>()
        || node.is::<CoalescePartitionsExec>()
        || node.is::<DataSourceExec>()
}
