//! The source of every Parquet scan. DataFusion's own source takes the pushdowns, and [`open`] decides who decodes each file.

mod adapt;
mod adopt;
mod codec;
mod fetch_plan;
mod few_keys;
mod filters;
mod int96;
pub(crate) mod lossy;
mod nanoseconds;
mod open;
mod prune;
mod read;
mod row_index;
mod variant;

pub use adopt::AdoptLibraryScans;
pub use codec::ParquetCodec;
pub use filters::RowTest;
pub use row_index::ROW_INDEX;
pub use variant::is_shredded;

use crate::file::ReadOptions;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::common::{internal_datafusion_err, internal_err};
use datafusion::config::ConfigOptions;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{FileOpener, FileScanConfig, FileSource, ParquetSource};
use datafusion::datasource::source::DataSourceExec;
use datafusion::datasource::table_schema::TableSchema;
use datafusion::error::Result;
use datafusion::execution::cache::cache_manager::FileMetadataCache;
use datafusion::physical_expr::projection::ProjectionExprs;
use datafusion::physical_expr::{EquivalenceProperties, PhysicalExpr, PhysicalSortExpr};
use datafusion::physical_plan::filter_pushdown::{FilterPushdownPropagation, PushedDown};
use datafusion::physical_plan::metrics::ExecutionPlanMetricsSet;
use datafusion::physical_plan::proto::ExecutionPlanEncodeCtx;
use datafusion::physical_plan::{DisplayFormatType, ExecutionPlan, SortOrderPushdownResult};
use datafusion_proto::protobuf::PhysicalPlanNode;
use firesteel_operators::file_lists::{IsSplittable, opening_bundles, unbundled};
use firesteel_sources::files::read_ahead::SharedFetches;
use object_store::ObjectStore;
use std::fmt;
use std::sync::Arc;

fn flat_scan(scan: &Arc<dyn ExecutionPlan>) -> Option<(&FileScanConfig, &ParquetFileSource)> {
    let (files, source) =
        scan.downcast_ref::<DataSourceExec>()?.downcast_to_file_source::<ParquetFileSource>()?;
    let table = source.table_schema();
    let columns = source.projection()?.column_indices();
    let fields = || columns.iter().filter_map(|column| table.file_schema().fields().get(*column));
    let is_ordinary = files.limit.is_none()
        && files.expr_adapter_factory.is_none()
        && table.virtual_columns().is_empty()
        // Then no filter stands above the scan, and ours may let rows pass.
        && !source.library.table_parquet_options().global.pushdown_filters
        && !source.projection()?.iter().any(|column| column.expr.to_string().contains("input_file_name"));
    let is_flat = fields().next().is_some() && fields().all(|field| !field.data_type().is_nested());
    (is_ordinary && is_flat).then_some((files, source))
}

/// Whether it is a scan of flat Parquet columns.
pub fn can_read(scan: &Arc<dyn ExecutionPlan>) -> bool {
    flat_scan(scan).is_some()
}

/// The same scan, with the same metrics. It may leave out rows that fail its predicate or one of the tests.
pub fn selective(
    scan: &Arc<dyn ExecutionPlan>,
    tests: Vec<Arc<dyn RowTest>>,
) -> Option<Arc<dyn ExecutionPlan>> {
    let (files, source) = flat_scan(scan)?;
    let mut files = files.clone();
    files.file_source = Arc::new(ParquetFileSource { tests: Some(tests), ..source.clone() });
    Some(DataSourceExec::from_data_source(files))
}

#[derive(Clone)]
pub struct ParquetFileSource {
    library: ParquetSource,
    options: ReadOptions,
    footers: Option<Arc<FileMetadataCache>>,
    /// `None`: the library decodes every file.
    tests: Option<Vec<Arc<dyn RowTest>>>,
    batch_rows: Option<usize>,
    fetches: SharedFetches,
}

impl ParquetFileSource {
    pub fn new(
        library: ParquetSource,
        options: ReadOptions,
        footers: Option<Arc<FileMetadataCache>>,
    ) -> Self {
        Self { library, options, footers, tests: None, batch_rows: None, fetches: SharedFetches::default() }
    }

    /// The same around a source that the library has changed.
    fn around(&self, changed: Arc<dyn FileSource>) -> Result<Arc<dyn FileSource>> {
        let library = changed.downcast_ref::<ParquetSource>().cloned();
        let library = library.ok_or_else(|| internal_datafusion_err!("Parquet's source became another"))?;
        Ok(Arc::new(Self { library, ..self.clone() }))
    }
}

/// Every file is: a range has the row groups that begin in it.
fn is_splittable() -> IsSplittable {
    Arc::new(|_| true)
}

impl FileSource for ParquetFileSource {
    fn create_file_opener(
        &self,
        store: Arc<dyn ObjectStore>,
        files: &FileScanConfig,
        partition: usize,
    ) -> Result<Arc<dyn FileOpener>> {
        let Some(batch_rows) = self.batch_rows else { return internal_err!("a scan without a batch size") };
        opening_bundles(files, is_splittable(), |files| {
            Ok(Arc::new(open::Opener::new(self, store, files, batch_rows, partition)?))
        })
    }

    fn with_batch_size(&self, batch_rows: usize) -> Arc<dyn FileSource> {
        Arc::new(Self { batch_rows: Some(batch_rows), ..self.clone() })
    }

    fn table_schema(&self) -> &TableSchema {
        self.library.table_schema()
    }

    fn filter(&self) -> Option<Arc<dyn PhysicalExpr>> {
        self.library.filter()
    }

    fn projection(&self) -> Option<&ProjectionExprs> {
        self.library.projection()
    }

    fn metrics(&self) -> &ExecutionPlanMetricsSet {
        self.library.metrics()
    }

    fn file_type(&self) -> &str {
        self.library.file_type()
    }

    fn fmt_extra(&self, t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.library.fmt_extra(t, f)
    }

    fn reorder_files(&self, files: Vec<PartitionedFile>) -> Vec<PartitionedFile> {
        self.library.reorder_files(files)
    }

    fn try_pushdown_projection(&self, projection: &ProjectionExprs) -> Result<Option<Arc<dyn FileSource>>> {
        self.library.try_pushdown_projection(projection)?.map(|changed| self.around(changed)).transpose()
    }

    fn try_pushdown_filters(
        &self,
        filters: Vec<Arc<dyn PhysicalExpr>>,
        config: &ConfigOptions,
    ) -> Result<FilterPushdownPropagation<Arc<dyn FileSource>>> {
        // No file has the row index, so it would be NULL to a filter. A join on it has to do without.
        let is_offered = Vec::from_iter(filters.iter().map(|filter| !row_index::is_in(filter)));
        let offered = filters.into_iter().filter(|filter| !row_index::is_in(filter)).collect();
        let mut pushed = self.library.try_pushdown_filters(offered, config)?;

        let mut answers = pushed.filters.into_iter();
        let answer =
            |is_offered: bool| is_offered.then(|| answers.next()).flatten().unwrap_or(PushedDown::No);
        pushed.filters = is_offered.into_iter().map(answer).collect();
        pushed.updated_node = pushed.updated_node.map(|changed| self.around(changed)).transpose()?;
        Ok(pushed)
    }

    fn try_pushdown_sort(
        &self,
        order: &[PhysicalSortExpr],
        properties: &EquivalenceProperties,
    ) -> Result<SortOrderPushdownResult<Arc<dyn FileSource>>> {
        self.library.try_pushdown_sort(order, properties)?.try_map(|changed| self.around(changed))
    }

    fn apply_expressions(
        &self,
        visit: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        self.library.apply_expressions(visit)
    }

    fn try_to_proto(
        &self,
        files: &FileScanConfig,
        context: &ExecutionPlanEncodeCtx<'_>,
    ) -> Result<Option<PhysicalPlanNode>> {
        context.encode_child(&codec::packed(unbundled(files, &is_splittable())?, self)).map(Some)
    }
}
