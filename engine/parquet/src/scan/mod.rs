//! The reader as a source of DataFusion's scans. A file that it cannot read goes to the source that it stands in for.

mod few_keys;
mod filters;
mod open;
mod prune;
mod read;

pub use filters::RowTest;

use datafusion::common::internal_err;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::parquet::DefaultParquetFileReaderFactory;
use datafusion::datasource::physical_plan::{FileOpener, FileScanConfig, FileSource, ParquetSource};
use datafusion::datasource::source::DataSourceExec;
use datafusion::datasource::table_schema::TableSchema;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::projection::ProjectionExprs;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::metrics::ExecutionPlanMetricsSet;
use datafusion_datasource::morsel::Morselizer;
use object_store::ObjectStore;
use std::sync::Arc;

fn parquet(scan: &Arc<dyn ExecutionPlan>) -> Option<(&FileScanConfig, &ParquetSource)> {
    let (files, source) =
        scan.downcast_ref::<DataSourceExec>()?.downcast_to_file_source::<ParquetSource>()?;
    let table = source.table_schema();
    let columns = source.projection()?.column_indices();
    let fields = || columns.iter().filter_map(|column| table.file_schema().fields().get(*column));
    let is_ordinary = files.limit.is_none()
        && files.expr_adapter_factory.is_none()
        && table.virtual_columns().is_empty()
        // Then no filter stands above the scan, and ours may let rows pass.
        && !source.table_parquet_options().global.pushdown_filters
        && !source.projection()?.iter().any(|column| column.expr.to_string().contains("input_file_name"));
    let is_flat = fields().next().is_some() && fields().all(|field| !field.data_type().is_nested());
    (is_ordinary && is_flat).then_some((files, source))
}

/// Whether it is a scan of flat Parquet columns.
pub fn can_read(scan: &Arc<dyn ExecutionPlan>) -> bool {
    parquet(scan).is_some()
}

/// The same scan, with the same metrics. It may leave out rows that fail its predicate or one of the tests.
pub fn selective(
    scan: &Arc<dyn ExecutionPlan>,
    tests: Vec<Arc<dyn RowTest>>,
) -> Option<Arc<dyn ExecutionPlan>> {
    let (files, source) = parquet(scan)?;
    let mut files = files.clone();
    files.file_source = Arc::new(SelectiveSource { library: source.clone(), tests, batch_rows: None });
    Some(DataSourceExec::from_data_source(files))
}

#[derive(Clone)]
struct SelectiveSource {
    library: ParquetSource,
    tests: Vec<Arc<dyn RowTest>>,
    batch_rows: Option<usize>,
}

impl FileSource for SelectiveSource {
    fn create_file_opener(
        &self,
        _: Arc<dyn ObjectStore>,
        _: &FileScanConfig,
        _: usize,
    ) -> Result<Arc<dyn FileOpener>> {
        internal_err!("Parquet is read in morsels")
    }

    fn create_morselizer(
        &self,
        store: Arc<dyn ObjectStore>,
        files: &FileScanConfig,
        partition: usize,
    ) -> Result<Box<dyn Morselizer>> {
        let Some(batch_rows) = self.batch_rows else { return internal_err!("a scan without a batch size") };
        let readers = self.library.parquet_file_reader_factory().cloned();
        Ok(Box::new(open::Opener(Arc::new(open::Scan {
            source: self.library.clone(),
            readers: readers
                .unwrap_or_else(|| Arc::new(DefaultParquetFileReaderFactory::new(Arc::clone(&store)))),
            library: self.library.with_batch_size(batch_rows).create_morselizer(store, files, partition)?,
            tests: self.tests.clone(),
            batch_rows,
            partition,
        }))))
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

    fn reorder_files(&self, files: Vec<PartitionedFile>) -> Vec<PartitionedFile> {
        self.library.reorder_files(files)
    }

    fn apply_expressions(
        &self,
        visit: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        self.library.apply_expressions(visit)
    }
}
