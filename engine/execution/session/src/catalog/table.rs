//! What stands for a stored table or view in a plan until that runs.

use super::{Access, StoredDefinitions};
use arrow::datatypes::{Schema, SchemaRef};
use async_trait::async_trait;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::tree_node::{Transformed, TreeNodeRecursion};
use datafusion::common::{DFSchema, internal_err, plan_err};
use datafusion::datasource::{ViewTable, source_as_provider};
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::logical_expr::dml::InsertOp;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, TableScan, TableType, cast, ident};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::projection::ProjectionExec;
use firesteel_macros::outline_futures;
use firesteel_sources::authorization::{Privilege, authorize_paths};
use firesteel_sources::catalog::{Catalog, TableMetadata};
use firesteel_sources::replacement::{FILE_TAG, file_tag};
use firesteel_sources::table::save_mode;
use firesteel_sources::{Context, Registry, SaveMode, TableSpec};
use std::any::Any;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, Clone)]
pub struct StoredTable {
    definitions: Arc<dyn StoredDefinitions>,
    catalog: Arc<dyn Catalog>,
    metadata: TableMetadata,
    schema: SchemaRef,
    defaults: BTreeMap<String, Expr>,
    /// The mode of the first write to a table that is being created.
    creation: Option<SaveMode>,
}

impl StoredTable {
    pub(super) fn new(
        access: &Access,
        catalog: &Arc<dyn Catalog>,
        metadata: TableMetadata,
        schema: &Schema,
    ) -> Self {
        let fields = schema.fields().iter().map(|field| field.as_ref().clone().with_nullable(true));
        let schema = Arc::new(Schema::new(fields.collect::<Vec<_>>()));
        let (definitions, catalog) = (Arc::clone(&access.definitions), Arc::clone(catalog));
        let defaults = definitions.column_defaults(&metadata);
        Self { definitions, catalog, metadata, schema, defaults, creation: None }
    }

    pub(super) fn created_by(self, mode: SaveMode) -> Self {
        Self { creation: Some(mode), ..self }
    }

    fn key(&self) -> (String, String) {
        (self.catalog.name().to_owned(), self.metadata.full_name())
    }

    /// The columns that this promises, from the rows that the table has now.
    fn promised(&self, now: LogicalPlan) -> Result<LogicalPlanBuilder> {
        let schema = Arc::clone(now.schema());
        let column = |field: &arrow::datatypes::FieldRef| {
            let found = schema.qualified_field_with_unqualified_name(field.name()).ok();
            match found.filter(|(_, now)| now.data_type().equals_datatype(field.data_type())) {
                Some(found) if found.1.data_type() == field.data_type() => {
                    Ok(Expr::from(found).alias(field.name()))
                }
                // The names of a list's or a map's parts may differ.
                Some(found) => Ok(cast(Expr::from(found), field.data_type().clone()).alias(field.name())),
                None => plan_err!(
                    "the column {} of {} has changed since it was named\nhint: create the views over it again",
                    field.name(),
                    self.metadata.full_name()
                ),
            }
        };
        LogicalPlanBuilder::from(now)
            .project(self.schema.fields().iter().map(column).collect::<Result<Vec<_>>>()?)
    }

    fn with_checked_lengths(
        &self,
        session: &dyn Session,
        rows: Arc<dyn ExecutionPlan>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let mut checks = self.definitions.length_checks(&self.metadata)?;
        if checks.is_empty() {
            return Ok(rows);
        }

        let schema = DFSchema::try_from(rows.schema())?;
        let mut columns = Vec::new();
        for name in schema.fields().iter().map(|field| field.name()) {
            let value = checks.remove(name).unwrap_or_else(|| ident(name));
            columns.push((session.create_physical_expr(value, &schema)?, name.clone()));
        }
        Ok(Arc::new(ProjectionExec::try_new(columns, rows)?))
    }

    async fn require_current(&self, when: &str) -> Result<()> {
        let now = self.catalog.load_table(&self.metadata.database, &self.metadata.name).await?;
        match now.is_some_and(|now| now.files() == self.metadata.files()) {
            true => Ok(()),
            false => plan_err!("{} was dropped, renamed or replaced {when}", self.metadata.full_name()),
        }
    }

    async fn now(&self, state: &SessionState) -> Result<LogicalPlan> {
        self.definitions.plan(self.catalog.name(), &self.metadata, state).await
    }
}

fn stored(scan: &TableScan) -> Option<StoredTable> {
    // An optimized plan keeps its stand-ins, which then plan their tables themselves.
    let is_plain = scan.projection.is_none() && scan.filters.is_empty() && scan.fetch.is_none();
    let provider = source_as_provider(&scan.source).ok().filter(|_| is_plain)?;
    (provider.as_ref() as &dyn Any).downcast_ref().cloned()
}

/// The plan over the stored tables as they are now. One that is named twice is read from the same files.
pub async fn bind<'a>(state: &SessionState, plan: &'a LogicalPlan) -> Result<Cow<'a, LogicalPlan>> {
    let mut tables = BTreeMap::new();
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            tables.extend(stored(scan).map(|table| (table.key(), table)));
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    if tables.is_empty() {
        return Ok(Cow::Borrowed(plan));
    }
    let mut plans = BTreeMap::new();
    for (key, table) in tables {
        plans.insert(key, table.now(state).await?);
    }
    let bound = plan.clone().transform_up_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = &node
            && let Some(table) = stored(scan)
            && let Some(now) = plans.get(&table.key())
        {
            return table
                .promised(now.clone())?
                .alias(scan.table_name.clone())?
                .build()
                .map(Transformed::yes);
        }
        Ok(Transformed::no(node))
    })?;
    Ok(Cow::Owned(bound.data))
}

/// An `INSERT` has not succeeded if its files are no longer the table's.
pub async fn confirm_insert(plan: &LogicalPlan) -> Result<()> {
    let LogicalPlan::Dml(insert) = plan else { return Ok(()) };
    let Ok(target) = source_as_provider(&insert.target) else { return Ok(()) };
    match (target.as_ref() as &dyn Any).downcast_ref::<StoredTable>() {
        Some(table) if table.creation.is_none() => {
            table.require_current("during the write, and may lack its rows").await
        }
        _ => Ok(()),
    }
}

#[async_trait]
#[outline_futures]
impl TableProvider for StoredTable {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }

    fn table_type(&self) -> TableType {
        if self.metadata.view().is_some() { TableType::View } else { TableType::Base }
    }

    fn get_column_default(&self, column: &str) -> Option<&Expr> {
        self.defaults.get(column)
    }

    fn get_table_definition(&self) -> Option<&str> {
        self.metadata.view().map(|view| view.text.as_str())
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let now = self.now(Context::new(session, &Registry::of(session))?.state).await?;
        ViewTable::new(self.promised(now)?.build()?, None).scan(session, projection, filters, limit).await
    }

    async fn insert_into(
        &self,
        session: &dyn Session,
        input: Arc<dyn ExecutionPlan>,
        insert: InsertOp,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let name = self.metadata.full_name();
        let Some(files) = self.metadata.files() else {
            return plan_err!(
                "{name} is a view, and cannot be written\nhint: insert into the table that it reads"
            );
        };
        if self.metadata.properties.contains_key(firesteel_sources::catalog::PARTITION_LIST) {
            return plan_err!("{name} has a list of its partitions\nhint: --dialect spark writes to it");
        }
        if let Some(warehouse) = self.catalog.warehouse() {
            warehouse
                .authorize_table(&self.metadata.database, &self.metadata.name, Privilege::Modify)
                .await?;
        }
        authorize_paths(session.runtime_env(), std::slice::from_ref(&files.location), Privilege::Modify)
            .await?;

        let (registry, mut mode) = (Registry::of(session), save_mode(insert)?);
        match &self.creation {
            Some(creation) => mode = creation.clone(),
            // A program may have held this plan for long.
            None => {
                self.require_current("after the statement was planned").await?;
                let setting = registry.settings().get("spark.sql.sources.partitionOverwriteMode");
                let is_dynamic = files
                    .options
                    .get("partitionoverwritemode")
                    .or(setting)
                    .is_some_and(|mode| mode.eq_ignore_ascii_case("dynamic"));
                if mode == SaveMode::Overwrite && is_dynamic && !files.partition_by.is_empty() {
                    mode = SaveMode::OverwritePartitions;
                }
            }
        }
        let mut options = files.options.clone();
        if self.creation == Some(SaveMode::Overwrite) {
            options.insert(FILE_TAG.to_owned(), file_tag(&self.metadata));
        }
        let table = TableSpec {
            // Spark also knows formats as `com.databricks.spark.csv`.
            format: files.format.rsplit('.').next().unwrap_or_default().to_owned(),
            paths: vec![files.location.clone()],
            options,
            schema: Some(self.schema()),
            partition_by: files.partition_by.clone(),
        };
        match registry.format(&table.format)?.write(&table, &mode, &Context::new(session, &registry)?).await?
        {
            Some(write) => write.keeping_order_of(self.with_checked_lengths(session, input)?),
            None => internal_err!("the format {} has skipped a write to {name}", table.format),
        }
    }
}
