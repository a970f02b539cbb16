//! A result as a file. It is converted piece by piece as it comes from the driver's output, so its size costs no memory.

use super::rows::{self, is_number};
use crate::actions::failure;
use crate::live::Slots;
use crate::{Answer, View, logs};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use axum::Extension;
use axum::body::Body;
use axum::extract::Path;
use axum::http::header;
use axum::response::IntoResponse;
use firesteel_proto::csv::field as csv_field;
use firesteel_proto::progress::statement_number;
use firesteel_proto::v1::ColumnDescription;
use maud::html;
use parquet::arrow::ArrowWriter;
use parquet::basic::Compression;
use parquet::file::properties::WriterProperties;
use serde::Deserialize;
use std::io::Write;
use std::sync::Arc;

const ROW_BYTES_MAX: usize = 64 << 20;
const ROW_GROUP_BYTES: usize = 16 << 20;
/// A driver may be any program: a longer type could be nested deeply enough to overflow the stack.
const TYPE_BYTES_MAX: usize = 1000;
const COLUMNS_MAX: usize = 5000;

type Error = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    Csv,
    Parquet,
    Json,
}

pub async fn file(
    view: View,
    Path((id, number, format)): Path<(String, u64, Format)>,
    Extension(slots): Extension<Slots>,
) -> Answer {
    let app = view.application(&id, "")?;
    view.must_own(&app, "read its results")?;
    let progress = super::workplace::told(&view, &app).await.unwrap_or_default();
    let result = progress
        .console
        .iter()
        .flat_map(|run| &run.results)
        .find(|result| statement_number(result.job) == number);
    let Some(result) = result.filter(|result| result.is_complete) else {
        return Ok(
            view.not_found("No such result", &html! { p { "That statement has not given a whole result." } })
        );
    };
    let permit = slots.take()?;
    // An error can be told as one only before the first byte; a later one breaks the connection.
    let begin = async {
        let mut output = logs::Output::open(&view, &app, result.offset, result.bytes)?;
        let file = File::new(format, result.columns.clone())
            .map_err(|error| tonic::Status::invalid_argument(error.to_string()))?;
        Ok((output.next().await?, output, file, permit))
    };
    let begun = begin.await.map_err(|error| failure(&view, "The result cannot be downloaded", &error))?;
    let pieces = futures::stream::try_unfold(Some(begun), |state| async move {
        let Some((piece, mut output, mut file, permit)) = state else { return Ok::<_, Error>(None) };
        let is_last = piece.is_none();
        let (bytes, file) = tokio::task::spawn_blocking(move || (file.convert(piece), file)).await?;
        Ok(Some((bytes?, if is_last { None } else { Some((output.next().await?, output, file, permit)) })))
    });
    let (extension, content_type) = match format {
        Format::Csv => ("csv", "text/csv; charset=utf-8"),
        Format::Parquet => ("parquet", "application/vnd.apache.parquet"),
        Format::Json => ("json", "application/json"),
    };
    let name = format!("attachment; filename=\"{}-statement-{number}.{extension}\"", app.id);
    Ok((
        [(header::CONTENT_TYPE, content_type), (header::CONTENT_DISPOSITION, &name)],
        Body::from_stream(pieces),
    )
        .into_response())
}

struct File {
    columns: Vec<ColumnDescription>,
    writer: Writer,
    /// The beginning of a row whose end is in the next piece.
    unfinished: Vec<u8>,
    converted: Vec<u8>,
}

enum Writer {
    Csv,
    Json { separator: &'static str },
    Parquet(SchemaRef, Box<ArrowWriter<Vec<u8>>>),
}

impl File {
    fn new(format: Format, columns: Vec<ColumnDescription>) -> Result<Self, Error> {
        let (writer, head) = match format {
            Format::Csv => (
                Writer::Csv,
                columns.iter().map(|column| csv_field(&column.name)).collect::<Vec<_>>().join(",") + "\r\n",
            ),
            Format::Json => (Writer::Json { separator: "" }, "[".to_owned()),
            Format::Parquet if columns.len() > COLUMNS_MAX => {
                return Err(format!(
                    "it has more than {COLUMNS_MAX} columns\nhint: INSERT OVERWRITE DIRECTORY writes any number"
                )
                .into());
            }
            Format::Parquet => {
                let schema = Arc::new(Schema::new(columns.iter().map(field).collect::<Vec<_>>()));
                let properties = WriterProperties::builder().set_compression(Compression::SNAPPY).build();
                let writer = ArrowWriter::try_new(Vec::new(), Arc::clone(&schema), Some(properties))?;
                (Writer::Parquet(schema, Box::new(writer)), String::new())
            }
        };
        Ok(Self { columns, writer, unfinished: Vec::new(), converted: head.into_bytes() })
    }

    /// The file's next bytes for the output's; `None` is its end.
    fn convert(&mut self, piece: Option<Vec<u8>>) -> Result<Vec<u8>, Error> {
        let Self { columns, writer, unfinished, converted } = self;
        let (is_last, piece) = (piece.is_none(), piece.unwrap_or_default());
        let whole = piece.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| unfinished.len() + at + 1);
        unfinished.extend(piece);
        let lines = unfinished[..whole].split_inclusive(|byte| *byte == b'\n');
        match writer {
            Writer::Csv => {
                for line in lines {
                    let fields = rows::row(line, columns)?.into_iter().zip(&*columns).map(
                        |(value, column)| match value {
                            None => String::new(),
                            Some(text) if text.is_empty() => "\"\"".to_owned(),
                            Some(text) if is_number(column) && text.parse::<f64>().is_ok() => text,
                            Some(text) => csv_field(&text),
                        },
                    );
                    write!(converted, "{}\r\n", fields.collect::<Vec<_>>().join(","))?;
                }
            }
            Writer::Json { separator } => {
                for line in lines {
                    writeln!(converted, "{}", std::mem::replace(separator, ","))?;
                    converted.extend(line.trim_ascii_end());
                }
                converted.extend(if is_last { "\n]\n" } else { "" }.bytes());
            }
            Writer::Parquet(schema, writer) => {
                let arrays =
                    lines.map(|line| typed(line, columns, schema)).collect::<Result<String, Error>>()?;
                for batch in arrow::json::ReaderBuilder::new(Arc::clone(schema)).build(arrays.as_bytes())? {
                    writer.write(&batch?)?;
                }
                if is_last {
                    writer.finish()?;
                } else if writer.memory_size() > ROW_GROUP_BYTES {
                    writer.flush()?;
                }
                converted.append(writer.inner_mut());
            }
        }
        unfinished.drain(..whole);
        match unfinished.len() > ROW_BYTES_MAX || (is_last && !unfinished.is_empty()) {
            true => Err("a row of the result has no end".into()),
            false => Ok(std::mem::take(converted)),
        }
    }
}

/// A column keeps its type where JSON carries all of its values; else it is text.
fn field(column: &ColumnDescription) -> Field {
    fn is_carried(data_type: &DataType) -> bool {
        use DataType::*;
        match data_type {
            Boolean | Utf8 | LargeUtf8 | Utf8View | Binary | LargeBinary | BinaryView | Date32
            | Timestamp(..) | Time64(_) => true,
            List(item) | LargeList(item) => is_carried(item.data_type()),
            Struct(fields) => !fields.is_empty() && fields.iter().all(|field| is_carried(field.data_type())),
            other => other.is_numeric(),
        }
    }
    let data_type = Some(&column.data_type)
        .filter(|text| text.len() <= TYPE_BYTES_MAX)
        .and_then(|text| text.parse().ok());
    Field::new(&column.name, data_type.filter(is_carried).unwrap_or(DataType::Utf8), true)
}

/// The line with a JSON string for each value in a column of text.
fn typed(line: &[u8], columns: &[ColumnDescription], schema: &Schema) -> Result<String, Error> {
    let members = rows::values(line, columns)?.into_iter().zip(schema.fields()).map(|(value, field)| {
        match field.data_type() {
            DataType::Utf8 => {
                format!("{}:{}", serde_json::json!(field.name()), serde_json::json!(rows::text(value)))
            }
            _ => format!("{}:{value}", serde_json::json!(field.name())),
        }
    });
    Ok(format!("{{{}}}\n", members.collect::<Vec<_>>().join(",")))
}
