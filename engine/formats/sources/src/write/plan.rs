//! From a format's description of a write to its operators.

use super::exec::Requirements;
use super::{CommitExec, CommitProtocol, DataWriter, WriteExec};
use crate::directory::{DirectoryWrite, IfExists, OverwriteScope};
use crate::files::hive;
use crate::format::SaveMode;
use arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::{TableReference, internal_err};
use datafusion::datasource::{provider_as_source, source_as_provider};
use datafusion::error::Result;
use datafusion::logical_expr::dml::InsertOp;
use datafusion::logical_expr::{DmlStatement, Expr, LogicalPlan, TableType, WriteOp};
use datafusion::physical_expr::expressions::{Column, cast};
use datafusion::physical_expr::{LexOrdering, PhysicalExpr, PhysicalSortExpr};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::{Distribution, ExecutionPlan};
use firesteel_macros::outline_futures;
use firesteel_operators::{Arrangement, Spread};
use std::any::Any;
use std::sync::Arc;

/// A write that has not begun.
#[derive(Debug, Clone)]
pub struct WritePlan {
    /// The columns as the writer takes them. The query's are cast to these, by position.
    pub schema: SchemaRef,
    pub writer: Arc<dyn DataWriter>,
    pub commit: CommitProtocol,
    pub arrangement: Arrangement,
}

impl WritePlan {
    /// The statement that writes `input`. It gives one row: how many were written.
    pub fn logical(self, input: LogicalPlan) -> LogicalPlan {
        let target = WriteTarget { schema: Arc::clone(input.schema().inner()), write: self };
        LogicalPlan::Dml(DmlStatement::new(
            TableReference::bare("files"),
            provider_as_source(Arc::new(target)),
            WriteOp::Insert(InsertOp::Append),
            Arc::new(input),
        ))
    }

    /// The operators. `ordering` is one that each of the table's files has to have.
    pub fn physical(
        self,
        input: Arc<dyn ExecutionPlan>,
        ordering: Option<LexOrdering>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let input = self.cast(input)?;
        let (is_sorted, mut requirements) = (ordering.is_some(), self.requirements(&input));
        requirements.ordering = LexOrdering::new(requirements.ordering.into_iter().chain(ordering).flatten());
        Ok(self.above(input, is_sorted, requirements))
    }

    fn above(
        self,
        input: Arc<dyn ExecutionPlan>,
        is_sorted: bool,
        needs: Requirements,
    ) -> Arc<dyn ExecutionPlan> {
        let write = WriteExec::new(input, self.writer, self.schema, is_sorted, needs);
        Arc::new(CommitExec::new(Arc::new(write), self.commit))
    }

    fn requirements(&self, input: &Arc<dyn ExecutionPlan>) -> Requirements {
        let keys =
            self.arrangement.order.iter().map(|(at, how)| PhysicalSortExpr::new(column(input, *at), *how));
        let distribution = match &self.arrangement.spread {
            Spread::Any | Spread::Free => Distribution::UnspecifiedDistribution,
            Spread::Rebalanced(keys) if keys.is_empty() => Distribution::UnspecifiedDistribution,
            Spread::One => Distribution::SinglePartition,
            Spread::By(keys) | Spread::Rebalanced(keys) => {
                Distribution::KeyPartitioned(keys.iter().map(|at| column(input, *at)).collect())
            }
        };
        let is_rebalanced = matches!(self.arrangement.spread, Spread::Rebalanced(_));
        Requirements { distribution, ordering: LexOrdering::new(keys), is_rebalanced }
    }

    /// The input with the writer's names and types.
    fn cast(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        let (given, wanted) = (input.schema(), self.schema.fields());
        if given.fields().len() < wanted.len() {
            return internal_err!("{} columns for a writer of {}", given.fields().len(), wanted.len());
        }
        let mut pairs = given.fields().iter().zip(wanted);
        if pairs
            .all(|(given, wanted)| given.name() == wanted.name() && given.data_type() == wanted.data_type())
        {
            return Ok(input);
        }
        let fitted = |at: usize| {
            let field = wanted.get(at).unwrap_or(&given.fields()[at]);
            Ok((cast(column(&input, at), &given, field.data_type().clone())?, field.name().clone()))
        };
        let columns = (0..given.fields().len()).map(fitted).collect::<Result<Vec<_>>>()?;
        Ok(Arc::new(ProjectionExec::try_new(columns, input)?))
    }
}

/// Whether a statement writes to where [partitions show](DataWriter::shows_partitions).
pub fn shows_partitions(statement: &LogicalPlan) -> bool {
    let LogicalPlan::Dml(insert) = statement else { return false };
    let Ok(table) = source_as_provider(&insert.target) else { return true };

    let target = (table.as_ref() as &dyn Any).downcast_ref::<WriteTarget>();
    target.is_none_or(|WriteTarget { write, .. }| write.writer.shows_partitions())
}

fn column(input: &Arc<dyn ExecutionPlan>, at: usize) -> Arc<dyn PhysicalExpr> {
    Arc::new(Column::new(input.schema().field(at).name(), at))
}

/// What the commit of a directory does in a save mode. Each run gives it an id of its own.
pub fn directory_write(mode: &SaveMode, success_marker: bool) -> DirectoryWrite {
    let directory = |(column, value): &(String, String)| hive::directory(column, Some(value));
    let (overwrite, if_exists) = match mode {
        SaveMode::Append => (OverwriteScope::Nothing, IfExists::Write),
        SaveMode::Overwrite => (OverwriteScope::Within(Vec::new()), IfExists::Write),
        SaveMode::OverwriteWhere(values) => {
            (OverwriteScope::Within(values.iter().map(directory).collect()), IfExists::Write)
        }
        SaveMode::OverwritePartitions => (OverwriteScope::Partitions, IfExists::Write),
        SaveMode::ErrorIfExists => (OverwriteScope::Nothing, IfExists::Fail),
        SaveMode::Ignore => (OverwriteScope::Nothing, IfExists::Skip),
    };
    DirectoryWrite {
        id: String::new(),
        overwrite,
        if_exists,
        success_marker,
        has_exact_names: false,
        names_outermost: false,
        relocated: Default::default(),
    }
}

/// A planned write as the table that DataFusion inserts into.
#[derive(Debug)]
struct WriteTarget {
    schema: SchemaRef,
    write: WritePlan,
}

#[async_trait]
#[outline_futures]
impl TableProvider for WriteTarget {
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
        internal_err!("the target of a write is not read")
    }

    async fn insert_into(
        &self,
        _session: &dyn Session,
        input: Arc<dyn ExecutionPlan>,
        _insert: InsertOp,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        self.write.clone().physical(input, None)
    }
}
