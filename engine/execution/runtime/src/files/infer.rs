//! Which columns files have that nobody has declared, and what their owner should know.

use super::bytes::Head;
use super::csv;
use super::error::{file_name, problem_in};
use super::objects::{Object, Objects};
use super::options::{Format, ReadOptions, TableOptions};
use crate::tables::schema;
use arrow::datatypes::{DataType, Field, Schema, TimeUnit};
use arrow::json::reader::infer_json_schema_from_iterator;
use datafusion::error::{DataFusionError, Result};
use firesteel_sources::files::compression::Codec;
use firesteel_sources::files::error::FileError;
use firesteel_text_formats::Encoding;
use firesteel_text_formats::csv::{Column, Inference, Layout, Options, Type};
use firesteel_text_formats::json::Texts;
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore};
use serde::de::IgnoredAny;
use serde_json::Value;
use std::sync::Arc;

pub struct Found {
    pub columns: Schema,
    /// What has to be known to read all files of the table.
    pub reading: ReadOptions,
    pub notes: Vec<String>,
}

/// Types come from the first rows of so many files, spread over all.
const SAMPLED_FILES_MAX: usize = 200;
/// They are widened by the rows in so many bytes of so many files. JSON takes longer to look at.
const WIDENING_CSV_BYTES: u64 = 32 << 20;
const WIDENING_JSON_BYTES: u64 = 8 << 20;
const WIDENING_FILES_MAX: usize = 1024;
const READ_AT_ONCE: usize = 16;

/// At most `wanted` of them, with the first and the last.
fn spread<T>(files: &[T], wanted: usize) -> Vec<&T> {
    let (count, wanted) = (files.len(), wanted.max(2));
    if count <= wanted {
        return files.iter().collect();
    }
    (0..wanted).filter_map(|n| files.get(n * (count - 1) / (wanted - 1))).collect()
}

/// Files with their shares of so many bytes.
fn shares(files: &[ObjectMeta], bytes: u64) -> Vec<(Path, usize)> {
    let files = spread(files, WIDENING_FILES_MAX);
    let total = files.iter().map(|file| u128::from(file.size)).sum::<u128>().max(1);
    let share = |file: &ObjectMeta| (u128::from(bytes) * u128::from(file.size) / total) as usize;
    files.into_iter().map(|file| (file.location.clone(), share(file))).collect()
}

/// The beginnings of files, in their order, each with at least so many bytes and lines.
fn heads(
    store: &Arc<dyn ObjectStore>,
    files: Vec<(Path, usize)>,
    compression: Option<Codec>,
    lines: usize,
) -> BoxStream<'static, Result<(Path, Head)>> {
    let store = Arc::clone(store);
    let read = move |(file, bytes): (Path, usize)| {
        let store = Arc::clone(&store);
        async move {
            let head = csv::head(&store, &file, compression, lines).await?.extended(bytes).await?;
            Ok((file, head))
        }
    };
    stream::iter(files).map(read).buffered(READ_AT_ONCE).boxed()
}

fn sampled(files: &[ObjectMeta]) -> Vec<(Path, usize)> {
    spread(files, SAMPLED_FILES_MAX).into_iter().map(|file| (file.location.clone(), 0)).collect()
}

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
    let (compression, mut has_more) = (table.reading.compression()?, files.len() > SAMPLED_FILES_MAX);
    let mut sample = heads(store, sampled(files), compression, lines);
    while let Some((location, head)) = sample.try_next().await? {
        let wrong = |problem| problem_in(&location, &problem);
        let layout = Layout::of(head.bytes(), head.is_whole(), options, None).map_err(wrong)?;
        let found = inference
            .add(&file_name(&location), head.bytes(), head.is_whole(), &layout, rows_max)
            .map_err(wrong)?;
        (rows, has_more) = (rows + found, has_more || found == rows_max || !head.is_whole());
        // Without its rest, which may hold a connection open.
        first.get_or_insert_with(|| (location, head.bytes().to_vec(), head.is_whole()));
    }
    let mut findings = inference.finish();
    if table.widens && has_more && findings.may_widen() {
        let mut all = heads(store, shares(files, WIDENING_CSV_BYTES), compression, options.lines_above() + 1);
        // What is wrong with a file is said when it is read.
        while let Some(head) = all.next().await {
            if let Ok((_, head)) = head
                && let Ok(layout) = Layout::of(head.bytes(), head.is_whole(), options, None)
            {
                findings.widen(head.bytes(), head.is_whole(), &layout, options);
            }
        }
    }
    let fields = findings.columns.iter().map(|(name, kind)| match rows_max {
        // Nobody wants types to be found.
        0 => Field::new(name, DataType::Utf8, true),
        _ => Field::new(name, data_type(*kind), true),
    });
    let columns = Schema::new(fields.collect::<Vec<_>>());
    let settled =
        Options { decimal: findings.decimal, clean: options.clean || findings.clean, ..options.clone() };
    let mut notes = Vec::new();
    if let Some((file, head, is_whole)) = &first {
        notes = remarks(file, head, *is_whole, &settled, &csv::columns(&columns));
        if rows == 0 && rows_max > 0 {
            let file = file_name(file);
            notes.push(format!("{file} has no rows, so that all columns are text unless they are declared"));
        }
    }
    notes.extend(findings.notes);
    let reading =
        ReadOptions { format: Format::Csv(settled), checks_sample: has_more, ..table.reading.clone() };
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
    let notes = remarks(file, head.bytes(), head.is_whole(), &settled, &csv::columns(columns));
    Ok((ReadOptions { format: Format::Csv(settled), ..reading }, notes))
}

/// What is remarkable about a table's first file.
fn remarks(file: &Path, head: &[u8], is_whole: bool, options: &Options, columns: &[Column]) -> Vec<String> {
    let layout = Layout::of(head, is_whole, options, Some(columns));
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
    options: &firesteel_text_formats::json::Options,
    store: &Arc<dyn ObjectStore>,
    files: &[ObjectMeta],
) -> Result<Found> {
    let (mut columns, mut notes, mut has_more) = (None, Vec::new(), files.len() > SAMPLED_FILES_MAX);
    let compression = table.reading.compression()?;
    let mut sample = heads(store, sampled(files), compression, 1);
    while let Some((location, head)) = sample.try_next().await? {
        let (name, mut texts) = (file_name(&location), Texts::default());
        let encoding = Encoding::of(head.bytes(), options.encoding).note();
        let (mut objects, mut values) = (Objects::new(&location, head, options), Vec::new());
        while values.len() < table.rows_max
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
        }
        has_more |= values.len() == table.rows_max;
        // The other files would say the same again.
        if notes.is_empty() {
            notes
                .extend(encoding.map(|note| format!("{name}: {note}")).into_iter().chain(texts.notes(&name)));
        }
        let found = infer_json_schema_from_iterator(values.into_iter())
            .map_err(|error| FileError::new(&name, None, error))?;
        columns = Some(match columns {
            Some(columns) => schema::add(columns, &found, true, location.as_ref())?,
            None => found,
        });
    }
    let mut columns = columns.unwrap_or_else(Schema::empty);
    if table.widens && has_more {
        let mut shares = stream::iter(shares(files, WIDENING_JSON_BYTES))
            .map(|(file, bytes)| later_json_columns(store, file, bytes, compression, options).boxed())
            .buffered(READ_AT_ONCE)
            .boxed();
        // What is wrong with a file, or fits no type, is said when it is read.
        while let Some(found) = shares.next().await {
            if let Ok(found) = found {
                columns = schema::add(columns.clone(), &found, true, "").unwrap_or(columns);
            }
        }
    }
    // Whoever gives the number of rows knows that later keys are left out.
    let reading = ReadOptions { checks_sample: has_more && table.widens, ..table.reading.clone() };
    Ok(Found { columns, reading, notes })
}

/// The columns of the objects in the first `bytes` of a file.
async fn later_json_columns(
    store: &Arc<dyn ObjectStore>,
    file: Path,
    bytes: usize,
    compression: Option<Codec>,
    options: &firesteel_text_formats::json::Options,
) -> Result<Schema> {
    let head = super::json::head(store, &file, compression).await?;
    let (mut objects, mut texts) = (Objects::new(&file, head, options), Vec::new());
    while texts.len() <= bytes
        && let Some(object) = objects.next::<IgnoredAny>().await?
    {
        texts.extend_from_slice(object.text);
    }
    let values = serde_json::Deserializer::from_slice(&texts).into_iter::<Value>();
    Ok(infer_json_schema_from_iterator(values.map_while(Result::ok).map(Ok))?)
}
