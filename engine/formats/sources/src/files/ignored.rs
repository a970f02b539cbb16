//! Files whose errors end only their own rows: Spark's `ignoreCorruptFiles` and `ignoreMissingFiles`.

use super::error::{FileError, causes};
use super::pinned::CHANGED;
use datafusion::datasource::physical_plan::FileOpenFuture;
use datafusion::error::DataFusionError;
use futures::future::ready;
use futures::{StreamExt, stream};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IgnoredFiles {
    pub corrupt: bool,
    pub missing: bool,
}

impl IgnoredFiles {
    /// Damage has to be a [`FileError`]. A store that fails and a file that has been replaced are no damage.
    pub fn covers(self, error: &DataFusionError) -> bool {
        match FileError::find(error) {
            Some(damage) => self.corrupt && !damage.to_string().contains(CHANGED),
            None => {
                let is_missing = |error| matches!(error, &object_store::Error::NotFound { .. });
                self.missing && causes(error).filter_map(|cause| cause.downcast_ref()).any(is_missing)
            }
        }
    }

    /// The rows of a file up to its first error, if that is ignored.
    pub fn apply(self, opening: FileOpenFuture) -> FileOpenFuture {
        if self == Self::default() {
            return opening;
        }
        Box::pin(async move {
            let batches = opening.await.unwrap_or_else(|error| stream::iter([Err(error)]).boxed());
            Ok(batches
                .take_while(move |batch| ready(!batch.as_ref().is_err_and(|error| self.covers(error))))
                .boxed())
        })
    }
}
