//! Rows as CSV, RFC 4180 with LF at a line's end: NULL is nothing and empty text is `""`, as Spark writes them.

use super::json;
use arrow::array::{Array, RecordBatch};
use arrow::datatypes::Schema;
use arrow::error::ArrowError;
use arrow::json::writer::NullableEncoder;
use arrow::util::display::{ArrayFormatter, FormatOptions};

/// The values of a column; those that have parts are JSON.
enum Cells<'a> {
    Plain(ArrayFormatter<'a>),
    Nested(NullableEncoder<'a>),
}

pub fn write_header(schema: &Schema, out: &mut Vec<u8>) {
    for (n, field) in schema.fields().iter().enumerate() {
        push(n, field.name(), out);
    }
    out.push(b'\n');
}

pub fn write_rows(batch: &RecordBatch, out: &mut Vec<u8>) -> Result<(), ArrowError> {
    let options = FormatOptions::default();
    let schema = batch.schema_ref();
    let columns = batch.columns().iter().zip(schema.fields()).map(|(column, field)| {
        let cells = match column.data_type().is_nested() {
            true => Cells::Nested(json::values(field, column)?),
            false => Cells::Plain(ArrayFormatter::try_new(column.as_ref(), &options)?),
        };
        Ok((cells, column.logical_nulls()))
    });
    let mut columns = columns.collect::<Result<Vec<_>, ArrowError>>()?;
    let (mut text, mut nested) = (String::new(), Vec::new());
    for row in 0..batch.num_rows() {
        for (n, (cells, nulls)) in columns.iter_mut().enumerate() {
            if nulls.as_ref().is_some_and(|nulls| nulls.is_null(row)) {
                separate(n, out);
                continue;
            }
            text.clear();
            match cells {
                Cells::Plain(values) => {
                    let written = values.value(row).write(&mut text);
                    written.map_err(|e| ArrowError::CsvError(format!("row {}: {e}", row + 1)))?;
                }
                Cells::Nested(values) => {
                    nested.clear();
                    values.encode(row, &mut nested);
                    text.push_str(&String::from_utf8_lossy(&nested));
                }
            }
            push(n, &text, out);
        }
        out.push(b'\n');
    }
    Ok(())
}

fn separate(column: usize, out: &mut Vec<u8>) {
    if column > 0 {
        out.push(b',');
    }
}

fn push(column: usize, text: &str, out: &mut Vec<u8>) {
    separate(column, out);
    if !text.is_empty() && !text.contains(['"', ',', '\n', '\r']) {
        return out.extend_from_slice(text.as_bytes());
    }
    out.push(b'"');
    for (n, part) in text.split('"').enumerate() {
        if n > 0 {
            out.extend_from_slice(b"\"\"");
        }
        out.extend_from_slice(part.as_bytes());
    }
    out.push(b'"');
}
