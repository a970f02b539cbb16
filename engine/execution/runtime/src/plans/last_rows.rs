//! When a pipelined shuffle ends, an executor's own task hears it first. If that began its long last step at once, the thread would not send
//! the other executors their last rows, and they would do the same step afterwards instead of meanwhile.

use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use datafusion_distributed::NetworkShuffleExec;
use firesteel_operators::{one_input, same_statistics};
use futures::{StreamExt, stream};
use std::fmt;
use std::sync::Arc;

/// Each lets the thread's other work run until it waits, or for some 60 polls.
const YIELDS: usize = 16;

/// For a task's plan on its executor.
pub fn with_yields_after_shuffles(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    plan.transform_up(|node| match node.name() {
        "AggregateExec" | "SortExec" | "GroupLimitExec" if node.children()[0].is::<NetworkShuffleExec>() => {
            node.map_children(|input| Ok(Transformed::yes(Arc::new(YieldAtEndExec { input }) as _)))
        }
        _ => Ok(Transformed::no(node)),
    })
    .data()
}

#[derive(Debug)]
struct YieldAtEndExec {
    input: Arc<dyn ExecutionPlan>,
}

impl YieldAtEndExec {
    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input })
    }
}

impl DisplayAs for YieldAtEndExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl ExecutionPlan for YieldAtEndExec {
    one_input!("YieldAtEndExec");
    same_statistics!();

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let yields = stream::iter(0..YIELDS).filter_map(|_| async {
            tokio::task::yield_now().await;
            None
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(
            self.schema(),
            self.input.execute(partition, context)?.chain(yields),
        )))
    }
}
