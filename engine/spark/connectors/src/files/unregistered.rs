//! The commit of files and the registration of their partitions are two steps. A note in the table's control directory lets the
//! next statement take the second step for a driver that has died between them.

use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_sources::catalog::CatalogError;
use firesteel_sources::directory::CONTROL_DIRECTORY;
use firesteel_sources::partitions::PartitionValues;
use firesteel_sources::warehouse::{Storage, normalized};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::Table;
use firesteel_spark_tree::Condition;
use futures::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

const PREFIX: &str = "unregistered-";
const LISTED_AT_ONCE: usize = 32;

/// After this, a write whose files have not come is taken for dead.
const LONGEST_COMMIT: Duration = Duration::from_secs(86_400);

#[derive(Debug, Serialize, Deserialize)]
struct Content {
    written: SystemTime,
    /// `None` for a new table, of which all directories are partitions.
    partitions: Option<Vec<NewPartition>>,
}

#[derive(Debug, Serialize, Deserialize)]
struct NewPartition {
    values: PartitionValues,
    /// What its directory had before the commit. These files alone do not make it a partition.
    old_files: BTreeSet<String>,
}

#[derive(Debug, Clone)]
pub struct RegistrationNote {
    storage: Storage,
    directory: String,
    name: String,
}

impl RegistrationNote {
    /// Nothing is written yet.
    pub fn new(runtime: Arc<RuntimeEnv>, table: &Table) -> Self {
        Self {
            storage: Storage::Durable(runtime),
            directory: format!("{}/{CONTROL_DIRECTORY}", normalized(table.location())),
            name: format!("{PREFIX}{}", uuid::Uuid::new_v4().simple()),
        }
    }

    fn location(&self) -> String {
        format!("{}/{}", self.directory, self.name)
    }

    /// Before the commit of files in these new partitions.
    pub async fn write_partitions(
        &self,
        table: &Table,
        new: BTreeSet<PartitionValues>,
    ) -> Result<(), CatalogError> {
        let with_files = |values: PartitionValues| async move {
            let old_files = self.files(table, &values).await?;
            Ok::<_, CatalogError>(NewPartition { values, old_files })
        };
        let partitions = stream::iter(new).map(with_files).buffered(LISTED_AT_ONCE).try_collect().await?;
        self.write(Some(partitions)).await
    }

    /// Before the entry of a table whose files are committed.
    pub async fn write_whole_table(&self) -> Result<(), CatalogError> {
        self.write(None).await
    }

    async fn write(&self, partitions: Option<Vec<NewPartition>>) -> Result<(), CatalogError> {
        let content = serde_json::json!(Content { written: SystemTime::now(), partitions });
        // A commit that is tried again writes its note again.
        let earlier = self.storage.read(&self.location()).await?;
        self.storage.write(&self.location(), content.to_string().into(), earlier).await.map(drop)
    }

    async fn files(&self, table: &Table, values: &PartitionValues) -> Result<BTreeSet<String>, CatalogError> {
        let directory = normalized(&table.default_partition(values.clone()).location);
        Ok(self.storage.committed_files(&directory).await?.into_iter().collect())
    }

    /// A note that stays does no harm, so this cannot fail.
    pub fn delete(&self, cx: &StatementContext<'_>) {
        let _ = cx.in_catalog(async {
            if let Some(version) = self.storage.read(&self.location()).await? {
                self.storage.delete(&self.location(), version).await?;
                self.storage.delete_if_empty(&self.directory).await;
            }
            Ok(())
        });
    }

    /// Registers the noted partitions whose files have come. Returns whether nothing is left to wait for.
    pub fn register(&self, cx: &StatementContext<'_>, table: &Table) -> Result<bool, Condition> {
        let stored = cx.in_catalog(self.storage.read(&self.location()))?;
        let content = stored.and_then(|stored| serde_json::from_slice::<Content>(&stored.bytes).ok());
        let Some((content, (metastore, entry))) = content.zip(table.metastore()) else { return Ok(false) };
        let Some(noted) = content.partitions else {
            return cx.recover_partitions(table, true, false).map(|()| true);
        };

        let mut committed = Vec::new();
        for partition in &noted {
            if !cx.in_catalog(self.files(table, &partition.values))?.is_subset(&partition.old_files) {
                committed.push(table.default_partition(partition.values.clone()));
            }
        }
        cx.in_catalog(metastore.add_partitions(entry, &committed))?;
        Ok(committed.len() == noted.len() || content.written.elapsed().is_ok_and(|age| age > LONGEST_COMMIT))
    }
}

/// Registers what other writes have committed. Whoever lacks the right is told, and goes on with the registered partitions.
pub fn finish_registrations(cx: &StatementContext<'_>, table: &Table) {
    if table.registered_partitions().is_none() {
        return;
    }

    let any = RegistrationNote::new(cx.engine.context().runtime_env(), table);
    let names = cx.in_catalog(any.storage.children(&any.directory)).unwrap_or_default();
    for name in names.into_iter().filter(|name| name.starts_with(PREFIX)) {
        let note = RegistrationNote { name, ..any.clone() };
        match note.register(cx, table) {
            Ok(true) => note.delete(cx),
            Ok(false) => {}
            Err(error) => cx.engine.notify(format!(
                "a write to `{}` has not registered its partitions, so their rows are left out; MSCK REPAIR TABLE registers them: {}",
                table.name, error.message
            )),
        }
    }
}
