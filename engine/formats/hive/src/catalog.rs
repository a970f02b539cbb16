//! A metastore as `spark_catalog`.

use crate::client::{MetastoreClient, MetastoreConfig, MetastoreError};
use crate::mapping::{decode, encode, hidden_from_hive, patched, set_location, with_scheme};
use crate::model::{Database, Table};
use async_trait::async_trait;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_common::hadoop;
use firesteel_sources::catalog::{
    BUCKETS, Catalog, CatalogError, DEFAULT_CATALOG, DatabaseMetadata, FunctionMetadata, Properties,
    REGISTERED_PARTITIONS, Result, TableMetadata,
};
use firesteel_sources::partitions::{Metastore, PartitionCatalog, PartitionFilter, partition_values};
use firesteel_sources::warehouse::{
    Storage, WarehouseSettings, normalized, refuse_secrets_of_database, refuse_secrets_of_table,
};
use std::sync::Arc;

#[derive(Debug, Clone)]
pub struct MetastoreCatalog {
    pub(crate) client: Arc<dyn MetastoreClient>,
    storage: Storage,
    /// For new databases. Without it, the metastore chooses.
    warehouse: Option<String>,
}

pub(crate) fn unsupported(name: &str, why: impl std::fmt::Display) -> CatalogError {
    CatalogError::External {
        condition: "UNSUPPORTED_FEATURE".to_owned(),
        sqlstate: "0A000",
        message: format!("{name} is not supported in a metastore: {why}"),
    }
}

/// Names become directories.
fn check_name(name: &str) -> Result<()> {
    let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    is_name.then_some(()).ok_or_else(|| CatalogError::InvalidName(name.to_owned()))
}

/// Others have stored the location, and it may be empty or a whole bucket.
fn deletable(location: &str) -> Result<String> {
    let directory = normalized(location);
    let is_below_root = directory.rsplit("://").next().is_some_and(|rest| rest.contains('/'));
    is_below_root
        .then_some(directory)
        .ok_or_else(|| unsupported("deleting a root directory", "remove the table's files yourself"))
}

fn sorted(mut names: Vec<String>) -> Vec<String> {
    names.sort_unstable();
    names
}

impl MetastoreCatalog {
    /// `None` unless the settings name one. Reaches no server.
    pub fn of_session(settings: &Properties, runtime: &Arc<RuntimeEnv>) -> Option<Self> {
        let client = MetastoreConfig::of_session(settings)?.client(settings, runtime);

        let mut warehouse = WarehouseSettings::of(settings);
        let of_hive = hadoop::setting(settings, "hive.metastore.warehouse.dir");
        warehouse.explicit = warehouse
            .explicit
            .or(of_hive.map(|path| hadoop::qualified(settings, path).unwrap_or_else(|| path.to_owned())));
        let warehouse = warehouse.explicit.as_ref().and_then(|_| warehouse.roots().pop());

        Some(Self { client, storage: Storage::Durable(Arc::clone(runtime)), warehouse })
    }

    fn default_location(&self, database: &str) -> Option<String> {
        self.warehouse.as_ref().map(|root| with_scheme(&format!("{root}/{database}.db")))
    }

    async fn table_location(&self, database: &str, name: &str) -> Result<String> {
        check_name(name)?;
        let found = self
            .load_database(database)
            .await?
            .ok_or_else(|| CatalogError::NoDatabase(database.to_owned()))?;
        let directory = found.location.filter(|location| !location.is_empty());
        let directory = directory.ok_or_else(|| {
            unsupported(
                name,
                "neither it nor its database has a LOCATION; give one, or set spark.sql.warehouse.dir",
            )
        })?;
        Ok(format!("{}/{}", directory.trim_end_matches('/'), name.to_lowercase()))
    }

    /// The entry as it is now, unless another table has taken the name.
    pub(crate) async fn stored(&self, table: &TableMetadata) -> Result<Table> {
        let stored = self.client.table(&table.database, &table.name.to_lowercase()).await?;
        let stored = stored.ok_or_else(|| CatalogError::NoTable(table.full_name()))?;

        let now = decode(&stored);
        let is_same = now.created == table.created && now.kind == table.kind;
        is_same.then_some(stored).ok_or_else(|| CatalogError::Conflict(table.full_name()))
    }

    pub(crate) async fn delete_directory(&self, location: &str) -> Result<()> {
        self.storage.delete_directory(&deletable(location)?).await
    }
}

#[async_trait]
impl Catalog for MetastoreCatalog {
    fn name(&self) -> &str {
        DEFAULT_CATALOG
    }

    fn metastore(&self) -> Option<&dyn Metastore> {
        Some(self)
    }

    fn notify(&self, notice: String) {
        tracing::warn!("{notice}");
    }

    async fn list_databases(&self) -> Result<Vec<String>> {
        Ok(sorted(self.client.databases().await?))
    }

    async fn load_database(&self, name: &str) -> Result<Option<DatabaseMetadata>> {
        let Some(found) = self.client.database(&name.to_lowercase()).await? else { return Ok(None) };
        let location =
            found.location_uri.filter(|location| !location.is_empty()).or(self.default_location(&found.name));
        Ok(Some(DatabaseMetadata {
            name: found.name,
            comment: found.description,
            location: Some(location.unwrap_or_default()),
            properties: found.parameters,
            owner: found.owner_name,
        }))
    }

    async fn create_database(&self, database: &DatabaseMetadata) -> Result<()> {
        let DatabaseMetadata { name, comment, location, properties, owner } = database.clone();
        // `IF NOT EXISTS` needs no right to create one.
        if self.client.database(&name).await?.is_some() {
            return Err(CatalogError::DatabaseExists(name));
        }
        check_name(&name)?;
        refuse_secrets_of_database(database)?;

        let location_uri = location.as_deref().map(with_scheme).or(self.default_location(&name));
        let new = Database {
            name,
            description: comment,
            location_uri,
            parameters: properties,
            owner_name: owner,
            ..Database::default()
        };
        match self.client.create_database(&new).await {
            Err(MetastoreError::Exists(_)) => Err(CatalogError::DatabaseExists(new.name)),
            created => Ok(created?),
        }
    }

    async fn alter_database(&self, old: &DatabaseMetadata, new: &DatabaseMetadata) -> Result<()> {
        refuse_secrets_of_database(new)?;
        let load = async || {
            self.client.database(&old.name).await?.ok_or_else(|| CatalogError::NoDatabase(old.name.clone()))
        };
        let stored = load().await?;
        if stored.parameters != old.properties {
            return Err(CatalogError::Conflict(old.name.clone()));
        }

        let moved = new
            .location
            .as_deref()
            .filter(|new| Some(normalized(new)) != old.location.as_deref().map(normalized));
        let location_uri = moved.map(with_scheme).or(stored.location_uri.clone());
        self.client
            .alter_database(&Database {
                description: new.comment.clone(),
                parameters: new.properties.clone(),
                location_uri,
                ..stored.clone()
            })
            .await?;

        if moved.is_some() && load().await?.location_uri == stored.location_uri {
            return Err(unsupported("SET LOCATION of a database", "before Hive 3 it has no effect"));
        }
        Ok(())
    }

    async fn drop_database(&self, name: &str) -> Result<()> {
        if !self.client.tables(name).await?.is_empty() {
            return Err(CatalogError::DatabaseNotEmpty(name.to_owned()));
        }
        Ok(self.client.drop_database(name).await?)
    }

    async fn list_tables(&self, database: &str) -> Result<Vec<String>> {
        Ok(sorted(self.client.tables(database).await?))
    }

    async fn load_table(&self, database: &str, name: &str) -> Result<Option<TableMetadata>> {
        // `` parquet.`/data/t` `` needs no metastore.
        if name.contains('/') {
            return Ok(None);
        }
        Ok(self.client.table(&database.to_lowercase(), &name.to_lowercase()).await?.as_ref().map(decode))
    }

    async fn new_location(&self, database: &str, name: &str) -> Result<String> {
        let location = self.table_location(database, name).await?;
        self.storage.require_empty(&normalized(&location)).await?;
        self.storage.delete_if_unused(&normalized(&location)).await;
        Ok(location)
    }

    fn validate(&self, table: &TableMetadata) -> Result<()> {
        check_name(&table.name)?;
        refuse_secrets_of_table(table)?;

        let format = table.files().map(|files| files.format.to_lowercase()).unwrap_or_default();
        let why = match format.as_str() {
            "iceberg" | "paimon" | "jdbc" => {
                format!("this {format} table needs a catalog of its own, as spark.sql.catalog.NAME")
            }
            _ if table.properties.contains_key(BUCKETS) => {
                "rows are not arranged in buckets, so Spark would join it wrongly".to_owned()
            }
            _ if table
                .properties
                .get("transactional")
                .is_some_and(|value| value.eq_ignore_ascii_case("true")) =>
            {
                "it is transactional".to_owned()
            }
            _ if table.properties.keys().any(|key| key.starts_with("spark.sql.")) => {
                "properties that begin with spark.sql. are reserved".to_owned()
            }
            _ if let Err(why) = encode(table) => why,
            _ => return Ok(()),
        };
        Err(unsupported(&table.full_name(), why))
    }

    async fn create_table(&self, table: &TableMetadata) -> Result<()> {
        self.validate(table)?;
        let new = encode(table).map_err(|why| unsupported(&table.full_name(), why))?;
        let mut created = self.client.create_table(&new).await;

        // A name or a type may be too long for the metastore's database. Other engines would see no columns, so no other error leads here.
        let is_too_long = |why: &str| {
            let why = why.to_lowercase();
            [
                "length",
                "too long",
                "truncat",
                "invalid",
                "validation",
                "put request failed",
                "add request failed",
            ]
            .iter()
            .any(|sign| why.contains(sign))
        };
        if matches!(&created, Err(MetastoreError::Refused(why) | MetastoreError::Failed(why)) if is_too_long(why))
            && matches!(self.client.table(&new.database_name, &new.name).await, Ok(None))
            && let Some(hidden) = hidden_from_hive(new)
        {
            created = self.client.create_table(&hidden).await;
        }

        match created {
            Err(MetastoreError::Exists(_)) => Err(CatalogError::TableExists(table.full_name())),
            Err(_) if matches!(self.client.database(&table.database).await, Ok(None)) => {
                Err(CatalogError::NoDatabase(table.database.clone()))
            }
            created => Ok(created?),
        }
    }

    async fn alter_table(&self, old: &TableMetadata, new: &TableMetadata) -> Result<()> {
        let stored = self.stored(old).await?;
        if stored.is_iceberg() {
            return Err(unsupported("this change of an Iceberg table", "drop it, and create it anew"));
        }
        if old
            .files()
            .zip(new.files())
            .is_some_and(|(before, after)| old.created != new.created || before.format != after.format)
        {
            return self.replace_entry(Some(old), new, &[]).await?.finish().await;
        }

        if new.properties.get("EXTERNAL").is_some_and(|value| !value.eq_ignore_ascii_case("true")) {
            return Err(unsupported("changing the property EXTERNAL", "drop the table, and create it anew"));
        }

        // What others have stored is their affair.
        let mut added = TableMetadata { name: new.name.replace('-', "_"), ..new.clone() };
        added.properties.retain(|key, value| old.properties.get(key) != Some(value));
        self.validate(&added)?;

        let altered = patched(&stored, old, new).map_err(|why| unsupported(&old.full_name(), why))?;
        match self.client.alter_table(&stored, &altered).await {
            Err(MetastoreError::Conflict) => Err(CatalogError::Conflict(old.full_name())),
            outcome => Ok(outcome?),
        }
    }

    async fn rename_table(&self, table: &TableMetadata, name: &str) -> Result<()> {
        check_name(name)?;
        let name = name.to_lowercase();
        if self.client.table(&table.database, &name).await?.is_some() {
            return Err(CatalogError::TableExists(name));
        }

        let stored = self.stored(table).await?;
        self.client.alter_table(&stored, &Table { name: name.clone(), ..stored.clone() }).await?;

        // The metastore decides whether it moves the directory, and does not know Spark's `path`.
        let renamed = self.client.table(&table.database, &name).await?.ok_or(CatalogError::NoTable(name))?;
        let location = &renamed.storage_descriptor.location;
        if let Some(moved) = location.as_ref().filter(|_| *location != stored.storage_descriptor.location) {
            let mut followed = renamed.clone();
            set_location(&mut followed, moved);
            self.client.alter_table(&renamed, &followed).await?;
        }
        Ok(())
    }

    async fn drop_table(&self, table: &TableMetadata) -> Result<()> {
        let stored = self.stored(table).await?;
        // Iceberg's own catalog purges a table.
        self.client.drop_table(&stored, !stored.is_iceberg()).await?;
        match table.managed_location() {
            Some(location) if !self.client.manages_files() => self.delete_directory(location).await,
            _ => Ok(()),
        }
    }

    async fn truncate_table(&self, table: &TableMetadata, partition: Option<&str>) -> Result<()> {
        let Some(directory) = table.managed_location() else { return Ok(()) };
        let emptied = match partition {
            Some(name) => vec![partition_values(name)],
            None if table.properties.contains_key(REGISTERED_PARTITIONS) => {
                self.list_partitions(table, &PartitionFilter::ALL).await?
            }
            None => Vec::new(),
        };

        let locations = match table.properties.contains_key(REGISTERED_PARTITIONS) {
            true => {
                self.load_partitions(table, &emptied).await?.into_iter().map(|own| own.location).collect()
            }
            false => vec![format!("{directory}/{}", partition.unwrap_or_default())],
        };
        for location in locations {
            // On HDFS the directories stay, with their rights.
            let directory = deletable(&location)?;
            self.storage.delete_files(&directory, &self.storage.files(&directory).await?).await?;

            // In a store the last file takes its directory along, and Hive's readers fail without one.
            if !directory.starts_with('/')
                && !directory.starts_with("hdfs:")
                && !directory.starts_with("viewfs:")
            {
                self.storage.write(&format!("{directory}/_SUCCESS"), Default::default(), None).await?;
            }
        }
        self.remove_statistics(table, &emptied).await
    }

    async fn list_functions(&self, _: &str) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    async fn load_function(&self, _: &str, _: &str) -> Result<Option<FunctionMetadata>> {
        Ok(None)
    }

    async fn store_function(&self, _: &str, _: &FunctionMetadata, _: bool) -> Result<bool> {
        Err(unsupported("a SQL function", "use CREATE TEMPORARY FUNCTION"))
    }

    async fn drop_function(&self, _: &str, _: &str) -> Result<bool> {
        Ok(false)
    }
}
