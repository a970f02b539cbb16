//! Parquet as a file format of DataFusion's. The library still writes; what it would learn from footers comes from [`crate::file`].

use crate::file::{FileLoader, ParquetFile, ReadOptions, named};
use crate::scan::ParquetFileSource;
use crate::statistics::FileStatistics;
use arrow::datatypes::{Fields, Schema, SchemaRef};
use async_trait::async_trait;
use datafusion::catalog::Session;
use datafusion::common::{Statistics, internal_datafusion_err};
use datafusion::config::TableParquetOptions;
use datafusion::datasource::file_format::file_compression_type::FileCompressionType;
use datafusion::datasource::file_format::parquet::ParquetFormat;
use datafusion::datasource::file_format::{FileFormat, FileMeta};
use datafusion::datasource::physical_plan::parquet::{transform_binary_to_string, transform_schema_to_view};
use datafusion::datasource::physical_plan::{
    FileScanConfig, FileScanConfigBuilder, FileSinkConfig, FileSource, ParquetSource,
};
use datafusion::datasource::source::DataSourceExec;
use datafusion::datasource::table_schema::TableSchema;
use datafusion::error::Result;
use datafusion::physical_expr::{LexOrdering, LexRequirement};
use datafusion::physical_plan::ExecutionPlan;
use firesteel_macros::outline_futures;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use object_store::{ObjectMeta, ObjectStore};
use std::collections::HashMap;
use std::sync::Arc;

/// So many schemas are in memory before they are merged.
const FILES_AT_ONCE: usize = 1024;

#[derive(Debug)]
pub struct ParquetFileFormat {
    library: ParquetFormat,
    options: ReadOptions,
}

impl ParquetFileFormat {
    pub fn new(library: TableParquetOptions, options: ReadOptions) -> Self {
        Self { library: ParquetFormat::default().with_options(library), options }
    }

    fn loader(&self, session: &dyn Session) -> Result<FileLoader> {
        let cache = session.runtime_env().cache_manager.get_file_metadata_cache();
        let mut loader = FileLoader::new(Some(cache), &self.library.options().global, self.options.clone())?;
        loader.keeps_small_files = true;
        Ok(loader)
    }

    /// The schema of a file as Spark infers it, which knows a variant by its annotation.
    pub async fn annotated_schema(
        &self,
        session: &dyn Session,
        store: &Arc<dyn ObjectStore>,
        object: &ObjectMeta,
    ) -> Result<Schema> {
        let file = load(&self.loader(session)?, store, object).await?;
        let fields = crate::schema::with_variants(file.schema.fields(), file.footer.file_metadata());
        Ok(Schema::new_with_metadata(fields, file.schema.metadata().clone()))
    }

    fn columns(&self, file: &ParquetFile) -> Schema {
        let bare =
            file.schema.fields().iter().map(|field| field.as_ref().clone().with_metadata(HashMap::new()));
        match self.library.skip_metadata() {
            true => Schema::new(bare.collect::<Fields>()),
            false => file.schema.as_ref().clone(),
        }
    }
}

async fn load(loader: &FileLoader, store: &Arc<dyn ObjectStore>, object: &ObjectMeta) -> Result<ParquetFile> {
    loader.load(store.as_ref(), object).await.map_err(|error| named(&format!("/{}", object.location), error))
}

#[async_trait]
#[outline_futures]
impl FileFormat for ParquetFileFormat {
    fn get_ext(&self) -> String {
        self.library.get_ext()
    }

    fn get_ext_with_compression(&self, compression: &FileCompressionType) -> Result<String> {
        self.library.get_ext_with_compression(compression)
    }

    fn compression_type(&self) -> Option<FileCompressionType> {
        None
    }

    async fn infer_schema(
        &self,
        session: &dyn Session,
        store: &Arc<dyn ObjectStore>,
        objects: &[ObjectMeta],
    ) -> Result<SchemaRef> {
        let loader = self.loader(session)?;
        let mut schema = Schema::empty();
        for some in objects.chunks(FILES_AT_ONCE) {
            let files: Vec<_> = some.iter().map(|object| load(&loader, store, object).boxed()).collect();
            let files =
                stream::iter(files).buffered(session.config_options().execution.meta_fetch_concurrency.get());
            let schemas: Vec<Schema> = files.map_ok(|file| self.columns(&file)).boxed().try_collect().await?;
            schema = Schema::try_merge([schema].into_iter().chain(schemas))?;
        }
        if self.library.binary_as_string() {
            schema = transform_binary_to_string(&schema);
        }
        if self.library.force_view_types() {
            schema = transform_schema_to_view(&schema);
        }
        Ok(Arc::new(schema))
    }

    async fn infer_stats(
        &self,
        session: &dyn Session,
        store: &Arc<dyn ObjectStore>,
        table: SchemaRef,
        object: &ObjectMeta,
    ) -> Result<Statistics> {
        Ok(self.infer_stats_and_ordering(session, store, table, object).await?.statistics)
    }

    async fn infer_ordering(
        &self,
        session: &dyn Session,
        store: &Arc<dyn ObjectStore>,
        table: SchemaRef,
        object: &ObjectMeta,
    ) -> Result<Option<LexOrdering>> {
        Ok(self.infer_stats_and_ordering(session, store, table, object).await?.ordering)
    }

    async fn infer_stats_and_ordering(
        &self,
        session: &dyn Session,
        store: &Arc<dyn ObjectStore>,
        table: SchemaRef,
        object: &ObjectMeta,
    ) -> Result<FileMeta> {
        let file = load(&self.loader(session)?, store, object).await?;
        let known = FileStatistics::new(&file, table.fields(), self.options.case_sensitive);
        let mut statistics =
            known.statistics().map_err(|error| named(&format!("/{}", object.location), error))?;
        // Other columns that a file lacks are NULL.
        if let Some((index, _)) = table.column_with_name(crate::ROW_INDEX) {
            statistics.column_statistics[index] = Default::default();
        }
        Ok(FileMeta::new(statistics).with_ordering(known.ordering()))
    }

    async fn create_physical_plan(
        &self,
        session: &dyn Session,
        files: FileScanConfig,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let library = files.file_source().downcast_ref::<ParquetSource>();
        let library = library.ok_or_else(|| internal_datafusion_err!("a scan of another format"))?;
        let cache = session.runtime_env().cache_manager.get_file_metadata_cache();
        let source = Arc::new(ParquetFileSource::new(library.clone(), self.options.clone(), Some(cache)));
        Ok(DataSourceExec::from_data_source(FileScanConfigBuilder::from(files).with_source(source).build()))
    }

    async fn create_writer_physical_plan(
        &self,
        input: Arc<dyn ExecutionPlan>,
        session: &dyn Session,
        files: FileSinkConfig,
        order: Option<LexRequirement>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        self.library.create_writer_physical_plan(input, session, files, order).await
    }

    fn file_source(&self, table: TableSchema) -> Arc<dyn FileSource> {
        self.library.file_source(table)
    }
}
