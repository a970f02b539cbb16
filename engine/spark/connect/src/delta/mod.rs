//! Statements on Delta tables. Each reads one version of a table, has tasks write new files, and commits once.

mod alter;
mod create;
mod describe;
mod row_level;
mod upkeep;
mod write;

pub use describe::QUESTIONS;
pub use firesteel_spark_files::delta::is_delta;

use crate::catalog::{Definition, Table, columns, no_table};
use crate::context::StatementContext;
use crate::row_level::trees;
use firesteel_delta::{DeltaLog, Transaction};
use firesteel_sources::catalog::{DEFAULT_CATALOG, TableFiles, TableKind};
use firesteel_spark_files::Scan;
use firesteel_spark_files::delta::schema::DeltaSchema;
use firesteel_spark_files::delta::{self, DeltaTable, FORMAT, condition};
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, DataType, Options, TIMESTAMP_EXPRESSION};
use std::sync::Arc;

pub const ANALYSIS: &str = "org.apache.spark.sql.AnalysisException";
/// Before the names of Delta's own settings.
const SETTINGS: &str = "spark.databricks.delta.";

/// The directory in `` delta.`/data/t` ``.
fn path_in(name: &[String]) -> Option<&str> {
    match name {
        [format, path] if is_delta(format) && path.contains('/') => Some(path),
        _ => None,
    }
}

impl Table {
    /// The directory, if it is a Delta table.
    pub fn delta_location(&self) -> Option<&str> {
        self.files().filter(|files| is_delta(&files.format)).map(|files| files.location.as_str())
    }
}

impl StatementContext<'_> {
    pub fn is_delta_format(&self, format: Option<&str>) -> bool {
        format.or(self.setting("spark.sql.sources.default")).is_some_and(is_delta)
    }

    fn delta_setting(&self, name: &str) -> Option<&str> {
        self.setting(&format!("{SETTINGS}{name}")).map(str::trim)
    }

    fn delta_log(&self, path: &str) -> Result<DeltaLog, Condition> {
        let path = self.absolute(path);
        self.check_store(&path)?;
        self.with_files(async |files| files.delta_log(&path))
    }

    /// The table as this statement has first seen it; `None` if there is none.
    fn find_delta(&self, log: &DeltaLog) -> Result<Option<DeltaTable>, Condition> {
        if let Some(table) = self.delta_tables.all().get(&log.shown()) {
            return Ok(Some(table.clone()));
        }
        let table = self.wait(DeltaTable::open(log))??;
        Ok(table.map(|table| self.delta_tables.all().entry(log.shown()).or_insert(table).clone()))
    }

    pub fn open_delta(&self, path: &str) -> Result<DeltaTable, Condition> {
        let log = self.delta_log(path)?;
        match self.find_delta(&log)? {
            Some(table) => Ok(table),
            None => {
                self.with_files(async |files| Err(delta::missing(&files, &log, &self.absolute(path)).await))
            }
        }
    }

    /// The Delta table of this name, for an operation that no other table has.
    pub fn delta_table(
        &self,
        name: &[String],
        operation: &str,
    ) -> Result<(Arc<Table>, DeltaTable), Condition> {
        let Some(table) = self.find(name)? else {
            path_in(name).map(|path| self.open_delta(path)).transpose()?;
            return Err(no_table(name));
        };
        let Some(location) = table.delta_location() else {
            let message = match table.lake_format() {
                Some(_) => format!(
                    "`{}` is no Delta table, and only those have {operation}; Iceberg has CALL catalog.system.expire_snapshots",
                    table.name
                ),
                None => format!(
                    "`{}` is no lake table, and only those have {operation}; write it anew with INSERT OVERWRITE, or copy it with CREATE \
                     TABLE … USING delta AS SELECT",
                    table.name
                ),
            };
            return Err(Condition::new("UNSUPPORTED_FEATURE.TABLE_OPERATION", "0A000", message)
                .raised_as(ANALYSIS)
                .with("tableName", format!("`{}`", table.name))
                .with("operation", operation));
        };
        let delta = self.open_delta(location)?;
        Ok((table, delta))
    }

    /// `` delta.`/data/t` `` as an external table that no catalog has.
    pub fn table_by_path(&self, name: &[String]) -> Result<Option<Table>, Condition> {
        let Some(path) = path_in(name) else { return self.lake_table_by_path(name) };
        if self.find_delta(&self.delta_log(path)?)?.is_none() {
            return Ok(None);
        }
        let name = self.qualify(&[&[DEFAULT_CATALOG.to_owned()], name].concat())?;
        let (format, location) = (FORMAT.to_owned(), self.location(path)?);
        let files = TableFiles {
            format,
            options: Options::new(),
            location,
            partition_by: Vec::new(),
            is_managed: false,
        };
        let table = Table::stored(&name.catalog, self.new_metadata(&name, &[], TableKind::Table(files)))?;
        Ok(Some(self.with_log(table)))
    }

    /// A Delta table has the columns and properties of its log. If that cannot be read, a scan says so, and the table can be dropped.
    pub fn with_log(&self, mut table: Table) -> Table {
        let Some(Ok(delta)) = table.delta_location().map(|location| self.open_delta(location)) else {
            return table;
        };
        let now = &delta.snapshot.metadata;
        if let (Ok(schema), Definition::Stored(_, stored)) = (DeltaSchema::of(now), &mut table.definition) {
            stored.schema = DataType::Struct(schema.declared()).json();
            stored.properties.extend(now.configuration.clone());
            stored.comment.clone_from(&now.description);
            if let TableKind::Table(files) = &mut stored.kind {
                files.partition_by = schema.partition_names();
            }
            table.comment.clone_from(&now.description);
            table.schema = columns(stored).unwrap_or(table.schema);
        }
        table
    }

    /// `spark.read.format("delta")`, and the scan of a stored table.
    pub fn read_delta(&self, options: &Options, paths: &[String]) -> Result<Scan, Condition> {
        self.check_files(Direction::Read, Some(FORMAT), options)?;
        let (table, options) =
            (self.open_delta(delta::path_of(paths, options)?)?, self.with_timestamp(options)?);
        self.with_files(async |files| table.read(&files, &options).await)
    }

    /// With the value of the expression behind `TIMESTAMP AS OF`.
    pub fn with_timestamp(&self, options: &Options) -> Result<Options, Condition> {
        let mut options = options.clone();
        if let Some(sql) = options.remove(TIMESTAMP_EXPRESSION) {
            let time = trees::cast(self.parse_sql(&sql)?, &DataType::Timestamp);
            let text = crate::constants::text_of(self.value_of(&time)?, &self.functions)?;
            options.insert("timestampasof".to_owned(), text.unwrap_or_else(|| "NULL".to_owned()));
        }
        Ok(options)
    }

    pub fn parse_sql(&self, expression: &str) -> Result<firesteel_spark_tree::Expression, Condition> {
        firesteel_spark_sql::parse_expression_with(expression, &self.functions.conf.clone().into())
    }

    /// A transaction on the version that this statement reads.
    pub fn begin(&self, log: &DeltaLog, operation: &'static str) -> Result<Transaction, Condition> {
        self.check_no_transaction("a change of a Delta table")?;
        if self.delta_setting("write.txnAppId").is_some() {
            return Err(Condition::unsupported(format!("{SETTINGS}write.txnAppId"))
                .instead("the option txnAppId of a write"));
        }
        let base = self.find_delta(log)?.map(|table| table.snapshot);
        let mut transaction = Transaction::begin(log, base, operation).map_err(condition)?;
        transaction.user = self.owner();
        transaction.user_metadata = self.delta_setting("commitInfo.userMetadata").map(str::to_owned);
        Ok(transaction)
    }
}
