//! What a task's error means to the scheduler.

use crate::error_text::friendly;
use crate::shuffle::{ShuffleError, find_shuffle_error};
use datafusion::arrow::error::ArrowError;
use datafusion::error::DataFusionError;
use firesteel_proto::v1::TaskFailure;
use firesteel_proto::v1::task_failure::Kind;
use firesteel_sources::SourceError;
use firesteel_sources::error::REFUSED;
use firesteel_sources::files::error::PERMANENT;
use firesteel_sources::files::pinned::CHANGED;
use firesteel_sources::write::NOT_ON_THIS_WORKER;
use std::io;

/// Types decide, never texts.
pub fn classify(error: &DataFusionError) -> TaskFailure {
    let message = friendly(error);
    if let Some(shuffle) = find_shuffle_error(error) {
        return match shuffle {
            ShuffleError::Lost { output, unreachable_worker, .. } => TaskFailure {
                lost_output: output.to_string(),
                unreachable_worker: unreachable_worker.clone().unwrap_or_default(),
                ..failure(Kind::FetchFailed, message)
            },
            ShuffleError::NoSpace { .. } => failure(Kind::NoSpace, message),
            ShuffleError::Write { .. } => failure(Kind::Retryable, message),
            ShuffleError::NotAnInput { .. } => failure(Kind::Fatal, message),
        };
    }
    failure(kind(error), message)
}

/// Whether another host may have what a task has lacked: a mount, a right, a route or a Python module. Python's errors, and those that have
/// come through other executors, are only text.
pub fn may_be_of_one_host(message: &str) -> bool {
    const SIGNS: [&str; 6] =
        ["(os error ", "[Errno ", "ModuleNotFoundError", "ImportError", CHANGED, NOT_ON_THIS_WORKER];
    SIGNS.iter().any(|sign| message.contains(sign))
}

fn failure(kind: Kind, message: String) -> TaskFailure {
    TaskFailure { kind: kind.into(), message, ..TaskFailure::default() }
}

fn kind(error: &DataFusionError) -> Kind {
    if let Some(error) = SourceError::find(error) {
        return if error.is_retryable { Kind::Retryable } else { Kind::Fatal };
    }
    match error {
        DataFusionError::Context(context, _) if context == PERMANENT || context == REFUSED => Kind::Fatal,
        DataFusionError::Context(_, inner) | DataFusionError::Diagnostic(_, inner) => kind(inner),
        DataFusionError::Shared(inner) => kind(inner),
        DataFusionError::External(inner) => match inner.downcast_ref::<DataFusionError>() {
            Some(inner) => kind(inner),
            None => inner.downcast_ref::<io::Error>().map_or(Kind::Retryable, io_kind),
        },
        DataFusionError::Collection(all) => all.first().map_or(Kind::Retryable, kind),
        DataFusionError::ResourcesExhausted(_) => Kind::OutOfMemory,
        DataFusionError::IoError(error) => io_kind(error),
        DataFusionError::ArrowError(error, _) => arrow_kind(error),
        // The same everywhere and always.
        DataFusionError::Execution(text) if crate::error_text::is_data_exception(text) => Kind::Fatal,
        DataFusionError::Plan(_)
        | DataFusionError::SchemaError(..)
        | DataFusionError::NotImplemented(_)
        | DataFusionError::Configuration(_)
        | DataFusionError::Substrait(_)
        | DataFusionError::Ffi(_) => Kind::Fatal,
        DataFusionError::ObjectStore(error) => match error.as_ref() {
            object_store::Error::NotImplemented { .. } | object_store::Error::NotSupported { .. } => {
                Kind::Fatal
            }
            _ => Kind::Retryable,
        },
        // A damaged file may be a damaged read; an execution or internal error may come from a panicked or cancelled part.
        _ => Kind::Retryable,
    }
}

fn io_kind(error: &io::Error) -> Kind {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Kind::NoSpace,
        io::ErrorKind::OutOfMemory => Kind::OutOfMemory,
        _ => Kind::Retryable,
    }
}

fn arrow_kind(error: &ArrowError) -> Kind {
    match error {
        ArrowError::ExternalError(inner) => match inner.downcast_ref::<DataFusionError>() {
            Some(inner) => kind(inner),
            None => inner.downcast_ref::<io::Error>().map_or(Kind::Retryable, io_kind),
        },
        ArrowError::IoError(_, error) => io_kind(error),
        ArrowError::IpcError(_) => Kind::Retryable,
        // Computations with the data, such as a cast that does not fit or a division by zero.
        _ => Kind::Fatal,
    }
}
