//! What a scan of text files reads them as.

use super::blocks;
use super::lines;
use crate::rows::Parser;
use crate::typed::Typed;
use crate::{csv, json};
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Travels with the scan.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Format {
    Csv(Arc<csv::Reading>),
    /// Only looks which types the columns have. `first` is a header that is no row.
    CsvTypes {
        reading: Arc<csv::Reading>,
        first: Option<String>,
        width: usize,
    },
    Json(Arc<json::Reading>),
    JsonTypes(Arc<json::Reading>),
    Text(lines::Reading),
    /// No text, but it travels and is spread over tasks in the same way.
    Typed(Typed),
}

impl Format {
    pub fn name(&self) -> &'static str {
        match self {
            Self::Csv(_) | Self::CsvTypes { .. } => "csv",
            Self::Json(_) | Self::JsonTypes(_) => "json",
            Self::Text(_) => "text",
            Self::Typed(format) => format.name(),
        }
    }

    pub fn encoding(&self) -> &str {
        match self {
            Self::Csv(reading) | Self::CsvTypes { reading, .. } => &reading.encoding,
            Self::Json(reading) | Self::JsonTypes(reading) => &reading.encoding,
            Self::Text(_) | Self::Typed(_) => "UTF-8",
        }
    }

    /// Whether a part of a file can be read without the others: lines, or stripes.
    pub fn can_be_cut(&self) -> bool {
        let are_lines = match self {
            Self::Typed(format) => *format == Typed::Orc,
            Self::Csv(reading) | Self::CsvTypes { reading, .. } => {
                !reading.multi_line && reading.line_separator.is_none()
            }
            Self::Json(reading) | Self::JsonTypes(reading) => {
                !reading.multi_line && reading.line_separator.is_none()
            }
            Self::Text(reading) => !reading.whole && reading.separator.is_none(),
        };
        are_lines && blocks::has_plain_breaks(self.encoding())
    }

    /// `file` are the columns of a file, `wanted` those that are read.
    pub fn parser(
        &self,
        file: &SchemaRef,
        wanted: &[usize],
        batch_size: usize,
        at_start: bool,
    ) -> Result<Box<dyn Parser>> {
        Ok(match self {
            Self::Typed(format) => return datafusion::common::internal_err!("{} is no text", format.name()),
            Self::Csv(reading) => {
                Box::new(csv::Reader::new(Arc::clone(reading), file, wanted, batch_size, at_start)?)
            }
            Self::CsvTypes { reading, first, width } => {
                Box::new(csv::Look::new(Arc::clone(reading), first.clone(), *width))
            }
            Self::Json(reading) => {
                Box::new(json::Reader::new(Arc::clone(reading), Arc::new(file.project(wanted)?), batch_size)?)
            }
            Self::JsonTypes(reading) => Box::new(json::Look::new(Arc::clone(reading))),
            Self::Text(reading) => {
                Box::new(lines::Reader::new(reading.clone(), Arc::new(file.project(wanted)?), batch_size)?)
            }
        })
    }
}
