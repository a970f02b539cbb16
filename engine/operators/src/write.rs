//! The operator that writes.

use crate::{among_tasks, one_input};
use async_trait::async_trait;
use datafusion::arrow::array::UInt64Array;
use datafusion::arrow::compute::SortOptions;
use datafusion::arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use datafusion::arrow::record_batch::RecordBatch;
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::object_store::path::Path;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{
    EquivalenceProperties, LexOrdering, OrderingRequirements, PhysicalExpr, PhysicalSortExpr,
};
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, Distribution, ExecutionPlan, ExecutionPlanProperties,
    InputDistributionRequirements, Partitioning, PlanProperties,
};
use futures::stream;
use std::any::Any;
use std::fmt;
use std::sync::Arc;

/// Writes one partition of a result.
#[async_trait]
pub trait Writer: fmt::Debug + Send + Sync + Any {
    /// `number` is the partition's among all of all tasks; the first is always there. Returns how many rows were written.
    async fn write(
        &self,
        place: &Place,
        number: usize,
        rows: SendableRecordBatchStream,
        context: &Arc<TaskContext>,
    ) -> Result<u64>;
}

/// A directory in a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    pub store: ObjectStoreUrl,
    pub directory: Path,
}

/// How rows have to reach the writers. Numbers are places of columns.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Arrangement {
    pub spread: Spread,
    /// Within each partition.
    pub order: Vec<(usize, SortOptions)>,
    /// An INT that says which file a row belongs in. Without it each partition has one.
    pub file: Option<usize>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub enum Spread {
    #[default]
    Any,
    One,
    /// Rows with equal values here meet in one partition.
    By(Vec<usize>),
}

/// Writes its input, and gives one row for each partition: the number of rows written.
#[derive(Debug)]
pub struct WriteExec {
    input: Arc<dyn ExecutionPlan>,
    place: Place,
    writer: Arc<dyn Writer>,
    arrangement: Arrangement,
    properties: Arc<PlanProperties>,
}

impl WriteExec {
    pub fn new(
        input: Arc<dyn ExecutionPlan>,
        place: Place,
        writer: Arc<dyn Writer>,
        arrangement: Arrangement,
    ) -> Self {
        let partitions = Partitioning::UnknownPartitioning(input.output_partitioning().partition_count());
        let properties = PlanProperties::new(
            EquivalenceProperties::new(count_schema()),
            partitions,
            EmissionType::Final,
            Boundedness::Bounded,
        );
        Self { input, place, writer, arrangement, properties: Arc::new(properties) }
    }

    pub fn place(&self) -> &Place {
        &self.place
    }

    pub fn writer(&self) -> &dyn Writer {
        self.writer.as_ref()
    }

    /// The same into another directory of the store.
    #[must_use]
    pub fn into_directory(&self, directory: Path) -> Self {
        let place = Place { store: self.place.store.clone(), directory };
        Self::new(Arc::clone(&self.input), place, Arc::clone(&self.writer), self.arrangement.clone())
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self::new(input, self.place.clone(), Arc::clone(&self.writer), self.arrangement.clone()))
    }

    fn column(&self, at: usize) -> Arc<dyn PhysicalExpr> {
        Arc::new(Column::new(self.input.schema().field(at).name(), at))
    }
}

fn count_schema() -> SchemaRef {
    Arc::new(Schema::new(vec![Field::new("count", DataType::UInt64, false)]))
}

impl DisplayAs for WriteExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "WriteExec: /{}", self.place.directory)
    }
}

impl ExecutionPlan for WriteExec {
    one_input!("WriteExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn required_input_ordering(&self) -> Vec<Option<OrderingRequirements>> {
        let keys =
            self.arrangement.order.iter().map(|(at, how)| PhysicalSortExpr::new(self.column(*at), *how));
        vec![LexOrdering::new(keys).map(OrderingRequirements::from)]
    }

    fn input_distribution_requirements(&self) -> InputDistributionRequirements {
        InputDistributionRequirements::new(vec![match &self.arrangement.spread {
            Spread::Any => Distribution::UnspecifiedDistribution,
            Spread::One => Distribution::SinglePartition,
            Spread::By(keys) => {
                Distribution::KeyPartitioned(keys.iter().map(|at| self.column(*at)).collect())
            }
        }])
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let partitions = self.input.output_partitioning().partition_count();
        if partition >= partitions {
            return exec_err!("WriteExec has no partition {partition}");
        }
        let (number, _) = among_tasks(partition, partitions, &context);
        let rows = self.input.execute(partition, Arc::clone(&context))?;
        let (place, writer) = (self.place.clone(), Arc::clone(&self.writer));
        let count = async move {
            let count = writer.write(&place, number, rows, &context).await?;
            Ok(RecordBatch::try_new(count_schema(), vec![Arc::new(UInt64Array::from(vec![count]))])?)
        };
        Ok(Box::pin(RecordBatchStreamAdapter::new(count_schema(), stream::once(count))))
    }
}
