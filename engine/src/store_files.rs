//! Whole files in stores, for `submit`, which links no store's library: scripts at URLs, staged files and event logs.

use crate::settings::Settings;
use crate::store::{Stores, address};
use datafusion::execution::object_store::ObjectStoreRegistry;
use firesteel_sources::files::directories::delete_if_empty;
use futures::{StreamExt, TryStreamExt};
use object_store::buffered::BufWriter;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use tokio::io::AsyncWriteExt;
use url::Url;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Each place is a URL or an absolute path. `submit/src/store_files.rs` writes these.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Operation {
    /// Pairs of a source and a target.
    Copy(Vec<(String, String)>),
    /// Leaves a target alone that is there. Answers with the target.
    CopyIfAbsent(String, String),
    /// Answers with the file, if it is there.
    Find(String),
    /// Answers with the files and directories that are directly in a directory.
    List(String),
    /// A file, or a directory with all in it.
    Delete(String),
}

/// A directory has neither size nor time.
#[derive(Default, Serialize)]
pub struct Entry {
    name: String,
    bytes: u64,
    modified_ms: i64,
}

struct Place {
    store: Arc<dyn ObjectStore>,
    path: Path,
    on_disk: Option<std::path::PathBuf>,
    is_hdfs: bool,
}

pub async fn run(conf: &BTreeMap<String, String>, operation: Operation) -> Result<Vec<Entry>> {
    let stores = Stores::new(Settings::parse(conf)?.store_options_here(), std::env::temp_dir());
    let open = |written: &str| Place::open(&stores, written);

    match operation {
        Operation::Copy(pairs) => {
            for (source, target) in pairs {
                open(&source)?.copy_to(&open(&target)?).await?;
            }
            Ok(Vec::new())
        }
        Operation::CopyIfAbsent(source, target) => {
            let target = open(&target)?;
            open(&source)?.copy_if_absent(&target).await?;
            target.find().await
        }
        Operation::Find(file) => open(&file)?.find().await,
        Operation::List(directory) => open(&directory)?.list().await,
        Operation::Delete(place) => open(&place)?.delete().await.map(|()| Vec::new()),
    }
}

impl Place {
    fn open(stores: &Stores, written: &str) -> Result<Self> {
        let url = match written.starts_with('/') {
            true => Url::from_file_path(written).map_err(|()| format!("{written} is no path"))?,
            false => Url::parse(&address::inside(written).unwrap_or_else(|| written.to_owned()))?,
        };
        let store =
            stores.get_store(&url).map_err(|error| firesteel_runtime::error_text::friendly(&error))?;
        let on_disk = url.to_file_path().ok().filter(|_| url.scheme() == "file");
        let is_hdfs = matches!(url.scheme(), "hdfs" | "viewfs");
        Ok(Self { store, path: Path::from_url_path(url.path())?, on_disk, is_hdfs })
    }

    /// YARN needs a file's exact time, but our stores put a hash into the fraction of the second. Object stores have none of their
    /// own, and on HDFS the ETag begins with the time.
    fn entry(&self, file: ObjectMeta) -> Entry {
        let in_tag = || i64::from_str_radix(file.e_tag.as_ref()?.split_once('-')?.0, 16).ok();
        let modified_ms = match self.on_disk {
            Some(_) => file.last_modified.timestamp_millis(),
            None => in_tag().filter(|_| self.is_hdfs).unwrap_or(file.last_modified.timestamp() * 1000),
        };
        Entry { name: file.location.filename().unwrap_or_default().to_owned(), bytes: file.size, modified_ms }
    }

    async fn find(&self) -> Result<Vec<Entry>> {
        match self.store.head(&self.path).await {
            Ok(file) => Ok(vec![self.entry(file)]),
            Err(object_store::Error::NotFound { .. }) => Ok(Vec::new()),
            Err(error) => Err(error.into()),
        }
    }

    async fn copy_to(&self, target: &Self) -> Result<()> {
        let mut chunks = self.store.get(&self.path).await?.into_stream();
        let mut writer = BufWriter::new(Arc::clone(&target.store), target.path.clone());
        while let Some(chunk) = chunks.try_next().await? {
            writer.put(chunk).await?;
        }
        Ok(writer.shutdown().await?)
    }

    /// YARN refuses a file whose time has changed since it was named, so of two writers at once the second must lose.
    async fn copy_if_absent(&self, target: &Self) -> Result<()> {
        let temporary = Self {
            store: Arc::clone(&target.store),
            path: Path::parse(format!("{}.{}", target.path, uuid::Uuid::new_v4().simple()))?,
            on_disk: None,
            is_hdfs: target.is_hdfs,
        };
        self.copy_to(&temporary).await?;

        let renamed = target.store.rename_if_not_exists(&temporary.path, &target.path).await;
        if renamed.is_err() {
            temporary.delete().await?;
        }
        match renamed {
            Ok(()) | Err(object_store::Error::AlreadyExists { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    async fn list(&self) -> Result<Vec<Entry>> {
        let listed = match self.store.list_with_delimiter(Some(&self.path)).await {
            Err(object_store::Error::NotFound { .. }) => return Ok(Vec::new()),
            listed => listed?,
        };
        let names = listed.common_prefixes.iter().filter_map(Path::filename);
        let directories = names.map(|name| Entry { name: name.to_owned(), ..Entry::default() });
        Ok(directories.chain(listed.objects.into_iter().map(|file| self.entry(file))).collect())
    }

    async fn delete(&self) -> Result<()> {
        // A disk's store would leave the directories.
        if let Some(directory) = self.on_disk.as_ref().filter(|path| path.is_dir()) {
            return Ok(tokio::fs::remove_dir_all(directory).await?);
        }

        let is_failure = |error: &object_store::Error| !matches!(error, object_store::Error::NotFound { .. });
        let mut files = match self.find().await?.is_empty() {
            true => self
                .store
                .delete_stream(self.store.list(Some(&self.path)).map_ok(|file| file.location).boxed()),
            false => self.store.delete_stream(futures::stream::iter([Ok(self.path.clone())]).boxed()),
        };
        while let Some(deleted) = files.next().await {
            if let Some(error) = deleted.err().filter(is_failure) {
                return Err(error.into());
            }
        }
        delete_if_empty(self.store.as_ref(), &self.path).await?;
        Ok(())
    }
}
