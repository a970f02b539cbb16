//! Has a scan of Parquet drop rows before it decodes their other columns (`engine/formats/parquet`).

use crate::filters::rows::{RowFilter, arrived, passing};
use crate::filters::{FilterHub, Keys};
use arrow::array::RecordBatch;
use arrow::buffer::BooleanBuffer;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::datasource::physical_plan::FileScanConfig;
use datafusion::datasource::source::DataSourceExec;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::execution_plan::CardinalityEffect;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::stream::{EmptyRecordBatchStream, RecordBatchStreamAdapter};
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use datafusion_distributed::DistributedLeafExec;
use firesteel_operators::{NumberRowsExec, one_input};
use firesteel_parquet::RowTest;
use futures::{TryStreamExt, stream};
use std::fmt;
use std::sync::{Arc, OnceLock};

/// Its input's rows, perhaps without some that the scan's predicate or a run-time filter would drop. The input stays in the plan for its
/// metrics, and runs as it is where it is no such scan any more: in a task that is short of memory.
#[derive(Debug)]
pub struct SelectiveScanExec {
    input: Arc<dyn ExecutionPlan>,
    pub scope: String,
    pub filters: Vec<RowFilter>,
    /// One for all partitions, which share its files.
    running: Arc<OnceLock<Arc<dyn ExecutionPlan>>>,
}

impl SelectiveScanExec {
    pub fn new(input: Arc<dyn ExecutionPlan>, scope: String, filters: Vec<RowFilter>) -> Self {
        Self { input, scope, filters, running: Arc::default() }
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self::new(input, self.scope.clone(), self.filters.clone()))
    }
}

/// Puts the operator above each scan that it helps.
pub fn with_selective_scans(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    plan.transform_up(|node| {
        if node.is::<SortExec>() && node.fetch().is_some() {
            return node.map_children(without_coalescing);
        }
        let scan = node.downcast_ref::<DistributedLeafExec>().map_or(&node, DistributedLeafExec::original);
        Ok(match firesteel_parquet::can_read(scan) {
            true => Transformed::yes(Arc::new(SelectiveScanExec::new(node, String::new(), Vec::new())) as _),
            false => Transformed::no(node),
        })
    })
    .data()
}

/// The sooner a top-k has rows, the sooner its threshold lets the scan skip others.
fn without_coalescing(node: Arc<dyn ExecutionPlan>) -> Result<Transformed<Arc<dyn ExecutionPlan>>> {
    match node.downcast_ref::<FilterExec>() {
        // Larger batches pass as they are.
        Some(filter) if filter.input().is::<SelectiveScanExec>() => {
            Ok(Transformed::yes(Arc::new(filter.with_batch_size(1)?)))
        }
        None if node.is::<ProjectionExec>() || node.is::<NumberRowsExec>() => {
            node.map_children(without_coalescing)
        }
        _ => Ok(Transformed::no(node)),
    }
}

struct HasKey {
    columns: Vec<usize>,
    keys: Arc<Keys>,
}

impl HasKey {
    fn of(scan: &Arc<dyn ExecutionPlan>, outputs: &[usize], keys: Arc<Keys>) -> Option<Arc<dyn RowTest>> {
        let files = scan.downcast_ref::<DataSourceExec>()?.data_source().downcast_ref::<FileScanConfig>()?;
        let source = files.file_source();
        let of_table = |output: &usize| {
            Some(source.projection()?.as_ref().get(*output)?.expr.downcast_ref::<Column>()?.index())
        };
        let columns = outputs.iter().map(of_table).collect::<Option<_>>()?;
        matches!(*keys, Keys::Only(_)).then(|| Arc::new(Self { columns, keys }) as _)
    }
}

impl RowTest for HasKey {
    fn columns(&self) -> &[usize] {
        &self.columns
    }

    fn passing(&self, batch: &RecordBatch) -> Result<BooleanBuffer> {
        passing(&self.keys, batch, &Vec::from_iter(0..self.columns.len()))
    }
}

impl DisplayAs for SelectiveScanExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SelectiveScanExec")?;
        RowFilter::list(&self.filters, &self.input.schema(), f)
    }
}

impl ExecutionPlan for SelectiveScanExec {
    one_input!("SelectiveScanExec");

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let (input, running) = (Arc::clone(&self.input), Arc::clone(&self.running));
        let (scope, filters) = (self.scope.clone(), self.filters.clone());
        let rows = stream::once(async move {
            let come = arrived(context.session_config().get_extension::<FilterHub>(), &scope, filters).await;
            if come.iter().any(|(_, keys)| keys.has_none()) {
                return Ok(Box::pin(EmptyRecordBatchStream::new(input.schema())) as SendableRecordBatchStream);
            }
            let scan = running.get_or_init(|| {
                let tests = come.into_iter().filter_map(|(columns, keys)| HasKey::of(&input, &columns, keys));
                firesteel_parquet::selective(&input, tests.collect()).unwrap_or_else(|| Arc::clone(&input))
            });
            scan.execute(partition, context).map(firesteel_operators::in_time_slices)
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), rows.try_flatten())))
    }

    fn cardinality_effect(&self) -> CardinalityEffect {
        CardinalityEffect::LowerEqual
    }
}
