//! The stored form of tables, views and databases: JSON, format 1. Pure.
//!
//! Fields are only added, with defaults, so that drivers of older releases can use the same warehouse. To them a view is an external
//! table of an unknown format.

use super::location::{below, normalized};
use crate::catalog::{
    CatalogError, DatabaseMetadata, PARTITION_LIST, Properties, Result, TableFiles, TableKind, TableMetadata,
    ViewDefinition,
};
use bytes::Bytes;
use firesteel_common::{gives_access, names_a_secret};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub const VERSION: u32 = 1;

#[derive(Debug, Serialize, Deserialize)]
pub struct TableDescription {
    version: u32,
    name: String,
    schema: String,
    format: String,
    options: Properties,
    path: String,
    partition_by: Vec<String>,
    is_managed: bool,
    comment: Option<String>,
    /// Where the warehouse was when this was written. A `path` inside it moves with the warehouse.
    #[serde(default)]
    warehouse: Option<String>,
    #[serde(default)]
    properties: Properties,
    #[serde(default)]
    owner: Option<String>,
    #[serde(default)]
    created: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    view: Option<ViewDefinition>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct DatabaseDescription {
    version: u32,
    warehouse: String,
    location: Option<String>,
    comment: Option<String>,
    properties: Properties,
    owner: Option<String>,
}

pub fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    #[derive(Deserialize)]
    struct Header {
        version: u32,
    }

    match serde_json::from_slice(bytes).map_err(|error| error.to_string())? {
        Header { version: ..=VERSION } => serde_json::from_slice(bytes).map_err(|error| error.to_string()),
        Header { version } => Err(format!("a later release has written it, in format {version}")),
    }
}

pub fn json(description: &impl Serialize) -> Bytes {
    // Texts, numbers and maps with texts as keys always have a JSON form.
    serde_json::to_vec_pretty(description).unwrap_or_default().into()
}

/// `path` in the warehouse at `root`, if it lay inside when that was at `then`.
fn rebased(path: &str, then: &str, root: &str) -> Option<String> {
    below(&normalized(path), &normalized(then)).map(|inside| format!("{root}/{inside}"))
}

impl TableDescription {
    pub fn encode(table: &TableMetadata, root: &str) -> Bytes {
        let table = table.clone();
        let (files, view) = match table.kind {
            TableKind::Table(files) => (files, None),
            TableKind::View(view) => {
                let (format, location) = ("view".to_owned(), String::new());
                let (options, partition_by) = Default::default();
                (TableFiles { format, options, location, partition_by, is_managed: false }, Some(view))
            }
        };
        json(&Self {
            version: VERSION,
            name: table.name,
            schema: table.schema,
            format: files.format,
            options: files.options,
            path: files.location,
            partition_by: files.partition_by,
            is_managed: files.is_managed,
            comment: table.comment,
            warehouse: Some(root.to_owned()),
            properties: table.properties,
            owner: table.owner,
            created: table.created,
            view,
        })
    }

    /// The path of a managed table whose description does not say where the warehouse was.
    pub fn unanchored_path(&self) -> Option<String> {
        (self.is_managed && self.warehouse.is_none()).then(|| normalized(&self.path))
    }

    /// Says that the table lies in this directory of the warehouse at `root`.
    pub fn anchor(&mut self, root: &str, path: String) {
        (self.warehouse, self.path) = (Some(root.to_owned()), path);
    }

    /// The table as the warehouse at `root` has it. `name` is that of the file.
    pub fn decode(self, root: &str, database: &str, name: &str) -> TableMetadata {
        let inside = self.warehouse.as_ref().and_then(|then| rebased(&self.path, then, root));
        // Files outside belong to the warehouse that created them, never to a copy of it.
        let is_managed = self.is_managed
            && (inside.is_some() || self.warehouse.as_deref() == Some(root))
            // Its directory has its name, which is not that of the descriptions.
            && super::is_table_name(name)
            && normalized(&self.path).rsplit('/').next() == Some(name);
        let kind = match self.view {
            Some(view) => TableKind::View(view),
            None => TableKind::Table(TableFiles {
                format: self.format,
                options: self.options,
                location: inside.unwrap_or(self.path),
                partition_by: self.partition_by,
                is_managed,
            }),
        };
        TableMetadata {
            database: database.to_owned(),
            name: if self.name.to_lowercase() == name { self.name } else { name.to_owned() },
            schema: self.schema,
            comment: self.comment,
            properties: self.properties,
            owner: self.owner,
            created: self.created,
            kind,
        }
    }
}

impl DatabaseDescription {
    pub fn encode(database: &DatabaseMetadata, root: &str) -> Bytes {
        let DatabaseMetadata { comment, location, properties, owner, .. } = database.clone();
        let location = location.filter(|location| normalized(location) != root);
        json(&Self { version: VERSION, warehouse: root.to_owned(), location, comment, properties, owner })
    }

    /// `directory` is where its tables lie unless it says otherwise.
    pub fn decode(self, root: &str, name: &str, directory: String) -> DatabaseMetadata {
        let Self { warehouse, location, comment, properties, owner, .. } = self;
        let location =
            location.map(|path| rebased(&path, &warehouse, root).unwrap_or_else(|| normalized(&path)));
        let location = Some(location.unwrap_or(directory));
        DatabaseMetadata { name: name.to_owned(), comment, location, properties, owner }
    }
}

pub fn refuse_secrets_of_table(table: &TableMetadata) -> Result<()> {
    refuse_pairs("property", &table.properties)?;
    refuse_text("a comment", table.comment.as_ref())?;
    refuse_text("a column's comment", Some(&table.schema))?;
    match &table.kind {
        TableKind::Table(files) => {
            refuse_pairs("option", &files.options)?;
            refuse_text("a part of the location", Some(&files.location))
        }
        TableKind::View(view) if has_secret(&view.text) => {
            Err(CatalogError::Secret("a text in the view's query".to_owned()))
        }
        TableKind::View(_) => Ok(()),
    }
}

pub fn refuse_secrets_of_database(database: &DatabaseMetadata) -> Result<()> {
    refuse_pairs("property", &database.properties)?;
    refuse_text("a comment", database.comment.as_ref())?;
    refuse_text("a part of the location", database.location.as_ref())
}

fn refuse_pairs(what: &str, pairs: &Properties) -> Result<()> {
    let is_secret = |key: &str, value: &str| {
        (names_a_secret(key) && !value.is_empty()) || gives_access(value) || gives_access(key)
    };
    // A partition may be called `token=…`.
    match pairs.iter().find(|(key, value)| *key != PARTITION_LIST && is_secret(key, value)) {
        Some((key, _)) => {
            Err(CatalogError::Secret(format!("the {what} `{}`", firesteel_common::redacted(key))))
        }
        None => Ok(()),
    }
}

fn refuse_text(what: &str, text: Option<&String>) -> Result<()> {
    match text.is_some_and(|text| gives_access(text)) {
        true => Err(CatalogError::Secret(what.to_owned())),
        false => Ok(()),
    }
}

/// Only quoted texts and URLs count: `a.token=b.token` joins two tables.
pub fn has_secret(sql: &str) -> bool {
    let quoted = sql.split(['\'', '"', '`']).skip(1).step_by(2);
    let urls = sql.split_whitespace().filter(|word| word.contains("://") || word.contains("jdbc:"));
    quoted.chain(urls).any(gives_access)
}
