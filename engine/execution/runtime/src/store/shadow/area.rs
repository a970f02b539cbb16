//! Where the content of a store's diverted objects lies: in the shadow's directory, or in the shadow's own store.
//!
//! The latter is how a driver and its executors tell each other of changes, without a call between them. Whoever changes a key writes
//! `keys/HASH`, by which executors find it. An executor then leaves a file in `news/`, by which the driver learns of the key.

use super::changes::{Change, failed};
use futures::TryStreamExt;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{Error, ObjectStore, ObjectStoreExt, PutPayload, Result};
use sha2::{Digest, Sha256};
use std::sync::Arc;
use uuid::Uuid;

const NEWS: &str = "news";

#[derive(Debug, Clone)]
pub struct Area {
    pub(super) store: Arc<dyn ObjectStore>,
    root: Path,
}

/// An executor's word that a key has changed.
pub(super) struct News {
    file: Path,
    hash: String,
}

pub fn new_file_name() -> String {
    Uuid::new_v4().simple().to_string()
}

/// A key may be too long for a name, or have letters that the store does not take.
fn hash_of(key: &Path) -> String {
    data_encoding::HEXLOWER.encode(&Sha256::digest(key.as_ref()))
}

/// Callers would blame the table that they were asked for.
pub(super) fn unusable(error: Error) -> Error {
    Error::Generic { store: "shadow (its directory, or --shadow-store)", source: Box::new(error) }
}

impl Area {
    pub fn new(store: Arc<dyn ObjectStore>, root: Path) -> Self {
        Self { store, root }
    }

    pub fn on_disk(directory: &std::path::Path) -> Result<Self> {
        Ok(Self::new(Arc::new(LocalFileSystem::new()), Path::from_absolute_path(directory)?))
    }

    fn path(&self, directory: &str, name: &str) -> Path {
        self.root.clone().join(directory).join(name)
    }

    pub(super) fn content(&self, file: &str) -> Path {
        self.path("objects", file)
    }

    /// A file that stays costs only space.
    pub(super) async fn discard(&self, file: &str) {
        let _ = self.store.delete(&self.content(file)).await;
    }

    pub(super) async fn set_last_change(&self, key: &Path, change: &Change) -> Result<()> {
        let json = serde_json::to_vec(change).map_err(failed)?;
        self.store.put(&self.path("keys", &hash_of(key)), json.into()).await.map(drop)
    }

    pub(super) async fn last_change(&self, key: &Path) -> Result<Option<Change>> {
        match self.change_by_hash(&hash_of(key)).await {
            Err(Error::NotFound { .. }) => Ok(None),
            found => found.map(Some),
        }
    }

    async fn change_by_hash(&self, hash: &str) -> Result<Change> {
        let json = self.store.get(&self.path("keys", hash)).await?.bytes().await?;
        serde_json::from_slice(&json).map_err(failed)
    }

    /// It names only the key, so the order of news does not matter.
    pub(super) async fn tell_driver(&self, key: &Path) -> Result<()> {
        let name = format!("{}-{}", hash_of(key), new_file_name());
        self.store.put(&self.path(NEWS, &name), PutPayload::new()).await.map(drop)
    }

    pub(super) async fn news(&self) -> Result<Vec<News>> {
        let listed = self.store.list(Some(&self.root.clone().join(NEWS)));
        let files: Vec<Path> =
            listed.map_ok(|object| object.location).try_collect().await.map_err(unusable)?;
        let news = files.into_iter().filter_map(|file| {
            // HDFS shows a file under another name while it is written.
            let (hash, id) = file.filename()?.split_once('-')?;
            let is_whole = !hash.starts_with('.') && Uuid::try_parse(id).is_ok();
            let hash = hash.to_owned();
            is_whole.then_some(News { file, hash })
        });
        Ok(news.collect())
    }

    /// The news is removed once `record` has taken the change.
    pub(super) async fn take(&self, news: News, record: impl FnOnce(Change) -> Result<()>) -> Result<()> {
        record(self.change_by_hash(&news.hash).await?)?;
        self.store.delete(&news.file).await
    }
}
