//! What ended applications have done, without another server.
//!
//! When an application has ended, the leader writes its *record* ([`events`]): an event log of JSON lines, compressed. It becomes
//! an artifact on a majority's disks, as scripts do, and a command ties its hash to the application ([`keeper`]). From then on any
//! master answers from it ([`History`]), for as long as the application is remembered.

pub mod events;
pub mod export;
pub mod keeper;
pub mod outputs;

pub use events::{Details, MAX_RECORD_BYTES, compose};

use crate::artifacts::{Artifacts, is_damage};
use crate::consumption::Consumption;
use firesteel_common::hex;
use firesteel_master_core::{Application, Record};
use firesteel_proto::v1::{KeptLog, KeptLogs, Progress};
use flate2::Compression;
use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;
use prost::Message;
use sha2::{Digest, Sha256};
use std::collections::VecDeque;
use std::io::{self, Read, Write as _};
use std::sync::{Arc, Mutex, PoisonError};

/// What is kept in memory of the records that were read last. Pages of one application ask for the same again and again.
const MAX_LOADED: usize = 32;
const MAX_LOADED_BYTES: usize = 64 << 20;

/// Why the details of an ended application are not there. Everybody may read it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HistoryError {
    #[error(
        "this master does not have the record of the application yet\nhint: it fetches it from the others; try again in a moment"
    )]
    Missing,
    #[error(
        "the record of the application is damaged: {0}\nhint: it is fetched again from another master, if there is one; try again in \
         a moment"
    )]
    Damaged(String),
    #[error(
        "the record of the application cannot be read: {0}\nhint: look at the disk of this master's data directory"
    )]
    Io(String),
}

/// The records of ended applications. Cloning shares what is loaded.
#[derive(Clone)]
pub struct History {
    pub artifacts: Artifacts,
    loaded: Arc<Mutex<VecDeque<Loaded>>>,
}

struct Loaded {
    pub sha256: String,
    bytes: usize,
    consumption: Arc<Consumption>,
    progress: Result<Arc<Progress>, HistoryError>,
}

impl History {
    pub fn new(artifacts: Artifacts) -> Self {
        Self { artifacts, loaded: Arc::default() }
    }

    /// What the driver of the record's application had told at its end. Never reads: `None` until it was [loaded](Self::load).
    pub fn loaded(&self, record: &Record) -> Option<Result<Arc<Progress>, HistoryError>> {
        let mut loaded = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        let at = loaded.iter().position(|one| one.sha256 == record.sha256)?;
        let one = loaded.remove(at)?;
        let progress = one.progress.clone();
        loaded.push_front(one);
        Some(progress)
    }

    /// As [`Self::loaded`], and reads the record if that has not been done, or has failed.
    pub async fn load(&self, record: &Record) -> Result<Arc<Progress>, HistoryError> {
        if let Some(Ok(progress)) = self.loaded(record) {
            return Ok(progress);
        }
        let read = async {
            let packed = self.packed(record).await?;
            off_the_async_threads(move || events::read(&unpack(&mut &packed[..])?)).await
        };
        let (progress, consumption) = match read.await {
            Ok((progress, consumption)) => (Ok(Arc::new(progress)), Arc::new(consumption)),
            Err(error) => (Err(error), Arc::default()),
        };
        let one = Loaded {
            sha256: record.sha256.clone(),
            bytes: progress.as_ref().map_or(0, |progress| progress.encoded_len()),
            progress: progress.clone(),
            consumption,
        };
        let mut loaded = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        loaded.retain(|other| other.sha256 != one.sha256);
        loaded.push_front(one);
        while loaded.len() > MAX_LOADED
            || (loaded.len() > 1 && loaded.iter().map(|one| one.bytes).sum::<usize>() > MAX_LOADED_BYTES)
        {
            loaded.pop_back();
        }
        progress
    }

    /// What an ended application has taken, once its record is [loaded](Self::load).
    pub fn consumption(&self, app: &Application) -> Option<Arc<Consumption>> {
        let (record, loaded) =
            (app.record.as_ref()?, self.loaded.lock().unwrap_or_else(PoisonError::into_inner));
        loaded.iter().find(|one| one.sha256 == record.sha256).map(|one| one.consumption.clone())
    }

    /// See [`outputs`]. A record that is old, missing or damaged has none.
    pub async fn kept_logs(&self, app: &Application) -> Vec<KeptLog> {
        let read = async {
            let packed = self.packed(app.record.as_ref()?).await.ok()?;
            let second = off_the_async_threads(move || {
                let mut rest = &packed[..];
                unpack(&mut rest).and_then(|_lines| unpack(&mut rest))
            });
            KeptLogs::decode(&second.await.ok()?[..]).ok().filter(|kept| kept.format == outputs::FORMAT)
        };
        read.await.unwrap_or_default().logs
    }

    /// The record itself: JSON lines.
    pub async fn lines(&self, record: &Record) -> Result<Vec<u8>, HistoryError> {
        let packed = self.packed(record).await?;
        off_the_async_threads(move || unpack(&mut &packed[..])).await
    }

    /// The file, which is what its hash says. If it is not, it is fetched again from another master.
    async fn packed(&self, record: &Record) -> Result<Vec<u8>, HistoryError> {
        self.read(record).await.inspect_err(|_| self.artifacts.doubt(&record.sha256))
    }

    pub async fn read(&self, record: &Record) -> Result<Vec<u8>, HistoryError> {
        let file = self.artifacts.read(&record.sha256).await.map_err(|e| HistoryError::Io(e.to_string()))?;
        // What is longer is another file: its hash tells.
        let packed =
            file.ok_or(HistoryError::Missing)?.read_to_end(record.bytes).await.map_err(
                |e| match is_damage(&e) {
                    true => HistoryError::Damaged("it cannot be decrypted".to_owned()),
                    false => HistoryError::Io(e.to_string()),
                },
            )?;
        let expected = record.sha256.clone();
        off_the_async_threads(move || match sha256(&packed) == expected {
            true => Ok(packed),
            false => Err(HistoryError::Damaged("it does not have its hash".to_owned())),
        })
        .await
    }
}

async fn off_the_async_threads<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, HistoryError> + Send + 'static,
) -> Result<T, HistoryError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or_else(|error| Err(HistoryError::Io(error.to_string())))
}

pub fn sha256(bytes: &[u8]) -> String {
    hex(&Sha256::digest(bytes))
}

/// The lines as they are stored.
pub fn pack(lines: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::with_capacity(lines.len() / 8), Compression::default());
    encoder.write_all(lines)?;
    encoder.finish()
}

/// Takes one gzip member off the front.
fn unpack(packed: &mut &[u8]) -> Result<Vec<u8>, HistoryError> {
    let mut lines = Vec::new();
    // Ours are never longer; what is would fill the memory.
    let limit = MAX_RECORD_BYTES as u64;
    let read = GzDecoder::new(packed).take(limit + 1).read_to_end(&mut lines);
    read.map_err(|error| HistoryError::Damaged(error.to_string()))?;
    match lines.len() as u64 > limit {
        true => Err(HistoryError::Damaged(format!("it is larger than {} MiB", limit >> 20))),
        false => Ok(lines),
    }
}
