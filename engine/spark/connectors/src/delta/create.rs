//! `CREATE TABLE … USING delta` and `saveAsTable`: first the log, then the entry in the catalog.

use super::alter::{check_constraints_resolve, constraint_key};
use super::clone::Original;
use super::write::{DeltaWrite, write_delta};
use super::{SETTINGS, begin, delta_log, open_delta};
use crate::DeltaConnector;
use crate::lake::find_by_path;
use crate::row_level::{commit_after, generated};
use firesteel_delta::schema::DeltaSchema;
use firesteel_delta::{Delta, DeltaTable, FORMAT, Metadata, clustering, properties};
use firesteel_lake::{Overwrite, Transaction};
use firesteel_sources::catalog::Catalog;
use firesteel_spark_lakes::delta::schema::{self, PhysicalNames};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{Table, exists, of_catalog};
use firesteel_spark_tree::{Condition, DataType, Field, Options, SaveMode, TableDefinition};
use firesteel_unity::UnityCatalog;

/// `saved` is the mode of `saveAsTable`, which keeps the definition of a table that exists.
pub fn create_delta_table(
    cx: &StatementContext<'_>,
    mut new: TableDefinition,
    saved: Option<SaveMode>,
) -> Result<(), Condition> {
    let path = new.options.remove("path");
    new.location = new.location.or(path);
    let by_path = cx.connectors().of_path(&new.name).map(|(_, path)| path.to_owned());
    let name = cx.qualify(&new.name)?;
    let old = cx.find_stored(&new.name)?;
    match (&old, saved) {
        (Some(_), _) if new.if_not_exists => return Ok(()),
        (Some(_), None | Some(SaveMode::ErrorIfExists)) if !new.replace => {
            return Err(exists(&name.name, false));
        }
        _ => {}
    }
    let unity =
        UnityCatalog::configured(cx.functions.conf.all()).find(|unity| unity.name() == name.catalog.name());
    if let Some((unity, location)) = unity.zip(new.location.as_ref()).filter(|_| old.is_none()) {
        cx.wait(unity.prepare_location(location))?;
    }

    let original = Original::of(cx, &mut new)?;
    // Such a table gets its columns from a write with `mergeSchema`.
    if new.query.is_none() && new.location.is_none() && by_path.is_none() && old.is_none() {
        new.schema.get_or_insert(DataType::Struct(Vec::new()));
    }
    let input = new.query.take().map(|query| cx.resolve(&query)).transpose()?;
    let own = old
        .as_ref()
        .and_then(Table::files)
        .filter(|files| files.format.eq_ignore_ascii_case(FORMAT))
        .map(|files| files.location.clone())
        .or(by_path.clone());

    let is_in_place = |own: &String| {
        let shown = |path: &str| delta_log(cx, path).map(|log| log.shown()).ok();
        new.location.as_ref().is_none_or(|location| shown(location) == shown(own))
    };
    if let Some(own) = own.as_ref().filter(|own| new.replace && !is_in_place(own))
        && old.as_ref().and_then(Table::files).is_some_and(|files| files.is_managed)
    {
        let message =
            format!("`{}` lies in {own}; leave the other location out, or drop the table first", name.name);
        return Err(Condition::new("DELTA_TABLE_LOCATION_MISMATCH", "42613", message));
    }

    // A table that stays where it is keeps its entry: all else is in its log.
    let (location, entry) = match own.filter(is_in_place) {
        Some(location) => (location, None),
        None if by_path.is_some() || (old.is_some() && !new.replace) => {
            let message = format!(
                "`{}` lies in another location than the one that is given; leave that out",
                name.name
            );
            return Err(Condition::new("DELTA_AMBIGUOUS_PATHS_IN_CREATE_TABLE", "42613", message));
        }
        None => {
            let schema = input.as_ref().map(|input| DataType::Struct(input.fields())).or(new.schema.clone());
            // The options are those of this write.
            let mut described = TableDefinition {
                schema,
                format: Some(FORMAT.to_owned()),
                options: Options::new(),
                cluster_by: Vec::new(),
                ..new.clone()
            };
            let mut own_schema = None;
            if let (None, Some(location)) = (&described.schema, &new.location) {
                let found = DeltaSchema::of(&open_delta(cx, location)?.snapshot.metadata)?;
                own_schema = Some(DataType::Struct(found.columns()));
                described.schema.clone_from(&own_schema);
                described.partition_by = found.partition_names();
            }
            let mut entry = cx.new_table(&name, &described, old.as_ref())?;
            entry.schema = own_schema.map_or(entry.schema, |schema| schema.json());
            entry.properties.retain(|key, _| !new.properties.contains_key(key));
            (entry.files().map(|files| files.location.clone()).unwrap_or_default(), Some(entry))
        }
    };
    if input.is_some() && old.is_none() && !new.replace && find_by_path(cx, &Delta, &location)?.is_none() {
        check_is_empty(cx, &location)?;
    }

    let replaces_table = new.replace && saved.is_none();
    let mode = match saved {
        _ if new.replace => SaveMode::Overwrite,
        _ if new.if_not_exists => SaveMode::Ignore,
        saved => saved.unwrap_or(SaveMode::ErrorIfExists),
    };
    let write = DeltaWrite {
        operation: match (new.replace, input.is_some()) {
            (false, true) => "CREATE TABLE AS SELECT",
            (true, true) => "CREATE OR REPLACE TABLE AS SELECT",
            (false, false) => "CREATE TABLE",
            (true, false) => "CREATE OR REPLACE TABLE",
        },
        properties: new.properties.clone(),
        cluster_by: new.cluster_by.clone(),
        comment: new.comment.clone(),
        replaces_table,
        ..DeltaWrite::new(
            cx.write_mode(&DeltaConnector, mode, &new.options)?,
            &new.partition_by,
            &new.options,
        )
    };
    match &input {
        _ if let Some(original) = original => original.clone_to(cx, &location, &new)?,
        Some(input) => write_delta(cx, input, &location, write)?,
        None => create_empty(cx, &location, &new, &write)?,
    }
    entry.map_or(Ok(()), |entry| cx.store(&name, &entry, old.is_some()))
}

pub(super) fn check_is_empty(cx: &StatementContext<'_>, location: &str) -> Result<(), Condition> {
    let log = delta_log(cx, location)?;
    if cx.wait(log.has_data_files())?? {
        let message = format!(
            "{} has files and no Delta log; VACUUM would delete them, so choose an empty directory",
            log.shown()
        );
        return Err(Condition::new("DELTA_CREATE_TABLE_WITH_NON_EMPTY_LOCATION", "42601", message));
    }
    Ok(())
}

/// Without a query. A table that lies there already is taken as it is.
fn create_empty(
    cx: &StatementContext<'_>,
    location: &str,
    new: &TableDefinition,
    write: &DeltaWrite<'_>,
) -> Result<(), Condition> {
    let columns = match &new.schema {
        Some(DataType::Struct(columns)) => columns.as_slice(),
        _ => &[],
    };
    match find_by_path(cx, &Delta, location)? {
        Some(open) if !new.replace => return check_declaration(&*DeltaTable::of(&open.table)?, columns, new),
        None => check_is_empty(cx, location)?,
        Some(_) => {}
    }
    if let Some(option) = write.options.keys().find(|key| !key.starts_with("delta.")) {
        return Err(Condition::unsupported(format!("keeping the option {option} with a Delta table"))
            .instead("the option of each write"));
    }
    columns.iter().try_for_each(|column| cx.check_default(column).map(drop))?;

    let mut lake = begin(cx, location, write.operation)?;
    define(cx, &mut lake.transaction, columns, write)?;
    lake.overwrite(cx, Overwrite::All)?;
    commit_after(cx, &mut lake, |_| Ok(()))
}

/// Gives a table that is created or replaced its columns and properties.
pub(super) fn define(
    cx: &StatementContext<'_>,
    transaction: &mut Transaction,
    columns: &[Field],
    write: &DeltaWrite<'_>,
) -> Result<(), Condition> {
    let prefix = format!("{SETTINGS}properties.defaults.");
    let defaults = cx.functions.conf.all().iter();
    let defaults = defaults
        .filter_map(|(key, value)| Some((format!("delta.{}", key.strip_prefix(&prefix)?), value.clone())));
    let of_options = write.options.clone().into_iter().filter(|(key, _)| key.starts_with("delta."));
    let all = defaults.chain(of_options).chain(write.properties.clone());
    let configuration = all.map(|(key, value)| checked_property(&key, &value)).collect::<Result<_, _>>();
    let table = DeltaTable::of(transaction.base())?;
    let old = &table.snapshot.metadata;
    let mut metadata = Metadata {
        description: write.comment.clone(),
        partition_columns: write.partition_by.to_vec(),
        configuration: configuration?,
        ..Metadata::clone(old)
    };
    properties::keep_lasting(old, &mut metadata);
    // The files that stay have the old physical names.
    let has_mapping = properties::column_mapping(old).or(properties::column_mapping(&metadata)).is_some();
    if has_mapping && write.replace_where.is_some() && table.snapshot.files().len() > 0 {
        return Err(Condition::unsupported("REPLACE TABLE with replaceWhere under column mapping")
            .instead("mode(\"overwrite\") with replaceWhere, or writeTo(…).overwrite(condition)"));
    }

    check_no_secrets(&metadata)?;
    match columns {
        [] if write.operation == "CREATE TABLE" => {
            metadata.schema_string = DataType::Struct(Vec::new()).json()
        }
        _ if has_mapping && properties::column_mapping(old) == properties::column_mapping(&metadata) => {
            let columns = schema::with_mapping_of(&DeltaSchema::of(old)?.stored, columns);
            schema::set_columns(&mut metadata, &columns, PhysicalNames::Random)?
        }
        _ => schema::set_columns(&mut metadata, columns, PhysicalNames::Random)?,
    }
    check_constraints_resolve(cx, &metadata)?;
    generated::check_definitions(cx, columns, &metadata.partition_columns)?;
    transaction.set_definition(metadata.definition()?)?;
    clustering::cluster_by(transaction, write.cluster_by.clone())
}

/// A new table has no rows that a constraint could fail, so one may come as a property.
pub(super) fn checked_property(key: &str, value: &str) -> Result<(String, String), Condition> {
    match key.strip_prefix(properties::CONSTRAINTS) {
        Some(name) => Ok((constraint_key(name), value.to_owned())),
        None => Ok(properties::checked(key, value)?),
    }
}

/// Whoever reads the table reads its properties.
pub(super) fn check_no_secrets(metadata: &Metadata) -> Result<(), Condition> {
    let is_secret = |(key, value): &(&String, &String)| {
        !key.starts_with(properties::CONSTRAINTS)
            && firesteel_common::redacted_value(key, value) != value.as_str()
    };
    match metadata.configuration.iter().find(is_secret) {
        Some((key, _)) => {
            Err(of_catalog(firesteel_sources::catalog::CatalogError::Secret(format!("the property {key}"))))
        }
        None => Ok(()),
    }
}

/// Fails if `CREATE TABLE` says something else than the log of the table in its location.
fn check_declaration(table: &DeltaTable, columns: &[Field], new: &TableDefinition) -> Result<(), Condition> {
    let (metadata, schema) = (&table.snapshot.metadata, DeltaSchema::of(&table.snapshot.metadata)?);
    let spelt =
        |fields: &[Field]| DataType::Struct(fields.to_vec()).without_lengths().simple_string().to_lowercase();
    let partition_by = schema.partition_names().join(", ");
    let has = |(key, value): (&String, &String)| {
        checked_property(key, value)
            .is_ok_and(|(key, value)| metadata.configuration.get(&key) == Some(&value))
    };
    let (name, what) = if !columns.is_empty() && spelt(columns) != spelt(&schema.columns()) {
        ("SCHEME_MISMATCH", format!("has the columns {}", spelt(&schema.columns())))
    } else if !(new.partition_by.join(", ").eq_ignore_ascii_case(&partition_by)
        || new.partition_by.is_empty() && columns.is_empty())
    {
        ("WITH_DIFFERENT_PARTITIONING", format!("is partitioned by ({partition_by})"))
    } else if !new.properties.iter().chain(&new.options).all(has) {
        ("WITH_DIFFERENT_PROPERTY", "has other properties".to_owned())
    } else {
        return Ok(());
    };
    let message =
        format!("the Delta table in {} {what}; declare it with its LOCATION alone", table.log.shown());
    Err(Condition::new(format!("DELTA_CREATE_TABLE_{name}"), "42KD7", message))
}
