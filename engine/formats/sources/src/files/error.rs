//! Errors that name a file.

use crate::SourceError;
use datafusion::error::DataFusionError;
use datafusion::execution::object_store::ObjectStoreUrl;
use object_store::path::Path;
use std::error::Error;
use std::fmt::Display;

/// The context of errors that another attempt would meet again.
pub const PERMANENT: &str = "a file cannot be read";

/// What is wrong with a file, and where. It is the same each time that the file is read, so no task is retried for it.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{source}")]
pub struct FileError {
    pub line: Option<u64>,
    source: SourceError,
}

impl FileError {
    pub fn new(file: impl Display, line: Option<u64>, what: impl Display) -> Self {
        let message = match line {
            Some(line) => format!("{file}:{line}: {what}"),
            None => format!("{file}: {what}"),
        };
        Self { line, source: SourceError::new("KD001", message) }
    }

    /// For the exception: another host may read the file otherwise.
    pub(super) fn retryable(mut self) -> Self {
        self.source.is_retryable = true;
        self
    }

    pub fn is_retryable(&self) -> bool {
        self.source.is_retryable
    }

    /// The first among the causes of an error.
    pub fn find(error: &DataFusionError) -> Option<&Self> {
        causes(error).find_map(|cause| cause.downcast_ref())
    }
}

impl From<FileError> for DataFusionError {
    fn from(error: FileError) -> Self {
        Self::External(Box::new(error))
    }
}

/// A file as users write it: `/data/a.csv`, `s3://bucket/a.csv`. Without a login that the store's URL may have.
pub fn address(store: &ObjectStoreUrl, file: &Path) -> String {
    let url: &url::Url = store.as_ref();
    match url.scheme() {
        "file" => format!("/{file}"),
        scheme @ ("http" | "https") => {
            format!("{scheme}://{}/{file}", &url[url::Position::BeforeHost..url::Position::AfterPort])
        }
        _ => format!("{}{file}", store.as_str()),
    }
}

/// Whether the store or the machine has failed, not the file's content. Another attempt may succeed.
pub fn is_transient(error: &DataFusionError) -> bool {
    let is_of_machine = |cause: &(dyn Error + 'static)| {
        cause.is::<object_store::Error>()
            || cause.is::<tokio::task::JoinError>()
            || matches!(cause.downcast_ref(), Some(DataFusionError::ResourcesExhausted(_)))
    };
    FileError::find(error).is_none() && causes(error).any(is_of_machine)
}

/// An error of reading a file, with the file's name. Transient errors stay as they are.
pub fn in_file(file: impl Display, error: DataFusionError) -> DataFusionError {
    match FileError::find(&error) {
        Some(named) => named.clone().into(),
        None if is_transient(&error) => error,
        None => FileError::new(file, None, error.find_root().message()).into(),
    }
}

/// For the errors of a running scan. Between executors an error loses its type and keeps its context, so that says when a retry is useless.
pub fn mark_permanent(error: DataFusionError) -> DataFusionError {
    match SourceError::find(&error) {
        Some(SourceError { is_retryable: false, .. }) => error.context(PERMANENT),
        _ => error,
    }
}

pub(super) fn causes(error: &DataFusionError) -> impl Iterator<Item = &(dyn Error + 'static)> {
    std::iter::successors(Some(error as &(dyn Error + 'static)), |&error| {
        // `source` of an I/O error skips the error that it wraps.
        match error.downcast_ref::<std::io::Error>().and_then(std::io::Error::get_ref) {
            Some(inner) => Some(inner as &(dyn Error + 'static)),
            None => error.source(),
        }
    })
}
