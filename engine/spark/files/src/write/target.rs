//! The target as a table of DataFusion's, into which one inserts.

use super::FileWriter;
use arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::not_impl_err;
use datafusion::error::Result;
use datafusion::logical_expr::dml::InsertOp;
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use firesteel_operators::{Arrangement, Place, WriteExec};
use std::sync::Arc;

#[derive(Debug)]
pub struct TargetTable {
    schema: SchemaRef,
    place: Place,
    writer: Arc<FileWriter>,
    arrangement: Arrangement,
}

impl TargetTable {
    pub fn new(schema: SchemaRef, place: Place, writer: FileWriter, arrangement: Arrangement) -> Self {
        Self { schema, place, writer: Arc::new(writer), arrangement }
    }
}

#[async_trait]
impl TableProvider for TargetTable {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    async fn scan(
        &self,
        _session: &dyn Session,
        _projection: Option<&Vec<usize>>,
        _filters: &[Expr],
        _limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        not_impl_err!("a target is written, not read")
    }

    async fn insert_into(
        &self,
        _session: &dyn Session,
        input: Arc<dyn ExecutionPlan>,
        _insert_op: InsertOp,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let write = WriteExec::new(
            input,
            self.place.clone(),
            Arc::clone(&self.writer) as _,
            self.arrangement.clone(),
        );
        Ok(Arc::new(CoalescePartitionsExec::new(Arc::new(write))))
    }
}
