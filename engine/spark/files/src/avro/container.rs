//! The header and the blocks of a container file.
//!
//! Arrow's reader trusts them: it takes a cut file for a shorter one, checks no sync marker, and never returns from a block that has more
//! bytes than its rows need. So it gets one checked block at a time.

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use arrow_avro::reader::ReaderBuilder;
use arrow_avro::schema::AvroSchema;
use datafusion::common::{exec_datafusion_err, exec_err};
use datafusion::error::Result;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{BufRead, Read};

const MAGIC: &[u8] = b"Obj\x01";
const SCHEMA: &str = "avro.schema";
const SYNC_BYTES: u64 = 16;
/// Spark reads what these are stored as. Arrow's reader would make bytes of a UUID's text, and we would drop nanoseconds.
const IGNORED_LOGICAL_TYPES: [&str; 4] = ["uuid", "duration", "timestamp-nanos", "local-timestamp-nanos"];

pub struct Container<R> {
    input: R,
    metadata: BTreeMap<String, Vec<u8>>,
    sync: Vec<u8>,
    /// As Arrow's reader gets it.
    header: Vec<u8>,
    reader_schema: Option<AvroSchema>,
}

impl<R: BufRead> Container<R> {
    /// `wanted` is the option `avroSchema`.
    pub fn open(mut input: R, wanted: Option<&str>) -> Result<Self> {
        if bytes(&mut input, MAGIC.len() as u64)? != MAGIC {
            return exec_err!("it does not begin as a container file does");
        }
        let mut metadata = BTreeMap::new();
        loop {
            let count = long(&mut input)?;
            match count {
                0 => break,
                // The size of these entries follows.
                ..0 => _ = long(&mut input)?,
                _ => {}
            }
            for _ in 0..count.unsigned_abs() {
                metadata
                    .insert(String::from_utf8_lossy(&sized(&mut input)?).into_owned(), sized(&mut input)?);
            }
        }
        let sync = bytes(&mut input, SYNC_BYTES)?;
        let schema = metadata.get(SCHEMA).and_then(|schema| serde_json::from_slice(schema).ok());
        let mut schema = schema.ok_or_else(|| exec_datafusion_err!("its header has no schema"))?;
        remove_ignored_types(&mut schema);
        split_full_names(&mut schema);
        let reader_schema = wanted.map(|wanted| reader_schema(wanted, &schema)).transpose()?;
        let codec = metadata.get("avro.codec").map_or(&b"null"[..], Vec::as_slice);
        let header = header(&schema.to_string(), codec, &sync);
        Ok(Self { input, metadata, sync, header, reader_schema })
    }

    fn reader(&self) -> ReaderBuilder {
        self.reader_schema.iter().cloned().fold(ReaderBuilder::new(), ReaderBuilder::with_reader_schema)
    }

    pub fn metadata(&self, key: &str) -> Option<&str> {
        str::from_utf8(self.metadata.get(key)?).ok()
    }

    pub fn schema(&self) -> Result<SchemaRef> {
        Ok(self.reader().build(&self.header[..])?.schema())
    }

    /// The rows of the next block that has any.
    pub fn next_block(&mut self) -> Result<Option<RecordBatch>> {
        while !self.input.fill_buf()?.is_empty() {
            let (count, data) = (long(&mut self.input)?, sized(&mut self.input)?);
            if bytes(&mut self.input, SYNC_BYTES)? != self.sync || !(0..=i32::MAX.into()).contains(&count) {
                return exec_err!("a block is damaged");
            }
            if count > 0 {
                return self.decode(count, &data).map(Some);
            }
        }
        Ok(None)
    }

    fn decode(&self, count: i64, data: &[u8]) -> Result<RecordBatch> {
        // The reader is promised a second batch, which it finds only if bytes are left over.
        let mut sizes = Vec::new();
        put_long(2 * count, &mut sizes);
        put_long(data.len() as i64, &mut sizes);
        let file = self.header.as_slice().chain(&sizes[..]).chain(data).chain(&self.sync[..]);
        let mut reader = self.reader().with_batch_size(count as usize).build(file)?;
        match (reader.next().transpose()?, reader.next()) {
            (Some(rows), None) if rows.num_rows() == count as usize => Ok(rows),
            _ => exec_err!("a block does not have the rows that it counts"),
        }
    }
}

fn header(schema: &str, codec: &[u8], sync: &[u8]) -> Vec<u8> {
    let mut header = MAGIC.to_vec();
    put_long(2, &mut header);
    for part in [SCHEMA.as_bytes(), schema.as_bytes(), b"avro.codec", codec] {
        put_long(part.len() as i64, &mut header);
        header.extend_from_slice(part);
    }
    put_long(0, &mut header);
    header.extend_from_slice(sync);
    header
}

/// A written header with another text of its schema.
pub fn with_schema(written: &[u8], schema: &str) -> Result<Vec<u8>> {
    let file = Container::open(written, None)?;
    Ok(header(schema, file.metadata("avro.codec").unwrap_or("null").as_bytes(), &file.sync))
}

/// What a file with this schema is read as.
pub fn arrow_schema(schema: &str) -> Result<SchemaRef> {
    Ok(ReaderBuilder::new().build(&header(schema, b"null", &[0; SYNC_BYTES as usize])[..])?.schema())
}

/// Records that have no container around them.
pub fn decode_records(schema: &str, count: usize, records: &[u8]) -> Result<RecordBatch> {
    let header = header(schema, b"null", &[0; SYNC_BYTES as usize]);
    let container = Container::open(&header[..], None)?;
    if count == 0 {
        Ok(RecordBatch::new_empty(container.schema()?))
    } else {
        container.decode(count as i64, records)
    }
}

/// Java's reader does not compare the names of the two records, so the writer's becomes an alias.
fn reader_schema(wanted: &str, written: &Value) -> Result<AvroSchema> {
    let mut schema: Value = serde_json::from_str(wanted)
        .map_err(|error| exec_datafusion_err!("avroSchema is not JSON: {error}"))?;
    remove_ignored_types(&mut schema);
    split_full_names(&mut schema);
    if let (Some(record), Some(name)) = (schema.as_object_mut(), written["name"].as_str()) {
        let namespace = written["namespace"].as_str().filter(|_| !name.contains('.'));
        let full_name = namespace.map(|namespace| format!("{namespace}.{name}"));
        record.insert("aliases".to_owned(), full_name.into_iter().chain([name.to_owned()]).collect());
    }
    Ok(AvroSchema::new(schema.to_string()))
}

/// Arrow's reader finds a type named `shop.Address` only if `shop` is its namespace.
fn split_full_names(schema: &mut Value) {
    match schema {
        Value::Object(attributes) => {
            let is_named = attributes
                .get("type")
                .is_some_and(|own| ["record", "enum", "fixed"].iter().any(|one| own == one));
            let full_name =
                attributes.get("name").and_then(Value::as_str).filter(|_| is_named).map(str::to_owned);
            if let Some((namespace, name)) = full_name.as_deref().and_then(|name| name.rsplit_once('.')) {
                attributes.insert("namespace".to_owned(), namespace.into());
                attributes.insert("name".to_owned(), name.into());
            }
            attributes
                .iter_mut()
                .filter(|(key, _)| *key != "default")
                .for_each(|(_, part)| split_full_names(part));
        }
        Value::Array(parts) => parts.iter_mut().for_each(split_full_names),
        _ => {}
    }
}

fn remove_ignored_types(schema: &mut Value) {
    match schema {
        Value::Object(attributes) => {
            attributes.retain(|key, name| {
                key != "logicalType" || !IGNORED_LOGICAL_TYPES.iter().any(|one| name == one)
            });
            attributes.values_mut().for_each(remove_ignored_types);
        }
        Value::Array(parts) => parts.iter_mut().for_each(remove_ignored_types),
        _ => {}
    }
}

fn bytes(input: &mut impl Read, count: u64) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    match input.take(count).read_to_end(&mut bytes)? as u64 == count {
        true => Ok(bytes),
        false => exec_err!("it is cut off"),
    }
}

fn sized(input: &mut impl Read) -> Result<Vec<u8>> {
    let count = u64::try_from(long(input)?).map_err(|_| exec_datafusion_err!("a length is negative"))?;
    bytes(input, count)
}

fn long(input: &mut impl Read) -> Result<i64> {
    let mut zigzag = 0u64;
    for shift in (0..64).step_by(7) {
        let byte = bytes(input, 1)?[0];
        zigzag |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
        }
    }
    exec_err!("a number has more than 64 bits")
}

fn put_long(value: i64, out: &mut Vec<u8>) {
    prost::encoding::encode_varint((value << 1 ^ value >> 63) as u64, out);
}
