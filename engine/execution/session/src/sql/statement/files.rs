//! Files as tables without a declaration: `FROM 'sales.csv'`, `FROM 'data/*.parquet'`, `DESCRIBE 'lineitem/'`.

use super::visit;
use crate::session::settings_of;
use crate::sql::paths;
use datafusion::catalog::{
    CatalogProvider, CatalogProviderList, MemoryCatalogProvider, MemoryCatalogProviderList,
    MemorySchemaProvider, SchemaProvider,
};
use datafusion::common::TableReference;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::SessionState;
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{
    Ident, ObjectName, Statement as Sql, TableAlias, TableFactor, VisitorMut,
};
use firesteel_runtime::tables::undeclared;
use std::ops::ControlFlow;
use std::sync::Arc;

/// The catalog and schema that hold a statement's files while it is planned.
const FILES: &str = "$files";

/// A session that knows the files which the statement names; `None` if it names none. A table of the same name comes first.
pub async fn with_files(state: &SessionState, statement: &mut Statement) -> Result<Option<SessionState>> {
    let mut quoted = Vec::new();
    let _ = visit(
        statement,
        &mut Paths(|path: &str| {
            quoted.push(path.to_owned());
            None
        }),
    );
    if quoted.is_empty() {
        return Ok(None);
    }
    // These lack the names that WITH gives.
    let tables = state.resolve_table_references(statement)?;
    let (schema, mut files) = (MemorySchemaProvider::new(), Vec::new());
    for path in quoted {
        let name = TableReference::bare(path.as_str());
        if files.contains(&path) || !tables.contains(&name) || state.schema_for_ref(name)?.table_exist(&path)
        {
            continue;
        }
        let mut location = path.clone();
        let directory = settings_of(state).working_directory.clone();
        paths::absolute(&mut location, directory.as_deref())
            .map_err(|error| DataFusionError::External(Box::new(error)))?;
        schema.register_table(
            files.len().to_string(),
            undeclared::table(state, &stem(&path), location).await?,
        )?;
        files.push(path);
    }
    let _ = visit(statement, &mut Paths(|path: &str| files.iter().position(|file| file == path)));
    let (catalogs, own, known) =
        (MemoryCatalogProviderList::new(), MemoryCatalogProvider::new(), state.catalog_list());
    own.register_schema(FILES, Arc::new(schema))?;
    catalogs.register_catalog(FILES.to_owned(), Arc::new(own));
    for name in known.catalog_names() {
        known.catalog(&name).and_then(|catalog| catalogs.register_catalog(name, catalog));
    }
    let mut state = state.clone();
    state.register_catalog_list(Arc::new(catalogs));
    Ok(Some(state))
}

/// What columns of the file are qualified by: `sales` for `'2024/Sales.csv.gz'`, `data` for `'data/*.parquet'`.
fn stem(path: &str) -> String {
    // An address may carry a login or a signature.
    let path = url::Url::parse(path).map_or_else(|_| path.to_owned(), |url| url.path().to_owned());
    let mut stems = path.rsplit('/').filter_map(|part| part.split(['.', '*', '?', '[']).next());
    stems.find(|stem| !stem.is_empty()).unwrap_or("files").to_lowercase()
}

/// Shows each table in single quotes to a function, which may answer with its number among the files.
struct Paths<F>(F);

impl<F: FnMut(&str) -> Option<usize>> Paths<F> {
    /// Returns the stem of a name that it has replaced.
    fn replace(&mut self, name: &mut ObjectName) -> Option<String> {
        let [part] = name.0.as_slice() else { return None };
        let path = &part.as_ident().filter(|ident| ident.quote_style == Some('\''))?.value;
        let (number, stem) = (self.0(path)?, stem(path));
        *name =
            Vec::from([FILES, FILES, &number.to_string()].map(|part| Ident::with_quote('"', part))).into();
        Some(stem)
    }
}

impl<F: FnMut(&str) -> Option<usize>> VisitorMut for Paths<F> {
    type Break = ();

    fn pre_visit_table_factor(&mut self, table: &mut TableFactor) -> ControlFlow<()> {
        if let TableFactor::Table { name, alias, args: None, .. } = table
            && let Some(stem) = self.replace(name)
        {
            alias.get_or_insert(TableAlias {
                explicit: true,
                name: Ident::with_quote('"', stem),
                columns: Vec::new(),
                at: None,
            });
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_statement(&mut self, statement: &mut Sql) -> ControlFlow<()> {
        if let Sql::ExplainTable { table_name, .. } = statement {
            self.replace(table_name);
        }
        ControlFlow::Continue(())
    }
}
