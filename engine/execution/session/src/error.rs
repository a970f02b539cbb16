//! Why a query or statement has failed, in any dialect.

use crate::driver::writes::WriteError;
use crate::output::OutputError;
use crate::session::rows::Unread;
use crate::sql::cache::CacheError;
use crate::sql::paths;
use datafusion::error::DataFusionError;
use firesteel_common::ApplicationId;
use firesteel_engine_core::{JobError, JobErrorKind};
use firesteel_runtime::error_text::friendly;

#[derive(Debug, thiserror::Error)]
pub enum RunError {
    #[error("{}", friendly(.0))]
    DataFusion(#[from] DataFusionError),
    #[error("{advice}")]
    Advised { advice: String, error: Box<RunError> },
    #[error(transparent)]
    Output(#[from] OutputError),
    #[error(transparent)]
    Path(#[from] paths::NoWorkingDirectory),
    #[error(transparent)]
    Cache(#[from] CacheError),
    #[error("{0}")]
    Commit(String),
    #[error(transparent)]
    Write(#[from] WriteError),
    #[error("a task panicked, so rows may be missing: {0}")]
    Panicked(String),
    #[error("{0}")]
    Unsupported(String),
    #[error("gave up after starting again {restarts} times; the last error: {last}")]
    TooManyRestarts { restarts: u32, last: String },
    #[error(
        "lost an executor after rows had been written, so the query cannot start again: {0}\nhint: run it again; a larger --conf firesteel.result.bufferSize holds more of a result back"
    )]
    LostAfterRows(String),
    #[error("{error}{}", way_to_logs(.error, .application))]
    Job { error: Box<JobError>, application: ApplicationId },
    #[error("{killings}; {error}")]
    ExecutorsKilled { error: Box<RunError>, killings: String },
    #[error("{0}")]
    NoExecutors(String),
    #[error("{0}")]
    Stopped(String),
    #[error(transparent)]
    Unread(#[from] Unread),
}

impl RunError {
    /// The line and column that DataFusion's own diagnostic points at.
    pub(crate) fn place(&self) -> Option<(u64, u64)> {
        match self {
            Self::DataFusion(error) => {
                error.diagnostic()?.span.map(|span| (span.start.line, span.start.column))
            }
            Self::Advised { error, .. } => error.place(),
            _ => None,
        }
    }

    /// Whether a cached table that cannot be read may be behind it. The type of an error from an executor gets lost on its
    /// way through a pipelined query, so that more cannot be said.
    pub fn may_be_a_lost_table(&self) -> bool {
        match self {
            Self::ExecutorsKilled { error, .. } => error.may_be_a_lost_table(),
            _ => matches!(self, Self::DataFusion(_) | Self::Job { .. } | Self::TooManyRestarts { .. }),
        }
    }

    pub fn is_closed_output(&self) -> bool {
        matches!(self, Self::Output(error) if error.is_closed())
    }
}

/// Where executors wrote more about what went wrong on them; an error of the query itself says all there is to say.
fn way_to_logs(error: &JobError, application: &ApplicationId) -> String {
    let is_theirs = matches!(error.kind, JobErrorKind::FailedTooOften | JobErrorKind::InterruptedTooOften);
    match error.executors.last() {
        Some(executor) if is_theirs && !error.message.contains("\nhint: ") => {
            format!("\nhint: submit logs {application} --executor {}", executor.0)
        }
        _ => String::new(),
    }
}
