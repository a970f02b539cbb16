//! The operator at a task's top that counts what leaves it, and keeps the task's numbers when its plan is dropped.

use super::frequent_key::FrequentKey;
use super::readings::readings;
use crate::memory::check_not_overdrawn;
use crate::panics::lock;
use arrow::array::RecordBatch;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties,
};
use firesteel_common::shuffle::OutputId;
use firesteel_operators::{one_input, same_statistics};
use firesteel_proto::v1::{TaskMeasurement, TaskName};
use futures::StreamExt;
use std::fmt;
use std::sync::{Arc, Mutex};
use std::task::{Poll, ready};
use std::time::Instant;

#[derive(Debug)]
pub struct Meter {
    pub task: TaskName,
    started: Instant,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    /// `None` once the task has ended: a plan holds the memory of its joins.
    plan: Option<Arc<dyn ExecutionPlan>>,
    open_partitions: usize,
    numbers: TaskMeasurement,
    frequent_key: FrequentKey,
}

impl Meter {
    pub fn new(
        &OutputId { stage, task, attempt, .. }: &OutputId,
        plan: Arc<dyn ExecutionPlan>,
        keys: &[PhysicalExprRef],
    ) -> Self {
        let task = TaskName { stage, task, attempt };
        let numbers = TaskMeasurement { name: Some(task), ..Default::default() };
        let state = State {
            open_partitions: plan.output_partitioning().partition_count(),
            plan: Some(plan),
            numbers,
            frequent_key: FrequentKey::new(keys),
        };
        Self { task, started: Instant::now(), state: Mutex::new(state) }
    }

    pub fn read(&self) -> TaskMeasurement {
        let mut state = lock(&self.state);
        self.refresh(&mut state);
        state.numbers.clone()
    }

    fn refresh(&self, State { plan, numbers, frequent_key, .. }: &mut State) {
        if let Some(plan) = plan {
            (numbers.frequent_key, numbers.frequent_key_rows) = frequent_key.found().unwrap_or_default();
            numbers.operators = readings(plan);
            numbers.elapsed_us = self.started.elapsed().as_micros() as u64;
        }
    }

    fn count(&self, batch: &RecordBatch) {
        let bytes: usize =
            batch.columns().iter().filter_map(|column| column.to_data().get_slice_memory_size().ok()).sum();
        let State { numbers, frequent_key, .. } = &mut *lock(&self.state);
        frequent_key.sample(batch);
        numbers.rows += batch.num_rows() as u64;
        numbers.bytes += bytes as u64;
    }

    fn partition_ended(&self) {
        let mut state = lock(&self.state);
        state.open_partitions = state.open_partitions.saturating_sub(1);
        if state.open_partitions == 0 {
            state.numbers.is_complete = true;
            self.stop(&mut state);
        }
    }

    fn stop(&self, state: &mut State) {
        self.refresh(state);
        (state.plan, state.numbers.has_ended) = (None, true);
    }
}

#[derive(Debug)]
pub struct MeteredExec {
    input: Arc<dyn ExecutionPlan>,
    meter: Arc<Meter>,
}

impl MeteredExec {
    pub fn new(input: Arc<dyn ExecutionPlan>, meter: Arc<Meter>) -> Self {
        Self { input, meter }
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self::new(input, Arc::clone(&self.meter)))
    }
}

impl Drop for MeteredExec {
    fn drop(&mut self) {
        self.meter.stop(&mut lock(&self.meter.state));
    }
}

impl DisplayAs for MeteredExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MeteredExec")
    }
}

impl ExecutionPlan for MeteredExec {
    one_input!("MeteredExec");
    same_statistics!();

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let (mut batches, meter) = (self.input.execute(partition, context)?, Arc::clone(&self.meter));
        let (schema, mut has_failed) = (batches.schema(), false);
        let counted = futures::stream::poll_fn(move |context| {
            let next = match check_not_overdrawn() {
                Ok(()) => ready!(batches.poll_next_unpin(context)),
                Err(error) => Some(Err(error)),
            };
            match &next {
                Some(Ok(batch)) => meter.count(batch),
                Some(Err(_)) => has_failed = true,
                None if has_failed => {}
                None => meter.partition_ended(),
            }
            Poll::Ready(next)
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(schema, counted.fuse())))
    }
}
