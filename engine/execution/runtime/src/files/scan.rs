//! The scan of a table's CSV or JSON files.

use super::csv::CsvScan;
use super::cut::Divisible;
use super::json::JsonScan;
use super::options::{Format, ReadOptions};
use datafusion::datasource::physical_plan::FileOpenFuture;
use datafusion::error::Result;
use firesteel_sources::files::error::in_file;
use firesteel_sources::files::source::{FileReader, FileSplit, PackedScan, ReaderSource};
use futures::{FutureExt, StreamExt, TryStreamExt};
use object_store::ObjectMeta;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

pub type TextSource = ReaderSource<TextReader>;
pub type PackedTextScan = PackedScan<TextReader>;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TextReader {
    pub options: ReadOptions,
    /// Only the planner splits files.
    #[serde(skip)]
    pub divisible: Divisible,
}

impl TextReader {
    /// One that reads each file whole.
    pub fn new(options: ReadOptions) -> Self {
        Self { options, divisible: Divisible::default() }
    }
}

impl FileReader for TextReader {
    /// A split that is not read to its end does not find out that the next one has begun within a value.
    const SPLITS_BELOW_LIMIT: bool = false;

    fn name(&self) -> &'static str {
        match self.options.format {
            Format::Csv(_) => "csv",
            Format::Json(_) => "json",
        }
    }

    fn fmt_options(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.options.format {
            Format::Csv(options) => write!(f, ", has_header={}", options.has_header),
            Format::Json(_) => Ok(()),
        }
    }

    fn has_splits(&self) -> bool {
        !self.divisible.is_empty()
    }

    fn is_splittable(&self, file: &ObjectMeta) -> bool {
        self.divisible.contains(&file.location)
    }

    fn open(&self, split: FileSplit) -> Result<FileOpenFuture> {
        let (address, compression) = (split.address(), self.options.compression()?);
        let FileSplit { store, file, range, schema, columns, batch_size, bytes_read, .. } = split;
        let batches = match &self.options.format {
            Format::Csv(options) => {
                let scan = CsvScan {
                    options: options.clone(),
                    compression,
                    schema,
                    projection: columns,
                    batch_size,
                    checks_times: self.options.checks_sample,
                };
                scan.open(store, file, range, bytes_read).boxed()
            }
            Format::Json(options) => {
                let checks_keys = self.options.checks_sample && columns.len() == schema.fields().len();
                let schema = Arc::new(schema.project(&columns)?);
                let scan =
                    JsonScan { options: options.clone(), compression, schema, batch_size, checks_keys };
                scan.open(store, file, range, bytes_read).boxed()
            }
        };
        let named = move |error| in_file(&address, error);
        Ok(Box::pin(async move { Ok(batches.await.map_err(&named)?.map_err(named).boxed()) }))
    }
}
