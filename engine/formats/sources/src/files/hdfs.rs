//! What the store of HDFS has beyond an object store.
//!
//! Its `rename` is atomic, also of a directory. Its `delete` of a directory removes one that has no files.

use object_store::{Error, ObjectStore, ObjectStoreExt};

/// How the store displays itself, also through its wrappers.
pub const NAME: &str = "HDFS";

/// The source of a `NotFound`: there is no file, but a directory, which may be empty.
#[derive(Debug, thiserror::Error)]
#[error("it is a directory")]
pub struct IsDirectory;

pub fn is_hdfs(store: &dyn ObjectStore) -> bool {
    store.to_string() == NAME
}

pub async fn is_directory(store: &dyn ObjectStore, path: &object_store::path::Path) -> bool {
    is_hdfs(store)
        && matches!(store.head(path).await, Err(Error::NotFound { source, .. }) if source.is::<IsDirectory>())
}
