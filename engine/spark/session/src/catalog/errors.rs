//! The errors of catalogs, under Spark's names.

use firesteel_sources::catalog::{CatalogError, DEFAULT_CATALOG, DEFAULT_DATABASE};
use firesteel_spark_tree::Condition;

pub fn of_catalog(error: CatalogError) -> Condition {
    let named = |name: &str| Condition::new(name, error.sqlstate(), error.to_string());
    let schema = |condition: &str, name: &str| {
        named(condition).with("schemaName", format!("`{DEFAULT_CATALOG}`.`{name}`"))
    };
    let last = |name: &str| name.rsplit('.').next().unwrap_or_default().to_owned();
    match &error {
        CatalogError::NoCatalog { name, .. } => named("CATALOG_NOT_FOUND")
            .with("catalogName", format!("`{name}`"))
            .with("config", format!("\"spark.sql.catalog.{name}\"")),
        CatalogError::NoDatabase(name) => schema("SCHEMA_NOT_FOUND", name),
        CatalogError::DatabaseExists(name) => schema("SCHEMA_ALREADY_EXISTS", name),
        CatalogError::DatabaseNotEmpty(name) => schema("SCHEMA_NOT_EMPTY", name),
        CatalogError::NoTable(name) => no_table(&name.split('.').map(str::to_owned).collect::<Vec<_>>()),
        CatalogError::TableExists(name) => exists(&last(name), false),
        CatalogError::InvalidName(name) => named("INVALID_SCHEMA_OR_RELATION_NAME").with("name", name),
        CatalogError::LocationNotEmpty(path) => named("LOCATION_ALREADY_EXISTS").with("location", path),
        CatalogError::PartitionElsewhere(_) => named("UNSUPPORTED_FEATURE"),
        CatalogError::Hidden { .. } => named("AMBIGUOUS_WAREHOUSE"),
        CatalogError::Conflict(_) => named("CONCURRENT_CATALOG_CHANGE"),
        CatalogError::Denied(_) | CatalogError::NotWritable(_) => named("INSUFFICIENT_PERMISSIONS"),
        CatalogError::Synced { .. } => named("TABLE_IN_USE_BY_SYNC"),
        // As Spark answers a GRANT.
        CatalogError::Unguarded => Condition::new("INVALID_STATEMENT_OR_CLAUSE", "42601", error.to_string())
            .raised_as("org.apache.spark.sql.catalyst.parser.ParseException"),
        CatalogError::NotDropped(_) => named("TABLE_OR_VIEW_NOT_FOUND"),
        CatalogError::NameTaken(_) => named("TABLE_OR_VIEW_ALREADY_EXISTS"),
        CatalogError::Secret(_) => named("SECRET_IN_CATALOG"),
        CatalogError::Corrupt { .. } | CatalogError::KeptFilesChanged(_) => named("FAILED_READ_FILE.NO_HINT"),
        CatalogError::External { condition, .. } => named(condition),
        CatalogError::Storage { .. } => named("FAILED_CATALOG_ACCESS"),
    }
}

/// For calls that mix the errors of a catalog with ours.
pub struct Failure(pub Condition);

impl From<CatalogError> for Failure {
    fn from(error: CatalogError) -> Self {
        Self(of_catalog(error))
    }
}

/// Scripts look for "cannot be found", as they do for "already exists" and "Path does not exist".
pub fn no_table(name: &[String]) -> Condition {
    let name = quoted(name);
    let message = format!("table or view {name} cannot be found: check its name, or the schema before it");
    Condition::new("TABLE_OR_VIEW_NOT_FOUND", "42P01", message)
        .with("relationName", name)
        .with("searchPath", format!("[`system`.`session`, `{DEFAULT_CATALOG}`.`{DEFAULT_DATABASE}`]"))
}

pub fn exists(name: &str, is_temporary: bool) -> Condition {
    let condition =
        if is_temporary { "TEMP_TABLE_OR_VIEW_ALREADY_EXISTS" } else { "TABLE_OR_VIEW_ALREADY_EXISTS" };
    Condition::new(condition, "42P07", format!("`{name}` already exists: drop it first, or replace it"))
        .with("relationName", format!("`{name}`"))
}

pub fn not_a_view(name: &str, operation: &str, instead: &str) -> Condition {
    let message = format!("`{name}` is a table, and {operation} needs a view; use {instead}");
    Condition::new("EXPECT_VIEW_NOT_TABLE.NO_ALTERNATIVE", "42809", message)
        .with("tableName", format!("`{name}`"))
        .with("operation", operation)
}

pub fn not_a_table(name: &str, operation: &str, instead: &str) -> Condition {
    let message = format!("`{name}` is a view, and {operation} needs a table; use {instead}");
    Condition::new("EXPECT_TABLE_NOT_VIEW.NO_ALTERNATIVE", "42809", message)
        .with("viewName", format!("`{name}`"))
        .with("operation", operation)
}

pub fn quoted(name: &[String]) -> String {
    let parts: Vec<_> = name.iter().map(|part| format!("`{}`", part.replace('`', "``"))).collect();
    parts.join(".")
}
