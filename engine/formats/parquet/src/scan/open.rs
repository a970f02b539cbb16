//! Looks at a file's footer, and decides who reads it.

use super::ParquetFileSource;
use super::adapt::Conversions;
use super::filters::{Filter, RowTest};
use super::prune::{Input, Pruner, with_types_of};
use super::read::{FileColumn, Positions, Reader};
use super::{int96, lossy, row_index};
use crate::decode::Column;
use crate::file::{FileLoader, ParquetFile, named};
use arrow::array::RecordBatch;
use arrow::datatypes::Schema;
use arrow::error::ArrowError;
use bytes::Bytes;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::common::{ScalarValue, internal_datafusion_err};
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::parquet::ParquetRowSelection;
use datafusion::datasource::physical_plan::{
    FileOpenFuture, FileOpener, FileScanConfig, FileSource, ParquetFileMetrics, ParquetFileReaderFactory,
    ParquetSource,
};
use datafusion::error::{DataFusionError, Result};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::{Column as ColumnExpr, lit};
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_optimizer::pruning::FilePruner;
use datafusion::physical_plan::metrics::{Count, ExecutionPlanMetricsSet};
use firesteel_operators::batches::rows_per_batch;
use firesteel_sources::files::error::{address, mark_permanent};
use firesteel_sources::files::read_ahead::ReadAhead;
use futures::future::{BoxFuture, ready};
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt, TryFutureExt, TryStreamExt};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use parquet::arrow::arrow_reader::{ArrowReaderMetadata, ArrowReaderOptions};
use parquet::arrow::async_reader::AsyncFileReader;
use parquet::arrow::parquet_column;
use parquet::errors::ParquetError;
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaData};
use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

type Batches = BoxStream<'static, Result<RecordBatch>>;

pub struct Opener(Arc<Scan>);

/// What the files of a partition have in common.
struct Scan {
    source: ParquetSource,
    /// Without its files.
    config: FileScanConfig,
    store: Arc<dyn ObjectStore>,
    read_ahead: ReadAhead,
    loader: FileLoader,
    tests: Option<Vec<Arc<dyn RowTest>>>,
    row_index: Option<usize>,
    batch_rows: usize,
    partition: usize,
    /// The library has a set for each file, which takes kilobytes.
    metrics: ParquetFileMetrics,
}

impl Opener {
    pub fn new(
        source: &ParquetFileSource,
        store: Arc<dyn ObjectStore>,
        files: &FileScanConfig,
        batch_rows: usize,
        partition: usize,
    ) -> Result<Self> {
        let mut options = source.library.table_parquet_options().clone();
        let loader = FileLoader::new(source.footers.clone(), &options.global, source.options.clone())?;
        // The loader's schema has that already.
        (options.global.coerce_int96, options.global.coerce_int96_tz) = (None, None);
        let planner = super::fetch_plan::planner(source.library.clone(), loader.clone());
        let read_ahead = ReadAhead::new(&source.fetches, Arc::clone(&store), files, partition, planner);
        let mut config = files.clone();
        config.file_groups = Vec::new();
        let (tests, source) =
            (source.tests.clone(), source.library.clone().with_table_parquet_options(options));
        let row_index = row_index::column_of(&source)?;
        let metrics = ParquetFileMetrics::new(partition, "", source.metrics());
        Ok(Self(Arc::new(Scan {
            metrics,
            source,
            config,
            row_index,
            store,
            read_ahead,
            loader,
            tests,
            batch_rows,
            partition,
        })))
    }
}

impl FileOpener for Opener {
    fn open(&self, file: PartitionedFile) -> Result<FileOpenFuture> {
        let scan = Arc::clone(&self.0);
        Ok(self.0.loader.options.ignored.apply(Box::pin(async move {
            let address = address(&scan.config.object_store_url, &file.object_meta.location);
            let batches = scan.open(file.clone(), &address, false).await;
            let mut batches = batches.map_err(|error| mark_permanent(named(&address, error)))?;
            if scan.loader.options.has_lossy_text {
                batches = Arc::clone(&scan).or_lossy(batches, file, address.clone());
            }
            let mut columns = scan.source.projection().into_iter().flat_map(|projection| projection.iter());
            let computes = columns.any(|column| !column.expr.is::<ColumnExpr>());
            let name = move |error| {
                if computes && !is_of_decoding(&error) {
                    error
                } else {
                    mark_permanent(named(&address, error))
                }
            };
            Ok(batches.map_err(name).boxed())
        })))
    }
}

/// The scan's filter, with the file's partition values in it.
pub(super) fn file_predicate(
    source: &ParquetSource,
    file: &PartitionedFile,
) -> Result<Option<Arc<dyn PhysicalExpr>>> {
    let own = source.table_schema().file_schema().fields().len();
    source.filter().map(|filter| with_partition_values(filter, own, &file.partition_values)).transpose()
}

/// Whether the statistics in the plan rule the file out.
pub(super) fn is_pruned(
    source: &ParquetSource,
    file: &PartitionedFile,
    predicate: Option<Arc<dyn PhysicalExpr>>,
) -> Result<bool> {
    let table = source.table_schema().file_schema();
    let pruner = predicate.and_then(|all| FilePruner::try_new(all, table, file, Count::new()));
    pruner.map_or(Ok(false), |mut pruner| pruner.should_prune())
}

/// A projection within the scan may fail, too, which is no fault of the file.
fn is_of_decoding(error: &DataFusionError) -> bool {
    match error {
        DataFusionError::ArrowError(error, _) => matches!(**error, ArrowError::ParquetError(_)),
        other => matches!(other, DataFusionError::ParquetError(_)),
    }
}

impl Scan {
    /// At text that is not UTF-8, reads the file again and skips the rows that have come already. That needs the same rows both times, so
    /// a scan with filters can only begin again before its first row.
    fn or_lossy(self: Arc<Self>, batches: Batches, file: PartitionedFile, address: String) -> Batches {
        let has_filters =
            self.source.filter().is_some() || self.tests.as_ref().is_some_and(|all| !all.is_empty());
        let (mut given, mut again) = (0, Some((self, file, address)));
        let batches = batches.scan(false, move |has_ended, batch| {
            let rows = match batch {
                _ if *has_ended => return ready(None),
                Err(error) if lossy::is_invalid_text(&error) && (given == 0 || !has_filters) => {
                    *has_ended = true;
                    let Some((scan, file, address)) = again.take() else { return ready(None) };
                    let opening = async move { scan.open(file, &address, true).await };
                    without_first(given, stream::once(opening).try_flatten().boxed())
                }
                batch => {
                    given += batch.as_ref().map_or(0, RecordBatch::num_rows);
                    stream::iter([batch]).boxed()
                }
            };
            ready(Some(rows))
        });
        batches.flatten().boxed()
    }

    async fn open(&self, mut file: PartitionedFile, address: &str, is_lossy: bool) -> Result<Batches> {
        let table = self.source.table_schema().file_schema();
        let predicate = file_predicate(&self.source, &file)?;
        if is_pruned(&self.source, &file, predicate.clone())? {
            self.metrics.files_ranges_pruned_statistics.add_pruned(1);
            self.read_ahead.skip(&file);
            return Ok(stream::empty().boxed());
        }
        let store: Arc<dyn ObjectStore> = self.read_ahead.open(&file).await;
        let loaded = self.loader.load(store.as_ref(), &file.object_meta).await?;
        let options = &self.loader.options;
        let is_marked = lossy::is_marked(&loaded);
        let is_lossy = is_lossy || is_marked;
        if let Some(promotions) = options.checks_columns {
            let read =
                self.source.projection().into_iter().flat_map(|projection| projection.column_indices());
            let read = read.filter_map(|index| table.fields().get(index));
            crate::check_columns(read, &loaded.schema, file.path(), promotions, options.case_sensitive)?;
        }

        let loaded = if options.field_ids.is_some() { int96::with_raw_values(loaded)? } else { loaded };
        let prepare = |loaded: &ParquetFile| {
            let readers = Readers {
                store: Arc::clone(&store),
                footer: Arc::clone(&loaded.footer),
                bytes_scanned: self.metrics.bytes_scanned.clone(),
            };
            (Conversions::of(loaded, address, table.fields(), options.case_sensitive), readers)
        };
        let (conversions, readers) = prepare(&loaded);
        let mask = options.row_masks.get(file.path().as_ref());
        let mut positions = Positions { column: self.row_index, live: None };
        if let Some(mask) = mask {
            let rows = loaded.footer.row_groups().iter().map(|group| group.num_rows().unsigned_abs()).sum();
            let selection = mask.selection(store.as_ref(), rows).await?;
            positions.keep_only(&selection);
            file = file.with_extension(ParquetRowSelection::new(selection));
        }
        if !is_lossy
            && let Some(reader) =
                self.selective(&file, &loaded, conversions.as_ref(), &readers, predicate, positions).await?
        {
            return Ok(reader.into_stream());
        }
        if (options.has_lossy_text || is_marked)
            && let Some(raw) = lossy::with_raw_text(&loaded, table.fields(), is_lossy)?
        {
            let (conversions, readers) = prepare(&raw);
            return self.by_library(file, &raw, conversions, readers).await;
        }
        let batches = self.by_library(file, &loaded, conversions, readers).await?;
        Ok(match lossy::may_split_characters(&loaded) {
            true => batches.map(|batch| lossy::with_whole_characters(batch?)).boxed(),
            false => batches,
        })
    }

    /// Fewer than the session says where the columns that are read have large values.
    fn batch_rows_of(&self, footer: &ParquetMetaData) -> usize {
        let table = self.source.table_schema().file_schema().fields();
        let read = self.source.projection().into_iter().flat_map(|projection| projection.column_indices());
        let read: BTreeSet<_> = read.filter_map(|at| Some(table.get(at)?.name().to_lowercase())).collect();

        let schema = footer.file_metadata().schema_descr();
        let is_read = |leaf: &usize| read.contains(&schema.get_column_root(*leaf).name().to_lowercase());
        let leaves: Vec<_> = (0..schema.num_columns()).filter(is_read).collect();

        let row_bytes = footer.row_groups().iter().map(|group| {
            let chunks = leaves.iter().filter_map(|leaf| group.columns().get(*leaf));
            chunks.map(decoded_bytes).fold(0, i64::saturating_add) / group.num_rows().max(1)
        });
        rows_per_batch(usize::try_from(row_bytes.max().unwrap_or(0)).unwrap_or(0), self.batch_rows)
    }

    /// `None`: the library reads it.
    async fn selective(
        &self,
        file: &PartitionedFile,
        loaded: &ParquetFile,
        conversions: Option<&Conversions>,
        readers: &Readers,
        predicate: Option<Arc<dyn PhysicalExpr>>,
        positions: Positions,
    ) -> Result<Option<Reader>> {
        let Some(tests) = &self.tests else { return Ok(None) };
        let table = self.source.table_schema().file_schema();
        let constant = |expr| with_partition_values(expr, table.fields().len(), &file.partition_values);
        let projection = self.source.projection().ok_or_else(|| internal_datafusion_err!("no projection"))?;
        let output = Arc::new(projection.project_schema(self.source.table_schema().table_schema())?);
        let projection = projection.clone().try_map_exprs(constant)?;
        let mut wanted = BTreeSet::from_iter(projection.column_indices());
        wanted.extend(predicate.iter().flat_map(collect_columns).map(|column| column.index()));
        wanted.retain(|column| Some(*column) != self.row_index);

        let footer = loaded.reader_metadata()?;
        let schema = with_types_of(table, footer.schema());
        let is_stored_as_is =
            |column: &FileColumn| conversions.is_none_or(|all| !all.has(column.field.name()));
        let columns =
            wanted.into_iter().map(|at| file_column(&footer, &schema, table, at).filter(is_stored_as_is));
        let Some(columns) = columns.collect::<Option<Vec<_>>>() else { return Ok(None) };

        let input =
            || Ok(readers.create_reader(self.partition, file.clone(), None, self.source.metrics())? as Input);
        let (mut bytes, metrics) = (input()?, self.metrics.clone());
        let mut pruner = Pruner::new(predicate.clone(), &self.source, &footer);
        let Some(groups) = pruner.groups(file, &mut bytes, input, &metrics).await? else { return Ok(None) };
        let known = |test: &&Arc<dyn RowTest>| {
            test.columns().iter().all(|at| columns.iter().any(|c| c.of_table == *at))
        };
        let mut filters = Filter::of_predicate(predicate.as_ref(), table)?;
        filters.extend(tests.iter().filter(known).map(|test| Filter::of_test(Arc::clone(test), table)));
        let metadata = Arc::clone(footer.metadata());
        let rows = (projection, output, self.batch_rows_of(&loaded.footer));
        Reader::new((bytes, metadata, groups), columns, positions, filters, pruner, rows, metrics).map(Some)
    }

    async fn by_library(
        &self,
        mut file: PartitionedFile,
        loaded: &ParquetFile,
        conversions: Option<Conversions>,
        readers: Readers,
    ) -> Result<Batches> {
        let mut config = self.config.clone();
        if file.extensions.get::<ParquetRowSelection>().is_some() {
            // For a limit the library picks row groups by their numbers of rows, the deleted ones included.
            config.limit = None;
        }
        if let Some(conversions) = conversions {
            // The library asks no adapter about a file whose schema equals the table's.
            let marked = [("firesteel.converted".to_owned(), String::new())].into();
            file.arrow_schema = Some(Arc::new(loaded.schema.as_ref().clone().with_metadata(marked)));
            config.expr_adapter_factory = Some(Arc::new(conversions));
        } else if loaded.has_own_schema {
            file.arrow_schema = Some(Arc::clone(&loaded.schema));
        }
        let source = match self.row_index {
            Some(index) => row_index::for_library(&self.source, index)?,
            None => self.source.clone(),
        };
        let source = source.with_parquet_file_reader_factory(Arc::new(readers));
        let source = source.with_batch_size(self.batch_rows_of(&loaded.footer));
        let first =
            source.create_morselizer(Arc::clone(&self.store), &config, self.partition)?.plan_file(file)?;
        let (mut planners, mut morsels) = (VecDeque::from([first]), Vec::new());
        while let Some(planner) = planners.pop_front() {
            let Some(mut plan) = planner.plan()? else { continue };
            morsels.extend(plan.take_morsels().into_iter().map(|morsel| morsel.into_stream()));
            planners.extend(plan.take_ready_planners());
            if let Some(pending) = plan.take_pending_planner() {
                planners.push_back(pending.await?);
            }
        }
        Ok(stream::iter(morsels).flatten().boxed())
    }
}

/// An estimate. A dictionary hides the size of texts unless the writer has noted it.
fn decoded_bytes(chunk: &ColumnChunkMetaData) -> i64 {
    let least = chunk.num_values().saturating_mul(size_of::<i32>() as i64);
    chunk.uncompressed_size().max(chunk.unencoded_byte_array_data_bytes().unwrap_or(least))
}

fn without_first(mut rows: usize, batches: Batches) -> Batches {
    let rest = move |batch: RecordBatch| {
        let skipped = rows.min(batch.num_rows());
        rows -= skipped;
        batch.slice(skipped, batch.num_rows() - skipped)
    };
    batches.map_ok(rest).boxed()
}

/// If the file has it as the table has, in a form that we read.
fn file_column(
    footer: &ArrowReaderMetadata,
    file: &Schema,
    table: &Schema,
    of_table: usize,
) -> Option<FileColumn> {
    let field = table.fields().get(of_table)?;
    let (leaf, found) = parquet_column(footer.parquet_schema(), file, field.name())?;
    let mut chunks = footer.metadata().row_groups().iter().map(|group| group.columns().get(leaf));
    let can_read = chunks.all(|chunk| chunk.is_some_and(|chunk| Column::can_read(chunk, field.data_type())));
    (found.data_type() == field.data_type() && can_read).then(|| FileColumn {
        of_table,
        leaf,
        field: Arc::clone(field),
    })
}

/// Columns behind the file's own are in its path.
fn with_partition_values(
    expr: Arc<dyn PhysicalExpr>,
    own: usize,
    values: &[ScalarValue],
) -> Result<Arc<dyn PhysicalExpr>> {
    if values.is_empty() {
        return Ok(expr);
    }
    expr.transform_up(|part| {
        let value =
            part.downcast_ref::<ColumnExpr>().and_then(|column| values.get(column.index().checked_sub(own)?));
        Ok(value.map_or(Transformed::no(part), |value| Transformed::yes(lit(value.clone()))))
    })
    .data()
}

/// The readers of one file, which see its sanitized footer in place of the stored one.
#[derive(Clone, Debug)]
struct Readers {
    store: Arc<dyn ObjectStore>,
    footer: Arc<ParquetMetaData>,
    bytes_scanned: Count,
}

impl ParquetFileReaderFactory for Readers {
    fn create_reader(
        &self,
        _partition: usize,
        file: PartitionedFile,
        _footer_size_hint: Option<usize>,
        _metrics: &ExecutionPlanMetricsSet,
    ) -> Result<Box<dyn AsyncFileReader + Send>> {
        Ok(Box::new(WithFooter { readers: self.clone(), path: file.object_meta.location }))
    }
}

struct WithFooter {
    readers: Readers,
    path: Path,
}

impl AsyncFileReader for WithFooter {
    fn get_bytes(&mut self, range: Range<u64>) -> BoxFuture<'_, parquet::errors::Result<Bytes>> {
        self.readers.bytes_scanned.add((range.end - range.start) as usize);
        self.readers.store.get_range(&self.path, range).map_err(unread).boxed()
    }

    fn get_byte_ranges(
        &mut self,
        ranges: Vec<Range<u64>>,
    ) -> BoxFuture<'_, parquet::errors::Result<Vec<Bytes>>> {
        self.readers.bytes_scanned.add(ranges.iter().map(|range| (range.end - range.start) as usize).sum());
        async move { self.readers.store.get_ranges(&self.path, &ranges).await.map_err(unread) }.boxed()
    }

    fn get_metadata<'a>(
        &'a mut self,
        _options: Option<&'a ArrowReaderOptions>,
    ) -> BoxFuture<'a, parquet::errors::Result<Arc<ParquetMetaData>>> {
        ready(Ok(Arc::clone(&self.readers.footer))).boxed()
    }
}

fn unread(error: object_store::Error) -> ParquetError {
    ParquetError::External(Box::new(error))
}
