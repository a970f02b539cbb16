//! The server's catalog that has the name of the Spark catalog.

use crate::client::{Client, INSUFFICIENT_PRIVILEGE, encoded};
use crate::keys::install_keys;
use crate::table::{self, DELTA, text};
use async_trait::async_trait;
use firesteel_sources::catalog::{
    Catalog, CatalogError, DEFAULT_CATALOG, DatabaseMetadata, FunctionMetadata, Properties, Result,
    TableFiles, TableMetadata,
};
use firesteel_sources::vended;
use firesteel_types::Condition;
use http::Method;
use serde_json::{Value, json};
use std::time::SystemTime;

const SETTING: &str = "spark.sql.catalog.";
const CLASS: &str = "io.unitycatalog.spark.UCSingleCatalog";
const ABSENT: &[&str] = &["NOT_FOUND", "DOES_NOT_EXIST"];
const TAKEN: &[&str] = &["ALREADY_EXISTS"];
const EXTERNAL_TABLE: &str = "CREATE TABLE … USING delta LOCATION '…'";

#[derive(Debug)]
pub struct UnityCatalog(Client);

impl UnityCatalog {
    /// Reaches no server.
    pub fn configured(settings: &Properties) -> impl Iterator<Item = Self> {
        let keys = settings.iter().filter(|(_, class)| class.trim() == CLASS).map(|(key, _)| key);
        keys.filter_map(|key| {
            let name = key.strip_prefix(SETTING).filter(|name| *name != DEFAULT_CATALOG)?;
            let own = settings.iter().filter_map(|(setting, value)| {
                Some((setting.strip_prefix(key)?.strip_prefix('.')?.to_owned(), value.clone()))
            });
            Some(Self(Client { catalog: name.to_owned(), properties: own.collect() }))
        })
    }

    /// Gets the keys with which a new table's files are written.
    pub async fn prepare_location(&self, location: &str) {
        let body = json!({ "url": location, "operation": "PATH_CREATE_TABLE" });
        self.note_refusal(
            location,
            install_keys(&self.0, location, "temporary-path-credentials", body).await,
        );
    }

    fn note_refusal(&self, location: &str, installed: Result<()>) {
        let Err(error) = installed else { return };
        let prefix = location.trim_end_matches('/');

        // A passing fault leaves valid keys in use.
        let is_denied = matches!(error, CatalogError::External { sqlstate: INSUFFICIENT_PRIVILEGE, .. });
        let has_valid_keys = vended::grants().iter().any(|grant| {
            grant.prefix == prefix && grant.has_keys() && SystemTime::now() < grant.expires_at()
        });
        if is_denied || !has_valid_keys {
            vended::withdraw(|grant| grant.prefix == prefix);
            self.notify(format!("the application's own keys are used, because {error}"));
        }
    }

    fn path(&self, kind: &str, names: &[&str]) -> String {
        let names = Vec::from_iter([self.name()].iter().chain(names).map(|name| encoded(name)));
        format!("{kind}/{}", names.join("."))
    }

    fn refusal(&self, what: &str, instead: &str) -> CatalogError {
        let refusal =
            Condition::unsupported(format!("{what} in the Unity catalog {}", self.name())).instead(instead);
        CatalogError::External { condition: refusal.name, sqlstate: refusal.state, message: refusal.message }
    }

    fn external_delta<'t>(&self, table: &'t TableMetadata) -> Result<&'t TableFiles> {
        let files =
            table.files().filter(|files| !files.is_managed && files.format.eq_ignore_ascii_case(DELTA));
        files.ok_or_else(|| self.refusal("this kind of table or view", EXTERNAL_TABLE))
    }
}

fn schema_body(database: &DatabaseMetadata) -> Result<Value> {
    let is_secret =
        |(key, value): &(&String, &String)| firesteel_common::redacted_value(key, value) != value.as_str();
    match database.properties.iter().find(is_secret) {
        Some((key, _)) => Err(CatalogError::Secret(format!("the property {key}"))),
        None => Ok(json!({ "comment": database.comment, "properties": database.properties })),
    }
}

#[async_trait]
impl Catalog for UnityCatalog {
    fn name(&self) -> &str {
        &self.0.catalog
    }

    fn is_case_sensitive(&self) -> bool {
        true
    }

    fn notify(&self, notice: String) {
        tracing::warn!("{notice}");
    }

    async fn list_databases(&self) -> Result<Vec<String>> {
        self.0.names("schemas", "").await
    }

    async fn load_database(&self, name: &str) -> Result<Option<DatabaseMetadata>> {
        let found = self.0.call(Method::GET, &self.path("schemas", &[name]), &Value::Null, ABSENT).await?;
        Ok(found.map(|info| DatabaseMetadata {
            name: name.to_owned(),
            comment: text(&info["comment"]),
            location: Some(text(&info["storage_root"]).unwrap_or_default()),
            properties: serde_json::from_value(info["properties"].clone()).unwrap_or_default(),
            owner: text(&info["owner"]),
        }))
    }

    async fn create_database(&self, database: &DatabaseMetadata) -> Result<()> {
        let mut body = schema_body(database)?;
        body["catalog_name"] = self.name().into();
        body["name"] = database.name.as_str().into();
        body["storage_root"] = database.location.as_deref().into();

        let created = self.0.call(Method::POST, "schemas", &body, TAKEN).await?;
        created.map(drop).ok_or_else(|| CatalogError::DatabaseExists(database.name.clone()))
    }

    async fn alter_database(&self, old: &DatabaseMetadata, new: &DatabaseMetadata) -> Result<()> {
        if old.location != new.location {
            return Err(self.refusal("moving a schema", "a new schema"));
        }
        self.0
            .call(Method::PATCH, &self.path("schemas", &[&new.name]), &schema_body(new)?, &[])
            .await
            .map(drop)
    }

    async fn drop_database(&self, name: &str) -> Result<()> {
        if !self.list_tables(name).await?.is_empty() {
            return Err(CatalogError::DatabaseNotEmpty(name.to_owned()));
        }
        self.0.call(Method::DELETE, &self.path("schemas", &[name]), &Value::Null, &[]).await.map(drop)
    }

    async fn list_tables(&self, database: &str) -> Result<Vec<String>> {
        self.0.names("tables", &format!("&schema_name={}", encoded(database))).await
    }

    async fn load_table(&self, database: &str, name: &str) -> Result<Option<TableMetadata>> {
        let path = self.path("tables", &[database, name]);
        let Some(info) = self.0.call(Method::GET, &path, &Value::Null, ABSENT).await? else {
            return Ok(None);
        };
        let table = table::decode(&info);

        if let Some(files) = table.files().filter(|files| files.format == DELTA) {
            let ask = |operation: &str| {
                let body = json!({ "table_id": info["table_id"], "operation": operation });
                install_keys(&self.0, &files.location, "temporary-table-credentials", body)
            };
            // The statement is not known here, and the user may only have the right to read.
            if ask("READ_WRITE").await.is_err() {
                self.note_refusal(&files.location, ask("READ").await);
            }
        }
        Ok(Some(table))
    }

    async fn new_location(&self, _: &str, _: &str) -> Result<String> {
        Err(self.refusal("creating a managed table", EXTERNAL_TABLE))
    }

    fn validate(&self, table: &TableMetadata) -> Result<()> {
        self.external_delta(table).map(drop)
    }

    async fn create_table(&self, table: &TableMetadata) -> Result<()> {
        let body = table::encode(self.name(), table, self.external_delta(table)?);
        let created = self.0.call(Method::POST, "tables", &body, TAKEN).await?;
        created.map(drop).ok_or_else(|| CatalogError::TableExists(table.full_name()))
    }

    async fn alter_table(&self, _: &TableMetadata, _: &TableMetadata) -> Result<()> {
        Err(self.refusal("changing a table's entry", "DROP TABLE and CREATE TABLE"))
    }

    async fn rename_table(&self, _: &TableMetadata, _: &str) -> Result<()> {
        Err(self.refusal("renaming a table", "DROP TABLE and CREATE TABLE"))
    }

    async fn drop_table(&self, table: &TableMetadata) -> Result<()> {
        self.0
            .call(Method::DELETE, &self.path("tables", &[&table.database, &table.name]), &Value::Null, &[])
            .await?;
        vended::withdraw(|grant| table.files().is_some_and(|files| files.location == grant.prefix));
        Ok(())
    }

    async fn truncate_table(&self, _: &TableMetadata, _: Option<&str>) -> Result<()> {
        Err(self.refusal("deleting a table's files", "DELETE"))
    }

    async fn list_functions(&self, _: &str) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    async fn load_function(&self, _: &str, _: &str) -> Result<Option<FunctionMetadata>> {
        Ok(None)
    }

    async fn store_function(&self, _: &str, _: &FunctionMetadata, _: bool) -> Result<bool> {
        Err(self.refusal("a function", "a temporary function, or one in spark_catalog"))
    }

    async fn drop_function(&self, _: &str, _: &str) -> Result<bool> {
        Ok(false)
    }
}
