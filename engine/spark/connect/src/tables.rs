//! Tables that are files: where they lie, how they begin and end.

use crate::catalog::{DEFAULT, Rows, Table, no_schema};
use crate::faults::internal;
use crate::planner::Planner;
use firesteel_spark_files::TableDescription;
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use std::collections::BTreeSet;

impl Planner<'_> {
    /// Where a database's tables lie, unless they say otherwise.
    pub fn location(&self, database: &str) -> String {
        let given = self.session.shared.databases().into_iter().find(|(name, _)| name == database);
        if let Some(location) = given.and_then(|(_, database)| database.location) {
            return self.absolute(&location);
        }
        let warehouse = self.session.settings(|settings| {
            settings.find("spark.sql.warehouse.dir").unwrap_or("spark-warehouse").to_owned()
        });
        let directory = match database {
            DEFAULT => warehouse,
            database => format!("{}/{database}.db", warehouse.trim_end_matches('/')),
        };
        self.absolute(&directory)
    }

    /// A table that is not there yet. Without a schema its files have to say it.
    pub fn new_table(
        &self,
        name: &[String],
        schema: Option<Vec<Field>>,
        format: Option<String>,
        mut options: Options,
        path: Option<String>,
        comment: Option<String>,
    ) -> Result<Table, Condition> {
        let (database, name) = match name {
            [name] => (self.session.database(), name.clone()),
            [.., database, name] => (database.to_lowercase(), name.clone()),
            [] => return Err(crate::convert::invalid("a table needs a name")),
        };
        if !self.session.shared.has_database(&database) {
            return Err(no_schema(&database));
        }
        let format = format.unwrap_or_else(|| {
            self.session.settings(|settings| {
                settings.find("spark.sql.sources.default").unwrap_or("parquet").to_owned()
            })
        });
        // Names become directories.
        if let Some(odd) = [&database, &name]
            .into_iter()
            .find(|name| name.is_empty() || !name.chars().all(|c| c.is_alphanumeric() || c == '_'))
        {
            let message =
                format!("`{odd}` is no name for a table or a schema: it may have letters, digits and _");
            return Err(Condition::new("INVALID_SCHEMA_OR_RELATION_NAME", "42602", message).with("name", odd));
        }
        let path = path.or(options.remove("path")).map(|path| self.absolute(&path));
        let is_managed = path.is_none();
        let path = path.unwrap_or_else(|| format!("{}/{}", self.location(&database), name.to_lowercase()));
        // Dropping the table would remove files that were never its own.
        let is_new = self.session.shared.table(&database, &name).is_none();
        if is_managed
            && is_new
            && self
                .read(Some("text"), None, &Options::new(), std::slice::from_ref(&path))
                .is_ok_and(|scan| scan.has_files)
        {
            let message =
                format!("{path} has files already; remove them, or name it as the table's LOCATION");
            return Err(Condition::new("LOCATION_ALREADY_EXISTS", "42710", message).with("location", path));
        }
        let (schema, partition_by) = match schema {
            Some(schema) => (schema, Vec::new()),
            None if is_managed => (Vec::new(), Vec::new()),
            None => self
                .read(Some(&format), None, &options, std::slice::from_ref(&path))
                .map(|scan| (scan.schema, scan.partition_by))?,
        };
        let rows = Rows::Files { format, options, path, partition_by, is_managed };
        Ok(Table { name, database: Some(database), schema, comment, rows })
    }

    /// Enters the tables that earlier applications have left in the warehouse; once.
    pub fn open_warehouse(&self) -> Result<(), Condition> {
        let shared = &self.session.shared;
        let mut is_open = shared.has_warehouse.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        if std::mem::replace(&mut *is_open, true) {
            return Ok(());
        }
        // Most scripts have no tables, and need not be able to read the directory.
        let tables = self.with_files(async |files| files.tables().await);
        for table in tables
            .inspect_err(|fault| tracing::warn!("the warehouse's tables are not known: {fault}"))
            .unwrap_or_default()
        {
            let TableDescription {
                database,
                name,
                columns,
                format,
                options,
                path,
                partition_by,
                is_managed,
                comment,
            } = table;
            shared.create_database(&database, None, true)?;
            let rows = Rows::Files { format, options, path, partition_by, is_managed };
            shared.add(Table { name, database: Some(database), schema: columns, comment, rows }, true)?;
        }
        Ok(())
    }

    /// A table over its user's files outlives the application only with `enableHiveSupport()`, as in Spark: scripts declare it each time.
    pub fn add_table(&self, table: Table) -> Result<(), Condition> {
        let Table { name, database, schema, comment, rows } = table.clone();
        if let Rows::Files { format, options, path, partition_by, is_managed } = rows
            && (is_managed || self.setting("spark.sql.catalogImplementation") == Some("hive"))
        {
            let database = database.unwrap_or_default();
            let table = TableDescription {
                database,
                name,
                columns: schema,
                format,
                options,
                path,
                partition_by,
                is_managed,
                comment,
            };
            self.with_files(async |files| files.describe(&table).await)?;
        }
        self.session.cache().unpersist(&table.subject());
        self.session.shared.add(table, true).map(drop)
    }

    pub fn drop_table(&self, table: &Table) -> Result<(), Condition> {
        let database = table.database.as_deref().unwrap_or(crate::catalog::GLOBAL);
        if let Rows::Files { path, is_managed, .. } = &table.rows {
            if *is_managed {
                self.remove(path)?;
            }
            self.with_files(async |files| files.forget(database, &table.name).await)?;
        }
        self.session.shared.remove(database, &table.name);
        self.session.cache().unpersist(&table.subject());
        Ok(())
    }

    pub fn drop_database(&self, name: &str, if_exists: bool, cascade: bool) -> Result<(), Condition> {
        self.session
            .shared
            .drop_database(name, if_exists, cascade)?
            .iter()
            .try_for_each(|table| self.drop_table(table))
    }

    /// The directories of a table's partitions: `year=2024/month=1`.
    pub fn partitions(&self, name: &[String]) -> Result<BTreeSet<String>, Condition> {
        let table = crate::catalog::find(self.session, name).ok_or_else(|| crate::catalog::no_table(name))?;
        let (path, levels) = match &table.rows {
            Rows::Files { path, partition_by, .. } if !partition_by.is_empty() => (path, partition_by.len()),
            _ => {
                let message = format!("`{}` has no partitions", table.name);
                return Err(Condition::new(
                    "INVALID_PARTITION_OPERATION.PARTITION_SCHEMA_IS_EMPTY",
                    "42601",
                    message,
                ));
            }
        };
        let files = match self.read(Some("text"), None, &Options::new(), std::slice::from_ref(path)) {
            Err(fault) if fault.name == "PATH_NOT_FOUND" => Vec::new(),
            scan => {
                firesteel_spark_files::files_of(&scan?.plan).map_err(|error| internal(error.to_string()))?
            }
        };
        let directories = |file: &String| {
            let names: Vec<&str> = file.split('/').collect();
            names[names.len().saturating_sub(levels + 1)..names.len() - 1].join("/")
        };
        Ok(files.iter().map(directories).collect())
    }

    /// Removes a managed table's files.
    pub fn remove(&self, path: &str) -> Result<(), Condition> {
        self.with_files(async |files| files.remove(path).await)?;
        self.changed(path)
    }

    /// Forgets what is known of the files below a path.
    pub fn changed(&self, path: &str) -> Result<(), Condition> {
        self.session.cache().changed(&firesteel_spark_files::address_of(&self.absolute(path))?);
        Ok(())
    }
}

/// A table's columns: those that are directories come last, and any may be missing in a file.
pub fn stored(schema: &[Field], partition_by: &[String]) -> Vec<Field> {
    let is_partition = |field: &Field| partition_by.iter().any(|name| name.eq_ignore_ascii_case(&field.name));
    let (mut partitions, columns): (Vec<_>, Vec<_>) = schema.iter().cloned().partition(is_partition);
    partitions
        .sort_by_key(|field| partition_by.iter().position(|name| name.eq_ignore_ascii_case(&field.name)));
    let mut all: Vec<Field> = columns.into_iter().chain(partitions).collect();
    for field in &mut all {
        field.nullable = true;
        field.data_type = loosened(&field.data_type);
    }
    all
}

fn loosened(data_type: &DataType) -> DataType {
    match data_type {
        DataType::Array { element, .. } => {
            DataType::Array { element: Box::new(loosened(element)), contains_null: true }
        }
        DataType::Map { key, value, .. } => DataType::Map {
            key: Box::new(loosened(key)),
            value: Box::new(loosened(value)),
            value_contains_null: true,
        },
        DataType::Struct(fields) => {
            let field = |field: &Field| Field {
                nullable: true,
                data_type: loosened(&field.data_type),
                ..field.clone()
            };
            DataType::Struct(fields.iter().map(field).collect())
        }
        other => other.clone(),
    }
}
