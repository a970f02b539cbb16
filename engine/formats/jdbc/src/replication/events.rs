//! Changes as Debezium's JSON events, in files of one event a line.

use super::pgoutput::{Attribute, Cell};
use crate::error::{Result, other};
use datafusion::object_store::path::Path;
use datafusion::object_store::{ObjectStore, ObjectStoreExt};
use firesteel_common::sync::UNAVAILABLE;
use std::collections::BTreeSet;
use std::io::Write;
use std::sync::Arc;
use tokio_postgres::types::Type;

/// A line begins with the event's number and its time in microseconds, each of this width.
pub const NUMBER_DIGITS: usize = 20;
/// Each table of a sync buffers one file.
const FILE_BYTES: usize = 4 << 20;

#[derive(Clone, Copy, Default)]
pub(super) struct Origin {
    /// Of the commit. The rows of a snapshot have none.
    pub lsn: Option<u64>,
    pub micros: i64,
}

pub struct EventWriter {
    store: Arc<dyn ObjectStore>,
    directory: Path,
    kept: Option<Vec<String>>,
    next_number: u64,
    lines: Vec<u8>,
    /// The columns with a value that reads as [`UNAVAILABLE`], and is not meant so.
    pub columns_with_placeholder: BTreeSet<String>,
}

impl EventWriter {
    /// With `kept`, only columns of these names are written.
    pub fn new(
        store: Arc<dyn ObjectStore>,
        directory: Path,
        first_number: u64,
        kept: Option<Vec<String>>,
    ) -> Self {
        Self {
            store,
            directory,
            kept,
            next_number: first_number,
            lines: Vec::new(),
            columns_with_placeholder: BTreeSet::new(),
        }
    }

    /// Returns the number of the next event.
    pub async fn finish(mut self) -> Result<u64> {
        self.flush().await.map(|()| self.next_number)
    }

    /// `rows` are the one before the change and the one after it.
    pub(super) async fn push(
        &mut self,
        op: char,
        origin: Origin,
        attributes: &[Attribute],
        rows: [Option<&[Cell<'_>]>; 2],
    ) -> Result<()> {
        self.write_line(op, origin, attributes, rows).map_err(other)?;
        self.next_number += 1;
        if self.lines.len() < FILE_BYTES { Ok(()) } else { self.flush().await }
    }

    fn write_line(
        &mut self,
        op: char,
        origin: Origin,
        attributes: &[Attribute],
        rows: [Option<&[Cell<'_>]>; 2],
    ) -> std::io::Result<()> {
        let (out, number, micros) = (&mut self.lines, self.next_number, origin.micros);
        write!(out, r#"{number:0NUMBER_DIGITS$}{micros:0NUMBER_DIGITS$}{{"op":"{op}""#)?;
        if let Some(lsn) = origin.lsn {
            write!(out, r#","source":{{"lsn":{lsn},"ts_ms":{}}}"#, micros / 1000)?;
        }
        let is_kept = |(column, _): &(&Attribute, &Cell<'_>)| {
            self.kept.as_ref().is_none_or(|kept| kept.contains(&column.name))
        };
        for (image, row) in ["before", "after"].into_iter().zip(rows) {
            let Some(row) = row else { continue };
            write!(out, r#","{image}":{{"#)?;
            for (at, (attribute, cell)) in attributes.iter().zip(row).filter(is_kept).enumerate() {
                out.extend((at > 0).then_some(b','));
                serde_json::to_writer(&mut *out, &attribute.name)?;
                out.push(b':');
                write_value(out, attribute.type_oid, *cell)?;
                if image == "after" && *cell == Cell::Text(UNAVAILABLE) {
                    self.columns_with_placeholder.insert(attribute.name.clone());
                }
            }
            out.push(b'}');
        }
        out.write_all(b"}\n")
    }

    async fn flush(&mut self) -> Result<()> {
        if self.lines.is_empty() {
            return Ok(());
        }
        let path = self.directory.clone().join(format!("{}.txt", self.next_number));
        let written = self.store.put(&path, std::mem::take(&mut self.lines).into()).await;
        written.map(drop).map_err(|error| other(format!("the sync's checkpoint cannot be written: {error}")))
    }
}

fn write_value(out: &mut Vec<u8>, type_oid: u32, cell: Cell<'_>) -> std::io::Result<()> {
    let text = match cell {
        Cell::Null => return out.write_all(b"null"),
        Cell::Unchanged => return write!(out, "\"{UNAVAILABLE}\""),
        Cell::Text(text) => text,
    };
    match Type::from_oid(type_oid) {
        Some(Type::BOOL) => write!(out, "{}", text == "t"),
        // The reader of messages also takes NaN and Infinity.
        Some(Type::INT2 | Type::INT4 | Type::INT8 | Type::FLOAT4 | Type::FLOAT8 | Type::NUMERIC) => {
            out.write_all(text.as_bytes())
        }
        Some(Type::DATE | Type::TIMESTAMP | Type::TIMESTAMPTZ) if let Some(iso) = before_christ(text) => {
            write!(out, "\"{iso}\"")
        }
        _ => Ok(serde_json::to_writer(out, text)?),
    }
}

/// 1 BC is ISO's year 0.
fn before_christ(text: &str) -> Option<String> {
    let (year, rest) = text.strip_suffix(" BC")?.split_once('-')?;
    Some(format!("-{:04}-{rest}", year.parse::<u32>().ok()?.checked_sub(1)?))
}
