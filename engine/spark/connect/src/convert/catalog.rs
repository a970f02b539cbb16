//! What `spark.catalog` asks: each command with its arguments as text.

use super::{missing, tree_type};
use crate::protocol as wire;
use crate::protocol::catalog::CatType;
use firesteel_spark_tree::{CatalogCommand, Condition, Node};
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
    let (command, arguments) = match catalog.cat_type.ok_or_else(|| missing("Catalog.cat_type"))? {
        CatType::CurrentDatabase(_) => (CatalogCommand::CurrentDatabase, none()),
        CatType::SetCurrentDatabase(to) => {
            (CatalogCommand::SetCurrentDatabase, none().with("database", to.db_name))
        }
        CatType::ListDatabases(all) => (CatalogCommand::ListDatabases, none().with("pattern", all.pattern)),
        CatType::ListTables(all) => {
            (CatalogCommand::ListTables, none().with("database", all.db_name).with("pattern", all.pattern))
        }
        CatType::ListViews(all) => {
            (CatalogCommand::ListViews, none().with("database", all.db_name).with("pattern", all.pattern))
        }
        CatType::ListFunctions(all) => {
            (CatalogCommand::ListFunctions, none().with("database", all.db_name).with("pattern", all.pattern))
        }
        CatType::ListColumns(of) => {
            (CatalogCommand::ListColumns, table(of.table_name).with("database", of.db_name))
        }
        CatType::GetDatabase(one) => (CatalogCommand::GetDatabase, none().with("database", one.db_name)),
        CatType::GetTable(one) => {
            (CatalogCommand::GetTable, table(one.table_name).with("database", one.db_name))
        }
        CatType::GetFunction(one) => (
            CatalogCommand::GetFunction,
            none().with("function", one.function_name).with("database", one.db_name),
        ),
        CatType::DatabaseExists(one) => {
            (CatalogCommand::DatabaseExists, none().with("database", one.db_name))
        }
        CatType::TableExists(one) => {
            (CatalogCommand::TableExists, table(one.table_name).with("database", one.db_name))
        }
        CatType::FunctionExists(one) => (
            CatalogCommand::FunctionExists,
            none().with("function", one.function_name).with("database", one.db_name),
        ),
        CatType::CreateExternalTable(new) => (
            CatalogCommand::CreateTable,
            table(new.table_name)
                .with("path", new.path)
                .with("format", new.source)
                .options(new.options)
                .schema(new.schema.as_ref())?,
        ),
        CatType::CreateTable(new) => (
            CatalogCommand::CreateTable,
            table(new.table_name)
                .with("path", new.path)
                .with("format", new.source)
                .with("comment", new.description)
                .options(new.options)
                .schema(new.schema.as_ref())?,
        ),
        CatType::DropTempView(view) => (CatalogCommand::DropTempView, none().with("view", view.view_name)),
        CatType::DropGlobalTempView(view) => {
            (CatalogCommand::DropGlobalTempView, none().with("view", view.view_name))
        }
        CatType::DropTable(old) => (
            CatalogCommand::DropTable,
            table(old.table_name).flag("if_exists", old.if_exists).flag("purge", old.purge),
        ),
        CatType::DropView(old) => {
            (CatalogCommand::DropView, none().with("view", old.view_name).flag("if_exists", old.if_exists))
        }
        CatType::CreateDatabase(new) => (
            CatalogCommand::CreateDatabase,
            none()
                .with("database", new.db_name)
                .flag("if_not_exists", new.if_not_exists)
                .properties(new.properties),
        ),
        CatType::DropDatabase(old) => (
            CatalogCommand::DropDatabase,
            none()
                .with("database", old.db_name)
                .flag("if_exists", old.if_exists)
                .flag("cascade", old.cascade),
        ),
        CatType::RecoverPartitions(of) => (CatalogCommand::RecoverPartitions, table(of.table_name)),
        CatType::ListPartitions(of) => (CatalogCommand::ListPartitions, table(of.table_name)),
        CatType::IsCached(one) => (CatalogCommand::IsCached, table(one.table_name)),
        CatType::CacheTable(one) => (CatalogCommand::CacheTable, table(one.table_name)),
        CatType::UncacheTable(one) => (CatalogCommand::UncacheTable, table(one.table_name)),
        CatType::ClearCache(_) => (CatalogCommand::ClearCache, none()),
        CatType::RefreshTable(one) => (CatalogCommand::RefreshTable, table(one.table_name)),
        CatType::RefreshByPath(of) => (CatalogCommand::RefreshByPath, none().with("path", of.path)),
        CatType::CurrentCatalog(_) => (CatalogCommand::CurrentCatalog, none()),
        CatType::SetCurrentCatalog(to) => {
            (CatalogCommand::SetCurrentCatalog, none().with("catalog", to.catalog_name))
        }
        CatType::ListCatalogs(all) => (CatalogCommand::ListCatalogs, none().with("pattern", all.pattern)),
        CatType::GetTableProperties(of) => (CatalogCommand::GetTableProperties, table(of.table_name)),
        CatType::GetCreateTableString(of) => (CatalogCommand::GetCreateTableString, table(of.table_name)),
        CatType::TruncateTable(of) => (CatalogCommand::TruncateTable, table(of.table_name)),
        CatType::AnalyzeTable(of) => (CatalogCommand::AnalyzeTable, table(of.table_name)),
    };
    Ok(Node::Catalog { command, arguments: arguments.0 })
}
