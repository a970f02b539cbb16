//! What `spark.catalog` asks: each question by its name in the protocol, with its arguments as text.

use super::{missing, tree_type};
use crate::protocol as wire;
use crate::protocol::catalog::CatType;
use firesteel_spark_tree::{Condition, Node};
use std::collections::BTreeMap;

#[derive(Default)]
struct Question(BTreeMap<String, String>);

impl Question {
    fn with(mut self, name: &str, value: impl Into<Option<String>>) -> Self {
        if let Some(value) = value.into() {
            self.0.insert(name.to_owned(), value);
        }
        self
    }

    fn flag(self, name: &str, value: bool) -> Self {
        self.with(name, value.to_string())
    }

    fn options(mut self, options: BTreeMap<String, String>) -> Self {
        self.0.extend(
            options.into_iter().map(|(key, value)| (format!("option.{}", key.to_lowercase()), value)),
        );
        self
    }

    /// Their names keep their case.
    fn properties(mut self, properties: BTreeMap<String, String>) -> Self {
        self.0.extend(properties.into_iter().map(|(key, value)| (format!("option.{key}"), value)));
        self
    }

    fn schema(self, schema: Option<&wire::DataType>) -> Result<Self, Condition> {
        let schema = schema.map(tree_type).transpose()?;
        Ok(self.with("schema", schema.map(|schema| schema.json())))
    }
}

pub(super) fn question(catalog: wire::Catalog) -> Result<Node, Condition> {
    let none = Question::default;
    let table = |name: String| none().with("table", name);
    let (question, arguments) = match catalog.cat_type.ok_or_else(|| missing("Catalog.cat_type"))? {
        CatType::CurrentDatabase(_) => ("current_database", none()),
        CatType::SetCurrentDatabase(to) => ("set_current_database", none().with("database", to.db_name)),
        CatType::ListDatabases(all) => ("list_databases", none().with("pattern", all.pattern)),
        CatType::ListTables(all) => {
            ("list_tables", none().with("database", all.db_name).with("pattern", all.pattern))
        }
        CatType::ListViews(all) => {
            ("list_views", none().with("database", all.db_name).with("pattern", all.pattern))
        }
        CatType::ListFunctions(all) => {
            ("list_functions", none().with("database", all.db_name).with("pattern", all.pattern))
        }
        CatType::ListColumns(of) => ("list_columns", table(of.table_name).with("database", of.db_name)),
        CatType::GetDatabase(one) => ("get_database", none().with("database", one.db_name)),
        CatType::GetTable(one) => ("get_table", table(one.table_name).with("database", one.db_name)),
        CatType::GetFunction(one) => {
            ("get_function", none().with("function", one.function_name).with("database", one.db_name))
        }
        CatType::DatabaseExists(one) => ("database_exists", none().with("database", one.db_name)),
        CatType::TableExists(one) => ("table_exists", table(one.table_name).with("database", one.db_name)),
        CatType::FunctionExists(one) => {
            ("function_exists", none().with("function", one.function_name).with("database", one.db_name))
        }
        CatType::CreateExternalTable(new) => (
            "create_table",
            table(new.table_name)
                .with("path", new.path)
                .with("format", new.source)
                .options(new.options)
                .schema(new.schema.as_ref())?,
        ),
        CatType::CreateTable(new) => (
            "create_table",
            table(new.table_name)
                .with("path", new.path)
                .with("format", new.source)
                .with("comment", new.description)
                .options(new.options)
                .schema(new.schema.as_ref())?,
        ),
        CatType::DropTempView(view) => ("drop_temp_view", none().with("view", view.view_name)),
        CatType::DropGlobalTempView(view) => ("drop_global_temp_view", none().with("view", view.view_name)),
        CatType::DropTable(old) => ("drop_table", table(old.table_name).flag("if_exists", old.if_exists)),
        CatType::DropView(old) => {
            ("drop_view", none().with("view", old.view_name).flag("if_exists", old.if_exists))
        }
        CatType::CreateDatabase(new) => (
            "create_database",
            none()
                .with("database", new.db_name)
                .flag("if_not_exists", new.if_not_exists)
                .properties(new.properties),
        ),
        CatType::DropDatabase(old) => (
            "drop_database",
            none()
                .with("database", old.db_name)
                .flag("if_exists", old.if_exists)
                .flag("cascade", old.cascade),
        ),
        CatType::RecoverPartitions(of) => ("recover_partitions", table(of.table_name)),
        CatType::ListPartitions(of) => ("list_partitions", table(of.table_name)),
        CatType::IsCached(one) => ("is_cached", table(one.table_name)),
        CatType::CacheTable(one) => ("cache_table", table(one.table_name)),
        CatType::UncacheTable(one) => ("uncache_table", table(one.table_name)),
        CatType::ClearCache(_) => ("clear_cache", none()),
        CatType::RefreshTable(one) => ("refresh_table", table(one.table_name)),
        CatType::RefreshByPath(of) => ("refresh_by_path", none().with("path", of.path)),
        CatType::CurrentCatalog(_) => ("current_catalog", none()),
        CatType::SetCurrentCatalog(to) => ("set_current_catalog", none().with("catalog", to.catalog_name)),
        CatType::ListCatalogs(all) => ("list_catalogs", none().with("pattern", all.pattern)),
        CatType::GetTableProperties(of) => ("get_table_properties", table(of.table_name)),
        CatType::GetCreateTableString(of) => ("get_create_table_string", table(of.table_name)),
        CatType::TruncateTable(of) => ("truncate_table", table(of.table_name)),
        CatType::AnalyzeTable(of) => ("analyze_table", table(of.table_name)),
    };
    Ok(Node::Catalog { question: question.to_owned(), arguments: arguments.0 })
}
