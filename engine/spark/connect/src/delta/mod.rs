//! Statements on Delta tables. Each reads one version of a table, has tasks write new files, and commits once.

mod alter;
mod create;
mod describe;
mod merge;
mod rewrite;
mod row_changes;
mod trees;
mod upkeep;
mod write;

pub use describe::QUESTIONS;
pub use firesteel_spark_files::delta::is_delta;

use crate::catalog::{Definition, Table, columns, no_table};
use crate::faults::internal;
use crate::planner::Planner;
use crate::statements::Output;
use arrow::datatypes::{Field as ArrowField, Schema};
use firesteel_delta::{DeltaLog, Transaction};
use firesteel_sources::catalog::{TableFiles, TableKind};
use firesteel_spark_files::Scan;
use firesteel_spark_files::delta::schema::DeltaSchema;
use firesteel_spark_files::delta::{self, DeltaTable, FORMAT, condition};
use firesteel_spark_functions::arrow_type;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, DataType, LakeStatement, Options, TIMESTAMP_EXPRESSION};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const ANALYSIS: &str = "org.apache.spark.sql.AnalysisException";
/// Before the names of Delta's own settings.
const SETTINGS: &str = "spark.databricks.delta.";

/// The version of each table that a statement has opened, by its directory. So one query reads one version.
#[derive(Debug, Clone, Default)]
pub struct OpenTables(Arc<Mutex<BTreeMap<String, DeltaTable>>>);

impl OpenTables {
    fn all(&self) -> MutexGuard<'_, BTreeMap<String, DeltaTable>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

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

impl Planner<'_> {
    pub fn lake_statement(&self, statement: LakeStatement) -> Result<Output, Condition> {
        match statement {
            LakeStatement::Delete { target, condition } => self.delete(&target, condition, "DELETE"),
            LakeStatement::Update { target, condition, assignments } => {
                self.update_rows(&target, condition, &assignments)
            }
            LakeStatement::Merge(merge) => self.merge(*merge),
            LakeStatement::Optimize { table, partitions, order_by } => {
                self.optimize(&table, partitions, &order_by)
            }
            LakeStatement::Vacuum { table, retain_hours, is_dry_run } => {
                self.vacuum(&table, retain_hours, is_dry_run)
            }
            LakeStatement::Restore { table, version } => self.restore(&table, &version),
        }
    }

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

    fn open_delta(&self, path: &str) -> Result<DeltaTable, Condition> {
        let log = self.delta_log(path)?;
        match self.find_delta(&log)? {
            Some(table) => Ok(table),
            None => {
                self.with_files(async |files| Err(delta::missing(&files, &log, &self.absolute(path)).await))
            }
        }
    }

    /// The Delta table of this name, for an operation that no other table has.
    fn delta_table(&self, name: &[String], operation: &str) -> Result<(Arc<Table>, DeltaTable), Condition> {
        let Some(table) = self.find(name)? else {
            path_in(name).map(|path| self.open_delta(path)).transpose()?;
            return Err(no_table(name));
        };
        let Some(location) = table.delta_location() else {
            let message = format!(
                "`{}` is no Delta table, and only those have {operation}; write it anew with INSERT OVERWRITE, or copy it with CREATE \
                 TABLE … USING delta AS SELECT",
                table.name
            );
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
        let Some(path) = path_in(name) else { return Ok(None) };
        if self.find_delta(&self.delta_log(path)?)?.is_none() {
            return Ok(None);
        }
        let (format, location, name) = (FORMAT.to_owned(), self.location(path)?, self.qualify(name)?);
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
    fn with_timestamp(&self, options: &Options) -> Result<Options, Condition> {
        let mut options = options.clone();
        if let Some(sql) = options.remove(TIMESTAMP_EXPRESSION) {
            let time = trees::cast(self.parse_sql(&sql)?, &DataType::Timestamp);
            let text = crate::constants::text_of(self.value_of(&time)?, &self.functions)?;
            options.insert("timestampasof".to_owned(), text.unwrap_or_else(|| "NULL".to_owned()));
        }
        Ok(options)
    }

    fn parse_sql(&self, expression: &str) -> Result<firesteel_spark_tree::Expression, Condition> {
        firesteel_spark_sql::parse_expression_with(expression, &self.functions.conf.clone().into())
    }

    /// A transaction on the version that this statement reads.
    fn begin(&self, log: &DeltaLog, operation: &'static str) -> Result<Transaction, Condition> {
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

    /// Commits what `work` has put into the transaction. If that fails, its files are deleted.
    fn commit_after<T>(
        &self,
        mut transaction: Transaction,
        work: impl FnOnce(&mut Transaction) -> Result<T, Condition>,
    ) -> Result<T, Condition> {
        let table = transaction.log().shown();
        let done = work(&mut transaction).and_then(|done| {
            let read = self.delta_tables.all().remove(&table);
            let reads = read.map(|read| self.with_files(async |files| read.read_set(&files))).transpose()?;
            transaction.reads.extend(reads.flatten());
            Ok(done)
        });
        let done = done.inspect_err(|_| drop(self.wait(transaction.abort())))?;
        self.wait(transaction.commit())?.map_err(condition)?;
        let log = transaction.log();
        self.session.cache().changed(&format!("{}{}", log.url, log.root));
        Ok(done)
    }
}

/// The few rows that a statement gives. Each is an object with these columns.
fn output(columns: &str, rows: &[Value]) -> Result<Output, Condition> {
    let DataType::Struct(schema) = DataType::from_ddl(columns)? else {
        return Err(internal("columns are a struct"));
    };
    let fields = schema.iter().map(|field| ArrowField::new(&field.name, arrow_type(&field.data_type), true));
    let arrow = Arc::new(Schema::new(fields.collect::<Vec<_>>()));
    let batch = || {
        let mut decoder = arrow::json::ReaderBuilder::new(Arc::clone(&arrow))
            .with_coerce_primitive(true)
            .build_decoder()?;
        decoder.serialize(rows)?;
        decoder.flush()
    };
    let batch = batch().map_err(|error| internal(error.to_string()))?;
    Ok(Output { schema, batches: vec![batch.unwrap_or_else(|| arrow::array::RecordBatch::new_empty(arrow))] })
}

/// One row of counts.
fn counts_output(counts: &[(&str, u64)]) -> Result<Output, Condition> {
    let columns: Vec<String> = counts.iter().map(|(name, _)| format!("{name} BIGINT")).collect();
    output(&columns.join(", "), &[counts.iter().copied().collect()])
}
