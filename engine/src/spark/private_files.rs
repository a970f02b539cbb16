//! `spark.read.csv(SparkFiles.get("x.csv"))`: files that only the driver sees. It reads them, and their rows travel inside the plan.

use arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::tree_node::Transformed;
use datafusion::datasource::memory::MemorySourceConfig;
use datafusion::datasource::{provider_as_source, source_as_provider};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, TableScan, TableType};
use datafusion::physical_plan::{ExecutionPlan, collect};
use firesteel_macros::outline_futures;
use std::path::Path;
use std::sync::Arc;

pub fn carried(plan: LogicalPlan, private: &Path) -> Result<LogicalPlan> {
    let is_private =
        |file: &String| file.strip_prefix("file://").is_some_and(|path| Path::new(path).starts_with(private));
    let plan = plan.transform_up_with_subqueries(|node| match &node {
        LogicalPlan::TableScan(scan) if firesteel_spark_files::files_of(&node)?.iter().any(is_private) => {
            let source = provider_as_source(Arc::new(ReadHere(source_as_provider(&scan.source)?)));
            Ok(Transformed::yes(LogicalPlan::TableScan(TableScan { source, ..scan.clone() })))
        }
        _ => Ok(Transformed::no(node)),
    })?;
    Ok(plan.data)
}

#[derive(Debug)]
struct ReadHere(Arc<dyn TableProvider>);

#[async_trait::async_trait]
#[outline_futures]
impl TableProvider for ReadHere {
    fn schema(&self) -> SchemaRef {
        self.0.schema()
    }

    fn table_type(&self) -> TableType {
        TableType::Temporary
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        _filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let scan = self.0.scan(session, projection, &[], limit).await?;
        let schema = scan.schema();
        Ok(MemorySourceConfig::try_new_exec(&[collect(scan, session.task_ctx()).await?], schema, None)?)
    }
}
