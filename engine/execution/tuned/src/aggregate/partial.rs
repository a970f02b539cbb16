//! The first half of a grouping. It may hand on a group several times, since the second half merges them. So it never spills, and does
//! no more than pays: it looks keys up, or only joins neighbours with equal keys, or hands each row on.

use super::Work;
use super::groups::Groups;
use arrow::array::{ArrayRef, AsArray, RecordBatch};
use arrow::datatypes::{Schema, SchemaRef};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion::physical_expr::PhysicalExprRef;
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

/// What the aggregates of a batch of keys are made of.
#[derive(Clone, Copy)]
pub enum Values<'a> {
    /// Their arguments follow from these rows.
    Rows(&'a RecordBatch),
    /// The columns of their states, from a grouping by more keys.
    States(&'a [ArrayRef]),
}

pub struct Grouping {
    work: Arc<Work>,
    /// Its keys, then each function's state.
    schema: SchemaRef,
    groups: Groups,
    /// The group of each row of the batch.
    numbers: Vec<usize>,
    effort: Effort,
    seen: Seen,
    /// The rows before the effort is questioned, and what it has to be worth.
    trial: (usize, f64),
    /// What it has handed on.
    pub ready: Vec<RecordBatch>,
    batch_rows: usize,
    memory: MemoryReservation,
}

impl Grouping {
    pub fn new(work: &Arc<Work>, keys: Schema, context: &TaskContext, partition: usize) -> Result<Self> {
        let options = &context.session_config().options().execution;
        let batch_rows = context.session_config().batch_size();
        let consumer = MemoryConsumer::new(format!("PartialAggregate[{partition}]")).with_can_spill(true);
        let states = &work.schema.fields()[work.key_schema.fields().len()..];
        Ok(Self {
            work: Arc::clone(work),
            schema: Arc::new(Schema::new([keys.fields(), states].concat())),
            groups: Groups::new(work, &Arc::new(keys), batch_rows)?,
            numbers: Vec::new(),
            effort: Effort::LookUp,
            seen: Seen::default(),
            trial: (
                options.skip_partial_aggregation_probe_rows_threshold,
                options.skip_partial_aggregation_probe_ratio_threshold,
            ),
            ready: Vec::new(),
            batch_rows,
            memory: consumer.register(context.memory_pool()),
        })
    }

    /// For at least one row.
    pub fn add(&mut self, keys: Vec<ArrayRef>, values: Values<'_>) -> Result<()> {
        if self.effort == Effort::Nothing {
            self.memory.free();
            let states = self.aggregate(values)?;
            return self.push([keys, states].concat());
        }
        self.find_groups(&keys)?;
        self.aggregate(values)?;

        let count = self.groups.keys.len();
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

    /// Adds the values to their groups. Where no effort is made, it gives a state for each row instead.
    fn aggregate(&mut self, values: Values<'_>) -> Result<Vec<ArrayRef>> {
        let count = self.groups.keys.len();
        let functions = self.work.functions.iter().zip(&mut self.groups.accumulators);
        let mut of_rows = Vec::new();
        match values {
            Values::States(states) if self.effort == Effort::Nothing => of_rows.extend_from_slice(states),
            Values::States(mut states) => {
                for (function, accumulator) in functions {
                    let own = states.split_off(..function.state_columns).unwrap_or_default();
                    accumulator.merge_batch(own, &self.numbers, count)?;
                }
            }
            Values::Rows(batch) => {
                let array = |expr: &PhysicalExprRef| expr.evaluate(batch)?.into_array(batch.num_rows());
                for (function, accumulator) in functions {
                    let arguments = function.arguments.iter().map(array).collect::<Result<Vec<_>>>()?;
                    let filter = function.filter.as_ref().map(array).transpose()?;
                    let filter = filter.as_ref().map(|filter| filter.as_boolean());
                    match self.effort {
                        Effort::Nothing => of_rows.extend(accumulator.convert_to_state(&arguments, filter)?),
                        _ => accumulator.update_batch(&arguments, &self.numbers, filter, count)?,
                    }
                }
            }
        }
        Ok(of_rows)
    }

    /// Many keys take long to repeat. That is not worth waiting for if states are lists, which grow with their rows.
    fn has_trial_ended(&self) -> bool {
        let ((rows, _), keys) = (self.trial, &self.groups.keys);
        let will_pay = keys.are_packed()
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
        self.seen.runs += match keys.are_packed() {
            true => 1 + numbers.iter().zip(&numbers[1..]).filter(|(one, next)| one != next).count(),
            false => numbers.len(),
        };
        Ok(())
    }

    /// The reservation stays until the next batch: what is ready is as large.
    pub fn hand_on(&mut self) -> Result<()> {
        self.seen = Seen::default();
        self.ready.extend(self.groups.take_states(&self.schema)?);
        Ok(())
    }

    fn push(&mut self, columns: Vec<ArrayRef>) -> Result<()> {
        let all = RecordBatch::try_new(Arc::clone(&self.schema), columns)?;
        let firsts = (0..all.num_rows()).step_by(self.batch_rows);
        self.ready.extend(firsts.map(|first| all.slice(first, self.batch_rows.min(all.num_rows() - first))));
        Ok(())
    }
}
