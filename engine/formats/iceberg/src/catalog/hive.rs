//! Iceberg's `HiveCatalog` and `GlueCatalog`: a parameter of the metastore's table names the metadata file.

use super::Identifier;
use crate::Iceberg;
use crate::commit::TableCommit;
use crate::metadata::TableMetadata;
use crate::table::{IcebergTable, TableOperations};
use async_trait::async_trait;
use firesteel_hive::model::{Database, EXTERNAL, Table};
use firesteel_hive::{MetastoreClient, MetastoreConfig, MetastoreError, hive_column, with_scheme};
use firesteel_lake::catalog::{OWNER, full_name, no_namespace};
use firesteel_lake::definition::COMMENT;
use firesteel_lake::error::{self, invalid, table_exists};
use firesteel_lake::{Attempt, Definition, FileIO, LakeCatalog, LakeFormat, LakeTable, Properties, Result};
use firesteel_sources::aws::{AwsIdentity, role_of_catalog};
use firesteel_types::{Condition, DataType, Field};
use std::sync::Arc;

const METADATA: &str = "metadata_location";
const LOCATION: &str = "location";

#[derive(Debug, Clone)]
pub struct HiveCatalog {
    name: String,
    client: Arc<dyn MetastoreClient>,
    warehouse: Option<String>,
    io: FileIO,
    pub store: super::StoreProperties,
}

impl HiveCatalog {
    /// Hive's settings are among the properties, behind `hadoop.`.
    pub fn new(name: &str, kind: &str, properties: &Properties, io: FileIO) -> Result<Self> {
        let of_hive = properties
            .iter()
            .filter_map(|(key, value)| Some((key.strip_prefix("hadoop.")?.to_owned(), value.clone())));
        let of_hive: Properties = of_hive.collect();
        let property = |key: &str| properties.get(key).cloned();

        let config = match property("uri") {
            _ if kind == "glue" => MetastoreConfig::Glue {
                endpoint: property("glue.endpoint"),
                region: property("client.region").or(property("client.assume-role.region")),
                catalog_id: property("glue.id"),
                identity: Box::new(AwsIdentity { role: role_of_catalog(properties), profile: None }),
            },
            Some(uris) => MetastoreConfig::Thrift { uris },
            None => MetastoreConfig::of(&of_hive).ok_or_else(|| {
                invalid(format!(
                    "the catalog {name} is of the type hive, and needs spark.sql.catalog.{name}.uri"
                ))
            })?,
        };
        Ok(Self {
            name: name.to_owned(),
            client: config.client(&of_hive, &io.0),
            warehouse: property("warehouse"),
            io,
            store: super::StoreProperties::new(name, properties),
        })
    }

    fn failed(&self) -> impl Fn(MetastoreError) -> Condition {
        |cause| error::catalog(&self.name, format!("cannot be used: {cause}"))
    }

    async fn database(&self, namespace: &str) -> Result<Option<Database>> {
        self.client.database(&namespace.to_lowercase()).await.map_err(self.failed())
    }

    fn default_location(&self, namespace: &str) -> Option<String> {
        self.warehouse.as_ref().map(|root| with_scheme(&format!("{root}/{namespace}.db")))
    }

    /// Of any format.
    async fn entry(&self, namespace: &str, name: &str) -> Result<Option<Table>> {
        self.client.table(&namespace.to_lowercase(), &name.to_lowercase()).await.map_err(self.failed())
    }

    async fn load(&self, namespace: &str, name: &str) -> Result<Option<IcebergTable>> {
        let entry = self.entry(namespace, name).await?.filter(Table::is_iceberg);
        let Some(file) = entry.and_then(|mut entry| entry.parameters.remove(METADATA)) else {
            return Ok(None);
        };

        let operations = TableOperations::Hive(self.clone(), Identifier::new(namespace, name));
        IcebergTable::load(
            &full_name(&self.name, namespace, &name.to_lowercase()),
            &self.io,
            operations,
            file,
        )
        .await
        .map(Some)
    }

    pub async fn commit(
        &self,
        table: &Identifier,
        commit: &TableCommit<'_>,
        written: &mut Vec<String>,
    ) -> Result<Attempt> {
        let old = self.entry(&table.namespace, &table.name).await?;
        if old.as_ref().and_then(|old| old.parameter(METADATA)) != commit.table.metadata_location.as_deref() {
            return Ok(Attempt::Lost);
        }
        if old.as_ref().is_some_and(|old| !old.is_iceberg()) {
            return Ok(Attempt::Refused(table_exists(&commit.table.name)));
        }

        let (metadata, old_files) = commit.metadata();
        let file = commit.write_metadata(&metadata, written).await?;
        let mut new = old.clone().unwrap_or_else(|| new_entry(table, &metadata));
        describe(&mut new, &commit.table.metadata, &metadata, &file);

        let outcome = match &old {
            Some(old) => self.client.swap_table(old, &new, METADATA).await,
            None => self.client.create_table(&new).await,
        };
        Ok(match outcome {
            Ok(()) => {
                self.io.discard(old_files).await;
                Attempt::Committed
            }
            Err(MetastoreError::Conflict | MetastoreError::Exists(_)) => Attempt::Lost,
            Err(MetastoreError::Failed(cause)) => Attempt::Unclear(cause),
            Err(cause) => Attempt::Refused(self.failed()(cause)),
        })
    }
}

fn new_entry(table: &Identifier, metadata: &TableMetadata) -> Table {
    let mut entry = Table {
        database_name: table.namespace.to_lowercase(),
        name: table.name.to_lowercase(),
        owner: metadata.properties.get(OWNER).cloned(),
        table_type: EXTERNAL.to_owned(),
        ..Table::default()
    };

    // An engine without Iceberg fails at these abstract classes, and reads no wrong rows.
    let storage = &mut entry.storage_descriptor;
    storage.input_format = Some("org.apache.hadoop.mapred.FileInputFormat".to_owned());
    storage.output_format = Some("org.apache.hadoop.mapred.FileOutputFormat".to_owned());
    storage.serde_info.serialization_library =
        Some("org.apache.hadoop.hive.serde2.lazy.LazySimpleSerDe".to_owned());
    entry
}

fn describe(entry: &mut Table, old: &TableMetadata, new: &TableMetadata, file: &str) {
    let parameters = &mut entry.parameters;
    let previous = parameters.remove(METADATA);
    let is_stale = |key: &str| {
        key.starts_with("current-s")
            || ["numFiles", "numRows", "totalSize", "snapshot-count", "default-partition-spec"].contains(&key)
    };
    parameters.retain(|key, _| !is_stale(key) && !old.properties.contains_key(key));
    parameters.extend(new.properties.clone());

    let own = [("EXTERNAL", "TRUE"), ("table_type", "ICEBERG"), (METADATA, &with_scheme(file))];
    parameters.extend(own.map(|(key, value)| (key.to_owned(), value.to_owned())));
    parameters.extend(previous.map(|file| ("previous_metadata_location".to_owned(), file)));

    let storage = &mut entry.storage_descriptor;
    storage.location = Some(with_scheme(&new.location));
    if storage.columns.is_empty() || old.current_schema_id != new.current_schema_id {
        let columns = new.definition(new.current_schema_id).0.columns;
        storage.columns = columns.iter().map(|column| hive_column(&for_hive(column))).collect();
    }
}

/// Hive has one kind of timestamp.
fn for_hive(field: &Field) -> Field {
    let name = field.data_type.sql().replace("TIMESTAMP_NTZ", "TIMESTAMP");
    Field { data_type: DataType::from_ddl(&name).unwrap_or(DataType::String), ..field.clone() }
}

fn properties_of(database: Database) -> Properties {
    let own =
        [(COMMENT, database.description), (LOCATION, database.location_uri), (OWNER, database.owner_name)];
    let own = own.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?)));
    database.parameters.into_iter().chain(own).collect()
}

fn with_properties(database: Database, mut properties: Properties) -> Database {
    Database {
        description: properties.remove(COMMENT),
        location_uri: properties.remove(LOCATION).as_deref().map(with_scheme).or(database.location_uri),
        owner_name: properties.remove(OWNER),
        parameters: properties,
        ..database
    }
}

#[async_trait]
impl LakeCatalog for HiveCatalog {
    fn name(&self) -> &str {
        &self.name
    }

    fn format(&self) -> &'static dyn LakeFormat {
        &Iceberg
    }

    async fn list_namespaces(&self) -> Result<Vec<String>> {
        self.client.databases().await.map_err(self.failed())
    }

    async fn load_namespace(&self, namespace: &str) -> Result<Option<Properties>> {
        Ok(self.database(namespace).await?.map(properties_of))
    }

    async fn create_namespace(&self, namespace: &str, properties: Properties) -> Result<bool> {
        let name = namespace.to_lowercase();
        let new = Database { location_uri: self.default_location(&name), name, ..Database::default() };
        match self.client.create_database(&with_properties(new, properties)).await {
            Err(MetastoreError::Exists(_)) => Ok(false),
            created => created.map(|()| true).map_err(self.failed()),
        }
    }

    async fn update_namespace(&self, namespace: &str, set: Properties, removed: Vec<String>) -> Result<()> {
        let old = self.database(namespace).await?.ok_or_else(|| no_namespace(&self.name, namespace))?;
        let mut properties = properties_of(old.clone());
        properties.retain(|key, _| !removed.contains(key));
        properties.extend(set);
        self.client.alter_database(&with_properties(old, properties)).await.map_err(self.failed())
    }

    async fn drop_namespace(&self, namespace: &str) -> Result<()> {
        let name = namespace.to_lowercase();
        if !self.client.tables(&name).await.map_err(self.failed())?.is_empty() {
            let message = format!("the namespace `{name}` has tables of other formats; drop them first");
            return Err(Condition::new("SCHEMA_NOT_EMPTY", "2BP01", message));
        }
        self.client.drop_database(&name).await.map_err(self.failed())
    }

    async fn list_tables(&self, namespace: &str) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for name in self.client.tables(&namespace.to_lowercase()).await.map_err(self.failed())? {
            names.extend(self.entry(namespace, &name).await?.filter(Table::is_iceberg).map(|_| name));
        }
        Ok(names)
    }

    async fn load_table(&self, namespace: &str, name: &str) -> Result<Option<Arc<dyn LakeTable>>> {
        Ok(self.load(namespace, name).await?.map(|table| Arc::new(table) as _))
    }

    async fn stage_table(
        &self,
        namespace: &str,
        name: &str,
        definition: Definition,
        location: Option<&str>,
    ) -> Result<Arc<dyn LakeTable>> {
        let name = &name.to_lowercase();
        if !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
            return Err(invalid(format!(
                "`{name}` cannot name a table of a metastore; use letters, digits and _"
            )));
        }

        let database = self.database(namespace).await?.ok_or_else(|| no_namespace(&self.name, namespace))?;
        let directory =
            database.location_uri.filter(|own| !own.is_empty()).or(self.default_location(namespace));
        let location = match (location, directory) {
            (Some(location), _) => with_scheme(location),
            (None, Some(directory)) => {
                super::free_location(
                    &self.io,
                    &self.store,
                    format!("{}/{name}", directory.trim_end_matches('/')),
                )
                .await?
            }
            (None, None) => {
                return Err(invalid(format!("`{name}` needs a LOCATION, or its catalog a warehouse")));
            }
        };

        let operations = TableOperations::Hive(self.clone(), Identifier::new(namespace, name));
        Ok(Arc::new(IcebergTable::staged(
            &full_name(&self.name, namespace, name),
            &self.io,
            operations,
            &location,
            &definition,
        )?))
    }

    async fn rename_table(&self, from: (&str, &str), to: (&str, &str)) -> Result<()> {
        if self.entry(to.0, to.1).await?.is_some() {
            return Err(table_exists(&full_name(&self.name, to.0, to.1)));
        }

        let old =
            self.entry(from.0, from.1).await?.ok_or_else(|| error::conflict("the table has been dropped"))?;
        let new = Table { database_name: to.0.to_lowercase(), name: to.1.to_lowercase(), ..old.clone() };
        self.client.swap_table(&old, &new, METADATA).await.map_err(self.failed())
    }

    async fn drop_table(&self, namespace: &str, name: &str, purge: bool) -> Result<()> {
        let Some(entry) = self.entry(namespace, name).await?.filter(Table::is_iceberg) else { return Ok(()) };
        let files = match purge {
            true if let Some(table) = self.load(namespace, name).await? => {
                crate::maintenance::all_files(&table).await?
            }
            _ => Vec::new(),
        };

        self.client.drop_table(&entry, false).await.map_err(self.failed())?;
        self.io.delete(files).await
    }
}
