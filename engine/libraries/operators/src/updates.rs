//! What users' functions have added to accumulators. It travels with a task's result, so the driver counts one attempt of each task.

use datafusion::common::exec_err;
use datafusion::error::Result;
use std::sync::{Mutex, PoisonError};

/// A task's result is one message.
const BYTES_MAX: usize = 16 << 20;

/// Those of one attempt. Only the script knows what the bytes say.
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

    pub fn take(&self) -> Vec<Vec<u8>> {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner)).0
    }
}
