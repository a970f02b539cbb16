//! Who knows a table's current metadata file, and swaps it for the next.

pub mod hadoop;
mod rest;
mod rest_client;
mod sql;

pub use rest::RestCatalog;
pub use sql::SqlCatalog;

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
