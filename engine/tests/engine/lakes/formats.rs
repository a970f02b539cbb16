//! The adapter through which the shared scenarios reach a format.

use super::model::{Change, TableFile, TableState, TableWrite};
use super::table::TestTable;
use firesteel_lake::{
    DataFile, Datum, Definition, FileScanTask, Overwrite, PartitionField, Result, Transaction, Transform,
    Version, commit_all,
};
use firesteel_spark_lakes::lake::SparkFormat;
use firesteel_spark_tree::{DataType, Field};
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use std::sync::Arc;

pub type TestFormat = &'static LakeAdapter;
/// A transaction that has read its table. It commits when it is awaited.
pub type PendingCommit = LocalBoxFuture<'static, Result<()>>;

pub const DELTA: TestFormat = &LakeAdapter { format: &firesteel_delta::Delta, checkpoint_interval: 10 };
pub const ICEBERG: TestFormat = &LakeAdapter { format: &firesteel_iceberg::Iceberg, checkpoint_interval: 10 };
pub const PAIMON: TestFormat = &LakeAdapter { format: &firesteel_paimon::Paimon, checkpoint_interval: 30 };

#[derive(Debug, Clone, Copy)]
pub struct HistoryEntry {
    pub id: i64,
    pub timestamp_ms: i64,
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

pub struct LakeAdapter {
    pub format: &'static dyn SparkFormat,
    checkpoint_interval: usize,
}

fn lake_file(task: &FileScanTask) -> TableFile {
    let partition = match &task.file.partition[..] {
        [Datum::Long(partition)] => *partition,
        [Datum::Text(partition)] if task.file.entry.is_some() => partition.parse().unwrap(),
        _ => panic!("{task:?}"),
    };
    TableFile { partition, path: task.file.path.split_once("/t/").unwrap().1.to_owned() }
}

impl LakeAdapter {
    pub fn name(&self) -> &'static str {
        self.format.name()
    }

    /// After so many appends the next commit writes a checkpoint, or merges manifests.
    pub fn checkpoint_interval(&self) -> usize {
        self.checkpoint_interval
    }

    pub async fn begin(&self, table: &TestTable, write: &TableWrite) -> Result<PendingCommit> {
        let change = write.change;
        let has_plain_files = self.format.rules().has_plain_files;
        // As a new process does, so that the requests of a log's replay are steps, too.
        let table = &if self.name() == "delta" { table.uncached() } else { table.clone() };
        let base = if change == Change::Create {
            let mut new = self.format.with_columns(
                &Definition::default(),
                columns(&TableState::empty().columns),
                &["p".to_owned()],
            )?;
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
                let wider = [base.definition().columns.clone(), columns(&write.column)].concat();
                transaction.set_definition(self.format.with_columns(base.definition(), wider, &[])?)?;
            }
        }

        let added = write.files.iter().map(|file| DataFile {
            path: format!("{}/{}", table.location(), file.path),
            partition: vec![if has_plain_files {
                Datum::Text(file.partition.to_string())
            } else {
                Datum::Long(file.partition)
            }],
            rows: 1,
            ..DataFile::default()
        });
        transaction.add(added.collect());
        transaction.write_id = write.write_id.clone();

        Ok(async move { commit_all(&[transaction]).await.map(drop) }.boxed_local())
    }

    pub async fn read(&self, table: &TestTable, version: Option<Version>) -> Result<Option<TableState>> {
        let Some(mut opened) = table.open(self.format).await? else { return Ok(None) };
        if let Some(version) = version {
            opened = opened.as_of(&version).await?;
        }

        let files = opened.files().await?.iter().map(lake_file).collect();
        Ok(Some(state(&opened.definition().columns, files)))
    }

    /// The oldest first.
    pub async fn history(&self, table: &TestTable) -> Vec<HistoryEntry> {
        let opened = table.open(self.format).await.unwrap().unwrap();
        let snapshots = opened.history(usize::MAX).await.unwrap();
        snapshots
            .iter()
            .rev()
            .map(|own| HistoryEntry { id: own.id, timestamp_ms: own.timestamp_ms })
            .collect()
    }
}
