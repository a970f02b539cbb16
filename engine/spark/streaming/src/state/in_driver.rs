//! An operator's batch on the query's own thread. Executors compute only its input.

use super::files::carried;
use super::jobs::{collect_up_to, hashed_inputs};
use super::operator::{Collected, OperatorBatch, OperatorState};
use crate::batch::{failed, typed_rows, with_schema};
use arrow::compute::concat_batches;
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use datafusion::common::resources_err;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlanBuilder};
use firesteel_operators::batches::used_bytes;
use firesteel_sources::files::checksums::Checksums;
use firesteel_spark_session::errors::internal;
use firesteel_spark_tree::Condition;
use firesteel_state::{Changes, Emit, HashRanges, RangeTask, Sizes, SortedInput, schema_of};
use std::io::Seek;
use std::sync::Arc;

pub struct InDriver<'a> {
    batch: &'a OperatorBatch<'a>,
    state: &'a OperatorState,
}

impl<'a> InDriver<'a> {
    pub fn new(batch: &'a OperatorBatch<'a>, state: &'a OperatorState) -> Self {
        Self { batch, state }
    }

    /// `None` if the input, the state that it touches or the output is too large.
    pub fn run_unsorted(&self, output_max: u64) -> Result<Option<Collected>, Condition> {
        let OperatorBatch { cx, inputs, limits, .. } = self.batch;
        let mut batches = Vec::new();
        for (number, input) in inputs.iter().enumerate() {
            let query = cx.query(input.in_order(&cx.functions.conf)?);
            let Some(rows) = collect_up_to(cx, query, limits.driver_bytes)? else { return Ok(None) };
            batches.extend(rows.into_iter().map(|rows| (number, rows)));
        }

        // Old versions of entries count while they are read.
        self.run(4 * limits.driver_bytes as usize, output_max, |task, emit| task.run_unsorted(&batches, emit))
    }

    /// Only the output has to fit in memory.
    pub fn run_sorted(&self) -> Result<Collected, Condition> {
        let cx = self.batch.cx;
        let (plan, layout) = hashed_inputs(self.batch, HashRanges(1), None)?;
        let columns = plan.schema().columns();
        let keys = layout.sort_keys().into_iter().map(|(index, options)| {
            Expr::Column(columns[index].clone()).sort(!options.descending, options.nulls_first)
        });
        let sorted =
            LogicalPlanBuilder::from(plan).sort(keys).and_then(LogicalPlanBuilder::build).map_err(failed)?;

        // A Python function is a query of its own, which a result that nobody reads would hold up.
        let (schema, rows) = typed_rows(cx, cx.query(sorted))?;
        let mut spill = tempfile::tempfile_in(&self.state.files.scratch).map_err(failed)?;
        let checksums = Checksums::default();
        let mut writer = StreamWriter::try_new_buffered(checksums.writer(&spill), &schema).map_err(failed)?;
        for rows in rows {
            writer.write(&rows?).map_err(failed)?;
        }
        writer.finish().and_then(|()| writer.flush()).map_err(failed)?;
        drop(writer);
        spill.rewind().map_err(failed)?;

        let rows = StreamReader::try_new(checksums.reader(spill), None).map_err(failed)?;
        let mut input =
            SortedInput::new(&layout, rows.map(|rows| Ok(cx.wait(async { rows }).map_err(carried)??)));
        let collected = self.run(4 * Sizes::default().slice, u64::MAX, |task, emit| {
            task.run_sorted(HashRanges::ALL, &mut input, emit).map(Some)
        })?;
        collected.ok_or_else(|| internal("a sorted batch was too large"))
    }

    fn run(
        &self,
        slice: usize,
        output_max: u64,
        run: impl FnOnce(RangeTask<'_>, Emit<'_>) -> Result<Option<Changes>>,
    ) -> Result<Option<Collected>, Condition> {
        let OperatorBatch { operator, epoch, .. } = *self.batch;
        let sizes = Sizes { slice, ..Sizes::default() };
        let task =
            RangeTask::new(operator, &self.state.stores, &self.state.files, epoch, sizes).map_err(failed)?;

        let schema = Arc::new(schema_of(&operator.output_types()));
        let mut output = Vec::new();
        let mut bytes = 0;
        let changes = run(task, &mut |rows| {
            bytes += used_bytes(&rows) as u64;
            output.push(with_schema(&rows, &schema)?);
            if bytes > output_max { resources_err!("the output is too large for the driver") } else { Ok(()) }
        });
        if bytes > output_max {
            return Ok(None);
        }

        let Some(changes) = changes.map_err(failed)? else { return Ok(None) };
        Ok(Some(Collected {
            rows: concat_batches(&schema, &output).map_err(failed)?,
            changes: vec![changes],
        }))
    }
}
