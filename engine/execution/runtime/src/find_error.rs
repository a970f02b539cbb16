//! The error that began it, under DataFusion's layers.

use datafusion::error::DataFusionError;
use std::error::Error;

/// The first error of this type among the error and its causes.
pub fn find_error<T: Error + 'static>(error: &DataFusionError) -> Option<&T> {
    let mut cause: Option<&(dyn Error + 'static)> = Some(error);
    while let Some(error) = cause {
        if let Some(found) = error.downcast_ref::<T>() {
            return Some(found);
        }
        // `source` of a shared or boxed error skips the error itself.
        cause = match error.downcast_ref::<DataFusionError>() {
            Some(DataFusionError::Shared(inner)) => Some(inner.as_ref()),
            Some(DataFusionError::External(inner)) => Some(inner.as_ref()),
            _ => error.source(),
        };
    }
    None
}
