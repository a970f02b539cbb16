//! Rows that the driver has read while it planned their query. They travel with the plan.

use crate::estimate::Values;
use crate::statistics::Rows;
use async_trait::async_trait;
use datafusion::arrow::array::{Array, ArrayRef, RecordBatch};
use datafusion::arrow::compute::{partition, sort};
use datafusion::arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::stats::Precision;
use datafusion::common::{ColumnStatistics, ScalarValue};
use datafusion::datasource::MemTable;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_plan::ExecutionPlan;
use firesteel_macros::outline_futures;
use std::sync::Arc;

#[derive(Debug)]
pub struct CollectedRows {
    pub rows: RecordBatch,
    table: MemTable,
    columns: Vec<Values>,
}

impl CollectedRows {
    pub fn new(rows: RecordBatch) -> Result<Self> {
        let count = rows.num_rows().max(1) as f64;
        let columns = rows.columns().iter().map(|column| counted(column).unwrap_or(Values::unknown(count)));
        let table = MemTable::try_new(rows.schema(), vec![vec![rows.clone()]])?;
        Ok(Self { columns: columns.collect(), table, rows })
    }

    pub fn estimate(&self, projection: Option<&[usize]>) -> Rows {
        let columns = match projection {
            Some(projection) => projection.iter().filter_map(|at| self.columns.get(*at)).copied().collect(),
            None => self.columns.clone(),
        };
        let rows = self.rows.num_rows().max(1) as f64;
        Rows { read: rows, kept: rows, columns, is_guess: false, without_nulls: Vec::new() }
    }
}

/// `None` for a column without values, or without an order.
fn counted(column: &ArrayRef) -> Option<Values> {
    let nulls = column.logical_null_count();
    if column.data_type().is_nested() || nulls == column.len() {
        return None;
    }
    let sorted = sort(column, None).ok()?.slice(nulls, column.len() - nulls);
    let distinct = partition(std::slice::from_ref(&sorted)).ok()?.len();

    let known = ColumnStatistics::new_unknown()
        .with_null_count(Precision::Exact(nulls))
        .with_distinct_count(Precision::Exact(distinct))
        .with_min_value(Precision::Exact(ScalarValue::try_from_array(&sorted, 0).ok()?))
        .with_max_value(Precision::Exact(ScalarValue::try_from_array(&sorted, sorted.len() - 1).ok()?));
    let values = Values::of(&known, column.data_type(), column.len() as f64);
    Some(Values { is_unique: distinct == column.len(), ..values })
}

#[async_trait]
#[outline_futures]
impl TableProvider for CollectedRows {
    fn schema(&self) -> SchemaRef {
        self.rows.schema()
    }

    fn table_type(&self) -> TableType {
        TableType::Temporary
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        self.table.scan(session, projection, filters, limit).await
    }
}
