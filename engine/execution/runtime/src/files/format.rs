//! `STORED AS CSV` and `STORED AS JSON`.

use super::csv;
use super::cut::{self, Divisible};
use super::infer::{self, Found};
use super::options::{self, Format, ReadOptions, TableOptions, Writing};
use super::scan::{TextReader, TextSource};
use crate::notices::say;
use arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use datafusion::catalog::Session;
use datafusion::common::{GetExt, Statistics, internal_err};
use datafusion::datasource::file_format::csv::CsvFormat;
use datafusion::datasource::file_format::file_compression_type::FileCompressionType;
use datafusion::datasource::file_format::json::JsonFormat;
use datafusion::datasource::file_format::{FileFormat, FileFormatFactory};
use datafusion::datasource::physical_plan::{
    FileGroup, FileScanConfig, FileScanConfigBuilder, FileSinkConfig, FileSource,
};
use datafusion::datasource::source::DataSourceExec;
use datafusion::datasource::table_schema::TableSchema;
use datafusion::error::Result;
use datafusion::physical_expr::LexRequirement;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_macros::outline_futures;
use object_store::{ObjectMeta, ObjectStore};
use std::collections::HashMap;
use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

#[derive(Debug)]
pub struct TextFormatFactory {
    name: &'static str,
    options: fn(&dyn Session, &HashMap<String, String>) -> Result<TableOptions>,
    writer: fn() -> Arc<dyn FileFormat>,
}

impl TextFormatFactory {
    pub fn csv() -> Self {
        Self { name: "csv", options: options::csv_table, writer: || Arc::new(CsvFormat::default()) }
    }

    pub fn json() -> Self {
        Self { name: "json", options: options::json_table, writer: || Arc::new(JsonFormat::default()) }
    }
}

impl GetExt for TextFormatFactory {
    fn get_ext(&self) -> String {
        self.name.to_owned()
    }
}

impl FileFormatFactory for TextFormatFactory {
    fn create(&self, state: &dyn Session, options: &HashMap<String, String>) -> Result<Arc<dyn FileFormat>> {
        Ok(Arc::new(TextFormat::new((self.options)(state, options)?)))
    }

    /// Without a session nothing is said of the files; it is asked for its name alone.
    fn default(&self) -> Arc<dyn FileFormat> {
        (self.writer)()
    }
}

/// In a session's configuration: whether the statement that was planned last has asked for `*`. Only then does a key of JSON that is
/// no column change its result.
pub struct SelectsAllColumns(pub bool);

/// The files of one table.
pub struct TextFormat {
    options: TableOptions,
    /// DataFusion's own, which writes.
    writer: Arc<dyn FileFormat>,
    /// How files are read, once some were looked at.
    settled: Mutex<Option<ReadOptions>>,
    /// Those that were found in the files.
    inferred_columns: AtomicUsize,
}

impl fmt::Debug for TextFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TextFormat").field("options", &self.options).finish_non_exhaustive()
    }
}

impl TextFormat {
    fn new(options: TableOptions) -> Self {
        let writer: Arc<dyn FileFormat> = match &options.writing {
            Writing::Csv(options) => Arc::new(CsvFormat::default().with_options(options.clone())),
            Writing::Json(options) => Arc::new(JsonFormat::default().with_options(options.clone())),
        };
        Self { options, writer, settled: Mutex::default(), inferred_columns: AtomicUsize::default() }
    }

    fn reading(&self) -> Option<ReadOptions> {
        self.settled.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn settle(&self, reading: &ReadOptions) {
        *self.settled.lock().unwrap_or_else(PoisonError::into_inner) = Some(reading.clone());
    }
}

#[async_trait]
#[outline_futures]
impl FileFormat for TextFormat {
    fn get_ext(&self) -> String {
        self.writer.get_ext()
    }

    fn get_ext_with_compression(&self, compression: &FileCompressionType) -> Result<String> {
        self.writer.get_ext_with_compression(compression)
    }

    fn compression_type(&self) -> Option<FileCompressionType> {
        self.writer.compression_type()
    }

    async fn infer_schema(
        &self,
        state: &dyn Session,
        store: &Arc<dyn ObjectStore>,
        files: &[ObjectMeta],
    ) -> Result<SchemaRef> {
        let Found { columns, reading, notes } = infer::infer(&self.options, store, files).await?;
        notes.iter().for_each(|note| say(state, note));
        self.settle(&reading);
        self.inferred_columns.store(columns.fields().len(), Ordering::Relaxed);
        Ok(Arc::new(columns))
    }

    async fn infer_stats(
        &self,
        _state: &dyn Session,
        _store: &Arc<dyn ObjectStore>,
        schema: SchemaRef,
        _file: &ObjectMeta,
    ) -> Result<Statistics> {
        Ok(Statistics::new_unknown(&schema))
    }

    async fn create_physical_plan(
        &self,
        state: &dyn Session,
        files: FileScanConfig,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let Some(source) = files.file_source().downcast_ref::<TextSource>() else {
            return internal_err!("a scan of {} files that is not ours", files.file_source().file_type());
        };
        let store = state.runtime_env().object_store(&files.object_store_url)?;
        let schema = source.table_schema().file_schema();
        let first = files.file_groups.iter().flat_map(FileGroup::iter).find(|file| file.object_meta.size > 0);
        let mut reading = match (self.reading(), first) {
            (Some(reading), _) => reading,
            (None, Some(first)) => {
                let location = &first.object_meta.location;
                let (reading, notes) = infer::settle(&self.options, &store, location, schema).await?;
                notes.iter().for_each(|note| say(state, note));
                self.settle(&reading);
                reading
            }
            (None, None) => self.options.reading.clone(),
        };
        if matches!(reading.format, Format::Json(_)) {
            // The files may also have the keys of partition columns.
            let has_all_keys = self.inferred_columns.load(Ordering::Relaxed) == schema.fields().len();
            let selects_all = state.config().get_extension::<SelectsAllColumns>().is_some_and(|all| all.0);
            reading.checks_sample &= has_all_keys && selects_all;
        }

        let divisible = match self.options.has_line_breaks {
            true => Divisible::default(),
            false => cut::divisible(&store, &files, &reading, &csv::columns(schema)).await?,
        };
        let source = Arc::new(source.with_format(TextReader { options: reading, divisible }));
        let files = FileScanConfigBuilder::from(files).with_source(source).build();
        Ok(DataSourceExec::from_data_source(files))
    }

    async fn create_writer_physical_plan(
        &self,
        input: Arc<dyn ExecutionPlan>,
        state: &dyn Session,
        files: FileSinkConfig,
        order: Option<LexRequirement>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let mut options = self.options.clone();
        options.reading = self.reading().unwrap_or(options.reading);
        options.check_writable()?;
        self.writer.create_writer_physical_plan(input, state, files, order).await
    }

    fn file_source(&self, table: TableSchema) -> Arc<dyn FileSource> {
        Arc::new(TextSource::new(TextReader::new(self.options.reading.clone()), table))
    }
}
