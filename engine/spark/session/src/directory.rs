//! The files below a directory of a checkpoint or a sink.
//!
//! Calls block and are never cancelled: when `stop()` has returned, no write of that run is under way.

use crate::context::StatementContext;
use crate::errors::{invalid_stream, of_engine};
use bytes::Bytes;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::object_store::memory::InMemory;
use datafusion::object_store::path::Path;
use datafusion::object_store::{Error, ObjectMeta, ObjectStoreExt, PutMode};
use firesteel_sources::authorization::Privilege;
use firesteel_sources::warehouse::file_access::{self, FileAccess};
use firesteel_spark_files::Location;
use firesteel_spark_tree::Condition;
use futures::{StreamExt, TryStreamExt};
use std::fmt::Display;
use std::io::Write;
use std::sync::Arc;
use tokio::runtime::Handle;

#[derive(Clone)]
pub struct Directory {
    pub location: Location,
    runtime: Handle,
}

impl Directory {
    pub fn open(cx: &StatementContext<'_>, path: &str) -> Result<Self, Condition> {
        let path = cx.data_path(path)?;
        cx.authorize_path(&path, Privilege::Modify)?;
        cx.with_files(async |files| Ok(Self::at(files.location(&path)?)))
    }

    /// From within the runtime.
    pub fn at(location: Location) -> Self {
        Self { location, runtime: Handle::current() }
    }

    /// For a checkpoint that ends with its query.
    pub fn in_memory(cx: &StatementContext<'_>) -> Result<Self, Condition> {
        let url = ObjectStoreUrl::parse("memory://").map_err(|error| of_engine(&error))?;
        let location = Location { store: Arc::new(InMemory::new()), url, root: Path::default() };
        Ok(Self { location, runtime: cx.wait(async { Handle::current() })? })
    }

    pub fn below(&self, name: impl Display) -> Self {
        Self {
            location: Location { root: self.path(name), ..self.location.clone() },
            runtime: self.runtime.clone(),
        }
    }

    fn path(&self, name: impl Display) -> Path {
        self.location.root.clone().join(name.to_string())
    }

    pub fn address(&self) -> String {
        format!("{}{}", self.location.url.as_str(), self.location.root)
    }

    /// `None` in an object store, which has no directories.
    pub fn on_disk(&self) -> Option<std::path::PathBuf> {
        self.location.url.as_str().starts_with("file:").then(|| format!("/{}", self.location.root).into())
    }

    /// Runs `work` on its path, with the rights that the warehouse's guard gives. `None` in an object store.
    pub fn with_disk<T: Send + 'static>(
        &self,
        access: FileAccess,
        work: impl FnOnce(&std::path::Path) -> std::io::Result<T> + Send + 'static,
    ) -> Option<std::io::Result<T>> {
        let path = self.on_disk()?;
        Some(match file_access::is_guarded() {
            true => self.runtime.block_on(file_access::on_disk(path, access, work)),
            false => work(&path),
        })
    }

    pub fn is_in_memory(&self) -> bool {
        self.location.url.as_str().starts_with("memory:")
    }

    pub fn failed(&self, error: impl Display) -> Condition {
        let message = format!("{} cannot be read or written: {error}", self.address());
        Condition::new("STREAMING_LOG_IO_FAILED", "58030", message)
            .raised_as("org.apache.spark.SparkException")
    }

    /// A query cannot go on from what is here.
    pub fn unusable(&self, why: impl Display) -> Condition {
        let message = format!(
            "the query cannot go on from {}: {why}; restore that, or start anew with another checkpointLocation",
            self.address()
        );
        invalid_stream("INVALID_STREAMING_CHECKPOINT", message)
    }

    pub fn read(&self, name: impl Display) -> Result<Option<Bytes>, Condition> {
        let path = self.path(name);
        match self.runtime.block_on(async { self.location.store.get(&path).await?.bytes().await }) {
            Err(Error::NotFound { .. }) => Ok(None),
            read => read.map(Some).map_err(|error| self.failed(error)),
        }
    }

    /// Piece by piece. False if there is no such file.
    pub fn read_into(&self, name: impl Display, target: &mut impl Write) -> Result<bool, Condition> {
        let mut pieces = match self
            .runtime
            .block_on(async { Ok(self.location.store.get(&self.path(name)).await?.into_stream()) })
        {
            Err(Error::NotFound { .. }) => return Ok(false),
            pieces => pieces.map_err(|error| self.failed(error))?,
        };
        while let Some(piece) =
            self.runtime.block_on(pieces.try_next()).map_err(|error| self.failed(error))?
        {
            target.write_all(&piece).map_err(|error| self.failed(format!("its local copy: {error}")))?;
        }
        Ok(true)
    }

    pub fn text(&self, name: impl Display) -> Result<Option<String>, Condition> {
        Ok(self.read(name)?.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
    }

    /// Fails if the file is there: then another run writes to the same log.
    pub fn create(&self, name: impl Display, text: String) -> Result<(), Condition> {
        let path = self.path(&name);
        match self.runtime.block_on(self.location.store.put_opts(&path, text.into(), PutMode::Create.into()))
        {
            Err(Error::AlreadyExists { .. }) => {
                let message = format!(
                    "another query has written {}/{name}; each needs a checkpoint and a sink of its own",
                    self.address()
                );
                Err(Condition::new("CONCURRENT_STREAM_LOG_UPDATE", "40000", message)
                    .raised_as("org.apache.spark.SparkException"))
            }
            written => written.map(drop).map_err(|error| self.failed(error)),
        }
    }

    /// The file's text, which is `new` if there was none.
    pub fn pinned(
        &self,
        name: &str,
        new: impl FnOnce() -> Result<String, Condition>,
    ) -> Result<String, Condition> {
        match self.text(name)? {
            Some(text) => Ok(text),
            None => new().and_then(|text| self.create(name, text.clone()).map(|()| text)),
        }
    }

    pub fn overwrite(&self, name: impl Display, bytes: Vec<u8>) -> Result<(), Condition> {
        let path = self.path(name);
        self.runtime
            .block_on(self.location.store.put(&path, bytes.into()))
            .map(drop)
            .map_err(|error| self.failed(error))
    }

    /// What cannot be deleted only takes room.
    pub fn delete(&self, name: impl Display) {
        let _ = self.runtime.block_on(self.location.store.delete(&self.path(name)));
    }

    pub fn delete_all(&self) {
        if self.with_disk(FileAccess::Write, |path| std::fs::remove_dir_all(path)).is_none() {
            self.delete_files(self.files().unwrap_or_default());
        }
    }

    pub fn delete_files(&self, files: Vec<ObjectMeta>) {
        let paths = futures::stream::iter(files).map(|file| Ok(file.location)).boxed();
        self.runtime.block_on(async { self.location.store.delete_stream(paths).count().await });
    }

    pub fn rename(&self, from: &Path, to: &Path) -> Result<(), Condition> {
        self.runtime.block_on(self.location.store.rename(from, to)).map_err(|error| self.failed(error))
    }

    /// At any depth.
    pub fn files(&self) -> Result<Vec<ObjectMeta>, Condition> {
        let listed = async { self.location.store.list(Some(&self.location.root)).try_collect().await };
        self.runtime.block_on(listed).map_err(|error| self.failed(error))
    }

    /// The numbers that the names of its files and directories begin with, ascending.
    pub fn numbers(&self) -> Result<Vec<u64>, Condition> {
        let listed =
            self.runtime.block_on(self.location.store.list_with_delimiter(Some(&self.location.root)));
        let listed = listed.map_err(|error| self.failed(error))?;
        let paths = listed.objects.iter().map(|file| &file.location).chain(&listed.common_prefixes);
        let mut numbers: Vec<u64> =
            paths.filter_map(|path| path.filename()?.trim_end_matches(".compact").parse().ok()).collect();
        numbers.sort_unstable();
        Ok(numbers)
    }
}
