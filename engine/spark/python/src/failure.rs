//! How a function fails, as errors whose types tell the scheduler whether to try again.

use crate::work::Language;
use arrow::error::ArrowError;
use datafusion::error::DataFusionError;
use firesteel_spark_tree::Condition;
use serde::Deserialize;

/// Stands before a traceback. On its way through executors an error becomes text.
const RAISED: &str = "a Python function has failed:\n";

/// What the scheduler adds to the failure of a task that it has tried several times.
const RAN_ON: &str = " (ran on executors ";

/// What the client is to show as a `PythonException`. It ends with the exception, as Python's own
/// tracebacks do, because scripts read that line.
pub fn raised_in(text: &str) -> Option<&str> {
    let (_, raised) = text.split_once(RAISED)?;
    Some(raised.rsplit_once(RAN_ON).map_or(raised, |(traceback, _)| traceback))
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Cause {
    /// The same rows would fail again.
    Function,
    /// A file, a connection, a timeout; on a cluster, whatever a function raises.
    World,
    Memory,
}

#[derive(Deserialize)]
struct Raised {
    cause: Cause,
    traceback: String,
}

fn marked(language: Language, traceback: &str) -> String {
    match language {
        Language::Python => format!("{RAISED}{traceback}"),
        Language::Jvm => Condition::new("FAILED_EXECUTE_UDF", "39000", traceback).carried(),
    }
}

pub(crate) fn raised(language: Language, frame: &[u8]) -> DataFusionError {
    match serde_json::from_slice(frame) {
        Ok(Raised { cause: Cause::Function, traceback }) => wrong(language, &traceback),
        Ok(Raised { cause: Cause::World, traceback }) => {
            DataFusionError::Execution(marked(language, &traceback))
        }
        Ok(Raised { cause: Cause::Memory, traceback }) => {
            DataFusionError::ResourcesExhausted(marked(language, &traceback))
        }
        Err(error) => DataFusionError::External(Box::new(error)),
    }
}

/// A failure that no second try mends.
pub(crate) fn wrong(language: Language, what: &str) -> DataFusionError {
    ArrowError::ComputeError(marked(language, what)).into()
}

/// How a process has ended, as the fork server tells it.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct End {
    pub pid: i32,
    /// `died of signal 11 (SIGSEGV)`
    pub how: String,
    /// Where it was, if `faulthandler` came to say it.
    pub stack: String,
}

pub(crate) fn died(language: Language, function: &str, end: Option<&End>) -> DataFusionError {
    if language == Language::Jvm {
        return DataFusionError::Execution(format!(
            "the JVM of `{function}` has ended; the executor's log may say why"
        ));
    }

    let (how, stack) = end.map_or(("is gone", ""), |end| (&end.how, &end.stack));
    DataFusionError::Execution(format!("the Python process of `{function}` {how}\n{stack}"))
}

pub(crate) fn too_large(function: &str, bytes: u64, limit: u64) -> DataFusionError {
    DataFusionError::ResourcesExhausted(format!(
        "the Python process of `{function}` was ended with {} MiB, because its executor has {} MiB for everything\n\
         hint: raise --executor-memory, or have the function hold less: smaller groups, nothing kept from call to call",
        bytes >> 20,
        limit >> 20
    ))
}
