//! Sorts as many rows at once as fit into memory. DataFusion sorts each batch and merges them, which takes three times as long.

mod external;
mod order;
mod top_k;

pub(crate) use external::{by_row_number, numbered, with_row_number};
pub(crate) use order::leading_words;
pub(crate) use top_k::TopK;

use crate::fallback;
use crate::spill::Spills;
use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::LexOrdering;
use datafusion::physical_plan::limit::LimitStream;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties,
};
use external::ExternalSort;
use firesteel_operators::{in_time_slices, one_input};
use futures::StreamExt;
use std::fmt;
use std::sync::Arc;

/// DataFusion's top-k cannot spill.
const TOP_K_MAX: usize = 200_000;

#[derive(Clone)]
pub struct WordSortExec {
    input: Arc<dyn ExecutionPlan>,
    keys: LexOrdering,
    fetch: Option<usize>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

impl WordSortExec {
    /// `None` for a small top-k, for rows that are sorted already, and for dictionaries, whose codes may overflow when they are joined.
    pub fn replacing(planned: &SortExec) -> Option<Self> {
        Self::with_any_fetch(planned).filter(|sort| sort.fetch.is_none_or(|rows| rows > TOP_K_MAX))
    }

    fn with_any_fetch(planned: &SortExec) -> Option<Self> {
        let (input, keys) = (planned.input(), planned.expr().clone());
        let fits = !input.equivalence_properties().ordering_satisfy(keys.clone()).ok()?
            && !input.schema().fields().is_empty()
            && !input
                .schema()
                .flattened_fields()
                .iter()
                .any(|field| matches!(field.data_type(), DataType::Dictionary(..)));
        fits.then(|| Self {
            input: Arc::clone(input),
            keys,
            fetch: planned.fetch(),
            properties: Arc::clone(planned.properties()),
            metrics: ExecutionPlanMetricsSet::new(),
        })
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input, metrics: ExecutionPlanMetricsSet::new(), ..self.clone() })
    }
}

impl fmt::Debug for WordSortExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl DisplayAs for WordSortExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl ExecutionPlan for WordSortExec {
    // The driver knows it by the name of the operator that it has planned.
    one_input!("SortExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let input = self.input.execute(partition, Arc::clone(&context))?;
        let metrics = BaselineMetrics::new(&self.metrics, partition);
        let sort = ExternalSort {
            schema: self.schema(),
            keys: self.keys.clone(),
            fetch: self.fetch,
            spills: Spills::new("Sort", partition, &context, &self.metrics),
            compute: metrics.elapsed_compute().clone(),
        };

        let sorted = fallback::with_schema(self.schema(), fallback::deferred(sort.sorted(input.boxed())));
        Ok(in_time_slices(Box::pin(LimitStream::new(sorted, 0, self.fetch, metrics))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
