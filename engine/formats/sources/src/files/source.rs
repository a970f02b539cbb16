//! DataFusion's `FileSource` for our own readers, and how such a scan is encoded.

use super::error::{address, mark_permanent};
use super::read_ahead::{FetchPlan, FetchPlanner, ReadAhead, SharedFetches};
use arrow::datatypes::SchemaRef;
use datafusion::common::internal_err;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{
    FileGroup, FileGroupPartitioner, FileOpenFuture, FileOpener, FileScanConfig, FileScanConfigBuilder,
    FileSource, JsonSource,
};
use datafusion::datasource::projection::SplitProjection;
use datafusion::datasource::source::DataSourceExec;
use datafusion::datasource::table_schema::TableSchema;
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::physical_expr::projection::ProjectionExprs;
use datafusion::physical_expr::{LexOrdering, PhysicalExpr};
use datafusion::physical_plan::metrics::{Count, ExecutionPlanMetricsSet, MetricBuilder};
use datafusion::physical_plan::proto::ExecutionPlanEncodeCtx;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties, SendableRecordBatchStream,
};
use datafusion_proto::protobuf::PhysicalPlanNode;
use firesteel_operators::file_lists::{IsSplittable, has_bundles, is_bundle, opening_bundles, unbundled};
use futures::{StreamExt, TryStreamExt};
use object_store::{ObjectMeta, ObjectStore};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// A file format with its options.
pub trait FileReader: fmt::Debug + Clone + Send + Sync + 'static {
    /// Whether files are split although a limit may stop the scan early.
    const SPLITS_BELOW_LIMIT: bool;

    fn name(&self) -> &'static str;

    /// What plans show of the options.
    fn fmt_options(&self, _f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Ok(())
    }

    /// Whether any file may be read in splits.
    fn has_splits(&self) -> bool;

    /// Whether this one may, if [any](Self::has_splits).
    fn is_splittable(&self, file: &ObjectMeta) -> bool;

    /// What [`Self::open`] will read of a large file for this split, if that is known without a look at it.
    fn expected_reads(&self, _split: Range<u64>) -> Vec<Range<u64>> {
        Vec::new()
    }

    fn open(&self, split: FileSplit) -> Result<FileOpenFuture>;
}

/// A file, or a range of it, and what is wanted of it.
pub struct FileSplit {
    /// Fails if the file is no longer the version that was listed.
    pub store: Arc<dyn ObjectStore>,
    pub store_url: ObjectStoreUrl,
    pub file: ObjectMeta,
    /// `None` is the whole file.
    pub range: Option<Range<u64>>,
    /// The table's columns that are in files.
    pub schema: SchemaRef,
    /// The indexes of those that are read.
    pub columns: Vec<usize>,
    pub batch_size: usize,
    pub bytes_read: Count,
}

impl FileSplit {
    /// The file, for messages.
    pub fn address(&self) -> String {
        address(&self.store_url, &self.file.location)
    }
}

#[derive(Debug, Clone)]
pub struct ReaderSource<F> {
    format: Arc<F>,
    table: TableSchema,
    projection: SplitProjection,
    batch_size: Option<usize>,
    metrics: ExecutionPlanMetricsSet,
    fetches: SharedFetches,
}

impl<F: FileReader> ReaderSource<F> {
    pub fn new(format: F, table: TableSchema) -> Self {
        Self {
            format: Arc::new(format),
            projection: SplitProjection::unprojected(&table),
            table,
            batch_size: None,
            metrics: ExecutionPlanMetricsSet::new(),
            fetches: SharedFetches::default(),
        }
    }

    pub fn format(&self) -> &F {
        &self.format
    }

    fn fetch_planner(&self) -> FetchPlanner {
        let format = Arc::clone(&self.format);
        Box::new(move |_, file| {
            let (start, end) = file.range();
            let of_large_file =
                || FetchPlan { ranges: format.expected_reads(start..end), ..FetchPlan::default() };
            Box::pin(std::future::ready(
                FetchPlan::of_small_file(&file.object_meta).unwrap_or_else(of_large_file),
            ))
        })
    }

    pub fn with_format(&self, format: F) -> Self {
        Self { format: Arc::new(format), ..self.clone() }
    }

    fn may_split(&self, files: &FileScanConfig) -> bool {
        self.format.has_splits() && (files.limit.is_none() || F::SPLITS_BELOW_LIMIT)
    }

    fn is_splittable(&self, files: &FileScanConfig) -> IsSplittable {
        let format = Arc::clone(&self.format);
        let may_split = self.may_split(files);
        Arc::new(move |file| may_split && format.is_splittable(file))
    }

    fn opener(
        &self,
        store: Arc<dyn ObjectStore>,
        files: &FileScanConfig,
        partition: usize,
    ) -> Result<Arc<dyn FileOpener>> {
        let Some(batch_size) = self.batch_size else { return internal_err!("a scan without a batch size") };
        let bytes_read =
            MetricBuilder::new(&self.metrics).counter(firesteel_operators::BYTES_READ, partition);
        let opener = Opener {
            source: Arc::new(self.clone()),
            read_ahead: Arc::new(ReadAhead::new(
                &self.fetches,
                store,
                files,
                partition,
                self.fetch_planner(),
            )),
            url: files.object_store_url.clone(),
            batch_size,
            bytes_read,
        };
        firesteel_operators::projected(Arc::new(opener), &self.projection, &self.table)
    }
}

impl<F: FileReader> FileSource for ReaderSource<F> {
    fn create_file_opener(
        &self,
        store: Arc<dyn ObjectStore>,
        files: &FileScanConfig,
        partition: usize,
    ) -> Result<Arc<dyn FileOpener>> {
        opening_bundles(files, self.is_splittable(files), |files| self.opener(store, files, partition))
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
        self.format.name()
    }

    fn fmt_extra(&self, t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match t {
            DisplayFormatType::Default | DisplayFormatType::Verbose => self.format.fmt_options(f),
            DisplayFormatType::TreeRender => Ok(()),
        }
    }

    fn supports_repartitioning(&self) -> bool {
        self.format.has_splits()
    }

    fn repartitioned(
        &self,
        groups: usize,
        bytes_min: usize,
        ordering: Option<LexOrdering>,
        files: &FileScanConfig,
    ) -> Result<Option<FileScanConfig>> {
        if !self.may_split(files) && !has_bundles(files) {
            return Ok(None);
        }
        let partitioner = FileGroupPartitioner::new()
            .with_target_partitions(groups)
            .with_repartition_file_min_size(bytes_min)
            .with_preserve_order_within_groups(ordering.is_some());
        let all = files.file_groups.iter().flat_map(|group| group.iter().cloned());
        let is_splittable = self.is_splittable(files);
        let (split, whole): (Vec<_>, Vec<_>) =
            all.partition(|file| is_bundle(file) || is_splittable(&file.object_meta));
        let groups = match whole.is_empty() {
            true => partitioner.repartition_file_groups(&files.file_groups),
            false if split.is_empty() || ordering.is_some() => None,
            false => partitioner.repartition_file_groups(&[FileGroup::new(split)]),
        };
        let Some(mut groups) = groups else { return Ok(None) };
        for file in whole {
            let size =
                |group: &&mut FileGroup| group.iter().map(PartitionedFile::effective_size).sum::<u64>();
            let Some(smallest) = groups.iter_mut().min_by_key(size) else { return Ok(None) };
            smallest.push(file);
        }
        let mut files = files.clone();
        files.file_groups = groups;
        Ok(Some(files))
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
        let files = unbundled(files, &self.is_splittable(files))?;
        let scan = with_source(&files, Arc::new(JsonSource::new(self.table.clone())), self)?;
        let packed: Arc<dyn ExecutionPlan> = Arc::new(PackedScan { scan, format: Arc::clone(&self.format) });
        ctx.encode_child(&packed).map(Some)
    }
}

#[derive(Clone)]
struct Opener<F> {
    source: Arc<ReaderSource<F>>,
    read_ahead: Arc<ReadAhead>,
    url: ObjectStoreUrl,
    batch_size: usize,
    bytes_read: Count,
}

impl<F: FileReader> FileOpener for Opener<F> {
    fn open(&self, file: PartitionedFile) -> Result<FileOpenFuture> {
        let Self { source, read_ahead, url, batch_size, bytes_read } = self.clone();
        Ok(Box::pin(async move {
            let batches = source.format.open(FileSplit {
                store: read_ahead.open(&file).await,
                store_url: url,
                range: file.range.map(|range| range.start.max(0) as u64..range.end.max(0) as u64),
                file: file.object_meta,
                schema: Arc::clone(source.table.file_schema()),
                columns: source.projection.file_indices.clone(),
                batch_size,
                bytes_read,
            })?;
            Ok(batches.await.map_err(mark_permanent)?.map_err(mark_permanent).boxed())
        }))
    }
}

/// A scan of the same files by another source, with the projection of the one that it replaces.
fn with_source(
    files: &FileScanConfig,
    source: Arc<dyn FileSource>,
    replaced: &dyn FileSource,
) -> Result<Arc<dyn ExecutionPlan>> {
    let projected =
        replaced.projection().map(|projection| source.try_pushdown_projection(projection)).transpose()?;
    let files = FileScanConfigBuilder::from(files.clone()).with_source(projected.flatten().unwrap_or(source));
    Ok(DataSourceExec::from_data_source(files.build()))
}

/// What is encoded in the place of a scan. DataFusion encodes only its own sources, so one of those carries files, columns and projection,
/// and this operator above it the format. Each format's codec encodes it.
#[derive(Debug)]
pub struct PackedScan<F> {
    scan: Arc<dyn ExecutionPlan>,
    format: Arc<F>,
}

impl<F: FileReader> PackedScan<F> {
    pub fn format(&self) -> &F {
        &self.format
    }

    /// The scan that was packed, of the decoded input and format.
    pub fn unpack(scan: &Arc<dyn ExecutionPlan>, format: F) -> Result<Arc<dyn ExecutionPlan>> {
        let source = scan.downcast_ref::<DataSourceExec>().map(DataSourceExec::data_source);
        let Some(files) = source.and_then(|source| source.downcast_ref::<FileScanConfig>()) else {
            return internal_err!("{} scans no files", scan.name());
        };
        let carrier = files.file_source();
        with_source(
            files,
            Arc::new(ReaderSource::new(format, carrier.table_schema().clone())),
            carrier.as_ref(),
        )
    }
}

impl<F> DisplayAs for PackedScan<F> {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PackedScan")
    }
}

impl<F: FileReader> ExecutionPlan for PackedScan<F> {
    fn name(&self) -> &str {
        "PackedScan"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        self.scan.properties()
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        vec![&self.scan]
    }

    fn apply_expressions(
        &self,
        _f: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn with_new_children(
        self: Arc<Self>,
        _children: Vec<Arc<dyn ExecutionPlan>>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        internal_err!("a packed scan is encoded, never planned")
    }

    fn execute(&self, _partition: usize, _context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        internal_err!("a packed scan is encoded, never run")
    }
}
