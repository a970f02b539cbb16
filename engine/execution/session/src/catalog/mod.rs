//! The warehouse in the default dialect.
//!
//! The session's own catalog never holds its tables. A statement is planned with those that it names laid behind the session's own
//! ([`names`]), as stand-ins that know only their columns. Each run of a plan replaces them by the tables as they are then ([`bind`]), so a
//! view of the session sees later writes.

pub mod ddl;
pub mod names;
mod table;

pub use table::{bind, confirm_insert};

use crate::session::settings_of;
use arrow::datatypes::{Schema, SchemaRef};
use async_trait::async_trait;
use datafusion::common::TableReference;
use datafusion::error::Result;
use datafusion::execution::{SessionState, SessionStateBuilder};
use datafusion::logical_expr::{Expr, LogicalPlan};
use firesteel_sources::catalog::{Catalog, Catalogs, DEFAULT_CATALOG, DEFAULT_DATABASE, TableMetadata};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

/// What DataFusion calls a session's own catalog and its first schema.
const SESSION_CATALOG: &str = "datafusion";
const SESSION_SCHEMA: &str = "public";

/// Catalogs store schemas and views in Spark's terms, which this crate does not know.
#[async_trait]
pub trait StoredDefinitions: Debug + Send + Sync {
    /// Those that the application's settings configure.
    fn catalogs(&self, state: &SessionState) -> Vec<Arc<dyn Catalog>>;

    /// The columns that the catalog has stored.
    fn schema(&self, table: &TableMetadata) -> Result<SchemaRef>;

    /// What an `INSERT` gives the columns that it leaves out, by their names, where that is not NULL.
    fn column_defaults(&self, table: &TableMetadata) -> BTreeMap<String, Expr>;

    /// For each `CHAR` and `VARCHAR` column by its name, its value or an error if that is too long.
    fn length_checks(&self, table: &TableMetadata) -> Result<BTreeMap<String, Expr>>;

    /// What a catalog stores for a table of these columns.
    fn stored_schema(&self, columns: &Schema) -> Result<String>;

    /// All rows of a table or view as it is now, under the names of its columns.
    async fn plan(&self, catalog: &str, table: &TableMetadata, state: &SessionState) -> Result<LogicalPlan>;
}

struct Installed(Arc<dyn StoredDefinitions>);

/// A session without this has no warehouse.
pub fn install(
    mut builder: SessionStateBuilder,
    definitions: Arc<dyn StoredDefinitions>,
) -> SessionStateBuilder {
    builder.config().get_or_insert_default().set_extension(Arc::new(Installed(definitions)));
    builder
}

/// A session's way to catalogs.
#[derive(Debug, Clone)]
struct Access {
    catalogs: Catalogs,
    definitions: Arc<dyn StoredDefinitions>,
}

/// Where a name points in a catalog.
struct StoredName {
    catalog: Arc<dyn Catalog>,
    database: String,
    name: String,
}

impl Access {
    fn of(state: &SessionState) -> Option<Self> {
        let definitions = Arc::clone(&state.config().get_extension::<Installed>()?.0);
        Some(Self { catalogs: catalogs(state).with(definitions.catalogs(state)), definitions })
    }

    /// `t`, `public.t` and `default.t` are in the default database. `None` for a catalog that only the session has.
    fn qualify(&self, state: &SessionState, name: &TableReference) -> Result<Option<StoredName>> {
        let defaults = &state.config_options().catalog;
        let name = name.clone().resolve(&defaults.default_catalog, &defaults.default_schema);
        let (catalog, database) = match (&*name.catalog, &*name.schema) {
            (SESSION_CATALOG, SESSION_SCHEMA) => (DEFAULT_CATALOG, DEFAULT_DATABASE),
            (SESSION_CATALOG, schema) => (DEFAULT_CATALOG, schema),
            (own, _) if state.catalog_list().catalog(own).is_some() => return Ok(None),
            other => other,
        };
        let catalog = Arc::clone(self.catalogs.get(catalog)?);
        let database =
            if catalog.is_case_sensitive() { database.to_owned() } else { database.to_lowercase() };
        Ok(Some(StoredName { catalog, database, name: name.table.to_string() }))
    }
}

impl StoredName {
    async fn load(&self) -> Result<Option<TableMetadata>> {
        Ok(self.catalog.load_table(&self.database, &self.name).await?)
    }
}

pub fn catalogs(state: &SessionState) -> Catalogs {
    let session = state.clone();
    let notify = move |notice: String| firesteel_runtime::notices::say(&session, &notice);
    Catalogs::open(&settings_of(state).warehouse, Arc::clone(state.runtime_env()), Arc::new(notify))
}

/// Whether the session has a table or view of its own under this name.
fn is_own(state: &SessionState, name: &TableReference) -> bool {
    state.schema_for_ref(name.clone()).is_ok_and(|schema| schema.table_exist(name.table()))
}
