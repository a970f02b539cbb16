//! How a keyed table lies in its Parquet files.

use super::kinds::{Class, Kind};
use crate::choices::Choices;

#[derive(Debug, Clone, PartialEq)]
pub struct Layout {
    pub has_pages_v2: bool,
    pub page_rows: usize,
    pub statistics: Statistics,
    pub has_bloom_filters: bool,
    pub columns: Vec<Stored>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Statistics {
    Pages,
    RowGroups,
    /// Nor an index that says where pages begin.
    None,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Stored {
    pub kind: &'static Kind,
    /// One of the kind's.
    pub storage: &'static str,
    pub is_required: bool,
    /// Once a chunk's dictionary has so many bytes, its other pages have the `encoding`. `None`: all have.
    pub dictionary_bytes: Option<usize>,
    /// As Parquet's specification names it.
    pub encoding: &'static str,
    pub codec: Codec,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Codec {
    Snappy,
    Zstd,
    None,
}

impl Layout {
    pub(super) fn choose(choices: &mut Choices, columns: Vec<Stored>, rows: usize) -> Self {
        Self {
            has_pages_v2: choices.chance(40),
            page_rows: choices.pick(&[100, 64, 7, 33, 1000, 20_000]).max(rows / 300),
            statistics: choices.weighted(&[
                (6, Statistics::Pages),
                (3, Statistics::RowGroups),
                (1, Statistics::None),
            ]),
            has_bloom_filters: choices.chance(10),
            columns,
        }
    }
}

impl Stored {
    /// A reader may leave a whole file to another one for the sake of one column, so only some tables have `rare` ways.
    pub(super) fn choose(choices: &mut Choices, kind: &'static Kind, is_required: bool, rare: bool) -> Self {
        let is_common = |storage: &&str| {
            let is_long_decimal =
                matches!(kind.class, Class::Decimal { .. }) && storage.starts_with("binary");
            rare || !(is_long_decimal || storage.starts_with("int96"))
        };
        let storage = choices.pick(&kind.storages.iter().copied().filter(is_common).collect::<Vec<_>>());
        let encodings: &[&str] = match storage.split([' ', '(']).next() {
            _ if !rare => &["PLAIN"],
            Some("int32" | "int64") => &["PLAIN", "DELTA_BINARY_PACKED", "BYTE_STREAM_SPLIT"],
            Some("float" | "double") => &["PLAIN", "BYTE_STREAM_SPLIT"],
            // DuckDB reads decimals in no other way.
            Some("binary") if storage.contains("DECIMAL") => &["PLAIN"],
            Some("binary") => &["PLAIN", "DELTA_BYTE_ARRAY", "DELTA_LENGTH_BYTE_ARRAY"],
            Some("fixed_len_byte_array") => &["PLAIN", "DELTA_BYTE_ARRAY"],
            Some("boolean") => &["PLAIN", "RLE"],
            _ => &["PLAIN"],
        };
        Self {
            kind,
            storage,
            is_required,
            dictionary_bytes: choices.weighted(&[
                (4, Some(1 << 20)),
                (2, Some(600)),
                (2, Some(60)),
                (3, None),
            ]),
            encoding: choices.pick(encodings),
            codec: choices.pick(&[Codec::Snappy, Codec::Zstd, Codec::None]),
        }
    }

    /// Its line in a schema.
    pub fn field(&self, name: &str) -> String {
        format!(
            "{} {}",
            if self.is_required { "required" } else { "optional" },
            self.storage.replace("{}", name)
        )
    }
}
