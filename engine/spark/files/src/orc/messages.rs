//! The parts of ORC's footers that are read here. Fields are `required` so that a zero is written, too: readers ask whether they are there.

use prost::Message;

pub const MAGIC: &str = "ORC";
/// The attribute by which Spark names a type that ORC lacks.
pub const SPARK_TYPE: &str = "spark.sql.catalyst.type";

/// How our files name their writer.
pub const SOFTWARE: &str = "Firesteel";

/// Calendars. 0 names none.
pub const JULIAN_GREGORIAN: u32 = 1;
pub const PROLEPTIC_GREGORIAN: u32 = 2;

/// Kinds of types.
pub mod kind {
    pub const BOOLEAN: u32 = 0;
    pub const BYTE: u32 = 1;
    pub const SHORT: u32 = 2;
    pub const INT: u32 = 3;
    pub const LONG: u32 = 4;
    pub const FLOAT: u32 = 5;
    pub const DOUBLE: u32 = 6;
    pub const STRING: u32 = 7;
    pub const BINARY: u32 = 8;
    pub const TIMESTAMP: u32 = 9;
    pub const LIST: u32 = 10;
    pub const MAP: u32 = 11;
    pub const STRUCT: u32 = 12;
    pub const DECIMAL: u32 = 14;
    pub const DATE: u32 = 15;
    pub const VARCHAR: u32 = 16;
    pub const CHAR: u32 = 17;
    pub const INSTANT: u32 = 18;
}

/// Kinds of streams.
pub mod stream {
    pub const PRESENT: u32 = 0;
    pub const DATA: u32 = 1;
    pub const LENGTH: u32 = 2;
    pub const DICTIONARY: u32 = 3;
    pub const SECONDARY: u32 = 5;
}

#[derive(Clone, PartialEq, Message)]
pub struct PostScript {
    #[prost(uint64, required, tag = "1")]
    pub footer_length: u64,
    #[prost(uint32, required, tag = "2")]
    pub compression: u32,
    #[prost(uint64, required, tag = "3")]
    pub block_size: u64,
    #[prost(uint32, repeated, tag = "4")]
    pub version: Vec<u32>,
    #[prost(uint32, required, tag = "6")]
    pub writer_version: u32,
    #[prost(string, required, tag = "8000")]
    pub magic: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct Footer {
    #[prost(uint64, required, tag = "1")]
    pub header_length: u64,
    #[prost(uint64, required, tag = "2")]
    pub content_length: u64,
    #[prost(message, repeated, tag = "3")]
    pub stripes: Vec<Stripe>,
    #[prost(message, repeated, tag = "4")]
    pub types: Vec<Type>,
    #[prost(uint64, required, tag = "6")]
    pub rows: u64,
    #[prost(message, repeated, tag = "7")]
    pub statistics: Vec<Statistics>,
    #[prost(uint32, optional, tag = "9")]
    pub writer: Option<u32>,
    #[prost(uint32, required, tag = "11")]
    pub calendar: u32,
    #[prost(string, optional, tag = "12")]
    pub software: Option<String>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Stripe {
    #[prost(uint64, required, tag = "1")]
    pub offset: u64,
    #[prost(uint64, required, tag = "2")]
    pub index_length: u64,
    #[prost(uint64, required, tag = "3")]
    pub data_length: u64,
    #[prost(uint64, required, tag = "4")]
    pub footer_length: u64,
    #[prost(uint64, required, tag = "5")]
    pub rows: u64,
}

#[derive(Clone, PartialEq, Message)]
pub struct Type {
    #[prost(uint32, required, tag = "1")]
    pub kind: u32,
    #[prost(uint32, repeated, tag = "2")]
    pub subtypes: Vec<u32>,
    #[prost(string, repeated, tag = "3")]
    pub names: Vec<String>,
    #[prost(uint32, required, tag = "5")]
    pub precision: u32,
    #[prost(uint32, required, tag = "6")]
    pub scale: u32,
    #[prost(message, repeated, tag = "7")]
    pub attributes: Vec<Attribute>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Attribute {
    #[prost(string, required, tag = "1")]
    pub key: String,
    #[prost(string, required, tag = "2")]
    pub value: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct Statistics {
    #[prost(uint64, required, tag = "1")]
    pub values: u64,
    #[prost(bool, required, tag = "10")]
    pub has_null: bool,
}

#[derive(Clone, PartialEq, Message)]
pub struct StripeFooter {
    #[prost(message, repeated, tag = "1")]
    pub streams: Vec<Stream>,
    #[prost(message, repeated, tag = "2")]
    pub encodings: Vec<Encoding>,
    #[prost(string, required, tag = "3")]
    pub zone: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct Stream {
    #[prost(uint32, required, tag = "1")]
    pub kind: u32,
    #[prost(uint32, required, tag = "2")]
    pub column: u32,
    #[prost(uint64, required, tag = "3")]
    pub length: u64,
}

#[derive(Clone, PartialEq, Message)]
pub struct Encoding {
    #[prost(uint32, required, tag = "1")]
    pub kind: u32,
    #[prost(uint32, required, tag = "2")]
    pub dictionary_size: u32,
}
