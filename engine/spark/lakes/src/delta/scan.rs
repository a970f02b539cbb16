//! The files of a snapshot as an ordinary scan of Parquet, pruned by the partition values and statistics in the log.

use super::schema::DeltaSchema;
use super::{DeltaTable, condition};
use ::arrow::datatypes::Schema;
use datafusion::common::{Column, ScalarValue};
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::provider_as_source;
use datafusion::execution::SessionState;
use datafusion::logical_expr::{Expr, LogicalPlanBuilder};
use datafusion::object_store::ObjectMeta;
use datafusion::object_store::path::Path;
use datafusion::physical_optimizer::pruning::PruningPredicate;
use firesteel_delta::statistics::DataSkipping;
use firesteel_delta::{AddFile, DeltaLog, Metadata, ReadSet, properties};
use firesteel_sources::files::deletion_vector::RowMask;
use firesteel_sources::files::version;
use firesteel_spark_files::place::{self, Found};
use firesteel_spark_files::scan::{
    Content, FILE, FILE_NUMBER, FileIndex, FileStatistics, FilesTable, Kind, Scan, ScanFilters, arrow,
    by_ids, failed,
};
use firesteel_spark_files::{Files, instants, typed};
use firesteel_spark_functions as functions;
use firesteel_spark_functions::Typed;
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_tree::{CastMode, Condition, DataType, Field, Options};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// What scans with these filters would have read; `None` if there were none.
pub(super) fn read_set(
    scans: &ScanFilters,
    scanner: DeltaScanner,
    state: &SessionState,
) -> Option<Arc<dyn ReadSet>> {
    let scans = scans.all();
    let (has_scans, state) = (!scans.is_empty(), state.clone());
    let may_match = move |files: &[Arc<AddFile>]| {
        let files = files.iter().map(|file| scanner.file(file, Vec::new())).collect::<Result<_, _>>();
        let Ok(table) = files.and_then(|files| scanner.table(files, &Extras::default(), Arc::default()))
        else {
            return true;
        };
        scans.iter().any(|filters| !table.files(&state, filters).is_ok_and(|files| files.is_empty()))
    };
    has_scans.then(|| Arc::new(may_match) as _)
}

#[derive(Debug)]
struct LoggedFiles(HashMap<Path, Arc<AddFile>>);

impl FileStatistics for LoggedFiles {
    fn prune(
        &self,
        predicate: &PruningPredicate,
        columns: &Schema,
        files: &[PartitionedFile],
    ) -> Option<Vec<bool>> {
        let known: Option<Vec<_>> =
            files.iter().map(|file| self.0.get(file.path()).map(Arc::as_ref)).collect();
        predicate.prune(&DataSkipping::new(known?.into_iter(), columns)).ok()
    }
}

/// One file of a scan.
pub(super) struct ScanFile {
    pub add: Arc<AddFile>,
    pub mask: RowMask,
    /// Of [`Extras::constants`].
    pub constants: Vec<ScalarValue>,
}

/// Columns behind the table's own.
#[derive(Default)]
pub(super) struct Extras {
    pub stored: Vec<Field>,
    /// These have one value for each file.
    pub constants: Vec<Field>,
}

/// Reads files with one version's columns.
#[derive(Debug, Clone)]
pub struct DeltaScanner {
    pub(super) log: DeltaLog,
    pub schema: DeltaSchema,
    physical: Vec<Field>,
    options: typed::Options,
    session: functions::Session,
    zone: Zone,
}

impl DeltaScanner {
    pub fn new(
        files: &Files<'_>,
        log: &DeltaLog,
        metadata: &Metadata,
        given: &Options,
    ) -> Result<Self, Condition> {
        let schema = DeltaSchema::of(metadata)?;
        let physical = schema.physical();
        let options = typed::Options {
            case_sensitive: false,
            field_ids: (properties::column_mapping(metadata) == Some("id")).then(|| by_ids(&physical, false)),
            is_listed_by_log: true,
            ..typed::Options::of(Kind::Parquet, files, given)?
        };
        let zone = instants::zone(&firesteel_spark_files::options::time_zone(given, files.session))
            .unwrap_or(Zone::UTC);
        Ok(Self { log: log.clone(), schema, physical, options, session: files.session.clone(), zone })
    }

    pub(super) fn all(&self, table: &DeltaTable) -> Result<Scan, Condition> {
        let files =
            table.snapshot.files().map(|file| self.file(file, Vec::new())).collect::<Result<_, _>>()?;
        self.scan(files, &Extras::default(), Arc::clone(&table.scans))
    }

    /// For a statement that rewrites files: their rows, each with the number that is given for its file. The scans count as reads of
    /// `table`, if there is one.
    pub fn numbered<'f>(
        &self,
        files: impl IntoIterator<Item = (usize, &'f Arc<AddFile>)>,
        table: Option<&DeltaTable>,
    ) -> Result<Scan, Condition> {
        let number = |at: usize| vec![i32::try_from(at).unwrap_or(i32::MAX).into()];
        let files =
            files.into_iter().map(|(at, file)| self.file(file, number(at))).collect::<Result<_, _>>()?;
        let extras =
            Extras { constants: vec![Field::new(FILE_NUMBER, DataType::Integer, true)], ..Extras::default() };
        // What could not be read would be lost.
        let strict = Self {
            options: typed::Options { ignored: Default::default(), ..self.options.clone() },
            ..self.clone()
        };
        strict.scan(files, &extras, table.map(|table| Arc::clone(&table.scans)).unwrap_or_default())
    }

    pub(super) fn file(
        &self,
        add: &Arc<AddFile>,
        constants: Vec<ScalarValue>,
    ) -> Result<ScanFile, Condition> {
        let deleted = add.deletion_vector.as_ref().map(|vector| self.log.deletion_vector(vector));
        let mask = RowMask { deleted: deleted.transpose().map_err(condition)?, only: None };
        Ok(ScanFile { add: Arc::clone(add), mask, constants })
    }

    /// Writers spell one value in several ways, so partitions are compared by these.
    pub fn partition_values(&self, file: &AddFile) -> Result<Vec<ScalarValue>, Condition> {
        let value = |at: &usize| {
            let (column, text) = (&self.physical[*at], file.partition_value(&self.physical[*at].name));
            place::partition_value(text, &column.data_type, &self.zone).ok_or_else(|| {
                let (text, data_type) = (text.unwrap_or_default(), column.data_type.sql());
                let message = format!(
                    "the partition value '{text}' of {} in {} is no {data_type}",
                    file.path,
                    self.log.shown()
                );
                Condition::new("DELTA_PARTITION_COLUMN_CAST_FAILED", "22525", message)
            })
        };
        self.schema.partition_by.iter().map(value).collect()
    }

    fn table(
        &self,
        files: Vec<ScanFile>,
        extras: &Extras,
        scans: Arc<ScanFilters>,
    ) -> Result<FilesTable, Condition> {
        let (mut listed, mut masks, mut index) =
            (Vec::<(_, Arc<Vec<_>>)>::new(), BTreeMap::new(), HashMap::new());
        for ScanFile { add, mask, constants } in files {
            let location = self.log.resolve(&add.path).map_err(condition)?;
            if mask != RowMask::default() {
                masks.insert(location.to_string(), mask);
            }
            let values = [self.partition_values(&add)?, constants].concat();
            // Filters are evaluated once for neighbours that share their values.
            let shared = listed.last().map(|(_, last)| last).filter(|last| ***last == values).cloned();
            let last_modified = version::immutable(add.modification_time);
            let file = ObjectMeta {
                location: location.clone(),
                last_modified,
                size: add.size,
                e_tag: None,
                version: None,
            };
            listed.push((file, shared.unwrap_or_else(|| Arc::new(values))));
            index.insert(location, add);
        }
        let partitions = self.schema.partition_by.iter().map(|at| &self.physical[*at]);
        let partitions: Vec<Field> = partitions.chain(&extras.constants).cloned().collect();
        let stored =
            self.physical.iter().enumerate().filter(|(at, _)| !self.schema.partition_by.contains(at));
        let stored: Vec<Field> = stored.map(|(_, field)| field).chain(&extras.stored).cloned().collect();
        let found =
            Found { store: self.log.url.clone(), files: listed, partition_columns: partitions.clone() };
        let content = Content::Parquet(typed::Options { row_masks: Arc::new(masks), ..self.options.clone() });
        let table = FilesTable::new(Arc::new(found), content, arrow(&stored), partitions, &self.session.conf);
        Ok(table.with_index(FileIndex {
            table: self.log.shown(),
            statistics: Box::new(LoggedFiles(index)),
            scans,
        }))
    }

    /// No path may be among the files twice.
    pub(super) fn scan(
        &self,
        files: Vec<ScanFile>,
        extras: &Extras,
        scans: Arc<ScanFilters>,
    ) -> Result<Scan, Condition> {
        let has_files = !files.is_empty();
        let table = provider_as_source(Arc::new(self.table(files, extras, scans)?));
        let scan = LogicalPlanBuilder::scan("files", table, None).map_err(failed)?;
        let more = || extras.stored.iter().chain(&extras.constants);
        let mut schema = self.schema.columns();
        schema.extend(more().cloned());
        schema.iter_mut().for_each(|field| field.nullable = true);
        let column = |name: &str| Expr::Column(Column::new(Some("files"), name));
        let logical = |(stored, field): (&Field, &Field)| {
            Ok(renamed(column(&stored.name), &stored.data_type, &field.data_type, &self.session)?
                .alias(&field.name))
        };
        let columns = self.physical.iter().chain(more()).zip(&schema).map(logical);
        let columns: Vec<Expr> = columns.collect::<Result<_, Condition>>()?;
        let with = |last: Option<Expr>| {
            scan.clone()
                .project(columns.iter().cloned().chain(last))
                .and_then(LogicalPlanBuilder::build)
                .map_err(failed)
        };
        let (plan, with_files) = (with(None)?, with(Some(column(FILE)))?);
        Ok(Scan { plan, with_files, schema, partition_by: self.schema.partition_names(), has_files })
    }
}

/// The value with the other names for the fields of its structs. Spark's cast goes by their positions.
pub(super) fn renamed(
    expr: Expr,
    from: &DataType,
    to: &DataType,
    session: &functions::Session,
) -> Result<Expr, Condition> {
    Ok(functions::cast(Typed { expr, data_type: from.clone(), nullable: true }, to, CastMode::Ansi, session)?
        .expr)
}
