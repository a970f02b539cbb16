//! Looks at a file's footer, and decides who reads it.

use super::filters::{Filter, RowTest};
use super::prune::{Input, Pruner, with_types_of};
use super::read::{FileColumn, Reader};
use crate::decode::Column;
use arrow::array::RecordBatch;
use arrow::datatypes::Schema;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::common::{ScalarValue, internal_datafusion_err};
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{
    FileSource, ParquetFileMetrics, ParquetFileReaderFactory, ParquetSource,
};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::{Column as ColumnExpr, lit};
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_optimizer::pruning::FilePruner;
use datafusion::physical_plan::metrics::Count;
use datafusion_datasource::morsel::{Morsel, MorselPlan, MorselPlanner, Morselizer};
use futures::stream::BoxStream;
use parquet::arrow::arrow_reader::{ArrowReaderMetadata, ArrowReaderOptions};
use parquet::arrow::parquet_column;
use parquet::file::metadata::PageIndexPolicy;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

/// What the files of a partition have in common.
pub struct Scan {
    pub source: ParquetSource,
    pub readers: Arc<dyn ParquetFileReaderFactory>,
    pub library: Box<dyn Morselizer>,
    pub tests: Vec<Arc<dyn RowTest>>,
    pub batch_rows: usize,
    pub partition: usize,
}

impl Scan {
    /// `None`: the library reads it.
    async fn open(&self, file: &PartitionedFile) -> Result<Option<Reader>> {
        let table = self.source.table_schema().file_schema();
        let constant = |expr| with_partition_values(expr, table.fields().len(), &file.partition_values);
        let predicate = self.source.filter().map(constant).transpose()?;
        let pruner = predicate.clone().and_then(|all| FilePruner::try_new(all, table, file, Count::new()));
        if file.arrow_schema.is_some()
            || pruner.map(|mut pruner| pruner.should_prune()).transpose()? == Some(true)
        {
            return Ok(None);
        }
        let projection = self.source.projection().ok_or_else(|| internal_datafusion_err!("no projection"))?;
        let output = Arc::new(projection.project_schema(self.source.table_schema().table_schema())?);
        let projection = projection.clone().try_map_exprs(constant)?;
        let mut wanted = BTreeSet::from_iter(projection.column_indices());
        wanted.extend(predicate.iter().flat_map(collect_columns).map(|column| column.index()));

        let (hint, all_metrics) = (file.metadata_size_hint, self.source.metrics());
        let hint = hint.or(self.source.table_parquet_options().global.metadata_size_hint);
        let input =
            || Ok(self.readers.create_reader(self.partition, file.clone(), hint, all_metrics)? as Input);
        let (mut bytes, options) =
            (input()?, ArrowReaderOptions::new().with_page_index_policy(PageIndexPolicy::Skip));
        let footer = ArrowReaderMetadata::load_async(&mut bytes, options).await?;
        let schema = with_types_of(table, footer.schema());
        let columns = wanted.into_iter().map(|column| file_column(&footer, &schema, table, column));
        let Some(columns) = columns.collect::<Option<Vec<_>>>() else { return Ok(None) };

        let metrics =
            ParquetFileMetrics::new(self.partition, file.object_meta.location.as_ref(), all_metrics);
        let mut pruner = Pruner::new(predicate.clone(), &self.source, &footer);
        let Some(groups) = pruner.groups(file, &mut bytes, input, &metrics).await? else { return Ok(None) };
        let known = |test: &&Arc<dyn RowTest>| {
            test.columns().iter().all(|at| columns.iter().any(|c| c.of_table == *at))
        };
        let mut filters = Filter::of_predicate(predicate.as_ref(), table)?;
        filters.extend(self.tests.iter().filter(known).map(|test| Filter::of_test(Arc::clone(test), table)));
        let metadata = Arc::clone(footer.metadata());
        let rows = (projection, output, self.batch_rows);
        Reader::new((bytes, metadata, groups), columns, filters, pruner, rows, metrics).map(Some)
    }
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

pub struct Opener(pub Arc<Scan>);

impl Morselizer for Opener {
    fn plan_file(&self, file: PartitionedFile) -> Result<Box<dyn MorselPlanner>> {
        Ok(Box::new(Unopened(Arc::clone(&self.0), file)))
    }
}

struct Unopened(Arc<Scan>, PartitionedFile);

impl MorselPlanner for Unopened {
    fn plan(self: Box<Self>) -> Result<Option<MorselPlan>> {
        let Self(scan, file) = *self;
        Ok(Some(MorselPlan::new().with_pending_planner(async move {
            match scan.open(&file).await? {
                Some(reader) => Ok(Box::new(Opened(reader.into_stream())) as _),
                None => scan.library.plan_file(file),
            }
        })))
    }
}

struct Opened(BoxStream<'static, Result<RecordBatch>>);

impl MorselPlanner for Opened {
    fn plan(self: Box<Self>) -> Result<Option<MorselPlan>> {
        Ok(Some(MorselPlan::new().with_morsels(vec![self])))
    }
}

impl Morsel for Opened {
    fn into_stream(self: Box<Self>) -> BoxStream<'static, Result<RecordBatch>> {
        self.0
    }
}

macro_rules! named {
    ($($name:ident)*) => {$(
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(stringify!($name))
            }
        }
    )*};
}

named!(Opener Unopened Opened);
