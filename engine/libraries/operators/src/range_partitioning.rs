//! Range partitioning: a column with the number of each row's range, by which an ordinary shuffle then deals the rows.
//! `datafusion-distributed` has no range exchange, and files and `spark_partition_id()` need the number anyway.
//!
//! The driver samples the input before the query runs, and sets the bounds once, for all tasks and retries. Any bounds give the
//! right order; the sample only makes the ranges even.

use crate::planner::{properties_with, step_as};
use crate::{PlansItself, one_input};
use datafusion::arrow::array::{AsArray, Int32Array, RecordBatch};
use datafusion::arrow::compute::SortOptions;
use datafusion::arrow::datatypes::{DataType, Field, FieldRef, Int64Type};
use datafusion::arrow::row::{RowConverter, Rows, SortField};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder, ident};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use futures::StreamExt;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, OnceLock};

const SAMPLE_ROWS_PER_RANGE: usize = 20;
const SAMPLE_ROWS_MIN: usize = 4000;
const SAMPLE_ROWS_MAX: usize = 100_000;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RangeKey {
    pub column: String,
    pub descending: bool,
    pub nulls_first: bool,
}

/// As many ranges as the rows are worth, within limits.
#[derive(Debug, Clone, Copy)]
pub struct RangeCount {
    pub least: usize,
    pub most: usize,
    pub rows_per_range: usize,
}

impl RangeCount {
    pub fn exactly(count: usize) -> Self {
        Self { least: count, most: count, rows_per_range: usize::MAX }
    }
}

/// The greatest key of each range but the last, in Arrow's row format.
type Bounds = Vec<Vec<u8>>;

#[derive(Debug)]
pub struct RangePartitioning {
    column: String,
    keys: Vec<RangeKey>,
    hash: String,
    count: RangeCount,
    bounds: OnceLock<Bounds>,
}

impl RangePartitioning {
    /// `hash` is a BIGINT of the input. The rows with its least values are the sample, which so is the same for each action.
    pub fn new(column: String, keys: Vec<RangeKey>, hash: String, count: RangeCount) -> Self {
        Self { column, keys, hash, count, bounds: OnceLock::new() }
    }

    /// The step, and its input, if it has no bounds yet.
    pub fn unsampled(plan: &LogicalPlan) -> Option<(&Self, &LogicalPlan)> {
        let step: &Self = step_as(plan)?;
        step.bounds.get().is_none().then_some((step, plan.inputs().pop()?))
    }

    fn sample_rows(&self) -> usize {
        self.count.most.saturating_mul(SAMPLE_ROWS_PER_RANGE).clamp(SAMPLE_ROWS_MIN, SAMPLE_ROWS_MAX)
    }

    pub fn sample_of(&self, input: &LogicalPlan) -> Result<LogicalPlan> {
        let columns = BTreeSet::from_iter(self.reads()).into_iter().map(ident);
        LogicalPlanBuilder::from(input.clone())
            .project(columns)?
            .sort([ident(&self.hash).sort(true, true)])?
            .limit(0, Some(self.sample_rows()))?
            .build()
    }

    pub fn set_bounds(&self, sample: &[RecordBatch]) -> Result<()> {
        let mut keys = Vec::new();
        let mut greatest_hash = i64::MIN;
        for batch in sample {
            keys.extend(encoded_keys(&self.keys, batch)?.iter().map(|key| key.data().to_vec()));
            let hashes = batch.column(batch.schema_ref().index_of(&self.hash)?).as_primitive::<Int64Type>();
            greatest_hash = hashes.values().iter().copied().fold(greatest_hash, i64::max);
        }
        keys.sort_unstable();

        let sampled_share = match keys.len() < self.sample_rows() {
            true => 1.0,
            false => greatest_hash.abs_diff(i64::MIN) as f64 / u64::MAX as f64,
        };
        let rows = (keys.len() as f64 / sampled_share) as usize;
        let count = (rows / self.count.rows_per_range.max(1)).max(self.count.least).min(self.count.most);

        let bound = |range: usize| Some(keys[range * keys.len().checked_sub(1)? / count].clone());
        self.bounds.get_or_init(|| (1..count).filter_map(bound).collect());
        Ok(())
    }
}

/// In Arrow's row format, whose bytes have the order of the keys.
pub fn encoded_keys(keys: &[RangeKey], batch: &RecordBatch) -> Result<Rows> {
    let mut fields = Vec::new();
    let mut columns = Vec::new();
    for key in keys {
        let column = batch.column(batch.schema_ref().index_of(&key.column)?);
        fields.push(SortField::new_with_options(
            column.data_type().clone(),
            SortOptions::new(key.descending, key.nulls_first),
        ));
        columns.push(Arc::clone(column));
    }
    Ok(RowConverter::new(fields)?.convert_columns(&columns)?)
}

fn number_field(name: &str) -> Vec<FieldRef> {
    vec![Arc::new(Field::new(name, DataType::Int32, false))]
}

impl PlansItself for RangePartitioning {
    fn name(&self) -> &str {
        "RangePartitioning"
    }

    fn reads(&self) -> Vec<String> {
        self.keys.iter().map(|key| &key.column).chain([&self.hash]).cloned().collect()
    }

    fn makes(&self) -> Vec<FieldRef> {
        number_field(&self.column)
    }

    fn lets_limit_pass(&self) -> bool {
        false
    }

    fn is_needless_unread(&self) -> bool {
        true
    }

    /// `EXPLAIN` takes no sample.
    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        let bounds = self.bounds.get().cloned().unwrap_or_default();
        Ok(Arc::new(RangeNumberExec::new(
            input,
            RangeNumbers { column: self.column.clone(), keys: self.keys.clone(), bounds },
        )))
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct RangeNumbers {
    column: String,
    keys: Vec<RangeKey>,
    bounds: Bounds,
}

#[derive(Debug)]
pub(crate) struct RangeNumberExec {
    input: Arc<dyn ExecutionPlan>,
    pub how: RangeNumbers,
    properties: Arc<PlanProperties>,
}

impl RangeNumberExec {
    pub fn new(input: Arc<dyn ExecutionPlan>, how: RangeNumbers) -> Self {
        Self { properties: properties_with(&input, number_field(&how.column)), input, how }
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self::new(input, self.how.clone()))
    }
}

impl DisplayAs for RangeNumberExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RangeNumberExec: {}", self.how.column)
    }
}

impl ExecutionPlan for RangeNumberExec {
    one_input!("RangeNumberExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let RangeNumbers { keys, bounds, .. } = self.how.clone();
        let schema = self.schema();
        let rows = self.input.execute(partition, context)?.map(move |batch| {
            let batch = batch?;
            let keys = encoded_keys(&keys, &batch)?;
            let numbers =
                keys.iter().map(|key| bounds.partition_point(|bound| bound.as_slice() < key.data()) as i32);

            let (_, mut columns, _) = batch.into_parts();
            columns.push(Arc::new(Int32Array::from_iter_values(numbers)));
            Ok(RecordBatch::try_new(Arc::clone(&schema), columns)?)
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), rows)))
    }
}
