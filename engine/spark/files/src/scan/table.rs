//! Files as a table of DataFusion's. They were listed before: what a plan says of its columns is of the same files.

use super::catalog_partitions::CatalogPartitions;
use super::partitions::FixedSplits;
use super::{FileIndex, SCHEMAS_AT_ONCE, failed, parquet, views};
use crate::options::raised;
use crate::place::{self, Found};
use crate::text::Format;
use crate::typed::Typed;
use crate::{Files, csv};
use arrow::array::StructArray;
use arrow::array::{Array, AsArray};
use arrow::datatypes::{DataType, Fields, TimeUnit};
use arrow::datatypes::{Field as ArrowField, FieldRef, Schema, SchemaRef};
use arrow::record_batch::{RecordBatch, RecordBatchOptions};
use async_trait::async_trait;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::stats::{Precision, Statistics};
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, DFSchema, project_schema};
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{FileGroup, FileScanConfigBuilder, FileSource};
use datafusion::datasource::source::DataSourceExec;
use datafusion::datasource::table_schema::TableSchema;
use datafusion::datasource::{provider_as_source, source_as_provider};
use datafusion::error::Result;
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator, TableProviderFilterPushDown, TableType};
use datafusion::logical_expr::{LogicalPlan, TableScan};
use datafusion::object_store::ObjectMeta;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::union::UnionExec;
use datafusion::scalar::ScalarValue;
use firesteel_macros::outline_futures;
use firesteel_operators::ROW_BITS;
use firesteel_operators::file_lists::FileList;
use firesteel_operators::{PARTITION_COLUMN, PrunableFiles, SPLIT_COLUMN};
use firesteel_sources::address::shown;
use firesteel_sources::file_counts::{self, ScannedFiles};
use firesteel_sources::files::source::{FileReader, ReaderSource};
use firesteel_sources::invalid_utf8;
use firesteel_spark_functions::arrow_type;
use firesteel_spark_tree::{Condition, Field, SqlConf};
use futures::future::try_join_all;
use std::sync::{Arc, LazyLock};

/// A hidden column of a table: what Spark calls `_metadata`.
pub const FILE: &str = "_metadata of the file";

/// [`FILE`], and the two columns of fixed splits.
const HIDDEN: usize = 3;

/// Opening a file counts as reading so much.
const OPENING_BYTES: usize = 16 << 10;

/// So many files tell whether a lake table is clustered by a column.
const CLUSTERING_SAMPLE: usize = 32;

/// More than the splits of any table whose files are not listed yet.
const SPLITS_MAX: i64 = 1 << 24;

pub static FILE_FIELDS: LazyLock<Fields> = LazyLock::new(|| {
    let fields = [
        ("file_path", DataType::Utf8),
        ("file_name", DataType::Utf8),
        ("file_size", DataType::Int64),
        ("file_block_start", DataType::Int64),
        ("file_block_length", DataType::Int64),
        ("file_modification_time", DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into()))),
    ];
    fields.into_iter().map(|(name, data_type)| ArrowField::new(name, data_type, true)).collect()
});

fn tables_of(plan: &LogicalPlan) -> Result<Vec<FilesTable>> {
    let mut tables = Vec::new();
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            let table = source_as_provider(&scan.source)?;
            tables.extend((table.as_ref() as &dyn std::any::Any).downcast_ref::<FilesTable>().cloned());
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(tables)
}

fn addresses(tables: &[FilesTable]) -> Vec<String> {
    let all = tables.iter().flat_map(|table| table.found.files.iter().map(|(file, _)| table.address(file)));
    all.collect::<std::collections::BTreeSet<_>>().into_iter().collect()
}

/// The addresses of the files that a plan reads, each once. A table with registered partitions has only its directory.
pub fn files_of(plan: &LogicalPlan) -> Result<Vec<String>> {
    let tables = tables_of(plan)?;
    let directories = tables.iter().filter_map(|table| Some(table.unlisted.as_ref()?.directory.clone()));
    Ok(addresses(&tables).into_iter().chain(directories).collect())
}

/// As [`files_of`], but as URIs, and with the files of all registered partitions.
pub async fn input_files(session: &dyn Session, plan: &LogicalPlan) -> Result<Vec<String>> {
    let mut tables = Vec::new();
    for table in tables_of(plan)? {
        tables.extend(table.listed(session, &[]).await?);
    }
    Ok(addresses(&tables).iter().map(|address| uri_path(address)).collect())
}

/// A path as Java's `URI` spells it, which leaves letters beyond ASCII alone.
fn uri_path(path: &str) -> String {
    let mut encoded = String::with_capacity(path.len());
    for c in path.chars() {
        if c.is_control() || c.is_whitespace() || "\"#%<>?[\\]^`{|}".contains(c) {
            encoded.extend(c.to_string().bytes().map(|byte| format!("%{byte:02X}")));
        } else {
            encoded.push(c);
        }
    }
    encoded
}

/// A file that a plan reads.
#[derive(Debug, Clone)]
pub struct FileColumns {
    /// As `_metadata.file_path` has it.
    pub path: String,
    /// The columns of the scan that the file has. `None` if each record says that for itself, or the file is not looked at.
    pub columns: Option<Vec<String>>,
}

/// Reads the header or footer of each file of a plan for which `is_wanted` holds.
pub async fn file_columns(
    files: &Files<'_>,
    plan: &LogicalPlan,
    is_wanted: &dyn Fn(&str) -> bool,
) -> Result<Vec<FileColumns>, Condition> {
    let mut all = Vec::new();
    for table in tables_of(plan).map_err(failed)? {
        let store = place::store(files.state, &table.found.store)?;
        let of_file = async |file: &ObjectMeta| {
            let path = table.file_path(file);
            let stored = match &table.content {
                _ if file.size == 0 || !is_wanted(&path) => None,
                Content::Parquet(options) => parquet::columns(files, &table.found, file, options).await?,
                Content::Text(Format::Typed(format, options)) => {
                    format.columns(Arc::clone(&store), file, options).await?
                }
                Content::Text(Format::Csv(reading)) => {
                    let first = csv::first_record(&store, file, reading).await.map_err(failed)?;
                    let names = table.table.file_schema().fields().iter().map(|field| field.name().clone());
                    let columns = first.map(|first| names.take(first.names.len()).collect());
                    return Ok(FileColumns { path, columns });
                }
                Content::Text(_) | Content::Connector(_) => None,
            };
            let columns = stored.map(|stored| stored.into_iter().map(|field| field.name).collect());
            Ok::<_, Condition>(FileColumns { path, columns })
        };
        for some in table.found.files.chunks(SCHEMAS_AT_ONCE) {
            all.extend(try_join_all(some.iter().map(|(file, _)| of_file(file))).await?);
        }
    }
    Ok(all)
}

/// The same scan with a column of its Parquet files read as another type; `None` for any other column.
pub(super) fn retyped_scan(scan: &TableScan, name: &str, data_type: &DataType) -> Result<Option<TableScan>> {
    let Ok(provider) = source_as_provider(&scan.source) else { return Ok(None) };
    let Some(files @ FilesTable { content: Content::Parquet(_), .. }) =
        (provider.as_ref() as &dyn std::any::Any).downcast_ref()
    else {
        return Ok(None);
    };
    let Some((at, _)) = files.table.file_schema().column_with_name(name) else { return Ok(None) };
    let (table, schema) = (views::retyped(&files.table, &[at], data_type), &scan.projected_schema);
    let fields = schema.iter().map(|(qualifier, field)| {
        (
            qualifier.cloned(),
            Arc::clone(if field.name() == name { &table.file_schema().fields()[at] } else { field }),
        )
    });
    Ok(Some(TableScan {
        projected_schema: Arc::new(DFSchema::new_with_metadata(fields.collect(), schema.metadata().clone())?),
        source: provider_as_source(Arc::new(FilesTable { table, ..files.clone() })),
        ..scan.clone()
    }))
}

/// With the values of the partition columns.
pub(super) type WithValues<T> = (T, Arc<Vec<ScalarValue>>);

#[derive(Debug, Clone)]
pub enum Content {
    Parquet(crate::typed::Options),
    Text(Format),
    /// Whole files that a connector decodes. It registers a [`crate::ReaderCodec`] for them.
    Connector(Arc<dyn FileSourceFactory>),
}

pub trait FileSourceFactory: std::fmt::Debug + Send + Sync {
    fn file_source(&self, table: TableSchema) -> Arc<dyn FileSource>;
}

impl<F: FileReader> FileSourceFactory for F {
    fn file_source(&self, table: TableSchema) -> Arc<dyn FileSource> {
        Arc::new(ReaderSource::new(self.clone(), table))
    }
}

impl Content {
    pub fn typed(format: Typed, options: crate::typed::Options) -> Self {
        Self::Text(Format::Typed(format, options))
    }
}

#[derive(Debug, Clone)]
pub struct FilesTable {
    found: Arc<Found>,
    content: Content,
    /// The columns of files, then those of directories, then the [`HIDDEN`] ones.
    pub(super) table: TableSchema,
    splits: Arc<FixedSplits>,
    index: Option<Arc<FileIndex>>,
    /// With these, `found` has no files: a scan lists those of the partitions that it reads.
    pub(super) unlisted: Option<Arc<CatalogPartitions>>,
}

impl FilesTable {
    pub fn new(
        found: Arc<Found>,
        content: Content,
        columns: SchemaRef,
        partitions: Vec<Field>,
        conf: &SqlConf,
    ) -> Self {
        let field = |column: &Field| {
            Arc::new(ArrowField::new(&column.name, arrow_type(&column.data_type), true)) as FieldRef
        };
        let file = Arc::new(ArrowField::new(FILE, DataType::Struct(FILE_FIELDS.clone()), true));
        let numbers = [PARTITION_COLUMN, SPLIT_COLUMN]
            .map(|name| Arc::new(ArrowField::new(name, DataType::Int64, false)));
        let partitions: Vec<FieldRef> = partitions.iter().map(field).chain([file]).chain(numbers).collect();
        let table = TableSchema::builder(columns).with_table_partition_cols(partitions).build();
        let splits = Arc::new(FixedSplits::new(Arc::clone(&found), content.clone(), conf));
        Self { found, content, table, splits, index: None, unlisted: None }
    }

    pub fn with_index(self, index: FileIndex) -> Self {
        Self { index: Some(Arc::new(index)), ..self }
    }

    /// `None` unless a condition on this column lets a scan skip files unopened.
    pub fn prunable_by(&self, column: &str) -> Option<PrunableFiles> {
        let files = &self.found.files;
        let is_clustered = |index: &Arc<FileIndex>| {
            let sample = files.iter().step_by(files.len().div_ceil(CLUSTERING_SAMPLE).max(1));
            let sample = Vec::from_iter(sample.map(|(file, _)| &file.location));
            index.is_clustered_by(column, self.table.file_schema(), &sample)
        };
        let is_partition = self.directories().iter().any(|field| field.name() == column);
        if !is_partition && !self.index.as_ref().is_some_and(is_clustered) {
            return None;
        }

        Some(match self.unlisted {
            Some(_) => PrunableFiles::Unlisted,
            None => PrunableFiles::Listed {
                count: files.len(),
                bytes: files.iter().map(|(file, _)| file.size).sum(),
            },
        })
    }

    fn directories(&self) -> &[FieldRef] {
        let columns = self.table.table_partition_cols();
        &columns[..columns.len() - HIDDEN]
    }

    fn address(&self, file: &ObjectMeta) -> String {
        shown(self.found.store.as_ref(), file.location.as_ref())
    }

    /// `_metadata.file_path`
    fn file_path(&self, file: &ObjectMeta) -> String {
        shown(self.found.store.as_ref(), &uri_path(file.location.as_ref())).replacen("file:///", "file:/", 1)
    }

    /// The value of [`FILE`].
    fn described(&self, file: &ObjectMeta) -> Result<ScalarValue> {
        let size = ScalarValue::from(file.size as i64);
        let values = [
            self.file_path(file).into(),
            uri_path(file.location.filename().unwrap_or_default()).into(),
            size.clone(),
            0i64.into(),
            size,
            ScalarValue::TimestampMicrosecond(
                Some(file.last_modified.timestamp_millis() * 1000),
                Some("UTC".into()),
            ),
        ];
        let values = values.iter().map(ScalarValue::to_array).collect::<Result<_>>()?;
        Ok(ScalarValue::Struct(Arc::new(StructArray::try_new(FILE_FIELDS.clone(), values, None)?)))
    }

    /// Only the columns that a query reads can make a record malformed, so this one alone would find none.
    fn refuse_only_corrupt_records(&self, projection: Option<&Vec<usize>>) -> Result<()> {
        let Content::Text(format) = &self.content else { return Ok(()) };
        let fields = self.table.file_schema().fields().iter().enumerate();
        let mut read = fields.filter(|(at, _)| projection.is_none_or(|columns| columns.contains(at)));
        let (Some((_, only)), None) = (read.next(), read.next()) else { return Ok(()) };
        if format.corrupt_column() != Some(only.name().as_str()) {
            return Ok(());
        }

        let message = format!(
            "a query of CSV, JSON or XML files cannot read only the column {}. Select another column too, or cache() \
             the DataFrame first. If it has no other, its records may span lines: read them with multiLine=true",
            only.name()
        );
        Err(raised(Condition::new("UNSUPPORTED_FEATURE.QUERY_ONLY_CORRUPT_RECORD_COLUMN", "0A000", message)))
    }

    /// Whether the directories alone decide a filter.
    fn is_decided(&self, filter: &Expr) -> bool {
        let partitions = self.directories();
        let columns = filter.column_refs();
        let is_of_elsewhere = |expr: &Expr| {
            let other = matches!(
                expr,
                Expr::ScalarSubquery(_)
                    | Expr::InSubquery(_)
                    | Expr::Exists(_)
                    | Expr::SetComparison(_)
                    | Expr::OuterReferenceColumn(..)
                    | Expr::ScalarVariable(..)
            );
            Ok(other)
        };
        !columns.is_empty()
            && columns.iter().all(|column| partitions.iter().any(|field| *field.name() == column.name))
            && !filter.is_volatile()
            && !filter.exists(is_of_elsewhere).unwrap_or(true)
    }

    /// The indexes of the files that may have rows for these filters.
    pub fn files(&self, session: &dyn Session, filters: &[Expr]) -> Result<Vec<usize>> {
        let all = &self.found.files;
        let mut files = self.of_partitions(session, filters, all)?;
        if let Some(index) = &self.index {
            index.prune(session, self.table.file_schema(), filters, &mut files, |at| &all[*at].0.location);
        }
        Ok(files)
    }

    /// The files with these indexes; `is_described`: with values for the [`HIDDEN`] columns.
    fn file_list(&self, indexes: Vec<usize>, is_described: bool) -> FileList {
        let table = self.clone();
        FileList::new(indexes.len(), move |at| {
            let (file, values) = &table.found.files[indexes[at]];
            let mut values = values.as_ref().clone();
            if is_described {
                values.extend([table.described(file)?, 0i64.into(), 0i64.into()]);
            }
            Ok(PartitionedFile::new_from_meta(file.clone()).with_partition_values(values))
        })
    }

    /// A table for each store and format of the partitions in which the filters hold.
    async fn listed(&self, session: &dyn Session, filters: &[Expr]) -> Result<Vec<Self>> {
        let Some(unlisted) = &self.unlisted else { return Ok(vec![self.clone()]) };
        let all = unlisted.candidates(filters).await?;
        let wanted = self.of_partitions(session, filters, &all)?.into_iter().map(|at| &all[at]).collect();

        let mut tables: Vec<Self> = Vec::new();
        for (found, content) in unlisted.list(session, wanted, &self.content).await? {
            let splits = FixedSplits::new(Arc::clone(&found), content.clone(), unlisted.conf());
            let splits = Arc::new(splits.behind(tables.last().map(|last| last.splits.as_ref())));
            tables.push(Self { found, content, splits, unlisted: None, ..self.clone() });
        }
        Ok(tables)
    }

    /// What a filter demands of the directories: `(day = 1 AND x > 1) OR (day = 2 AND x > 2)` needs `day = 1 OR day = 2`.
    fn partition_condition(&self, filter: &Expr) -> Option<Expr> {
        if self.is_decided(filter) {
            return Some(filter.clone());
        }
        let Expr::BinaryExpr(BinaryExpr { left, op, right }) = filter else { return None };
        match op {
            Operator::And => {
                conjunction([left, right].into_iter().filter_map(|part| self.partition_condition(part)))
            }
            Operator::Or => Some(self.partition_condition(left)?.or(self.partition_condition(right)?)),
            _ => None,
        }
    }

    /// The indexes of the files or partitions for whose values these filters may hold.
    fn of_partitions<T>(
        &self,
        session: &dyn Session,
        filters: &[Expr],
        files: &[WithValues<T>],
    ) -> Result<Vec<usize>> {
        let decided = conjunction(filters.iter().filter(|filter| self.is_decided(filter)).cloned());
        let all = conjunction(filters.iter().filter_map(|filter| self.partition_condition(filter)));
        if all != decided {
            // A part of a filter may fail for values that its other parts would have kept from it.
            if let Ok(kept) = self.with_values_that_hold(session, all, files) {
                return Ok(kept);
            }
        }
        self.with_values_that_hold(session, decided, files)
    }

    fn with_values_that_hold<T>(
        &self,
        session: &dyn Session,
        filter: Option<Expr>,
        files: &[WithValues<T>],
    ) -> Result<Vec<usize>> {
        let Some(filter) = filter else { return Ok(Vec::from_iter(0..files.len())) };
        let schema = Schema::new(self.directories().to_vec());
        let known = DFSchema::try_from(schema.clone())?;
        // Names are qualified by whoever asks.
        let filter = filter.transform_up(|expr| {
            Ok(match expr {
                Expr::Column(column) => Transformed::yes(Expr::Column(Column::new_unqualified(column.name))),
                other => Transformed::no(other),
            })
        })?;
        let filter = firesteel_expressions::physical_expr(session, filter.data, &known)?;
        let (schema, mut kept) = (Arc::new(schema), Vec::new());
        let mut last: Option<(&Arc<Vec<ScalarValue>>, bool)> = None;
        for (index, entry) in files.iter().enumerate() {
            let holds = match last {
                Some((values, holds)) if Arc::ptr_eq(values, &entry.1) => holds,
                _ => {
                    let columns =
                        entry.1.iter().map(|value| value.to_array_of_size(1)).collect::<Result<_>>()?;
                    let options = RecordBatchOptions::new().with_row_count(Some(1));
                    let batch = RecordBatch::try_new_with_options(Arc::clone(&schema), columns, &options)?;
                    let answer = filter.evaluate(&batch)?.into_array(1)?;
                    let answer = answer.as_boolean();
                    answer.is_valid(0) && answer.value(0)
                }
            };
            last = Some((&entry.1, holds));
            if holds {
                kept.push(index);
            }
        }
        Ok(kept)
    }
}

#[async_trait]
#[outline_futures]
impl TableProvider for FilesTable {
    fn schema(&self) -> SchemaRef {
        Arc::clone(self.table.table_schema())
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn statistics(&self) -> Option<Statistics> {
        let bytes = self.found.files.iter().map(|(file, _)| file.size as usize + OPENING_BYTES).sum();
        let mut statistics = Statistics::new_unknown(&self.schema());
        if self.unlisted.is_some() {
            statistics.column_statistics.last_mut()?.max_value =
                Precision::Inexact((SPLITS_MAX << ROW_BITS).into());
            return Some(statistics);
        }

        for (column, last) in
            statistics.column_statistics.iter_mut().rev().zip(self.splits.largest().into_iter().rev())
        {
            column.max_value = Precision::Inexact(last.into());
        }
        Some(statistics.with_total_byte_size(Precision::Inexact(bytes)))
    }

    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> Result<Vec<TableProviderFilterPushDown>> {
        // A comparison may keep another filter from rows that it would fail for. Then both stay together in the plan.
        let may_fail = |part: &Expr| Ok(matches!(part, Expr::ScalarFunction(_) | Expr::Cast(_)));
        let guards = filters.iter().any(|filter| filter.exists(may_fail).unwrap_or(true));
        let has_invalid_bytes = |part: &Expr| {
            Ok(part.as_literal().and_then(|value| value.try_as_str()?).is_some_and(invalid_utf8::is_escaped))
        };
        let support = |filter: &&Expr| match (self.is_decided(filter), &self.content) {
            (true, _) => TableProviderFilterPushDown::Exact,
            // Statistics order such a string by its bytes, and queries by their escapes.
            _ if filter.exists(has_invalid_bytes).unwrap_or(true) => TableProviderFilterPushDown::Unsupported,
            (false, Content::Parquet(_))
                if !guards && views::compares_text(filter, self.table.file_schema()) =>
            {
                TableProviderFilterPushDown::Exact
            }
            (false, Content::Parquet(_)) => TableProviderFilterPushDown::Inexact,
            (false, _) if self.partition_condition(filter).is_some() => TableProviderFilterPushDown::Inexact,
            (false, Content::Text(_) | Content::Connector(_)) => TableProviderFilterPushDown::Unsupported,
        };
        Ok(filters.iter().map(support).collect())
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        self.refuse_only_corrupt_records(projection)?;
        if self.unlisted.is_some() {
            let mut scans = Vec::new();
            for table in self.listed(session, filters).await? {
                scans.push(table.scan(session, projection, filters, limit).await?);
            }
            if !scans.is_empty() {
                return UnionExec::try_new(scans);
            }
        }

        let mut files = self.files(session, filters)?;
        if let Some(index) = &self.index {
            let (read, skipped) = (files.len() as u64, (self.found.files.len() - files.len()) as u64);
            file_counts::scanned(session, ScannedFiles { table: &index.table, read, skipped });
        }
        // There is nothing in them, and no footer either.
        files.retain(|at| self.found.files[*at].0.size > 0);
        if files.is_empty() {
            return Ok(Arc::new(EmptyExec::new(project_schema(self.table.table_schema(), projection)?)));
        }
        // The description of each file travels only where it is read.
        let last = self.schema().fields().len() - 1;
        let reads = |at: usize| projection.is_none_or(|columns| columns.contains(&at));
        let (has_partitions, has_splits) = (reads(last - 1), reads(last - 1) || reads(last));
        let is_described = has_splits || reads(last - 2);
        // As DataFusion sorts a scan's files. It would only sort the bundles.
        files.sort_by_key(|at| &self.found.files[*at].0.location);
        let files = self.file_list(files, is_described);
        let table = if is_described {
            self.table.clone()
        } else {
            TableSchema::builder(Arc::clone(self.table.file_schema()))
                .with_table_partition_cols(self.directories().to_vec())
                .build()
        };
        let fixed = |scan: Arc<dyn ExecutionPlan>| match has_splits {
            true => self.splits.apply(&scan, has_partitions, session.config().target_partitions()),
            false => Ok(scan),
        };
        let store = self.found.store.clone();
        let source = match &self.content {
            Content::Parquet(options) => {
                let scan = parquet::Scan { table: &table, store, options };
                let of_text =
                    filters.iter().filter(|filter| views::compares_text(filter, table.file_schema()));
                let Some(filter) = conjunction(of_text.cloned()) else {
                    return fixed(scan.plan(session, files, projection, limit).await?);
                };
                let wanted = projection.cloned().unwrap_or_else(|| (0..=last).collect());
                let (table, read) = views::widened(&table, &wanted, &filter);
                let rows =
                    parquet::Scan { table: &table, ..scan }.plan(session, files, Some(&read), None).await?;
                return views::filtered(session, fixed(rows)?, filter, wanted.len());
            }
            Content::Text(format) => format.file_source(table),
            Content::Connector(reader) => reader.file_source(table),
        };

        let partitions = session.config_options().execution.target_partitions;
        let files = FileScanConfigBuilder::new(store, source)
            .with_file_groups(FileGroup::new(files.entries()?).split_files(partitions))
            .with_projection_indices(projection.cloned())?
            .with_limit(limit)
            .build();
        fixed(DataSourceExec::from_data_source(files))
    }
}
