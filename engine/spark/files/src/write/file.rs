//! One file under way.

use super::packing::Packing;
use super::{csv, json, parquet};
use crate::options::{self, either, raised};
use crate::records::RecordOptions;
use crate::scan::Kind;
use crate::text::Charset;
use crate::typed::Typed;
use crate::{Files, avro, ipc, orc};
use arrow::array::AsArray;
use arrow::datatypes::DataType as ArrowType;
use arrow::ipc::CompressionType;
use arrow::record_batch::RecordBatch;
use arrow_avro::compression::CompressionCodec;
use arrow_avro::schema::{AVRO_NAME_METADATA_KEY, AVRO_NAMESPACE_METADATA_KEY};
use datafusion::common::exec_err;
use datafusion::common::parsers::CompressionTypeVariant;
use datafusion::datasource::file_format::file_compression_type::FileCompressionType;
use datafusion::error::{DataFusionError, Result};
use datafusion::object_store::ObjectStore;
use datafusion::object_store::buffered::BufWriter;
use datafusion::object_store::path::Path;
use datafusion::parquet::basic::{Compression, GzipLevel, ZstdLevel};
use firesteel_sources::invalid_utf8;
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::Arc;
use tokio::io::{AsyncWrite, AsyncWriteExt};

/// Text goes out in pieces of about this size.
const PIECE_BYTES: usize = 1 << 20;

/// How rows become a file.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Encoding {
    Parquet {
        codec: Codec,
        schema: String,
        #[serde(default)]
        layout: parquet::Layout,
    },
    Orc {
        codec: Codec,
        schema: String,
        zone: String,
    },
    Avro {
        codec: Codec,
        schema: String,
        #[serde(default)]
        names: HashMap<String, String>,
        /// The option `avroSchema`.
        given: Option<String>,
    },
    Arrow {
        codec: Codec,
        schema: String,
    },
    Csv {
        codec: Codec,
        writing: csv::Writing,
        schema: Option<String>,
        charset: Option<String>,
    },
    Json {
        codec: Codec,
        writing: json::Writing,
        schema: Option<String>,
        charset: Option<String>,
    },
    Text {
        codec: Codec,
        separator: String,
    },
    Records {
        codec: Codec,
        options: RecordOptions,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Codec {
    None,
    Snappy,
    Gzip,
    Bzip2,
    Zstd,
    Lz4,
    /// Of text. In other formats, `Gzip` stands for it.
    Deflate,
}

impl Codec {
    pub fn of(kind: Kind, options: &Options, files: &Files<'_>) -> Result<Self, Condition> {
        let session = match kind {
            Kind::Parquet => files.settings.get("spark.sql.parquet.compression.codec"),
            Kind::Typed(Typed::Orc) => files.settings.get("spark.sql.orc.compression.codec"),
            Kind::Typed(Typed::Avro) => files.settings.get("spark.sql.avro.compression.codec"),
            _ => None,
        };
        let (is_text, has_columns) = (
            matches!(kind, Kind::Csv | Kind::Json | Kind::Text | Kind::Records(_)),
            matches!(kind, Kind::Parquet | Kind::Typed(Typed::Orc | Typed::Arrow)),
        );
        let named = either(options, &["compression", "codec", "parquet.compression", "orc.compress"])
            .or(session.map(String::as_str));
        let default = match kind {
            Kind::Typed(Typed::Orc) => "zstd",
            Kind::Typed(Typed::Arrow) => "lz4",
            _ if is_text => "none",
            _ => "snappy",
        };
        let name = named.unwrap_or(default).to_lowercase();
        // Hadoop's classes are called like `org.apache.hadoop.io.compress.GzipCodec`.
        let codec = match name.trim_start_matches("org.apache.hadoop.io.compress.").trim_end_matches("codec")
        {
            "none" | "uncompressed" => Self::None,
            "gzip" => Self::Gzip,
            "zlib" | "deflate" if !is_text => Self::Gzip,
            "deflate" => Self::Deflate,
            "zstd" | "zstandard" => Self::Zstd,
            "lz4" | "lz4_raw" if has_columns || is_text => Self::Lz4,
            "snappy" => Self::Snappy,
            "bzip2" if !has_columns => Self::Bzip2,
            "lz4" | "lz4_raw" | "lzo" | "brotli" | "xz" => {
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
            Self::Deflate => ".deflate",
        }
    }

    pub fn parquet_extension(self) -> String {
        format!("{}.parquet", if self == Self::Zstd { ".zstd" } else { self.extension() })
    }

    fn of_text(self) -> FileCompressionType {
        match self {
            Self::None | Self::Snappy | Self::Lz4 | Self::Deflate => CompressionTypeVariant::UNCOMPRESSED,
            Self::Gzip => CompressionTypeVariant::GZIP,
            Self::Bzip2 => CompressionTypeVariant::BZIP2,
            Self::Zstd => CompressionTypeVariant::ZSTD,
        }
        .into()
    }

    fn packing(self) -> Packing {
        match self {
            Self::Snappy => Packing::Snappy,
            Self::Lz4 => Packing::Lz4,
            Self::Deflate => Packing::deflate(),
            Self::None | Self::Gzip | Self::Bzip2 | Self::Zstd => Packing::None,
        }
    }

    fn of_orc(self) -> orc::Compression {
        match self {
            Self::None | Self::Bzip2 => orc::Compression::None,
            Self::Snappy => orc::Compression::Snappy,
            Self::Gzip | Self::Deflate => orc::Compression::Zlib,
            Self::Zstd => orc::Compression::Zstd,
            Self::Lz4 => orc::Compression::Lz4,
        }
    }

    fn of_avro(self) -> Option<CompressionCodec> {
        match self {
            Self::None | Self::Lz4 => None,
            Self::Snappy => Some(CompressionCodec::Snappy),
            Self::Gzip | Self::Deflate => Some(CompressionCodec::Deflate),
            Self::Bzip2 => Some(CompressionCodec::Bzip2),
            Self::Zstd => Some(CompressionCodec::ZStandard),
        }
    }

    fn of_arrow(self) -> Result<Option<CompressionType>, Condition> {
        match self {
            Self::None => Ok(None),
            Self::Lz4 => Ok(Some(CompressionType::LZ4_FRAME)),
            Self::Zstd => Ok(Some(CompressionType::ZSTD)),
            _ => Err(options::invalid("the compression of Arrow files is lz4, zstd or none")),
        }
    }

    pub fn of_parquet(self) -> Compression {
        match self {
            Self::None | Self::Bzip2 => Compression::UNCOMPRESSED,
            Self::Snappy => Compression::SNAPPY,
            Self::Lz4 => Compression::LZ4_RAW,
            Self::Gzip | Self::Deflate => Compression::GZIP(GzipLevel::default()),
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
        let charset = || options::encoding(options, "UTF-8").map(Some);
        Ok(match kind {
            Kind::Parquet => Self::Parquet {
                codec,
                schema: DataType::Struct(columns).json(),
                layout: parquet::Layout::of(options, files)?,
            },
            Kind::Typed(Typed::Orc) => Self::Orc {
                codec,
                schema: DataType::Struct(columns).json(),
                zone: crate::typed::local_zone(files),
            },
            Kind::Typed(Typed::Avro) => {
                avro::check_names(&DataType::Struct(columns.clone()))?;
                let names = [
                    ("recordname", AVRO_NAME_METADATA_KEY),
                    ("recordnamespace", AVRO_NAMESPACE_METADATA_KEY),
                ];
                let names = names
                    .iter()
                    .filter_map(|(option, key)| Some(((*key).to_owned(), options.get(*option)?.clone())));
                let given = options.get("avroschema").cloned();
                given
                    .as_ref()
                    .map(|given| avro::for_writing(given, &crate::scan::arrow(&columns)))
                    .transpose()?;
                Self::Avro { codec, schema: DataType::Struct(columns).json(), names: names.collect(), given }
            }
            Kind::Typed(Typed::Arrow) => {
                codec.of_arrow()?;
                Self::Arrow { codec, schema: DataType::Struct(columns).json() }
            }
            Kind::Typed(Typed::BinaryFile) => return Err(Condition::unsupported("writing as binaryFile")),
            Kind::Excel => return Err(crate::excel::no_writing()),
            Kind::Csv => Self::Csv {
                codec,
                writing: csv::Writing::of(options, files)?,
                schema: Some(DataType::Struct(columns).json()),
                charset: charset()?,
            },
            Kind::Json => Self::Json {
                codec,
                writing: json::Writing::of(options, files)?,
                schema: Some(DataType::Struct(columns).json()),
                charset: charset()?,
            },
            Kind::Records(format) => {
                let options = RecordOptions::of(format, options, files)?;
                options.check_writable()?;
                Self::Records { codec, options }
            }
            Kind::Text => Self::Text {
                codec,
                separator: options::line_separator(options)?.unwrap_or_else(|| "\n".to_owned()),
            },
        })
    }

    pub fn extension(&self) -> String {
        match self {
            Self::Parquet { codec, .. } => codec.parquet_extension(),
            Self::Orc { codec: Codec::None, .. } => ".orc".to_owned(),
            Self::Orc { codec, .. } => format!(".{:?}.orc", codec.of_orc()).to_lowercase(),
            Self::Avro { .. } => ".avro".to_owned(),
            Self::Arrow { .. } => ".arrow".to_owned(),
            Self::Csv { codec, writing, .. } => {
                format!(".{}{}", writing.extension.as_deref().unwrap_or("csv"), codec.extension())
            }
            Self::Json { codec, .. } => format!(".json{}", codec.extension()),
            Self::Records { codec, options } if options.is_xml() => format!(".xml{}", codec.extension()),
            // The ending tells readers that the file has its header, which those of Spark's INSERT lack.
            Self::Records { codec, options } if options.header_lines > 0 => {
                format!(".csv{}", codec.extension())
            }
            Self::Records { codec, .. } | Self::Text { codec, .. } => format!(".txt{}", codec.extension()),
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
        let columns = |schema: &str| match DataType::from_json(schema).map_err(raised)? {
            DataType::Struct(columns) => Ok(columns),
            _ => exec_err!("a row is a struct"),
        };
        let (codec, begin, charset, schema) = match self {
            Self::Orc { codec, schema, zone } => {
                let row = DataType::Struct(columns(schema)?);
                let writer = Box::new(orc::Writer::new(&row, codec.of_orc(), zone, &mut pending)?);
                return Ok(OpenFile::Orc { writer, pending, output: Box::new(output) });
            }
            Self::Avro { codec, schema, names, given } => {
                let own = crate::scan::arrow(&columns(schema)?);
                let schema = match given {
                    Some(given) => avro::for_writing(given, &own).map_err(raised)?,
                    None => own.as_ref().clone().with_metadata(names.clone()),
                };
                let writer = Box::new(avro::Writer::new(&schema, codec.of_avro(), &mut pending)?);
                return Ok(OpenFile::Avro { writer, pending, output: Box::new(output) });
            }
            Self::Arrow { codec, schema } => {
                let writer = ipc::Writer::new(
                    &crate::scan::arrow(&columns(schema)?),
                    codec.of_arrow().map_err(raised)?,
                )?;
                return Ok(OpenFile::Arrow { writer: Box::new(writer), output: Box::new(output) });
            }
            Self::Parquet { codec, schema, layout } => {
                let writer = parquet::Writer::new(
                    output,
                    rows.schema_ref(),
                    columns(schema)?,
                    codec.of_parquet(),
                    layout,
                )?;
                return Ok(OpenFile::Parquet(Box::new(writer)));
            }
            Self::Csv { codec, writing, charset, schema } => {
                (codec, writing.header(&rows.schema()), charset, schema)
            }
            Self::Json { codec, charset, schema, .. } => (codec, String::new(), charset, schema),
            Self::Records { codec, options } => {
                (codec, options.header(&rows.schema())?, &Some(options.encoding.clone()), &None)
            }
            Self::Text { codec, .. } => (codec, String::new(), &None, &None),
        };
        let charset = charset.as_deref().map_or(Ok(Charset::Utf8), Charset::named).map_err(raised)?;
        Ok(OpenFile::Text(Box::new(TextFile {
            output: codec.of_text().convert_async_writer(output)?,
            pending: charset.mark().to_owned() + &begin,
            charset,
            packing: codec.packing(),
            columns: schema.as_deref().map(columns).transpose()?.unwrap_or_default(),
            encoding: self.clone(),
        })))
    }
}

pub enum OpenFile {
    Orc { writer: Box<orc::Writer>, pending: Vec<u8>, output: Box<BufWriter> },
    Avro { writer: Box<avro::Writer>, pending: Vec<u8>, output: Box<BufWriter> },
    Arrow { writer: Box<ipc::Writer>, output: Box<BufWriter> },
    Parquet(Box<parquet::Writer>),
    Text(Box<TextFile>),
}

pub struct TextFile {
    output: Box<dyn AsyncWrite + Send + Unpin>,
    pending: String,
    charset: Charset,
    packing: Packing,
    columns: Vec<Field>,
    encoding: Encoding,
}

impl TextFile {
    fn take_bytes(&mut self, is_last: bool) -> Result<Vec<u8>> {
        let text = std::mem::take(&mut self.pending);
        let bytes = match self.encoding {
            Encoding::Text { .. } if invalid_utf8::is_escaped(&text) => {
                invalid_utf8::unescape(&text).into_owned()
            }
            _ => self.charset.encode(text),
        };
        Ok(self.packing.pack(bytes, is_last)?)
    }
}

impl OpenFile {
    pub async fn write(&mut self, rows: &RecordBatch) -> Result<()> {
        match self {
            Self::Parquet(writer) => writer.write(rows).await,
            Self::Orc { writer, pending, output } => {
                writer.write(rows, pending)?;
                Ok(output.write_all(&std::mem::take(pending)).await?)
            }
            Self::Avro { writer, pending, output } => {
                writer.write(rows, pending)?;
                Ok(output.write_all(&std::mem::take(pending)).await?)
            }
            Self::Arrow { writer, output } => Ok(output.write_all(&writer.write(rows)?).await?),
            Self::Text(file) => {
                let TextFile { pending, columns, encoding, .. } = file.as_mut();
                match encoding {
                    Encoding::Csv { writing, .. } => writing.rows(rows, columns, pending)?,
                    Encoding::Json { writing, .. } => writing.rows(rows, columns, pending)?,
                    Encoding::Records { options, .. } => options.write(rows, pending)?,
                    Encoding::Text { separator, .. } => lines(rows, separator, pending)?,
                    other => return exec_err!("{} is no text", other.extension()),
                }
                if pending.len() >= PIECE_BYTES {
                    let bytes = file.take_bytes(false)?;
                    file.output.write_all(&bytes).await?;
                }
                Ok(())
            }
        }
    }

    /// Only now others can see it.
    pub async fn close(self) -> Result<()> {
        let (mut output, rest): (Box<dyn AsyncWrite + Send + Unpin>, _) = match self {
            Self::Parquet(writer) => return writer.close().await.map(drop),
            Self::Orc { writer, mut pending, output } => {
                writer.close(&mut pending)?;
                (output, pending)
            }
            Self::Avro { pending, output, .. } => (output, pending),
            Self::Arrow { writer, output } => (output, writer.close()?),
            Self::Text(mut file) => {
                if let Encoding::Records { options, .. } = &file.encoding {
                    file.pending.push_str(&options.footer());
                }
                let rest = file.take_bytes(true)?;
                (file.output, rest)
            }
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
