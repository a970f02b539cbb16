//! A store in a checkpoint: an Arrow IPC stream for each batch, with all entries (a snapshot) or with those that have changed.
//!
//! The columns are the key's, the value's, the expiry (NULL for a removed key) and whether a join's row has been matched.
//! Behind the stream stands its CRC-32. Release 0.3 writes none and passes over it, so the version is the same.

use crate::codec::{Bytes, schema_of};
use crate::store::{Entry, Store};
use arrow::array::{ArrayRef, AsArray, BooleanArray, Int64Array, RecordBatch, new_null_array};
use arrow::datatypes::{DataType, Int64Type, Schema};
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use datafusion::common::{exec_datafusion_err, exec_err};
use datafusion::error::Result;
use std::collections::HashMap;
use std::sync::Arc;

const VERSION: &str = "1";
const CHUNK_ROWS: usize = 8192;
/// In an Arrow stream, this comes before each message's length.
const CONTINUATION: [u8; 4] = [0xff; 4];
const END_OF_STREAM: [u8; 8] = [0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0];

/// A segment that has been read.
pub struct Segment {
    /// The batch of the snapshot that it follows, or is.
    pub snapshot: u64,
    schema: Arc<Schema>,
    chunks: Vec<RecordBatch>,
}

impl Segment {
    pub fn decode(bytes: &[u8]) -> Result<Self> {
        let mut rest = bytes;
        while !rest.is_empty() && !rest.starts_with(&END_OF_STREAM) {
            rest = skip_message(rest).ok_or_else(|| exec_datafusion_err!("it is damaged or cut short"))?;
        }

        let checksum = rest.get(END_OF_STREAM.len()..).unwrap_or_default();
        let stream = &bytes[..bytes.len() - checksum.len()];
        if !checksum.is_empty() && checksum != crc32fast::hash(stream).to_le_bytes() {
            return exec_err!("it is damaged: its checksum does not match");
        }

        // Arrow's reader panics at an unknown type, and at a buffer that lies outside its message.
        std::panic::catch_unwind(|| Self::read(stream, !checksum.is_empty()))
            .unwrap_or_else(|_| exec_err!("it is damaged"))
    }

    fn read(bytes: &[u8], has_checksum: bool) -> Result<Self> {
        let reader = StreamReader::try_new(bytes, None)?;
        let schema = reader.schema();
        let entry = |key: &str| schema.metadata().get(key).map_or("", String::as_str);
        if entry("version") != VERSION {
            return exec_err!("its version {:?} is not supported", entry("version"));
        }
        if !has_checksum && !entry("checksum").is_empty() {
            return exec_err!("it has been cut short");
        }
        let number =
            |key: &str| entry(key).parse::<u64>().map_err(|_| exec_datafusion_err!("it has no {key}"));
        let (snapshot, rows) = (number("snapshot")?, number("rows")?);
        let segment = Self { snapshot, chunks: reader.collect::<Result<_, _>>()?, schema };
        // A stream that was cut between two chunks looks whole.
        if segment.rows() as u64 == rows { Ok(segment) } else { exec_err!("it has been cut short") }
    }

    pub fn rows(&self) -> usize {
        self.chunks.iter().map(RecordBatch::num_rows).sum()
    }

    /// What its values mean.
    pub fn signature(&self) -> &str {
        self.schema.metadata().get("signature").map_or("", String::as_str)
    }
}

/// What follows the first message, if that is whole. Arrow's reader allocates whatever a length says.
fn skip_message(bytes: &[u8]) -> Option<&[u8]> {
    let (length, rest) = bytes.strip_prefix(&CONTINUATION)?.split_first_chunk()?;
    let (header, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
    let body_length = arrow::ipc::root_as_message(header).ok()?.bodyLength();

    rest.get(usize::try_from(body_length).ok()?..)
}

impl Store {
    fn schema(&self) -> Schema {
        schema_of(
            self.keys.types.iter().chain(&self.values.types).chain(&[DataType::Int64, DataType::Boolean]),
        )
    }

    /// How many rows a segment of its changes would have.
    pub fn changes(&self) -> usize {
        self.changed.len()
    }

    /// The segment of a batch. It is a snapshot if `snapshot` is that batch.
    pub fn encode(&mut self, batch: u64, snapshot: u64) -> Result<Vec<u8>> {
        let changed = std::mem::take(&mut self.changed);
        let rows: Vec<(&Bytes, Option<&Entry>)> = match batch == snapshot {
            true => self.entries.iter().map(|(key, entry)| (key, Some(entry))).collect(),
            false => changed.iter().map(|key| (key, self.entries.get(key))).collect(),
        };
        let metadata = [
            ("version", VERSION.to_owned()),
            ("checksum", "crc32".to_owned()),
            ("signature", self.signature.clone()),
            ("snapshot", snapshot.to_string()),
            ("rows", rows.len().to_string()),
        ];
        let metadata = HashMap::from(metadata.map(|(key, value)| (key.to_owned(), value)));
        let schema = Arc::new(self.schema().with_metadata(metadata));
        let nulls: Vec<ArrayRef> =
            self.values.types.iter().map(|data_type| new_null_array(data_type, 1)).collect();
        let no_value = self.values.encode(&nulls, 1)?.concat();
        let mut writer = StreamWriter::try_new(Vec::new(), &schema)?;
        for chunk in rows.chunks(CHUNK_ROWS) {
            let entries = || chunk.iter().map(|(_, entry)| *entry);
            let mut columns = self.keys.decode(chunk.iter().map(|(key, _)| &***key))?;
            columns.extend(
                self.values.decode(entries().map(|entry| entry.map_or(&*no_value, |entry| &entry.value)))?,
            );
            columns.push(Arc::new(Int64Array::from_iter(entries().map(|entry| Some(entry?.expires)))));
            columns.push(Arc::new(BooleanArray::from_iter(entries().map(|entry| Some(entry?.is_matched)))));
            writer.write(&RecordBatch::try_new(Arc::clone(&schema), columns)?)?;
        }

        let mut bytes = writer.into_inner()?;
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        Ok(bytes)
    }

    /// Whether the same operator with the same types has written it.
    pub fn fits(&self, segment: &Segment) -> bool {
        segment.signature() == self.signature && segment.schema.fields() == self.schema().fields()
    }

    pub fn has_key_types_of(&self, segment: &Segment) -> bool {
        let stored = segment.schema.fields().iter().map(|field| field.data_type());
        stored.take(self.keys.types.len()).eq(&self.keys.types)
    }

    /// Applies a segment that [fits](Self::fits).
    pub fn restore(&mut self, segment: &Segment) -> Result<()> {
        for chunk in &segment.chunks {
            let (keys, rest) = chunk.columns().split_at(self.keys.types.len());
            let (values, own) = rest.split_at(self.values.types.len());
            let (keys, values) =
                (self.keys.encode(keys, chunk.num_rows())?, self.values.encode(values, chunk.num_rows())?);
            let own = own[0].as_primitive::<Int64Type>().iter().zip(own[1].as_boolean());
            for ((key, value), (expires, is_matched)) in keys.into_iter().zip(values).zip(own) {
                match expires {
                    Some(expires) => {
                        self.put_entry(key, Entry { value, expires, is_matched: is_matched == Some(true) })
                    }
                    None => drop(self.remove(&key)),
                }
            }
            self.changed.clear();
        }
        self.take_counts();
        Ok(())
    }
}
