//! One file under way.

use super::{csv, json};
use crate::options::{self, either};
use crate::patterns::Patterns;
use crate::scan::{Kind, ROW_METADATA};
use crate::typed::Typed;
use crate::{Files, avro, orc};
use arrow::array::AsArray;
use arrow::datatypes::DataType as ArrowType;
use arrow::record_batch::RecordBatch;
use arrow_avro::compression::CompressionCodec;
use datafusion::common::exec_err;
use datafusion::common::parsers::CompressionTypeVariant;
use datafusion::datasource::file_format::file_compression_type::FileCompressionType;
use datafusion::error::{DataFusionError, Result};
use datafusion::object_store::ObjectStore;
use datafusion::object_store::buffered::BufWriter;
use datafusion::object_store::path::Path;
use datafusion::parquet::arrow::AsyncArrowWriter;
use datafusion::parquet::arrow::arrow_writer::ArrowWriterOptions;
use datafusion::parquet::basic::{Compression, GzipLevel, ZstdLevel};
use datafusion::parquet::file::metadata::KeyValue;
use datafusion::parquet::file::properties::WriterProperties;
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tokio::io::{AsyncWrite, AsyncWriteExt};

/// Text goes out in pieces of about this size.
const PIECE_BYTES: usize = 1 << 20;
/// What a row group of Parquet may take in memory.
const GROUP_BYTES: usize = 128 << 20;

/// How rows become a file.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Encoding {
    Parquet { codec: Codec, schema: String },
    Orc { codec: Codec, schema: String, zone: String },
    Avro { codec: Codec, schema: String },
    Csv { codec: Codec, writing: csv::Writing },
    Json { codec: Codec, writing: json::Writing },
    Text { codec: Codec, separator: String },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Codec {
    None,
    Snappy,
    Gzip,
    Bzip2,
    Zstd,
    Lz4,
}

impl Codec {
    fn of(kind: Kind, options: &Options, files: &Files<'_>) -> Result<Self, Condition> {
        let session =
            files.settings.get(&format!("spark.sql.{}.compression.codec", kind.name().to_lowercase()));
        let (is_text, has_columns) = (
            matches!(kind, Kind::Csv | Kind::Json | Kind::Text),
            matches!(kind, Kind::Parquet | Kind::Typed(Typed::Orc)),
        );
        let named = either(options, &["compression", "codec", "parquet.compression", "orc.compress"])
            .or(session.map(String::as_str));
        let default = match kind {
            Kind::Typed(Typed::Orc) => "zstd",
            _ if is_text => "none",
            _ => "snappy",
        };
        let name = named.unwrap_or(default).to_lowercase();
        let codec = match name.as_str() {
            "none" | "uncompressed" => Self::None,
            "gzip" => Self::Gzip,
            "zlib" | "deflate" if !is_text => Self::Gzip,
            "zstd" | "zstandard" => Self::Zstd,
            "lz4" | "lz4_raw" if has_columns => Self::Lz4,
            "snappy" if !is_text => Self::Snappy,
            "bzip2" if !has_columns => Self::Bzip2,
            "snappy" | "lz4" | "lz4_raw" | "lzo" | "brotli" | "deflate" => {
                return Err(Condition::unsupported(format!("compression={name} (gzip and zstd are)")));
            }
            _ => return Err(options::invalid(format!("there is no compression {name}"))),
        };
        Ok(codec)
    }

    fn extension(self) -> &'static str {
        match self {
            Self::None => "",
            Self::Snappy => ".snappy",
            Self::Gzip => ".gz",
            Self::Bzip2 => ".bz2",
            Self::Zstd => ".zst",
            Self::Lz4 => ".lz4",
        }
    }

    fn of_text(self) -> FileCompressionType {
        match self {
            Self::None | Self::Snappy | Self::Lz4 => CompressionTypeVariant::UNCOMPRESSED,
            Self::Gzip => CompressionTypeVariant::GZIP,
            Self::Bzip2 => CompressionTypeVariant::BZIP2,
            Self::Zstd => CompressionTypeVariant::ZSTD,
        }
        .into()
    }

    fn of_orc(self) -> orc::Compression {
        match self {
            Self::None | Self::Bzip2 => orc::Compression::None,
            Self::Snappy => orc::Compression::Snappy,
            Self::Gzip => orc::Compression::Zlib,
            Self::Zstd => orc::Compression::Zstd,
            Self::Lz4 => orc::Compression::Lz4,
        }
    }

    fn of_avro(self) -> Option<CompressionCodec> {
        match self {
            Self::None | Self::Lz4 => None,
            Self::Snappy => Some(CompressionCodec::Snappy),
            Self::Gzip => Some(CompressionCodec::Deflate),
            Self::Bzip2 => Some(CompressionCodec::Bzip2),
            Self::Zstd => Some(CompressionCodec::ZStandard),
        }
    }

    fn of_parquet(self) -> Compression {
        match self {
            Self::None | Self::Bzip2 => Compression::UNCOMPRESSED,
            Self::Snappy => Compression::SNAPPY,
            Self::Lz4 => Compression::LZ4_RAW,
            Self::Gzip => Compression::GZIP(GzipLevel::default()),
            Self::Zstd => Compression::ZSTD(ZstdLevel::default()),
        }
    }
}

impl Encoding {
    pub fn of(
        kind: Kind,
        options: &Options,
        files: &Files<'_>,
        columns: Vec<Field>,
    ) -> Result<Self, Condition> {
        let codec = Codec::of(kind, options, files)?;
        let patterns = Patterns::of(options, files.session)?;
        Ok(match kind {
            Kind::Parquet => Self::Parquet { codec, schema: DataType::Struct(columns).json() },
            Kind::Typed(Typed::Orc) => Self::Orc {
                codec,
                schema: DataType::Struct(columns).json(),
                zone: crate::typed::local_zone(files),
            },
            Kind::Typed(Typed::Avro) if options.contains_key("avroschema") => {
                return Err(Condition::unsupported("writing with avroSchema").instead("df.to(schema)"));
            }
            Kind::Typed(Typed::Avro) => {
                avro::check_names(&DataType::Struct(columns.clone()))?;
                Self::Avro { codec, schema: DataType::Struct(columns).json() }
            }
            Kind::Typed(Typed::BinaryFile) => return Err(Condition::unsupported("writing as binaryFile")),
            Kind::Csv => Self::Csv { codec, writing: csv::Writing::of(options, patterns)? },
            Kind::Json => Self::Json { codec, writing: json::Writing::of(options, patterns)? },
            Kind::Text => Self::Text {
                codec,
                separator: options::line_separator(options)?.unwrap_or_else(|| "\n".to_owned()),
            },
        })
    }

    pub fn extension(&self) -> String {
        match self {
            Self::Parquet { codec: Codec::Zstd, .. } => ".zstd.parquet".to_owned(),
            Self::Parquet { codec, .. } => format!("{}.parquet", codec.extension()),
            Self::Orc { codec: Codec::None, .. } => ".orc".to_owned(),
            Self::Orc { codec, .. } => format!(".{:?}.orc", codec.of_orc()).to_lowercase(),
            Self::Avro { .. } => ".avro".to_owned(),
            Self::Csv { codec, .. } => format!(".csv{}", codec.extension()),
            Self::Json { codec, .. } => format!(".json{}", codec.extension()),
            Self::Text { codec, .. } => format!(".txt{}", codec.extension()),
        }
    }

    /// `rows` says which columns the file has.
    pub async fn open(
        &self,
        store: &Arc<dyn ObjectStore>,
        path: &Path,
        rows: &RecordBatch,
    ) -> Result<OpenFile> {
        let (output, mut pending) = (BufWriter::new(Arc::clone(store), path.clone()), Vec::new());
        let row =
            |schema| DataType::from_json(schema).map_err(|fault| DataFusionError::Execution(fault.carried()));
        let (codec, begin) = match self {
            Self::Orc { codec, schema, zone } => {
                let writer = Box::new(orc::Writer::new(&row(schema)?, codec.of_orc(), zone, &mut pending)?);
                return Ok(OpenFile::Orc { writer, pending, output: Box::new(output) });
            }
            Self::Avro { codec, schema } => {
                let DataType::Struct(columns) = row(schema)? else { return exec_err!("a row is a struct") };
                let writer = Box::new(avro::Writer::new(
                    &crate::scan::arrow(&columns),
                    codec.of_avro(),
                    &mut pending,
                )?);
                return Ok(OpenFile::Avro { writer, pending, output: Box::new(output) });
            }
            Self::Parquet { codec, schema } => {
                let properties = WriterProperties::builder()
                    .set_compression(codec.of_parquet())
                    // Lists and maps are called as the format says, not as Arrow does.
                    .set_coerce_types(true)
                    .set_key_value_metadata(Some(vec![KeyValue::new(
                        ROW_METADATA.to_owned(),
                        schema.clone(),
                    )]))
                    .build();
                let options =
                    ArrowWriterOptions::new().with_properties(properties).with_skip_arrow_metadata(true);

                let writer = AsyncArrowWriter::try_new_with_options(output, rows.schema(), options)?;
                return Ok(OpenFile::Parquet(Box::new(writer)));
            }
            Self::Csv { codec, writing } => (codec, writing.header(&rows.schema())),
            Self::Json { codec, .. } | Self::Text { codec, .. } => (codec, String::new()),
        };

        let output = codec.of_text().convert_async_writer(output)?;
        Ok(OpenFile::Text { output, pending: begin, encoding: Box::new(self.clone()) })
    }
}

pub enum OpenFile {
    Orc { writer: Box<orc::Writer>, pending: Vec<u8>, output: Box<BufWriter> },
    Avro { writer: Box<avro::Writer>, pending: Vec<u8>, output: Box<BufWriter> },
    Parquet(Box<AsyncArrowWriter<BufWriter>>),
    Text { output: Box<dyn AsyncWrite + Send + Unpin>, pending: String, encoding: Box<Encoding> },
}

impl OpenFile {
    pub async fn write(&mut self, rows: &RecordBatch) -> Result<()> {
        match self {
            Self::Parquet(writer) => {
                writer.write(rows).await?;
                if writer.in_progress_size() > GROUP_BYTES {
                    writer.flush().await?;
                }
                Ok(())
            }
            Self::Orc { writer, pending, output } => {
                writer.write(rows, pending)?;
                Ok(output.write_all(&std::mem::take(pending)).await?)
            }
            Self::Avro { writer, pending, output } => {
                writer.write(rows, pending)?;
                Ok(output.write_all(&std::mem::take(pending)).await?)
            }
            Self::Text { output, pending, encoding } => {
                match encoding.as_ref() {
                    Encoding::Csv { writing, .. } => writing.rows(rows, pending)?,
                    Encoding::Json { writing, .. } => writing.rows(rows, pending)?,
                    Encoding::Text { separator, .. } => lines(rows, separator, pending)?,
                    other => return exec_err!("{} is no text", other.extension()),
                }
                if pending.len() >= PIECE_BYTES {
                    output.write_all(pending.as_bytes()).await?;
                    pending.clear();
                }
                Ok(())
            }
        }
    }

    /// Only now others can see it.
    pub async fn close(self) -> Result<()> {
        let (mut output, rest): (Box<dyn AsyncWrite + Send + Unpin>, _) = match self {
            Self::Parquet(writer) => return Ok(writer.close().await.map(drop)?),
            Self::Orc { writer, mut pending, output } => {
                writer.close(&mut pending)?;
                (output, pending)
            }
            Self::Avro { pending, output, .. } => (output, pending),
            Self::Text { output, pending, .. } => (output, pending.into_bytes()),
        };
        output.write_all(&rest).await?;
        Ok(output.shutdown().await?)
    }
}

/// A missing value is an empty line.
fn lines(rows: &RecordBatch, separator: &str, out: &mut String) -> Result<()> {
    let column = arrow::compute::cast(rows.column(0), &ArrowType::Utf8).map_err(DataFusionError::from)?;
    for value in column.as_string::<i32>() {
        out.push_str(value.unwrap_or_default());
        out.push_str(separator);
    }
    Ok(())
}
