//! A table of any format as DataFusion's `TableProvider`.

use crate::SourceError;
use crate::authorization::{Privilege, authorize_paths};
use crate::format::{Context, SaveMode, TableFormat, TableSpec};
use crate::registry::Registry;
use arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::{internal_err, not_impl_err};
use datafusion::error::Result;
use datafusion::logical_expr::dml::InsertOp;
use datafusion::logical_expr::{Expr, TableProviderFilterPushDown, TableType};
use datafusion::physical_plan::ExecutionPlan;
use firesteel_macros::outline_futures;
use std::sync::Arc;

/// Keeps its columns, and has its format read the table again for each scan: a view or a session may hold it for long.
#[derive(Debug)]
pub struct FormatTable {
    format: Arc<dyn TableFormat>,
    spec: TableSpec,
    schema: SchemaRef,
}

impl FormatTable {
    pub async fn open(
        format: Arc<dyn TableFormat>,
        mut spec: TableSpec,
        session: &dyn Session,
    ) -> Result<Self> {
        let registry = Registry::of(session);
        authorize_paths(session.runtime_env(), &spec.paths, Privilege::Select).await?;
        let table = format.read(&spec, &Context::new(session, &registry)?).await?;
        let schema = table.provider.schema();
        spec.partition_by = table.partition_by;
        spec.schema = Some(Arc::clone(&schema));
        Ok(Self { format, spec, schema })
    }

    pub fn paths(&self) -> &[String] {
        &self.spec.paths
    }

    pub fn is_partitioned_by(&self, column: &str) -> bool {
        self.spec.partition_by.iter().any(|name| name == column)
    }

    /// Where the table's columns are among those that it has now.
    fn indexes(&self, now: &SchemaRef, projection: Option<&Vec<usize>>) -> Result<Vec<usize>> {
        let all = || (0..self.schema.fields().len()).collect();
        let index = |at: usize| {
            let field = self.schema.field(at);
            match now.column_with_name(field.name()) {
                Some((index, found)) if found.data_type() == field.data_type() => Ok(index),
                _ => {
                    let message = format!(
                        "the column {} has changed since the table was opened\nhint: declare the table or its view again",
                        field.name()
                    );
                    Err(SourceError::new("42K09", message).into())
                }
            }
        };
        projection.cloned().unwrap_or_else(all).into_iter().map(index).collect()
    }
}

/// The save mode of an `INSERT`.
pub fn save_mode(insert: InsertOp) -> Result<SaveMode> {
    match insert {
        InsertOp::Append => Ok(SaveMode::Append),
        InsertOp::Overwrite => Ok(SaveMode::Overwrite),
        InsertOp::Replace => {
            not_impl_err!("REPLACE INTO is not supported\nhint: INSERT INTO or INSERT OVERWRITE")
        }
    }
}

#[async_trait]
#[outline_futures]
impl TableProvider for FormatTable {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    /// Only the table that is read for the scan knows which filters it applies.
    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> Result<Vec<TableProviderFilterPushDown>> {
        Ok(vec![TableProviderFilterPushDown::Inexact; filters.len()])
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let registry = Registry::of(session);
        authorize_paths(session.runtime_env(), &self.spec.paths, Privilege::Select).await?;
        let table = self.format.read(&self.spec, &Context::new(session, &registry)?).await?.provider;
        let projection = self.indexes(&table.schema(), projection)?;
        let support = table.supports_filters_pushdown(&filters.iter().collect::<Vec<_>>())?;
        let pushed =
            filters.iter().zip(support).filter(|(_, how)| *how != TableProviderFilterPushDown::Unsupported);
        let pushed: Vec<Expr> = pushed.map(|(filter, _)| filter.clone()).collect();
        table.scan(session, Some(&projection), &pushed, limit.filter(|_| filters.is_empty())).await
    }

    async fn insert_into(
        &self,
        session: &dyn Session,
        input: Arc<dyn ExecutionPlan>,
        insert: InsertOp,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let registry = Registry::of(session);
        authorize_paths(session.runtime_env(), &self.spec.paths, Privilege::Modify).await?;
        match self.format.write(&self.spec, &save_mode(insert)?, &Context::new(session, &registry)?).await? {
            Some(write) => write.keeping_order_of(input),
            None => internal_err!("the format {} has skipped an INSERT", self.format.name()),
        }
    }
}
