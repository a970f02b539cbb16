//! Avro container files as trees of values, for manifests. Pure.
//!
//! Manifests need metadata in the header, a schema that keeps its `field-id`s, and records without fields. `arrow-avro` writes none of these.

use firesteel_sources::avro_encoding::{Input, put_bytes, put_long};
use serde_json::Value as Json;
use std::collections::HashMap;
use std::io::{Read, Write};
use std::sync::Arc;

const MAGIC: &[u8] = b"Obj\x01";
const BLOCK_BYTES: usize = 1 << 20;
/// A block that unpacks to more is damaged.
const UNPACKED_BYTES_MAX: u64 = 1 << 30;
/// At best Snappy makes 64 bytes of 3.
const SNAPPY_RATIO_MAX: usize = 22;
/// Limits of a schema with its named types written out. That of a manifest has about 100 types in 6 levels.
const SCHEMA_TYPES_MAX: usize = 10_000;
const SCHEMA_DEPTH_MAX: usize = 32;

type Result<T> = std::result::Result<T, String>;

#[derive(Debug, Clone, Default, PartialEq)]
pub enum Value {
    #[default]
    Null,
    Boolean(bool),
    Long(i64),
    Double(f64),
    Bytes(Vec<u8>),
    Text(String),
    List(Vec<Value>),
    /// Also a map.
    Record(Vec<(Arc<str>, Value)>),
}

impl Value {
    pub fn record<const N: usize>(fields: [(&str, Value); N]) -> Self {
        Self::Record(fields.into_iter().map(|(name, value)| (name.into(), value)).collect())
    }

    /// `Null` if there is no such field.
    pub fn get(&self, name: &str) -> &Self {
        self.fields().iter().find(|(own, _)| &**own == name).map_or(&Self::Null, |(_, value)| value)
    }

    pub fn set(&mut self, name: &str, value: Self) {
        if let Self::Record(fields) = self {
            fields.retain(|(own, _)| &**own != name);
            fields.push((name.into(), value));
        }
    }

    pub fn fields(&self) -> &[(Arc<str>, Self)] {
        if let Self::Record(fields) = self { fields } else { &[] }
    }

    pub fn items(&self) -> &[Self] {
        if let Self::List(items) = self { items } else { &[] }
    }

    pub fn long(&self) -> Option<i64> {
        if let Self::Long(number) = self { Some(*number) } else { None }
    }

    pub fn count(&self) -> Option<u64> {
        self.long()?.try_into().ok()
    }

    pub fn int(&self) -> Option<i32> {
        self.long()?.try_into().ok()
    }

    pub fn text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    pub fn bytes(&self) -> Option<&[u8]> {
        if let Self::Bytes(bytes) = self { Some(bytes) } else { None }
    }
}

macro_rules! from {
    ($($from:ty => $convert:expr),*) => {$(
        impl From<$from> for Value {
            fn from(value: $from) -> Self {
                $convert(value)
            }
        }
    )*};
}
from!(
    bool => Value::Boolean,
    i64 => Value::Long,
    i32 => |number: i32| Value::Long(number.into()),
    u64 => |count: u64| Value::Long(count.cast_signed()),
    &str => |text: &str| Value::Text(text.to_owned()),
    Vec<u8> => Value::Bytes,
    Vec<Value> => Value::List
);

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Null, Into::into)
    }
}

#[derive(Debug)]
enum Schema {
    Null,
    Boolean,
    /// Also `int` and `enum`.
    Long,
    Float,
    Double,
    Bytes,
    Text,
    Fixed(usize),
    Array(Arc<Schema>),
    Map(Arc<Schema>),
    Union(Vec<Arc<Schema>>),
    Record(Vec<(Arc<str>, Arc<Schema>)>),
}

impl Schema {
    fn parse(json: &Json, named: &mut HashMap<String, Arc<Self>>) -> Result<Arc<Self>> {
        let last_part = |name: &str| name.rsplit('.').next().unwrap_or_default().to_owned();
        let list = |json: &Json| json.as_array().cloned().unwrap_or_default();
        if json.is_array() {
            let branches =
                list(json).iter().map(|branch| Self::parse(branch, named)).collect::<Result<_>>()?;
            return Ok(Arc::new(Self::Union(branches)));
        }
        let schema =
            Arc::new(match json.as_str().or(json["type"].as_str()).ok_or("its schema lacks a type")? {
                "null" => Self::Null,
                "boolean" => Self::Boolean,
                "int" | "long" | "enum" => Self::Long,
                "float" => Self::Float,
                "double" => Self::Double,
                "bytes" => Self::Bytes,
                "string" => Self::Text,
                "fixed" => Self::Fixed(json["size"].as_u64().ok_or("a fixed type lacks its size")? as usize),
                "array" => Self::Array(Self::parse(&json["items"], named)?),
                "map" => Self::Map(Self::parse(&json["values"], named)?),
                "record" => {
                    let field = |field: &Json| {
                        Ok((
                            field["name"].as_str().unwrap_or_default().into(),
                            Self::parse(&field["type"], named)?,
                        ))
                    };
                    Self::Record(list(&json["fields"]).iter().map(field).collect::<Result<_>>()?)
                }
                name => {
                    return named
                        .get(&last_part(name))
                        .cloned()
                        .ok_or(format!("its schema has an unknown type {name}"));
                }
            });
        let mut types_left = SCHEMA_TYPES_MAX;
        if !schema.fits(SCHEMA_DEPTH_MAX, &mut types_left) {
            return Err("its schema is too large or too deep".to_owned());
        }

        named.extend(json["name"].as_str().map(|name| (last_part(name), Arc::clone(&schema))));
        Ok(schema)
    }

    /// By naming earlier types, a short schema can describe values that exhaust the memory or the stack.
    fn fits(&self, depth: usize, types_left: &mut usize) -> bool {
        if depth == 0 || *types_left == 0 {
            return false;
        }
        *types_left -= 1;

        let mut fits = |part: &Arc<Self>| part.fits(depth - 1, types_left);
        match self {
            Self::Array(item) | Self::Map(item) => fits(item),
            Self::Union(branches) => branches.iter().all(fits),
            Self::Record(fields) => fields.iter().all(|(_, field)| fits(field)),
            _ => true,
        }
    }

    fn encode(&self, value: &Value, out: &mut Vec<u8>) -> Result<()> {
        match (self, value) {
            (Self::Null, Value::Null) => {}
            (Self::Boolean, Value::Boolean(on)) => out.push(u8::from(*on)),
            (Self::Long, Value::Long(number)) => put_long(*number, out),
            (Self::Float, Value::Double(number)) => out.extend((*number as f32).to_le_bytes()),
            (Self::Double, Value::Double(number)) => out.extend(number.to_le_bytes()),
            (Self::Bytes, Value::Bytes(bytes)) => put_bytes(bytes, out),
            (Self::Text, Value::Text(text)) => put_bytes(text.as_bytes(), out),
            (Self::Fixed(size), Value::Bytes(bytes)) if bytes.len() == *size => out.extend(bytes),
            (Self::Array(item), Value::List(items)) => {
                if !items.is_empty() {
                    put_long(items.len() as i64, out);
                    items.iter().try_for_each(|value| item.encode(value, out))?;
                }
                out.push(0);
            }
            (Self::Union(branches), value) => {
                let fits =
                    |branch: &Arc<Self>| matches!(**branch, Self::Null) == matches!(value, Value::Null);
                let at = branches.iter().position(fits).ok_or("a value fits no branch of its union")?;
                put_long(at as i64, out);
                branches[at].encode(value, out)?;
            }
            (Self::Record(fields), Value::Record(_)) => {
                for (name, schema) in fields {
                    schema.encode(value.get(name), out).map_err(|why| format!("{name}: {why}"))?;
                }
            }
            _ => return Err("a value is missing, or has another type than its schema says".to_owned()),
        }
        Ok(())
    }
}

fn decode(input: &mut Input<'_>, schema: &Schema) -> Result<Value> {
    Ok(match schema {
        Schema::Null => Value::Null,
        Schema::Boolean => Value::Boolean(input.array()? != [0]),
        Schema::Long => Value::Long(input.long()?),
        Schema::Float => Value::Double(f32::from_le_bytes(input.array()?).into()),
        Schema::Double => Value::Double(f64::from_le_bytes(input.array()?)),
        Schema::Bytes => Value::Bytes(input.bytes()?.to_vec()),
        Schema::Text => input.text()?.into(),
        Schema::Fixed(size) => Value::Bytes(input.take(*size)?.to_vec()),
        Schema::Array(item) => Value::List(input.blocks(|input| decode(input, item))?),
        Schema::Map(item) => {
            Value::Record(input.blocks(|input| Ok((input.text()?.into(), decode(input, item)?)))?)
        }
        Schema::Union(branches) => {
            let branch = usize::try_from(input.long()?).ok().and_then(|at| branches.get(at));
            decode(input, branch.ok_or("a union has no such branch")?)?
        }
        Schema::Record(fields) => {
            let field =
                |(name, schema): &(Arc<str>, Arc<Schema>)| Ok((Arc::clone(name), decode(input, schema)?));
            Value::Record(fields.iter().map(field).collect::<Result<_>>()?)
        }
    })
}

/// One value, without a container around it.
pub fn read_datum(schema: &Json, bytes: &[u8]) -> Result<Value> {
    let schema = Schema::parse(schema, &mut HashMap::new())?;
    let mut input = Input(bytes);
    let value = decode(&mut input, &schema)?;
    input.0.is_empty().then_some(value).ok_or_else(|| "a value is longer than its schema says".to_owned())
}

/// The records of a file.
pub fn read(file: &[u8]) -> Result<Vec<Value>> {
    let mut input = Input(file.strip_prefix(MAGIC).ok_or("it is no Avro file")?);
    let header: HashMap<_, _> =
        input.blocks(|input| Ok((input.text()?, input.bytes()?)))?.into_iter().collect();
    let schema = serde_json::from_slice(header.get("avro.schema").unwrap_or(&&[][..]))
        .map_err(|error| error.to_string())?;
    let (schema, marker) = (Schema::parse(&schema, &mut HashMap::new())?, input.array::<16>()?);
    let (codec, mut records) = (header.get("avro.codec").copied().unwrap_or(b"null"), Vec::new());
    while !input.0.is_empty() {
        let (count, block) = (input.long()?, unpacked(codec, input.bytes()?)?);
        if input.array()? != marker {
            return Err("a block does not end with the file's marker".to_owned());
        }

        let mut block = Input(&block);
        block.repeat(count.unsigned_abs(), &mut records, &|input| decode(input, &schema))?;
        if !block.0.is_empty() {
            return Err("a block has more records than it counts".to_owned());
        }
    }
    Ok(records)
}

fn unpacked(codec: &[u8], block: &[u8]) -> Result<Vec<u8>> {
    let all = |reader: &mut dyn Read| {
        let mut bytes = Vec::new();
        reader.take(UNPACKED_BYTES_MAX).read_to_end(&mut bytes).map(|_| bytes)
    };
    let bytes = match codec {
        b"null" => Ok(block.to_vec()),
        b"deflate" => all(&mut flate2::bufread::DeflateDecoder::new(block)),
        b"zstandard" => zstd::Decoder::new(block).and_then(|mut decoder| all(&mut decoder)),
        b"snappy" => return unpacked_snappy(block),
        other => return Err(format!("its codec {} is not supported", String::from_utf8_lossy(other))),
    };
    bytes.map_err(|error| error.to_string())
}

fn unpacked_snappy(block: &[u8]) -> Result<Vec<u8>> {
    let (packed, checksum) = block.split_last_chunk().ok_or("a block lacks its checksum")?;
    // The decoder allocates whatever length the block declares.
    let length = snap::raw::decompress_len(packed).map_err(|error| error.to_string())?;
    if length > packed.len().saturating_mul(SNAPPY_RATIO_MAX) {
        return Err("a block declares more bytes than it can hold".to_owned());
    }

    let bytes = snap::raw::Decoder::new().decompress_vec(packed).map_err(|error| error.to_string())?;
    let mut crc = flate2::Crc::new();
    crc.update(&bytes);
    if crc.sum() != u32::from_be_bytes(*checksum) {
        return Err("a block has a wrong checksum".to_owned());
    }
    Ok(bytes)
}

/// A file of these records. Their fields are found by name, and a missing one is NULL.
pub fn write(
    schema: &Json,
    metadata: &[(&str, String)],
    records: impl IntoIterator<Item = Value>,
) -> Result<Vec<u8>> {
    let own = [("avro.schema", schema.to_string()), ("avro.codec", "deflate".to_owned())];
    let (mut file, marker) = (MAGIC.to_vec(), uuid::Uuid::new_v4().into_bytes());
    put_long((own.len() + metadata.len()) as i64, &mut file);
    for (key, value) in own.iter().chain(metadata) {
        put_bytes(key.as_bytes(), &mut file);
        put_bytes(value.as_bytes(), &mut file);
    }
    file.push(0);
    file.extend(marker);
    let (schema, mut records) = (Schema::parse(schema, &mut HashMap::new())?, records.into_iter().peekable());
    while records.peek().is_some() {
        let (mut block, mut count) = (Vec::new(), 0);
        while let Some(record) = records.next_if(|_| block.len() < BLOCK_BYTES) {
            schema.encode(&record, &mut block)?;
            count += 1;
        }
        let mut encoder = flate2::write::DeflateEncoder::new(Vec::new(), flate2::Compression::default());
        let packed =
            encoder.write_all(&block).and_then(|()| encoder.finish()).map_err(|error| error.to_string())?;
        put_long(count, &mut file);
        put_bytes(&packed, &mut file);
        file.extend(marker);
    }
    Ok(file)
}
