//! What the driver of a script from the pages' console tells it: the script, the stored tables, and where its results are.

use crate::output::{OutputError, Results, json};
use crate::progress::ProgressBoard;
use arrow::array::RecordBatch;
use arrow::datatypes::{Schema, SchemaRef};
use firesteel_proto::v1::{ColumnDescription, ResultPlace, TableDescription};
use std::io::{self, Write};

const TABLES_MAX: usize = 200;
const COLUMNS_MAX: usize = 100;
const SCRIPT_BYTES_MAX: usize = 64 << 10;

/// Tells the console the script, which must hold no secret.
pub fn begin(board: &ProgressBoard, script: &str) {
    let shown = if script.len() <= SCRIPT_BYTES_MAX { script } else { "" };
    board.console(|told| shown.clone_into(&mut told.script));
}

/// Tells the console the tables for the list beside its editor.
pub fn tell_stored_tables(board: &ProgressBoard, tables: impl Iterator<Item = (String, SchemaRef)>) {
    let described = |(name, schema): (String, SchemaRef)| TableDescription {
        name,
        columns: columns(&schema).into_iter().take(COLUMNS_MAX).collect(),
    };
    let tables = tables.take(TABLES_MAX).map(described).collect();
    board.console(|told| told.stored_tables = tables);
}

/// From 1; 0 where it is not known.
pub fn mark_error(board: &ProgressBoard, line: u64, column: u64) {
    board.console(|told| (told.error_line, told.error_column) = (line as u32, column as u32));
}

fn columns(schema: &Schema) -> Vec<ColumnDescription> {
    let named = json::distinct(schema.fields()).into_iter().zip(schema.fields());
    named.map(|(name, field)| ColumnDescription { name, data_type: field.data_type().to_string() }).collect()
}

/// Writes results as JSON lines to standard output, and tells where each is.
pub struct PlacedResults {
    board: ProgressBoard,
    /// The number of the next result.
    job: u32,
    offset: u64,
}

impl Results for PlacedResults {
    /// Rows so far.
    type Open = u64;

    fn begin(&mut self, schema: SchemaRef) -> Result<u64, OutputError> {
        let place = ResultPlace {
            job: self.job,
            columns: columns(&schema),
            offset: self.offset,
            ..Default::default()
        };
        self.board.console(|told| told.results.push(place));
        Ok(0)
    }

    fn write(&mut self, rows: &mut u64, batch: &RecordBatch) -> Result<(), OutputError> {
        let mut text = Vec::new();
        json::write_rows(batch, &mut text)?;
        io::stdout().write_all(&text)?;
        self.offset += text.len() as u64;
        *rows += batch.num_rows() as u64;
        self.tell(*rows, false);
        Ok(())
    }

    fn end(&mut self, rows: u64) -> Result<u64, OutputError> {
        self.tell(rows, true);
        self.job += 1;
        Ok(rows)
    }
}

impl PlacedResults {
    pub fn new(board: ProgressBoard) -> Self {
        Self { board, job: 0, offset: 0 }
    }

    fn tell(&self, rows: u64, is_complete: bool) {
        self.board.console(|told| {
            if let Some(place) = told.results.last_mut() {
                (place.bytes, place.rows, place.is_complete) =
                    (self.offset - place.offset, rows, is_complete);
            }
        });
    }
}
