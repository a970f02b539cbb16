//! What the commit protocol needs of a disk or an object store, and how an object store provides it.

use super::error::StorageError;
use super::layout::{CONTROL_DIRECTORY, file_name, join, relative};
use crate::files::directories::{delete_if_empty, is_hdfs, lists_from_any_key};
use crate::files::listing::with_short_first_page;
use async_trait::async_trait;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{CopyOptions, Error, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutPayload};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::SystemTime;

pub(super) type Result<T, E = StorageError> = std::result::Result<T, E>;

/// How many requests run at once.
pub(super) const AT_ONCE: usize = 64;

/// So many files are the most that [`Storage::first_files_after`] returns.
pub(super) const PAGE: usize = 20;

/// A file in a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub path: String,
    pub size: u64,
    pub modified: SystemTime,
    pub version: Option<String>,
    /// A symbolic link, which the listing has not followed.
    pub is_link: bool,
}

impl From<&ObjectMeta> for Entry {
    fn from(meta: &ObjectMeta) -> Self {
        let (path, modified) = (meta.location.to_string(), meta.last_modified.into());
        Self { path, size: meta.size, modified, version: meta.e_tag.clone(), is_link: false }
    }
}

/// An extension of a copy's options. It spares the store a request for the size.
#[derive(Debug, Clone, Copy)]
pub struct SourceSize(pub u64);

/// The outcome of a conditional put.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Created {
    Yes,
    Exists,
    Unsupported,
}

/// Paths begin at the root of the store, without a slash. A listing has to show every file that exists from its start to its end.
#[async_trait]
pub trait Storage: Send + Sync {
    /// All files below a directory. A file system lists each control directory before the data beside it; a store may not.
    async fn list(&self, directory: &str) -> Result<Vec<Entry>>;

    /// The names directly in a directory.
    async fn children(&self, directory: &str) -> Result<BTreeSet<String>>;

    /// One [`PAGE`] of the files below a directory whose relative paths sort behind `offset`, in their order and relative too. `None` if
    /// [`Self::children`] costs no more.
    async fn first_files_after(&self, _directory: &str, _offset: &str) -> Result<Option<Vec<String>>> {
        Ok(None)
    }

    /// `None` if there is no such file.
    async fn size(&self, path: &str) -> Result<Option<u64>>;

    async fn read(&self, path: &str) -> Result<Option<Bytes>>;

    /// Replaces a file atomically. Makes no directory: a write whose record was deleted cannot bring it back.
    async fn write(&self, path: &str, content: Bytes) -> Result<()>;

    /// As [`Self::write`], but only if the file does not exist, and durably.
    async fn create(&self, path: &str, content: Bytes) -> Result<Created>;

    /// Makes a staged file appear whole in the target. The staged one may stay. Fails once that is deleted.
    async fn place(&self, from: &str, to: &str, size: Option<u64>) -> Result<()>;

    /// As [`Self::place`] for the empty `_SUCCESS`, which gets the current time.
    async fn place_success_marker(&self, from: &str, to: &str) -> Result<()>;

    /// Files that do not exist are no error.
    async fn delete(&self, paths: Vec<String>) -> Result<()>;

    async fn delete_tree(&self, directory: &str) -> Result<()>;

    /// There a request may take effect after its sender has died or given up, and a directory is deleted file by file.
    fn is_object_store(&self) -> bool;

    /// Makes the target, its control directory, and these `directories` in that.
    async fn open_target(&self, target: &str, directories: Vec<String>, replaces_file: bool) -> Result<()>;

    /// Deletes the control directory if no write uses it, and undoes [`Self::open_target`] if nothing was committed.
    async fn close_target(&self, _target: &str) -> Result<()> {
        Ok(())
    }

    /// Fails if files in these directories cannot be deleted.
    async fn check_writable(&self, _directories: Vec<String>) -> Result<()> {
        Ok(())
    }

    /// Makes files, or the entries of directories, survive a loss of power.
    async fn sync(&self, _paths: Vec<String>) -> Result<()> {
        Ok(())
    }

    /// Deletes those that are empty, in this order.
    async fn delete_empty(&self, _directories: Vec<String>) -> Result<()> {
        Ok(())
    }
}

/// An object store or HDFS. What it has acknowledged is durable.
pub struct ObjectStorage(Arc<dyn ObjectStore>);

impl ObjectStorage {
    pub fn new(store: Arc<dyn ObjectStore>) -> Self {
        Self(store)
    }
}

fn found<T>(result: object_store::Result<T>) -> Result<Option<T>> {
    match result {
        Err(Error::NotFound { .. }) => Ok(None),
        other => Ok(Some(other?)),
    }
}

#[async_trait]
impl Storage for ObjectStorage {
    async fn list(&self, directory: &str) -> Result<Vec<Entry>> {
        let listed = self.0.list(Some(&Path::parse(directory)?)).map_ok(|meta| Entry::from(&meta));
        let mut entries: Vec<Entry> = found(listed.try_collect().await)?.unwrap_or_default();
        // An empty object `directory/` marks the directory itself.
        entries.retain(|entry| entry.path != directory);
        Ok(entries)
    }

    async fn children(&self, directory: &str) -> Result<BTreeSet<String>> {
        let directory = Path::parse(directory)?;
        let Some(listed) = found(self.0.list_with_delimiter(Some(&directory)).await)? else {
            return Ok(BTreeSet::new());
        };
        let paths = listed.common_prefixes.iter().chain(listed.objects.iter().map(|meta| &meta.location));
        Ok(paths
            .filter_map(|path| Some(path.prefix_match(&directory)?.next()?.as_ref().to_owned()))
            .collect())
    }

    async fn first_files_after(&self, directory: &str, offset: &str) -> Result<Option<Vec<String>>> {
        if !lists_from_any_key(self.0.as_ref()) {
            return Ok(None);
        }

        let offset = Path::parse(join(directory, offset))?;
        let listed = self.0.list_with_offset(Some(&Path::parse(directory)?), &offset).take(PAGE);
        let paths = listed.map_ok(|file| relative(directory, file.location.as_ref()).to_owned());
        found(with_short_first_page(paths.try_collect()).await)
    }

    async fn size(&self, path: &str) -> Result<Option<u64>> {
        if file_name(path).is_empty() {
            return Ok(None);
        }
        Ok(found(self.0.head(&Path::parse(path)?).await)?.map(|meta| meta.size))
    }

    async fn read(&self, path: &str) -> Result<Option<Bytes>> {
        let path = Path::parse(path)?;
        found(async { self.0.get(&path).await?.bytes().await }.await)
    }

    async fn write(&self, path: &str, content: Bytes) -> Result<()> {
        self.0.put(&Path::parse(path)?, content.into()).await?;
        Ok(())
    }

    async fn create(&self, path: &str, content: Bytes) -> Result<Created> {
        match self.0.put_opts(&Path::parse(path)?, content.into(), PutMode::Create.into()).await {
            Ok(_) => Ok(Created::Yes),
            Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => Ok(Created::Exists),
            Err(Error::NotImplemented { .. } | Error::NotSupported { .. }) => Ok(Created::Unsupported),
            Err(error) if error.to_string().contains("501 Not Implemented") => Ok(Created::Unsupported),
            Err(error) => Err(error.into()),
        }
    }

    async fn place(&self, from: &str, to: &str, size: Option<u64>) -> Result<()> {
        let from = Path::parse(from)?;
        let to = Path::parse(to)?;
        if is_hdfs(self.0.as_ref()) {
            return Ok(self.0.rename(&from, &to).await?);
        }

        let mut options = CopyOptions::new();
        if let Some(size) = size {
            options.extensions.insert(SourceSize(size));
        }
        Ok(self.0.copy_opts(&from, &to, options).await?)
    }

    async fn place_success_marker(&self, from: &str, to: &str) -> Result<()> {
        match self.place(from, to, Some(0)).await {
            // A commit that failed because the store refuses copies still gets its old marker back.
            Err(error) if !error.is_not_found() && self.size(from).await?.is_some() => {
                self.0.put(&Path::parse(to)?, PutPayload::new()).await?;
                Ok(())
            }
            placed => placed,
        }
    }

    async fn delete(&self, paths: Vec<String>) -> Result<()> {
        if paths.is_empty() {
            return Ok(());
        }
        let paths = futures::stream::iter(paths).map(|path| Ok(Path::parse(path)?));
        let mut deleted = self.0.delete_stream(paths.boxed());
        while let Some(result) = deleted.next().await {
            found(result)?;
        }
        Ok(())
    }

    async fn delete_tree(&self, directory: &str) -> Result<()> {
        self.delete(self.list(directory).await?.into_iter().map(|entry| entry.path).collect()).await?;
        self.delete_empty(vec![directory.to_owned()]).await
    }

    async fn delete_empty(&self, directories: Vec<String>) -> Result<()> {
        for directory in directories {
            // Of Azure's accounts only some have directories, and the first tells.
            if !delete_if_empty(self.0.as_ref(), &Path::parse(directory)?).await? && !is_hdfs(self.0.as_ref())
            {
                break;
            }
        }
        Ok(())
    }

    /// HDFS checks the right to delete a file even if there is none.
    async fn check_writable(&self, directories: Vec<String>) -> Result<()> {
        if !is_hdfs(self.0.as_ref()) {
            return Ok(());
        }
        self.delete(directories.iter().map(|directory| join(directory, ".firesteel-probe")).collect()).await
    }

    async fn close_target(&self, target: &str) -> Result<()> {
        self.delete_empty(vec![join(target, CONTROL_DIRECTORY)]).await
    }

    fn is_object_store(&self) -> bool {
        true
    }

    async fn open_target(&self, target: &str, _directories: Vec<String>, replaces_file: bool) -> Result<()> {
        match !replaces_file && is_file(self, target).await? {
            true => Err(StorageError::NotDirectory),
            false => Ok(()),
        }
    }
}

/// Whether an object with content has the name of the target. Readers would take it for the table. Keys that are good only below the
/// target cannot see it.
pub(super) async fn is_file(storage: &dyn Storage, target: &str) -> Result<bool> {
    match storage.size(target).await {
        Err(error) if error.is_denied() => Ok(false),
        size => Ok(size?.is_some_and(|size| size > 0)),
    }
}
