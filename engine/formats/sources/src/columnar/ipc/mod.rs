//! Arrow files as a format of DataFusion's. Its own reader takes columns by their position, and names no file in its errors.

mod read;

use super::unreadable;
use crate::files::source::{FileReader, FileSplit, PackedScan, ReaderSource};
use arrow::datatypes::{Schema, SchemaRef};
use async_trait::async_trait;
use datafusion::catalog::Session;
use datafusion::common::{GetExt, Statistics, internal_err, not_impl_err};
use datafusion::datasource::file_format::arrow::ArrowFormat;
use datafusion::datasource::file_format::file_compression_type::FileCompressionType;
use datafusion::datasource::file_format::{FileFormat, FileFormatFactory};
use datafusion::datasource::physical_plan::{FileOpenFuture, FileScanConfig, FileSinkConfig, FileSource};
use datafusion::datasource::source::DataSourceExec;
use datafusion::datasource::table_schema::TableSchema;
use datafusion::error::Result;
use datafusion::execution::{SessionStateBuilder, TaskContext};
use datafusion::physical_expr::LexRequirement;
use datafusion::physical_plan::ExecutionPlan;
use datafusion_proto::physical_plan::{PhysicalExtensionCodec, PhysicalProtoConverterExtension};
use firesteel_macros::outline_futures;
use futures::{StreamExt, TryStreamExt};
use object_store::{ObjectMeta, ObjectStore};
use std::collections::HashMap;
use std::sync::Arc;

const NAME: &str = "Arrow";

/// The format, its factory, its reader and the codec of its scans. It has no options.
#[derive(Debug, Clone, Copy)]
pub struct ArrowFiles;

impl ArrowFiles {
    /// Has `STORED AS ARROW` read by this. Executors need it as a codec, too.
    pub fn register(mut builder: SessionStateBuilder) -> SessionStateBuilder {
        let formats = builder.file_formats().get_or_insert_default();
        formats.retain(|format| format.get_ext() != ArrowFormat.get_ext());
        formats.push(Arc::new(Self));
        builder
    }
}

impl GetExt for ArrowFiles {
    fn get_ext(&self) -> String {
        ArrowFormat.get_ext()
    }
}

impl FileFormatFactory for ArrowFiles {
    fn create(&self, _: &dyn Session, _: &HashMap<String, String>) -> Result<Arc<dyn FileFormat>> {
        Ok(Arc::new(Self))
    }

    fn default(&self) -> Arc<dyn FileFormat> {
        Arc::new(Self)
    }
}

#[async_trait]
#[outline_futures]
impl FileFormat for ArrowFiles {
    fn get_ext(&self) -> String {
        ArrowFormat.get_ext()
    }

    fn get_ext_with_compression(&self, compression: &FileCompressionType) -> Result<String> {
        ArrowFormat.get_ext_with_compression(compression)
    }

    fn compression_type(&self) -> Option<FileCompressionType> {
        None
    }

    async fn infer_schema(
        &self,
        _: &dyn Session,
        store: &Arc<dyn ObjectStore>,
        files: &[ObjectMeta],
    ) -> Result<SchemaRef> {
        let mut schemas = Vec::new();
        for file in files {
            let schema = read::schema(store, file).await;
            let schema = schema.map_err(|error| unreadable(&format!("/{}", file.location), NAME, error))?;
            schemas.push(Arc::unwrap_or_clone(schema));
        }
        Ok(Arc::new(Schema::try_merge(schemas)?))
    }

    async fn infer_stats(
        &self,
        _: &dyn Session,
        _: &Arc<dyn ObjectStore>,
        table: SchemaRef,
        _: &ObjectMeta,
    ) -> Result<Statistics> {
        Ok(Statistics::new_unknown(&table))
    }

    async fn create_physical_plan(
        &self,
        _: &dyn Session,
        files: FileScanConfig,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(DataSourceExec::from_data_source(files))
    }

    async fn create_writer_physical_plan(
        &self,
        input: Arc<dyn ExecutionPlan>,
        session: &dyn Session,
        files: FileSinkConfig,
        order: Option<LexRequirement>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        ArrowFormat.create_writer_physical_plan(input, session, files, order).await
    }

    fn file_source(&self, table: TableSchema) -> Arc<dyn FileSource> {
        Arc::new(ReaderSource::new(Self, table))
    }
}

impl FileReader for ArrowFiles {
    const SPLITS_BELOW_LIMIT: bool = true;

    fn name(&self) -> &'static str {
        "arrow"
    }

    fn has_splits(&self) -> bool {
        true
    }

    fn is_splittable(&self, _: &ObjectMeta) -> bool {
        true
    }

    fn open(&self, split: FileSplit) -> Result<FileOpenFuture> {
        let file = split.address();
        let named = move |error| unreadable(&file, NAME, error);
        Ok(Box::pin(async move { Ok(read::batches(split).await.map_err(&named)?.map_err(named).boxed()) }))
    }
}

impl PhysicalExtensionCodec for ArrowFiles {
    fn try_decode(
        &self,
        _: &[u8],
        inputs: &[Arc<dyn ExecutionPlan>],
        _: &TaskContext,
        _: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let [scan] = inputs else { return internal_err!("{} inputs of a packed scan", inputs.len()) };
        PackedScan::unpack(scan, Self)
    }

    fn try_encode(
        &self,
        node: Arc<dyn ExecutionPlan>,
        _: &mut Vec<u8>,
        _: &dyn PhysicalProtoConverterExtension,
    ) -> Result<()> {
        match node.is::<PackedScan<Self>>() {
            true => Ok(()),
            false => not_impl_err!("{} is no scan of Arrow files", node.name()),
        }
    }
}
