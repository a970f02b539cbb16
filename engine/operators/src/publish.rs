//! What happens in a target when files have moved there.

use datafusion::object_store::path::Path;
use datafusion::object_store::{self, ObjectStore, ObjectStoreExt, PutPayload, Result};
use futures::{StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The name of its file among those that a query has written.
pub const PUBLICATION: &str = "_firesteel_publication";
/// A directory for the file of a result without rows. No task knows whether the others have any.
pub const IF_EMPTY: &str = "_firesteel_if_empty";
/// Tells other programs that all files are there.
const SUCCESS: &str = "_SUCCESS";
const AT_ONCE: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Publication {
    /// Part of the names of all files of this write, and of no others.
    pub id: String,
    pub replaced: Replaced,
}

/// Which files of earlier writes go.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Replaced {
    Nothing,
    /// Those in directories with all these names; without any, all.
    Within(Vec<String>),
    /// In directories that have got new files.
    Partitions,
}

impl Publication {
    /// What its file holds.
    pub fn to_json(&self) -> Vec<u8> {
        // There is nothing in it that JSON has not.
        serde_json::to_vec(self).unwrap_or_default()
    }

    pub fn from_json(text: &[u8]) -> Option<Self> {
        serde_json::from_slice(text).ok()
    }

    fn has_written(&self, file: &Path) -> bool {
        file.filename().is_some_and(|name| name.contains(&self.id))
    }

    /// Keeps the file without rows only if there is no other.
    async fn settle_empty(&self, store: &dyn ObjectStore, target: &Path) -> Result<Vec<Path>> {
        let own = async |directory: &Path| -> Result<Vec<Path>> {
            let files = store.list_with_delimiter(Some(directory)).await?.objects;
            Ok(files.into_iter().map(|file| file.location).filter(|file| self.has_written(file)).collect())
        };
        let spares = own(&target.clone().join(IF_EMPTY)).await?;
        for spare in &spares {
            let settled = match own(target).await?.is_empty() {
                true => store.rename(spare, &target.clone().join(spare.filename().unwrap_or_default())).await,
                false => store.delete(spare).await,
            };
            if !matches!(settled, Err(object_store::Error::NotFound { .. })) {
                settled?;
            }
        }
        Ok(spares)
    }

    /// When all new files are in place. May be repeated, also while another process does the same. Returns the files that have gone.
    pub async fn publish(&self, store: &dyn ObjectStore, target: &Path) -> Result<Vec<Path>> {
        let mut gone = self.settle_empty(store, target).await?;
        if self.replaced != Replaced::Nothing {
            let files: Vec<Path> =
                store.list(Some(target)).map_ok(|file| file.location).try_collect().await?;
            let is_new = |file: &Path| self.has_written(file);
            let changed: BTreeSet<Option<Path>> =
                files.iter().filter(|file| is_new(file)).map(Path::parent).collect();
            let is_old = |file: &Path| match &self.replaced {
                Replaced::Within(names) => names.iter().all(|name| {
                    file.prefix_match(target).into_iter().flatten().any(|part| part.as_ref() == name)
                }),
                _ => changed.contains(&file.parent()),
            };
            gone.extend(files.into_iter().filter(|file| !is_new(file) && is_old(file)));
            let removed = futures::stream::iter(gone.clone()).map(|file| async move {
                match store.delete(&file).await {
                    Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
                    Err(error) => Err(error),
                }
            });
            removed.buffer_unordered(AT_ONCE).try_collect::<Vec<()>>().await?;
        }
        store.put(&target.clone().join(SUCCESS), PutPayload::new()).await?;
        // Only there if nobody has led the files through another directory.
        match store.delete(&target.clone().join(PUBLICATION)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(gone),
            Err(error) => Err(error),
        }
    }
}
