//! Gives positions to the rows of Kafka and of databases: a split is a partition, and its rows have an order.

use crate::scan::{SplitScanExec, with_split_column};
use arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::{Statistics, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, TableProviderFilterPushDown, TableType};
use datafusion::physical_plan::ExecutionPlan;
use firesteel_macros::outline_futures;
use std::sync::Arc;

/// Wraps a table whose scan is a [`SplitScanExec`].
#[derive(Debug, Clone)]
pub struct SplitTable {
    pub table: Arc<dyn TableProvider>,
    /// `None` if only the scan will know.
    pub split_count: Option<usize>,
    has_split_column: bool,
}

impl SplitTable {
    pub fn new(table: Arc<dyn TableProvider>, split_count: Option<usize>) -> Self {
        Self { table, split_count, has_split_column: false }
    }

    /// With [`firesteel_operators::SPLIT_COLUMN`] behind its columns.
    #[must_use]
    pub fn with_split_column(&self) -> Self {
        Self { has_split_column: true, ..self.clone() }
    }
}

#[async_trait]
#[outline_futures]
impl TableProvider for SplitTable {
    fn schema(&self) -> SchemaRef {
        let stored = self.table.schema();
        if self.has_split_column { with_split_column(&stored) } else { stored }
    }

    fn table_type(&self) -> TableType {
        self.table.table_type()
    }

    fn statistics(&self) -> Option<Statistics> {
        let bytes = self.table.statistics()?.total_byte_size;
        Some(Statistics::new_unknown(&self.schema()).with_total_byte_size(bytes))
    }

    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> Result<Vec<TableProviderFilterPushDown>> {
        self.table.supports_filters_pushdown(filters)
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let mut columns = projection.cloned().unwrap_or_else(|| (0..self.schema().fields().len()).collect());
        let split_column = columns.pop_if(|last| *last == self.table.schema().fields().len());

        let scan = self.table.scan(session, Some(&columns), filters, limit).await?;
        match (split_column, scan.downcast_ref::<SplitScanExec>()) {
            (None, _) => Ok(scan),
            (_, Some(scan)) => Ok(Arc::new(scan.with_split_column(session.config().target_partitions()))),
            (_, None) => internal_err!("{} has no splits", scan.name()),
        }
    }
}
