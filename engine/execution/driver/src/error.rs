//! Why a query has failed, or a session cannot begin.

use crate::cached_table::CacheError;
use crate::launch::LaunchError;
use crate::query_output::Unread;
use crate::writes::WriteError;
use datafusion::error::DataFusionError;
use firesteel_common::{ApplicationId, InvalidMasterUrl, PROGRAM_ENVIRONMENT, redacted};
use firesteel_engine_core::{JobError, JobErrorKind};
use firesteel_runtime::error_text::friendly;
use firesteel_runtime::settings::InvalidSetting;
use firesteel_runtime::transport::InvalidToken;
use firesteel_security::TlsError;
use firesteel_types::Condition;

#[derive(Debug, thiserror::Error)]
pub enum RunError {
    #[error("{}", friendly(.0))]
    DataFusion(#[from] DataFusionError),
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
    /// Whether a cached table that cannot be read may be behind it. The type of an error from an executor gets lost on its
    /// way through a pipelined query, so that more cannot be said.
    pub fn may_be_a_lost_table(&self) -> bool {
        match self {
            Self::ExecutorsKilled { error, .. } => error.may_be_a_lost_table(),
            _ => matches!(self, Self::DataFusion(_) | Self::Job { .. } | Self::TooManyRestarts { .. }),
        }
    }
}

/// Why a program cannot have what it asked for.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error("{variable} names no descriptor\nhint: this program is started with `submit ./program`", variable = PROGRAM_ENVIRONMENT.launch_fd)]
    NotLaunched,
    #[error("what the program inherited has been read before: keep the first Application")]
    Taken,
    #[error(transparent)]
    Launch(#[from] LaunchError),
    #[error("a session needs a runtime of several threads\nhint: #[tokio::main(flavor = \"multi_thread\")]")]
    Runtime,
    #[error(transparent)]
    MasterUrl(#[from] InvalidMasterUrl),
    #[error(transparent)]
    Setting(#[from] InvalidSetting),
    #[error(transparent)]
    Token(#[from] InvalidToken),
    #[error("what this program was told of the cluster's security cannot be used: {0}")]
    Security(#[from] TlsError),
    #[error("{}", friendly(.0))]
    Session(#[from] DataFusionError),
    #[error("cannot start the thread of the connections: {0}")]
    Network(std::io::Error),
    #[error("the application has no executors\nhint: ask for some, or submit it with --num-executors")]
    NoExecutors,
    /// The error of a statement, with Spark's name for it.
    #[error("{}", redacted(.0.to_string().trim_end()))]
    Sql(Box<Condition>),
    #[error("one statement was expected, and there are {0}")]
    NotOneStatement(usize),
    #[error(transparent)]
    Statement(#[from] RunError),
    /// The application was killed, or the master has given it up: the program is about to be ended, too.
    #[error("the application has ended: {0}")]
    Ended(String),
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
