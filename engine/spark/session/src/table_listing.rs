//! The names of tables and their columns, for completion and for the console's list.

use crate::catalog::columns;
use crate::context::StatementContext;
use firesteel_sources::catalog::{CatalogError, DEFAULT_CATALOG, DEFAULT_DATABASE};
use firesteel_spark_tree::{Condition, Field};
use std::time::Duration;

/// Such a list is not worth a longer wait for the warehouse.
const LISTING_TIMEOUT: Duration = Duration::from_secs(2);

/// The name of a table or view, as `t` or `db.t`, and its columns.
pub type TableColumns = (String, Vec<Field>);

/// The warehouse's tables and views, as far as they can be listed in time.
pub(crate) fn stored_tables(cx: &StatementContext<'_>) -> Result<Vec<TableColumns>, Condition> {
    let (catalogs, mut tables) = (cx.catalogs(), Vec::new());
    let listing = async {
        let catalog = catalogs.get(DEFAULT_CATALOG)?;
        for database in catalog.list_databases().await? {
            for table in catalog.load_tables(&database).await? {
                let name = if database == DEFAULT_DATABASE { table.name.clone() } else { table.full_name() };
                tables.push((name, columns(&table).unwrap_or_default()));
            }
        }
        Ok::<_, CatalogError>(())
    };

    if let Ok(Err(error)) = cx.wait(async { tokio::time::timeout(LISTING_TIMEOUT, listing).await })? {
        let cause = error.to_string().replace("\nhint:", ";");
        cx.engine.notify(format!("the warehouse's tables are not all listed: {cause}"));
    }
    Ok(tables)
}
