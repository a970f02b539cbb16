//! The calls that both kinds of metastore have, and the settings that choose one.

use crate::glue::Glue;
use crate::model::{Database, Partition, Table};
use crate::shadow::ShadowMetastore;
use crate::thrift_client::ThriftClient;
use async_trait::async_trait;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_common::hadoop;
use firesteel_sources::aws::AwsIdentity;
use firesteel_sources::catalog::{CatalogError, Properties};
use firesteel_sources::partitions::{PartitionFilter, PartitionValues};
use std::sync::Arc;

pub type Result<T> = std::result::Result<T, MetastoreError>;

/// So many partitions go into one call. It is Glue's limit.
pub const BATCH: usize = 100;

#[derive(Debug, Clone, thiserror::Error)]
pub enum MetastoreError {
    #[error("{0}")]
    NotFound(String),
    #[error("{0}")]
    Exists(String),
    #[error("another application has changed the table at the same time; run the statement again")]
    Conflict,
    /// It was not carried out.
    #[error("{0}")]
    Refused(String),
    /// Neither was it, for want of a right.
    #[error("{0}")]
    Denied(String),
    /// It may have been carried out.
    #[error("{0}")]
    Failed(String),
}

impl From<MetastoreError> for CatalogError {
    fn from(error: MetastoreError) -> Self {
        let message = firesteel_common::redacted(&error.to_string()).into_owned();
        Self::External { condition: "FAILED_CATALOG_ACCESS".to_owned(), sqlstate: "58030", message }
    }
}

impl From<serde_json::Error> for MetastoreError {
    fn from(error: serde_json::Error) -> Self {
        Self::Failed(format!("the metastore's answer cannot be read: {error}"))
    }
}

pub fn if_found<T>(outcome: Result<T>) -> Result<Option<T>> {
    match outcome {
        Err(MetastoreError::NotFound(_)) => Ok(None),
        outcome => outcome.map(Some),
    }
}

#[async_trait]
pub trait MetastoreClient: std::fmt::Debug + Send + Sync {
    /// Whether it chooses the directories of databases, and follows `deletes_files`. Glue touches no file.
    fn manages_files(&self) -> bool;

    async fn databases(&self) -> Result<Vec<String>>;

    async fn database(&self, name: &str) -> Result<Option<Database>>;

    async fn create_database(&self, new: &Database) -> Result<()>;

    async fn alter_database(&self, new: &Database) -> Result<()>;

    /// Its files stay. Glue drops its tables with it, so the caller has to look first.
    async fn drop_database(&self, name: &str) -> Result<()>;

    async fn tables(&self, database: &str) -> Result<Vec<String>>;

    async fn table(&self, database: &str, name: &str) -> Result<Option<Table>>;

    async fn create_table(&self, new: &Table) -> Result<()>;

    /// Also renames it.
    async fn alter_table(&self, old: &Table, new: &Table) -> Result<()>;

    /// Fails with [`MetastoreError::Conflict`] unless this parameter is still that of `old`.
    async fn swap_table(&self, old: &Table, new: &Table, parameter: &str) -> Result<()>;

    async fn drop_table(&self, table: &Table, deletes_files: bool) -> Result<()>;

    /// Those that pass the filter, and perhaps more.
    async fn partition_values(&self, table: &Table, filter: &PartitionFilter)
    -> Result<Vec<PartitionValues>>;

    /// Those that exist.
    async fn partitions(&self, table: &Table, wanted: &[PartitionValues]) -> Result<Vec<Partition>>;

    /// Those that exist stay as they are.
    async fn add_partitions(&self, table: &Table, new: &[Partition]) -> Result<()>;

    async fn alter_partitions(&self, table: &Table, new: &[Partition]) -> Result<()>;

    /// Those that do not exist are no error.
    async fn drop_partitions(
        &self,
        table: &Table,
        dropped: &[PartitionValues],
        deletes_files: bool,
    ) -> Result<()>;
}

#[derive(Debug, Clone)]
pub enum MetastoreConfig {
    Thrift {
        uris: String,
    },
    Glue {
        endpoint: Option<String>,
        region: Option<String>,
        catalog_id: Option<String>,
        identity: Box<AwsIdentity>,
    },
}

impl MetastoreConfig {
    /// What Hive's settings name.
    pub fn of(settings: &Properties) -> Option<Self> {
        let setting = |name| hadoop::setting(settings, name).map(str::to_owned);
        let factory =
            setting("hive.metastore.client.factory.class").or(setting("hive.imetastoreclient.factory.class"));
        if factory.is_some_and(|class| class.contains("Glue")) {
            return Some(Self::Glue {
                endpoint: setting("aws.glue.endpoint"),
                region: setting("aws.region"),
                catalog_id: setting("hive.metastore.glue.catalogid"),
                identity: Box::default(),
            });
        }

        setting("hive.metastore.uris")
            .or(setting("hive.metastore.thrift.uris"))
            .map(|uris| Self::Thrift { uris })
    }

    /// The metastore that is a session's `spark_catalog`.
    pub fn of_session(settings: &Properties) -> Option<Self> {
        let is_allowed = settings.get("spark.sql.catalogImplementation").is_none_or(|kind| kind == "hive");
        Self::of(settings).filter(|_| is_allowed)
    }

    /// Reaches no server.
    pub fn client(self, settings: &Properties, runtime: &Arc<RuntimeEnv>) -> Arc<dyn MetastoreClient> {
        let Some(shadow) = firesteel_shadow::Shadow::current() else {
            return self.real_client(settings, runtime);
        };
        let server = match &self {
            Self::Thrift { uris } => uris.clone(),
            Self::Glue { catalog_id, .. } => format!("glue {}", catalog_id.as_deref().unwrap_or_default()),
        };
        Arc::new(ShadowMetastore::new(shadow, &server, self.real_client(settings, runtime)))
    }

    fn real_client(self, settings: &Properties, runtime: &Arc<RuntimeEnv>) -> Arc<dyn MetastoreClient> {
        match self {
            Self::Thrift { uris } => Arc::new(ThriftClient::new(uris, settings)),
            Self::Glue { endpoint, region, catalog_id, identity } => Arc::new(Glue {
                endpoint,
                region,
                catalog_id,
                identity: *identity,
                runtime: Arc::clone(runtime),
            }),
        }
    }
}
