//! `CREATE TABLE` and `DROP` of what a catalog stores.

use super::table::StoredTable;
use super::{Access, StoredName, is_own};
use datafusion::common::{TableReference, plan_datafusion_err, plan_err};
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::logical_expr::dml::InsertOp;
use datafusion::logical_expr::{CreateMemoryTable, DdlStatement, DmlStatement, LogicalPlan, WriteOp};
use firesteel_sources::SaveMode;
use firesteel_sources::catalog::{
    Catalog, CatalogError, DatabaseMetadata, Properties, TableFiles, TableKind, TableMetadata,
};
use firesteel_sources::replacement;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

/// A managed Parquet table that is not in its catalog yet: its rows are written first.
pub struct NewTable {
    catalog: Arc<dyn Catalog>,
    table: TableMetadata,
    old: Option<TableMetadata>,
    if_not_exists: bool,
    /// Writes the rows, if the statement has a query.
    pub write: Option<LogicalPlan>,
}

impl NewTable {
    /// `None` if it exists, and the statement is content with that.
    pub async fn plan(state: &SessionState, create: &CreateMemoryTable) -> Result<Option<Self>> {
        let has_query =
            !matches!(&*create.input, LogicalPlan::EmptyRelation(empty) if !empty.produce_one_row);
        refuse_what_is_not_stored(create, has_query)?;
        let reference = &create.name;
        if is_own(state, reference) {
            return match create.if_not_exists {
                true => Ok(None),
                false => plan_err!(
                    "this session has a table or view {reference}\nhint: drop it first, or choose another name"
                ),
            };
        }
        let access = Access::of(state)
            .ok_or_else(|| plan_datafusion_err!("this session has no warehouse\nhint: use CREATE VIEW"))?;
        let name = access.qualify(state, reference)?.ok_or_else(|| {
            plan_datafusion_err!("the catalog of {reference} ends with the session, and stores no table\nhint: leave it out of the name")
        })?;
        let old = name.load().await?;
        match &old {
            Some(_) if create.if_not_exists => return Ok(None),
            Some(old) if !create.or_replace || old.view().is_some() => {
                return Err(CatalogError::TableExists(old.full_name()).into());
            }
            _ => {}
        }
        if let Some(warehouse) = name.catalog.warehouse() {
            warehouse.authorize_removal(&name.database, &name.name).await?;
        }

        let schema = access.definitions.stored_schema(create.input.schema().as_arrow())?;
        let (location, mode) = match old.as_ref().and_then(TableMetadata::managed_location) {
            Some(location) => (location.to_owned(), SaveMode::Overwrite),
            // Of two creators, only one can commit files to a new directory.
            None => (new_location(state, reference, &name).await?, SaveMode::ErrorIfExists),
        };
        let (format, options) = ("parquet".to_owned(), Properties::new());
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let table = TableMetadata {
            database: name.database,
            name: name.name,
            schema,
            comment: None,
            properties: Properties::new(),
            owner: firesteel_sources::authorization::user_name(&std::env::var("USER").unwrap_or_default()),
            created: i64::try_from(now.as_micros()).ok(),
            kind: TableKind::Table(TableFiles {
                format,
                options,
                location,
                partition_by: Vec::new(),
                is_managed: true,
            }),
        };
        name.catalog.validate(&table)?;
        let columns = access.definitions.schema(&table)?;
        let target =
            Arc::new(StoredTable::new(&access, &name.catalog, table.clone(), &columns).created_by(mode));
        let write = has_query.then(|| {
            let (insert, input) = (WriteOp::Insert(InsertOp::Append), Arc::clone(&create.input));
            LogicalPlan::Dml(DmlStatement::new(reference.clone(), provider_as_source(target), insert, input))
        });
        Ok(Some(Self { catalog: name.catalog, table, old, if_not_exists: create.if_not_exists, write }))
    }

    /// Before the rows are written.
    pub async fn announce(&self) -> Result<()> {
        if let Some(old) = self.old.as_ref().filter(|_| self.write.is_some()) {
            replacement::announce(self.catalog.as_ref(), old, &self.table).await?;
        }
        Ok(())
    }

    /// Whether another application has created such a table since this one was planned.
    pub async fn has_lost_its_name(&self) -> bool {
        let now = self.catalog.load_table(&self.table.database, &self.table.name).await;
        self.old.is_none() && matches!(now, Ok(Some(_)))
    }

    /// The statement's outcome when its name is taken.
    pub fn exists(&self) -> Result<()> {
        if self.if_not_exists {
            Ok(())
        } else {
            Err(CatalogError::TableExists(self.table.full_name()).into())
        }
    }

    /// Enters the table, once its rows are written.
    pub async fn store(self) -> Result<()> {
        let Self { catalog, table, .. } = &self;
        let outcome = match &self.old {
            Some(old) => {
                if self.write.is_none() {
                    catalog.truncate_table(old, None).await?;
                }
                catalog.update_table(&table.database, &table.name, |_| Ok(table.clone())).await
            }
            None => catalog.create_table(table).await,
        };
        let is_taken = matches!(outcome, Err(CatalogError::TableExists(_)));
        // Our rows must not appear in the table that another application has just declared.
        if is_taken && self.write.is_some() {
            catalog.truncate_table(table, None).await?;
        }
        if is_taken { self.exists() } else { Ok(outcome?) }
    }
}

fn refuse_what_is_not_stored(create: &CreateMemoryTable, has_query: bool) -> Result<()> {
    let fields = create.input.schema().fields();
    if create.temporary {
        return plan_err!("temporary tables are not supported\nhint: CREATE VIEW, or CACHE TABLE … AS");
    }
    if fields.is_empty() {
        return plan_err!(
            "{} has no columns\nhint: list them, or write CREATE TABLE … AS SELECT",
            create.name
        );
    }
    let has_not_null = !has_query && fields.iter().any(|field| !field.is_nullable());
    if has_not_null || !create.constraints.is_empty() || !create.column_defaults.is_empty() {
        return plan_err!("tables of files enforce no NOT NULL, keys or defaults\nhint: leave them out");
    }
    Ok(())
}

/// A schema that the session has created becomes a database with its first stored table.
async fn new_location(state: &SessionState, reference: &TableReference, name: &StoredName) -> Result<String> {
    let StoredName { catalog, database, name } = name;
    if state.schema_for_ref(reference.clone()).is_ok() && catalog.load_database(database).await?.is_none() {
        match catalog
            .create_database(&DatabaseMetadata { name: database.clone(), ..Default::default() })
            .await
        {
            Err(CatalogError::DatabaseExists(_)) => {}
            created => created?,
        }
    }
    Ok(catalog.new_location(database, name).await?)
}

/// Runs a statement if it is about something stored. False if it is for the session's own catalog.
pub async fn run(state: &SessionState, statement: &DdlStatement, purge: bool) -> Result<bool> {
    let (reference, is_view) = match statement {
        DdlStatement::DropTable(drop) => (&drop.name, false),
        DdlStatement::DropView(drop) => (&drop.name, true),
        DdlStatement::CreateView(view) => return check_schema(state, &view.name).map(|()| false),
        DdlStatement::CreateExternalTable(table) => return check_schema(state, &table.name).map(|()| false),
        DdlStatement::DropCatalogSchema(drop) => {
            return check_drop_schema(state, drop.name.schema_name()).await.map(|()| false);
        }
        _ => return Ok(false),
    };
    let Some(access) = Access::of(state).filter(|_| !is_own(state, reference)) else { return Ok(false) };
    let Some(name) = access.qualify(state, reference)? else { return Ok(false) };
    match name.load().await? {
        None => Ok(false),
        Some(table) if table.view().is_some() == is_view => {
            Ok(name.catalog.drop_or_purge(&table, purge).await.map(|()| true)?)
        }
        Some(_) if is_view => plan_err!("{reference} is a table\nhint: DROP TABLE drops it"),
        Some(_) => plan_err!("{reference} is a view\nhint: DROP VIEW drops it"),
    }
}

fn check_schema(state: &SessionState, name: &TableReference) -> Result<()> {
    match state.schema_for_ref(name.clone()) {
        Ok(_) => Ok(()),
        Err(_) => plan_err!(
            "{name} would end with the session, which has no such catalog or schema\n\
             hint: use a plain name, or CREATE SCHEMA; --dialect spark stores views and external tables in the warehouse"
        ),
    }
}

/// `DROP SCHEMA` must not report success and leave the warehouse's database of that name.
async fn check_drop_schema(state: &SessionState, schema: &str) -> Result<()> {
    let any = TableReference::partial(schema, "any");
    let Some(access) = Access::of(state).filter(|_| state.schema_for_ref(any.clone()).is_err()) else {
        return Ok(());
    };
    match access.qualify(state, &any)? {
        Some(name) if name.catalog.load_database(&name.database).await.is_ok_and(|found| found.is_some()) => {
            plan_err!("{schema} is a database of the warehouse\nhint: --dialect spark has DROP DATABASE")
        }
        _ => Ok(()),
    }
}
