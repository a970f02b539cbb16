//! The files of a snapshot as ordinary scans of Parquet, without deleted rows, pruned by their metadata.

use super::{OpenTable, functions, lineage};
use ::arrow::array::ArrayRef;
use ::arrow::datatypes::{DataType as Arrow, Schema};
use datafusion::common::pruning::PruningStatistics;
use datafusion::common::{Column, JoinType, NullEquality, ScalarValue};
use datafusion::datasource::provider_as_source;
use datafusion::execution::SessionState;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, lit};
use datafusion::object_store::ObjectMeta;
use datafusion::object_store::path::Path;
use datafusion::physical_optimizer::pruning::PruningPredicate;
use firesteel_lake::definition::id_of;
use firesteel_lake::statistics::DataSkipping;
use firesteel_lake::{
    DataFile, Datum, Definition, DeleteKind, FileFormat, FileScanTask, LakeError, LakeTable, Location,
    MappedField, ReadSet, TableColumns, Transform,
};
use firesteel_parquet::{FieldIds, ROW_INDEX, TableField};
use firesteel_sources::files::deletion_vector::{DeletionVector, FRAME_BYTES, RowMask};
use firesteel_sources::files::version;
use firesteel_spark_files::place::{self, Found};
use firesteel_spark_files::scan::{
    Content, FILE, FILE_NUMBER, FileIndex, FileStatistics, FilesTable, Kind, Scan, ScanFilters, arrow,
    by_ids, failed,
};
use firesteel_spark_files::{Files, instants, options, typed};
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_functions::{Session, Typed, arrow_type, cast};
use firesteel_spark_tree::{CastMode, Condition, DataType, Field, Options};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// For equality deletes: the sequence number of a row's file, and a number for its partition.
const SEQUENCE: &str = "sequence number of the file";
const PARTITION: &str = "partition of the file";
/// The partition of a delete file that applies to all.
const GLOBAL: i64 = -1;

/// A file, with its values of the columns that are constant for each.
pub type ScanFile = (FileScanTask, Vec<ScalarValue>);

/// Columns behind the table's own.
#[derive(Clone, Default)]
pub struct ExtraColumns {
    pub stored: Vec<Field>,
    /// These have one value for each file.
    pub constants: Vec<Field>,
}

#[derive(Debug)]
struct KnownFiles {
    files: HashMap<Path, Arc<DataFile>>,
    ids: HashMap<String, i32>,
}

impl FileStatistics for KnownFiles {
    fn prune(&self, predicate: &PruningPredicate, schema: &Schema, files: &[&Path]) -> Option<Vec<bool>> {
        let files = files.iter().map(|file| self.files.get(*file).map(Arc::as_ref)).collect::<Option<_>>()?;
        predicate.prune(&DataSkipping::new(files, schema, &self.ids)).ok()
    }

    fn bounds(&self, column: &str, schema: &Schema, files: &[&Path]) -> Option<[ArrayRef; 2]> {
        let files = files.iter().map(|file| self.files.get(*file).map(Arc::as_ref)).collect::<Option<_>>()?;
        let statistics = DataSkipping::new(files, schema, &self.ids);
        let column = Column::new_unqualified(column);
        Some([statistics.min_values(&column)?, statistics.max_values(&column)?])
    }
}

/// Reads files with one version's columns.
#[derive(Debug, Clone)]
pub struct LakeScanner {
    table: Arc<dyn LakeTable>,
    columns: TableColumns,
    has_plain_files: bool,
    /// The columns that plain files lack, in the order of a file's partition values.
    partition_columns: Vec<Field>,
    options: typed::Options,
    session: Session,
    /// Of partition values that name none.
    zone: Zone,
    /// Whether [numbered](Self::numbered) rows have [`ROW_INDEX`].
    pub has_row_index: bool,
}

impl LakeScanner {
    pub fn new(
        files: &Files<'_>,
        table: &Arc<dyn LakeTable>,
        definition: &Arc<Definition>,
        given: &Options,
    ) -> Result<Self, Condition> {
        let has_plain_files = table.format().rules().has_plain_files;
        let columns = table.columns(definition)?;
        let zone = instants::zone(&options::time_zone(given, files.session)).unwrap_or(Zone::UTC);

        let mut given = given.clone();
        let mut partition_columns = Vec::new();
        if has_plain_files {
            let sources = definition.partitioning.iter().filter_map(|field| definition.find(field.source_id));
            partition_columns.extend(sources.map(|(_, column)| column.clone()));
        } else {
            // The format has one calendar, whatever the session says of plain files.
            given.insert("datetimerebasemode".to_owned(), "CORRECTED".to_owned());
            given.insert("int96rebasemode".to_owned(), "CORRECTED".to_owned());
            // Nor do Spark's connectors skip files: a copy would silently lack their rows.
            for option in ["ignorecorruptfiles", "ignoremissingfiles"] {
                given.entry(option.to_owned()).or_insert_with(|| "false".to_owned());
            }
        }

        let options = typed::Options {
            case_sensitive: !has_plain_files,
            is_listed_by_log: true,
            ..typed::Options::of(Kind::Parquet, files, &given)?
        };
        Ok(Self {
            table: Arc::clone(table),
            columns,
            has_plain_files,
            partition_columns,
            options,
            session: files.session.clone(),
            zone,
            has_row_index: false,
        })
    }

    /// As queries see them.
    pub fn columns(&self) -> Vec<Field> {
        self.columns.logical.clone()
    }

    /// A file's partition values in their types. Writers spell a text in several ways, so compare these.
    pub fn partition(&self, file: &DataFile) -> Result<Vec<Datum>, Condition> {
        let mut values = file.partition.clone();
        for (value, column) in values.iter_mut().zip(&self.partition_columns) {
            let scalar = self.partition_value(file, value, column, &arrow_type(&column.data_type))?;
            if let Some(typed) = Datum::of(&scalar.to_array().map_err(failed)?, 0) {
                *value = typed;
            }
        }
        Ok(values)
    }

    fn partition_value(
        &self,
        file: &DataFile,
        value: &Datum,
        column: &Field,
        data_type: &Arrow,
    ) -> Result<ScalarValue, Condition> {
        let scalar = match value {
            Datum::Text(text) if self.has_plain_files => {
                place::partition_value(Some(text), &column.data_type, &self.zone)
            }
            typed => typed.scalar(data_type),
        };

        scalar.ok_or_else(|| {
            let shown =
                if let Datum::Text(text) = value { format!("'{text}'") } else { format!("{value:?}") };
            let path = firesteel_common::redacted(&file.path);
            let message = format!("the partition value {shown} of {path} is no {}", column.data_type.sql());
            self.table.format().condition(LakeError::PartitionValue, message)
        })
    }

    pub(super) fn all(&self, tasks: &[FileScanTask], scans: &Arc<ScanFilters>) -> Result<Scan, Condition> {
        self.scan(
            tasks.iter().map(|task| (task.clone(), Vec::new())).collect(),
            ExtraColumns::default(),
            scans,
        )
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
        let constants = vec![Field::new(FILE_NUMBER, DataType::Integer, true)];
        let stored = Vec::from_iter(self.has_row_index.then(|| Field::new(ROW_INDEX, DataType::Long, true)));
        let extras = ExtraColumns { stored, constants };
        let mut listed = Vec::from_iter(listed);
        let Some(materialized) = self.table.lineage_columns() else {
            return strict.scan(listed, extras, &scans);
        };

        let mut inputs = extras.clone();
        lineage::add_inputs(&materialized, &mut listed, &mut inputs);
        lineage::resolved(strict.scan(listed, inputs, &scans)?, &materialized, self.columns(), extras)
    }

    pub(super) fn read_set(self, scans: Vec<Vec<Expr>>, state: SessionState) -> ReadSet {
        let may_match = move |tasks: &[FileScanTask]| {
            let listed = tasks.iter().map(|task| (task.clone(), Vec::new())).collect();
            let Ok(tables) =
                self.tables(listed, &self.stored(&self.columns.physical), &[], Some(&Arc::default()))
            else {
                return true;
            };
            tables.iter().any(|table| {
                scans.iter().any(|filters| !table.files(&state, filters).is_ok_and(|files| files.is_empty()))
            })
        };
        Arc::new(may_match)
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

    /// No path may be among the files twice.
    pub(crate) fn scan(
        &self,
        mut listed: Vec<ScanFile>,
        extras: ExtraColumns,
        scans: &Arc<ScanFilters>,
    ) -> Result<Scan, Condition> {
        let ExtraColumns { stored, mut constants } = extras;
        let has_files = !listed.is_empty();

        let mut schema = [self.columns(), stored.clone(), constants.clone()].concat();
        schema
            .iter_mut()
            .skip(self.columns.physical.len())
            .for_each(|field| field.nullable |= self.has_plain_files);

        let deletes = equality_deletes(&mut listed, &mut constants);
        let mut columns = [self.columns.physical.clone(), stored].concat();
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

        let mut named = Vec::new();
        for (index, field) in schema.iter().enumerate() {
            let physical = self.columns.physical.get(index).unwrap_or(field);
            let mut value = column_of("files", &physical.name);
            if self.is_uuid(physical) {
                value = functions::uuid_text(value);
            } else if self.has_plain_files {
                value = renamed(value, physical, field, &self.session)?;
            }
            named.push(value.alias(&field.name));
        }

        let with = |last: Option<Expr>| {
            LogicalPlanBuilder::from(rows.clone())
                .project(named.iter().cloned().chain(last))
                .and_then(LogicalPlanBuilder::build)
                .map_err(failed)
        };
        let (plan, with_files) = (with(None)?, with(Some(column_of("files", FILE)))?);
        let partition_by = self.partition_columns.iter().map(|column| column.name.clone()).collect();
        Ok(Scan { plan, with_files, schema, partition_by, has_files })
    }

    /// The columns, the constants and [`FILE`], qualified by `name`.
    fn rows(
        &self,
        listed: Vec<ScanFile>,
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
        let names = columns.iter().chain(constants).map(|field| field.name.as_str()).chain([FILE]);
        let parts = tables.into_iter().map(scan).collect::<Result<_, _>>().map_err(failed)?;
        crate::versions::union(parts, names, name).and_then(LogicalPlanBuilder::build).map_err(failed)
    }

    /// One for each group of files that are read alike, and at least one.
    fn tables(
        &self,
        listed: Vec<ScanFile>,
        columns: &[Field],
        constants: &[Field],
        scans: Option<&Arc<ScanFilters>>,
    ) -> Result<Vec<FilesTable>, Condition> {
        let mut groups = Vec::<(ObjectStoreUrl, Vec<(Path, ScanFile)>)>::new();
        let mut parser = LocationParser::default();
        for (task, values) in listed {
            let (store, path) = parser.parse(&task.file.path)?;
            let is_alike = |(own_store, files): &(ObjectStoreUrl, Vec<(Path, ScanFile)>)| {
                let other = &files[0].1.0;
                // A file that was written without the table may lack the columns that it is partitioned by.
                own_store == store
                    && task.file.format == other.file.format
                    && identity_ids(&task.file).eq(identity_ids(&other.file))
                    && match (&task.name_mapping, &other.name_mapping) {
                        (Some(one), Some(mapping)) => Arc::ptr_eq(one, mapping),
                        (one, mapping) => one.is_none() && mapping.is_none(),
                    }
            };
            match groups.iter().position(is_alike) {
                Some(at) => groups[at].1.push((path, (task, values))),
                None => groups.push((store.clone(), vec![(path, (task, values))])),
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
        files: Vec<(Path, ScanFile)>,
        columns: &[Field],
        constants: &[Field],
        scans: Option<&Arc<ScanFilters>>,
    ) -> Result<FilesTable, Condition> {
        let is_partition = |column: &Field| {
            let has_value = |id| files.iter().all(|(_, (task, _))| task.file.identity(id).is_some());
            scans.is_some() && !files.is_empty() && id_of(column).is_some_and(has_value)
        };
        let (mut partitions, stored): (Vec<_>, Vec<_>) = columns.iter().cloned().partition(is_partition);
        let keys = Vec::from_iter(
            partitions
                .iter()
                .filter_map(|column| Some((id_of(column)?, column, arrow_type(&column.data_type)))),
        );
        let name_mapping =
            files.first().and_then(|(_, (task, _))| task.name_mapping.as_deref()).map(mapped_fields);

        let format = files.first().map(|(_, (task, _))| task.file.format).unwrap_or_default();
        let mut found = Vec::<(_, Arc<Vec<ScalarValue>>)>::new();
        let mut masks = BTreeMap::new();
        let mut known = HashMap::with_capacity(files.len());
        let mut previous = None::<Arc<DataFile>>;
        for (location, (task, own)) in files {
            // Neighbours that share their values have them parsed, and filters evaluated, only once.
            let is_same_partition = previous.replace(Arc::clone(&task.file)).is_some_and(|last| {
                keys.iter().all(|(id, ..)| last.identity(*id) == task.file.identity(*id))
            });
            let values = match found.last() {
                Some((_, last)) if is_same_partition && last[keys.len()..] == own[..] => Arc::clone(last),
                _ => {
                    let values = keys.iter().map(|(id, column, data_type)| {
                        let value = task.file.identity(*id).unwrap_or(&Datum::Null);
                        self.partition_value(&task.file, value, column, data_type)
                    });
                    Arc::new(values.chain(own.into_iter().map(Ok)).collect::<Result<_, _>>()?)
                }
            };

            masks.extend(row_mask(&task)?.map(|mask| (location.to_string(), mask)));
            let file = ObjectMeta {
                location: location.clone(),
                last_modified: version::immutable(
                    task.file.entry.as_ref().map_or(0, |entry| entry.modified_ms()),
                ),
                size: task.file.size,
                e_tag: None,
                version: None,
            };
            found.push((file, values));
            known.insert(location, task.file);
        }

        let ids = stored.iter().filter_map(|column| Some((column.name.clone(), id_of(column)?))).collect();
        let field_ids =
            self.columns.are_read_by_id.then(|| FieldIds { name_mapping, ..by_ids(&stored, false) });
        partitions.extend_from_slice(constants);

        let options = typed::Options { field_ids, row_masks: Arc::new(masks), ..self.options.clone() };
        let content = match format {
            FileFormat::Parquet => Content::Parquet(options),
            FileFormat::Orc { has_legacy_instants } => {
                let orc_times = typed::OrcTimes::Paimon { has_legacy_instants };
                Content::typed(typed::Typed::Orc, typed::Options { orc_times, ..options })
            }
            FileFormat::Avro => Content::typed(typed::Typed::Avro, options),
        };
        let found = Arc::new(Found { store, files: found, partition_columns: partitions.clone() });
        let table = FilesTable::new(found, content, arrow(&stored), partitions, &self.session.conf);
        let Some(scans) = scans.cloned() else { return Ok(table) };
        Ok(table.with_index(FileIndex {
            table: firesteel_common::redacted(self.table.location()).into_owned(),
            statistics: Box::new(KnownFiles { files: known, ids }),
            scans,
        }))
    }
}

/// The columns whose values are in the file's partition.
fn identity_ids(file: &DataFile) -> impl Iterator<Item = i32> {
    file.partitioning
        .iter()
        .filter(|field| field.transform == Transform::Identity)
        .map(|field| field.source_id)
}

/// Parses the URL of a store once for a run of files, not for each.
#[derive(Default)]
struct LocationParser {
    /// With the text that has stood before the path.
    last: Option<(ObjectStoreUrl, String)>,
}

impl LocationParser {
    fn parse(&mut self, address: &str) -> Result<(&ObjectStoreUrl, Path), Condition> {
        let known = self.last.take().and_then(|last| {
            let path = Path::parse(address.strip_prefix(&last.1).filter(|_| last.1.ends_with('/'))?).ok()?;
            Some((last, path))
        });

        let (last, path) = match known {
            Some(known) => known,
            None => {
                let Location { store, path } = Location::parse(address)?;
                ((store, address.strip_suffix(path.as_ref()).unwrap_or_default().to_owned()), path)
            }
        };
        Ok((&self.last.insert(last).0, path))
    }
}

/// The value with the other names for the fields of its structs. Spark's cast goes by their positions.
pub(super) fn renamed(expr: Expr, from: &Field, to: &Field, session: &Session) -> Result<Expr, Condition> {
    let value = Typed { expr, data_type: from.data_type.clone(), nullable: true };
    Ok(cast(value, &to.data_type, CastMode::Ansi, session)?.expr)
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
pub(super) fn row_mask(task: &FileScanTask) -> Result<Option<RowMask>, Condition> {
    if let Some(mask) = &task.mask {
        return Ok(Some(RowMask::clone(mask)));
    }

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
                    size: size.saturating_sub(FRAME_BYTES),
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
fn equality_deletes(
    listed: &mut [ScanFile],
    constants: &mut Vec<Field>,
) -> BTreeMap<Vec<i32>, Vec<ScanFile>> {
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
        (FileScanTask::new(file), own)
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
