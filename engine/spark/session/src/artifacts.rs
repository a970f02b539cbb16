//! Files that a client has sent: local rows by their hash, modules for Python, what `addArtifacts` takes.

use crate::errors::internal;
use firesteel_sources::files::checksums::Checksums;
use firesteel_spark_tree::Condition;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// All of a session's files together, which are in the driver's memory. Local rows are on its disk and do not count.
pub const BYTES_MAX: usize = 1 << 30;

/// Begins the names of local rows.
const LOCAL_ROWS: &str = "cache/";

type Files = BTreeMap<String, Arc<Vec<u8>>>;

/// A path such as `pyfiles/helpers.py`, and the content.
pub type Artifact = (String, Arc<Vec<u8>>);

#[derive(Debug, Default)]
pub struct Artifacts {
    files: Mutex<Files>,
    rows: Mutex<SpilledRows>,
}

/// No client says when it is done with local rows, so they stay in one temporary file until the session ends.
#[derive(Debug, Default)]
struct SpilledRows {
    file: Option<Arc<File>>,
    end: u64,
    /// By hash. A cloned session has some in its parent's file.
    chunks: BTreeMap<String, SpilledChunk>,
}

#[derive(Debug, Clone)]
struct SpilledChunk {
    file: Arc<File>,
    offset: u64,
    length: usize,
    checksums: Checksums,
}

impl SpilledChunk {
    fn read(&self) -> std::io::Result<Vec<u8>> {
        let mut data = vec![0; self.length];
        self.file.read_exact_at(&mut data, self.offset)?;
        std::io::copy(&mut self.checksums.reader(data.as_slice()), &mut std::io::sink())?;
        Ok(data)
    }
}

impl SpilledRows {
    fn add(&mut self, hash: &str, data: &[u8]) -> std::io::Result<()> {
        let file = self.file.take().map_or_else(|| tempfile::tempfile().map(Arc::new), Ok)?;
        let file = Arc::clone(self.file.insert(file));
        file.write_all_at(data, self.end)?;
        let checksums = Checksums::default();
        checksums.writer(std::io::sink()).write_all(data)?;
        self.chunks
            .insert(hash.to_owned(), SpilledChunk { file, offset: self.end, length: data.len(), checksums });
        self.end += data.len() as u64;
        Ok(())
    }
}

impl Artifacts {
    pub fn has(&self, name: &str) -> bool {
        match name.strip_prefix(LOCAL_ROWS) {
            Some(hash) => self.rows().chunks.contains_key(hash),
            None => self.files().contains_key(name),
        }
    }

    pub fn local_rows(&self, hash: &str) -> Option<Vec<u8>> {
        let chunk = self.rows().chunks.get(hash).cloned()?;
        chunk.read().inspect_err(|error| tracing::warn!("cannot read local rows back: {error}")).ok()
    }

    pub fn all(&self) -> Vec<Artifact> {
        self.files().clone().into_iter().collect()
    }

    pub fn copy(&self, from: &Self) {
        let all = from.files().clone();
        *self.files() = all;
        let chunks = from.rows().chunks.clone();
        self.rows().chunks = chunks;
    }

    pub fn add(&self, name: String, data: Vec<u8>) -> Result<(), Condition> {
        if let Some(hash) = name.strip_prefix(LOCAL_ROWS) {
            return self.rows().add(hash, &data).map_err(|error| {
                internal(format!("cannot keep local rows in the driver's temporary directory: {error}"))
            });
        }
        let mut files = self.files();
        let held: usize = files.values().map(|file| file.len()).sum();
        if held + data.len() > BYTES_MAX {
            return Err(too_large(&name));
        }
        files.insert(name, Arc::new(data));
        Ok(())
    }

    fn files(&self) -> MutexGuard<'_, Files> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn rows(&self) -> MutexGuard<'_, SpilledRows> {
        self.rows.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub fn too_large(name: &str) -> Condition {
    internal(format!(
        "{name} does not fit: the files of a session take up to 1 GiB; put large ones where executors read them"
    ))
}
