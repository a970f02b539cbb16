//! A file's row groups, window after window: the filters first, then the columns of the rows that are left.

use super::filters::{Filter, over};
use super::prune::{Input, Pruner};
use crate::decode::{Column, Selection};
use arrow::array::{BooleanBufferBuilder, Int64Array, RecordBatch, RecordBatchOptions};
use arrow::buffer::BooleanBuffer;
use arrow::compute::BatchCoalescer;
use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use datafusion::common::internal_datafusion_err;
use datafusion::datasource::physical_plan::ParquetFileMetrics;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::Column as ColumnExpr;
use datafusion::physical_expr::projection::ProjectionExprs;
use firesteel_operators::batches::{SlicedProjection, has_variable_width};
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use parquet::arrow::arrow_reader::RowSelection;
use parquet::file::metadata::ParquetMetaData;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

pub struct FileColumn {
    pub of_table: usize,
    /// Among the file's columns.
    pub leaf: usize,
    pub field: FieldRef,
}

/// What depends on a row's position in the file.
pub struct Positions {
    /// The table's column that has it.
    pub column: Option<usize>,
    /// A bit for each row, if some are deleted.
    pub live: Option<BooleanBuffer>,
}

impl Positions {
    pub fn keep_only(&mut self, selection: &RowSelection) {
        let mut live = BooleanBufferBuilder::new(0);
        selection.iter().for_each(|run| live.append_n(run.row_count, !run.skip));
        self.live = Some(live.finish());
    }
}

/// The row group that is being read.
#[derive(Default)]
struct Group {
    index: usize,
    /// In the file.
    first_row: usize,
    rows: usize,
    position: usize,
    /// Those that have been fetched, by the table's numbers.
    chunks: BTreeMap<usize, Column>,
    has_no_rows_yet: bool,
}

pub struct Reader {
    input: Input,
    metadata: Arc<ParquetMetaData>,
    groups: VecDeque<usize>,
    group: Group,
    columns: BTreeMap<usize, FileColumn>,
    positions: Positions,
    filters: Vec<Filter>,
    pruner: Pruner,
    selection: Selection,
    /// The table's columns that the projection looks at, in the order of `narrow`.
    projected: Vec<usize>,
    narrow: SchemaRef,
    projection: Vec<PhysicalExprRef>,
    output: SchemaRef,
    batch_rows: usize,
    batches: BatchCoalescer,
    /// Where the projection computes values that may be large.
    slices: Option<SlicedProjection>,
    has_found_rows: bool,
    metrics: ParquetFileMetrics,
}

impl Reader {
    pub fn new(
        (input, metadata, groups): (Input, Arc<ParquetMetaData>, VecDeque<usize>),
        columns: Vec<FileColumn>,
        positions: Positions,
        filters: Vec<Filter>,
        pruner: Pruner,
        (projection, output, batch_rows): (ProjectionExprs, SchemaRef, usize),
        metrics: ParquetFileMetrics,
    ) -> Result<Self> {
        let columns: BTreeMap<_, _> = columns.into_iter().map(|column| (column.of_table, column)).collect();
        let projected = projection.column_indices();
        let field = |column: &usize| match positions.column == Some(*column) {
            true => Arc::new(Field::new(super::ROW_INDEX, DataType::Int64, true)),
            false => Arc::clone(&columns[column].field),
        };
        let fields = Vec::from_iter(projected.iter().map(field));
        let narrow = Arc::new(Schema::new(fields));
        let mut results = projection.expr_iter().zip(output.fields());
        let computes_large =
            results.any(|(expr, field)| !expr.is::<ColumnExpr>() && has_variable_width(field.data_type()));

        Ok(Self {
            slices: computes_large.then(SlicedProjection::default),
            projection: projection.expr_iter().map(|expr| over(expr, &projected)).collect::<Result<_>>()?,
            batches: BatchCoalescer::new(Arc::clone(&narrow), batch_rows)
                .with_biggest_coalesce_batch_size(Some(batch_rows / 8)),
            has_found_rows: false,
            group: Group::default(),
            selection: Selection::default(),
            input,
            metadata,
            groups,
            columns,
            positions,
            filters,
            pruner,
            projected,
            narrow,
            output,
            batch_rows,
            metrics,
        })
    }

    pub fn into_stream(self) -> BoxStream<'static, Result<RecordBatch>> {
        let next = |mut reader: Box<Self>| async { Ok(reader.next().await?.map(|batch| (batch, reader))) };
        stream::try_unfold(Box::new(self), next).boxed()
    }

    async fn next(&mut self) -> Result<Option<RecordBatch>> {
        loop {
            let project = |batch: &RecordBatch| project(&self.projection, &self.output, batch);
            if let Some(slices) = &mut self.slices
                && let Some(batch) = slices.next(project)?
            {
                return Ok(Some(batch));
            }
            if let Some(batch) = self.batches.next_completed_batch() {
                let Some(slices) = &mut self.slices else { return project(&batch).map(Some) };
                slices.push(batch);
                continue;
            }
            if self.group.position < self.group.rows {
                self.read_window().await?;
                // A scan that finds nothing must still notice when its query is cancelled.
                tokio::task::coop::consume_budget().await;
            } else if !self.begin_group().await? {
                return Ok(None);
            }
        }
    }

    async fn begin_group(&mut self) -> Result<bool> {
        let had_no_rows = std::mem::take(&mut self.group).has_no_rows_yet;
        self.pruner.again(&mut self.groups, &self.metrics);
        let Some(index) = self.groups.pop_front() else { return Ok(false) };
        let rows = usize::try_from(self.metadata.row_group(index).num_rows()).unwrap_or(0);
        let first_row = self.metadata.row_groups()[..index]
            .iter()
            .map(|group| group.num_rows().unsigned_abs() as usize)
            .sum();
        self.group = Group { index, rows, first_row, has_no_rows_yet: true, ..Group::default() };
        self.filters.iter_mut().for_each(Filter::begin_group);
        // One request for all is best where rows are found; where the last row group had none, columns are fetched when they are needed.
        if !had_no_rows && rows > 0 {
            self.fetch(self.columns.keys().copied().collect()).await?;
        }
        Ok(true)
    }

    async fn fetch(&mut self, mut wanted: Vec<usize>) -> Result<()> {
        wanted.retain(|column| !self.group.chunks.contains_key(column));
        if wanted.is_empty() {
            return Ok(());
        }
        let group = self.metadata.row_group(self.group.index);
        let chunks = wanted.iter().map(|column| group.column(self.columns[column].leaf));
        let ranges = chunks.map(|chunk| chunk.byte_range()).map(|(start, length)| start..start + length);
        let fetched = self.input.get_byte_ranges(ranges.collect()).await?;
        for (column, bytes) in wanted.into_iter().zip(fetched) {
            let FileColumn { leaf, field, .. } = &self.columns[&column];
            self.group.chunks.insert(column, Column::new(bytes, group.column(*leaf), field.data_type())?);
        }
        Ok(())
    }

    async fn load(&mut self, columns: &[usize]) -> Result<()> {
        if !columns.iter().all(|column| self.group.chunks.contains_key(column)) {
            self.fetch(columns.to_vec()).await?;
        }
        for column in columns {
            let chunk = self.group.chunks.get_mut(column);
            chunk
                .ok_or_else(|| internal_datafusion_err!("a store has left out a column"))?
                .load(&self.selection)?;
        }
        Ok(())
    }

    async fn read_window(&mut self) -> Result<()> {
        let Group { position, rows, index, first_row, .. } = self.group;
        let window = position..rows.min(position + self.batch_rows);
        self.group.position = window.end;
        self.selection.reset(window.clone());
        if let Some(live) = &self.positions.live {
            self.selection.keep(&live.slice(first_row + position, window.len()));
        }
        self.filters.iter_mut().try_for_each(Filter::refresh)?;
        let group = self.metadata.row_group(index);
        let bytes =
            |column: usize| group.column(self.columns[&column].leaf).uncompressed_size() as f64 / rows as f64;
        self.filters.sort_by(|one, other| one.rank(bytes).total_cmp(&other.rank(bytes)));
        for at in 0..self.filters.len() {
            let columns = self.filters[at].columns().to_vec();
            if !columns.is_empty() && !self.selection.is_empty() {
                self.load(&columns).await?;
                let columns: Vec<&Column> = columns.iter().map(|column| &self.group.chunks[column]).collect();
                let windows_left = (rows - position).div_ceil(self.batch_rows);
                self.filters[at].apply(&columns, &mut self.selection, windows_left)?;
            }
        }
        let left = self.selection.len();
        self.metrics.pushdown_rows_matched.add(left);
        self.metrics.pushdown_rows_pruned.add(window.len() - left);
        if left > 0 {
            self.group.has_no_rows_yet = false;
            let stored = Vec::from_iter(
                self.projected.iter().copied().filter(|column| self.positions.column != Some(*column)),
            );
            self.load(&stored).await?;
            let arrays = self.projected.iter().map(|column| match self.group.chunks.get(column) {
                Some(chunk) => chunk.array(&self.selection),
                None => Ok(Arc::new(Int64Array::from_iter_values(
                    self.selection.positions().map(|row| (first_row + row) as i64),
                )) as _),
            });
            let batch = RecordBatch::try_new(Arc::clone(&self.narrow), arrays.collect::<Result<_, _>>()?)?;
            self.batches.push_batch(batch)?;
        }
        // A limit above may want no more than these few, and a top-k gets its threshold from the first.
        if window.end == rows || left > 0 && !std::mem::replace(&mut self.has_found_rows, true) {
            self.batches.finish_buffered_batch()?;
        }
        Ok(())
    }
}

fn project(projection: &[PhysicalExprRef], output: &SchemaRef, batch: &RecordBatch) -> Result<RecordBatch> {
    let columns = projection.iter().map(|expr| expr.evaluate(batch)?.into_array(batch.num_rows()));
    let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
    Ok(RecordBatch::try_new_with_options(Arc::clone(output), columns.collect::<Result<_>>()?, &options)?)
}
