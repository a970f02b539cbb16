//! What a scan of text files reads them as.

use super::{Charset, blocks, lines};
use crate::file_names::is_foreign;
use crate::literal::csv::{LiteralReader, Surveyor};
use crate::records::{RecordOptions, RecordReader, XmlDocument};
use crate::rows::Parser;
use crate::typed::{Part, Typed};
use crate::{csv, excel, json};
use arrow::datatypes::SchemaRef;
use datafusion::datasource::physical_plan::FileOpenFuture;
use datafusion::error::Result;
use datafusion::object_store::ObjectMeta;
use firesteel_sources::files::compression::Codec;
use firesteel_sources::files::ignored::IgnoredFiles;
use firesteel_sources::files::source::{FileReader, FileSplit};
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::sync::Arc;

/// Travels with the scan.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Format {
    Csv(Arc<csv::CsvReadOptions>),
    /// Only looks which types the columns have. `first` is a header that is no row.
    CsvTypes {
        reading: Arc<csv::CsvReadOptions>,
        first: Option<String>,
        width: usize,
    },
    Json(Arc<json::JsonReadOptions>),
    JsonTypes(Arc<json::JsonReadOptions>),
    Text(lines::TextReadOptions),
    /// No text, but it travels and is spread over tasks in the same way.
    Typed(Typed, crate::typed::Options),
    Excel(Arc<excel::ExcelReadOptions>),
    /// Only looks which columns there are.
    ExcelColumns(Arc<excel::ExcelReadOptions>),
    Records(Arc<RecordOptions>),
    XmlTypes(Arc<RecordOptions>),
}

impl FileReader for Format {
    const SPLITS_BELOW_LIMIT: bool = true;

    fn name(&self) -> &'static str {
        match self {
            Self::Csv(_) | Self::CsvTypes { .. } => "csv",
            Self::Json(_) | Self::JsonTypes(_) => "json",
            Self::Text(_) => "text",
            Self::Records(options) | Self::XmlTypes(options) => {
                crate::scan::Kind::Records(options.codec.format).registry_name()
            }
            Self::Typed(format, _) => format.name(),
            Self::Excel(_) | Self::ExcelColumns(_) => "excel",
        }
    }

    /// Whether a part of a file can be read without the others: lines, stripes or batches.
    fn has_splits(&self) -> bool {
        let are_lines = match self {
            Self::Typed(format, options) => {
                matches!(format, Typed::Orc | Typed::Arrow) && options.row_masks.is_empty()
            }
            Self::Records(options) | Self::XmlTypes(options) => {
                !options.is_xml() && options.header_lines <= 1 && options.footer_lines == 0
            }
            Self::Excel(_) | Self::ExcelColumns(_) => false,
            Self::Csv(reading) | Self::CsvTypes { reading, .. } => {
                !reading.multi_line
                    && reading.line_separator.is_none()
                    && reading.literal.as_ref().is_none_or(|table| table.has_splits)
            }
            Self::Json(reading) | Self::JsonTypes(reading) => {
                !reading.multi_line && reading.line_separator.is_none()
            }
            Self::Text(reading) => !reading.whole && reading.separator.is_none(),
        };
        are_lines && Charset::named(self.encoding()).is_ok_and(Charset::has_plain_breaks)
    }

    fn is_splittable(&self, file: &ObjectMeta) -> bool {
        Codec::of_name(file.location.as_ref()).is_none()
    }

    fn expected_reads(&self, split: Range<u64>) -> Vec<Range<u64>> {
        match self {
            Self::Typed(Typed::Orc | Typed::Arrow | Typed::BinaryFile, _)
            | Self::Excel(_)
            | Self::ExcelColumns(_) => Vec::new(),
            _ => blocks::expected_reads(split),
        }
    }

    fn open(&self, split: FileSplit) -> Result<FileOpenFuture> {
        match self {
            Self::Excel(options) => return Ok(excel::rows(split, Arc::clone(options))),
            Self::ExcelColumns(options) => return Ok(excel::seen_columns(split, Arc::clone(options))),
            _ => {}
        }
        if let Self::Typed(format, options) = self {
            return Ok(options.ignored.apply(Box::pin(format.batches(Part {
                address: format!("{}{}", split.store_url, split.file.location),
                store: split.store,
                file: split.file,
                range: split.range.unwrap_or(0..u64::MAX),
                table: split.schema,
                wanted: split.columns,
                batch_size: split.batch_size,
                options: options.clone(),
            }))));
        }
        let at_start = split.range.as_ref().is_none_or(|range| range.start == 0);
        let name_at_start = at_start.then(|| split.file.location.filename().unwrap_or_default());
        let of_file = match self {
            // Tasks leave out members that are NULL.
            Self::Json(reading)
                if reading.defaults.is_some() && !is_foreign(split.file.location.as_ref()) =>
            {
                &Self::Json(Arc::new(json::JsonReadOptions { defaults: None, ..(**reading).clone() }))
            }
            _ => self,
        };
        let parser = of_file.parser(&split.schema, &split.columns, split.batch_size, name_at_start)?;
        Ok(Box::pin(blocks::batches(split, self.encoding().to_owned(), self.ignored(), parser)))
    }
}

impl Format {
    pub fn encoding(&self) -> &str {
        match self {
            Self::Csv(reading) | Self::CsvTypes { reading, .. } => &reading.encoding,
            Self::Json(reading) | Self::JsonTypes(reading) => &reading.encoding,
            Self::Text(_) | Self::Typed(..) | Self::Excel(_) | Self::ExcelColumns(_) => "UTF-8",
            Self::Records(options) | Self::XmlTypes(options) => &options.encoding,
        }
    }

    /// The name of the column for malformed records, where the format has one.
    pub fn corrupt_column(&self) -> Option<&str> {
        match self {
            Self::Csv(reading) if reading.literal.is_none() => Some(&reading.corrupt),
            Self::Json(reading) => Some(&reading.corrupt),
            Self::Records(options) if options.is_xml() => Some(&options.corrupt_column),
            _ => None,
        }
    }

    fn ignored(&self) -> IgnoredFiles {
        match self {
            Self::Csv(reading) | Self::CsvTypes { reading, .. } => reading.ignored,
            Self::Json(reading) | Self::JsonTypes(reading) => reading.ignored,
            Self::Text(reading) => reading.ignored,
            Self::Typed(_, options) => options.ignored,
            Self::Records(options) | Self::XmlTypes(options) => options.ignored,
            Self::Excel(options) | Self::ExcelColumns(options) => options.ignored,
        }
    }

    /// `file` are the columns of a file, `wanted` those that are read. `name_at_start` is its name, if it is read from its start.
    pub fn parser(
        &self,
        file: &SchemaRef,
        wanted: &[usize],
        batch_size: usize,
        name_at_start: Option<&str>,
    ) -> Result<Box<dyn Parser>> {
        Ok(match self {
            Self::Typed(..) | Self::Excel(_) | Self::ExcelColumns(_) => {
                return datafusion::common::internal_err!("{} is no text", self.name());
            }
            Self::Csv(reading) if let Some(table) = &reading.literal => Box::new(LiteralReader::new(
                reading,
                table,
                file,
                wanted,
                batch_size,
                name_at_start.is_some(),
            )?),
            Self::CsvTypes { reading, .. } if let Some(table) = &reading.literal => {
                Box::new(Surveyor::new(reading, table, name_at_start.is_some()))
            }
            Self::Csv(reading) => Box::new(csv::Reader::new(
                Arc::clone(reading),
                file,
                wanted,
                batch_size,
                name_at_start.is_some(),
            )?),
            Self::CsvTypes { reading, first, width } => {
                Box::new(csv::SchemaInference::new(Arc::clone(reading), first.clone(), *width))
            }
            Self::Json(reading) => {
                Box::new(json::Reader::new(Arc::clone(reading), Arc::new(file.project(wanted)?), batch_size)?)
            }
            Self::Records(options) if options.is_one_document => Box::new(XmlDocument::of_rows(
                Arc::clone(options),
                Arc::new(file.project(wanted)?),
                batch_size,
            )),
            Self::XmlTypes(options) if options.is_one_document => {
                Box::new(XmlDocument::of_types(Arc::clone(options)))
            }
            Self::Records(options) => {
                Box::new(RecordReader::of_rows(Arc::clone(options), file, wanted, batch_size, name_at_start)?)
            }
            Self::XmlTypes(options) => Box::new(RecordReader::of_types(Arc::clone(options))),
            Self::JsonTypes(reading) => Box::new(json::SchemaInference::new(Arc::clone(reading))),
            Self::Text(reading) => {
                Box::new(lines::Reader::new(reading.clone(), Arc::new(file.project(wanted)?), batch_size)?)
            }
        })
    }
}
