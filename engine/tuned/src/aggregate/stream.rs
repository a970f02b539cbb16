//! One partition's rows into groups.

use super::Work;
use super::words::Words;
use arrow::array::{ArrayRef, AsArray, RecordBatch};
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::aggregates::group_values::{GroupValues, new_group_values};
use datafusion::physical_plan::aggregates::order::GroupOrdering;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::{StreamExt, stream};
use std::collections::VecDeque;
use std::sync::Arc;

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

enum Keys {
    Words(Words),
    /// For keys that are no few words: long texts, floats, lists.
    Library(Box<dyn GroupValues>),
}

pub struct Grouping {
    work: Arc<Work>,
    /// `None` once it has ended.
    input: Option<SendableRecordBatchStream>,
    keys: Keys,
    accumulators: Vec<Box<dyn GroupsAccumulator>>,
    /// Of each row of the batch.
    groups: Vec<usize>,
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
    ) -> Result<SendableRecordBatchStream> {
        let (schema, options) = (Arc::clone(&work.schema), &context.session_config().options().execution);
        let consumer = MemoryConsumer::new(format!("PartialAggregate[{partition}]")).with_can_spill(true);
        let grouping = Self {
            input: Some(input),
            keys: Words::new(&work.key_schema)
                .map_or_else(|| library(&work), |words| Ok(Keys::Words(words)))?,
            accumulators: accumulators(&work)?,
            groups: Vec::new(),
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
        Ok(Box::pin(RecordBatchStreamAdapter::new(
            schema,
            stream::try_unfold(Box::new(grouping), next).fuse(),
        )))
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

    fn len(&self) -> usize {
        match &self.keys {
            Keys::Words(words) => words.len(),
            Keys::Library(values) => values.len(),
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
        let count = self.len();
        for (function, accumulator) in work.functions.iter().zip(&mut self.accumulators) {
            let arguments = function.arguments.iter().map(array).collect::<Result<Vec<_>>>()?;
            let filter = function.filter.as_ref().map(array).transpose()?;
            let filter = filter.as_ref().map(|filter| filter.as_boolean());
            match self.effort {
                Effort::Nothing => columns.extend(accumulator.convert_to_state(&arguments, filter)?),
                _ => accumulator.update_batch(&arguments, &self.groups, filter, count)?,
            }
        }
        if self.effort == Effort::Nothing {
            self.memory.free();
            return self.push(columns);
        }
        let (rows, worth) = self.trial;
        let is_full = self.effort == Effort::Neighbours && count >= self.batch_rows;
        let effort = if is_full || self.seen.rows >= rows {
            self.effort.after(&self.seen, count, worth)
        } else {
            self.effort
        };
        if std::mem::replace(&mut self.effort, effort) != effort
            || is_full
            || self.memory.try_resize(self.size()).is_err()
        {
            self.hand_on()?;
        }
        Ok(())
    }

    fn find_groups(&mut self, columns: &[ArrayRef]) -> Result<()> {
        if matches!(&self.keys, Keys::Words(words) if !words.has_room_for(columns)) {
            self.hand_on()?;
            let words = Words::with_nulls(&self.work.key_schema).filter(|words| words.has_room_for(columns));
            self.keys = words.map_or_else(|| library(&self.work), |words| Ok(Keys::Words(words)))?;
        }
        match &mut self.keys {
            Keys::Words(words) if self.effort == Effort::Neighbours => {
                words.join_neighbours(columns, &mut self.groups)
            }
            Keys::Words(words) => words.look_up(columns, &mut self.groups),
            Keys::Library(values) => values.intern(columns, &mut self.groups)?,
        }
        let rows = self.groups.len();
        self.seen.rows += rows;
        self.seen.runs += match self.keys {
            Keys::Words(_) => {
                1 + self.groups.iter().zip(&self.groups[1..]).filter(|(one, next)| one != next).count()
            }
            Keys::Library(_) => rows,
        };
        Ok(())
    }

    fn size(&self) -> usize {
        let keys = match &self.keys {
            Keys::Words(words) => words.size(),
            Keys::Library(values) => values.size(),
        };
        keys + self.accumulators.iter().map(|accumulator| accumulator.size()).sum::<usize>()
    }

    /// The reservation stays until the next batch: what is ready is as large.
    fn hand_on(&mut self) -> Result<()> {
        self.seen = Seen::default();
        if self.len() == 0 {
            return Ok(());
        }
        let mut columns = match &mut self.keys {
            Keys::Words(words) => words.take()?,
            Keys::Library(values) => {
                let columns = values.emit(EmitTo::All)?;
                self.keys = library(&self.work)?;
                columns
            }
        };
        for mut accumulator in std::mem::replace(&mut self.accumulators, accumulators(&self.work)?) {
            columns.extend(accumulator.state(EmitTo::All)?);
        }
        self.push(columns)
    }

    fn push(&mut self, columns: Vec<ArrayRef>) -> Result<()> {
        let all = RecordBatch::try_new(Arc::clone(&self.work.schema), columns)?;
        let firsts = (0..all.num_rows()).step_by(self.batch_rows);
        self.ready.extend(firsts.map(|first| all.slice(first, self.batch_rows.min(all.num_rows() - first))));
        Ok(())
    }
}

fn library(work: &Work) -> Result<Keys> {
    new_group_values(Arc::clone(&work.key_schema), &GroupOrdering::None).map(Keys::Library)
}

fn accumulators(work: &Work) -> Result<Vec<Box<dyn GroupsAccumulator>>> {
    work.functions.iter().map(|function| function.call.create_groups_accumulator()).collect()
}
