//! Notes the join keys that pass on their way into a hash join's build side.

use crate::filters::{Bloom, FilterHub, Keys, Part};
use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::common::hash_utils::create_hashes;
use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion::execution::{RecordBatchStream, SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::repartition::REPARTITION_RANDOM_STATE;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties,
};
use datafusion_distributed::DistributedTaskContext;
use firesteel_operators::{one_input, same_statistics};
use futures::{Stream, StreamExt};
use std::fmt;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

/// Keys that a task collects: more are not worth a filter, which would be larger than a processor's cache.
const KEYS_MAX: usize = 4 << 20;

/// Which keys of a row, and whose filter they are for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Collected {
    pub scope: String,
    pub filter: u64,
    pub columns: Vec<usize>,
    pub has_all_keys: bool,
}

/// What a task contributes, if it reports that itself when it ends: an extension of its session.
#[derive(Debug, Default)]
pub struct TaskKeys(Mutex<Vec<Part>>);

impl TaskKeys {
    pub fn take(&self) -> Vec<Part> {
        std::mem::take(&mut self.lock())
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Part>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug)]
enum Destination {
    /// The driver listens.
    Hub(Arc<FilterHub>),
    Task(Arc<TaskKeys>),
}

/// Lets all rows pass.
#[derive(Debug)]
pub struct CollectKeysExec {
    input: Arc<dyn ExecutionPlan>,
    what: Collected,
    /// The task's contribution, once the first partition runs.
    contribution: Mutex<Option<Arc<Contribution>>>,
}

impl CollectKeysExec {
    pub fn try_new(input: Arc<dyn ExecutionPlan>, what: Collected) -> Result<Self> {
        let columns = input.schema().fields().len();
        if what.columns.iter().any(|column| *column >= columns) {
            return internal_err!("keys {:?} of {columns} columns", what.columns);
        }
        Ok(Self { input, what, contribution: Mutex::new(None) })
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Self::try_new(input, self.what.clone())
    }

    pub fn what(&self) -> &Collected {
        &self.what
    }

    fn contribution(&self, context: &Arc<TaskContext>) -> Option<Arc<Contribution>> {
        let to = match context.session_config().get_extension::<TaskKeys>() {
            Some(own) => Destination::Task(own),
            None => Destination::Hub(context.session_config().get_extension::<FilterHub>()?),
        };
        let mut contribution = self.contribution.lock().unwrap_or_else(PoisonError::into_inner);
        let contribution = contribution.get_or_insert_with(|| {
            let position = DistributedTaskContext::from_ctx(context);
            let name = format!("run-time filter {}", self.what.filter);
            Arc::new(Contribution {
                to,
                what: self.what.clone(),
                task: position.task_index as u32,
                tasks: position.task_count as u32,
                so_far: Mutex::new(SoFar {
                    hashes: Some(Vec::new()),
                    reservation: MemoryConsumer::new(name).register(context.memory_pool()),
                    partitions_left: self.input.output_partitioning().partition_count(),
                }),
            })
        });
        Some(Arc::clone(contribution))
    }
}

#[derive(Debug)]
struct SoFar {
    /// `None` once there were too many, and after they have been given away.
    hashes: Option<Vec<u64>>,
    reservation: MemoryReservation,
    partitions_left: usize,
}

/// Of all partitions of a task.
#[derive(Debug)]
struct Contribution {
    to: Destination,
    what: Collected,
    task: u32,
    tasks: u32,
    so_far: Mutex<SoFar>,
}

impl Contribution {
    fn give(&self, keys: Keys) {
        let part = Part {
            filter: self.what.filter,
            task: self.task,
            tasks: self.tasks,
            has_all_keys: self.what.has_all_keys,
            keys,
        };
        match &self.to {
            Destination::Hub(hub) => hub.contribute(&self.what.scope, part),
            Destination::Task(own) => own.lock().push(part),
        }
    }

    fn give_up(&self, so_far: &mut SoFar) {
        if so_far.hashes.take().is_some() {
            so_far.reservation.free();
            self.give(Keys::Everything);
        }
    }

    fn add(&self, hashes: &[u64]) {
        let mut so_far = self.so_far.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(known) = &mut so_far.hashes else { return };
        let room = known.capacity() - known.len();
        let too_many = known.len() + hashes.len() > KEYS_MAX;
        known.extend_from_slice(if too_many { &[] } else { hashes });
        let bytes = known.capacity() * size_of::<u64>();
        let grown = hashes.len() > room;
        if too_many || (grown && so_far.reservation.try_resize(bytes).is_err()) {
            self.give_up(&mut so_far);
        }
    }

    fn partition_ended(&self, complete: bool) {
        let mut so_far = self.so_far.lock().unwrap_or_else(PoisonError::into_inner);
        if !complete {
            return self.give_up(&mut so_far);
        }
        so_far.partitions_left = so_far.partitions_left.saturating_sub(1);
        if so_far.partitions_left == 0
            && let Some(hashes) = so_far.hashes.take()
        {
            let keys = Keys::Only(Bloom::of(&hashes));
            so_far.reservation.free();
            self.give(keys);
        }
    }
}

struct Collecting {
    input: SendableRecordBatchStream,
    contribution: Option<Arc<Contribution>>,
    columns: Vec<usize>,
    hashes: Vec<u64>,
}

/// The hashes by which both sides of a filter know a row.
pub fn key_hashes(batch: &RecordBatch, columns: &[usize], hashes: &mut Vec<u64>) -> Result<()> {
    hashes.clear();
    hashes.resize(batch.num_rows(), 0);
    let keys = columns.iter().map(|column| batch.column(*column));
    create_hashes(keys, REPARTITION_RANDOM_STATE.random_state(), hashes)?;
    Ok(())
}

impl Stream for Collecting {
    type Item = Result<RecordBatch>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = &mut *self;
        let next = ready!(this.input.poll_next_unpin(cx));
        match &next {
            Some(Ok(batch)) => {
                if let Some(contribution) = &this.contribution {
                    key_hashes(batch, &this.columns, &mut this.hashes)?;
                    contribution.add(&this.hashes);
                }
            }
            Some(Err(_)) => {}
            None => {
                if let Some(contribution) = this.contribution.take() {
                    contribution.partition_ended(true);
                }
            }
        }
        Poll::Ready(next)
    }
}

impl Drop for Collecting {
    fn drop(&mut self) {
        // Nobody wanted the rest: what it holds is not known.
        if let Some(contribution) = self.contribution.take() {
            contribution.partition_ended(false);
        }
    }
}

impl RecordBatchStream for Collecting {
    fn schema(&self) -> SchemaRef {
        self.input.schema()
    }
}

impl DisplayAs for CollectKeysExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let schema = self.input.schema();
        let keys: Vec<&str> = self.what.columns.iter().map(|c| schema.field(*c).name().as_str()).collect();
        write!(f, "CollectKeysExec: filter={}, keys=[{}]", self.what.filter, keys.join(", "))
    }
}

impl ExecutionPlan for CollectKeysExec {
    one_input!("CollectKeysExec");
    same_statistics!();

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let contribution = self.contribution(&context);
        let input = self.input.execute(partition, context)?;
        let columns = self.what.columns.clone();
        Ok(Box::pin(Collecting { input, contribution, columns, hashes: Vec::new() }))
    }
}
