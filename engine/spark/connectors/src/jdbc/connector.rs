//! Databases behind the seam.

use super::create::create_jdbc_table;
use super::parse_jdbc;
use super::row_level::change_database;
use super::write::{insert_into_jdbc, save_jdbc, truncate_jdbc};
use super::{jdbc_catalog, jdbc_options, jdbc_options_of, read_jdbc, schema_change};
use crate::output::output;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::LogicalPlan;
use firesteel_jdbc::catalog::JdbcCatalog;
use firesteel_jdbc::error::condition;
use firesteel_jdbc::{FORMAT, is_jdbc};
use firesteel_sources::catalog::{Catalog, DEFAULT_CATALOG, Properties};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::catalog::{Names, Table};
use firesteel_spark_session::connector::{Capabilities, Connector, ReadRequest, SparkTable, WriteRequest};
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, DataType, Options, RowChange, SaveMode, TableChange, TableDefinition};
use std::sync::Arc;

pub struct JdbcConnector;

impl Connector for JdbcConnector {
    fn name(&self) -> &'static str {
        FORMAT
    }

    fn has_name(&self, format: &str) -> bool {
        is_jdbc(format)
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities { takes_predicates: true, has_writable_views: true, ..Capabilities::default() }
    }

    fn read(&self, names: &Names<'_>, request: &ReadRequest<'_>) -> Result<Rows, Condition> {
        if !request.paths.is_empty() {
            return Err(no_path());
        }
        read_jdbc(names, request.schema, request.options)
    }

    fn save(
        &self,
        cx: &StatementContext<'_>,
        _: &str,
        path: Option<&str>,
        request: WriteRequest,
    ) -> Result<(), Condition> {
        if path.is_some() {
            return Err(no_path());
        }
        save_jdbc(cx, &request)
    }

    fn create(
        &self,
        cx: &StatementContext<'_>,
        new: TableDefinition,
        saved: Option<SaveMode>,
    ) -> Result<(), Condition> {
        create_jdbc_table(cx, new, saved)
    }

    fn open(&self, table: Table) -> Box<dyn SparkTable> {
        let options = jdbc_options(&table).cloned().unwrap_or_default();
        Box::new(DatabaseTable { entry: table, options })
    }

    fn catalogs(&self, settings: &Properties, _: &Arc<RuntimeEnv>) -> Vec<Arc<dyn Catalog>> {
        JdbcCatalog::all(settings).into_iter().map(|catalog| Arc::new(catalog) as _).collect()
    }

    /// It is empty, which means the connection's schema.
    fn default_namespace(&self, settings: &Properties, catalog: &str) -> Option<String> {
        JdbcCatalog::named(settings, catalog).filter(|_| catalog != DEFAULT_CATALOG).map(|_| String::new())
    }

    fn scanned_addresses(&self, plan: &LogicalPlan) -> datafusion::error::Result<Vec<String>> {
        firesteel_jdbc::read::addresses(plan)
    }

    fn execute_command(
        &self,
        cx: &StatementContext<'_>,
        command: &str,
        options: Options,
    ) -> Result<Output, Condition> {
        let result = super::driver_manager::execute(cx, command, options)?;
        output("command_output STRING", &[serde_json::json!({ "command_output": result.to_string() })])
    }

    fn is_unreachable(&self, error: &Condition) -> bool {
        firesteel_jdbc::error::is_unreachable(error)
    }
}

fn no_path() -> Condition {
    Condition::unsupported("a path for jdbc").instead("the option dbtable")
}

struct DatabaseTable {
    entry: Table,
    /// Those that name it in its database.
    options: Options,
}

impl SparkTable for DatabaseTable {
    fn entry(&self) -> &Table {
        &self.entry
    }

    fn is_partitioned_by(&self, cx: &StatementContext<'_>, columns: &[String]) -> Result<bool, Condition> {
        let [column] = columns else { return Ok(false) };
        let options = parse_jdbc(cx, Direction::Read, &jdbc_options_of(cx, &self.options, &Options::new()))?;
        cx.wait(firesteel_jdbc::is_partitioned_by(&options, column))?.map_err(condition)
    }

    fn scan(&self, names: &Names<'_>, options: &Options) -> Result<Rows, Condition> {
        let declared = DataType::Struct(self.entry.schema.clone());
        read_jdbc(names, Some(&declared), &jdbc_options_of(names.cx, &self.options, options))
    }

    fn write(&self, cx: &StatementContext<'_>, request: WriteRequest) -> Result<(), Condition> {
        insert_into_jdbc(cx, &request, &self.entry, &self.options)
    }

    fn truncate(&self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        truncate_jdbc(cx, &self.entry, &self.options, &Options::new())
    }

    fn alter(&self, cx: &StatementContext<'_>, change: TableChange) -> Result<(), Condition> {
        let catalog = self.entry.catalog_name().and_then(|name| jdbc_catalog(cx, name));
        let Some((catalog, metadata)) = catalog.zip(self.entry.metadata()) else {
            return cx.alter_entry(&self.entry, change);
        };

        cx.in_catalog(catalog.change_columns(metadata, &schema_change(change)?))?;
        cx.forget(&self.entry)
    }

    fn change_rows(&self, cx: &StatementContext<'_>, change: RowChange) -> Result<Output, Condition> {
        change_database(cx, &self.entry, &self.options, &change)
    }

    fn invalidate_caches(&self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        if let Some(files) = self.entry.files() {
            cx.session.cache().changed(&files.location);
        }
        Ok(())
    }
}
