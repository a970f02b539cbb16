//! Errors of the commit protocol.

use crate::SourceError;
use datafusion::error::DataFusionError;
use object_store::client::HttpError;
use std::error::Error;
use std::io;
use std::time::Duration;

/// What a target on a disk has to be, for hints.
pub const WRITABLE: &str = "it must be writable for the worker's user, and outside of what a worker's sandbox keeps read-only: system \
                            directories, or all but its --data-dir. With security, a worker without --data-dir allows only the warehouse";

/// Why a step of the protocol failed.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    #[error("{0}")]
    Store(#[from] object_store::Error),
    #[error("/{path}: {source}")]
    Disk { path: String, source: io::Error },
    #[error("{path} is damaged, or a newer version of Firesteel has written it: {reason}")]
    Unreadable { path: String, reason: String },
    #[error("it is a file, and only a write that overwrites it can turn it into a directory")]
    NotDirectory,
    #[error(
        "{path} is a symbolic link, and the write would replace files behind it\nhint: delete the link, or write to the directory that \
         it names"
    )]
    Link { path: String },
    #[error("two files would have the name {path}")]
    NameTaken { path: String },
    #[error("its staged files are gone: another program deleted them, or the write stood still for a day")]
    StagingGone,
    #[error(
        "another write began to commit and has been silent for {silence:?}. This store has no conditional puts, so that write cannot be \
         undone safely while it may still run\nhint: if it has ended, delete {marker} and write again"
    )]
    Blocked { marker: String, silence: Duration },
    #[error("an earlier write to {target} was interrupted, and cannot be finished or undone: {source}")]
    Recovery { target: String, source: Box<StorageError> },
}

impl StorageError {
    pub(super) fn is_not_found(&self) -> bool {
        match self {
            Self::Disk { source, .. } => source.kind() == io::ErrorKind::NotFound,
            other => matches!(other, Self::Store(object_store::Error::NotFound { .. })),
        }
    }

    pub fn is_denied(&self) -> bool {
        match self {
            Self::Disk { source, .. } => source.kind() == io::ErrorKind::PermissionDenied,
            Self::Store(object_store::Error::PermissionDenied { .. }) => true,
            // Listings report it so.
            Self::Store(error) => error.to_string().contains("403 Forbidden"),
            _ => false,
        }
    }

    fn rights_hint(&self) -> String {
        use io::ErrorKind::{NotFound, PermissionDenied, ReadOnlyFilesystem};
        match self {
            Self::Disk { source, .. }
                if matches!(source.kind(), NotFound | PermissionDenied | ReadOnlyFilesystem) =>
            {
                format!("\nhint: {WRITABLE}")
            }
            Self::Store(error) if self.is_denied() && !error.to_string().contains("\nhint: ") => {
                "\nhint: a write needs keys that may list, read, write and delete everything below its target"
                    .to_owned()
            }
            _ => String::new(),
        }
    }

    /// Whether a request got no answer, so that the store may still carry it out.
    pub(super) fn is_unanswered(&self) -> bool {
        let first: &(dyn Error + 'static) = self;
        std::iter::successors(Some(first), |&error| error.source()).any(|cause| cause.is::<HttpError>())
    }
}

impl From<object_store::path::Error> for StorageError {
    fn from(error: object_store::path::Error) -> Self {
        Self::Store(error.into())
    }
}

impl From<StorageError> for object_store::Error {
    fn from(error: StorageError) -> Self {
        match error {
            StorageError::Store(error) => error,
            other => Self::Generic { store: "directory", source: Box::new(other) },
        }
    }
}

impl From<StorageError> for DataFusionError {
    fn from(error: StorageError) -> Self {
        match error {
            StorageError::Store(error) => error.into(),
            other => SourceError::new(IO_ERROR, other.to_string()).into(),
        }
    }
}

/// Why a write did not end as a whole commit. Each says what the table holds now.
#[derive(Debug, thiserror::Error)]
pub enum CommitError {
    #[error("nothing can be written to {target}: {source}{}", source.rights_hint())]
    NotWritable { target: String, source: StorageError },
    #[error("the write to {target} failed, and the table is unchanged: {source}{}", source.rights_hint())]
    Failed { target: String, source: StorageError },
    #[error("the write to {target} was cancelled, and the table is unchanged")]
    Cancelled { target: String },
    #[error("{target} exists: another write was faster and has written {file}; this one changed nothing")]
    Exists { target: String, file: String },
    #[error(
        "the write to {target} stood still during its commit, and the write {by} was faster and undid it; none of its rows are in the \
         table\nhint: run the statement again"
    )]
    Overtaken { target: String, by: String },
    #[error(
        "the write to {target} is committed, but the old files could not all be deleted or _SUCCESS not be written: {source}\nhint: \
         Firesteel reads the new rows only; other programs may see the old files too, until the next write to it deletes them"
    )]
    Unfinished { target: String, source: StorageError },
    #[error(
        "it is not known whether the write to {target} is committed: {source}\nhint: Firesteel reads all of its rows or none; look \
         before you run the statement again"
    )]
    Unknown { target: String, source: StorageError },
}

const IO_ERROR: &str = "58030";

impl CommitError {
    /// Whether an error with this text has left the old table. An executor that commits on a disk sends no more than the text.
    pub fn has_changed_nothing(text: &str) -> bool {
        [
            "the table is unchanged",
            "this one changed nothing",
            "none of its rows are in the table",
            "nothing can be written to",
        ]
        .iter()
        .any(|words| text.contains(words))
    }

    pub fn sqlstate(&self) -> &'static str {
        match self {
            Self::Exists { .. } => "42K04",
            Self::Overtaken { .. } => "40001",
            Self::Unknown { .. } => "40003",
            Self::Cancelled { .. } => "57014",
            Self::NotWritable { .. } | Self::Failed { .. } | Self::Unfinished { .. } => IO_ERROR,
        }
    }
}

/// Never retryable: running the query again could add its rows twice.
impl From<CommitError> for DataFusionError {
    fn from(error: CommitError) -> Self {
        SourceError::new(error.sqlstate(), error.to_string()).into()
    }
}
