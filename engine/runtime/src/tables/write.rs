//! Writing rows into the directories of their partitions.
//!
//! DataFusion names directories in its own way, and has no name for NULL. So an operator stands above the one that writes, takes its
//! rows, and leaves it the files.

use crate::tables::spread;
use arrow::array::{RecordBatch, UInt64Array};
use datafusion::common::config::ConfigOptions;
use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::file_format::csv::CsvSink;
use datafusion::datasource::file_format::json::JsonSink;
use datafusion::datasource::file_format::parquet::ParquetSink;
use datafusion::datasource::physical_plan::FileSink;
use datafusion::datasource::sink::{DataSink, DataSinkExec};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::metrics::MetricsSet;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties, SendableRecordBatchStream,
    execute_input_stream,
};
use firesteel_operators::one_input;
use futures::stream;
use std::fmt;
use std::sync::Arc;

/// Writes what its input would, each row into the directory of its partition.
#[derive(Debug)]
pub struct WritePartitionsExec {
    input: Arc<dyn ExecutionPlan>,
}

impl WritePartitionsExec {
    /// `input` is a [`DataSinkExec`] for files, or stands above one.
    pub fn new(input: Arc<dyn ExecutionPlan>) -> Self {
        Self { input }
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self::new(input))
    }
}

/// The sink, if it writes files.
pub fn files(sink: &dyn DataSink) -> Option<&dyn FileSink> {
    let parquet = sink.downcast_ref::<ParquetSink>().map(|sink| sink as &dyn FileSink);
    let csv = || sink.downcast_ref::<CsvSink>().map(|sink| sink as &dyn FileSink);
    let json = || sink.downcast_ref::<JsonSink>().map(|sink| sink as &dyn FileSink);
    parquet.or_else(csv).or_else(json)
}

fn writes_partitions(plan: &Arc<dyn ExecutionPlan>) -> bool {
    let files = plan.downcast_ref::<DataSinkExec>().and_then(|write| files(write.sink()));
    files.is_some_and(|files| !files.config().table_partition_cols.is_empty())
}

/// The operator that writes, under those that only carry something for it.
fn writer(plan: &Arc<dyn ExecutionPlan>) -> Option<&Arc<dyn ExecutionPlan>> {
    match plan.is::<DataSinkExec>() {
        true => Some(plan),
        false => match plan.children().as_slice() {
            [input] => writer(input),
            _ => None,
        },
    }
}

impl DisplayAs for WritePartitionsExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "WritePartitionsExec")
    }
}

impl ExecutionPlan for WritePartitionsExec {
    one_input!("WritePartitionsExec");

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let plan = writer(&self.input).cloned();
        let Some(plan) = plan.filter(|_| partition == 0) else {
            return internal_err!("WritePartitionsExec has no partition {partition} that writes");
        };
        let schema = self.schema();
        let counted = Arc::clone(&schema);
        let count = async move {
            let Some(sink) = plan.downcast_ref::<DataSinkExec>() else {
                return internal_err!("{} writes nothing", plan.name());
            };
            let (input, columns) = (Arc::clone(sink.input()), Arc::clone(sink.sink().schema()));
            let rows = execute_input_stream(input, columns, 0, Arc::clone(&context))?;
            let Some(files) = files(sink.sink()) else { return internal_err!("{sink:?} writes no files") };
            let count = spread::write(files, rows, &context).await?;
            Ok(RecordBatch::try_new(counted, vec![Arc::new(UInt64Array::from(vec![count]))])?)
        };
        Ok(Box::pin(RecordBatchStreamAdapter::new(schema, stream::once(count))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        None
    }
}

/// Puts a [`WritePartitionsExec`] above every operator that writes partitions.
#[derive(Debug)]
pub struct WritePartitions;

impl PhysicalOptimizerRule for WritePartitions {
    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        _config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let plan = plan.transform_up(|node| match writes_partitions(&node) {
            true => Ok(Transformed::yes(Arc::new(WritePartitionsExec::new(node)) as Arc<dyn ExecutionPlan>)),
            false => Ok(Transformed::no(node)),
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "write_partitions"
    }

    fn schema_check(&self) -> bool {
        true
    }
}
