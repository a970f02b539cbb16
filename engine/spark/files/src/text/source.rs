//! The scan's place in plans: DataFusion's scan of files, with a source of ours.

use super::blocks::{Source, is_compressed};
use super::carry;
use super::format::Format;
use datafusion::common::internal_err;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{
    FileGroup, FileGroupPartitioner, FileOpenFuture, FileOpener, FileScanConfig, FileSource,
};
use datafusion::datasource::projection::SplitProjection;
use datafusion::datasource::table_schema::TableSchema;
use datafusion::error::Result;
use datafusion::object_store::ObjectStore;
use datafusion::physical_expr::projection::ProjectionExprs;
use datafusion::physical_expr::{LexOrdering, PhysicalExpr};
use datafusion::physical_plan::metrics::{Count, ExecutionPlanMetricsSet, MetricBuilder};
use datafusion::physical_plan::proto::ExecutionPlanEncodeCtx;
use datafusion_proto::protobuf::PhysicalPlanNode;
use std::sync::Arc;

#[derive(Debug, Clone)]
pub struct TextSource {
    format: Arc<Format>,
    table: TableSchema,
    projection: SplitProjection,
    batch_size: Option<usize>,
    metrics: ExecutionPlanMetricsSet,
}

impl TextSource {
    pub fn new(format: Format, table: TableSchema) -> Self {
        Self {
            format: Arc::new(format),
            projection: SplitProjection::unprojected(&table),
            table,
            batch_size: None,
            metrics: ExecutionPlanMetricsSet::new(),
        }
    }

    pub fn format(&self) -> &Format {
        &self.format
    }
}

impl FileSource for TextSource {
    fn create_file_opener(
        &self,
        store: Arc<dyn ObjectStore>,
        files: &FileScanConfig,
        partition: usize,
    ) -> Result<Arc<dyn FileOpener>> {
        let Some(batch_size) = self.batch_size else { return internal_err!("a scan without a batch size") };
        let read_bytes =
            MetricBuilder::new(&self.metrics).counter(firesteel_operators::BYTES_READ, partition);
        let opener = Opener {
            read_bytes,
            source: self.clone(),
            store,
            batch_size,
            address: files.object_store_url.to_string(),
        };
        firesteel_operators::projected(Arc::new(opener), &self.projection, &self.table)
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

    fn supports_repartitioning(&self) -> bool {
        self.format.can_be_cut()
    }

    /// Compressed files stay whole, the others are cut.
    fn repartitioned(
        &self,
        groups: usize,
        bytes_min: usize,
        ordering: Option<LexOrdering>,
        files: &FileScanConfig,
    ) -> Result<Option<FileScanConfig>> {
        if !self.format.can_be_cut() || ordering.is_some() {
            return Ok(None);
        }
        let all = files.file_groups.iter().flat_map(|group| group.iter().cloned());
        let (whole, cut): (Vec<PartitionedFile>, Vec<_>) =
            all.partition(|file| file.object_meta.location.filename().is_some_and(is_compressed));
        if cut.is_empty() {
            return Ok(None);
        }
        let partitioner = FileGroupPartitioner::new()
            .with_target_partitions(groups)
            .with_repartition_file_min_size(bytes_min);
        let Some(mut spread) = partitioner.repartition_file_groups(&[FileGroup::new(cut)]) else {
            return Ok(None);
        };
        for file in whole {
            let size = |group: &FileGroup| group.iter().map(PartitionedFile::effective_size).sum::<u64>();
            match spread.iter_mut().min_by_key(|group| size(group)) {
                Some(smallest) if size(smallest) > 0 || groups <= 1 => smallest.push(file),
                _ => spread.push(FileGroup::new(vec![file])),
            }
        }
        let mut files = files.clone();
        files.file_groups = spread;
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
        ctx.encode_child(&carry::packed(files, self)?).map(Some)
    }
}

struct Opener {
    read_bytes: Count,
    source: TextSource,
    store: Arc<dyn ObjectStore>,
    batch_size: usize,
    /// Of the store.
    address: String,
}

impl FileOpener for Opener {
    fn open(&self, file: PartitionedFile) -> Result<FileOpenFuture> {
        let range = file.range.map(|range| range.start.max(0) as u64..range.end.max(0) as u64);
        let TextSource { format, table, projection, .. } = &self.source;
        if let Format::Typed(format) = **format {
            return Ok(Box::pin(format.batches(crate::typed::Part {
                store: Arc::clone(&self.store),
                address: format!("{}{}", self.address, file.object_meta.location),
                file: file.object_meta,
                range: range.unwrap_or(0..u64::MAX),
                table: Arc::clone(table.file_schema()),
                wanted: projection.file_indices.clone(),
                batch_size: self.batch_size,
            })));
        }
        let at_start = range.as_ref().is_none_or(|range| range.start == 0);
        let parser =
            format.parser(table.file_schema(), &projection.file_indices, self.batch_size, at_start)?;
        let encoding = format.encoding().to_owned();
        let source = Source { store: Arc::clone(&self.store), file: file.object_meta, range, encoding };
        Ok(Box::pin(std::future::ready(source.batches(parser, self.read_bytes.clone()))))
    }
}
