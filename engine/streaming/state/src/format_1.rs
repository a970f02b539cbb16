//! Migrates state of format 1, which need not fit in memory.
//!
//! There a store is a segment for each batch: an Arrow IPC stream with all entries (a snapshot) or with those
//! that have changed. Behind the stream stands its CRC-32, except in release 0.3.

use crate::codec::types_of;
use crate::compaction::{compact, runs_to_compact};
use crate::files::{ReadAt, Sizes, StateFiles};
use crate::hash::{HashRanges, hash_keys};
use crate::manifest::{Run, StoreManifest};
use crate::run::RunWriter;
use crate::schema::{Record, RecordCodec, StoreSchema};
use arrow::array::RecordBatch;
use arrow::buffer::Buffer;
use arrow::datatypes::DataType;
use arrow::ipc::reader::{StreamDecoder, StreamReader};
use datafusion::common::{exec_datafusion_err, exec_err};
use datafusion::error::Result;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};

const VERSION: &str = "1";
/// In an Arrow stream, this comes before each message's length.
const CONTINUATION: [u8; 4] = [0xff; 4];
const END_OF_STREAM: [u8; 8] = [0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0];

pub struct Segment {
    /// The batch of the snapshot that it follows, or is.
    pub snapshot: u64,
    pub signature: String,
    /// They begin with the keys.
    pub columns: Vec<DataType>,
    rows: u64,
    has_checksum: bool,
    content: Box<dyn ReadAt>,
}

/// Arrow's reader panics at an unknown type, and at a buffer that lies outside its message.
fn without_panic<T>(read: impl FnOnce() -> arrow::error::Result<T>) -> Result<T> {
    Ok(catch_unwind(AssertUnwindSafe(read)).map_err(|_| exec_datafusion_err!("it is damaged"))??)
}

/// `None` at the end of the stream. Arrow's reader would allocate whatever a length says.
fn message_at(content: &dyn ReadAt, start: u64) -> Result<Option<Vec<u8>>> {
    let damaged = || exec_datafusion_err!("it is damaged or cut short");
    let prefix = content.read_at(start..start + 8)?;
    if prefix.is_empty() || prefix == END_OF_STREAM {
        return Ok(None);
    }

    let length = prefix.strip_prefix(&CONTINUATION).and_then(<[u8]>::first_chunk).ok_or_else(damaged)?;
    let body_start = start + 8 + u64::from(u32::from_le_bytes(*length));
    let header = content.read_at(start + 8..body_start)?;
    let body_length = arrow::ipc::root_as_message(&header).map_err(|_| damaged())?.bodyLength();
    let end = body_start + u64::try_from(body_length).map_err(|_| damaged())?;

    let message = content.read_at(start..end)?;
    if start + message.len() as u64 == end { Ok(Some(message)) } else { Err(damaged()) }
}

impl Segment {
    /// Reads only its schema.
    pub fn open(content: Box<dyn ReadAt>) -> Result<Self> {
        let first = message_at(content.as_ref(), 0)?.unwrap_or_default();
        let schema = without_panic(|| Ok(StreamReader::try_new(first.as_slice(), None)?.schema()))?;
        let entry = |key: &str| schema.metadata().get(key).map_or("", String::as_str);
        if entry("version") != VERSION {
            return exec_err!("its version {:?} is not supported", entry("version"));
        }

        let number =
            |key: &str| entry(key).parse::<u64>().map_err(|_| exec_datafusion_err!("it has no {key}"));
        Ok(Self {
            snapshot: number("snapshot")?,
            signature: entry("signature").to_owned(),
            columns: types_of(&schema),
            rows: number("rows")?,
            has_checksum: !entry("checksum").is_empty(),
            content,
        })
    }

    /// Whether the same operator with the same types has written it.
    pub fn fits(&self, schema: &StoreSchema) -> bool {
        self.signature == schema.signature && self.columns == schema.columns()
    }

    fn read(&self, mut each: impl FnMut(RecordBatch) -> Result<()>) -> Result<()> {
        let mut decoder = StreamDecoder::new();
        let mut checksum = crc32fast::Hasher::new();
        let mut position = 0;
        let mut rows = 0;
        while let Some(message) = message_at(self.content.as_ref(), position)? {
            checksum.update(&message);
            position += message.len() as u64;
            if let Some(chunk) = without_panic(|| decoder.decode(&mut Buffer::from_vec(message)))? {
                rows += chunk.num_rows() as u64;
                each(chunk)?;
            }
        }

        // A stream that was cut between two chunks looks whole.
        let stored = self.content.read_at(position + 8..position + 16)?;
        if rows != self.rows || (self.has_checksum && stored.is_empty()) {
            return exec_err!("it has been cut short");
        }
        checksum.update(&END_OF_STREAM);
        if !stored.is_empty() && stored != checksum.finalize().to_le_bytes() {
            return exec_err!("it is damaged: its checksum does not match");
        }
        Ok(())
    }
}

/// Sorts a snapshot and the segments after it into runs.
pub struct Migration<'a> {
    store: StoreManifest,
    files: &'a dyn StateFiles,
    sizes: Sizes,
    records: Vec<Record>,
    bytes: usize,
}

impl<'a> Migration<'a> {
    pub fn new(schema: StoreSchema, files: &'a dyn StateFiles, sizes: Sizes) -> Self {
        Self { store: StoreManifest::new(schema), files, sizes, records: Vec::new(), bytes: 0 }
    }

    /// Takes the next segment, which [fits](Segment::fits).
    pub fn add(&mut self, segment: &Segment) -> Result<()> {
        let codec = RecordCodec::new(&self.store.schema)?;
        segment.read(|chunk| {
            let hashes = hash_keys(&chunk.columns()[..self.store.schema.hashed_keys], chunk.num_rows())?;
            let records = codec.to_records(&chunk, &hashes)?;
            self.bytes += records.iter().map(Record::bytes).sum::<usize>();
            self.records.extend(records);

            if self.bytes >= 4 * self.sizes.file {
                self.write_run()?;
                runs_to_compact(&self.store, 1).map_or(Ok(()), |runs| self.compact(runs))?;
            }
            Ok(())
        })
    }

    pub fn finish(mut self) -> Result<StoreManifest> {
        self.write_run()?;
        self.compact(0..self.store.runs.len())?;

        // Now each record counts.
        self.store.rows = self.store.runs.iter().map(Run::rows).sum();
        self.store.bytes = self.store.runs.iter().map(Run::bytes).sum();
        Ok(self.store)
    }

    fn write_run(&mut self) -> Result<()> {
        let mut writer = RunWriter::new(&self.store.schema, self.files, self.sizes)?;
        writer.write(Record::newest(std::mem::take(&mut self.records)))?;
        self.store.push_run(writer.finish()?);
        self.bytes = 0;
        Ok(())
    }

    fn compact(&mut self, runs: Range<usize>) -> Result<()> {
        let merged = compact(&self.store, runs.clone(), HashRanges::ALL, self.files, self.sizes)?;
        self.store.replace_runs(runs, merged);
        Ok(())
    }
}
