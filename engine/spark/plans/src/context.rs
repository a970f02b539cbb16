//! What lies outside a query: tables, views, files, rows that came with it.

use crate::{Resolved, Rows};
use arrow::record_batch::RecordBatch;
use datafusion::datasource::{MemTable, provider_as_source};
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder};
use firesteel_spark_python::{Environment, Language};
use firesteel_spark_tree::{Condition, DataType, Expression, Field, Node, Opaque, PythonFunction, Relation};
use std::sync::Arc;

/// The session's side of a resolver. Its calls may block: a query is resolved on a thread of its own.
pub trait ResolverContext: crate::SqlObjects {
    /// What `Table`, `Read`, `Stream`, `Local`, `CachedRelation` or `Catalog` stands for.
    fn source(&self, relation: &Relation) -> Result<Source, Condition>;

    /// The rows of a `Library` call over these inputs.
    fn library(&self, call: &Opaque, inputs: Vec<Rows>) -> Result<Rows, Condition>;

    /// The DataFrame that a `CachedRelation` names, if it is a bound one. Its columns can still be named as `df.x`.
    fn bound(&self, id: &str) -> Result<Option<Resolved>, Condition>;

    /// [`Resolved::frames_with`] of the bound DataFrame with this number, which is no input of the query.
    fn frames_with(&self, plan_id: i64, parts: &[String]) -> Vec<i64>;

    /// A seed for the next random function that has none. Each action of a DataFrame gets the same ones.
    fn seed(&self) -> i64;

    /// Runs a plan whose rows decide what columns the query around it has: the values of a `PIVOT` without any.
    fn rows(&self, plan: LogicalPlan) -> Result<Vec<RecordBatch>, Condition>;

    /// Runs a plan for this action alone. The next one runs it again.
    fn current_rows(&self, plan: LogicalPlan) -> Result<Vec<RecordBatch>, Condition>;

    /// The rows of the client's DataFrame with this number: as they are, or [read from a cache](Rows::cached).
    fn cached(&self, plan_id: i64, rows: Rows) -> Result<Rows, Condition>;

    /// The id under which the statement's jobs collect the metrics of an `observe`. `None` if nobody waits for them.
    fn observation(&self, name: &str, plan_id: i64) -> Option<Arc<String>>;

    /// A Python function that the session has registered. Those that give tables have names of their own.
    fn function(&self, name: &str, gives_table: bool) -> Option<Arc<PythonFunction>>;

    /// A function with which tests make a task fail or wait, if the engine has it. It gives its first argument.
    fn test_function(&self, _name: &str) -> Option<Arc<datafusion::logical_expr::ScalarUDF>> {
        None
    }

    /// Fails if this part of a query depends on an unsupported value of a setting.
    fn check_settings(&self, part: Part<'_>) -> Result<(), Condition>;

    /// The streaming query whose batch this is, if there is one.
    fn stream(&self) -> Option<&dyn crate::StreamContext>;

    /// What Python functions find around them.
    fn environment(&self, language: Language) -> Result<Environment, Condition>;

    /// Tells the user something about a query that goes on all the same.
    fn notify(&self, notice: String);

    /// An expression in SQL, which a table function has named.
    fn parse(&self, text: &str) -> Result<Expression, Condition>;
}

/// A part of a query, and what it has been resolved to.
#[derive(Clone, Copy)]
pub enum Part<'a> {
    Relation(&'a Node, &'a Rows),
    Value(&'a Expression, &'a DataType),
}

#[derive(Debug, Clone)]
pub struct Source {
    pub rows: Rows,
    /// By which its columns can be called: `spark_catalog.default.t`; nothing for a file.
    pub name: Vec<String>,
}

pub(crate) const LOCAL_SCAN: &str = "local";
pub(crate) const VALUES_SCAN: &str = "values";
pub(crate) const RANGE_SCAN: &str = "range";

/// Rows that travel inside the plan. No two columns of `batch` are called alike.
pub fn in_memory(batch: RecordBatch, schema: &[Field]) -> Result<Rows, Condition> {
    memory_scan(LOCAL_SCAN, batch, schema)
}

pub(crate) fn memory_scan(name: &str, batch: RecordBatch, schema: &[Field]) -> Result<Rows, Condition> {
    let plan = MemTable::try_new(batch.schema(), vec![vec![batch]])
        .and_then(|table| LogicalPlanBuilder::scan(name, provider_as_source(Arc::new(table)), None)?.build());
    Rows::of(plan.map_err(crate::faults::Fault::from)?, schema)
}
