//! The files of a snapshot as ordinary scans of Parquet: columns by field id, without deleted rows, pruned by their metadata.

use super::{OpenTable, functions};
use ::arrow::datatypes::Schema;
use datafusion::common::{Column, JoinType, NullEquality, ScalarValue};
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::provider_as_source;
use datafusion::execution::SessionState;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, lit};
use datafusion::object_store::ObjectMeta;
use datafusion::object_store::path::Path;
use datafusion::physical_optimizer::pruning::PruningPredicate;
use firesteel_lake::definition::{id_of, without_ids};
use firesteel_lake::error::damaged;
use firesteel_lake::statistics::DataSkipping;
use firesteel_lake::{
    DataFile, Definition, DeleteKind, FileScanTask, LakeTable, Location, MappedField, ReadSet,
};
use firesteel_parquet::{FieldIds, TableField};
use firesteel_sources::files::deletion_vector::{DeletionVector, RowMask};
use firesteel_sources::files::version;
use firesteel_spark_files::place::Found;
use firesteel_spark_files::scan::{
    Content, FILE, FILE_NUMBER, FileIndex, FileStatistics, FilesTable, Kind, Scan, ScanFilters, arrow,
    by_ids, failed,
};
use firesteel_spark_files::{Files, typed};
use firesteel_spark_functions::arrow_type;
use firesteel_spark_tree::{Condition, DataType, Field, Options, SqlConf};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// For equality deletes: the sequence number of a row's file, and a number for its partition.
const SEQUENCE: &str = "sequence number of the file";
const PARTITION: &str = "partition of the file";
/// The partition of a delete file that applies to all.
const GLOBAL: i64 = -1;
/// Of a deletion vector's size in a manifest, so much is its length and its checksum.
const VECTOR_FRAME_BYTES: u64 = 8;

/// A file, with its values of the columns that are constant for each.
type Listed = (FileScanTask, Vec<ScalarValue>);

#[derive(Debug)]
struct KnownFiles {
    files: HashMap<Path, Arc<DataFile>>,
    ids: HashMap<String, i32>,
}

impl FileStatistics for KnownFiles {
    fn prune(
        &self,
        predicate: &PruningPredicate,
        schema: &Schema,
        files: &[PartitionedFile],
    ) -> Option<Vec<bool>> {
        let files =
            files.iter().map(|file| self.files.get(file.path()).map(Arc::as_ref)).collect::<Option<_>>()?;
        predicate.prune(&DataSkipping { files, schema, ids: &self.ids }).ok()
    }
}

/// Reads files with one version's columns.
#[derive(Debug, Clone)]
pub struct LakeScanner {
    table: Arc<dyn LakeTable>,
    definition: Arc<Definition>,
    options: typed::Options,
    conf: SqlConf,
}

impl LakeScanner {
    pub fn new(
        files: &Files<'_>,
        table: &Arc<dyn LakeTable>,
        definition: &Arc<Definition>,
        given: &Options,
    ) -> Result<Self, Condition> {
        // Files get the table's names by their ids, so no case is in doubt.
        let options = typed::Options {
            case_sensitive: true,
            is_listed_by_log: true,
            ..typed::Options::of(Kind::Parquet, files, given)?
        };
        Ok(Self {
            table: Arc::clone(table),
            definition: Arc::clone(definition),
            options,
            conf: files.session.conf.clone(),
        })
    }

    /// As queries see them.
    pub fn columns(&self) -> Vec<Field> {
        without_ids(&self.definition.columns).into_iter().map(Field::with_lengths_in_metadata).collect()
    }

    pub(super) fn all(&self, tasks: &[FileScanTask], scans: &Arc<ScanFilters>) -> Result<Scan, Condition> {
        self.scan(tasks.iter().map(|task| (task.clone(), Vec::new())).collect(), Vec::new(), scans)
    }

    /// For a statement that rewrites files: their rows, each with the number that is given for its file. The scans count as reads of
    /// `table`, if there is one.
    pub fn numbered<'f>(
        &self,
        tasks: impl IntoIterator<Item = (usize, &'f FileScanTask)>,
        table: Option<&OpenTable>,
    ) -> Result<Scan, Condition> {
        let listed = tasks
            .into_iter()
            .map(|(at, task)| (task.clone(), vec![i32::try_from(at).unwrap_or(i32::MAX).into()]));
        // What could not be read would be lost.
        let strict = Self {
            options: typed::Options { ignored: Default::default(), ..self.options.clone() },
            ..self.clone()
        };
        let scans = table.map(|table| Arc::clone(&table.scans)).unwrap_or_default();
        strict.scan(listed.collect(), vec![Field::new(FILE_NUMBER, DataType::Integer, true)], &scans)
    }

    pub(super) fn read_set(self, scans: Vec<Vec<Expr>>, state: SessionState) -> Option<ReadSet> {
        let has_scans = !scans.is_empty();
        let may_match = move |tasks: &[FileScanTask]| {
            let listed = tasks.iter().map(|task| (task.clone(), Vec::new())).collect();
            let Ok(tables) =
                self.tables(listed, &self.stored(&self.definition.columns), &[], Some(&Arc::default()))
            else {
                return true;
            };
            tables.iter().any(|table| {
                scans.iter().any(|filters| !table.files(&state, filters).is_ok_and(|files| files.is_empty()))
            })
        };
        has_scans.then(|| Arc::new(may_match) as _)
    }

    fn is_uuid(&self, column: &Field) -> bool {
        column.data_type == DataType::String && id_of(column).is_some_and(|id| self.table.is_uuid(id))
    }

    /// With the types that files have.
    fn stored(&self, columns: &[Field]) -> Vec<Field> {
        let stored = |column: &Field| {
            if self.is_uuid(column) {
                Field { data_type: DataType::Binary, ..column.clone() }
            } else {
                column.clone()
            }
        };
        columns.iter().map(stored).collect()
    }

    fn scan(
        &self,
        mut listed: Vec<Listed>,
        mut constants: Vec<Field>,
        scans: &Arc<ScanFilters>,
    ) -> Result<Scan, Condition> {
        let (has_files, mut schema) = (!listed.is_empty(), self.columns());
        schema.extend(constants.clone());
        let (deletes, mut columns) =
            (equality_deletes(&mut listed, &mut constants), self.definition.columns.clone());
        for id in deletes.keys().flatten() {
            if !columns.iter().any(|column| id_of(column) == Some(*id)) {
                let refused = || {
                    Condition::unsupported(format!(
                        "reading {}, which has equality deletes by a nested field,",
                        self.table.name()
                    ))
                };
                columns.push(Field {
                    name: format!("dropped column {id}"),
                    ..self.table.any_column(*id).ok_or_else(refused)?
                });
            }
        }
        let columns = self.stored(&columns);
        let mut rows = self.rows(listed, &columns, &constants, Some(scans), "files")?;
        for (at, (ids, files)) in deletes.into_iter().enumerate() {
            let keys: Vec<Field> = columns
                .iter()
                .filter(|column| id_of(column).is_some_and(|id| ids.contains(&id)))
                .cloned()
                .collect();
            let name = format!("deletes_{at}");
            let deleted = self.rows(files, &keys, &constants[constants.len() - 2..], None, &name)?;
            rows = without_deleted(rows, deleted, &name, &keys).map_err(failed)?;
        }
        let own = self.definition.columns.iter().map(|column| match self.is_uuid(column) {
            true => functions::uuid_text(column_of("files", &column.name)),
            false => column_of("files", &column.name),
        });
        let more =
            schema[self.definition.columns.len()..].iter().map(|field| column_of("files", &field.name));
        let named: Vec<Expr> =
            own.chain(more).zip(&schema).map(|(value, field)| value.alias(&field.name)).collect();
        let with = |last: Option<Expr>| {
            LogicalPlanBuilder::from(rows.clone())
                .project(named.iter().cloned().chain(last))
                .and_then(LogicalPlanBuilder::build)
                .map_err(failed)
        };
        let (plan, with_files) = (with(None)?, with(Some(column_of("files", FILE)))?);
        Ok(Scan { plan, with_files, schema, partition_by: Vec::new(), has_files })
    }

    /// The columns, the constants and [`FILE`], qualified by `name`.
    fn rows(
        &self,
        listed: Vec<Listed>,
        columns: &[Field],
        constants: &[Field],
        scans: Option<&Arc<ScanFilters>>,
        name: &str,
    ) -> Result<LogicalPlan, Condition> {
        let mut tables = self.tables(listed, columns, constants, scans)?;
        let scan =
            |table: FilesTable| LogicalPlanBuilder::scan(name, provider_as_source(Arc::new(table)), None);
        if tables.len() == 1 {
            return scan(tables.swap_remove(0)).and_then(LogicalPlanBuilder::build).map_err(failed);
        }
        let names = || columns.iter().chain(constants).map(|field| field.name.as_str()).chain([FILE]);
        let parts = tables.into_iter().map(|table| {
            scan(table)?.project(names().map(|column| column_of(name, column)))?.build().map(Arc::new)
        });
        let union = parts
            .collect::<Result<_, _>>()
            .and_then(datafusion::logical_expr::Union::try_new)
            .map_err(failed)?;
        LogicalPlanBuilder::from(LogicalPlan::Union(union))
            .alias(name)
            .and_then(LogicalPlanBuilder::build)
            .map_err(failed)
    }

    /// One for each group of files that are read alike, and at least one.
    fn tables(
        &self,
        listed: Vec<Listed>,
        columns: &[Field],
        constants: &[Field],
        scans: Option<&Arc<ScanFilters>>,
    ) -> Result<Vec<FilesTable>, Condition> {
        let mut groups = Vec::<(ObjectStoreUrl, Vec<(Path, Listed)>)>::new();
        for (task, values) in listed {
            let Location { store, path } = Location::parse(&task.file.path)?;
            let is_alike = |(own_store, files): &(ObjectStoreUrl, Vec<(Path, Listed)>)| {
                let other = &files[0].1.0;
                // A file that was written without the table may lack the columns that it is partitioned by.
                *own_store == store
                    && match (&task.name_mapping, &other.name_mapping) {
                        (Some(one), Some(mapping)) => {
                            Arc::ptr_eq(one, mapping) && task.file.partitioning == other.file.partitioning
                        }
                        (one, mapping) => one.is_none() && mapping.is_none(),
                    }
            };
            match groups.iter().position(is_alike) {
                Some(at) => groups[at].1.push((path, (task, values))),
                None => groups.push((store, vec![(path, (task, values))])),
            }
        }
        if groups.is_empty() {
            groups.push((ObjectStoreUrl::local_filesystem(), Vec::new()));
        }
        groups
            .into_iter()
            .map(|(store, files)| self.files_table(store, files, columns, constants, scans))
            .collect()
    }

    /// Delete files have no `scans`, and all their columns are read from them.
    fn files_table(
        &self,
        store: ObjectStoreUrl,
        files: Vec<(Path, Listed)>,
        columns: &[Field],
        constants: &[Field],
        scans: Option<&Arc<ScanFilters>>,
    ) -> Result<FilesTable, Condition> {
        let is_partition = |(id, _): &(i32, &Field)| {
            scans.is_some()
                && !files.is_empty()
                && files.iter().all(|(_, (task, _))| task.file.identity(*id).is_some())
        };
        let with_ids = columns.iter().filter_map(|column| Some((id_of(column)?, column)));
        let (partitions, stored): (Vec<_>, Vec<_>) = with_ids.partition(is_partition);
        let types: Vec<_> =
            partitions.iter().map(|(id, column)| (*id, arrow_type(&column.data_type))).collect();
        let name_mapping =
            files.first().and_then(|(_, (task, _))| task.name_mapping.as_deref()).map(mapped_fields);
        let (mut found, mut masks, mut known) =
            (Vec::<(_, Arc<Vec<_>>)>::new(), BTreeMap::new(), HashMap::new());
        for (location, (task, own)) in files {
            let value = |(id, data_type): &(i32, _)| task.file.identity(*id)?.scalar(data_type);
            let values: Option<Vec<_>> = types.iter().map(value).chain(own.into_iter().map(Some)).collect();
            let values = values.ok_or_else(|| {
                damaged(&task.file.path, "a partition value has another type than its column")
            })?;
            masks.extend(row_mask(&task)?.map(|mask| (location.to_string(), mask)));
            // Filters are evaluated once for neighbours that share their values.
            let shared = found.last().map(|(_, last)| last).filter(|last| ***last == values).cloned();
            let file = ObjectMeta {
                location: location.clone(),
                last_modified: version::immutable(0),
                size: task.file.size,
                e_tag: None,
                version: None,
            };
            found.push((file, shared.unwrap_or_else(|| Arc::new(values))));
            known.insert(location, task.file);
        }
        let ids = stored.iter().map(|(id, column)| (column.name.clone(), *id)).collect();
        let stored: Vec<Field> = stored.into_iter().map(|(_, column)| column.clone()).collect();
        let partitions: Vec<Field> =
            partitions.into_iter().map(|(_, column)| column).chain(constants).cloned().collect();
        let field_ids = Some(FieldIds { name_mapping, ..by_ids(&stored, false) });
        let content = Content::Parquet(typed::Options {
            field_ids,
            row_masks: Arc::new(masks),
            ..self.options.clone()
        });
        let found = Arc::new(Found { store, files: found, partition_columns: partitions.clone() });
        let table = FilesTable::new(found, content, arrow(&stored), partitions, &self.conf);
        let Some(scans) = scans.cloned() else { return Ok(table) };
        Ok(table.with_index(FileIndex {
            table: self.table.location().to_owned(),
            statistics: Box::new(KnownFiles { files: known, ids }),
            scans,
        }))
    }
}

fn column_of(table: &str, name: &str) -> Expr {
    Expr::Column(Column::new(Some(table), name))
}

fn mapped_fields(fields: &[MappedField]) -> Vec<TableField> {
    let of_names = |field: &MappedField| {
        Vec::from_iter(field.names.iter().map(|name| TableField {
            name: name.clone(),
            id: field.id,
            children: mapped_fields(&field.fields),
        }))
    };
    fields.iter().flat_map(of_names).collect()
}

/// The rows that position deletes and deletion vectors take away.
fn row_mask(task: &FileScanTask) -> Result<Option<RowMask>, Condition> {
    let (mut vector, mut paths) = (None, Vec::new());
    for delete in task.deletes.iter().filter(|delete| !matches!(delete.kind, DeleteKind::Equality(_))) {
        let (own, data) = (Location::parse(&delete.file.path)?, Location::parse(&task.file.path)?);
        if own.key() != (Location { path: own.path.clone(), ..data }).key() {
            return Err(Condition::unsupported(format!(
                "the delete file {}, which is in another store than its data file,",
                delete.file.path
            )));
        }
        match delete.kind {
            DeleteKind::Vector { offset, size } => {
                vector = Some(DeletionVector::Stored {
                    path: own.path.into(),
                    offset,
                    size: size.saturating_sub(VECTOR_FRAME_BYTES),
                })
            }
            _ => paths.push(own.path.into()),
        }
    }
    let positions = (!paths.is_empty())
        .then(|| DeletionVector::PositionDeletes { paths, data_file: task.file.path.clone() });
    Ok(vector.or(positions).map(|deleted| RowMask { deleted: Some(deleted), only: None }))
}

/// The equality delete files by the ids that they compare. If there are any, all files get [`SEQUENCE`] and [`PARTITION`].
fn equality_deletes(listed: &mut [Listed], constants: &mut Vec<Field>) -> BTreeMap<Vec<i32>, Vec<Listed>> {
    let mut deletes = BTreeMap::<Vec<i32>, BTreeMap<String, Arc<DataFile>>>::new();
    for delete in listed.iter().flat_map(|(task, _)| &task.deletes) {
        if let DeleteKind::Equality(ids) = &delete.kind
            && !deletes.get(ids).is_some_and(|files| files.contains_key(&delete.file.path))
        {
            deletes
                .entry(ids.clone())
                .or_default()
                .insert(delete.file.path.clone(), Arc::clone(&delete.file));
        }
    }
    if deletes.is_empty() {
        return BTreeMap::new();
    }
    let mut partitions = HashMap::new();
    let mut values = |file: &DataFile| {
        let next = partitions.len() as i64;
        let partition =
            *partitions.entry((Arc::clone(&file.partitioning), file.partition.clone())).or_insert(next);
        vec![
            file.sequence_number.into(),
            ScalarValue::from(if file.is_partitioned() { partition } else { GLOBAL }),
        ]
    };
    constants.extend([SEQUENCE, PARTITION].map(|name| Field::new(name, DataType::Long, true)));
    listed.iter_mut().for_each(|(task, own)| own.extend(values(&task.file)));
    let mut as_listed = |file: Arc<DataFile>| {
        let own = values(&file);
        (FileScanTask { file, deletes: Vec::new(), name_mapping: None }, own)
    };
    deletes.into_iter().map(|(ids, files)| (ids, files.into_values().map(&mut as_listed).collect())).collect()
}

/// An anti join in which NULL equals NULL. A delete applies to strictly older files of its partition.
fn without_deleted(
    rows: LogicalPlan,
    deleted: LogicalPlan,
    name: &str,
    keys: &[Field],
) -> datafusion::error::Result<LogicalPlan> {
    let side = |table: &str| Vec::from_iter(keys.iter().map(|key| Column::new(Some(table), &key.name)));
    let is_its_partition = column_of(name, PARTITION)
        .eq(lit(GLOBAL))
        .or(column_of(name, PARTITION).eq(column_of("files", PARTITION)));
    let applies = column_of("files", SEQUENCE).lt(column_of(name, SEQUENCE)).and(is_its_partition);
    LogicalPlanBuilder::from(rows)
        .join_detailed(
            deleted,
            JoinType::LeftAnti,
            (side("files"), side(name)),
            Some(applies),
            NullEquality::NullEqualsNull,
        )?
        .build()
}
