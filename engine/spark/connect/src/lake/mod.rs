//! Statements on Iceberg and Paimon tables, and the way from a lake statement to its format. Each statement reads one version of a
//! table, has tasks write new files, and commits once.

mod alter;
mod create;
mod describe;
mod metadata_tables;
mod procedures;
mod transactions;
mod write;

pub use metadata_tables::LakeView;
pub use transactions::OpenTransaction;
pub use write::merges_schema;

use crate::catalog::{Definition, Table, TableName};
use crate::context::StatementContext;
use crate::statements::Output;
use firesteel_lake::catalog::{describe, entry, full_name};
use firesteel_lake::{LakeCatalog, LakeFormat, LakeTable};
use firesteel_sources::catalog::{DEFAULT_CATALOG, TableKind};
use firesteel_spark_files::Scan;
use firesteel_spark_files::lake::{self, OpenTable, format_named};
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, LakeStatement, Options};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The version of each table that a statement has opened, by its directory or its name. So one query reads one version.
#[derive(Debug, Clone)]
pub struct OpenTables<T>(Arc<Mutex<BTreeMap<String, T>>>);

impl<T> Default for OpenTables<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T> OpenTables<T> {
    pub fn all(&self) -> MutexGuard<'_, BTreeMap<String, T>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The format and the directory in `` iceberg.`/data/t` ``.
fn path_in(name: &[String]) -> Option<(&'static dyn LakeFormat, &str)> {
    match name {
        [format, path] if path.contains('/') => Some((format_named(format)?, path)),
        _ => None,
    }
}

/// The shared code of row-level statements raises Delta's conditions. These are Spark's own for them.
fn without_delta(error: Condition) -> Condition {
    let (name, state) = match error.name.as_str() {
        "DELTA_MULTIPLE_SOURCE_ROW_MATCHING_TARGET_ROW_IN_MERGE" => ("MERGE_CARDINALITY_VIOLATION", "23K01"),
        "DELTA_NON_DETERMINISTIC_FUNCTION_NOT_SUPPORTED" => {
            ("INVALID_NON_DETERMINISTIC_EXPRESSIONS", "42K0E")
        }
        "DELTA_CONFLICT_SET_COLUMN" | "DELTA_NESTED_FIELDS_NEED_RENAME" => {
            ("DATATYPE_MISMATCH.INVALID_ROW_LEVEL_OPERATION_ASSIGNMENTS", "42K09")
        }
        "DELTA_MERGE_UNRESOLVED_EXPRESSION" => ("UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703"),
        "DELTA_UPDATE_SCHEMA_MISMATCH_EXPRESSION" => {
            ("INCOMPATIBLE_DATA_FOR_TABLE.EXTRA_STRUCT_FIELDS", "KD000")
        }
        "DELTA_FAILED_TO_MERGE_FIELDS" => ("INCOMPATIBLE_DATA_FOR_TABLE.CANNOT_SAFELY_CAST", "KD000"),
        _ => return error,
    };
    let class = if state == "23K01" {
        "org.apache.spark.SparkRuntimeException"
    } else {
        "org.apache.spark.sql.AnalysisException"
    };
    Condition { name: name.to_owned(), state, ..error }.raised_as(class)
}

impl Table {
    /// If it is an Iceberg or a Paimon table.
    pub fn lake_format(&self) -> Option<&'static dyn LakeFormat> {
        format_named(&self.files()?.format)
    }

    /// Of any of the three formats.
    pub fn is_lake_table(&self) -> bool {
        self.lake_format().is_some() || self.delta_location().is_some()
    }
}

impl StatementContext<'_> {
    pub fn lake_statement(&self, statement: LakeStatement) -> Result<Output, Condition> {
        if let Some(output) = self.change_database(&statement)? {
            return Ok(output);
        }
        let output = match statement {
            LakeStatement::Delete { target, condition } => self.delete(&target, condition, "DELETE"),
            LakeStatement::Update { target, condition, assignments } => {
                self.update_rows(&target, condition, &assignments)
            }
            LakeStatement::Merge(merge) => self.merge(*merge),
            LakeStatement::Optimize { table, partitions, order_by } => {
                self.optimize(&table, partitions, order_by)
            }
            LakeStatement::Vacuum { table, retain_hours, is_dry_run } => {
                self.vacuum(&table, retain_hours, is_dry_run)
            }
            LakeStatement::Restore { table, version } => match self.find(&table)? {
                Some(found) if let Some(open) = self.lake_table(&found)? => {
                    self.restore_lake(&open, &version)
                }
                _ => self.restore(&table, &version),
            },
            LakeStatement::Call { procedure, arguments } => self.call(&procedure, arguments),
            LakeStatement::StartTransaction => self.start_transaction().map(|()| Output::default()),
            LakeStatement::Commit => self.end_transaction(true).map(|()| Output::default()),
            LakeStatement::Rollback => self.end_transaction(false).map(|()| Output::default()),
        };
        let has_delta = !self.delta_tables.all().is_empty();
        output.map_err(|error| if has_delta { error } else { without_delta(error) })
    }

    /// `None` if the catalog of this name is no lake catalog.
    pub fn lake_catalog(&self, name: &str) -> Result<Option<Arc<dyn LakeCatalog>>, Condition> {
        if name == DEFAULT_CATALOG {
            return Ok(None);
        }
        lake::catalog(self.functions.conf.all(), name, &self.begun_engine()?.context().runtime_env())
            .transpose()
    }

    /// The table as this statement has first seen it; `None` if there is none.
    fn opened(
        &self,
        name: String,
        load: impl Future<Output = Result<Option<Arc<dyn LakeTable>>, Condition>>,
    ) -> Result<Option<OpenTable>, Condition> {
        if let Some(table) = self.lake_tables.all().get(&name) {
            return Ok(Some(table.clone()));
        }
        if let Some(key) =
            ["spark.wap.branch", "spark.wap.id"].into_iter().find(|key| self.setting(key).is_some())
        {
            return Err(Condition::unsupported(format!("write-audit-publish, which {key} asks for,")));
        }
        Ok(self
            .wait(load)??
            .map(|table| self.lake_tables.all().entry(name).or_insert(OpenTable::new(table)).clone()))
    }

    fn find_by_name(
        &self,
        catalog: &dyn LakeCatalog,
        namespace: &str,
        name: &str,
    ) -> Result<Option<OpenTable>, Condition> {
        self.opened(full_name(catalog.name(), namespace, name), catalog.load_table(namespace, name))
    }

    fn lake_location(&self, path: &str) -> Result<(String, firesteel_lake::FileIO), Condition> {
        let path = self.absolute(path);
        self.check_store(&path)?;
        self.with_files(async |files| Ok((lake::location(&path)?, files.lake_io())))
    }

    fn find_by_path(&self, format: &dyn LakeFormat, path: &str) -> Result<Option<OpenTable>, Condition> {
        let (location, io) = self.lake_location(path)?;
        let found = self.opened(location.clone(), format.open(&io, &location, &location))?;
        Ok(found.filter(|open| open.table.format() == format.name()))
    }

    /// `None` for a table of any other format.
    pub fn lake_table(&self, table: &Table) -> Result<Option<OpenTable>, Condition> {
        let (Some(format), Some(files), Definition::Stored(catalog, entry)) =
            (table.lake_format(), table.files(), &table.definition)
        else {
            return Ok(None);
        };
        let found = match self.lake_catalog(catalog.name())? {
            Some(catalog) => self.find_by_name(catalog.as_ref(), &entry.database, &entry.name)?,
            None => self.find_by_path(format, &files.location)?,
        };
        found.map(Some).ok_or_else(|| lake::no_table(format.name(), &files.location))
    }

    /// A table of a lake catalog.
    pub fn load_from(&self, catalog: &dyn LakeCatalog, name: &TableName) -> Result<Option<Table>, Condition> {
        let found = self.find_by_name(catalog, &name.database, &name.name)?;
        found
            .map(|open| {
                Table::stored(
                    &name.catalog,
                    entry(open.table.as_ref(), &name.database, &name.name, Options::new()),
                )
            })
            .transpose()
    }

    /// `` iceberg.`/data/t` `` as an external table that no catalog has.
    pub fn lake_table_by_path(&self, name: &[String]) -> Result<Option<Table>, Condition> {
        let Some((format, path)) = path_in(name) else { return Ok(None) };
        let Some(open) = self.find_by_path(format, path)? else { return Ok(None) };
        let mut entry = entry(open.table.as_ref(), format.name(), path, Options::new());
        if let TableKind::Table(files) = &mut entry.kind {
            (files.location, files.is_managed) = (open.table.name().to_owned(), false);
        }
        Table::stored(&self.catalog(Some(DEFAULT_CATALOG))?, entry).map(Some)
    }

    /// A table of the warehouse has the columns and properties of its own metadata. If that cannot be read, a scan says so, and the
    /// table can be dropped.
    pub fn with_lake_metadata(&self, table: Table) -> Result<Table, Condition> {
        let (Ok(Some(open)), Definition::Stored(catalog, stored)) =
            (self.lake_table(&table), &table.definition)
        else {
            return Ok(table);
        };
        let mut entry = stored.as_ref().clone();
        describe(open.table.as_ref(), &mut entry);
        Table::stored(catalog, entry)
    }

    pub fn read_lake(&self, open: &OpenTable, options: &Options) -> Result<Scan, Condition> {
        self.check_files(Direction::Read, Some(open.table.format()), options)?;
        self.check_not_written(open.table.as_ref())?;
        let options = self.with_timestamp(options)?;
        self.with_files(async |files| open.read(&files, &options).await)
    }

    /// `spark.read.format("iceberg").load(DIRECTORY)`
    pub fn read_lake_path(
        &self,
        format: &dyn LakeFormat,
        path: &str,
        options: &Options,
    ) -> Result<Scan, Condition> {
        self.read_lake(
            &self
                .find_by_path(format, path)?
                .ok_or_else(|| lake::no_table(format.name(), &self.absolute(path)))?,
            options,
        )
    }
}

/// The table that `load` or `save` means: a directory if it has a slash, and else a name.
pub fn named_by_path(format: &dyn LakeFormat, path: &str) -> Result<Vec<String>, Condition> {
    match path.contains('/') {
        true => Ok(vec![format.name().to_owned(), path.to_owned()]),
        false => firesteel_spark_sql::parse_name(path),
    }
}
