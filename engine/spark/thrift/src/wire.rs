//! Thrift's binary protocol.
//!
//! The `thrift` crate reads from a blocking stream. Here a call comes from anybody, in pieces, so the decoder has to tell an
//! unfinished one from a wrong one. It borrows all texts, and bounds the count and the depth of values.

/// Of one call. SQL from generators can be megabytes long.
pub const CALL_BYTES_MAX: usize = 16 << 20;
const VALUES_MAX: usize = 10_000;
const DEPTH_MAX: usize = 16;

const VERSION_1: u32 = 0x8001_0000;
const CALL: u32 = 1;
const REPLY: u32 = 2;
const EXCEPTION: u32 = 3;
/// Of `TApplicationException`.
const UNKNOWN_METHOD: i32 = 1;

/// The numbers of Thrift's types.
pub mod kind {
    pub const STOP: u8 = 0;
    pub const BOOL: u8 = 2;
    pub const BYTE: u8 = 3;
    pub const DOUBLE: u8 = 4;
    pub const I16: u8 = 6;
    pub const I32: u8 = 8;
    pub const I64: u8 = 10;
    pub const STRING: u8 = 11;
    pub const STRUCT: u8 = 12;
    pub const MAP: u8 = 13;
    pub const SET: u8 = 14;
    pub const LIST: u8 = 15;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("the call ends too early")]
    Unfinished,
    #[error("the call is too large; the limits are {} MiB and {VALUES_MAX} values", CALL_BYTES_MAX >> 20)]
    TooLarge,
    #[error("this is no call in Thrift's binary protocol: {0}")]
    Malformed(&'static str),
}

#[derive(Debug, Clone, PartialEq)]
pub enum Value<'a> {
    /// Also a boolean, and the bits of a double, which no call has.
    Integer(i64),
    Bytes(&'a [u8]),
    Struct(Struct<'a>),
    /// Also a set, and a map's keys and values in turn.
    List(Vec<Value<'a>>),
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Struct<'a>(Vec<(i16, Value<'a>)>);

impl<'a> Value<'a> {
    fn text(&self) -> Option<&'a str> {
        match self {
            Self::Bytes(bytes) => str::from_utf8(bytes).ok(),
            _ => None,
        }
    }
}

/// A field of another type counts as missing.
impl<'a> Struct<'a> {
    fn field(&self, id: i16) -> Option<&Value<'a>> {
        self.0.iter().find(|(known, _)| *known == id).map(|(_, value)| value)
    }

    pub fn integer(&self, id: i16) -> Option<i64> {
        if let Value::Integer(value) = self.field(id)? { Some(*value) } else { None }
    }

    pub fn bytes(&self, id: i16) -> Option<&'a [u8]> {
        if let Value::Bytes(bytes) = self.field(id)? { Some(bytes) } else { None }
    }

    pub fn text(&self, id: i16) -> Option<&'a str> {
        self.field(id)?.text()
    }

    pub fn structure(&self, id: i16) -> Option<&Self> {
        if let Value::Struct(fields) = self.field(id)? { Some(fields) } else { None }
    }

    /// Of a list, or the keys and values of a map in turn.
    pub fn texts(&self, id: i16) -> Vec<&'a str> {
        let Some(Value::List(items)) = self.field(id) else { return Vec::new() };
        items.iter().map(|item| item.text().unwrap_or_default()).collect()
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct Call<'a> {
    pub method: &'a str,
    pub sequence: i32,
    /// Each method of HiveServer2 has one argument, a struct.
    pub request: Struct<'a>,
    /// How many bytes it has taken.
    pub length: usize,
}

impl<'a> Call<'a> {
    /// Reads the call at the beginning of `bytes`.
    pub fn decode(bytes: &'a [u8], bytes_max: usize) -> Result<Self, DecodeError> {
        let mut reader = Reader { bytes, position: 0, bytes_max, values: 0 };
        if u32::from_be_bytes(reader.array()?) != VERSION_1 | CALL {
            return Err(DecodeError::Malformed("it begins with another version or kind of message"));
        }
        let method =
            str::from_utf8(reader.bytes()?).map_err(|_| DecodeError::Malformed("its name is no text"))?;
        let sequence = i32::from_be_bytes(reader.array()?);

        let request = reader.structure(0)?.structure(1).cloned().unwrap_or_default();
        Ok(Self { method, sequence, request, length: reader.position })
    }

    /// `response` writes the fields of the struct that the method returns.
    pub fn reply(&self, response: impl FnOnce(&mut Writer)) -> Vec<u8> {
        self.answer(REPLY, |result| result.structure(0, response))
    }

    pub fn unknown_method(&self) -> Vec<u8> {
        self.answer(EXCEPTION, |exception| {
            exception.string(1, format!("Invalid method name: '{}'", self.method));
            exception.i32(2, UNKNOWN_METHOD);
        })
    }

    fn answer(&self, message_kind: u32, fields: impl FnOnce(&mut Writer)) -> Vec<u8> {
        let mut writer = Writer((VERSION_1 | message_kind).to_be_bytes().into());
        writer.string_item(self.method);
        writer.item(self.sequence.to_be_bytes());
        writer.struct_item(fields);
        writer.0
    }
}

struct Reader<'a> {
    bytes: &'a [u8],
    position: usize,
    bytes_max: usize,
    values: usize,
}

impl<'a> Reader<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], DecodeError> {
        let end = self.position.saturating_add(count);
        if end > self.bytes_max {
            return Err(DecodeError::TooLarge);
        }
        let taken = self.bytes.get(self.position..end).ok_or(DecodeError::Unfinished)?;
        self.position = end;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        self.take(N)?.try_into().map_err(|_| DecodeError::Unfinished)
    }

    fn length(&mut self) -> Result<usize, DecodeError> {
        usize::try_from(i32::from_be_bytes(self.array()?))
            .map_err(|_| DecodeError::Malformed("a length is negative"))
    }

    fn bytes(&mut self) -> Result<&'a [u8], DecodeError> {
        let length = self.length()?;
        self.take(length)
    }

    fn structure(&mut self, depth: usize) -> Result<Struct<'a>, DecodeError> {
        let mut fields = Vec::new();
        loop {
            let [field_kind] = self.array()?;
            if field_kind == kind::STOP {
                return Ok(Struct(fields));
            }
            fields.push((i16::from_be_bytes(self.array()?), self.value(field_kind, depth + 1)?));
        }
    }

    /// `kinds` has one type for a list, and two for a map.
    fn items(&mut self, kinds: &[u8], depth: usize) -> Result<Value<'a>, DecodeError> {
        let count = self.length()?.saturating_mul(kinds.len());
        if count > VALUES_MAX {
            return Err(DecodeError::TooLarge);
        }
        let items = kinds.iter().cycle().take(count).map(|item_kind| self.value(*item_kind, depth + 1));
        Ok(Value::List(items.collect::<Result<_, _>>()?))
    }

    fn value(&mut self, value_kind: u8, depth: usize) -> Result<Value<'a>, DecodeError> {
        self.values += 1;
        if self.values > VALUES_MAX {
            return Err(DecodeError::TooLarge);
        }
        if depth > DEPTH_MAX {
            return Err(DecodeError::Malformed("it is nested too deeply"));
        }
        Ok(match value_kind {
            kind::BOOL | kind::BYTE => Value::Integer(i8::from_be_bytes(self.array()?).into()),
            kind::I16 => Value::Integer(i16::from_be_bytes(self.array()?).into()),
            kind::I32 => Value::Integer(i32::from_be_bytes(self.array()?).into()),
            kind::I64 | kind::DOUBLE => Value::Integer(i64::from_be_bytes(self.array()?)),
            kind::STRING => Value::Bytes(self.bytes()?),
            kind::STRUCT => Value::Struct(self.structure(depth)?),
            kind::LIST | kind::SET | kind::MAP => {
                let kinds = self.take(if value_kind == kind::MAP { 2 } else { 1 })?;
                self.items(kinds, depth)?
            }
            _ => return Err(DecodeError::Malformed("a value has an unknown type")),
        })
    }
}

/// Writes the fields of a struct. The methods that end in `item` write what follows a list's or a map's header.
#[derive(Debug, Default)]
pub struct Writer(Vec<u8>);

impl Writer {
    fn header(&mut self, field_kind: u8, id: i16) {
        self.0.push(field_kind);
        self.0.extend(id.to_be_bytes());
    }

    /// No page comes near 2 GiB.
    fn length(&mut self, length: usize) {
        self.item(i32::try_from(length).unwrap_or(i32::MAX).to_be_bytes());
    }

    pub fn bool(&mut self, id: i16, value: bool) {
        self.header(kind::BOOL, id);
        self.0.push(value.into());
    }

    pub fn i32(&mut self, id: i16, value: i32) {
        self.header(kind::I32, id);
        self.item(value.to_be_bytes());
    }

    pub fn i64(&mut self, id: i16, value: i64) {
        self.header(kind::I64, id);
        self.item(value.to_be_bytes());
    }

    pub fn string(&mut self, id: i16, value: impl AsRef<[u8]>) {
        self.header(kind::STRING, id);
        self.string_item(value);
    }

    pub fn structure(&mut self, id: i16, fields: impl FnOnce(&mut Self)) {
        self.header(kind::STRUCT, id);
        self.struct_item(fields);
    }

    pub fn list(&mut self, id: i16, item_kind: u8, count: usize) {
        self.header(kind::LIST, id);
        self.0.push(item_kind);
        self.length(count);
    }

    /// With strings as keys.
    pub fn map(&mut self, id: i16, value_kind: u8, count: usize) {
        self.header(kind::MAP, id);
        self.0.extend([kind::STRING, value_kind]);
        self.length(count);
    }

    pub fn item<const N: usize>(&mut self, big_endian: [u8; N]) {
        self.0.extend_from_slice(&big_endian);
    }

    pub fn string_item(&mut self, value: impl AsRef<[u8]>) {
        self.length(value.as_ref().len());
        self.0.extend_from_slice(value.as_ref());
    }

    pub fn struct_item(&mut self, fields: impl FnOnce(&mut Self)) {
        fields(self);
        self.0.push(kind::STOP);
    }

    /// Adds the fields that another one has written.
    pub fn append(&mut self, fields: &Self) {
        self.0.extend_from_slice(&fields.0);
    }
}
