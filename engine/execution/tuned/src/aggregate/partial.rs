//! The first half of a grouping. It may hand on a group several times, since the second half merges them. So it never spills, and does
//! no more than pays: it looks keys up, or only joins neighbours with equal keys, or hands each row on.

use super::Work;
use super::groups::Groups;
use crate::fallback::Batches;
use arrow::array::{ArrayRef, AsArray, RecordBatch};
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet};
use futures::{StreamExt, stream};
use std::collections::VecDeque;
use std::sync::Arc;

/// The trial goes on while there seem to be no more than so many distinct keys for each of its rows.
const KEYS_PER_TRIAL_ROW: f64 = 10.0;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Effort {
    LookUp,
    /// Files are often sorted by a key without saying so.
    Neighbours,
    Nothing,
}

/// What has come since the groups were last handed on.
#[derive(Default)]
struct Seen {
    rows: usize,
    /// Stretches of equal keys.
    runs: usize,
}

impl Seen {
    /// How many distinct keys the input has, if they come in random order: of `n` draws among `d` keys, some `n² / 2d` are repeats.
    fn distinct_keys(&self, groups: usize) -> f64 {
        (self.runs as f64).powi(2) / (2 * self.runs.saturating_sub(groups)) as f64
    }
}

impl Effort {
    /// Each step has to leave no more than the part `worth` of what the cheaper one would.
    fn after(self, seen: &Seen, groups: usize, worth: f64) -> Self {
        let pays = |left: usize, without: usize| left as f64 <= worth * without as f64;
        match self {
            Self::LookUp if pays(groups, seen.runs) => Self::LookUp,
            Self::LookUp | Self::Neighbours if pays(seen.runs, seen.rows) => Self::Neighbours,
            _ => Self::Nothing,
        }
    }
}

pub struct Grouping {
    work: Arc<Work>,
    /// `None` once it has ended.
    input: Option<SendableRecordBatchStream>,
    groups: Groups,
    /// The group of each row of the batch.
    numbers: Vec<usize>,
    effort: Effort,
    seen: Seen,
    /// The rows before the effort is questioned, and what it has to be worth.
    trial: (usize, f64),
    ready: VecDeque<RecordBatch>,
    batch_rows: usize,
    memory: MemoryReservation,
    metrics: BaselineMetrics,
}

impl Grouping {
    pub fn start(
        work: Arc<Work>,
        input: SendableRecordBatchStream,
        context: &TaskContext,
        metrics: &ExecutionPlanMetricsSet,
        partition: usize,
    ) -> Result<Batches> {
        let options = &context.session_config().options().execution;
        let consumer = MemoryConsumer::new(format!("PartialAggregate[{partition}]")).with_can_spill(true);
        let grouping = Self {
            input: Some(input),
            groups: Groups::new(&work, context.session_config().batch_size())?,
            numbers: Vec::new(),
            effort: Effort::LookUp,
            seen: Seen::default(),
            trial: (
                options.skip_partial_aggregation_probe_rows_threshold,
                options.skip_partial_aggregation_probe_ratio_threshold,
            ),
            ready: VecDeque::new(),
            batch_rows: context.session_config().batch_size(),
            memory: consumer.register(context.memory_pool()),
            metrics: BaselineMetrics::new(metrics, partition),
            work,
        };
        let next = |mut this: Box<Self>| async { Ok(this.next().await?.map(|batch| (batch, this))) };
        Ok(stream::try_unfold(Box::new(grouping), next).boxed())
    }

    async fn next(&mut self) -> Result<Option<RecordBatch>> {
        loop {
            if let Some(batch) = self.ready.pop_front() {
                self.metrics.record_output(batch.num_rows());
                return Ok(Some(batch));
            }
            let Some(input) = &mut self.input else { return Ok(None) };
            let (batch, compute) = (input.next().await.transpose()?, self.metrics.elapsed_compute().clone());
            let _timer = compute.timer();
            match batch {
                Some(batch) => self.add(&batch)?,
                None => {
                    self.input = None;
                    self.hand_on()?;
                }
            }
        }
    }

    fn add(&mut self, batch: &RecordBatch) -> Result<()> {
        if batch.num_rows() == 0 {
            return Ok(());
        }
        let work = Arc::clone(&self.work);
        let array = |expr: &PhysicalExprRef| expr.evaluate(batch)?.into_array(batch.num_rows());
        let mut columns = work.keys.iter().map(array).collect::<Result<Vec<_>>>()?;
        if self.effort != Effort::Nothing {
            self.find_groups(&columns)?;
        }
        let count = self.groups.keys.len();
        for (function, accumulator) in work.functions.iter().zip(&mut self.groups.accumulators) {
            let arguments = function.arguments.iter().map(array).collect::<Result<Vec<_>>>()?;
            let filter = function.filter.as_ref().map(array).transpose()?;
            let filter = filter.as_ref().map(|filter| filter.as_boolean());
            match self.effort {
                Effort::Nothing => columns.extend(accumulator.convert_to_state(&arguments, filter)?),
                _ => accumulator.update_batch(&arguments, &self.numbers, filter, count)?,
            }
        }
        if self.effort == Effort::Nothing {
            self.memory.free();
            return self.push(columns);
        }
        let (_, worth) = self.trial;
        let is_full = self.effort == Effort::Neighbours && count >= self.batch_rows;
        let effort = if is_full || self.has_trial_ended() {
            self.effort.after(&self.seen, count, worth)
        } else {
            self.effort
        };
        if std::mem::replace(&mut self.effort, effort) != effort
            || is_full
            || self.memory.try_resize(self.groups.size_when_taken()).is_err()
        {
            self.hand_on()?;
        }
        Ok(())
    }

    /// Many keys take long to repeat. That is not worth waiting for if states are lists, which grow with their rows.
    fn has_trial_ended(&self) -> bool {
        let ((rows, _), keys) = (self.trial, &self.groups.keys);
        let will_pay = keys.are_words()
            && self.effort == Effort::LookUp
            && !self.work.schema.fields().iter().any(|field| field.data_type().is_nested())
            && self.seen.distinct_keys(keys.len()) <= KEYS_PER_TRIAL_ROW * rows as f64;
        self.seen.rows >= rows && !will_pay
    }

    fn find_groups(&mut self, columns: &[ArrayRef]) -> Result<()> {
        if let Some(successor) = self.groups.keys.successor_for(columns)? {
            self.hand_on()?;
            self.groups.keys = successor;
        }
        let (keys, numbers) = (&mut self.groups.keys, &mut self.numbers);
        match self.effort {
            Effort::Neighbours => keys.join_neighbours(columns, numbers)?,
            _ => keys.intern(columns, numbers)?,
        }
        self.seen.rows += numbers.len();
        self.seen.runs += match keys.are_words() {
            true => 1 + numbers.iter().zip(&numbers[1..]).filter(|(one, next)| one != next).count(),
            false => numbers.len(),
        };
        Ok(())
    }

    /// The reservation stays until the next batch: what is ready is as large.
    fn hand_on(&mut self) -> Result<()> {
        self.seen = Seen::default();
        self.ready.extend(self.groups.take_states(&self.work.schema)?);
        Ok(())
    }

    fn push(&mut self, columns: Vec<ArrayRef>) -> Result<()> {
        let all = RecordBatch::try_new(Arc::clone(&self.work.schema), columns)?;
        let firsts = (0..all.num_rows()).step_by(self.batch_rows);
        self.ready.extend(firsts.map(|first| all.slice(first, self.batch_rows.min(all.num_rows() - first))));
        Ok(())
    }
}
