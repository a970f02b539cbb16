//! The scan of a table's files.

use super::carry;
use super::csv::CsvScan;
use super::cut::{self, Divisible};
use super::json::JsonScan;
use super::options::{Format, Reading};
use datafusion::common::internal_err;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::datasource::physical_plan::{FileOpenFuture, FileOpener, FileScanConfig, FileSource};
use datafusion::datasource::projection::SplitProjection;
use datafusion::datasource::table_schema::TableSchema;
use datafusion::error::Result;
use datafusion::physical_expr::projection::ProjectionExprs;
use datafusion::physical_expr::{LexOrdering, PhysicalExpr};
use datafusion::physical_plan::DisplayFormatType;
use datafusion::physical_plan::metrics::{Count, ExecutionPlanMetricsSet, MetricBuilder};
use datafusion::physical_plan::proto::ExecutionPlanEncodeCtx;
use datafusion_datasource::PartitionedFile;
use datafusion_proto::protobuf::PhysicalPlanNode;
use object_store::ObjectStore;
use std::fmt;
use std::sync::Arc;

#[derive(Debug, Clone)]
pub struct TextSource {
    reading: Arc<Reading>,
    divisible: Divisible,
    table: TableSchema,
    projection: SplitProjection,
    batch_size: Option<usize>,
    metrics: ExecutionPlanMetricsSet,
}

impl TextSource {
    pub fn new(reading: Reading, table: TableSchema) -> Self {
        Self {
            reading: Arc::new(reading),
            divisible: Divisible::default(),
            projection: SplitProjection::unprojected(&table),
            table,
            batch_size: None,
            metrics: ExecutionPlanMetricsSet::new(),
        }
    }

    /// The same scan with what is known of the files now.
    pub fn with_files(&self, reading: Reading, divisible: Divisible) -> Self {
        Self { reading: Arc::new(reading), divisible, ..self.clone() }
    }

    pub fn reading(&self) -> &Reading {
        &self.reading
    }
}

impl FileSource for TextSource {
    fn create_file_opener(
        &self,
        store: Arc<dyn ObjectStore>,
        _files: &FileScanConfig,
        partition: usize,
    ) -> Result<Arc<dyn FileOpener>> {
        let Some(batch_size) = self.batch_size else { return internal_err!("a scan without a batch size") };
        let read_bytes =
            MetricBuilder::new(&self.metrics).counter(firesteel_operators::BYTES_READ, partition);
        let (schema, wanted) = (self.table.file_schema(), &self.projection.file_indices);
        let compression = self.reading.compression()?;
        let scan = match &self.reading.format {
            Format::Csv(options) => Scan::Csv(CsvScan {
                options: options.clone(),
                compression,
                schema: Arc::clone(schema),
                projection: wanted.clone(),
                batch_size,
            }),
            Format::Json(options) => Scan::Json(JsonScan {
                options: options.clone(),
                compression,
                schema: Arc::new(schema.project(wanted)?),
                batch_size,
            }),
        };
        firesteel_operators::projected(
            Arc::new(Opener { scan, store, read_bytes }),
            &self.projection,
            self.table_schema(),
        )
    }

    fn table_schema(&self) -> &TableSchema {
        &self.table
    }

    fn with_batch_size(&self, batch_size: usize) -> Arc<dyn FileSource> {
        Arc::new(Self { batch_size: Some(batch_size), ..self.clone() })
    }

    fn projection(&self) -> Option<&ProjectionExprs> {
        Some(&self.projection.source)
    }

    fn try_pushdown_projection(&self, projection: &ProjectionExprs) -> Result<Option<Arc<dyn FileSource>>> {
        let projection = self.projection.source.try_merge(projection)?;
        let projection = SplitProjection::new(self.table.file_schema(), &projection);
        Ok(Some(Arc::new(Self { projection, ..self.clone() })))
    }

    fn metrics(&self) -> &ExecutionPlanMetricsSet {
        &self.metrics
    }

    fn file_type(&self) -> &str {
        match self.reading.format {
            Format::Csv(_) => "csv",
            Format::Json(_) => "json",
        }
    }

    fn fmt_extra(&self, t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.reading.format, t) {
            (Format::Csv(options), DisplayFormatType::Default | DisplayFormatType::Verbose) => {
                write!(f, ", has_header={}", options.has_header)
            }
            _ => Ok(()),
        }
    }

    fn supports_repartitioning(&self) -> bool {
        !self.divisible.is_empty()
    }

    fn repartitioned(
        &self,
        groups: usize,
        bytes_min: usize,
        ordering: Option<LexOrdering>,
        files: &FileScanConfig,
    ) -> Result<Option<FileScanConfig>> {
        Ok(cut::repartitioned(files, &self.divisible, groups, bytes_min, ordering.is_some()))
    }

    fn apply_expressions(
        &self,
        f: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        datafusion::physical_plan::apply_expression_roots(self.projection.source.iter(), f)
    }

    fn try_to_proto(
        &self,
        files: &FileScanConfig,
        ctx: &ExecutionPlanEncodeCtx<'_>,
    ) -> Result<Option<PhysicalPlanNode>> {
        ctx.encode_child(&carry::packed(files, self)?).map(Some)
    }
}

enum Scan {
    Csv(CsvScan),
    Json(JsonScan),
}

struct Opener {
    read_bytes: Count,
    scan: Scan,
    store: Arc<dyn ObjectStore>,
}

impl FileOpener for Opener {
    fn open(&self, file: PartitionedFile) -> Result<FileOpenFuture> {
        let store = Arc::clone(&self.store);
        let range = file.range.map(|range| range.start.max(0) as u64..range.end.max(0) as u64);
        Ok(match &self.scan {
            Scan::Csv(scan) => {
                Box::pin(scan.clone().open(store, file.object_meta, range, self.read_bytes.clone()))
            }
            Scan::Json(scan) => {
                Box::pin(scan.clone().open(store, file.object_meta, range, self.read_bytes.clone()))
            }
        })
    }
}
