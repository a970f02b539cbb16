//! The positions that rows have in their sources: files, ranges, local rows and caches.

use super::{Positioned, State, Tracer};
use crate::faults::Result;
use crate::rows::Key;
use crate::scope::new_id;
use crate::size::leaf_parallelism;
use arrow::array::{Int64Array, RecordBatch};
use arrow::datatypes::{DataType as Arrow, Field, Schema};
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::TreeNode;
use datafusion::datasource::{MemTable, TableProvider, provider_as_source, source_as_provider};
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder, TableScan};
use firesteel_operators::{PARTITION_COLUMN, ROW_BITS, Range, SPLIT_COLUMN};
use firesteel_sources::split_table::SplitTable;
use std::any::Any;
use std::sync::Arc;

/// How the name of a cache's last column begins if that has positions. Whether they are dense, and the number of partitions if it is known, follow.
const STORED: &str = "stored_position_";

/// Where only the order counts, an upper bound does for the number of splits.
const SPLITS_MAX: u64 = 1 << 20;

impl Tracer<'_> {
    /// `None` for a table whose rows have none. The projection above the scan gives the key a name of its own.
    pub(super) fn scan(&self, scan: &TableScan) -> Result<Option<Positioned>> {
        let Ok(table) = source_as_provider(&scan.source) else { return Ok(None) };
        let any = table.as_ref() as &dyn Any;
        let other = |table: Arc<dyn TableProvider>| {
            LogicalPlanBuilder::scan(scan.table_name.clone(), provider_as_source(table), None)?.build()
        };
        let hidden = if self.is_exact { PARTITION_COLUMN } else { SPLIT_COLUMN };
        let (plan, column, partitions, state) = if let Some(range) = any.downcast_ref::<Range>() {
            let (range, partitions) = range.with_partitions();
            (other(Arc::new(range))?, PARTITION_COLUMN, partitions, State::Uncounted)
        } else if let Some(memory) = any.downcast_ref::<MemTable>() {
            let slices = leaf_parallelism(self.conf).unwrap_or(1).into();
            let Some((table, partitions)) = with_positions(memory, slices)? else { return Ok(None) };
            (other(Arc::new(table))?, PARTITION_COLUMN, partitions, State::Dense)
        } else if let Some(splits) = any.downcast_ref::<SplitTable>() {
            let partitions = match splits.split_count {
                Some(count) => count.max(1) as u64,
                None if self.is_exact => return Ok(None),
                None => SPLITS_MAX,
            };
            (other(Arc::new(splits.with_split_column()))?, SPLIT_COLUMN, partitions, State::Uncounted)
        } else if let Some(partitions) = partitions_of(table.as_ref(), hidden) {
            (LogicalPlan::TableScan(scan.clone()), hidden, partitions, State::Uncounted)
        } else if let Some((column, partitions, state)) = stored(scan) {
            let keys = vec![Key::ascending(column.to_owned())];
            return Ok(Some(Positioned {
                plan: LogicalPlan::TableScan(scan.clone()),
                keys,
                partitions,
                state,
            }));
        } else {
            return Ok(None);
        };
        Ok(Some(Positioned::at(plan, column.to_owned(), partitions, state)))
    }
}

/// The name under which a cache keeps a position.
pub(crate) fn stored_name(partitions: Option<u64>, state: State) -> String {
    let partitions = partitions.map(|count| count.to_string()).unwrap_or_default();
    new_id(&format!("{STORED}{}{partitions}", if state == State::Sparse { "s" } else { "d" }))
}

pub(crate) fn reads_stored_positions(plan: &LogicalPlan) -> Result<bool> {
    Ok(plan.exists(|node| Ok(matches!(node, LogicalPlan::TableScan(scan) if stored(scan).is_some())))?)
}

fn stored(scan: &TableScan) -> Option<(&str, Option<u64>, State)> {
    let name = scan.projected_schema.fields().last()?.name();
    let (state, partitions) = name.strip_prefix(STORED)?.split_once('#')?.0.split_at_checked(1)?;
    Some((name, partitions.parse().ok(), if state == "d" { State::Dense } else { State::Sparse }))
}

fn partitions_of(table: &dyn TableProvider, column: &str) -> Option<u64> {
    let at = table.schema().fields().iter().rposition(|field| field.name() == column)?;
    match table.statistics()?.column_statistics.get(at)?.max_value.get_value()? {
        ScalarValue::Int64(Some(last)) => Some((*last >> ROW_BITS) as u64 + 1),
        _ => None,
    }
}

/// Rows that came with the query, in up to so many equal slices, and how many these are.
fn with_positions(table: &MemTable, slices: u64) -> Result<Option<(MemTable, u64)>> {
    let [batches] = &table.batches[..] else { return Ok(None) };
    let Ok(batches) = batches.try_read() else { return Ok(None) };
    let [batch] = &batches[..] else { return Ok(None) };
    let mut batch = batch.clone();
    if let Ok(at) = batch.schema().index_of(PARTITION_COLUMN) {
        batch.remove_column(at);
    }
    let (schema, mut columns, rows) = batch.into_parts();
    let index = Arc::new(Field::new(PARTITION_COLUMN, Arrow::Int64, false));
    let schema = Arc::new(Schema::new(schema.fields().iter().cloned().chain([index]).collect::<Vec<_>>()));
    let (rows, slices) = (rows as i64, slices.min(rows as u64).max(1) as i64);
    let slice = |at: i64| {
        (0..(at + 1) * rows / slices - at * rows / slices).map(move |index| (at << ROW_BITS) + index)
    };
    columns.push(Arc::new(Int64Array::from((0..slices).flat_map(slice).collect::<Vec<_>>())));
    let batch = RecordBatch::try_new(Arc::clone(&schema), columns)
        .map_err(datafusion::error::DataFusionError::from)?;
    Ok(Some((MemTable::try_new(schema, vec![vec![batch]])?, slices as u64)))
}
