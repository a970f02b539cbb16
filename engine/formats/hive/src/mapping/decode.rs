//! What a metastore's table means.

use super::*;
use crate::model::{MANAGED, StorageDescriptor, Table, VIEW};
use firesteel_sources::catalog::{
    BUCKETS, DEFAULT_CATALOG, HIDDEN, HIVE_SERDE, REGISTERED_PARTITIONS, TableFiles, TableKind,
    TableMetadata, UNSUPPORTED, ViewDefinition,
};
use firesteel_types::hive_text::{self, SERDE_CLASS, TextSerDe};
use serde_json::json;

/// A table that we cannot read is marked as [`UNSUPPORTED`], so that it can still be listed and dropped.
pub fn decode(table: &Table) -> TableMetadata {
    let mut properties = table.parameters.clone();
    properties.retain(|key, _| !is_internal(key) && !table.is_iceberg());

    let columns = columns(table);
    let fields = columns.clone().unwrap_or_default();
    let (kind, obstacle) = match table.table_type.as_str() {
        VIEW => (TableKind::View(view(table, &fields)), columns.err()),
        _ => {
            let (files, obstacle) = files(table, columns);
            properties.extend(markers(table, &files));
            (TableKind::Table(files), obstacle)
        }
    };

    let is_foreign_view =
        table.has_parameter("presto_view", "true") || table.has_parameter("table_type", "iceberg-view");
    let obstacle =
        obstacle.or(is_foreign_view.then(|| "it is a view of Trino, Athena or Iceberg".to_owned()));
    properties.extend(obstacle.map(|why| (UNSUPPORTED.to_owned(), why)));

    TableMetadata {
        database: table.database_name.clone(),
        name: table.name.clone(),
        schema: DataType::Struct(fields).json(),
        comment: properties.remove("comment"),
        properties,
        owner: table.owner.clone(),
        created: Some((table.create_time * 1e6) as i64),
        kind,
    }
}

fn is_internal(key: &str) -> bool {
    let of_hive = ["EXTERNAL", "TRANSLATED_TO_EXTERNAL", "transient_lastDdlTime"];
    is_statistic(key)
        || of_hive.contains(&key)
        || ["spark.sql.", "view.", HIDDEN].iter().any(|prefix| key.starts_with(prefix))
}

fn provider(table: &Table) -> Option<&str> {
    let named = table.parameter(PROVIDER).filter(|name| !name.eq_ignore_ascii_case("hive"));
    table.is_iceberg().then_some("iceberg").or(named)
}

/// Spark's own schema has the case of names. That of Hive counts if Hive has changed it since.
fn columns(table: &Table) -> Result<Vec<Field>, String> {
    let json = table
        .parameters
        .get(SCHEMA)
        .cloned()
        .or_else(|| Some(SCHEMA_PARTS.read(&table.parameters)?.concat()));
    let of_hive: Vec<&Column> =
        table.storage_descriptor.columns.iter().chain(&table.partition_keys).collect();

    if let Some(json) = json {
        let mut fields = fields_of(&json)?;
        let partition_by = partition_columns(table);
        fields.sort_by_key(|field| {
            partition_by.iter().position(|name| name.to_lowercase() == field.name.to_lowercase())
        });

        let spelled = |column: &Column| format!("{} {}", column.name, column.data_type).to_lowercase();
        let is_current = fields
            .iter()
            .map(|field| spelled(&hive_column(field)))
            .eq(of_hive.iter().map(|column| spelled(column)));
        if is_current || provider(table).is_some() || table.table_type == VIEW {
            return Ok(fields.into_iter().map(Field::with_lengths_in_type).collect());
        }
    }

    let field = |column: &Column| {
        let data_type = DataType::from_ddl(&with_quoted_names(&column.data_type))
            .map_err(|_| format!("its column {} has the type {}", column.name, column.data_type))?;
        let field = Field::new(&column.name, data_type, true);
        Ok(column.comment.iter().fold(field, |field, comment| field.with_comment(comment)))
    };
    of_hive.into_iter().map(field).collect()
}

/// Hive writes `struct<a-b:int>`.
fn with_quoted_names(data_type: &str) -> String {
    let quoted = |part: &str| match part.rsplit_once(':') {
        Some((name, rest)) => format!("`{}`:{rest}", name.trim().trim_matches('`')),
        None => part.to_owned(),
    };
    data_type.split_inclusive(['<', ',']).map(quoted).collect()
}

fn partition_columns(table: &Table) -> Vec<String> {
    let of_spark = PARTITION_COLUMNS.read(&table.parameters).filter(|_| provider(table).is_some());
    of_spark.unwrap_or_else(|| table.partition_keys.iter().map(|key| key.name.clone()).collect())
}

/// The format and the options of a table that is `STORED AS`, or of one of its partitions.
pub fn hive_format(table: &Table, storage: &StorageDescriptor) -> Result<(String, Properties), String> {
    let serde = storage.serde_info.serialization_library.as_deref().unwrap_or("no SerDe");
    let input = storage.input_format.as_deref().unwrap_or("no input format");
    let text_serde = TextSerDe::of_class(serde);
    let is_it = |format: &&HiveFormat| {
        let has_serde =
            serde.strip_prefix(PACKAGE) == Some(format.serde) || format.name == TEXT && text_serde.is_some();
        has_serde && input.strip_prefix(PACKAGE) == Some(format.input)
    };
    let format =
        FORMATS.iter().find(is_it).ok_or_else(|| format!("it is stored with {serde} and {input}"))?;

    let mut options = Properties::from_iter(text_serde.map(|_| (SERDE_CLASS.to_owned(), serde.to_owned())));
    for (key, value) in storage.serde_info.parameters.iter().chain(&table.parameters) {
        let is_of_text = hive_text::is_property(text_serde, key);
        let option = match (format.name, key.as_str()) {
            (TEXT, "line.delim") => continue,
            (TEXT, "colelction.delim") => "collection.delim",
            (TEXT, _) if is_of_text => key,
            ("parquet", "parquet.compression") | ("orc", "orc.compress") | (_, "compression") => {
                "compression"
            }
            ("avro", "avro.schema.literal") => "avroschema",
            ("avro", "avro.schema.url") => return Err("its schema is in avro.schema.url".to_owned()),
            _ => continue,
        };
        options.insert(option.to_lowercase(), value.clone());
    }
    Ok((format.name.to_owned(), options))
}

/// With what keeps us from reading them.
fn files(table: &Table, columns: Result<Vec<Field>, String>) -> (TableFiles, Option<String>) {
    let storage = &table.storage_descriptor;
    let mut options: Properties = storage
        .serde_info
        .parameters
        .iter()
        .map(|(key, value)| (key.to_lowercase(), value.clone()))
        .collect();
    options.remove("serialization.format");
    let path = options.remove("path").filter(|_| provider(table).is_some() && !table.is_iceberg());
    let location = path.or(storage.location.clone()).unwrap_or_default();

    let fields = columns.clone().unwrap_or_default();
    let has_old_default =
        |field: &Field| field.metadata.as_ref().is_some_and(|json| json.contains("\"EXISTS_DEFAULT\""));
    let stored = match provider(table).map(str::to_lowercase) {
        Some(lake) if ["delta", "iceberg"].contains(&lake.as_str()) => Ok((lake, Properties::new())),
        Some(hudi) if hudi.ends_with("hudi") => Ok(("hudi".to_owned(), options)),
        _ if table.has_parameter("transactional", "true") => {
            Err("it is a transactional table of Hive".to_owned())
        }
        _ if let Some(handler) = table.parameter("storage_handler") => {
            Err(format!("it is stored by {handler}"))
        }
        _ if let Err(why) = columns => Err(why),
        _ if fields.len() <= table.partition_keys.len() || location.is_empty() => {
            Err("the metastore lacks its columns or its location".to_owned())
        }
        _ if fields.iter().any(has_old_default) => {
            Err("a column has a DEFAULT, which its older files may lack".to_owned())
        }
        _ if DataType::Struct(fields.clone()).json().contains("\"__COLLATIONS\"") => {
            Err("a column has a collation".to_owned())
        }
        Some(provider) => Ok((provider, options)),
        None => hive_format(table, storage),
    };

    let as_declared = |name: String| {
        let field = fields.iter().find(|field| field.name.to_lowercase() == name.to_lowercase());
        field.map_or(name, |field| field.name.clone())
    };
    // From Hive 4 on, only transactional tables stay managed.
    let was_managed = table.has_parameter("TRANSLATED_TO_EXTERNAL", "true")
        && table.has_parameter("external.table.purge", "true");
    let is_managed = was_managed || table.table_type == MANAGED && !table.has_parameter("EXTERNAL", "true");

    let (format, options) = stored.clone().unwrap_or_else(|_| ("hive".to_owned(), Properties::new()));
    let partition_by = partition_columns(table).into_iter().map(as_declared).collect();
    (
        TableFiles {
            format,
            options,
            location: location.trim_end_matches('/').to_owned(),
            partition_by,
            is_managed,
        },
        stored.err(),
    )
}

fn markers(table: &Table, files: &TableFiles) -> Properties {
    let storage = &table.storage_descriptor;
    let is_of_hive = provider(table).is_none();
    let is_registered = !files.partition_by.is_empty()
        && !["delta", "hudi"].contains(&files.format.as_str())
        && (is_of_hive || table.has_parameter(PARTITION_PROVIDER, "catalog"));

    let of_spark =
        table.parameter("spark.sql.sources.schema.numBuckets").and_then(|count| count.parse::<i32>().ok());
    let names = |list: ParameterList| list.read(&table.parameters).unwrap_or_default();
    let sorted_by: Vec<_> = storage.sort_columns.iter().map(|key| &key.column).collect();
    let buckets = match of_spark {
        Some(count) => Some(json!([count, names(BUCKET_COLUMNS), names(SORT_COLUMNS)])),
        None if storage.number_of_buckets <= 0 || storage.bucket_columns.is_empty() => None,
        None => Some(json!([storage.number_of_buckets, storage.bucket_columns, sorted_by])),
    };

    let all = [
        (HIVE_SERDE, is_of_hive.then_some(json!(true))),
        (REGISTERED_PARTITIONS, is_registered.then_some(json!(true))),
        (BUCKETS, buckets),
    ];
    all.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?.to_string()))).collect()
}

fn view(table: &Table, fields: &[Field]) -> ViewDefinition {
    let settings = table
        .parameters
        .iter()
        .filter_map(|(key, value)| Some((key.strip_prefix(VIEW_SETTING)?.to_owned(), value.clone())));
    let mut settings: Properties = settings.collect();

    // A view keeps only the settings that its creator has changed.
    let is_of_spark_4 = table.parameter(CREATE_VERSION).is_some_and(|version| version >= "4");
    settings.entry("spark.sql.ansi.enabled".to_owned()).or_insert_with(|| is_of_spark_4.to_string());

    let namespace = VIEW_NAMESPACE.read(&table.parameters).unwrap_or_default();
    let (catalog, database) = match namespace.split_first() {
        Some((catalog, levels)) => (catalog.as_str(), levels.join(".")),
        None => (
            DEFAULT_CATALOG,
            table.parameter("view.default.database").unwrap_or(&table.database_name).to_owned(),
        ),
    };
    settings.insert(CURRENT_CATALOG.to_owned(), catalog.to_owned());

    ViewDefinition {
        text: table.view_expanded_text.clone().or(table.view_original_text.clone()).unwrap_or_default(),
        database,
        query_columns: VIEW_COLUMNS
            .read(&table.parameters)
            .unwrap_or_else(|| fields.iter().map(|field| field.name.clone()).collect()),
        schema_mode: table.parameter(VIEW_MODE).unwrap_or("COMPENSATION").to_owned(),
        settings,
    }
}
