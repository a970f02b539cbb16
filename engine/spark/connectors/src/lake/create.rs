//! `CREATE [OR REPLACE] TABLE` of an Iceberg or Paimon table. With a query, the table and its rows are one commit.

use super::write::{LakeWrite, begin_lake, write_lake};
use super::{find_by_path, lake_catalog, lake_location, lake_table, path_in};
use crate::row_level::commit_after;
use firesteel_lake::Definition;
use firesteel_lake::catalog::{OWNER, check_no_secrets};
use firesteel_lake::definition::{COMMENT, keep_ids, without_ids};
use firesteel_lake::error::invalid;
use firesteel_lake::evolution::of_query;
use firesteel_sources::catalog::{DEFAULT_CATALOG, TableMetadata};
use firesteel_spark_lakes::lake::{CATALOG, OpenTable, SparkFormat, catalog_properties};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{Table, TableName, exists, of_catalog, reserved};
use firesteel_spark_session::tables::no_collations;
use firesteel_spark_tree::{Condition, DataType, Field, Options, PartitionTransform, TableDefinition};

pub fn create_lake_table(
    cx: &StatementContext<'_>,
    format: &'static dyn SparkFormat,
    mut new: TableDefinition,
    ignores_dynamic_mode: bool,
) -> Result<(), Condition> {
    cx.check_no_transaction("CREATE TABLE")?;
    let path = new.options.remove("path");
    let by_path = path_in(&new.name).map(|(_, path)| path.to_owned());
    new.location = new.location.or(path).or(by_path.clone());
    let name = cx.qualify(&new.name)?;
    let old = cx.find_stored(&new.name)?;
    match &old {
        Some(_) if new.if_not_exists => return Ok(()),
        Some(_) if !new.replace => return Err(exists(&name.name, false)),
        _ => {}
    }
    let input = new.query.take().map(|query| cx.resolve(&query)).transpose()?;
    let columns = match (&input, new.schema.take()) {
        (Some(input), _) => of_query(&input.fields()),
        (None, Some(DataType::Struct(columns))) => columns,
        (None, _) => Vec::new(),
    };
    if let Some(column) = columns.iter().find(|column| column.default_sql().is_some()) {
        return Err(Condition::unsupported(format!(
            "the DEFAULT of `{}` in this {} table",
            column.name,
            format.name()
        )));
    }
    if columns.iter().any(Field::has_collation) {
        return Err(no_collations(format.name()));
    }
    if input.is_none() {
        new.properties.extend(std::mem::take(&mut new.options));
    }
    let columns = format.new_columns(&columns);
    let (lake, entry) = match &old {
        Some(old) => (Some(replacement(cx, format, old, &new, columns)?), None),
        None => creation(cx, format, by_path.is_none().then_some(&name), &new, columns, input.is_some())?,
    };
    let committed = match (lake, &input) {
        (Some(mut lake), Some(input)) => {
            lake.ignores_dynamic_mode = ignores_dynamic_mode;
            write_lake(cx, lake, input, &new.options, None)
        }
        (Some(mut lake), None) => commit_after(cx, &mut lake, |_| Ok(())),
        (None, _) => Ok(()),
    };
    match committed.and_then(|()| entry.map_or(Ok(()), |entry| cx.store(&name, &entry, false))) {
        Err(error) if new.if_not_exists && error.name == "TABLE_OR_VIEW_ALREADY_EXISTS" => Ok(()),
        outcome => outcome,
    }
}

/// The transaction that creates the table, unless one lies in its location already, and its entry if it is of the warehouse.
fn creation(
    cx: &StatementContext<'_>,
    format: &'static dyn SparkFormat,
    name: Option<&TableName>,
    new: &TableDefinition,
    columns: Vec<Field>,
    has_query: bool,
) -> Result<(Option<LakeWrite>, Option<TableMetadata>), Condition> {
    let begin = |table| begin_lake(cx, OpenTable::new(format, table), "CREATE").map(Some);
    if let Some(name) = name
        && let Some(catalog) = lake_catalog(cx, format, name)?
    {
        let settings = catalog_properties(cx.functions.conf.all(), catalog.name());
        let below = |prefix: &'static str| {
            settings
                .iter()
                .filter_map(move |(key, value)| Some((key.strip_prefix(prefix)?.to_owned(), value.clone())))
        };
        let mut definition = defined(
            cx,
            Definition { properties: below("table-default.").collect(), ..Definition::default() },
            new,
            columns,
        )?;
        definition.properties.extend(below("table-override."));
        let location = new
            .location
            .as_deref()
            .map(|path| lake_location(cx, path))
            .transpose()?
            .map(|(location, _)| location);
        return Ok((
            begin(cx.wait(catalog.stage_table(
                &name.database,
                &name.name,
                definition,
                location.as_deref(),
            ))??)?,
            None,
        ));
    }
    let there = new.location.as_deref().map(|path| find_by_path(cx, format, path)).transpose()?.flatten();
    if let Some(open) = &there {
        check_declaration(open, new, &columns, has_query)?;
    }
    let own = there.as_ref().map_or(columns.clone(), |open| without_ids(&open.table.definition().columns));
    let entry = name.map(|name| warehouse_entry(cx, format, name, new, own)).transpose()?;
    let location =
        entry.as_ref().and_then(TableMetadata::files).map(|files| &files.location).or(new.location.as_ref());
    let (location, io) = lake_location(cx, location.map_or("", String::as_str))?;
    let stage = || format.stage(&io, &location, &location, defined(cx, Definition::default(), new, columns)?);
    Ok((if there.is_some() { None } else { begin(stage()?)? }, entry))
}

/// It has only the table's place: all else is in its own metadata.
fn warehouse_entry(
    cx: &StatementContext<'_>,
    format: &'static dyn SparkFormat,
    name: &TableName,
    new: &TableDefinition,
    columns: Vec<Field>,
) -> Result<TableMetadata, Condition> {
    let mut elsewhere = catalog_properties(cx.functions.conf.all(), DEFAULT_CATALOG);
    elsewhere.retain(|key, value| {
        ["uri", "warehouse", "catalog-impl"].contains(&key.as_str())
            || key == "type" && !value.eq_ignore_ascii_case("hive")
    });
    if let Some(key) = elsewhere.keys().next() {
        let instead = "a catalog of another name with these settings, which spark.sql.defaultCatalog names";
        return Err(Condition::unsupported(format!("{CATALOG}{DEFAULT_CATALOG}.{key}")).instead(instead));
    }
    let (schema, format) = (Some(DataType::Struct(columns)), Some(format.name().to_owned()));
    cx.new_table(
        name,
        &TableDefinition {
            name: new.name.clone(),
            schema,
            format,
            location: new.location.clone(),
            ..Default::default()
        },
        None,
    )
}

/// The table keeps its history and its properties.
fn replacement(
    cx: &StatementContext<'_>,
    format: &'static dyn SparkFormat,
    old: &Table,
    new: &TableDefinition,
    mut columns: Vec<Field>,
) -> Result<LakeWrite, Condition> {
    let open = lake_table(cx, old)?.filter(|open| open.format.name() == format.name());
    let open = open.ok_or_else(|| {
        Condition::unsupported(format!("replacing `{}` by a table USING {}", old.name, format.name()))
            .instead("DROP first")
    })?;
    let key = |path: &str| {
        firesteel_lake::Location::parse(&lake_location(cx, path)?.0).map(|location| location.key())
    };
    if let Some(location) = &new.location
        && ![
            key(open.table.location())?,
            key(&old.files().map(|files| files.location.clone()).unwrap_or_default())?,
        ]
        .contains(&key(location)?)
    {
        return Err(invalid(format!(
            "`{}` lies in another location than the one that is given; leave that out",
            old.name
        )));
    }
    let mut lake = begin_lake(cx, open, "CREATE")?;
    let before = Definition::clone(lake.transaction.definition());
    keep_ids(&mut columns, &before.columns);
    let mut definition = Definition { partitioning: Vec::new(), ..before };
    definition.properties.remove(COMMENT);
    lake.transaction.replace_table();
    lake.transaction.set_definition(defined(cx, definition, new, columns)?).map(|()| lake)
}

/// `definition` with what the statement says.
fn defined(
    cx: &StatementContext<'_>,
    mut definition: Definition,
    new: &TableDefinition,
    columns: Vec<Field>,
) -> Result<Definition, Condition> {
    if columns.is_empty() {
        let message = format!("`{}` has no columns; list them, or give a query", new.name.join("."));
        return Err(Condition::new("UNABLE_TO_INFER_SCHEMA", "42KD9", message));
    }
    firesteel_spark_files::check_names(&columns, cx.functions.case_sensitive)?;
    reserved(&new.properties)?;
    check_no_secrets(&new.properties).map_err(of_catalog)?;
    definition.set_columns(columns);
    let own: Options = [(OWNER, cx.owner()), (COMMENT, new.comment.clone())]
        .into_iter()
        .filter_map(|(key, value)| Some((key.to_owned(), value?)))
        .collect();
    definition.properties.extend(own.into_iter().chain(new.properties.clone()));
    for field in partitioning(&definition, new)? {
        definition.add_partition_field(&field, None)?;
    }
    Ok(definition)
}

fn partitioning(
    definition: &Definition,
    new: &TableDefinition,
) -> Result<Vec<PartitionTransform>, Condition> {
    let column = |name: &String| match definition
        .columns
        .iter()
        .any(|column| column.name.eq_ignore_ascii_case(name))
    {
        true => vec![name.clone()],
        false => name.split('.').map(str::to_owned).collect(),
    };
    let bucket = match new
        .buckets
        .as_ref()
        .map(|buckets| (&buckets.columns[..], &buckets.sorted_by[..], buckets.count))
    {
        _ if !new.cluster_by.is_empty() => {
            return Err(
                Condition::unsupported("CLUSTER BY of an Iceberg or Paimon table").instead("PARTITIONED BY")
            );
        }
        Some(([name], [], count @ 1..)) => Some(PartitionTransform {
            function: "bucket".to_owned(),
            width: Some(count),
            column: column(name),
        }),
        Some(_) => {
            return Err(Condition::unsupported("these buckets of an Iceberg or Paimon table")
                .instead("buckets of one column, without an order"));
        }
        None => None,
    };
    let columns = new.partition_by.iter().map(|name| PartitionTransform::identity(column(name)));
    Ok(columns.chain(new.partition_transforms.clone()).chain(bucket).collect())
}

/// Fails if `CREATE TABLE` says more than the table in its location does.
fn check_declaration(
    open: &OpenTable,
    new: &TableDefinition,
    columns: &[Field],
    has_query: bool,
) -> Result<(), Condition> {
    let own = open.table.definition();
    let spelt = |fields: &[Field]| DataType::Struct(fields.to_vec()).simple_string().to_lowercase();
    let fields = partitioning(own, new)?
        .iter()
        .map(|field| own.partition_field(field))
        .collect::<Result<Vec<_>, _>>()?;
    let is_same = (columns.is_empty() || spelt(columns) == spelt(&own.columns))
        && (fields.is_empty()
            || fields
                .iter()
                .map(|field| (field.source_id, &field.transform))
                .eq(own.partitioning.iter().map(|field| (field.source_id, &field.transform))))
        && new.properties.iter().all(|(key, value)| own.properties.get(key) == Some(value));
    let message = format!(
        "{} has another table already; declare that with its LOCATION alone, or choose another place",
        open.table.location()
    );
    (is_same && !has_query)
        .then_some(())
        .ok_or_else(|| Condition::new("LOCATION_ALREADY_EXISTS", "42710", message))
}
