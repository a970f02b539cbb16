//! DataFusion's hash join, over a build side that has been found to fit.

use crate::fallback::{self, Batches, StartedExec};
use arrow::array::RecordBatch;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::metrics::ExecutionPlanMetricsSet;
use firesteel_operators::batches::{has_collections, may_have_large_rows, rows_per_batch};
use futures::{StreamExt, stream};
use std::sync::Arc;

/// The first rows say little about lists, of which that of a hot key is both the longest and the most repeated.
const COLLECTION_BYTES: usize = 16 << 10;

pub struct LibraryJoin {
    join: HashJoinExec,
    built: Arc<StartedExec>,
    probed: Arc<StartedExec>,
    /// Whether its dynamic filter reaches an operator of the probe side.
    filters_probe_side: bool,
}

impl LibraryJoin {
    pub fn new(planned: &HashJoinExec) -> Result<Self> {
        let built = Arc::new(StartedExec::new(Arc::clone(planned.left())));
        let probed = Arc::new(StartedExec::new(Arc::clone(planned.right())));
        let join = planned
            .builder()
            .with_new_children(vec![Arc::clone(&built) as _, Arc::clone(&probed) as _])?
            .build()?;
        Ok(Self { join, built, probed, filters_probe_side: filters_probe_side(planned)? })
    }

    pub fn build_from(&self, partition: usize, batches: Vec<RecordBatch>) {
        self.built.hand_over(partition, stream::iter(batches).map(Ok).boxed());
    }

    pub fn partition(self: &Arc<Self>, partition: usize, context: Arc<TaskContext>) -> LibraryPartition {
        LibraryPartition { library: Arc::clone(self), partition, context, has_run: false }
    }
}

fn filters_probe_side(join: &HashJoinExec) -> Result<bool> {
    let Some(id) = join.dynamic_expressions_produced().pop().and_then(|filter| filter.expression_id()) else {
        return Ok(false);
    };
    join.right().exists(|node| {
        let mut is_found = false;
        node.apply_expressions(&mut |expression| {
            is_found |= expression.exists(|part| Ok(part.expression_id() == Some(id)))?;
            Ok(TreeNodeRecursion::Continue)
        })?;
        Ok(is_found)
    })
}

pub struct LibraryPartition {
    library: Arc<LibraryJoin>,
    partition: usize,
    context: Arc<TaskContext>,
    has_run: bool,
}

impl LibraryPartition {
    /// `build_row_bytes` is `None` for an empty build side, with which the probe side may stay unread.
    pub async fn probe(
        mut self,
        mut input: Batches,
        build_row_bytes: Option<usize>,
        metrics: &ExecutionPlanMetricsSet,
    ) -> Result<Batches> {
        let LibraryJoin { join, probed, filters_probe_side, .. } = self.library.as_ref();

        // A scan must not begin before its filter is there.
        let mut probe_row_bytes = 0;
        if build_row_bytes.is_some() && !filters_probe_side && may_have_large_rows(&probed.schema()) {
            (probe_row_bytes, input) = fallback::peek_row_bytes(input).await?;
        }
        if has_collections(&probed.schema()) {
            probe_row_bytes = probe_row_bytes.max(COLLECTION_BYTES);
        }
        let batch_size = rows_per_batch(
            build_row_bytes.unwrap_or(0) + probe_row_bytes,
            self.context.session_config().batch_size(),
        );

        self.has_run = true;
        probed.hand_over(self.partition, input);
        fallback::execute(join, self.partition, fallback::prepaid(&self.context, batch_size), metrics)
    }
}

/// The partitions wait for each other's part of the dynamic filter. One that is started and dropped lets all of its rows pass.
impl Drop for LibraryPartition {
    fn drop(&mut self) {
        let LibraryJoin { join, probed, filters_probe_side, .. } = self.library.as_ref();
        if !self.has_run && *filters_probe_side && *join.partition_mode() == PartitionMode::Partitioned {
            self.library.build_from(self.partition, Vec::new());
            probed.hand_over(self.partition, stream::empty().boxed());
            drop(join.execute(self.partition, Arc::clone(&self.context)));
        }
    }
}
