//! Which columns files have that nobody has declared, and what their owner should know.

use super::bytes::Head;
use super::error::{file_name, problem_in};
use super::objects::{Object, Objects};
use super::options::{Format, ReadOptions, TableOptions};
use super::{csv, json};
use arrow::datatypes::{DataType, Field, Schema, TimeUnit};
use arrow::json::reader::infer_json_schema_from_iterator;
use datafusion::error::{DataFusionError, Result};
use firesteel_formats::Encoding;
use firesteel_formats::csv::{Column, Inference, Layout, Options, Type};
use firesteel_formats::json::Texts;
use firesteel_sources::files::error::FileError;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore};
use serde_json::Value;
use std::sync::Arc;

pub struct Found {
    pub columns: Schema,
    /// What has to be known to read all files of the table.
    pub reading: ReadOptions,
    pub notes: Vec<String>,
}

/// Looks at files until there are enough rows.
pub async fn infer(
    table: &TableOptions,
    store: &Arc<dyn ObjectStore>,
    files: &[ObjectMeta],
) -> Result<Found> {
    match &table.reading.format {
        Format::Csv(options) => infer_csv(table, options, store, files).await,
        Format::Json(options) => infer_json(table, options, store, files).await,
    }
}

async fn infer_csv(
    table: &TableOptions,
    options: &Options,
    store: &Arc<dyn ObjectStore>,
    files: &[ObjectMeta],
) -> Result<Found> {
    let pattern = |error| DataFusionError::External(Box::new(error));
    let mut inference = Inference::new(options).map_err(pattern)?;
    let (mut rows, rows_max, mut first) = (0, table.rows_max, None);
    let lines = options.lines_above().saturating_add(rows_max);
    for ObjectMeta { location, .. } in files {
        let head = csv::head(store, location, table.reading.compression()?, lines).await?;
        let wrong = |problem| problem_in(location, &problem);
        let layout = Layout::of(head.bytes(), head.is_whole(), options, None).map_err(wrong)?;
        let wanted = rows_max.saturating_sub(rows);
        let found = inference.add(&file_name(location), head.bytes(), head.is_whole(), &layout, wanted);
        rows += found.map_err(wrong)?;
        first.get_or_insert((location, head));
        if rows >= rows_max {
            break;
        }
    }
    let findings = inference.finish();
    let fields = findings.columns.iter().map(|(name, kind)| match rows_max {
        // Nobody wants types to be found.
        0 => Field::new(name, DataType::Utf8, true),
        _ => Field::new(name, data_type(*kind), true),
    });
    let columns = Schema::new(fields.collect::<Vec<_>>());
    let settled =
        Options { decimal: findings.decimal, clean: options.clean || findings.clean, ..options.clone() };
    let mut notes = Vec::new();
    if let Some((file, head)) = first {
        notes = remarks(file, &head, &settled, &csv::columns(&columns));
        if rows == 0 && rows_max > 0 {
            let file = file_name(file);
            notes.push(format!("{file} has no rows, so that all columns are text unless they are declared"));
        }
    }
    notes.extend(findings.notes);
    let reading = ReadOptions { format: Format::Csv(settled), ..table.reading.clone() };
    Ok(Found { columns, reading, notes })
}

/// Of declared columns one still has to know how their values are written, which `file` says for all.
pub async fn settle(
    table: &TableOptions,
    store: &Arc<dyn ObjectStore>,
    file: &Path,
    columns: &Schema,
) -> Result<(ReadOptions, Vec<String>)> {
    let reading = table.reading.clone();
    let Format::Csv(options) = &reading.format else { return Ok((reading, Vec::new())) };
    let head = csv::head(store, file, reading.compression()?, options.lines_above() + 1).await?;
    let mut settled = options.clone();
    // What is wrong with it is said when it is read.
    if options.decimal.is_none()
        && let Ok(layout) = Layout::of(head.bytes(), head.is_whole(), options, None)
        && let Ok(mut inference) = Inference::new(options)
        && inference.add("", head.bytes(), head.is_whole(), &layout, table.rows_max).is_ok()
    {
        let findings = inference.finish();
        (settled.decimal, settled.clean) = (findings.decimal, options.clean || findings.clean);
    }
    let notes = remarks(file, &head, &settled, &csv::columns(columns));
    Ok((ReadOptions { format: Format::Csv(settled), ..reading }, notes))
}

/// What is remarkable about a table's first file.
fn remarks(file: &Path, head: &Head, options: &Options, columns: &[Column]) -> Vec<String> {
    let layout = Layout::of(head.bytes(), head.is_whole(), options, Some(columns));
    let notes = layout.map(|layout| layout.notes).unwrap_or_default();
    notes.into_iter().map(|note| format!("{}: {note}", file_name(file))).collect()
}

fn data_type(kind: Type) -> DataType {
    match kind {
        Type::Null => DataType::Null,
        Type::Boolean => DataType::Boolean,
        Type::Integer => DataType::Int64,
        Type::Float => DataType::Float64,
        Type::Date => DataType::Date32,
        Type::Timestamp(0) => DataType::Timestamp(TimeUnit::Second, None),
        Type::Timestamp(1..=3) => DataType::Timestamp(TimeUnit::Millisecond, None),
        Type::Timestamp(4..=6) => DataType::Timestamp(TimeUnit::Microsecond, None),
        Type::Timestamp(_) => DataType::Timestamp(TimeUnit::Nanosecond, None),
        Type::Text => DataType::Utf8,
    }
}

async fn infer_json(
    table: &TableOptions,
    options: &firesteel_formats::json::Options,
    store: &Arc<dyn ObjectStore>,
    files: &[ObjectMeta],
) -> Result<Found> {
    let (mut schemas, mut notes, mut rows) = (Vec::new(), Vec::new(), 0);
    for ObjectMeta { location, .. } in files {
        let head = json::head(store, location, table.reading.compression()?).await?;
        let encoding = Encoding::of(head.bytes(), options.encoding).note();
        notes.extend(encoding.map(|note| format!("{}: {note}", file_name(location))));
        let mut objects = Objects::new(location, head, options);
        let (mut values, mut texts) = (Vec::new(), Texts::default());
        while rows < table.rows_max
            && let Some(Object { line, value, .. }) = objects.next::<Value>().await?
        {
            for (name, member) in value.as_object().into_iter().flatten() {
                match member {
                    Value::String(text) => texts.text(name, text, line),
                    Value::Number(_) | Value::Bool(_) => texts.other(name),
                    _ => {}
                }
            }
            values.push(Ok(value));
            rows += 1;
        }
        let columns = infer_json_schema_from_iterator(values.into_iter());
        schemas.push(columns.map_err(|error| FileError::new(file_name(location), None, error))?);
        notes.extend(texts.notes(&file_name(location)));
        if rows >= table.rows_max {
            break;
        }
    }
    Ok(Found { columns: Schema::try_merge(schemas)?, reading: table.reading.clone(), notes })
}
