//! The runs before a query that choose the bounds of its range partitionings.

use crate::driver::cluster::ClusterBackend;
use crate::driver::runs::Query;
use crate::error::RunError;
use crate::session::rows::{Output, outputs};
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::execution::SessionState;
use datafusion::logical_expr::LogicalPlan;
use firesteel_operators::RangePartitioning;
use futures::TryStreamExt;

impl ClusterBackend {
    /// `plan` is optimized, and the shared parts that it reads have been computed.
    pub(super) async fn sample_ranges(
        &self,
        query: Query<'_>,
        state: &SessionState,
        plan: &LogicalPlan,
    ) -> Result<(), RunError> {
        let mut nodes = Vec::new();
        plan.apply_with_subqueries(|node| {
            nodes.extend(RangePartitioning::unsampled(node).map(|_| node.clone()));
            Ok(TreeNodeRecursion::Continue)
        })?;

        // From below, because an input may have ranges of its own.
        while let Some(node) = nodes.pop() {
            let Some((ranges, input)) = RangePartitioning::unsampled(&node) else { continue };
            let sample = state.optimizer().optimize(ranges.sample_of(input)?, state, |_, _| {})?;
            let mut rows = outputs(|outputs| async move {
                let sampling = Query { query: &sample, optimized_by: Some(&[]), outputs: &outputs, ..query };
                self.deliver(sampling, state.clone(), sampling.planned(None, state).await?).await
            });

            let mut batches = Vec::new();
            while let Some(output) = rows.try_next().await? {
                if let Output::Batch(batch) = output {
                    batches.push(batch);
                }
            }
            ranges.set_bounds(&batches)?;
        }
        Ok(())
    }
}
