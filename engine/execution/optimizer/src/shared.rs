//! Materialized subplans: parts of a query that are computed once, before the rest, and read as tables.

use async_trait::async_trait;
use datafusion::arrow::datatypes::{Schema, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::common::{Column, internal_err};
use datafusion::datasource::{provider_as_source, source_as_provider};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, Projection, TableType};
use datafusion::physical_plan::ExecutionPlan;
use firesteel_macros::outline_futures;
use std::any::Any;
use std::sync::{Arc, OnceLock};

/// A part of a query. Who runs the query runs this first, and [gives](SharedRows::are) the table its rows.
#[derive(Debug, Clone)]
pub struct Shared {
    pub plan: LogicalPlan,
    pub rows: Arc<SharedRows>,
}

impl Shared {
    /// The part, and a plan that reads its rows under their own names.
    pub(crate) fn with_scan(plan: LogicalPlan, name: String) -> Result<(Self, LogicalPlan)> {
        let columns = plan.schema().columns();
        let part = Self::new(plan, name.clone())?;
        let scan =
            LogicalPlanBuilder::scan(name, provider_as_source(Arc::clone(&part.rows) as _), None)?.build()?;
        Ok((part, named(scan, columns)?))
    }

    pub(crate) fn new(plan: LogicalPlan, name: String) -> Result<Self> {
        let fields = plan.schema().fields().iter().enumerate();
        let fields = fields.map(|(at, field)| {
            field.as_ref().clone().with_name(format!("{at}:{}", field.name())).with_nullable(true)
        });
        let schema = Arc::new(Schema::new(fields.collect::<Vec<_>>()));
        let plan = named(plan, schema.fields().iter().map(|field| Column::new_unqualified(field.name())))?;
        Ok(Self { plan, rows: Arc::new(SharedRows { name, schema, kept: OnceLock::new() }) })
    }
}

/// The table that stands for a shared part.
#[derive(Debug)]
pub struct SharedRows {
    pub name: String,
    schema: SchemaRef,
    kept: OnceLock<Arc<dyn TableProvider>>,
}

impl SharedRows {
    pub fn are(&self, kept: Arc<dyn TableProvider>) {
        self.kept.get_or_init(|| kept);
    }
}

#[async_trait]
#[outline_futures]
impl TableProvider for SharedRows {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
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
        match self.kept.get() {
            Some(kept) => kept.scan(session, projection, filters, limit).await,
            None => internal_err!("{} is read before it has been computed", self.name),
        }
    }
}

/// A shared part that the result depends on. Its table carries its plan through the optimizer.
#[derive(Debug)]
struct Materialized(Shared);

#[async_trait]
#[outline_futures]
impl TableProvider for Materialized {
    fn schema(&self) -> SchemaRef {
        self.0.rows.schema()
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
        self.0.rows.scan(session, projection, filters, limit).await
    }
}

/// A plan with the columns of `plan`, whose copies all read the same rows.
pub fn materialized(plan: LogicalPlan, name: String) -> Result<LogicalPlan> {
    let columns = plan.schema().columns();
    let table = Arc::new(Materialized(Shared::new(plan, name.clone())?));
    named(LogicalPlanBuilder::scan(name, provider_as_source(table), None)?.build()?, columns)
}

/// The [`materialized`] parts that `plan` reads, each once, but not those that these read.
pub fn materialized_parts(plan: &LogicalPlan) -> Result<Vec<Shared>> {
    let mut parts: Vec<Shared> = Vec::new();
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node
            && let Ok(table) = source_as_provider(&scan.source)
            && let Some(Materialized(part)) = (table.as_ref() as &dyn Any).downcast_ref()
            && !parts.iter().any(|known| Arc::ptr_eq(&known.rows, &part.rows))
        {
            parts.push(part.clone());
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(parts)
}

pub(crate) fn named(plan: LogicalPlan, names: impl IntoIterator<Item = Column>) -> Result<LogicalPlan> {
    let columns = plan.schema().columns().into_iter().zip(names);
    let exprs = columns.map(|(column, name)| Expr::from(column).alias_qualified(name.relation, name.name));
    Ok(LogicalPlan::Projection(Projection::try_new(exprs.collect(), Arc::new(plan))?))
}
