//! The error of a file that is damaged, or has something that its reader lacks.

use crate::files::error::{FileError, in_file, is_transient};
use datafusion::error::DataFusionError;

/// Stands in each such error. From an executor only the text arrives.
pub const UNREADABLE: &str = ": cannot be read as ";

/// Names the file and its format. An error of the store or the machine stays as it is, and may be retried.
pub fn unreadable(file: &str, format: &str, error: DataFusionError) -> DataFusionError {
    if is_transient(&error) || FileError::find(&error).is_some() {
        return in_file(file, error);
    }
    let cause = match error.find_root() {
        DataFusionError::Internal(cause) => cause.clone(),
        other => other.message().into_owned(),
    };
    let cause = cause.trim_start_matches("Parquet argument error: ").trim_start_matches("Parquet error: ");
    FileError::new(file, None, format_args!("{}{format}: {cause}", UNREADABLE.trim_start_matches(": ")))
        .into()
}
