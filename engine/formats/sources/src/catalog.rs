//! Catalogs: databases, tables and views by name.
//!
//! Nothing is cached: each call sees what other applications have done. Names of databases and tables are compared without case.

use crate::SourceError;
use crate::partitions::Metastore;
use crate::warehouse::{OwnPartitions, Warehouse, WarehouseSettings};
use async_trait::async_trait;
use datafusion::error::DataFusionError;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_common::grants::Acl;
use firesteel_common::warehouse::UNDROP_DAYS;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

/// The warehouse's name as a catalog.
pub const DEFAULT_CATALOG: &str = "spark_catalog";
/// Every catalog has it.
pub const DEFAULT_DATABASE: &str = "default";
/// Properties of tables that begin so are not shown.
pub const HIDDEN: &str = "firesteel.table.";
/// Count, columns and sort columns, as a JSON array.
pub const BUCKETS: &str = "firesteel.table.buckets";
/// Marks a table that was created with `STORED AS`.
pub const HIVE_SERDE: &str = "firesteel.table.hiveSerde";
/// Marks a table whose partitions are those that its [`Metastore`] has, not its directories.
pub const REGISTERED_PARTITIONS: &str = "firesteel.table.registeredPartitions";
/// The partitions of an external table in the warehouse: their directories below the table's, one a line.
/// Without it, each directory is a partition.
pub const PARTITION_LIST: &str = "firesteel.table.partitions";
/// What keeps us from reading and writing another engine's table.
pub const UNSUPPORTED: &str = "firesteel.table.unsupported";
/// How often a change is tried when other applications change the same table.
pub(crate) const ATTEMPTS_MAX: usize = 100;

pub type Properties = BTreeMap<String, String>;
/// Tells the user something about a statement that succeeds all the same.
pub type Notify = Arc<dyn Fn(String) + Send + Sync>;
pub type Result<T, E = CatalogError> = std::result::Result<T, E>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DatabaseMetadata {
    pub name: String,
    pub comment: Option<String>,
    /// Where its managed tables lie. `None` in a new database leaves that to the catalog.
    pub location: Option<String>,
    pub properties: Properties,
    pub owner: Option<String>,
}

/// A table or a view, apart from its rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableMetadata {
    pub database: String,
    pub name: String,
    /// A struct in the JSON of Spark's and Delta's schemas.
    pub schema: String,
    pub comment: Option<String>,
    pub properties: Properties,
    pub owner: Option<String>,
    /// Microseconds since 1970. It tells a table from an earlier one of the same name.
    pub created: Option<i64>,
    pub kind: TableKind,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TableKind {
    Table(TableFiles),
    View(ViewDefinition),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableFiles {
    pub format: String,
    pub options: Properties,
    /// An absolute path or a URL.
    pub location: String,
    pub partition_by: Vec<String>,
    /// Whether the files are deleted with the table.
    pub is_managed: bool,
}

/// Whether tables of this format are written through a log of commits.
pub fn is_lake_format(format: &str) -> bool {
    ["delta", "iceberg", "paimon"].contains(&format)
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViewDefinition {
    /// A query in Spark's SQL.
    pub text: String,
    /// The database of the names in it that have none.
    pub database: String,
    /// What the query called the view's columns when the view was created.
    pub query_columns: Vec<String>,
    /// The word after `WITH SCHEMA`: what the view does when the columns of its query change.
    pub schema_mode: String,
    /// The settings that its meaning depends on.
    pub settings: Properties,
}

/// A function in Spark's SQL.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FunctionMetadata {
    pub name: String,
    /// A struct in the JSON of Spark's schemas. Defaults and comments are in the metadata of its fields.
    pub parameters: String,
    pub is_table: bool,
    /// A type in the same JSON; for a table function the struct of its columns.
    pub returns: String,
    /// An expression or a query.
    pub body: String,
    /// The database of the names in the body that have none.
    pub body_database: String,
    /// The settings that its meaning depends on.
    pub settings: Properties,
    pub comment: Option<String>,
    pub is_deterministic: bool,
    pub reads_data: bool,
    pub owner: Option<String>,
    /// Microseconds since 1970.
    pub created: i64,
}

impl DatabaseMetadata {
    pub fn acl(&self) -> Acl {
        Acl::of(self.owner.as_deref(), &self.properties)
    }

    pub fn with_acl(mut self, acl: Acl) -> Self {
        acl.store(&mut self.owner, &mut self.properties);
        self
    }
}

impl TableMetadata {
    pub fn acl(&self) -> Acl {
        Acl::of(self.owner.as_deref(), &self.properties)
    }

    pub fn with_acl(mut self, acl: Acl) -> Self {
        acl.store(&mut self.owner, &mut self.properties);
        self
    }

    pub fn files(&self) -> Option<&TableFiles> {
        match &self.kind {
            TableKind::Table(files) => Some(files),
            TableKind::View(_) => None,
        }
    }

    pub fn view(&self) -> Option<&ViewDefinition> {
        match &self.kind {
            TableKind::Table(_) => None,
            TableKind::View(view) => Some(view),
        }
    }

    /// The directory that is deleted with the table.
    pub fn managed_location(&self) -> Option<&str> {
        self.files().filter(|files| files.is_managed).map(|files| files.location.as_str())
    }

    pub fn full_name(&self) -> String {
        format!("{}.{}", self.database, self.name)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CatalogError {
    #[error("there is no catalog {name}; use {known}")]
    NoCatalog { name: String, known: String },
    #[error("there is no database {0}; CREATE DATABASE in Spark's SQL creates one")]
    NoDatabase(String),
    #[error("there is no table or view {0}")]
    NoTable(String),
    #[error("the database {0} already exists")]
    DatabaseExists(String),
    #[error("{0} already exists; drop it first, or replace it")]
    TableExists(String),
    #[error("the database {0} has tables, views or functions; drop them first, or use CASCADE")]
    DatabaseNotEmpty(String),
    #[error("another application has changed {0} at the same time; run the statement again")]
    Conflict(String),
    #[error("`{0}` cannot name a table, view or database; use letters, digits and _, and no reserved name")]
    InvalidName(String),
    #[error(
        "{0} has files already, perhaps of a table that only Spark knows; name it as the LOCATION of an external table, or choose another name"
    )]
    LocationNotEmpty(String),
    #[error(
        "{0} looks like a password or a key, and the warehouse stores none, because all its users can read it; \
         pass credentials as settings (firesteel.store.*), or use a temporary view"
    )]
    Secret(String),
    #[error(
        "a partition of {0} has to lie in its own directory NAME=VALUE below the table's; only a metastore \
         takes another LOCATION"
    )]
    PartitionElsewhere(String),
    #[error(
        "{name} is in the cluster's warehouse {cluster}, and {local} hides it\n\
         hint: move that directory away, or choose one of the two with --conf spark.sql.warehouse.dir=PATH"
    )]
    Hidden { name: String, local: String, cluster: String },
    #[error("{file} is no valid description: {why}; restore or remove the file")]
    Corrupt { file: String, why: String },
    #[error(
        "cannot {action} {location}: {why}\nhint: {}--conf spark.sql.warehouse.dir=PATH chooses another warehouse",
        if *.is_denied && .location.starts_with('/') { "--deploy-mode cluster uses the workers' account; " } else { "" }
    )]
    Storage { action: &'static str, location: String, why: String, is_denied: bool },
    #[error(
        "the account that runs the driver may not write to {0}\n\
         hint: with --deploy-mode cluster the driver runs under the workers' account, which writes the tables' files"
    )]
    NotWritable(String),
    #[error("{0}")]
    Denied(String),
    #[error(
        "the sync {sync} writes {table}, whose directory has its checkpoint\nhint: STOP SYNC {sync} first"
    )]
    Synced { table: String, sync: String },
    #[error(
        "owners and grants exist only in the warehouse of a cluster with security\n\
         hint: the masters need --warehouse and `firesteel-master owners DIR all`"
    )]
    Unguarded,
    #[error(
        "no table {0} of yours was kept in the last {UNDROP_DAYS} days; SHOW TABLES DROPPED lists them\n\
         hint: DROP TABLE keeps a table only in the warehouse of a cluster with security"
    )]
    NotDropped(String),
    #[error(
        "there is another {0} by now; its owner has to rename it first, or to copy it and DROP it with PURGE"
    )]
    NameTaken(String),
    #[error(
        "{0} no longer has the files that the table was dropped with; restore them, or have an admin read what is left"
    )]
    KeptFilesChanged(String),
    /// Of a catalog that settings have configured.
    #[error("{message}")]
    External { condition: String, sqlstate: &'static str, message: String },
}

impl CatalogError {
    pub fn sqlstate(&self) -> &'static str {
        match self {
            Self::NoCatalog { .. } => "42P08",
            Self::NoDatabase(_) => "42704",
            Self::NoTable(_) | Self::NotDropped(_) => "42P01",
            Self::Denied(_) | Self::NotWritable(_) => "42501",
            Self::Synced { .. } => "55006",
            Self::Unguarded | Self::PartitionElsewhere(_) => "0A000",
            Self::DatabaseExists(_) => "42P06",
            Self::TableExists(_) | Self::NameTaken(_) => "42P07",
            Self::DatabaseNotEmpty(_) => "2BP01",
            Self::Conflict(_) => "40001",
            Self::Hidden { .. } => "42725",
            Self::InvalidName(_) => "42602",
            Self::LocationNotEmpty(_) => "42710",
            Self::Secret(_) => "42939",
            Self::Corrupt { .. } | Self::KeptFilesChanged(_) => "KD001",
            Self::Storage { .. } => "58030",
            Self::External { sqlstate, .. } => sqlstate,
        }
    }
}

impl From<CatalogError> for DataFusionError {
    fn from(error: CatalogError) -> Self {
        SourceError::new(error.sqlstate(), error.to_string()).into()
    }
}

#[async_trait]
pub trait Catalog: Debug + Send + Sync {
    fn name(&self) -> &str;

    /// Whether names of databases keep their case.
    fn is_case_sensitive(&self) -> bool {
        false
    }

    /// `None` unless it is a Hive Metastore or Glue.
    fn metastore(&self) -> Option<&dyn Metastore> {
        None
    }

    /// Only the warehouse has owners and grants of ours.
    fn warehouse(&self) -> Option<&Warehouse> {
        None
    }

    /// See [`Notify`].
    fn notify(&self, notice: String);

    /// In lower case, sorted.
    async fn list_databases(&self) -> Result<Vec<String>>;

    /// Those one level below another, where they nest.
    async fn list_nested_databases(&self, _parent: &str) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// What is loaded always has a location.
    async fn load_database(&self, name: &str) -> Result<Option<DatabaseMetadata>>;

    /// Fails if it exists.
    async fn create_database(&self, database: &DatabaseMetadata) -> Result<()>;

    /// Fails with [`CatalogError::Conflict`] unless the database is still `old`.
    async fn alter_database(&self, old: &DatabaseMetadata, new: &DatabaseMetadata) -> Result<()>;

    /// Fails if it has tables, views or functions.
    async fn drop_database(&self, name: &str) -> Result<()>;

    /// The names of tables and views, in lower case, sorted.
    async fn list_tables(&self, database: &str) -> Result<Vec<String>>;

    async fn load_table(&self, database: &str, name: &str) -> Result<Option<TableMetadata>>;

    /// An empty directory for a new managed table.
    async fn new_location(&self, database: &str, name: &str) -> Result<String>;

    /// Fails if the catalog would not store this. To be asked before rows are written.
    fn validate(&self, table: &TableMetadata) -> Result<()>;

    /// Fails if the name is taken. Of two creators, one succeeds.
    async fn create_table(&self, table: &TableMetadata) -> Result<()>;

    /// Fails with [`CatalogError::Conflict`] unless the table is still `old`. Managed files that `new` has no use for are deleted.
    async fn alter_table(&self, old: &TableMetadata, new: &TableMetadata) -> Result<()>;

    /// Within its database. Fails if the name is taken.
    async fn rename_table(&self, table: &TableMetadata, name: &str) -> Result<()>;

    /// Deletes a managed table's files, too.
    async fn drop_table(&self, table: &TableMetadata) -> Result<()>;

    /// Deletes the rows of a managed table, or of one partition: `year=2024/month=1`. An external table's files are never deleted.
    async fn truncate_table(&self, table: &TableMetadata, partition: Option<&str>) -> Result<()>;

    /// In lower case, sorted.
    async fn list_functions(&self, database: &str) -> Result<Vec<String>>;

    async fn load_function(&self, database: &str, name: &str) -> Result<Option<FunctionMetadata>>;

    /// False if the name is taken and `replace` is not set.
    async fn store_function(
        &self,
        database: &str,
        function: &FunctionMetadata,
        replace: bool,
    ) -> Result<bool>;

    /// False if there is none.
    async fn drop_function(&self, database: &str, name: &str) -> Result<bool>;
}

impl dyn Catalog {
    /// Unless `purge`, it can be brought back where the catalog has `UNDROP`.
    pub async fn drop_or_purge(&self, table: &TableMetadata, purge: bool) -> Result<()> {
        match self.warehouse().filter(|_| !purge) {
            Some(warehouse) => Box::pin(warehouse.drop_recoverably(table)).await,
            None => self.drop_table(table).await,
        }
    }

    /// A database's tables and views. A damaged description hides no other table.
    pub async fn load_tables(&self, database: &str) -> Result<Vec<TableMetadata>> {
        let names = self.list_tables(database).await?;
        let mut tables = Vec::new();
        for names in names.chunks(16) {
            for loaded in
                futures::future::join_all(names.iter().map(|name| self.load_table(database, name))).await
            {
                match loaded {
                    Err(error @ (CatalogError::Corrupt { .. } | CatalogError::Hidden { .. })) => {
                        self.notify(error.to_string())
                    }
                    loaded => tables.extend(loaded?),
                }
            }
        }
        Ok(tables)
    }

    /// Applies `change` to the table as it is now, so that concurrent changes are all kept.
    pub async fn update_table<E: From<CatalogError>>(
        &self,
        database: &str,
        name: &str,
        change: impl Fn(&TableMetadata) -> Result<TableMetadata, E>,
    ) -> Result<(), E> {
        let full_name = || format!("{database}.{name}");
        for _ in 0..ATTEMPTS_MAX {
            let old =
                self.load_table(database, name).await?.ok_or_else(|| CatalogError::NoTable(full_name()))?;
            let new = change(&old)?;
            match self.alter_table(&old, &new).await {
                Err(CatalogError::Conflict(_)) => {}
                outcome => return Ok(outcome?),
            }
        }
        Err(CatalogError::Conflict(full_name()).into())
    }
}

/// The catalogs of a session.
#[derive(Debug, Clone)]
pub struct Catalogs(Vec<Arc<dyn Catalog>>);

impl Catalogs {
    /// Creates no file and reaches no object store.
    pub fn open(
        settings: &WarehouseSettings,
        runtime: Arc<RuntimeEnv>,
        notify: Notify,
        own_partitions: OwnPartitions,
    ) -> Self {
        Self(vec![Arc::new(Warehouse::open(settings, runtime, notify, own_partitions))])
    }

    /// With these, too, unless their names are taken. A metastore takes the place of the warehouse.
    pub fn with(mut self, more: impl IntoIterator<Item = Arc<dyn Catalog>>) -> Self {
        for catalog in more {
            if catalog.metastore().is_some() {
                self.0[0] = catalog;
            } else if self.get(catalog.name()).is_err() {
                self.0.push(catalog);
            }
        }
        self
    }

    pub fn get(&self, name: &str) -> Result<&Arc<dyn Catalog>> {
        let found = self.0.iter().find(|catalog| catalog.name().eq_ignore_ascii_case(name));
        found.ok_or_else(|| CatalogError::NoCatalog {
            name: name.to_owned(),
            known: self.names().join(" or "),
        })
    }

    pub fn names(&self) -> Vec<String> {
        self.0.iter().map(|catalog| catalog.name().to_owned()).collect()
    }
}
