//! The adapters through which the shared scenarios reach a format: one for each `LakeFormat`, one for Delta.

use super::model::{Change, TableFile, TableState, TableWrite};
use super::table::TestTable;
use async_trait::async_trait;
use firesteel_delta::{AddFile, Metadata};
use firesteel_lake::{
    DataFile, Datum, Definition, FileScanTask, LakeFormat, Overwrite, PartitionField, Result, Transaction,
    Transform, Version, commit_all,
};
use firesteel_spark_lakes::delta::condition;
use firesteel_spark_lakes::delta::schema::DeltaSchema;
use firesteel_spark_tree::{DataType, Field};
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use std::sync::Arc;

pub type TestFormat = &'static dyn FormatAdapter;
/// A transaction that has read its table. It commits when it is awaited.
pub type PendingCommit = LocalBoxFuture<'static, Result<()>>;

pub const DELTA: TestFormat = &DeltaAdapter;
pub const ICEBERG: TestFormat = &LakeAdapter { format: &firesteel_iceberg::Iceberg, checkpoint_interval: 10 };
pub const PAIMON: TestFormat = &LakeAdapter { format: &firesteel_paimon::Paimon, checkpoint_interval: 30 };

#[derive(Debug, Clone, Copy)]
pub struct HistoryEntry {
    pub id: i64,
    pub timestamp_ms: i64,
}

#[async_trait(?Send)]
pub trait FormatAdapter {
    fn name(&self) -> &'static str;

    /// After so many appends the next commit writes a checkpoint, or merges manifests.
    fn checkpoint_interval(&self) -> usize;

    async fn begin(&self, table: &TestTable, write: &TableWrite) -> Result<PendingCommit>;

    async fn read(&self, table: &TestTable, version: Option<Version>) -> Result<Option<TableState>>;

    /// The oldest first.
    async fn history(&self, table: &TestTable) -> Vec<HistoryEntry>;
}

fn columns<'a>(names: impl IntoIterator<Item = &'a String>) -> Vec<Field> {
    names.into_iter().map(|name| Field::new(name, DataType::Long, true)).collect()
}

fn state(columns: &[Field], files: Vec<TableFile>) -> TableState {
    let state = TableState {
        columns: columns.iter().map(|column| column.name.clone()).collect(),
        files: files.iter().cloned().collect(),
    };
    assert_eq!(state.files.len(), files.len(), "a file is listed twice: {files:?}");
    state
}

/// The first `keys` columns partition it, and have to be of primitive types.
pub fn definition(columns: Vec<Field>, keys: usize) -> Definition {
    let key = |(column, source_id): (&Field, i32)| PartitionField {
        source_id,
        transform: Transform::Identity,
        name: column.name.clone(),
    };
    let partitioning = columns.iter().zip(1..).take(keys).map(key).collect();

    let mut definition = Definition { partitioning, ..Definition::default() };
    definition.set_columns(columns);
    definition
}

struct LakeAdapter {
    format: &'static dyn LakeFormat,
    checkpoint_interval: usize,
}

fn lake_file(task: &FileScanTask) -> TableFile {
    let [Datum::Long(partition)] = task.file.partition[..] else { panic!("{task:?}") };
    TableFile { partition, path: task.file.path.split_once("/t/").unwrap().1.to_owned() }
}

#[async_trait(?Send)]
impl FormatAdapter for LakeAdapter {
    fn name(&self) -> &'static str {
        self.format.name()
    }

    fn checkpoint_interval(&self) -> usize {
        self.checkpoint_interval
    }

    async fn begin(&self, table: &TestTable, write: &TableWrite) -> Result<PendingCommit> {
        let change = write.change;
        let base = if change == Change::Create {
            let mut new = definition(columns(&TableState::empty().columns), 1);
            let interval = self.checkpoint_interval.to_string();
            new.properties.insert("commit.manifest.min-count-to-merge".to_owned(), interval);
            self.format.stage(&table.io(), &table.location(), "t", new)?
        } else {
            table.open(self.format).await?.unwrap()
        };

        let mut transaction = Transaction::begin(Arc::clone(&base), change.operation());
        let is_removed = move |task: &FileScanTask| change.removes(lake_file(task).partition);
        match change {
            Change::Create | Change::Append(_) => {}
            Change::Overwrite => transaction.overwrite = Some(Overwrite::All),
            Change::OverwritePartition(_) => transaction.overwrite = Some(Overwrite::Partitions),
            Change::Update(_) | Change::Delete(_) | Change::Compact(_) => {
                transaction.removed =
                    base.files().await?.iter().filter(|task| is_removed(task)).cloned().collect();
                if !transaction.is_compaction() {
                    transaction.reads.push(Arc::new(move |tasks| tasks.iter().any(is_removed)));
                }
            }
            Change::AddColumn => {
                let mut wider = Definition::clone(base.definition());
                wider.set_columns([wider.columns.clone(), columns(&write.column)].concat());
                transaction.set_definition(wider)?;
            }
        }

        let added = write.files.iter().map(|file| DataFile {
            path: format!("{}/{}", table.location(), file.path),
            partition: vec![Datum::Long(file.partition)],
            rows: 1,
            ..DataFile::default()
        });
        transaction.add(added.collect());
        transaction.write_id = write.write_id.clone();

        Ok(async move { commit_all(&[transaction]).await.map(drop) }.boxed_local())
    }

    async fn read(&self, table: &TestTable, version: Option<Version>) -> Result<Option<TableState>> {
        let Some(mut opened) = table.open(self.format).await? else { return Ok(None) };
        if let Some(version) = version {
            opened = opened.as_of(&version).await?;
        }

        let files = opened.files().await?.iter().map(lake_file).collect();
        Ok(Some(state(&opened.definition().columns, files)))
    }

    async fn history(&self, table: &TestTable) -> Vec<HistoryEntry> {
        let opened = table.open(self.format).await.unwrap().unwrap();
        let snapshots = opened.history(usize::MAX).await.unwrap();
        snapshots
            .iter()
            .rev()
            .map(|own| HistoryEntry { id: own.id, timestamp_ms: own.timestamp_ms })
            .collect()
    }
}

struct DeltaAdapter;

fn delta_file(file: &Arc<AddFile>) -> TableFile {
    TableFile { partition: file.partition_value("p").unwrap().parse().unwrap(), path: file.path.clone() }
}

#[async_trait(?Send)]
impl FormatAdapter for DeltaAdapter {
    fn name(&self) -> &'static str {
        "delta"
    }

    fn checkpoint_interval(&self) -> usize {
        10
    }

    async fn begin(&self, table: &TestTable, write: &TableWrite) -> Result<PendingCommit> {
        let change = write.change;
        // As a new process does, so that the requests of the replay are steps, too.
        let log = table.uncached().delta_log();
        let base = if change == Change::Create { None } else { log.latest().await.map_err(condition)? };

        let mut transaction =
            firesteel_delta::Transaction::begin(&log, base.clone(), change.operation()).map_err(condition)?;
        let is_removed = move |file: &Arc<AddFile>| change.removes(delta_file(file).partition);
        match change {
            Change::Append(_) => {}
            Change::Compact(_) => transaction.changes_data = false,
            Change::Create | Change::AddColumn => {
                let mut metadata = Metadata::clone(transaction.metadata());
                let new = write.column.clone().map_or(TableState::empty().columns, |name| vec![name]);
                let all = [DeltaSchema::of(&metadata)?.stored, columns(&new)].concat();
                metadata.schema_string = DataType::Struct(all).json();
                metadata.partition_columns = vec!["p".to_owned()];
                transaction.set_metadata(metadata).map_err(condition)?;
            }
            _ => transaction.reads.push(Arc::new(move |files: &[Arc<AddFile>]| files.iter().any(is_removed))),
        }

        let live = base.iter().flat_map(|base| base.files());
        let added = write.files.iter().map(|file| AddFile {
            path: file.path.clone(),
            partition_values: [("p".to_owned(), Some(file.partition.to_string()))].into(),
            ..AddFile::default()
        });
        transaction.removed = live.filter(|file| is_removed(file)).cloned().collect();
        transaction.added = added.collect();
        transaction.write_id = write.write_id.clone();

        let commit = async move {
            // Delta leaves this check to the statement.
            if transaction.is_repeated() {
                return Ok(());
            }
            transaction.commit().await.map(drop).map_err(condition)
        };
        Ok(commit.boxed_local())
    }

    async fn read(&self, table: &TestTable, version: Option<Version>) -> Result<Option<TableState>> {
        let log = table.delta_log();
        let Some(mut snapshot) = log.latest().await.map_err(condition)? else { return Ok(None) };
        if let Some(version) = version {
            let number = match version {
                Version::Named(number) => number.parse().unwrap(),
                Version::AtMillis(time) => log.version_at(&snapshot, time).await.map_err(condition)?,
            };
            snapshot = log.at_version(number).await.map_err(condition)?;
        }

        let files = snapshot.files().map(delta_file).collect();
        Ok(Some(state(&DeltaSchema::of(&snapshot.metadata)?.stored, files)))
    }

    async fn history(&self, table: &TestTable) -> Vec<HistoryEntry> {
        let log = table.delta_log();
        let times = log.timestamps(&log.latest().await.unwrap().unwrap()).await.unwrap();
        times
            .into_iter()
            .map(|(id, timestamp_ms)| HistoryEntry { id: id.cast_signed(), timestamp_ms })
            .collect()
    }
}
