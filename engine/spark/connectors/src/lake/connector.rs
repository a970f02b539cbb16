//! Iceberg and Paimon tables behind the seam.

use super::alter::alter_lake;
use super::create::create_lake_table;
use super::describe::{lake_detail, lake_history, report_output};
use super::metadata_tables::metadata_table;
use super::procedures::{call_procedure, restore_lake};
use super::read::load_lake;
use super::stream_sink::SinkTarget;
use super::stream_source::{LakeStream, StreamParser};
use super::write::{begin_lake, insert_into_lake};
use super::{
    OpenTables, find_by_name, find_by_path, lake_catalog, lake_table, named_by_path, read_lake, stream_source,
};
use crate::LakeSink;
use crate::row_level::{self, Target};
use crate::write_options::required_path;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_lake::catalog::{describe, entry};
use firesteel_sources::authorization::Privilege;
use firesteel_sources::catalog::{Catalog, DEFAULT_CATALOG, Properties, TableKind};
use firesteel_spark_lakes::lake::{self, OpenTable, SparkFormat};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::catalog::{Definition, LakeView, Names, Table, TableName, exists};
use firesteel_spark_session::connector::{
    Capabilities, Connector, ReadRequest, Sink, SinkRequest, SinkSupport, SourceDefinition, SourceRequest,
    SparkTable, TableReport, WriteMode, WriteRequest, unsupported_operation, without_static_mode,
};
use firesteel_spark_session::errors::{invalid_plan, invalid_stream};
use firesteel_spark_session::write_target::{ClaimedLayout, PARTITIONING_MISMATCH};
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_tree::{
    Condition, Expression, Options, RowChange, SaveMode, TableChange, TableDefinition, TableMaintenance,
};
use firesteel_stream::Timeline;
use std::sync::Arc;

pub const ICEBERG: LakeConnector = LakeConnector {
    format: &firesteel_iceberg::Iceberg,
    parse_stream: LakeStream::of_iceberg,
    saves_tables_dynamically: false,
};
pub const PAIMON: LakeConnector = LakeConnector {
    format: &firesteel_paimon::Paimon,
    parse_stream: LakeStream::of_paimon,
    saves_tables_dynamically: true,
};

pub struct LakeConnector {
    format: &'static dyn SparkFormat,
    parse_stream: StreamParser,
    /// Whether `saveAsTable` follows `partitionOverwriteMode`. Otherwise it always replaces the table.
    saves_tables_dynamically: bool,
}

impl Connector for LakeConnector {
    fn name(&self) -> &'static str {
        self.format.name()
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities {
            is_versioned: true,
            overwrite_mode_option: Some("overwrite-mode"),
            data_format: Some("parquet"),
            ..Capabilities::default()
        }
    }

    fn read(&self, names: &Names<'_>, request: &ReadRequest<'_>) -> Result<Rows, Condition> {
        load_lake(names, self.format, request.schema, request.options, request.paths)
    }

    /// The path is a directory or a name.
    fn save(
        &self,
        cx: &StatementContext<'_>,
        format: &str,
        path: Option<&str>,
        mut request: WriteRequest,
    ) -> Result<(), Condition> {
        let name = named_by_path(self.format, required_path(path)?)?;
        request.options.remove("path");
        // The `save` of Spark's DataSource V2 overwrites all rows, whatever the session says.
        if request.mode == (WriteMode::OverwritePartitions { is_explicit: false }) {
            request.mode = WriteMode::Overwrite;
            request.ignores_dynamic_mode = true;
        }

        match (cx.find(&name)?, &request.mode) {
            (Some(_), WriteMode::Ignore) => Ok(()),
            (Some(table), WriteMode::ErrorIfExists) => Err(exists(&table.name, false)),
            (Some(table), _) => {
                cx.authorize(&table, Privilege::Modify)?;
                let table = cx.open(&table);
                let layout = ClaimedLayout {
                    format: Some(format),
                    partition_by: &request.partition_by,
                    ..ClaimedLayout::default()
                };
                layout.check(cx, table.as_ref())?;
                table.write(cx, request)
            }
            (None, mode) => cx.create_table(TableDefinition {
                name,
                format: Some(format.to_owned()),
                partition_by: request.partition_by,
                options: request.options,
                query: Some(request.input),
                if_not_exists: *mode == WriteMode::Ignore,
                ..TableDefinition::default()
            }),
        }
    }

    fn create(
        &self,
        cx: &StatementContext<'_>,
        new: TableDefinition,
        saved: Option<SaveMode>,
    ) -> Result<(), Condition> {
        if let Some(saved) = saved.filter(|_| self.saves_tables_dynamically)
            && let mode @ WriteMode::OverwritePartitions { .. } =
                cx.write_mode(self, saved, &without_static_mode(self, &new.options))?
            && let Some(old) = cx.find_stored(&new.name)?
        {
            return cx.save_into(&old, new, mode);
        }
        let mode = cx.write_mode(self, SaveMode::Overwrite, &new.options);
        let ignores_dynamic_mode = new.replace && matches!(mode, Ok(WriteMode::OverwritePartitions { .. }));
        create_lake_table(cx, self.format, new, ignores_dynamic_mode)
    }

    fn open(&self, table: Table) -> Box<dyn SparkTable> {
        Box::new(LakeEntry { format: self.format, entry: table })
    }

    fn table_at(&self, cx: &StatementContext<'_>, path: &str) -> Result<Option<Table>, Condition> {
        let Some(open) = find_by_path(cx, self.format, path)? else { return Ok(None) };

        let mut entry = entry(open.table.as_ref(), self.name(), path);
        if let TableKind::Table(files) = &mut entry.kind {
            let has_other_default =
                firesteel_common::hadoop::default_file_system(cx.functions.conf.all()).is_some();
            files.location =
                if has_other_default { cx.location(path)? } else { open.table.name().to_owned() };
            files.is_managed = false;
        }
        Table::stored(&cx.catalog(Some(DEFAULT_CATALOG))?, entry).map(Some)
    }

    fn catalogs(&self, settings: &Properties, runtime: &Arc<RuntimeEnv>) -> Vec<Arc<dyn Catalog>> {
        lake::catalogs(self.format, settings, runtime)
    }

    fn default_namespace(&self, settings: &Properties, catalog: &str) -> Option<String> {
        lake::default_namespace(self.format, settings, catalog)
    }

    fn load_table(&self, cx: &StatementContext<'_>, name: &TableName) -> Result<Option<Table>, Condition> {
        let Some(catalog) = lake_catalog(cx, self.format, name)? else { return Ok(None) };
        let Some(open) = find_by_name(cx, self.format, catalog.as_ref(), &name.database, &name.name)? else {
            return Ok(None);
        };

        Table::stored(&name.catalog, entry(open.table.as_ref(), &name.database, &name.name)).map(Some)
    }

    fn call(
        &self,
        cx: &StatementContext<'_>,
        procedure: &[String],
        arguments: &[Expression],
    ) -> Result<Option<Output>, Condition> {
        let (catalog, namespace, name) = match procedure {
            [namespace, name] => (None, namespace, name),
            [catalog, namespace, name] => (Some(catalog.as_str()), namespace, name),
            _ => return Ok(None),
        };
        if !["system", "sys"].contains(&namespace.to_lowercase().as_str()) {
            return Ok(None);
        }
        call_procedure(cx, catalog, name, arguments.to_vec()).map(Some)
    }

    fn stream_source(
        &self,
        cx: &StatementContext<'_>,
        request: SourceRequest<'_>,
    ) -> Result<SourceDefinition, Condition> {
        request.check_no_schema()?;
        let table = match request.table {
            Some(table) => table,
            None => &*cx.table(&named_by_path(self.format, request.required_path()?)?)?,
        };
        cx.authorize(table, Privilege::Select)?;

        let Some(open) = lake_table(cx, table)?.filter(|open| open.format.name() == self.name()) else {
            let message = format!("`{}` is no {} table; use readStream.table", table.name, self.name());
            return Err(invalid_stream("UNSUPPORTED_STREAMING_SOURCE", message));
        };
        stream_source::define(cx, open, request.options, self.parse_stream)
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
            let (name, location) = match &request.table {
                Some(name) => (name.clone(), path),
                None => (named_by_path(self.format, path.unwrap_or_default())?, None),
            };
            request.open_table(cx, &name, location, Options::new())?;
            Ok(SinkTarget::Table(name))
        })
    }
}

struct LakeEntry {
    format: &'static dyn SparkFormat,
    entry: Table,
}

impl LakeEntry {
    /// The version that this statement reads.
    fn version(&self, cx: &StatementContext<'_>) -> Result<OpenTable, Condition> {
        lake_table(cx, &self.entry)?.ok_or_else(|| lake::no_table(self.format.name(), self.entry.location()))
    }

    fn target(&self, cx: &StatementContext<'_>, operation: &'static str) -> Result<Target, Condition> {
        Ok(Target::new(&self.entry, begin_lake(cx, self.version(cx)?, operation)?))
    }
}

impl SparkTable for LakeEntry {
    fn entry(&self) -> &Table {
        &self.entry
    }

    fn metadata(&self, cx: &StatementContext<'_>) -> Result<Table, Condition> {
        let Definition::Stored(catalog, entry) = &self.entry.definition else {
            return Ok(self.entry.clone());
        };
        let mut entry = entry.as_ref().clone();
        describe(self.version(cx)?.table.as_ref(), &mut entry);
        Table::stored(catalog, entry)
    }

    fn scan(&self, names: &Names<'_>, options: &Options) -> Result<Rows, Condition> {
        let scan = read_lake(names, &self.version(names.cx)?, options)?;
        Rows::of(scan.with_files, &scan.schema)
    }

    fn write(&self, cx: &StatementContext<'_>, request: WriteRequest) -> Result<(), Condition> {
        insert_into_lake(cx, &self.entry, self.version(cx)?, &request)
    }

    fn truncate(&self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        row_level::truncate(cx, self.target(cx, "TRUNCATE")?)
    }

    fn alter(&self, cx: &StatementContext<'_>, change: TableChange) -> Result<(), Condition> {
        alter_lake(cx, self.version(cx)?, &change)
    }

    fn change_rows(&self, cx: &StatementContext<'_>, change: RowChange) -> Result<Output, Condition> {
        row_level::change_rows(cx, &change, || self.target(cx, change.keyword()))
    }

    fn maintain(&self, cx: &StatementContext<'_>, task: TableMaintenance) -> Result<Output, Condition> {
        let open = self.version(cx)?;
        match task {
            TableMaintenance::Optimize { partitions, order_by, .. } => row_level::optimize(
                cx,
                self.target(cx, "OPTIMIZE")?,
                open.table.location(),
                partitions,
                order_by,
            ),
            TableMaintenance::Restore { version, .. } => restore_lake(cx, &open, &version),
            TableMaintenance::Purge { .. } => {
                Err(Condition::unsupported("REORG for another format than Delta").instead("OPTIMIZE"))
            }
            TableMaintenance::Generate { .. } => {
                Err(Condition::unsupported("GENERATE for another format than Delta"))
            }
            TableMaintenance::Vacuum { .. } => {
                let message = format!(
                    "`{}` is no Delta table, and only those have VACUUM; Iceberg has \
                     CALL catalog.system.expire_snapshots",
                    self.entry.name
                );
                Err(Condition { message, ..unsupported_operation(&self.entry, "VACUUM") })
            }
        }
    }

    fn describe(&self, cx: &StatementContext<'_>, report: TableReport) -> Result<Output, Condition> {
        let open = self.version(cx)?;
        report_output(cx, report, || match report {
            TableReport::History { limit } => lake_history(cx, &open, limit),
            TableReport::Detail => Ok(vec![lake_detail(cx, &open)?]),
        })
    }

    fn metadata_table(
        &self,
        cx: &StatementContext<'_>,
        view: LakeView,
        options: &Options,
    ) -> Result<Option<Rows>, Condition> {
        match view {
            LakeView::Metadata(name) => {
                metadata_table(cx, &self.version(cx)?, &name, options)?.into_rows().map(Some)
            }
            LakeView::Version(option, version) => {
                let mut options = options.clone();
                options.insert(option, version);
                self.scan(&Names::of(cx), &options).map(Some)
            }
        }
    }

    fn rename(&self, cx: &StatementContext<'_>, to: &[String]) -> Result<(), Condition> {
        let from = self.entry.stored_name()?;
        let Some(catalog) = lake_catalog(cx, self.format, &from)? else {
            // The warehouse would move its directory.
            if self.format.rules().has_absolute_paths
                && self.entry.files().is_some_and(|files| files.is_managed)
            {
                let what = "renaming a managed Iceberg table, whose metadata has the paths of its files,";
                return Err(Condition::unsupported(what).instead("CREATE TABLE … AS SELECT"));
            }
            return cx.rename_entry(&self.entry, to);
        };

        let levels = if to.len() > 2 && to[0].eq_ignore_ascii_case(catalog.name()) { &to[1..] } else { to };
        let (name, levels) = levels.split_last().ok_or_else(|| invalid_plan("a table needs a name"))?;
        let namespace = if levels.is_empty() { from.database.clone() } else { levels.join(".") };

        cx.note_output(|| firesteel_shadow::Output {
            table: Some(format!("{}.{namespace}.{name}", catalog.name())),
            ..firesteel_shadow::Output::files(self.entry.location())
        })?;
        cx.wait(catalog.rename_table((&from.database, &from.name), (&namespace, name)))??;
        OpenTables::of(cx).all().clear();
        Ok(())
    }

    fn own_condition(&self, error: Condition) -> Condition {
        if error.name == PARTITIONING_MISMATCH {
            firesteel_lake::error::invalid(error.message)
        } else {
            error
        }
    }

    fn drop_table(&self, cx: &StatementContext<'_>, purge: bool) -> Result<(), Condition> {
        let name = self.entry.stored_name()?;
        let Some(catalog) = lake_catalog(cx, self.format, &name)? else {
            return cx.drop_entry(&self.entry, purge);
        };

        cx.wait(catalog.drop_table(&name.database, &name.name, purge))??;
        OpenTables::of(cx).all().clear();
        Ok(())
    }
}
