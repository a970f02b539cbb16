//! Scripts, programs and their files by the hash of their content, one file each.

mod content;

pub use content::{Content, is_damage};

use crate::consensus::Encryption;
use content::ContentWriter;
use firesteel_common::hex;
use firesteel_proto::channel::MAX_ARTIFACT_BYTES;
use firesteel_proto::v1::DiskSpace;
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};
use tokio::fs::{self, File, OpenOptions};
use tokio::sync::Notify;

/// An artifact without an application is kept so long: its submission may be on the way.
pub const GRACE: Duration = Duration::from_secs(3600);

/// The Raft log is on the same disk, and a master that cannot write it ends: so much is left to it, or this share of a small disk.
/// Uploads go to all masters, so they would all end at once.
pub const FREE_BYTES_MIN: u64 = 1 << 30;
const FREE_PERCENT_MIN: u64 = 5;
/// How much of an upload is written between two looks at the disk.
pub const LOOK_EVERY_BYTES: u64 = 4 << 20;

/// What is being received has a name that begins so.
const UPLOAD: &str = ".upload-";

/// `DATA_DIR/artifacts`. Cloning shares it.
#[derive(Debug, Clone)]
pub struct Artifacts {
    pub dir: Arc<PathBuf>,
    uploads: Arc<AtomicU64>,
    doubts: Arc<Doubts>,
    limits: Limits,
    encryption: Encryption,
}

#[derive(Debug, Clone, Copy)]
pub struct Limits {
    pub bytes_max: u64,
    /// Of the disk that a directory is on.
    pub space: fn(&Path) -> io::Result<Space>,
}

impl Default for Limits {
    fn default() -> Self {
        Self { bytes_max: MAX_ARTIFACT_BYTES, space: Space::of }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Space {
    pub free_bytes: u64,
    pub total_bytes: u64,
}

impl Space {
    pub fn of(dir: &Path) -> io::Result<Self> {
        let disk = rustix::fs::statvfs(dir)?;
        let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
        Ok(Self { free_bytes: bytes(disk.f_bavail), total_bytes: bytes(disk.f_blocks) })
    }

    pub fn reserve(self) -> u64 {
        FREE_BYTES_MIN.min(self.total_bytes.saturating_mul(FREE_PERCENT_MIN) / 100)
    }
}

/// What a reader found missing or damaged here.
#[derive(Debug, Default)]
struct Doubts {
    hashes: Mutex<BTreeSet<String>>,
    raised: Notify,
}

#[derive(Debug, thiserror::Error)]
pub enum ArtifactError {
    #[error("the file is larger than {} MiB", bytes_max >> 20)]
    TooLarge { bytes_max: u64 },
    #[error(
        "the disk of {} has only {} MiB free, and {} MiB are kept for the master's log",
        dir.display(), free_bytes >> 20, reserve_bytes >> 20
    )]
    NoSpace { dir: PathBuf, free_bytes: u64, reserve_bytes: u64 },
    #[error("the artifact does not have its hash: {expected} named, {got} received")]
    Hash { expected: String, got: String },
    #[error("the artifact store {}: {source}", dir.display())]
    Io { dir: PathBuf, source: io::Error },
}

impl Artifacts {
    /// Creates the directory (0700) and removes what an interrupted upload left.
    pub async fn open(data_dir: &Path) -> Result<Self, ArtifactError> {
        Self::open_with(data_dir, Limits::default()).await
    }

    pub async fn open_with(data_dir: &Path, limits: Limits) -> Result<Self, ArtifactError> {
        let dir = data_dir.join("artifacts");
        let store = Self {
            dir: Arc::new(dir),
            uploads: Arc::default(),
            doubts: Arc::default(),
            limits,
            encryption: Encryption::default(),
        };
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&*store.dir)
            .await
            .map_err(|e| store.failed(e))?;
        let mut entries = fs::read_dir(&*store.dir).await.map_err(|e| store.failed(e))?;
        while let Some(entry) = entries.next_entry().await.map_err(|e| store.failed(e))? {
            if entry.file_name().as_encoded_bytes().starts_with(UPLOAD.as_bytes()) {
                fs::remove_file(entry.path()).await.map_err(|e| store.failed(e))?;
            }
        }
        Ok(store)
    }

    /// What is stored from now on is encrypted, if there is a key.
    #[must_use]
    pub fn encrypted(self, encryption: Encryption) -> Self {
        Self { encryption, ..self }
    }

    /// Encrypts what was stored before. Readers find each file whole meanwhile.
    pub async fn encrypt_earlier(&self) -> Result<(), ArtifactError> {
        let mut entries = fs::read_dir(&*self.dir).await.map_err(|e| self.failed(e))?;
        while self.encryption.has_key()
            && let Some(entry) = entries.next_entry().await.map_err(|e| self.failed(e))?
        {
            let Some(name) = entry.file_name().into_string().ok().filter(|name| !name.starts_with('.'))
            else {
                continue;
            };
            let Some(mut plain) = self.read(&name).await?.filter(|content| !content.is_encrypted()) else {
                continue;
            };
            let mut upload = self.upload().await?;
            while let chunk = plain.next_chunk().await.map_err(|e| self.failed(e))?
                && !chunk.is_empty()
            {
                upload.write(&chunk).await?;
            }
            match upload.finish_as(&name).await {
                Err(ArtifactError::Hash { .. }) => self.doubt(&name),
                stored => stored?,
            }
        }
        Ok(())
    }

    fn failed(&self, source: io::Error) -> ArtifactError {
        ArtifactError::Io { dir: self.dir.to_path_buf(), source }
    }

    /// That of the data directory.
    pub fn disk(&self) -> Option<DiskSpace> {
        let space = (self.limits.space)(&self.dir).ok()?;
        Some(DiskSpace {
            path: self.dir.parent()?.display().to_string(),
            total_bytes: space.total_bytes,
            free_bytes: space.free_bytes,
            reserved_bytes: space.reserve(),
        })
    }

    fn has_space(&self) -> Result<(), ArtifactError> {
        let space = (self.limits.space)(&self.dir).map_err(|e| self.failed(e))?;
        let (free_bytes, reserve_bytes) = (space.free_bytes, space.reserve());
        match free_bytes < reserve_bytes {
            true => Err(ArtifactError::NoSpace { dir: self.dir.to_path_buf(), free_bytes, reserve_bytes }),
            false => Ok(()),
        }
    }

    /// `sha256` must have been checked by `firesteel_proto::convert::sha256`.
    fn path(&self, sha256: &str) -> PathBuf {
        self.dir.join(sha256)
    }

    /// `None` when there is no such artifact.
    pub async fn read(&self, sha256: &str) -> Result<Option<Content>, ArtifactError> {
        match File::open(self.path(sha256)).await {
            Ok(file) => Content::open(file, &self.encryption).await.map(Some).map_err(|e| self.failed(e)),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(e) => Err(self.failed(e)),
        }
    }

    /// This copy is of no use: somebody shall look for another one. What there is stays until then.
    pub fn doubt(&self, sha256: &str) {
        let mut hashes = self.doubts.hashes.lock().unwrap_or_else(PoisonError::into_inner);
        if hashes.insert(sha256.to_owned()) {
            self.doubts.raised.notify_one();
        }
    }

    /// What has been [doubted](Self::doubt) since the last call; for one caller, who is told at [`Self::doubt_raised`].
    pub fn take_doubts(&self) -> BTreeSet<String> {
        std::mem::take(&mut *self.doubts.hashes.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub async fn doubt_raised(&self) {
        self.doubts.raised.notified().await;
    }

    /// Removes artifacts of which it is known that nobody will name them again. Returns how many.
    pub async fn remove(&self, hashes: &[String]) -> Result<usize, ArtifactError> {
        let mut removed = 0;
        for hash in hashes {
            match fs::remove_file(self.path(hash)).await {
                Ok(()) => removed += 1,
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(self.failed(error)),
            }
        }
        Ok(removed)
    }

    /// Begins an upload; dropping it without [`Upload::finish`] leaves nothing.
    pub async fn upload(&self) -> Result<Upload, ArtifactError> {
        let number = self.uploads.fetch_add(1, Ordering::Relaxed);
        let path = self.dir.join(format!("{UPLOAD}{number}"));
        let file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path)
            .await
            .map_err(|e| self.failed(e))?;
        let temporary = RemoveOnDrop(Some(path));
        Ok(Upload {
            store: self.clone(),
            file: ContentWriter::begin(file, &self.encryption).await.map_err(|e| self.failed(e))?,
            temporary,
            hash: Sha256::new(),
            bytes: 0,
            next_look: 0,
        })
    }

    /// Whether there is such an artifact; its age starts anew, so that no sweep takes it from whoever is about to name it.
    pub async fn renew(&self, sha256: &str) -> bool {
        let Ok(file) = File::open(self.path(sha256)).await else { return false };
        let file = file.into_std().await;
        // Where that fails it is as old as before, which is no harm but for what has been there for an hour unused.
        let _ = tokio::task::spawn_blocking(move || file.set_modified(SystemTime::now())).await;
        true
    }

    /// Removes the artifacts that `keep` does not name and what broken uploads have left, except what is new. Returns how many;
    /// the error, if there was one, comes after all the others have been looked at.
    pub async fn sweep(&self, keep: &BTreeSet<String>) -> Result<usize, ArtifactError> {
        let mut removed = 0;
        let mut failed = None;
        let mut entries = fs::read_dir(&*self.dir).await.map_err(|e| self.failed(e))?;
        while let Some(entry) = entries.next_entry().await.map_err(|e| self.failed(e))? {
            let name = entry.file_name();
            let ours = |name: &&str| !name.starts_with('.') || name.starts_with(UPLOAD);
            let Some(name) = name.to_str().filter(ours) else { continue };
            let Ok(modified) = entry.metadata().await.and_then(|m| m.modified()) else { continue };
            // From the future: the clock has been set back since.
            let recent = SystemTime::now().duration_since(modified).map_or(true, |age| age < GRACE);
            if keep.contains(name) || recent {
                continue;
            }
            match fs::remove_file(entry.path()).await {
                Ok(()) => removed += 1,
                // An upload that has ended meanwhile.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => failed = Some(error),
            }
        }
        failed.map_or(Ok(removed), |error| Err(self.failed(error)))
    }
}

/// An artifact that is being received.
#[derive(Debug)]
pub struct Upload {
    store: Artifacts,
    file: ContentWriter,
    temporary: RemoveOnDrop,
    hash: Sha256,
    bytes: u64,
    /// From so many bytes on the disk is looked at again.
    next_look: u64,
}

#[derive(Debug)]
struct RemoveOnDrop(Option<PathBuf>);

impl Drop for RemoveOnDrop {
    fn drop(&mut self) {
        if let Some(path) = self.0.take() {
            // Nothing more can be done about it here; a sweep, or the next start, removes what is left.
            let _ = std::fs::remove_file(path);
        }
    }
}

impl Upload {
    pub async fn write(&mut self, data: &[u8]) -> Result<(), ArtifactError> {
        self.bytes = self.bytes.saturating_add(data.len() as u64);
        let bytes_max = self.store.limits.bytes_max;
        if self.bytes > bytes_max {
            return Err(ArtifactError::TooLarge { bytes_max });
        }
        if self.bytes >= self.next_look {
            self.store.has_space()?;
            self.next_look = self.bytes.saturating_add(LOOK_EVERY_BYTES);
        }
        self.hash.update(data);
        self.file.write(data).await.map_err(|e| self.store.failed(e))
    }

    /// As [`Upload::finish`], for one whose hash is known: what has another is thrown away.
    pub async fn finish_as(mut self, expected: &str) -> Result<(), ArtifactError> {
        let got = hex(&std::mem::take(&mut self.hash).finalize());
        match got == expected {
            true => self.store_as(got).await,
            false => Err(ArtifactError::Hash { expected: expected.to_owned(), got }),
        }
    }

    /// Makes it durable under its hash; answers the hash (lower-case hex) and the size in bytes.
    pub async fn finish(mut self) -> Result<(String, u64), ArtifactError> {
        let (sha256, bytes) = (hex(&std::mem::take(&mut self.hash).finalize()), self.bytes);
        self.store_as(sha256.clone()).await?;
        Ok((sha256, bytes))
    }

    async fn store_as(mut self, sha256: String) -> Result<(), ArtifactError> {
        let failed = |e| self.store.failed(e);
        self.file.finish().await.map_err(failed)?;
        if let Some(temporary) = &self.temporary.0 {
            // Also over an equal file that is there already: its age starts anew, so that no sweep takes it now.
            fs::rename(temporary, self.store.path(&sha256)).await.map_err(failed)?;
        }
        self.temporary.0 = None;
        File::open(&*self.store.dir).await.map_err(failed)?.sync_all().await.map_err(failed)
    }
}
