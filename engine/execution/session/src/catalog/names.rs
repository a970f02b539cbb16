//! The stored tables that a statement names or lists, behind the session's own.

use super::table::StoredTable;
use super::{Access, SESSION_CATALOG, SESSION_SCHEMA, is_own};
use async_trait::async_trait;
use datafusion::catalog::{
    CatalogProvider, CatalogProviderList, MemoryCatalogProvider, MemoryCatalogProviderList, SchemaProvider,
    TableProvider,
};
use datafusion::common::TableReference;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::SessionState;
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::Statement as Sql;
use firesteel_macros::outline_futures;
use firesteel_sources::catalog::{DEFAULT_CATALOG, DEFAULT_DATABASE};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Names for completions and hints are not worth a longer wait for the warehouse.
const LISTING_MAX: Duration = Duration::from_secs(2);

type Tables = BTreeMap<String, Arc<dyn TableProvider>>;
/// By catalog and schema, as the session calls them.
type Schemas = BTreeMap<(String, String), Tables>;

/// What a statement is planned with.
#[derive(Default)]
pub struct Found {
    /// `None` if the statement needs no stored table.
    pub state: Option<SessionState>,
    /// Why a name could not be looked up. It counts only if the statement cannot be planned: not every name is that of a table to read.
    pub error: Option<DataFusionError>,
}

pub async fn look_up(state: &SessionState, statement: &Statement) -> Result<Found> {
    if matches!(statement, Statement::CreateExternalTable(_)) {
        return Ok(Found::default());
    }
    let is_listing = |name: &TableReference| name.schema() == Some("information_schema");
    let mut names = state.resolve_table_references(statement)?;
    let lists = names.iter().any(is_listing) && !shows_settings(statement);
    names.retain(|name| {
        !is_listing(name) && !is_own(state, name) && !state.table_functions().contains_key(&name.to_string())
    });
    let Some(access) = (lists || !names.is_empty()).then(|| Access::of(state)).flatten() else {
        return Ok(Found::default());
    };
    let mut schemas = if lists { all(&access, state).await } else { Schemas::new() };
    let (defaults, mut error) = (&state.config_options().catalog, None);
    for name in names {
        match one(&access, state, &name).await {
            Ok(Some(table)) => {
                let name = name.resolve(&defaults.default_catalog, &defaults.default_schema);
                let tables = schemas.entry((name.catalog.to_string(), name.schema.to_string())).or_default();
                tables.insert(name.table.to_string(), Arc::new(table));
            }
            Ok(None) => {}
            Err(failed) => error = error.or(Some(failed)),
        }
    }
    let state = (!schemas.is_empty()).then(|| behind(state, schemas)).transpose()?;
    Ok(Found { state, error })
}

fn shows_settings(statement: &Statement) -> bool {
    matches!(statement, Statement::Statement(sql) if matches!(**sql, Sql::ShowVariable { .. } | Sql::ShowFunctions { .. }))
}

async fn one(access: &Access, state: &SessionState, name: &TableReference) -> Result<Option<StoredTable>> {
    let Some(name) = access.qualify(state, name)? else { return Ok(None) };
    let Some(metadata) = name.load().await? else { return Ok(None) };
    // The columns of such a view follow its query, and those of a lake table its own metadata.
    let evolves = metadata.view().is_some_and(|view| view.schema_mode.ends_with("EVOLUTION"));
    let schema = match evolves
        || metadata.files().is_some_and(|files| firesteel_sources::catalog::is_lake_format(&files.format))
    {
        true => match access.definitions.plan(name.catalog.name(), &metadata, state).await {
            Ok(plan) => Arc::clone(plan.schema().inner()),
            // A table whose log is lost can still be dropped.
            Err(_) if !evolves => access.definitions.schema(&metadata)?,
            Err(error) => return Err(error),
        },
        false => access.definitions.schema(&metadata)?,
    };
    Ok(Some(StoredTable::new(access, &name.catalog, metadata, &schema)))
}

/// Whether a name means a table or view of a catalog.
pub async fn is_stored(state: &SessionState, name: &TableReference) -> bool {
    match Access::of(state).filter(|_| !is_own(state, name)) {
        Some(access) => one(&access, state, name).await.is_ok_and(|table| table.is_some()),
        None => false,
    }
}

/// The warehouse's tables and views. One that cannot be read does not keep a session from listing its own.
async fn all(access: &Access, state: &SessionState) -> Schemas {
    let mut schemas = Schemas::new();
    let listing = async {
        let catalog = access.catalogs.get(DEFAULT_CATALOG)?;
        for database in catalog.list_databases().await? {
            let schema = if database == DEFAULT_DATABASE { SESSION_SCHEMA } else { &database };
            let tables = schemas.entry((SESSION_CATALOG.to_owned(), schema.to_owned())).or_default();
            for metadata in catalog.load_tables(&database).await? {
                let (name, schema) = (metadata.name.to_lowercase(), access.definitions.schema(&metadata)?);
                tables.insert(name, Arc::new(StoredTable::new(access, catalog, metadata, &schema)));
            }
        }
        Ok::<_, DataFusionError>(())
    };
    if let Err(error) = listing.await {
        let why = firesteel_runtime::error_text::friendly(&error).replace("\nhint:", ";");
        firesteel_runtime::notices::say(state, &format!("the warehouse's tables are not all listed: {why}"));
    }
    schemas
}

/// The warehouse's tables and views with their columns, as `t` and `db.t`.
pub async fn schemas(state: &SessionState) -> Vec<(String, arrow::datatypes::SchemaRef)> {
    let Some(access) = Access::of(state) else { return Vec::new() };
    let named = |((_, schema), tables): ((String, String), Tables)| {
        tables.into_iter().map(move |(name, table)| {
            let name = if schema == SESSION_SCHEMA { name } else { format!("{schema}.{name}") };
            (name, table.schema())
        })
    };
    let listed = tokio::time::timeout(LISTING_MAX, all(&access, state)).await;
    listed.into_iter().flatten().flat_map(named).collect()
}

/// The same session with more tables. Its own catalogs stay as they are.
fn behind(state: &SessionState, schemas: Schemas) -> Result<SessionState> {
    let (catalogs, known) = (MemoryCatalogProviderList::new(), state.catalog_list());
    for name in known.catalog_names() {
        known.catalog(&name).and_then(|catalog| catalogs.register_catalog(name, catalog));
    }
    for ((catalog, schema), stored) in schemas {
        let (copy, old) = (MemoryCatalogProvider::new(), catalogs.catalog(&catalog));
        let own = |name: &str| old.as_ref()?.schema(name);
        for name in old.iter().flat_map(|old| old.schema_names()) {
            own(&name).map(|own| copy.register_schema(&name, own)).transpose()?;
        }
        copy.register_schema(&schema, Arc::new(LayeredSchema { own: own(&schema), stored }))?;
        catalogs.register_catalog(catalog, Arc::new(copy));
    }
    let mut state = state.clone();
    state.register_catalog_list(Arc::new(catalogs));
    Ok(state)
}

#[derive(Debug)]
struct LayeredSchema {
    own: Option<Arc<dyn SchemaProvider>>,
    stored: Tables,
}

#[async_trait]
#[outline_futures]
impl SchemaProvider for LayeredSchema {
    fn table_names(&self) -> Vec<String> {
        let own = self.own.iter().flat_map(|own| own.table_names());
        own.chain(self.stored.keys().cloned())
            .collect::<std::collections::BTreeSet<_>>()
            .into_iter()
            .collect()
    }

    async fn table(&self, name: &str) -> Result<Option<Arc<dyn TableProvider>>> {
        match self.own.as_ref().filter(|own| own.table_exist(name)) {
            Some(own) => own.table(name).await,
            None => Ok(self.stored.get(name).cloned()),
        }
    }

    fn table_exist(&self, name: &str) -> bool {
        self.stored.contains_key(name) || self.own.as_ref().is_some_and(|own| own.table_exist(name))
    }
}
