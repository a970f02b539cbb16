//! A change of one table, until it is committed.

use crate::definition::id_of;
use crate::row_deletes::RowDeletes;
use crate::{DataFile, Datum, Definition, FileScanTask, LakeTable, Properties, Result};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

/// Says whether a statement would have read one of these files, had it been there.
pub type ReadSet = Arc<dyn Fn(&[FileScanTask]) -> bool + Send + Sync>;

/// The names down to a field.
pub type ColumnPath = Vec<String>;

/// Which files a write replaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Overwrite {
    All,
    /// Those of the partitions that get new files.
    Partitions,
}

type PartitionDecoder = Arc<dyn Fn(&DataFile) -> Result<Vec<Datum>> + Send + Sync>;

/// What the history says of a commit. A format stores those parts for which it has a place.
#[derive(Debug, Clone, Default)]
pub struct CommitInfo {
    pub parameters: BTreeMap<&'static str, String>,
    pub metrics: BTreeMap<&'static str, u64>,
    pub user: Option<String>,
    pub user_metadata: Option<String>,
    pub summary: Properties,
}

#[derive(Clone)]
pub struct Transaction {
    /// Its snapshot has it, so the writer can tell whether a commit with an unclear answer has happened.
    pub id: uuid::Uuid,
    base: Arc<dyn LakeTable>,
    definition: Arc<Definition>,
    /// `WRITE`, `DELETE`, `UPDATE`, `MERGE`, `OPTIMIZE`, …
    pub operation: &'static str,
    replaces_table: bool,
    pub overwrite: Option<Overwrite>,
    /// Gives the values by which an overwrite compares partitions: as a text, one has several spellings.
    pub partition_of: PartitionDecoder,
    pub added: Vec<DataFile>,
    /// Of the change feed.
    pub change_files: Vec<DataFile>,
    /// Files of an earlier version that come back, in a format that cannot roll back.
    pub restored: Vec<FileScanTask>,
    pub removed: Vec<FileScanTask>,
    pub row_deletes: Vec<RowDeletes>,
    pub reads: Vec<ReadSet>,
    /// `txnAppId` and `txnVersion`.
    pub write_id: Option<(String, i64)>,
    /// New clustering columns, in a format that keeps them beside its definition.
    pub cluster_by: Option<Vec<ColumnPath>>,
    pub info: CommitInfo,
}

impl Transaction {
    pub fn begin(base: Arc<dyn LakeTable>, operation: &'static str) -> Self {
        Self {
            id: uuid::Uuid::new_v4(),
            definition: Arc::clone(base.definition()),
            base,
            operation,
            replaces_table: false,
            overwrite: None,
            partition_of: Arc::new(|file| Ok(file.partition.clone())),
            added: Vec::new(),
            change_files: Vec::new(),
            restored: Vec::new(),
            removed: Vec::new(),
            row_deletes: Vec::new(),
            reads: Vec::new(),
            write_id: None,
            cluster_by: None,
            info: CommitInfo::default(),
        }
    }

    pub fn base(&self) -> &Arc<dyn LakeTable> {
        &self.base
    }

    /// As it will be after the commit.
    pub fn definition(&self) -> &Arc<Definition> {
        &self.definition
    }

    pub fn set_definition(&mut self, definition: Definition) -> Result<()> {
        let definition = self.base.normalized(definition)?;
        definition.check_partition_names()?;
        self.base.check_change(&definition, self.replaces_table)?;
        self.definition = Arc::new(definition);
        Ok(())
    }

    /// Before the definition is set: all rows go.
    pub fn replace_table(&mut self) {
        (self.replaces_table, self.overwrite) = (true, Some(Overwrite::All));
    }

    /// The value of [`crate::REPLACED_PROPERTY`] in its snapshot.
    pub fn replacement_mark(&self) -> Option<String> {
        (self.replaces_table && self.base.exists()).then(|| "true".to_owned())
    }

    pub fn replaces_table(&self) -> bool {
        self.replaces_table
    }

    /// Whether the rows stay the same.
    pub fn is_compaction(&self) -> bool {
        matches!(self.operation, "OPTIMIZE" | "REORG")
    }

    pub fn add(&mut self, files: Vec<DataFile>) {
        let partitioning: Arc<[_]> = self.definition.partitioning.as_slice().into();
        self.added.extend(
            files.into_iter().map(|file| DataFile { partitioning: Arc::clone(&partitioning), ..file }),
        );
    }

    /// Whether this version has a commit with its `write_id`.
    pub async fn is_repeated_in(&self, table: &dyn LakeTable) -> Result<bool> {
        let Some((app_id, version)) = &self.write_id else { return Ok(false) };
        Ok(table.write_version(app_id).await? >= Some(*version))
    }

    /// The files that it removes, or deletes rows of.
    pub(crate) fn changed_files(&self) -> impl Iterator<Item = &FileScanTask> {
        self.removed.iter().chain(self.row_deletes.iter().map(|deletes| &deletes.of))
    }

    /// Whether it depends on no row of the table.
    pub fn is_blind_append(&self) -> bool {
        self.changed_files().next().is_none() && self.reads.is_empty() && self.overwrite.is_none()
    }

    /// Enters the metrics of a write, once its files are added.
    pub fn record_output(&mut self) {
        self.info.metrics.extend([
            ("numFiles", self.added.len() as u64),
            ("numOutputRows", self.added.iter().map(|file| file.rows).sum()),
            ("numOutputBytes", self.added.iter().map(|file| file.size).sum()),
        ]);
    }

    pub(crate) fn written(&self) -> impl Iterator<Item = &DataFile> {
        self.added
            .iter()
            .chain(&self.change_files)
            .chain(self.row_deletes.iter().map(|deletes| &deletes.file))
    }

    /// Deletes the files that were written for it.
    pub async fn abort(&self) {
        self.base.io().discard(self.written().map(|file| file.path.clone()).collect()).await;
    }

    /// Those of the files that its overwrite replaces.
    pub(crate) fn overwritten(&self, tasks: &[FileScanTask]) -> Result<Vec<FileScanTask>> {
        let Some(scope) = self.overwrite else { return Ok(Vec::new()) };
        if scope == Overwrite::All || self.added.iter().any(|file| !file.is_partitioned()) {
            return Ok(tasks.to_vec());
        }

        // Plain files all have the table's partitioning, however it was spelt when they were written.
        let has_specs = !self.base.format().rules().has_plain_files;
        let key = |file: &DataFile| {
            (self.partition_of)(file)
                .map(|values| (has_specs.then(|| Arc::clone(&file.partitioning)), values))
        };
        let written: HashSet<_> = self.added.iter().map(key).collect::<Result<_>>()?;

        let mut replaced = Vec::new();
        for task in tasks {
            if written.contains(&key(&task.file)?) {
                replaced.push(task.clone());
            }
        }
        Ok(replaced)
    }

    /// `now` with the changes of this transaction; `None` if they conflict with those of others.
    pub(crate) fn definition_on(&self, now: &Definition) -> Option<Definition> {
        let (base, own) = (self.base.definition(), &self.definition);
        if now == base.as_ref() {
            return Some(Definition::clone(own));
        }

        let mut merged = if own.has_layout_of(base) || own.has_layout_of(now) {
            // Files name their columns by id, so an append survives most changes.
            let is_append = self.is_blind_append();
            let is_written = |id| own.columns.iter().any(|column| id_of(column) == id);
            let fits = now.columns.iter().all(|column| column.nullable || is_written(id_of(column)))
                && own.columns.iter().all(|column| id_of(column).and_then(|id| now.find(id)).is_some());
            (own.has_layout_of(now) || self.added.is_empty() && is_append || is_append && fits)
                .then(|| now.clone())?
        } else {
            let is_unchanged = now.has_layout_of(base) && now.last_id == base.last_id;
            is_unchanged
                .then(|| Definition { properties: now.properties.clone(), ..Definition::clone(own) })?
        };
        merged
            .properties
            .retain(|key, _| own.properties.contains_key(key) || !base.properties.contains_key(key));
        merged.properties.extend(
            own.properties.clone().into_iter().filter(|(key, value)| base.properties.get(key) != Some(value)),
        );
        Some(merged)
    }
}
