//! How stand-ins hold rows: in the memory that the pool grants, and in spill files beyond that.

mod buckets;
mod file;
mod memory;
mod must_fit;

pub use buckets::{buckets_of, into_buckets};
pub use file::{SpillWriter, Spilled};
pub use memory::{Budget, Gathered};
pub use must_fit::{SingleGroup, must_fit, one_group_of};

use crate::fallback::Batches;
use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, Gauge, MetricBuilder, SpillMetrics};
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt, stream};
use std::sync::Arc;

/// The memory and the disk of one partition of an operator.
#[derive(Clone)]
pub struct Spills {
    name: String,
    pub context: Arc<TaskContext>,
    metrics: SpillMetrics,
    peak: Gauge,
}

impl Spills {
    pub fn new(
        operator: &str,
        partition: usize,
        context: &Arc<TaskContext>,
        metrics: &ExecutionPlanMetricsSet,
    ) -> Self {
        Self {
            name: format!("{operator}[{partition}]"),
            context: Arc::clone(context),
            metrics: SpillMetrics::new(metrics, partition),
            peak: MetricBuilder::new(metrics).gauge(crate::PEAK_MEMORY, partition),
        }
    }

    pub fn batch_size(&self) -> usize {
        self.context.session_config().batch_size()
    }

    pub fn budget(&self) -> Budget {
        Budget::new(&self.name, &self.context, self.peak.clone())
    }

    pub fn writer(&self, schema: SchemaRef) -> SpillWriter {
        SpillWriter::new(self.clone(), schema)
    }

    /// As many rows at a time as fit, with so many bytes besides each.
    pub fn blocks(&self, input: Batches, row_overhead: usize) -> BoxStream<'static, Result<Gathered>> {
        let next = move |(mut input, spills): (Batches, Self)| async move {
            let mut rows = Gathered::new(&spills, row_overhead);
            rows.fill(&mut input).await?;
            Ok((rows.rows > 0).then_some((rows, (input, spills))))
        };
        stream::try_unfold((input.fuse().boxed(), self.clone()), next).boxed()
    }

    pub async fn write_all(&self, schema: SchemaRef, mut batches: Batches) -> Result<Spilled> {
        let mut writer = self.writer(schema);
        while let Some(batch) = batches.try_next().await? {
            writer.push(batch)?;
        }
        writer.finish()
    }
}

/// Collects rows that are read several times. The first stay in memory, as many as fit.
pub struct SpillBuffer {
    first: Gathered,
    rest: SpillWriter,
    pub is_spilling: bool,
    pub rows: usize,
}

impl SpillBuffer {
    pub fn new(spills: &Spills, schema: SchemaRef) -> Self {
        Self { first: Gathered::new(spills, 0), rest: spills.writer(schema), is_spilling: false, rows: 0 }
    }

    pub fn push(&mut self, batch: RecordBatch) -> Result<()> {
        self.rows += batch.num_rows();
        if self.is_spilling {
            return self.rest.push(batch);
        }
        self.is_spilling = !self.first.push(batch)?;
        Ok(())
    }

    pub fn bytes_in_memory(&self) -> usize {
        self.first.used_bytes
    }

    pub fn finish(self) -> Result<Buffered> {
        Ok(Buffered { first: Arc::new(self.first), rest: self.rest.finish()?, rows: self.rows })
    }
}

#[derive(Clone)]
pub struct Buffered {
    first: Arc<Gathered>,
    rest: Spilled,
    pub rows: usize,
}

impl Buffered {
    pub fn spilled_bytes(&self) -> usize {
        self.rest.bytes
    }

    /// In their order. No batch is empty.
    pub fn read(&self) -> Batches {
        let first = Arc::clone(&self.first);
        let in_memory = stream::iter(0..first.batches.len()).map(move |at| Ok(first.batches[at].clone()));
        in_memory.chain(self.rest.read()).boxed()
    }
}
