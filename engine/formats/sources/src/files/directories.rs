//! Stores in which a directory outlives its files: HDFS, and Azure with a hierarchical namespace.
//!
//! The `rename` of HDFS is atomic, also of a directory. Its `delete` of a directory removes one that has no files.

use futures::future::BoxFuture;
use futures::{StreamExt, stream};
use object_store::path::Path;
use object_store::{Error, ObjectStore, ObjectStoreExt, Result};

/// How the store of HDFS displays itself, also through its wrappers.
pub const HDFS: &str = "HDFS";
const DELETED_AT_ONCE: usize = 16;

/// The source of a `NotFound`: there is no file, but a directory, which may be empty.
#[derive(Debug, thiserror::Error)]
#[error("it is a directory")]
pub struct IsDirectory;

pub fn is_hdfs(store: &dyn ObjectStore) -> bool {
    store.to_string() == HDFS
}

/// Whether a listing is sorted, and can begin anywhere. That of HDFS, of some of Azure's servers and of S3's directory buckets cannot.
pub fn lists_from_any_key(store: &dyn ObjectStore) -> bool {
    let shown = store.to_string();
    !(shown == HDFS || shown.starts_with("MicrosoftAzure") || shown.contains("--x-s3"))
}

pub async fn is_directory(store: &dyn ObjectStore, path: &Path) -> bool {
    let may_have_directories =
        is_hdfs(store) || store.to_string().starts_with("MicrosoftAzure") && !path.is_root();
    may_have_directories
        && matches!(store.head(path).await, Err(Error::NotFound { source, .. }) if source.is::<IsDirectory>())
}

/// With the empty directories in it. Returns whether there was a directory, empty or not.
pub async fn delete_if_empty(store: &dyn ObjectStore, path: &Path) -> Result<bool> {
    if !is_directory(store, path).await {
        return Ok(false);
    }
    let deleted = match is_hdfs(store) {
        true => store.delete(path).await,
        false => delete_empty_tree(store, path.clone()).await.map(drop),
    };
    match deleted {
        // Another user's empty directory does no harm.
        Ok(()) | Err(Error::PermissionDenied { .. } | Error::NotFound { .. }) => Ok(true),
        Err(error) => Err(error),
    }
}

/// Returns whether it is gone. It stops at the first file, so another writer's many directories cost little.
fn delete_empty_tree(store: &dyn ObjectStore, path: Path) -> BoxFuture<'_, Result<bool>> {
    Box::pin(async move {
        let listed = store.list_with_delimiter(Some(&path)).await?;
        if !listed.objects.is_empty() {
            return Ok(false);
        }

        let children = listed.common_prefixes.into_iter().filter(|child| *child != path);
        let deletions = Vec::from_iter(children.map(|child| delete_empty_tree(store, child)));
        let mut deletions = stream::iter(deletions).buffer_unordered(DELETED_AT_ONCE);
        while let Some(is_gone) = deletions.next().await {
            if !is_gone? {
                return Ok(false);
            }
        }
        // It fails if somebody has put a file there meanwhile.
        Ok(matches!(store.delete(&path).await, Ok(()) | Err(Error::NotFound { .. })))
    })
}
