//! Who knows a table's current metadata file, and swaps it for the next.

pub mod hadoop;
mod hive;
mod rest;
mod rest_client;
mod shadow;
mod sql;
mod sql_connection;
mod vended;

pub use hive::HiveCatalog;
pub use rest::RestCatalog;
pub use shadow::ShadowCatalog;
pub use sql::SqlCatalog;
pub use vended::renew_keys;

use firesteel_lake::{FileIO, Properties, Result};
use std::sync::Arc;

#[derive(Debug, Clone)]
pub struct Identifier {
    pub namespace: String,
    pub name: String,
}

impl Identifier {
    fn new(namespace: &str, name: &str) -> Self {
        Self { namespace: namespace.to_owned(), name: name.to_owned() }
    }
}

/// What a catalog's settings say of the store, which counts for the catalog's own tables.
#[derive(Clone)]
pub struct StoreProperties {
    catalog: String,
    properties: Arc<Properties>,
}

/// It has secrets.
impl std::fmt::Debug for StoreProperties {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "StoreProperties({})", self.catalog)
    }
}

impl StoreProperties {
    fn new(catalog: &str, properties: &Properties) -> Self {
        Self { catalog: catalog.to_owned(), properties: Arc::new(properties.clone()) }
    }

    pub fn apply_below(&self, directory: &str) {
        firesteel_sources::vended::apply_settings(&self.catalog, &self.properties, directory);
    }
}

/// A table that was renamed, or dropped without PURGE, still has its files in the place of its name.
async fn free_location(io: &FileIO, store: &StoreProperties, location: String) -> Result<String> {
    store.apply_below(&location);
    let is_free = io.children(&location).await?.is_empty();
    Ok(if is_free { location } else { format!("{location}-{}", uuid::Uuid::new_v4().simple()) })
}
