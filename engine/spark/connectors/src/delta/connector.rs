//! Delta tables behind the seam.

use super::alter::alter_delta;
use super::create::{checked_property, create_delta_table};
use super::describe::describe_delta;
use super::maintenance::{check_optimize, generate, restore, vacuum};
use super::write::{DeltaWrite, write_delta};
use super::{begin, delta_log, open_delta, stream_source};
use crate::LakeSink;
use crate::lake::describe::report_output;
use crate::lake::metadata_tables::metadata_table;
use crate::lake::read::newest;
use crate::lake::stream_sink::SinkTarget;
use crate::lake::{find_by_path, open_by_path, read_lake};
use crate::row_level::new_rows::{inserted_rows, mode_with_partition};
use crate::row_level::{self, RowLevelError, Target};
use crate::write_options::{check_no_transforms, flag, required_path};
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_delta::schema::DeltaSchema;
use firesteel_delta::{Delta, DeltaTable, FORMAT};
use firesteel_lake::evolution::OtherTypes;
use firesteel_sources::catalog::{Catalog, DEFAULT_CATALOG, Properties, TableFiles, TableKind};
use firesteel_spark_lakes::delta::path_of;
use firesteel_spark_lakes::lake::{OpenTable, SparkFormat};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::catalog::{Definition, LakeView, Names, Table, no_table, record_clustering};
use firesteel_spark_session::connector::{
    Capabilities, ColumnMatch, Connector, Declaration, ReadRequest, Sink, SinkRequest, SinkSupport,
    SourceDefinition, SourceRequest, SparkTable, TableReport, WriteRequest,
};
use firesteel_spark_session::write_target::{LOCATION_MISMATCH, PARTITIONING_MISMATCH};
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_tree::{
    Condition, DataType, Field, Options, RowChange, SaveMode, TableChange, TableDefinition, TableMaintenance,
};
use firesteel_stream::Timeline;
use firesteel_unity::UnityCatalog;
use std::sync::Arc;

/// Delta's own conditions and states.
const ROW_LEVEL_ERRORS: [(RowLevelError, &str, &str); 7] = [
    (RowLevelError::SeveralMatches, "DELTA_MULTIPLE_SOURCE_ROW_MATCHING_TARGET_ROW_IN_MERGE", "21506"),
    (RowLevelError::NonDeterministic, "DELTA_NON_DETERMINISTIC_FUNCTION_NOT_SUPPORTED", "0AKDC"),
    (RowLevelError::AssignedTwice, "DELTA_CONFLICT_SET_COLUMN", "42701"),
    (RowLevelError::NestedInsert, "DELTA_NESTED_FIELDS_NEED_RENAME", "0AKDC"),
    (RowLevelError::NotInSource, "DELTA_MERGE_UNRESOLVED_EXPRESSION", "42601"),
    (RowLevelError::ExtraField, "DELTA_UPDATE_SCHEMA_MISMATCH_EXPRESSION", "42846"),
    (RowLevelError::MissingField, "DELTA_UPDATE_SCHEMA_MISMATCH_EXPRESSION", "42846"),
];

fn as_delta_error(error: Condition) -> Condition {
    let row_level = ROW_LEVEL_ERRORS.iter().find(|(reason, ..)| reason.is_reason_of(&error));
    match (row_level, error.name.as_str()) {
        (Some((RowLevelError::SeveralMatches, name, state)), _) => {
            Condition::new(*name, state, error.message).raised_as("java.lang.UnsupportedOperationException")
        }
        (Some((_, name, state)), _) => Condition::new(*name, state, error.message),
        (None, LOCATION_MISMATCH) => {
            Condition::new("DELTA_AMBIGUOUS_PATHS_IN_CREATE_TABLE", "42613", error.message)
        }
        (None, PARTITIONING_MISMATCH) => Condition::new("DELTA_METADATA_MISMATCH", "42KDG", error.message),
        (None, _) => error,
    }
}

pub struct DeltaConnector;

impl Connector for DeltaConnector {
    fn name(&self) -> &'static str {
        FORMAT
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities {
            is_versioned: true,
            truncates_dynamically: true,
            inserts_any_type: true,
            ..Capabilities::default()
        }
    }

    fn read(&self, names: &Names<'_>, request: &ReadRequest<'_>) -> Result<Rows, Condition> {
        let ReadRequest { schema, options, paths, .. } = *request;
        let open = open_by_path(names.cx, &Delta, path_of(paths, options)?)?;
        newest(names, read_lake(names, &open, options)?, schema, options, paths)
    }

    fn save(
        &self,
        cx: &StatementContext<'_>,
        _: &str,
        path: Option<&str>,
        request: WriteRequest,
    ) -> Result<(), Condition> {
        let mut write = DeltaWrite::new(request.mode, &request.partition_by, &request.options);
        // A stream's numbers are cast, and those of `save` are not.
        if request.columns == ColumnMatch::ByName {
            write.other_types = OtherTypes::Numbers;
        }
        write_delta(cx, &cx.resolve(&request.input)?, required_path(path)?, write).map_err(as_delta_error)
    }

    fn create(
        &self,
        cx: &StatementContext<'_>,
        new: TableDefinition,
        saved: Option<SaveMode>,
    ) -> Result<(), Condition> {
        cx.check_no_transaction("CREATE TABLE")?;
        check_no_transforms(&new)?;
        create_delta_table(cx, new, saved).map_err(as_delta_error)
    }

    fn convert(
        &self,
        cx: &StatementContext<'_>,
        table: &[String],
        partition_columns: Vec<Field>,
    ) -> Result<(), Condition> {
        super::convert::convert(cx, table, partition_columns)
    }

    fn open(&self, table: Table) -> Box<dyn SparkTable> {
        Box::new(DeltaEntry(table))
    }

    fn catalogs(&self, settings: &Properties, _: &Arc<RuntimeEnv>) -> Vec<Arc<dyn Catalog>> {
        UnityCatalog::configured(settings).map(|catalog| Arc::new(catalog) as _).collect()
    }

    fn table_at(&self, cx: &StatementContext<'_>, path: &str) -> Result<Option<Table>, Condition> {
        if find_by_path(cx, &Delta, path)?.is_none() {
            return Ok(None);
        }

        let name = cx.qualify(&[DEFAULT_CATALOG, FORMAT, path].map(str::to_owned))?;
        let files = TableFiles {
            format: FORMAT.to_owned(),
            options: Options::new(),
            location: cx.location(path)?,
            partition_by: Vec::new(),
            is_managed: false,
        };
        let entry =
            DeltaEntry(Table::stored(&name.catalog, cx.new_metadata(&name, &[], TableKind::Table(files)))?);
        Ok(Some(entry.metadata(cx).unwrap_or(entry.0)))
    }

    fn has_table_at(&self, cx: &StatementContext<'_>, path: &str) -> Result<bool, Condition> {
        Ok(cx.wait(delta_log(cx, path)?.exists())??)
    }

    fn no_table_at(&self, cx: &StatementContext<'_>, path: &str) -> Condition {
        open_delta(cx, path).err().unwrap_or_else(|| no_table(&[FORMAT, path].map(str::to_owned)))
    }

    fn stream_source(
        &self,
        cx: &StatementContext<'_>,
        request: SourceRequest<'_>,
    ) -> Result<SourceDefinition, Condition> {
        request.check_no_schema()?;
        stream_source::define(cx, cx.data_path(request.required_path()?)?, request.options)
    }

    fn sink_support(&self, _: &str) -> Option<SinkSupport> {
        Some(LakeSink::SUPPORT)
    }

    fn stream_sink(
        &self,
        cx: &StatementContext<'_>,
        request: SinkRequest,
        query_id: &str,
        timeline: &Timeline,
    ) -> Result<Box<dyn Sink>, Condition> {
        LakeSink::open(cx, request, query_id, timeline, |request| {
            let path = request.path.as_deref();
            let path = match &request.table {
                Some(name) => request.open_table(cx, name, path, Options::new())?.location().to_owned(),
                None => cx.data_path(path.unwrap_or_default())?,
            };
            Ok(SinkTarget::Directory {
                connector: &Self,
                format: &Delta,
                description: format!("DeltaSink[{path}]"),
                path,
            })
        })
    }
}

struct DeltaEntry(Table);

impl DeltaEntry {
    /// The version that this statement reads.
    fn version(&self, cx: &StatementContext<'_>) -> Result<OpenTable, Condition> {
        open_by_path(cx, &Delta, self.0.location())
    }

    /// The table without the generated columns for which an insert has no values.
    fn without_omitted_columns(
        &self,
        cx: &StatementContext<'_>,
        request: &WriteRequest,
    ) -> Result<Table, Condition> {
        let mut table = self.0.clone();
        let Some(open) = find_by_path(cx, &Delta, table.location())? else { return Ok(table) };
        let stored = open.table.definition().columns.iter();
        let generated =
            Vec::from_iter(stored.filter(|column| column.generation().is_some()).map(|column| &column.name));
        if generated.is_empty() {
            return Ok(table);
        }

        let is_static =
            |column: &Field| request.static_partition.iter().any(|(name, _)| *name == column.name);
        // This also refuses DEFAULT, which would be NULL.
        let input = cx.resolve(&request.input)?.fields();
        let given: Vec<String> = match &request.columns {
            ColumnMatch::ByPosition(listed) if listed.is_empty() => {
                let dynamic = table.schema.iter().filter(|column| !is_static(column));
                dynamic.take(input.len()).map(|column| column.name.clone()).collect()
            }
            ColumnMatch::ByPosition(listed) => listed.clone(),
            _ => input.into_iter().map(|column| column.name).collect(),
        };

        let is_given = |column: &Field| {
            is_static(column) || given.iter().any(|name| cx.is_same_name(name, &column.name))
        };
        table.schema.retain(|column| is_given(column) || !generated.contains(&&column.name));
        Ok(table)
    }

    fn target(&self, cx: &StatementContext<'_>, operation: &'static str) -> Result<Target, Condition> {
        // Only a write may create the table.
        self.version(cx)?;
        Ok(Target::new(&self.0, begin(cx, self.0.location(), operation)?))
    }
}

impl SparkTable for DeltaEntry {
    fn entry(&self) -> &Table {
        &self.0
    }

    fn metadata(&self, cx: &StatementContext<'_>) -> Result<Table, Condition> {
        let Definition::Stored(catalog, entry) = &self.0.definition else { return Ok(self.0.clone()) };
        let table = open_delta(cx, self.0.location())?;
        let now = &table.snapshot.metadata;
        let schema = DeltaSchema::of(now)?;

        let mut entry = entry.as_ref().clone();
        entry.schema = DataType::Struct(schema.declared()).json();
        entry.properties.extend(now.configuration.clone());
        record_clustering(
            &mut entry.properties,
            &schema.stored,
            None,
            &table.snapshot.clustering_columns()?,
        )?;
        entry.comment.clone_from(&now.description);
        if let TableKind::Table(files) = &mut entry.kind {
            files.partition_by = schema.partition_names();
        }
        Table::stored(catalog, entry)
    }

    fn declaration(&self, cx: &StatementContext<'_>) -> Result<Declaration, Condition> {
        let table = open_delta(cx, self.0.location())?;
        let now = &table.snapshot.metadata;
        let schema = DeltaSchema::of(now)?;
        let with_generation = |(column, stored): (Field, &Field)| {
            stored.generation().iter().fold(column, Field::with_generation)
        };
        let columns = schema.declared().into_iter().zip(&schema.stored).map(with_generation).collect();

        // The others are what writers note about this table's own history.
        let mut properties = Properties::from_iter(now.configuration.clone());
        properties
            .retain(|key, value| !key.starts_with("firesteel.") && checked_property(key, value).is_ok());
        Ok(Declaration { columns, properties })
    }

    fn scan(&self, names: &Names<'_>, options: &Options) -> Result<Rows, Condition> {
        let scan = read_lake(names, &self.version(names.cx)?, options)?;
        Rows::of(scan.with_files, &scan.schema)
    }

    fn write(&self, cx: &StatementContext<'_>, request: WriteRequest) -> Result<(), Condition> {
        let evolves =
            flag(&request.options, "mergeschema")?.unwrap_or(Delta.evolves_by_default(&cx.functions.conf));
        let table = self.without_omitted_columns(cx, &request)?;
        let rows = inserted_rows(cx, &table, &request, evolves || request.columns == ColumnMatch::Saved)
            .map_err(|error| {
                let lists_columns =
                    matches!(&request.columns, ColumnMatch::ByPosition(listed) if !listed.is_empty());
                if error.name.ends_with("TOO_MANY_DATA_COLUMNS") && !lists_columns {
                    Condition::new("DELTA_METADATA_MISMATCH", "42KDG", error.message)
                } else {
                    error
                }
            })?;

        let mode = mode_with_partition(cx, &self.0, &request)?;
        let write = DeltaWrite {
            other_types: OtherTypes::Cast,
            ..DeltaWrite::new(mode, &request.partition_by, &request.options)
        };
        write_delta(cx, &rows, self.0.location(), write).map_err(as_delta_error)
    }

    fn truncate(&self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        row_level::truncate(cx, self.target(cx, "TRUNCATE")?)
    }

    fn alter(&self, cx: &StatementContext<'_>, change: TableChange) -> Result<(), Condition> {
        alter_delta(cx, &self.0, &change)
    }

    fn change_rows(&self, cx: &StatementContext<'_>, change: RowChange) -> Result<Output, Condition> {
        row_level::change_rows(cx, &change, || self.target(cx, change.keyword())).map_err(as_delta_error)
    }

    fn maintain(&self, cx: &StatementContext<'_>, task: TableMaintenance) -> Result<Output, Condition> {
        match task {
            TableMaintenance::Optimize { partitions, mut order_by, .. } => {
                if order_by.is_empty() {
                    order_by = open_delta(cx, self.0.location())?.snapshot.clustering_columns()?;
                }
                let path = check_optimize(cx, &self.0, partitions.as_ref(), &order_by)?;
                let mut lake = begin(cx, self.0.location(), "OPTIMIZE")?;
                let parameters = &mut lake.transaction.info.parameters;
                let keys = order_by.iter().map(|path| path.join("."));
                parameters.insert("zOrderBy", serde_json::Value::from_iter(keys).to_string());
                parameters.extend(partitions.is_none().then(|| ("predicate", "[]".to_owned())));
                row_level::optimize(cx, Target::new(&self.0, lake), &path, partitions, order_by)
            }
            TableMaintenance::Purge { partitions, .. } => {
                let path = check_optimize(cx, &self.0, partitions.as_ref(), &[])?;
                let lake = begin(cx, self.0.location(), "REORG")?;
                let outdated = cx.wait(DeltaTable::of(&lake.open.table)?.files_with_dropped_columns())??;
                let outdated = outdated.into_iter().collect();
                row_level::purge(cx, Target::new(&self.0, lake), &path, partitions, outdated)
            }
            TableMaintenance::Vacuum { retain_hours, is_dry_run, .. } => {
                vacuum(cx, &self.0, retain_hours, is_dry_run)
            }
            TableMaintenance::Generate { mode, .. } => generate(cx, &self.0, &mode),
            TableMaintenance::Restore { version, .. } => restore(cx, &self.0, &version),
        }
    }

    fn describe(&self, cx: &StatementContext<'_>, report: TableReport) -> Result<Output, Condition> {
        report_output(cx, report, || describe_delta(cx, &self.0, report))
    }

    fn metadata_table(
        &self,
        cx: &StatementContext<'_>,
        view: LakeView,
        options: &Options,
    ) -> Result<Option<Rows>, Condition> {
        let LakeView::Metadata(name) = view else { return Ok(None) };
        metadata_table(cx, &self.version(cx)?, &name, options)?.into_rows().map(Some)
    }

    fn own_condition(&self, error: Condition) -> Condition {
        as_delta_error(error)
    }
}
