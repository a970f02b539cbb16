//! One partition's probe side into joined rows, in its order.

use super::build::{BuildSide, evaluate};
use crate::fallback::Batches;
use crate::gather::gather;
use crate::keys::MISSING;
use arrow::array::{RecordBatch, RecordBatchOptions, UInt32Array};
use arrow::buffer::BooleanBuffer;
use datafusion::error::Result;
use datafusion::logical_expr::JoinType;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::metrics::{BaselineMetrics, RecordOutput};
use firesteel_operators::batches::{BATCH_BYTES, Coalescer, repeated_row_bytes, rows_per_batch};
use futures::{StreamExt, TryStreamExt, stream};
use std::ops::Range;
use std::sync::Arc;

/// The build side's row beside a probe row without a match.
const NO_ROW: u32 = MISSING as u32;

/// Rows of the build side, and of the probed batch.
type Pairs = (Vec<u32>, Vec<u32>);

pub struct Probe {
    join: Arc<HashJoinExec>,
    keys: Vec<PhysicalExprRef>,
    side: Arc<BuildSide>,
    /// `None` once it has ended.
    input: Option<Batches>,
    batch: RecordBatch,
    /// The batch's rows that are left, the next one last, with what is left of their duplicates.
    pending: Vec<(u32, Range<u32>)>,
    output: Coalescer,
    batch_size: usize,
    /// How many joined rows of the current batch are made at a time.
    batch_rows: usize,
    metrics: BaselineMetrics,
}

impl Probe {
    pub fn start(
        join: Arc<HashJoinExec>,
        side: Arc<BuildSide>,
        input: Batches,
        batch_rows: usize,
        metrics: BaselineMetrics,
    ) -> Batches {
        let probe = Self {
            keys: join.on().iter().map(|(_, key)| Arc::clone(key)).collect(),
            side,
            batch: RecordBatch::new_empty(join.right().schema()),
            input: Some(input),
            pending: Vec::new(),
            output: Coalescer::new(join.schema(), batch_rows, BATCH_BYTES),
            batch_size: batch_rows,
            batch_rows,
            metrics,
            join,
        };
        let next = |mut this: Box<Self>| async { Ok(this.next().await?.map(|batch| (batch, this))) };
        stream::try_unfold(Box::new(probe), next).boxed()
    }

    async fn next(&mut self) -> Result<Option<RecordBatch>> {
        let compute = self.metrics.elapsed_compute().clone();
        loop {
            if let Some(batch) = self.output.next_completed() {
                return Ok(Some(batch.record_output(&self.metrics)));
            }
            let Some(input) = &mut self.input else { return Ok(None) };
            if !self.pending.is_empty() {
                let _timer = compute.timer();
                let pairs = self.pending_pairs();
                self.push(pairs)?;
            } else if let Some(batch) = input.try_next().await? {
                let _timer = compute.timer();
                self.probe(batch)?;
            } else {
                self.input = None;
                self.output.finish()?;
            }
        }
    }

    fn has_build_columns(&self) -> bool {
        matches!(self.join.join_type(), JoinType::Inner | JoinType::Right)
    }

    fn probe(&mut self, batch: RecordBatch) -> Result<()> {
        let groups = self.side.find(&evaluate(&self.keys, &batch)?)?;
        let repeated_bytes = if self.side.duplicates.is_some() { repeated_row_bytes(&batch) } else { 0 };
        self.batch_rows = rows_per_batch(self.side.row_bytes + repeated_bytes, self.batch_size);
        self.batch = batch;

        // The scan below has mostly dropped the rows without a match.
        let is_one_to_one = self.side.duplicates.is_none() && groups.len() <= self.batch_rows;
        if is_one_to_one && *self.join.join_type() != JoinType::RightAnti && !groups.contains(&MISSING) {
            let built = UInt32Array::from_iter_values(groups.iter().map(|group| *group as u32));
            return self.push_rows(&built, None);
        }

        let matched = BooleanBuffer::collect_bool(groups.len(), |row| groups[row] != MISSING);
        let mut rows = Vec::with_capacity(groups.len());
        match self.join.join_type() {
            JoinType::Right => rows.extend(0..groups.len() as u32),
            JoinType::RightAnti => rows.extend((!&matched).set_indices_u32()),
            _ => rows.extend(matched.set_indices_u32()),
        }
        let duplicates = self.side.duplicates.as_ref();
        if !self.has_build_columns() || duplicates.is_none() && rows.len() <= self.batch_rows {
            return self.push((rows.iter().map(|row| groups[*row as usize] as u32).collect(), rows));
        }
        self.pending.extend(rows.into_iter().rev().map(|row| match groups[row as usize] {
            MISSING => (row, 0..0),
            group if let Some(all) = duplicates => (row, all.starts[group]..all.starts[group + 1]),
            group => (row, group as u32..group as u32 + 1),
        }));
        Ok(())
    }

    /// A batch at most, however many matches a row has.
    fn pending_pairs(&mut self) -> Pairs {
        let (mut built, mut probed) = Pairs::default();
        while built.len() < self.batch_rows
            && let Some((row, duplicates)) = self.pending.last_mut()
        {
            built.push(duplicates.next().unwrap_or(NO_ROW));
            probed.push(*row);
            if duplicates.start == duplicates.end {
                self.pending.pop();
            }
        }
        if let Some(duplicates) = &self.side.duplicates {
            built.iter_mut().for_each(|at| *at = *duplicates.rows.get(*at as usize).unwrap_or(&NO_ROW));
        }
        (built, probed)
    }

    fn push(&mut self, (mut built, probed): Pairs) -> Result<()> {
        let count = probed.len();
        let nulls = built
            .contains(&NO_ROW)
            .then(|| BooleanBuffer::collect_bool(count, |at| built[at] != NO_ROW).into());
        built.iter_mut().for_each(|row| *row = if *row == NO_ROW { 0 } else { *row });
        let is_whole = count == self.batch.num_rows() && probed.is_sorted_by(|one, next| one < next);
        let probed = UInt32Array::from(probed);
        self.push_rows(&UInt32Array::new(built.into(), nulls), (!is_whole).then_some(&probed))
    }

    /// Without `probed`, the rows of the build side are for those of the whole batch.
    fn push_rows(&mut self, built: &UInt32Array, probed: Option<&UInt32Array>) -> Result<()> {
        let count = built.len();
        if count == 0 {
            return Ok(());
        }
        let (schema, of_build) =
            (self.join.schema(), if self.has_build_columns() { self.side.columns.len() } else { 0 });
        let column = |at: usize| {
            let at = self.join.projection.as_ref().map_or(at, |projection| projection[at]);
            match (at.checked_sub(of_build), probed) {
                (None, _) => self.side.columns[at].gather(built),
                (Some(at), None) => Ok(Arc::clone(self.batch.column(at))),
                (Some(at), Some(probed)) => gather(self.batch.column(at), probed),
            }
        };
        let columns = (0..schema.fields().len()).map(column).collect::<Result<_>>()?;
        let options = RecordBatchOptions::new().with_row_count(Some(count));
        self.output.push(RecordBatch::try_new_with_options(schema, columns, &options)?)
    }
}
