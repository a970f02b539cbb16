//! What can go wrong with map outputs. These errors keep their type on the way up through DataFusion, because what happens
//! next depends on it: a lost output is computed again, a full disk is not.

use crate::find_error::find_error;
use datafusion::error::DataFusionError;
use firesteel_common::shuffle::OutputId;
use std::io;

#[derive(Debug, thiserror::Error)]
pub enum ShuffleError {
    /// The output is gone or damaged, or it is on an `unreachable_worker`.
    #[error("map output {output} is lost: {reason}")]
    Lost { output: OutputId, reason: String, unreachable_worker: Option<String> },
    #[error("no space for map output {output}: {reason}")]
    NoSpace { output: OutputId, reason: String },
    #[error("cannot write map output {output}: {source}")]
    Write { output: OutputId, source: io::Error },
    /// The driver sent a task that reads what it was told nothing about.
    #[error("task {task} of stage {stage} is not among the task's inputs")]
    NotAnInput { stage: usize, task: usize },
}

impl ShuffleError {
    /// For another cause than a worker that does not answer.
    pub fn lost(output: OutputId, reason: impl ToString) -> Self {
        Self::Lost { output, reason: reason.to_string(), unreachable_worker: None }
    }
}

impl From<ShuffleError> for DataFusionError {
    fn from(error: ShuffleError) -> Self {
        Self::External(Box::new(error))
    }
}

/// The shuffle error under DataFusion's layers, if there is one.
pub fn find_shuffle_error(error: &DataFusionError) -> Option<&ShuffleError> {
    find_error(error)
}
