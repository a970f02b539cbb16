//! One version of a Delta table. A snapshot's id is the number of its version.

use crate::history::info_text;
use crate::row_tracking;
use crate::schema::DeltaSchema;
use crate::{
    Action, AddFile, CHANGE_DIRECTORY, Commit, DeltaError, DeltaLog, FORMAT, Metadata, Protocol, Snapshot,
    commit, properties, protocol,
};
use async_trait::async_trait;
use firesteel_lake::definition::with_positions;
use firesteel_lake::error::{invalid, not_joinable};
use firesteel_lake::row_deletes::DeleteEncoding;
use firesteel_lake::{
    Attempt, ChangeKind, DataFile, Datum, Definition, FileEncoding, FileIO, FileLayout, FileScanTask,
    FormatRules, LakeCatalog, LakeError, LakeFormat, LakeTable, Maintenance, MetadataRows, PartitionField,
    PreparedCommit, Properties, Result, SnapshotInfo, TableColumns, Transaction, Version, WinningCommit,
    lost_race,
};
use firesteel_sources::files::deletion_vector::RowMask;
use firesteel_types::{Condition, Field};
use std::any::Any;
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

#[derive(Debug)]
pub struct Delta;

#[async_trait]
impl LakeFormat for Delta {
    fn name(&self) -> &'static str {
        FORMAT
    }

    fn commit_directory(&self) -> &'static str {
        crate::log::DIRECTORY
    }

    fn rules(&self) -> FormatRules {
        FormatRules {
            is_serializable: true,
            versions_definition: true,
            has_plain_files: true,
            reports_row_counts: true,
            ..FormatRules::default()
        }
    }

    fn catalog(&self, name: &str, _: Properties, _: FileIO) -> Result<Arc<dyn LakeCatalog>> {
        Err(Condition::unsupported(format!("the Delta catalog {name}")).instead("spark_catalog"))
    }

    async fn open(&self, io: &FileIO, location: &str, _: &str) -> Result<Option<Arc<dyn LakeTable>>> {
        let log = DeltaLog::at(io, location)?;
        Ok(log.latest().await?.map(|snapshot| DeltaTable::new(io, &log, snapshot) as _))
    }

    fn stage(
        &self,
        io: &FileIO,
        location: &str,
        _: &str,
        definition: Definition,
    ) -> Result<Arc<dyn LakeTable>> {
        let mut snapshot = Snapshot::default();
        snapshot.metadata = Arc::new(Metadata::of_new_table().with_definition(&definition));
        Ok(DeltaTable::new(io, &DeltaLog::at(io, location)?, Arc::new(snapshot)))
    }

    fn is_table(&self, children: &BTreeSet<String>) -> bool {
        children.contains(crate::log::DIRECTORY)
    }

    fn stored_columns(&self, columns: Vec<Field>) -> Vec<Field> {
        columns
    }

    fn retention_properties(&self, retention_ms: i64) -> Properties {
        let interval = format!("interval {} seconds", retention_ms.unsigned_abs().div_ceil(1000));
        [properties::RETENTION, properties::LOG_RETENTION]
            .map(|key| (key.to_owned(), interval.clone()))
            .into()
    }

    fn merge_on_read_properties(&self) -> Properties {
        [(properties::DELETION_VECTORS.to_owned(), "true".to_owned())].into()
    }

    fn change_directory(&self, definition: &Definition) -> Option<&'static str> {
        definition.is_on(properties::CHANGE_DATA_FEED).then_some(CHANGE_DIRECTORY)
    }

    fn condition(&self, error: LakeError, message: String) -> Condition {
        DeltaError::of(error, message).into()
    }
}

pub struct DeltaTable {
    pub log: DeltaLog,
    /// Without a protocol until the table is created.
    pub snapshot: Arc<Snapshot>,
    io: FileIO,
    name: String,
    location: String,
    /// Empty if the schema cannot be read. Such a table still has a history.
    definition: Arc<Definition>,
    partitioning: Arc<[PartitionField]>,
    partition_keys: Result<Vec<String>>,
    files: OnceLock<Result<Arc<[FileScanTask]>>>,
}

impl std::fmt::Debug for DeltaTable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "DeltaTable({})", self.name)
    }
}

impl DeltaTable {
    pub fn new(io: &FileIO, log: &DeltaLog, snapshot: Arc<Snapshot>) -> Arc<Self> {
        let definition = snapshot.metadata.definition().unwrap_or_default();
        Arc::new(Self {
            log: log.clone(),
            io: io.clone(),
            name: log.shown(),
            location: log.address(&log.root),
            partitioning: definition.partitioning.as_slice().into(),
            partition_keys: DeltaSchema::of(&snapshot.metadata).map(|schema| schema.partition_keys()),
            definition: Arc::new(definition),
            snapshot,
            files: OnceLock::new(),
        })
    }

    pub fn of(table: &Arc<dyn LakeTable>) -> Result<Arc<Self>> {
        let any: Arc<dyn Any + Send + Sync> = Arc::<dyn LakeTable>::clone(table);
        any.downcast().map_err(|_| invalid(format!("{} is no Delta table", table.name())))
    }

    /// A file of any version, to be read with this version's columns. Its statistics stay unparsed.
    pub fn task(&self, add: &Arc<AddFile>) -> Result<FileScanTask> {
        let value =
            |key: &String| add.partition_value(key).map_or(Datum::Null, |text| Datum::Text(text.to_owned()));
        let file = DataFile {
            path: self.log.address(&self.log.resolve(&add.path)?),
            size: add.size,
            first_row_id: add.base_row_id,
            sequence_number: add.default_row_commit_version.unwrap_or(0),
            partitioning: Arc::clone(&self.partitioning),
            partition: self.partition_keys.as_ref().map_err(Clone::clone)?.iter().map(value).collect(),
            entry: Some(Arc::clone(add) as _),
            ..DataFile::default()
        };

        let deleted =
            add.deletion_vector.as_ref().map(|vector| self.log.deletion_vector(vector)).transpose()?;
        let mask = deleted.map(|deleted| Arc::new(RowMask { deleted: Some(deleted), only: None }));
        Ok(FileScanTask { mask, ..FileScanTask::new(file) })
    }

    pub fn tasks<'f>(&self, files: impl IntoIterator<Item = &'f Arc<AddFile>>) -> Result<Vec<FileScanTask>> {
        files.into_iter().map(|add| self.task(add)).collect()
    }

    /// What a commit has done, and the files with its new rows.
    pub fn change_in(&self, actions: &[Action]) -> Result<(ChangeKind, Vec<FileScanTask>)> {
        let added = actions.iter().filter_map(|action| action.add.as_ref());
        let added = self.tasks(added.filter(|file| file.data_change))?;
        let removes =
            actions.iter().any(|action| action.remove.as_ref().is_some_and(|file| file.data_change));

        let kind = match (added.is_empty(), removes) {
            (false, false) => ChangeKind::Append,
            (false, true) => ChangeKind::Overwrite,
            (true, false) => ChangeKind::Compaction,
            (true, true) => ChangeKind::Delete,
        };
        Ok((kind, added))
    }

    /// The newest commits first, each with its `commitInfo` alone.
    pub async fn commit_infos(&self, limit: usize) -> Result<Vec<Commit>> {
        let times = self.log.timestamps(&self.snapshot).await?;
        let Some(first) = times.keys().rev().take(limit).next_back() else { return Ok(Vec::new()) };

        let commits =
            self.log.commits(&times, *first..=self.snapshot.version, |action| action.commit_info.is_some());
        Ok(commits.await?.into_iter().rev().collect())
    }

    /// What stays the same keeps its writer's spelling.
    pub fn metadata_for(&self, definition: &Definition) -> Metadata {
        let old = &self.snapshot.metadata;
        if *definition == *self.definition {
            return Metadata::clone(old);
        }

        let mut new = old.with_definition(definition);
        if definition.columns == self.definition.columns {
            new.schema_string.clone_from(&old.schema_string);
        }
        new
    }

    /// What a commit of this definition stores. The protocol rises as far as that needs.
    pub(crate) fn upgraded(&self, definition: &Definition) -> (Protocol, Metadata) {
        let mut metadata = self.metadata_for(definition);
        let protocol = match self.exists().then_some(&self.snapshot.protocol) {
            Some(old) if metadata == *self.snapshot.metadata => old.clone(),
            old => protocol::upgraded(old, &mut metadata),
        };
        (protocol, metadata)
    }
}

pub(crate) fn version_after(snapshot_id: Option<i64>) -> u64 {
    snapshot_id.map_or(0, |id| id.cast_unsigned().saturating_add(1))
}

#[async_trait]
impl LakeTable for DeltaTable {
    fn format(&self) -> &'static dyn LakeFormat {
        &Delta
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn location(&self) -> &str {
        &self.location
    }

    fn io(&self) -> &FileIO {
        &self.io
    }

    fn id(&self) -> String {
        self.snapshot.metadata.id.clone()
    }

    fn exists(&self) -> bool {
        self.snapshot.protocol.min_reader_version != 0
    }

    fn definition(&self) -> &Arc<Definition> {
        &self.definition
    }

    fn columns(&self, definition: &Definition) -> Result<TableColumns> {
        let metadata = self.metadata_for(definition);
        let schema = DeltaSchema::of(&metadata)?;
        Ok(TableColumns {
            logical: schema.columns(),
            declared: schema.declared(),
            physical: with_positions(schema.physical()),
            are_read_by_id: properties::column_mapping(&metadata) == Some("id"),
        })
    }

    fn snapshot_id(&self) -> Option<i64> {
        self.exists().then_some(self.snapshot.version.cast_signed())
    }

    async fn commit_time(&self, version: i64) -> Option<i64> {
        let actions = self.log.commit(version.cast_unsigned()).await.ok()?;
        actions.iter().find_map(|action| action.commit_info.as_ref()?.get("timestamp")?.as_i64())
    }

    async fn history(&self, limit: usize) -> Result<Vec<SnapshotInfo>> {
        let info = |commit: &Commit| SnapshotInfo {
            id: commit.version.cast_signed(),
            parent_id: commit.version.checked_sub(1).map(u64::cast_signed),
            timestamp_ms: commit.timestamp_ms,
            operation: info_text(&commit.actions, "operation").unwrap_or_default().to_owned(),
            summary: Properties::new(),
            writer: info_text(&commit.actions, "engineInfo").map(str::to_owned),
        };
        Ok(self.commit_infos(limit).await?.iter().map(info).collect())
    }

    async fn as_of(&self, version: &Version) -> Result<Arc<dyn LakeTable>> {
        let version = match version {
            Version::Named(name) => name.parse().map_err(|_| invalid(format!("{name} is no version")))?,
            Version::AtMillis(time) => self.log.version_at(&self.snapshot, *time).await?,
        };
        Ok(Self::new(&self.io, &self.log, self.log.at_version(version).await?))
    }

    async fn files(&self) -> Result<Arc<[FileScanTask]>> {
        self.files.get_or_init(|| self.tasks(self.snapshot.files()).map(Arc::from)).clone()
    }

    /// In the order in which the offsets of Delta's streams count them.
    async fn files_at(&self, id: i64) -> Result<Arc<[FileScanTask]>> {
        let snapshot = self.log.at_version(id.cast_unsigned()).await?;
        let mut files = Vec::from_iter(snapshot.files());
        files.sort_by_key(|file| (file.modification_time, &file.path));
        self.tasks(files).map(Arc::from)
    }

    async fn change_of(&self, id: i64) -> Result<(ChangeKind, Arc<[FileScanTask]>)> {
        let (kind, added) = self.change_in(&self.log.commit(id.cast_unsigned()).await?)?;
        Ok((kind, added.into()))
    }

    async fn refresh(&self) -> Result<Option<Arc<dyn LakeTable>>> {
        Delta.open(&self.io, &self.location, &self.name).await
    }

    fn normalized(&self, definition: Definition) -> Result<Definition> {
        let mut metadata = self.metadata_for(&definition);
        row_tracking::name_columns(&self.snapshot.metadata, &mut metadata);
        metadata.definition()
    }

    fn check_change(&self, definition: &Definition, _: bool) -> Result<()> {
        let (protocol, _) = self.upgraded(definition);
        protocol::check_writable(&self.snapshot.protocol, &self.name)?;
        Ok(protocol::check_writable(&protocol, &self.name)?)
    }

    fn check_removal(&self) -> Result<()> {
        if !properties::is_on(&self.snapshot.metadata, properties::APPEND_ONLY) {
            return Ok(());
        }
        let message = format!("{} takes only appends; set delta.appendOnly to false first", self.name);
        Err(Condition::new("DELTA_CANNOT_MODIFY_APPEND_ONLY", "42809", message))
    }

    fn lineage_columns(&self) -> Option<[firesteel_types::Field; 2]> {
        row_tracking::columns(&self.snapshot.metadata)
    }

    fn delete_encoding(&self, operation: &str) -> Option<DeleteEncoding> {
        let has_vectors = self.definition.is_on(properties::DELETION_VECTORS)
            && self.snapshot.protocol.features().contains("deletionVectors");
        (has_vectors && ["DELETE", "UPDATE", "MERGE"].contains(&operation))
            .then_some(DeleteEncoding::DeletionVectors)
    }

    fn layout(&self, definition: &Definition) -> Result<FileLayout> {
        self.check_change(definition, false)?;
        let statistics = crate::statistics::indexed(&self.metadata_for(definition))?;
        Ok(FileLayout { directory: self.location.clone(), encoding: FileEncoding::Plain { statistics } })
    }

    async fn write_version(&self, app_id: &str) -> Result<Option<i64>> {
        Ok(self.snapshot.transaction_version(app_id))
    }

    async fn was_reset(&self, app_id: &str, checked: Option<i64>) -> Result<bool> {
        Ok(self.log.was_reset(self.snapshot.version, app_id, checked.map(i64::cast_unsigned)).await?)
    }

    async fn has_other_writer(&self) -> bool {
        let actions = self.log.commit(self.snapshot.version).await.unwrap_or_default();
        !info_text(&actions, "engineInfo").is_some_and(firesteel_lake::two_writers::is_ours)
    }

    fn is_unconditional(&self, commit: &SnapshotInfo) -> bool {
        commit.writer.as_ref().is_some_and(|engine| engine.contains("Spark"))
    }

    fn next_snapshot_id(&self, _: uuid::Uuid) -> i64 {
        version_after(self.snapshot_id()).cast_signed()
    }

    async fn has_snapshot(&self, commit_id: uuid::Uuid, since: Option<i64>) -> Result<bool> {
        for version in version_after(since)..version_after(self.snapshot_id()) {
            let actions = self.log.commit(version).await?;
            // An attempt takes the first version that is free, so no later one can be it.
            if !actions.is_empty() {
                return Ok(info_text(&actions, "txnId") == Some(&commit_id.to_string()));
            }
        }
        Ok(false)
    }

    async fn winning_commits(&self, own: &Transaction, checked: Option<i64>) -> Result<Vec<WinningCommit>> {
        if self.snapshot_id() < checked {
            return Err(lost_race(self, LakeError::MetadataChanged, "it has made the table anew"));
        }
        let versions = version_after(checked)..version_after(self.snapshot_id());
        firesteel_lake::all(versions.map(|version| Box::pin(commit::winner(own, version)) as _).collect())
            .await
    }

    async fn already_created(&self) -> Condition {
        let creator = commit::describe(0, &self.log.commit(0).await.unwrap_or_default());
        lost_race(self, LakeError::ProtocolChanged, &format!("{creator} has created the table"))
    }

    async fn try_commit(&self, commits: &[PreparedCommit<'_>], _: &mut Vec<String>) -> Result<Attempt> {
        match commits {
            [] => Ok(Attempt::Committed),
            [prepared] => commit::try_commit(self, prepared).await,
            [_, other, ..] => Err(not_joinable(&self.name, other.table.name())),
        }
    }

    async fn after_commit(&self, definition: &Definition, version: i64) -> Result<()> {
        let interval = properties::checkpoint_interval(&self.metadata_for(definition));
        if version > 0 && version.cast_unsigned().is_multiple_of(interval) {
            self.log.write_checkpoint().await?;
        }
        Ok(())
    }

    async fn expire(&self) -> Result<()> {
        let retention_ms = properties::retention_ms(&self.snapshot.metadata);
        let cutoff_ms = crate::now_ms().saturating_sub(retention_ms);
        self.log.delete(self.log.unreferenced(retention_ms).await?).await?;
        self.log.forget_tombstones(cutoff_ms);
        Ok(())
    }

    async fn maintain(&self, _: &Maintenance) -> Result<MetadataRows> {
        Err(Condition::unsupported("this procedure on a Delta table").instead("VACUUM or RESTORE"))
    }
}
