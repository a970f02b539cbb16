//! `CREATE TABLE` and `saveAsTable`: a table in a database's catalog, or an entry `USING jdbc` of the warehouse.

use super::write::{mode, write_jdbc};
use super::{JdbcState, address_of, jdbc_catalog, jdbc_options, open_jdbc, through_driver};
use crate::row_level::trees::without_rows;
use firesteel_jdbc::catalog::JdbcCatalog;
use firesteel_jdbc::{FORMAT, without_password};
use firesteel_sources::catalog::{TableFiles, TableKind, TableMetadata};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{TableName, exists, of_catalog, reserved, same_kind};
use firesteel_spark_session::extensions::lock;
use firesteel_spark_tree::{Condition, DataType, Field, Options, SaveMode, TableDefinition};

/// `mode` is that of `saveAsTable`.
pub fn create_jdbc_table(
    cx: &StatementContext<'_>,
    new: TableDefinition,
    mode: Option<SaveMode>,
) -> Result<(), Condition> {
    let clauses = [
        ("LOCATION", new.location.is_some()),
        ("CLUSTERED BY", new.buckets.is_some() || !new.cluster_by.is_empty()),
        ("PARTITIONED BY a function", !new.partition_transforms.is_empty()),
    ];
    if let Some((clause, _)) = clauses.into_iter().find(|(_, is_there)| *is_there) {
        return Err(Condition::unsupported(format!("{clause} for a database's table")));
    }
    let mode = mode.unwrap_or(match (new.replace, new.if_not_exists) {
        (true, _) => SaveMode::Overwrite,
        (_, true) => SaveMode::Ignore,
        _ => SaveMode::ErrorIfExists,
    });
    let name = cx.qualify(&new.name)?;
    match jdbc_catalog(cx, name.catalog.name()) {
        Some(catalog) => create_in_database(cx, &catalog, &name, new, mode),
        None => declare_jdbc_table(cx, &name, &new, mode),
    }
}

fn create_in_database(
    cx: &StatementContext<'_>,
    catalog: &JdbcCatalog,
    name: &TableName,
    new: TableDefinition,
    how: SaveMode,
) -> Result<(), Condition> {
    let properties = new.properties.iter().map(|(key, value)| (key.to_lowercase(), value.clone()));
    let comment = new.comment.clone().map(|comment| ("tablecomment".to_owned(), comment));
    let mut options: Options = properties.chain(new.options.clone()).chain(comment).collect();
    options.extend(cx.in_catalog(catalog.options_for(&name.database, &name.name))?);
    match (&new.query, &new.schema) {
        (None, Some(DataType::Struct(fields))) => {
            if let Some(field) = fields.iter().find(|field| field.metadata.is_some()) {
                return Err(Condition::unsupported(format!(
                    "the DEFAULT or COMMENT of `{}` in a database",
                    field.name
                )));
            }
            let nothing = cx.resolve(&without_rows(fields.clone()))?;
            write_jdbc(cx, &nothing, fields.clone(), &options, mode(how), &new.partition_by).map(drop)
        }
        _ => write_query(cx, &new, &options, how),
    }
}

fn write_query(
    cx: &StatementContext<'_>,
    new: &TableDefinition,
    options: &Options,
    how: SaveMode,
) -> Result<(), Condition> {
    let no_columns = || {
        Condition::new(
            "UNABLE_TO_INFER_SCHEMA",
            "42KD9",
            "the table has no columns; list them, or give a query",
        )
    };
    let input = cx.resolve(new.query.as_ref().ok_or_else(no_columns)?)?;
    let fields = input.fields().into_iter().map(Field::with_lengths_in_type).collect();
    write_jdbc(cx, &input, fields, options, mode(how), &new.partition_by).map(drop)
}

/// The warehouse stores no password. The session remembers it, so a script that declares its tables runs as it does on Spark.
fn declare_jdbc_table(
    cx: &StatementContext<'_>,
    name: &TableName,
    new: &TableDefinition,
    how: SaveMode,
) -> Result<(), Condition> {
    cx.check_no_transaction("CREATE TABLE")?;
    reserved(&new.properties)?;
    let options = without_password(&new.options);
    if options != new.options {
        lock(&JdbcState::of(cx).declared_logins).insert(options.clone(), new.options.clone());
        cx.engine.notify(format!(
            "the warehouse stores no password, so only this session can read {} without declaring it again; a named connection \
             or ~/.pgpass serves all",
            name.name
        ));
    }
    let old = cx.load(name)?;
    // A script may declare its table on each run.
    let is_repeated = old.as_ref().is_some_and(|old| jdbc_options(old) == Some(&options));
    match how {
        SaveMode::Ignore if old.is_some() => return Ok(()),
        SaveMode::ErrorIfExists | SaveMode::Append if old.is_some() && !is_repeated => {
            return Err(exists(&name.name, false));
        }
        _ => {}
    }
    let address = address_of(cx, firesteel_spark_settings::Direction::Read, &new.options)?;
    let files = TableFiles {
        format: FORMAT.to_owned(),
        options,
        location: address,
        partition_by: Vec::new(),
        is_managed: false,
    };
    let (comment, properties) = (new.comment.clone(), new.properties.clone());
    let table = TableMetadata { comment, properties, ..cx.new_metadata(name, &[], TableKind::Table(files)) };
    name.catalog.validate(&table).map_err(of_catalog)?;
    old.as_ref().and_then(|old| old.metadata()).map_or(Ok(()), |old| same_kind(old, &table))?;
    match &new.query {
        Some(_) => write_query(cx, new, &new.options, how)?,
        None if new.partition_by.is_empty() => {}
        None => {
            return Err(Condition::unsupported("PARTITIONED BY for a table that the database has already"));
        }
    }
    let declared =
        if let Some(DataType::Struct(fields)) = &new.schema { Some(fields.as_slice()) } else { None };
    let fields = match through_driver::parse(cx, &new.options)? {
        Some(options) => through_driver::open(cx, options, declared)?.fields(),
        None => open_jdbc(cx, &new.options, declared)?.fields(),
    };
    let table = TableMetadata { schema: DataType::Struct(fields).json(), ..table };
    match how {
        SaveMode::ErrorIfExists if is_repeated => cx.redeclare(name, &table),
        _ => cx.store(name, &table, old.is_some()),
    }
}
