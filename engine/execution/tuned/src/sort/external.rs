//! A stable external merge sort.

use super::order::Sorter;
use crate::fallback::{self, Batches};
use crate::gather::gather;
use crate::spill::{Budget, Gathered, Spilled, Spills};
use arrow::array::{Int64Array, RecordBatch, UInt32Array};
use arrow::compute::{SortOptions, concat, concat_batches};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use datafusion::common::utils::memory::get_record_batch_memory_size;
use datafusion::error::Result;
use datafusion::execution::memory_pool::MemoryConsumer;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{LexOrdering, PhysicalSortExpr};
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, Time};
use datafusion::physical_plan::sorts::streaming_merge::StreamingMergeBuilder;
use firesteel_operators::TimeSlices;
use firesteel_operators::batches::rows_per_batch;
use firesteel_operators::copies::compact;
use futures::{StreamExt, stream};
use std::sync::Arc;

/// How many runs are merged at once.
const FAN_IN_MIN: usize = 4;
const FAN_IN_MAX: usize = 128;
/// Each run has an open file.
const RUNS_MAX: usize = 2 * FAN_IN_MAX;
/// A merge holds two batches of each run, and their keys.
const BATCHES_PER_RUN: usize = 3;
const ROW_NUMBER: &str = "firesteel:row_number";

pub struct ExternalSort {
    pub schema: SchemaRef,
    pub keys: LexOrdering,
    /// No run needs more rows.
    pub fetch: Option<usize>,
    pub spills: Spills,
    pub compute: Time,
}

impl ExternalSort {
    pub async fn sorted(self, mut input: Batches) -> Result<Batches> {
        let mut runs = Vec::new();
        let mut has_ended = false;
        while !has_ended {
            let mut rows = Gathered::new(&self.spills, Sorter::ROW_BYTES);
            has_ended = rows.fill(&mut input).await?;

            let run = self.in_memory(rows).await?;
            if has_ended && runs.is_empty() {
                return Ok(run);
            }
            runs.push(self.spills.write_all(Arc::clone(&self.schema), run).await?);
            if runs.len() == RUNS_MAX {
                runs = self.merge_pass(runs).await?;
            }
        }
        drop(input);

        loop {
            if let (fan_in, budget) = self.reserve_merge(&runs)
                && fan_in == runs.len()
            {
                return Ok(fallback::holding(self.merged(runs)?, budget));
            }
            runs = self.merge_pass(runs).await?;
        }
    }

    /// How many of the first runs can be merged.
    fn reserve_merge(&self, runs: &[Spilled]) -> (usize, Budget) {
        let budget = self.spills.budget();
        let mut bytes = 0;
        for (count, run) in runs.iter().enumerate() {
            bytes += BATCHES_PER_RUN * run.batch_bytes_max;
            // The first few go uncounted if need be, rather than starve the operators above.
            if count == FAN_IN_MAX || !budget.try_resize(bytes) && count >= FAN_IN_MIN {
                return (count, budget);
            }
        }
        (runs.len(), budget)
    }

    async fn merge_pass(&self, mut runs: Vec<Spilled>) -> Result<Vec<Spilled>> {
        let mut longer = Vec::new();
        while runs.len() > 1 {
            let (fan_in, _budget) = self.reserve_merge(&runs);
            let merged = self.merged(runs.drain(..fan_in).collect())?;
            longer.push(self.spills.write_all(Arc::clone(&self.schema), merged).await?);
        }
        longer.extend(runs);
        Ok(longer)
    }

    fn merged(&self, runs: Vec<Spilled>) -> Result<Batches> {
        let row_bytes = runs.iter().map(|run| run.row_bytes_max).max().unwrap_or(0);
        let batch_size = rows_per_batch(row_bytes, self.spills.batch_size());
        let context = fallback::prepaid(&self.spills.context, batch_size);

        let mut merged = StreamingMergeBuilder::new()
            .with_streams(
                runs.iter().map(|run| fallback::with_schema(Arc::clone(&self.schema), run.read())).collect(),
            )
            .with_schema(Arc::clone(&self.schema))
            .with_expressions(&self.keys)
            .with_metrics(BaselineMetrics::new(&ExecutionPlanMetricsSet::new(), 0))
            .with_batch_size(batch_size)
            .with_reservation(MemoryConsumer::new("Merge").register(context.memory_pool()))
            .with_round_robin_tie_breaker(false)
            .build()?
            .map(|batch| compact(&batch?));

        let compute = self.compute.clone();
        Ok(stream::poll_fn(move |context| {
            let _timer = compute.timer();
            merged.poll_next_unpin(context)
        })
        .boxed())
    }

    async fn in_memory(&self, rows: Gathered) -> Result<Batches> {
        let mut order = self.order_of(&rows.batches).await?;
        order.truncate(self.fetch.unwrap_or(usize::MAX));
        if order.len() == rows.rows && order.is_sorted() {
            return Ok(rows.into_stream());
        }

        let batch_size = rows_per_batch(rows.row_bytes(), self.spills.batch_size());
        let all = concat_batches(&self.schema, &rows.batches)?;
        rows.budget.reservation.resize(get_record_batch_memory_size(&all) + size_of_val(&order[..]));

        let order = UInt32Array::from(order);
        let compute = self.compute.clone();
        let batches = (0..order.len()).step_by(batch_size).map(move |first| {
            let _timer = compute.timer();
            let picked = order.slice(first, batch_size.min(order.len() - first));
            let columns =
                all.columns().iter().map(|column| gather(column, &picked)).collect::<Result<_>>()?;
            // Views would give each batch the text of all.
            compact(&RecordBatch::try_new(all.schema(), columns)?)
        });
        Ok(fallback::holding(stream::iter(batches).boxed(), rows.budget))
    }

    async fn order_of(&self, batches: &[RecordBatch]) -> Result<Vec<u32>> {
        if batches.is_empty() {
            return Ok(Vec::new());
        }

        let mut slices = TimeSlices::default();
        let mut keys = Vec::new();
        for PhysicalSortExpr { expr, options } in &self.keys {
            let mut parts = Vec::new();
            for batch in batches {
                slices.yield_if_due().await;
                parts.push(expr.evaluate(batch)?.into_array(batch.num_rows())?);
            }
            keys.push((concat(&parts.iter().map(AsRef::as_ref).collect::<Vec<_>>())?, *options));
        }

        let mut sorter = Sorter::new(&keys, keys[0].0.len() as u32)?;
        loop {
            slices.yield_if_due().await;
            let _timer = self.compute.timer();
            if let Some(order) = sorter.step() {
                return Ok(order);
            }
        }
    }
}

pub fn with_row_number(schema: &Schema) -> SchemaRef {
    let number = Arc::new(Field::new(ROW_NUMBER, DataType::Int64, false));
    let fields: Vec<_> = schema.fields().iter().cloned().chain([number]).collect();
    Arc::new(Schema::new_with_metadata(fields, schema.metadata().clone()))
}

/// Adds each row's number as a last column.
pub fn numbered(batches: Batches, schema: &Schema) -> Batches {
    let schema = with_row_number(schema);
    let mut count = 0;
    let with_numbers = move |batch: Result<RecordBatch>| {
        let (_, mut columns, rows) = batch?.into_parts();
        columns.push(Arc::new(Int64Array::from_iter_values(count..count + rows as i64)));
        count += rows as i64;
        Ok(RecordBatch::try_new(Arc::clone(&schema), columns)?)
    };
    batches.map(with_numbers).boxed()
}

/// Sorts [`numbered`] rows by their numbers, and drops these. `schema` is that of the result.
pub fn by_row_number(batches: Batches, schema: &Schema, descending: bool, spills: &Spills) -> Batches {
    let columns = Vec::from_iter(0..schema.fields().len());
    let number = Arc::new(Column::new(ROW_NUMBER, columns.len()));
    let sort = ExternalSort {
        schema: with_row_number(schema),
        keys: [PhysicalSortExpr::new(number, SortOptions::new(descending, false))].into(),
        fetch: None,
        spills: spills.clone(),
        compute: Time::new(),
    };
    fallback::deferred(sort.sorted(batches)).map(move |batch| Ok(batch?.project(&columns)?)).boxed()
}
