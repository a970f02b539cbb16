//! What users' functions and the metrics of streams have added to accumulators. It travels with a task's result, so the driver counts one attempt of each task.

use datafusion::common::exec_err;
use datafusion::error::Result;
use std::sync::{Mutex, PoisonError};

/// A task's result is one message.
const BYTES_MAX: usize = 16 << 20;

/// Begins the updates that are the engine's own. Their id follows.
const METRICS: &str = "firesteel metrics ";

/// Says by a job's number whether its updates are wanted.
pub type JobFilter = Box<dyn Fn(u32) -> bool + Send>;

/// Who asks for updates, and knows what their bytes say.
#[derive(Debug)]
pub enum UpdateOwner {
    Script,
    /// With their id. Only stages that have finished count.
    Metrics(String),
}

impl UpdateOwner {
    /// `None` if the update is another's.
    pub fn payload<'u>(&self, update: &'u [u8]) -> Option<&'u [u8]> {
        let metrics = update.strip_prefix(METRICS.as_bytes());
        match self {
            Self::Script => metrics.is_none().then_some(update),
            Self::Metrics(id) => metrics?.strip_prefix(id.as_bytes()),
        }
    }
}

/// Those of one attempt.
#[derive(Debug, Default)]
pub struct AccumulatorUpdates(Mutex<(Vec<Vec<u8>>, usize)>);

impl AccumulatorUpdates {
    pub fn add(&self, update: Vec<u8>) -> Result<()> {
        let (updates, bytes) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *bytes += update.len();
        if *bytes > BYTES_MAX {
            return exec_err!(
                "a task has added more than {} MiB to accumulators\nhint: return such values as a column",
                BYTES_MAX >> 20
            );
        }
        updates.push(update);
        Ok(())
    }

    pub fn add_metrics(&self, id: &str, payload: &[u8]) -> Result<()> {
        self.add([METRICS.as_bytes(), id.as_bytes(), payload].concat())
    }

    pub fn take(&self) -> Vec<Vec<u8>> {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner)).0
    }
}
