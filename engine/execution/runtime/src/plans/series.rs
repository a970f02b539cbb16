//! `range` and `generate_series` whose rows are only counted. DataFusion's scan forgets on its way to an executor that it was asked for
//! no column, and fails there. So it makes its column, which a projection drops.

use async_trait::async_trait;
use datafusion::arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableFunction, TableFunctionArgs, TableFunctionImpl, TableProvider};
use datafusion::error::Result;
use datafusion::execution::SessionStateBuilder;
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::projection::{ProjectionExec, ProjectionExpr};
use firesteel_macros::outline_futures;
use std::sync::Arc;

pub fn with_whole_series(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    for (name, function) in builder.table_functions().iter_mut().flatten() {
        if matches!(name.as_str(), "range" | "generate_series") {
            let whole = Arc::new(Whole(Arc::clone(function.function())));
            *function = Arc::new(TableFunction::new(name.clone(), whole));
        }
    }
    builder
}

/// The function, or its table.
#[derive(Debug)]
struct Whole<T>(T);

impl TableFunctionImpl for Whole<Arc<dyn TableFunctionImpl>> {
    fn call_with_args(&self, arguments: TableFunctionArgs) -> Result<Arc<dyn TableProvider>> {
        Ok(Arc::new(Whole(self.0.call_with_args(arguments)?)))
    }
}

#[async_trait]
#[outline_futures]
impl TableProvider for Whole<Arc<dyn TableProvider>> {
    fn schema(&self) -> SchemaRef {
        self.0.schema()
    }

    fn table_type(&self) -> TableType {
        self.0.table_type()
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        if !projection.is_some_and(Vec::is_empty) {
            return self.0.scan(session, projection, filters, limit).await;
        }
        let series = self.0.scan(session, None, filters, limit).await?;
        Ok(Arc::new(ProjectionExec::try_new(Vec::<ProjectionExpr>::new(), series)?))
    }
}
