//! Tasks write a table's new files in place, under names of their own. Their commit messages are the log's `add` actions.

use super::scan::{DeltaScanner, renamed};
use super::schema::DeltaSchema;
use super::{CHANGE_TYPE, FORMAT};
use ::arrow::compute::SortOptions;
use async_trait::async_trait;
use datafusion::common::{ScalarValue, exec_datafusion_err};
use datafusion::error::Result;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{Expr, LogicalPlan, Projection};
use datafusion::object_store::path::Path;
use firesteel_delta::{
    AddFile, CHANGE_DIRECTORY, DeltaLog, Transaction, encode_path, now_ms, properties, statistics,
};
use firesteel_operators::Arrangement;
use firesteel_sources::codec::{from_json, to_json};
use firesteel_sources::directory::{DiskStorage, Storage};
use firesteel_sources::files::hive::Partition;
use firesteel_sources::write::{
    Attempt, CommitMessage, CommitProtocol, Committer, DataWriter, WritePlan, WriteRun,
};
use firesteel_spark_files::scan::{Kind, arrow, failed};
use firesteel_spark_files::write::{ClosedFile, Destination, FileWriter, with_names};
use firesteel_spark_files::{Files, options};
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, HashSet};
use std::sync::{Arc, Mutex, PoisonError};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileKind {
    Data,
    /// Of the change data feed: the rows have [`CHANGE_TYPE`] behind the table's columns.
    Changes,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct DeltaWriter {
    files: FileWriter,
    store: String,
    root: String,
    kind: FileKind,
    /// For each partition column, whether it is a timestamp with a zone.
    instants: Vec<bool>,
    indexed_columns: usize,
}

#[async_trait]
impl DataWriter for DeltaWriter {
    fn format(&self) -> &str {
        FORMAT
    }

    fn encode(&self) -> Result<Vec<u8>> {
        to_json(self)
    }

    async fn write(
        &self,
        attempt: &Attempt,
        rows: SendableRecordBatchStream,
        context: &Arc<TaskContext>,
    ) -> Result<CommitMessage> {
        let store = context.runtime_env().object_store(ObjectStoreUrl::parse(&self.store)?)?;
        let (root, schema) = (Path::parse(&self.root)?, rows.schema());
        let directory =
            if self.kind == FileKind::Changes { root.clone().join(CHANGE_DIRECTORY) } else { root.clone() };
        // Several attempts may write one partition.
        let id = format!("{}-{:08x}", attempt.run.id, uuid::Uuid::new_v4().as_fields().0);
        let (mut added, mut unsynced) = (Vec::new(), BTreeSet::new());
        let mut on_close = |ClosedFile { path, directories, size, footer }: ClosedFile<'_>| {
            let relative =
                path.as_ref().strip_prefix(root.as_ref()).unwrap_or_default().trim_start_matches('/');
            let partitions = directories.iter().filter_map(|name| Partition::parse(name)).zip(&self.instants);
            // Without a zone, readers would take the time to be in their session's.
            let value = |(Partition { column, value }, is_instant): (Partition, &bool)| {
                (column, value.map(|text| if *is_instant { text.replace(' ', "T") + "Z" } else { text }))
            };
            added.push(AddFile {
                path: encode_path(relative),
                partition_values: partitions.map(value).collect(),
                size,
                modification_time: now_ms(),
                stats: Some(statistics::of_footer(footer, &schema, self.indexed_columns)),
                ..AddFile::default()
            });
            let above = std::path::Path::new(path.as_ref())
                .ancestors()
                .take_while(|above| above.starts_with(&self.root));
            unsynced.extend(above.map(|above| above.display().to_string()));
        };
        let to = Destination {
            store,
            directory,
            id: &id,
            number: attempt.partition,
            on_close: Some(&mut on_close),
        };
        let count = self.files.write_to(to, rows).await?;
        if self.store.starts_with("file:") {
            DiskStorage
                .sync(unsynced.into_iter().collect())
                .await
                .map_err(|error| exec_datafusion_err!("{error}"))?;
        }
        Ok(CommitMessage::new(count, to_json(&added)?))
    }
}

pub(super) fn added_files(messages: &[CommitMessage]) -> Result<Vec<AddFile>> {
    Ok(messages
        .iter()
        .map(|message| from_json::<Vec<AddFile>>(&message.payload))
        .collect::<Result<Vec<_>>>()?
        .concat())
}

pub(super) async fn abort(log: &DeltaLog, run: &WriteRun) {
    // What stays is left for VACUUM.
    let _ = log.delete_files_of(&run.id).await;
}

/// Keeps the files of a write for a transaction that may have several.
#[derive(Debug)]
pub struct WrittenFiles {
    log: DeltaLog,
    files: Mutex<Vec<AddFile>>,
}

impl WrittenFiles {
    pub fn take(&self) -> Vec<AddFile> {
        std::mem::take(&mut self.files.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

#[async_trait]
impl Committer for WrittenFiles {
    async fn begin(&self, _: &WriteRun, _: &RuntimeEnv) -> Result<()> {
        Ok(())
    }

    async fn commit(&self, _: &WriteRun, messages: &[CommitMessage], _: &RuntimeEnv) -> Result<()> {
        *self.files.lock().unwrap_or_else(PoisonError::into_inner) = added_files(messages)?;
        Ok(())
    }

    async fn abort(&self, run: &WriteRun, _: &RuntimeEnv) {
        abort(&self.log, run).await;
    }
}

fn with_change_type(mut columns: Vec<Field>, kind: FileKind) -> Vec<Field> {
    columns.extend((kind == FileKind::Changes).then(|| Field::new(CHANGE_TYPE, DataType::String, true)));
    columns
}

/// A write of rows that have the table's columns under their physical names.
pub(super) fn plan(
    files: &Files<'_>,
    transaction: &Transaction,
    (kind, options): (FileKind, &Options),
    mut arrangement: Arrangement,
    committer: Arc<dyn Committer>,
) -> Result<WritePlan, Condition> {
    let (log, schema) = (transaction.log(), DeltaSchema::of(transaction.metadata())?);
    let (columns, partition_by) = (with_change_type(schema.physical(), kind), schema.partition_by);
    let stored = columns
        .iter()
        .enumerate()
        .filter(|(at, _)| !partition_by.contains(at))
        .map(|(_, field)| field.clone());
    if properties::column_mapping(transaction.metadata()).is_some()
        && !files.flag("spark.sql.parquet.fieldId.write.enabled", true)
    {
        return Err(options::invalid(
            "a table with column mapping needs spark.sql.parquet.fieldId.write.enabled=true",
        ));
    }
    // The rows of one file follow each other, so that one is open at a time.
    let by_file = arrangement.file.iter().chain(&partition_by).map(|at| (*at, SortOptions::default()));
    arrangement.order.splice(..0, by_file.collect::<Vec<_>>());
    let mut options = options.clone();
    options.insert("timezone".to_owned(), "UTC".to_owned());
    let writer = DeltaWriter {
        store: log.url.as_str().to_owned(),
        root: log.root.to_string(),
        kind,
        instants: partition_by.iter().map(|at| columns[*at].data_type == DataType::Timestamp).collect(),
        indexed_columns: if kind == FileKind::Data {
            properties::indexed_columns(transaction.metadata())
        } else {
            0
        },
        files: FileWriter::new(
            Kind::Parquet,
            &options,
            files,
            stored.collect(),
            partition_by,
            arrangement.file,
        )?,
    };
    Ok(WritePlan {
        schema: arrow(&columns),
        writer: Arc::new(writer),
        commit: CommitProtocol::Committer(committer),
        arrangement,
    })
}

/// The plan that writes files for a transaction, and where they are once it has run. `input` has the table's columns, and behind
/// them those that arrange the rows.
pub fn delta_write_plan(
    files: &Files<'_>,
    transaction: &Transaction,
    (kind, options): (FileKind, &Options),
    mut input: LogicalPlan,
    arrangement: Arrangement,
) -> Result<(LogicalPlan, Arc<WrittenFiles>), Condition> {
    let written = Arc::new(WrittenFiles { log: transaction.log().clone(), files: Mutex::default() });
    let plan = plan(files, transaction, (kind, options), arrangement, Arc::clone(&written) as _)?;
    if properties::column_mapping(transaction.metadata()).is_some() {
        let schema = DeltaSchema::of(transaction.metadata())?;
        let mut columns: Vec<Expr> = input.schema().columns().into_iter().map(Expr::Column).collect();
        for (column, (logical, physical)) in
            columns.iter_mut().zip(schema.columns().iter().zip(schema.physical()))
        {
            *column = renamed(column.clone(), &logical.data_type, &physical.data_type, files.session)?
                .alias(physical.name);
        }
        input = LogicalPlan::Projection(Projection::try_new(columns, Arc::new(input)).map_err(failed)?);
    }
    Ok((with_names(plan, input, true)?, written))
}

/// Which files a write replaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Overwrite {
    All,
    /// Those of the partitions that get new files.
    Partitions,
}

impl DeltaScanner {
    /// Once the transaction has its new files.
    pub fn overwrite(&self, transaction: &mut Transaction, scope: Overwrite) -> Result<(), Condition> {
        let written = transaction.added.iter().filter(|_| scope == Overwrite::Partitions);
        #[allow(clippy::mutable_key_type)]
        let partitions: HashSet<Vec<ScalarValue>> =
            written.map(|file| self.partition_values(file)).collect::<Result<_, _>>()?;
        let scanner = self.clone();
        let is_replaced = move |file: &AddFile| -> Result<bool, Condition> {
            Ok(scope == Overwrite::All || partitions.contains(&scanner.partition_values(file)?))
        };
        let Some(base) = transaction.base().cloned() else { return Ok(()) };
        for file in base.files() {
            if is_replaced(file)? {
                transaction.removed.push(Arc::clone(file));
            }
        }
        let any_replaced =
            move |files: &[Arc<AddFile>]| files.iter().any(|file| is_replaced(file).unwrap_or(true));
        transaction.reads.push(Arc::new(any_replaced));
        Ok(())
    }
}
