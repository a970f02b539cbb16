//! A table on a disk or in a store, and writes to it whose files are empty: the protocol never reads them.

use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_sources::directory::{
    self, CommitError, Directory, DirectoryCommitter, DirectoryTarget, DirectoryWrite, DiskStorage, IfExists,
    ObjectStorage, OverwriteScope, Storage, Timing, committed_files,
};
use firesteel_sources::files::disk::LocalDisk;
use firesteel_sources::files::listing::{self, PathKind};
use futures::TryStreamExt;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;

/// Paths relative to the table.
pub type Files = BTreeSet<String>;

const NEVER: Duration = Duration::from_secs(3600);
/// Never takes another writer for dead.
pub const PATIENT: Timing =
    Timing { heartbeat: NEVER, lease: NEVER, poll: Duration::from_micros(200), retention: NEVER };
/// Takes every other writer for dead.
pub const IMPATIENT: Timing = Timing { lease: Duration::ZERO, ..PATIENT };

pub const ALL: OverwriteScope = OverwriteScope::Within(Vec::new());

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Medium {
    Disk,
    Store,
}

pub const MEDIA: [Medium; 2] = [Medium::Disk, Medium::Store];

#[derive(Clone)]
pub struct Table {
    runtime: Arc<RuntimeEnv>,
    url: ObjectStoreUrl,
    pub store: Arc<dyn ObjectStore>,
    pub storage: Arc<dyn Storage>,
    pub path: Path,
    _home: Option<Arc<TempDir>>,
}

impl Table {
    /// One that does not exist yet.
    pub fn new(medium: Medium) -> Self {
        let runtime = Arc::new(RuntimeEnv::default());
        if medium == Medium::Store {
            let (url, store) = (ObjectStoreUrl::parse("memory://").unwrap(), Arc::new(InMemory::new()));
            runtime.register_object_store(url.as_ref(), store.clone());
            let storage = Arc::new(ObjectStorage::new(store.clone()));
            return Self { runtime, url, store, storage, path: Path::from("t"), _home: None };
        }
        // In memory: thousands of commits sync their files.
        let (home, url) = (tempfile::tempdir_in("/dev/shm").unwrap(), ObjectStoreUrl::local_filesystem());
        let path = Path::from_absolute_path(home.path().join("t")).unwrap();
        let store = Arc::new(LocalDisk::default());
        runtime.register_object_store(url.as_ref(), store.clone());
        Self { runtime, url, store, storage: Arc::new(DiskStorage), path, _home: Some(Arc::new(home)) }
    }

    /// With a file in each of the partitions, and `_SUCCESS`.
    pub async fn with(medium: Medium, partitions: &[&str]) -> (Self, Files) {
        let table = Self::new(medium);
        let write = table.write(ALL, partitions);
        write.run(&table.storage, PATIENT).await.unwrap();
        (table, write.files)
    }

    /// A directory in the table, as a table.
    pub fn below(&self, name: &str) -> Self {
        Self { path: self.at(name), ..self.clone() }
    }

    pub fn at(&self, name: &str) -> Path {
        Path::parse(format!("{}/{name}", self.path)).unwrap()
    }

    pub fn on_disk(&self) -> PathBuf {
        PathBuf::from(format!("/{}", self.path))
    }

    pub async fn put(&self, name: &str) {
        self.store.put(&self.at(name), "x".into()).await.unwrap();
    }

    pub fn write(&self, overwrite: OverwriteScope, partitions: &[&str]) -> Write {
        self.write_if(IfExists::Write, overwrite, partitions)
    }

    pub fn write_if(&self, if_exists: IfExists, overwrite: OverwriteScope, partitions: &[&str]) -> Write {
        let id = uuid::Uuid::new_v4().to_string();
        let name =
            |(at, partition)| format!("{partition}/part-{at}-{id}.csv").trim_start_matches('/').to_owned();
        let files = partitions.iter().enumerate().map(name).collect();
        let names_outermost = matches!(&overwrite, OverwriteScope::Within(names)
            if partitions.iter().all(|partition| partition.starts_with(&names.join("/"))));
        let write = DirectoryWrite {
            id,
            overwrite,
            if_exists,
            success_marker: true,
            has_exact_names: false,
            names_outermost,
            relocated: Default::default(),
        };
        let target = DirectoryTarget { store: self.url.clone(), path: self.path.clone(), write };
        Write { store: Arc::clone(&self.store), directory: Directory::for_target(&target).unwrap(), files }
    }

    pub async fn exists(&self) -> bool {
        directory::exists(&self.runtime, &self.url, &self.path).await.unwrap()
    }

    /// Whether a query finds the path.
    pub async fn is_found(&self) -> bool {
        listing::list(&self.store, &self.url, &self.path, PathKind::Directory).await.unwrap().is_some()
    }

    pub async fn list(&self) -> object_store::Result<Vec<object_store::ObjectMeta>> {
        self.store.list(Some(&self.path)).try_collect().await
    }

    pub fn relative(&self, files: Vec<object_store::ObjectMeta>) -> Files {
        let name = |file: object_store::ObjectMeta| {
            file.location.as_ref()[self.path.as_ref().len() + 1..].to_owned()
        };
        files.into_iter().map(name).filter(|name| !name.ends_with("_SUCCESS")).collect()
    }

    /// The data files that Firesteel reads.
    pub async fn read(&self) -> Files {
        self.relative(committed_files(&self.store, &self.path, || self.list()).await.unwrap())
    }

    /// All files but `_SUCCESS`, those of the protocol too.
    pub async fn all(&self) -> Files {
        self.relative(self.list().await.unwrap())
    }

    /// The data files that other programs read.
    pub async fn read_by_others(&self) -> Files {
        self.all().await.into_iter().filter(|name| !name.contains(".firesteel/")).collect()
    }

    pub async fn has_success_marker(&self) -> bool {
        self.store.head(&self.at("_SUCCESS")).await.is_ok()
    }

    /// What Firesteel reads; checks that others read the same wherever `_SUCCESS` tells them to.
    pub async fn read_checked(&self, case: &str) -> Files {
        let files = self.read().await;
        if self.has_success_marker().await {
            assert_eq!(self.read_by_others().await, files, "{case}: a false _SUCCESS");
        }
        files
    }
}

#[derive(Clone)]
pub struct Write {
    store: Arc<dyn ObjectStore>,
    pub directory: Directory,
    pub files: Files,
}

impl Write {
    pub fn id(&self) -> &str {
        &self.directory.target().write.id
    }

    pub fn committer(&self, storage: &Arc<dyn Storage>, timing: Timing) -> DirectoryCommitter {
        DirectoryCommitter::new(Arc::clone(storage), self.directory.clone(), timing)
    }

    pub async fn stage_file(&self, name: &str) {
        let path = Path::parse(format!("{}/{name}", self.directory.staging())).unwrap();
        self.store.put(&path, "x".into()).await.unwrap();
    }

    /// Prepares, and does the work of the tasks.
    pub async fn stage(&self, committer: &DirectoryCommitter) -> Result<(), CommitError> {
        committer.prepare().await?;
        for file in &self.files {
            self.stage_file(file).await;
        }
        Ok(())
    }

    /// The whole write, as a driver runs it.
    pub async fn run(&self, storage: &Arc<dyn Storage>, timing: Timing) -> Result<(), CommitError> {
        let committer = self.committer(storage, timing);
        let outcome = async {
            self.stage(&committer).await?;
            committer.commit(None).await
        };
        let outcome = outcome.await;
        let _ = committer.abandon().await;
        outcome
    }
}

pub fn union(one: &Files, other: &Files) -> Files {
    one.union(other).cloned().collect()
}
