//! Reads blocks, each one partition of one map output: from the file when this machine's worker keeps it, through that worker's service
//! otherwise, or from the task's own description.
//!
//! No file and no call stays open while nobody reads: a task may read from ten thousand outputs at once, and a merge needs a
//! batch of each of them before it takes the second of any. So the open ones are bounded by a gate. Each read passes it in a
//! task of its own: a stream that nobody polls for a while (the other side of a join goes first) must not keep a place in it.

use crate::panics::lock;
use crate::shuffle::decode::Decoder;
use crate::shuffle::error::ShuffleError;
use crate::shuffle::files::OutputFiles;
use crate::transport::ApplicationChannels;
use arrow::array::RecordBatch;
use bytes::Bytes;
use datafusion::common::runtime::SpawnedTask;
use datafusion::error::{DataFusionError, Result};
use datafusion_distributed::grpc::BoxCloneSyncChannel;
use firesteel_common::ApplicationId;
use firesteel_common::shuffle::{NEXT_BLOCKS_MAX, OutputId};
use firesteel_proto::v1;
use firesteel_proto::v1::shuffle_client::ShuffleClient;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};
use std::error::Error;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::sync::{Semaphore, watch};
use tonic::Code;

/// Calls under way at once in a process, whatever the number of inputs.
const READS_MAX: usize = 64;
/// Each read of a file takes a thread, for which the allocator keeps memory. With 64, an executor of 512 MiB runs out of it.
const FILE_READS_PER_CORE: usize = 3;
/// What all inputs of one task may have in memory, undecoded.
const IN_FLIGHT_BYTES: usize = 64 << 20;
const CHUNK_BYTES_MIN: usize = 32 << 10;
const CHUNK_BYTES_MAX: usize = 2 << 20;
/// For the beginning of an answer, and for each of its messages.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// A worker that does not answer is asked again after these pauses; then its output counts as lost.
const REMOTE_PAUSES: [Duration; 4] = [
    Duration::from_millis(50),
    Duration::from_millis(200),
    Duration::from_millis(800),
    Duration::from_secs(2),
];

/// Where an output is.
#[derive(Debug, Clone)]
pub enum Source {
    /// One partition came with the task's description; empty if it has no rows.
    Inline(Bytes),
    /// `address` serves the outputs of `worker`; `dir` is where they are on this machine, if it is this machine.
    Worker { worker: String, address: String, dir: Option<PathBuf> },
}

/// One partition of one map output.
#[derive(Debug, Clone)]
pub struct Block {
    pub output: OutputId,
    pub partition: usize,
}

/// Reads outputs of one application.
#[derive(Debug, Clone)]
pub struct OutputReader {
    application: ApplicationId,
    channels: ApplicationChannels,
    /// The worker of this machine and the application's directory there.
    local: Option<(String, PathBuf)>,
    gate: Arc<Semaphore>,
    file_gate: Arc<Semaphore>,
    files: Arc<OutputFiles>,
    /// The addresses that have not answered their last fetch, for all patience. The next one asks only once.
    silent: Arc<Mutex<HashSet<String>>>,
    /// By query.
    given_up: watch::Sender<BTreeMap<u128, BTreeSet<String>>>,
}

impl OutputReader {
    pub fn new(
        application: ApplicationId,
        channels: ApplicationChannels,
        local: Option<(String, PathBuf)>,
    ) -> Self {
        let gate = Arc::new(Semaphore::new(READS_MAX));
        let cores =
            tokio::runtime::Handle::try_current().map_or(1, |runtime| runtime.metrics().num_workers());
        let file_gate = Arc::new(Semaphore::new(READS_MAX.min(FILE_READS_PER_CORE * cores)));
        Self {
            application,
            channels,
            local,
            gate,
            file_gate,
            files: Arc::default(),
            silent: Arc::default(),
            given_up: watch::Sender::default(),
        }
    }

    /// From now on this reader and its clones fetch no output of the query from these workers, however slowly they would still send.
    /// Those that an earlier call has named count again.
    pub fn give_up(&self, query: u128, workers: BTreeSet<String>) {
        self.given_up.send_if_modified(|by_query| {
            by_query.remove(&query);
            !workers.is_empty() && by_query.insert(query, workers).is_none()
        });
    }

    /// The batches of one partition. Nothing is read before the stream is polled. `inputs` is how many such streams share
    /// the task's memory.
    pub fn read(
        &self,
        output: OutputId,
        source: Source,
        partition: usize,
        inputs: usize,
    ) -> BoxStream<'static, Result<RecordBatch>> {
        self.read_blocks(vec![Block { output, partition }], source, inputs)
    }

    /// As [`Self::read`], for one block after the other, so that one call brings many small ones. They are of one stage, and an
    /// inline source has only one.
    pub fn read_blocks(
        &self,
        blocks: Vec<Block>,
        source: Source,
        inputs: usize,
    ) -> BoxStream<'static, Result<RecordBatch>> {
        let mut reading = Reading {
            reader: self.clone(),
            chunk: (IN_FLIGHT_BYTES / inputs.max(1)).clamp(CHUNK_BYTES_MIN, CHUNK_BYTES_MAX),
            directory: None,
            address: String::new(),
            worker: String::new(),
            blocks: blocks.into(),
            offset: Some(0),
            arrived: VecDeque::new(),
            decoder: Decoder::default(),
        };
        match (source, &self.local) {
            (Source::Inline(bytes), _) => reading.arrived.push_back(bytes),
            (Source::Worker { worker, .. }, Some((here, directory))) if worker == *here => {
                reading.directory = Some(directory.clone());
            }
            (Source::Worker { worker, address, dir }, local) => {
                // Another worker on this machine. Its files may be out of reach nevertheless.
                reading.directory = dir.filter(|_| local.is_some());
                reading.address = address;
                reading.worker = worker;
            }
        }
        let next = |mut reading: Reading| async move {
            Ok::<_, ShuffleError>(reading.next().await?.map(|batch| (batch, reading)))
        };
        stream::try_unfold(reading, next).err_into().boxed()
    }
}

struct Reading {
    reader: OutputReader,
    chunk: usize,
    /// Where the files are, if they are on this machine.
    directory: Option<PathBuf>,
    /// Who serves them otherwise; empty if nobody.
    address: String,
    worker: String,
    /// The first is being read.
    blocks: VecDeque<Block>,
    /// Where the first goes on; `None` once the decoder has had all of it.
    offset: Option<u64>,
    /// Whole blocks that the decoder is to have next.
    arrived: VecDeque<Bytes>,
    decoder: Decoder,
}

impl Reading {
    async fn next(&mut self) -> Result<Option<RecordBatch>, ShuffleError> {
        while let Some(block) = self.blocks.front().cloned() {
            let damaged = |error| lost(&block, format!("damaged: {error}"));
            if let Some(batch) = self.decoder.next().map_err(damaged)? {
                return Ok(Some(batch));
            }

            let Some(offset) = self.offset.take() else {
                std::mem::take(&mut self.decoder).finish().map_err(damaged)?;
                self.blocks.pop_front();
                self.offset = Some(0);
                continue;
            };
            let bytes = match self.arrived.pop_front() {
                Some(whole) => whole,
                None => self.more_of(&block, offset).await?,
            };
            if !bytes.is_empty() {
                self.decoder.feed(bytes);
            }
        }
        Ok(None)
    }

    async fn more_of(&mut self, block: &Block, offset: u64) -> Result<Bytes, ShuffleError> {
        let next = self.blocks.iter().skip(1).take(NEXT_BLOCKS_MAX).map(|next| v1::Block {
            task: next.output.task,
            attempt: next.output.attempt,
            partition: next.partition as u32,
        });
        let request = v1::FetchRequest {
            application_id: self.reader.application.to_string(),
            output: block.output.to_string(),
            partition: block.partition as u32,
            offset,
            max_bytes: self.chunk as u64,
            next: next.collect(),
        };
        let fetched = self.fetch(block, request).await?;

        let end = offset + fetched.bytes.len() as u64;
        if end >= fetched.partition_bytes {
            self.arrived = fetched.following.into_iter().map(Bytes::from).collect();
        } else if end > offset {
            self.offset = Some(end);
        } else {
            return Err(lost(block, format!("nothing came at {offset} of {}", fetched.partition_bytes)));
        }
        Ok(fetched.bytes.into())
    }

    async fn fetch(
        &mut self,
        block: &Block,
        request: v1::FetchRequest,
    ) -> Result<v1::FetchedBytes, ShuffleError> {
        if let Some(directory) = self.directory.clone() {
            match fetch_from_files(&self.reader, directory, request.clone()).await {
                Err(_) if !self.address.is_empty() => self.directory = None,
                fetched => return fetched.map_err(|reason| lost(block, reason)),
            }
        }
        if self.address.is_empty() {
            return Err(lost(block, "its worker is gone"));
        }

        let gate = Arc::clone(&self.reader.gate);
        let channels = self.reader.channels.clone();
        let address = self.address.clone();
        let pauses = if lock(&self.reader.silent).contains(&address) { &[][..] } else { &REMOTE_PAUSES };
        let fetched =
            SpawnedTask::spawn(
                async move { fetch_patiently(&gate, &channels, &address, &request, pauses).await },
            );
        let mut given_up = self.reader.given_up.subscribe();
        let is_given_up = |by_query: &BTreeMap<u128, BTreeSet<String>>| {
            by_query.get(&block.output.query).is_some_and(|workers| workers.contains(&self.worker))
        };
        let fetched = tokio::select! {
            fetched = fetched => fetched.map_err(|stopped| lost(block, stopped))?,
            _ = given_up.wait_for(is_given_up) => {
                return Err(lost(block, format!("its worker {} is excluded", self.worker)));
            }
        };
        match fetched.as_ref().is_err_and(|status| !is_final(status)) {
            true => lock(&self.reader.silent).insert(self.address.clone()),
            false => lock(&self.reader.silent).remove(&self.address),
        };
        fetched.map_err(|status| ShuffleError::Lost {
            output: block.output.clone(),
            reason: format!("{}: {}", self.address, status.message()),
            unreachable_worker: (!is_final(&status)).then(|| self.worker.clone()),
        })
    }
}

fn lost(block: &Block, reason: impl std::fmt::Display) -> ShuffleError {
    ShuffleError::lost(block.output.clone(), reason)
}

async fn fetch_from_files(
    reader: &OutputReader,
    directory: PathBuf,
    request: v1::FetchRequest,
) -> Result<v1::FetchedBytes, String> {
    let gate = Arc::clone(&reader.file_gate);
    let files = Arc::clone(&reader.files);
    let read = SpawnedTask::spawn(async move {
        let _permit = gate.acquire_owned().await;
        tokio::task::spawn_blocking(move || files.fetch(&directory, &request)).await
    });
    read.await.flatten().map_err(|stopped| stopped.to_string())?
}

/// One chunk; asks again unless the answer will not change.
async fn fetch_patiently(
    gate: &Semaphore,
    channels: &ApplicationChannels,
    address: &str,
    request: &v1::FetchRequest,
    pauses: &[Duration],
) -> Result<v1::FetchedBytes, tonic::Status> {
    let mut pauses = pauses.iter();
    loop {
        let fetched = match channels.worker(address).await {
            Ok(channel) => {
                let began = Instant::now();
                let _permit = gate.acquire().await;
                let fetched = fetch(channel, request.clone()).await;
                // What the worker says itself has no source, and leaves the connection whole.
                if fetched.as_ref().is_err_and(|status| status.source().is_some()) {
                    channels.forget_as_of(address, began);
                }
                fetched
            }
            Err(error) => Err(tonic::Status::unavailable(reason(&error))),
        };
        let status = match fetched {
            Err(status) => status,
            fetched => return fetched,
        };
        let for_good = is_final(&status) || status.code() == Code::DeadlineExceeded;
        match pauses.next() {
            Some(pause) if !for_good => tokio::time::sleep(*pause).await,
            _ => return Err(status),
        }
    }
}

/// Whether the worker has said something that it would say again.
fn is_final(status: &tonic::Status) -> bool {
    matches!(status.code(), Code::NotFound | Code::DataLoss | Code::InvalidArgument | Code::Unauthenticated)
}

/// A worker whose disk hangs still answers pings.
async fn in_time<T>(answer: impl Future<Output = Result<T, tonic::Status>>) -> Result<T, tonic::Status> {
    let late =
        |_| tonic::Status::deadline_exceeded(format!("nothing has come for {} s", SILENCE_MAX.as_secs()));
    tokio::time::timeout(SILENCE_MAX, answer).await.map_err(late)?
}

async fn fetch(
    channel: BoxCloneSyncChannel,
    request: v1::FetchRequest,
) -> Result<v1::FetchedBytes, tonic::Status> {
    let mut answers = in_time(ShuffleClient::new(channel).fetch(request)).await?.into_inner();
    // An empty partition is said to be empty.
    let first = in_time(answers.message()).await?;
    let mut all = first.ok_or_else(|| tonic::Status::unavailable("it ended without an answer"))?;
    while let Some(part) = in_time(answers.message()).await? {
        all.bytes.extend_from_slice(&part.bytes);
        all.following = part.following;
    }
    Ok(all)
}

fn reason(error: &DataFusionError) -> String {
    crate::error_text::friendly(error)
}
