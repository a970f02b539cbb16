//! An operator's files in the checkpoint, for the driver and for tasks. They are called `BATCH-UUID`.
//!
//! A look-up reads a few bytes here and there, so files of an object store are read from a local copy.

use crate::batch::failed;
use datafusion::common::{exec_datafusion_err, internal_datafusion_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::object_store::path::Path;
use firesteel_sources::SourceError;
use firesteel_sources::warehouse::file_access::FileAccess;
use firesteel_spark_files::Location;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::{invalid_stream, is_retryable};
use firesteel_spark_tree::Condition;
use firesteel_state::{BlockCache, ReadAt, StateFiles, StoreManifest};
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use std::fs::{self, File};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{ErrorKind, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use tempfile::NamedTempFile;

/// The condition of a task that cannot use the checkpoint.
pub const NOT_SHARED: &str = "STREAMING_CHECKPOINT_NOT_SHARED";
/// On a disk, it holds the token by which a task knows the driver's directory from another of that path.
const TOKEN_FILE: &str = "token";

pub struct OperatorFiles {
    pub directory: Directory,
    /// The batch that writes.
    pub batch: u64,
    /// This process's own directory.
    pub scratch: PathBuf,
    /// Only in the driver: a task reads each block once.
    cache: Option<BlockCache>,
    token: Option<String>,
}

/// What a task needs to open the same files.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FilesAddress {
    store: String,
    path: String,
    batch: u64,
    token: Option<String>,
}

/// Takes a condition through DataFusion and the scheduler.
pub fn carried(condition: Condition) -> DataFusionError {
    match is_retryable(&condition) {
        true => SourceError::retryable(condition.state, condition.carried()).into(),
        false => SourceError::new(condition.state, condition.carried()).into(),
    }
}

/// It goes with the runtime. A disk manager whose files have checksums does not name it, so it is asked for a file.
fn spill_directory(runtime: &RuntimeEnv) -> Option<PathBuf> {
    let file = runtime.disk_manager.create_tmp_file("streaming state").ok()?;
    Some(file.path()?.parent()?.to_owned())
}

impl OperatorFiles {
    pub fn new(directory: Directory, batch: u64, runtime: &RuntimeEnv) -> Self {
        let scratch = spill_directory(runtime).unwrap_or_else(std::env::temp_dir);
        Self { directory, batch, scratch, cache: Some(BlockCache::default()), token: None }
    }

    pub fn address(&mut self) -> Result<FilesAddress, Condition> {
        if self.token.is_none() && self.directory.on_disk().is_some() {
            let token = uuid::Uuid::new_v4().to_string();
            self.directory.overwrite(TOKEN_FILE, token.clone().into())?;
            self.token = Some(token);
        }

        let Location { url, root, .. } = &self.directory.location;
        Ok(FilesAddress {
            store: url.to_string(),
            path: root.to_string(),
            batch: self.batch,
            token: self.token.clone(),
        })
    }

    pub fn in_task(address: &FilesAddress, runtime: &RuntimeEnv) -> Result<Self> {
        let url = ObjectStoreUrl::parse(&address.store)?;
        let root = Path::parse(&address.path).map_err(|error| internal_datafusion_err!("{error}"))?;
        let directory = Directory::at(Location { store: runtime.object_store(&url)?, url, root });

        let look = |path: &std::path::Path| {
            Ok((fs::read_to_string(path.join(TOKEN_FILE)).ok(), tempfile::tempfile_in(path)))
        };
        if let Some(seen) = directory.with_disk(FileAccess::Write, look) {
            let refused = |why: String| carried(invalid_stream(NOT_SHARED, why));
            let (token, written) = seen.map_err(|error| carried(directory.failed(error)))?;
            if token != address.token {
                return Err(refused("an executor does not see its checkpoint".to_owned()));
            }
            written.map_err(|error| {
                refused(format!("an executor cannot write to its checkpoint ({})", error.kind()))
            })?;
        }
        Ok(Self { cache: None, ..Self::new(directory, address.batch, runtime) })
    }

    /// `None` where files are read in place.
    fn copies(&self) -> Option<PathBuf> {
        let is_remote = self.directory.on_disk().is_none() && !self.directory.is_in_memory();
        let id = BuildHasherDefault::<DefaultHasher>::new().hash_one(self.directory.address());
        is_remote.then(|| self.scratch.join(format!("state-{id:x}")))
    }

    /// Deletes the local copies of files that compaction has replaced.
    pub fn drop_unused_copies(&self, stores: &[StoreManifest]) {
        let Some(Ok(copies)) = self.copies().map(fs::read_dir) else { return };
        let is_unused = unused(stores, self.batch);
        for copy in copies.flatten().filter(|copy| is_unused(&copy.file_name().to_string_lossy())) {
            // Another task may have been quicker.
            let _ = fs::remove_file(copy.path());
        }
    }

    pub fn delete_unused(&self, stores: &[StoreManifest], first_open_batch: u64) {
        let is_unused = unused(stores, first_open_batch);
        let files = self.directory.files().unwrap_or_default();
        self.directory.delete_files(
            files.into_iter().filter(|file| file.location.filename().is_some_and(&is_unused)).collect(),
        );
    }

    /// For a file that is read once, and whose name may come again.
    pub fn open_once(&self, name: &str) -> Result<Box<dyn ReadAt>, Condition> {
        let content = self.open(name).map_err(failed)?;
        if let Some(copies) = self.copies() {
            fs::remove_file(copies.join(name)).map_err(failed)?;
        }
        Ok(content)
    }

    fn missing(&self, name: &str) -> DataFusionError {
        self.damaged(name, "the file is missing")
    }
}

/// Whether a file is of a batch before `first_open_batch` and in no run. A killed writer leaves `.NAME.UUID`.
fn unused(stores: &[StoreManifest], first_open_batch: u64) -> impl Fn(&str) -> bool {
    let used: HashSet<&str> =
        stores.iter().flat_map(StoreManifest::files).map(|file| file.name.as_str()).collect();
    move |name| {
        let batch =
            name.trim_start_matches('.').split_once('-').and_then(|(batch, _)| batch.parse::<u64>().ok());
        batch.is_some_and(|batch| batch < first_open_batch) && !used.contains(name)
    }
}

/// Other tasks see the copy whole or not at all.
fn write_copy(
    copies: &std::path::Path,
    name: &str,
    fill: impl FnOnce(&mut File) -> Result<()>,
) -> Result<File> {
    let failed =
        |error| exec_datafusion_err!("{} cannot hold a copy of a stream's state: {error}", copies.display());
    let mut copy = fs::create_dir_all(copies).and_then(|()| NamedTempFile::new_in(copies)).map_err(failed)?;
    fill(copy.as_file_mut())?;
    copy.persist(copies.join(name)).map_err(|error| failed(error.error))
}

impl StateFiles for OperatorFiles {
    fn open(&self, name: &str) -> Result<Box<dyn ReadAt>> {
        let file = if let Some(copies) = self.copies() {
            let download = |copy: &mut File| match self.directory.read_into(name, copy).map_err(carried)? {
                true => Ok(()),
                false => Err(self.missing(name)),
            };
            File::open(copies.join(name)).or_else(|_| write_copy(&copies, name, download))?
        } else if let Some(opened) =
            self.directory.below(name).with_disk(FileAccess::Read, |path| File::open(path))
        {
            opened.map_err(|error| match error.kind() {
                ErrorKind::NotFound => self.missing(name),
                _ => carried(self.directory.below(name).failed(error)),
            })?
        } else {
            return Ok(Box::new(
                self.directory.read(name).map_err(carried)?.ok_or_else(|| self.missing(name))?,
            ));
        };
        Ok(Box::new(LocalFile { size: file.metadata()?.len(), file }))
    }

    fn cache(&self) -> Option<&BlockCache> {
        self.cache.as_ref()
    }

    fn create(&self, bytes: Vec<u8>) -> Result<String> {
        let name = format!("{}-{}", self.batch, uuid::Uuid::new_v4().simple());
        if let Some(copies) = self.copies() {
            write_copy(&copies, &name, |copy| Ok(copy.write_all(&bytes)?))?;
        }
        self.directory.overwrite(&name, bytes).map_err(carried)?;
        Ok(name)
    }

    fn damaged(&self, name: &str, cause: &str) -> DataFusionError {
        // The user may restore the original.
        if let Some(copies) = self.copies() {
            let _ = fs::remove_file(copies.join(name));
        }
        carried(self.directory.below(name).unusable(cause))
    }
}

struct LocalFile {
    file: File,
    size: u64,
}

impl ReadAt for LocalFile {
    fn read_at(&self, range: Range<u64>) -> Result<Vec<u8>> {
        let mut bytes = vec![0; range.end.min(self.size).saturating_sub(range.start) as usize];
        self.file.read_exact_at(&mut bytes, range.start)?;
        Ok(bytes)
    }
}
