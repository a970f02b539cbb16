//! A stand-in starts its inputs before it knows who will read it. The partitions of a shuffle share a buffer, which one that is neither
//! read nor dropped would fill.

use datafusion::common::internal_datafusion_err;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use firesteel_operators::one_input;
use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

/// Gives DataFusion's operator those streams, with the properties of the planned input. A join looks for the consumer of its dynamic filter in the input.
pub struct StartedExec {
    input: Arc<dyn ExecutionPlan>,
    streams: Mutex<HashMap<usize, SendableRecordBatchStream>>,
}

impl StartedExec {
    pub fn new(input: Arc<dyn ExecutionPlan>) -> Self {
        Self { input, streams: Mutex::default() }
    }

    pub fn hand_over(&self, partition: usize, batches: super::Batches) {
        let stream = super::with_schema(self.schema(), batches);
        self.streams.lock().unwrap_or_else(PoisonError::into_inner).insert(partition, stream);
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self::new(input))
    }
}

impl fmt::Debug for StartedExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl DisplayAs for StartedExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl ExecutionPlan for StartedExec {
    one_input!("StartedExec");

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let stream = self.streams.lock().unwrap_or_else(PoisonError::into_inner).remove(&partition);
        stream
            .ok_or_else(|| internal_datafusion_err!("partition {partition} of an input has not been started"))
    }
}
