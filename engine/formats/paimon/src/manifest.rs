//! Manifests and manifest lists. An entry adds a file, or deletes one that an earlier entry has added. Pure.

use crate::binary_row::{self, FieldType};
use crate::schema::Schema;
use firesteel_lake::avro::{self, Value};
use firesteel_lake::definition::id_of;
use firesteel_lake::{ColumnStatistics, DataFile, Datum};
use serde_json::{Value as Json, json};
use std::collections::HashMap;

const ADD: i64 = 0;
pub const DELETE: i64 = 1;
const VERSION: i32 = 2;

pub fn is_delete(entry: &Value) -> bool {
    entry.get("_KIND").long() == Some(DELETE)
}

pub fn file_name(entry: &Value) -> &str {
    entry.get("_FILE").get("_FILE_NAME").text().unwrap_or_default()
}

pub fn schema_id(entry: &Value) -> i64 {
    entry.get("_FILE").get("_SCHEMA_ID").long().unwrap_or_default()
}

/// What is left of the entries when each delete has taken away its add. Deletes of files that earlier manifests add stay.
pub fn merged<'a>(entries: impl Iterator<Item = &'a Value>) -> Vec<&'a Value> {
    let (mut left, mut added) = (Vec::<Option<&Value>>::new(), HashMap::new());
    for entry in entries {
        let key = (
            entry.get("_PARTITION").bytes(),
            entry.get("_BUCKET").long(),
            entry.get("_FILE").get("_LEVEL").long(),
            file_name(entry),
        );
        match (is_delete(entry), added.remove(&key)) {
            (true, Some(at)) => left[at] = None,
            (true, None) => left.push(Some(entry)),
            (false, earlier) => {
                earlier.into_iter().for_each(|at: usize| left[at] = None);
                added.insert(key, left.len());
                left.push(Some(entry));
            }
        }
    }
    left.into_iter().flatten().collect()
}

/// `None` if it is damaged.
pub fn partition(entry: &Value, schema: &Schema) -> Option<Vec<Datum>> {
    binary_row::decode(entry.get("_PARTITION").bytes()?, &schema.partition_types()).into_iter().collect()
}

/// `schema` is the file's own.
pub fn statistics(entry: &Value, schema: &Schema) -> Vec<ColumnStatistics> {
    let (file, columns) = (entry.get("_FILE"), &schema.definition.columns);
    let index = |name: &Value| columns.iter().position(|column| Some(column.name.as_str()) == name.text());
    let indexes: Option<Vec<usize>> = match file.get("_VALUE_STATS_COLS") {
        Value::Null => Some((0..columns.len()).collect()),
        names => names.items().iter().map(index).collect(),
    };
    let (indexes, statistics) = (indexes.unwrap_or_default(), file.get("_VALUE_STATS"));
    let types: Vec<&FieldType> = indexes.iter().map(|at| &schema.types[*at]).collect();
    let [min, max] = ["_MIN_VALUES", "_MAX_VALUES"]
        .map(|name| binary_row::decode(statistics.get(name).bytes().unwrap_or_default(), &types));
    let of_column = |(at, (min, max)): (usize, (Option<Datum>, Option<Datum>))| {
        let bounds = min
            .zip(max)
            .filter(|bounds| !matches!(bounds, (Datum::Null | Datum::Double(_), _) | (_, Datum::Null)));
        let nulls = statistics.get("_NULL_COUNTS").items().get(at).and_then(Value::count);
        Some(ColumnStatistics { id: id_of(&columns[indexes[at]])?, nulls, bounds })
    };
    min.into_iter().zip(max).enumerate().filter_map(of_column).collect()
}

fn statistics_record(columns: &[(&FieldType, (&Datum, &Datum), Option<u64>)]) -> Value {
    let min: Vec<_> = columns.iter().map(|(own, (min, _), _)| (*min, *own)).collect();
    let max: Vec<_> = columns.iter().map(|(own, (_, max), _)| (*max, *own)).collect();
    Value::record([
        ("_MIN_VALUES", binary_row::encode(&min).into()),
        ("_MAX_VALUES", binary_row::encode(&max).into()),
        ("_NULL_COUNTS", Value::List(columns.iter().map(|(.., nulls)| (*nulls).into()).collect())),
    ])
}

/// The entry that adds a file.
pub fn added(file: &DataFile, schema: &Schema, is_compacted: bool, now_ms: i64) -> Value {
    let has_bounds = !matches!(schema.definition.property("metadata.stats-mode"), Some("none" | "counts"));
    let (mut names, mut columns) = (Vec::new(), Vec::new());
    for (column, own) in schema.definition.columns.iter().zip(&schema.types) {
        let statistics = file.statistics.iter().find(|statistics| Some(statistics.id) == id_of(column));
        let has_bounds = schema
            .definition
            .property(&format!("fields.{}.stats-mode", column.name))
            .map_or(has_bounds, |mode| !["none", "counts"].contains(&mode));
        if let Some(ColumnStatistics { bounds: Some((min, max)), nulls, .. }) =
            statistics.filter(|_| has_bounds)
        {
            names.push(column.name.as_str().into());
            columns.push((own, (min, max), *nulls));
        }
    }
    let partition: Vec<_> = file.partition.iter().zip(schema.partition_types()).collect();
    let meta = Value::record([
        ("_FILE_NAME", file.path.rsplit('/').next().into()),
        ("_FILE_SIZE", file.size.into()),
        ("_ROW_COUNT", file.rows.into()),
        ("_MIN_KEY", binary_row::encode(&[]).into()),
        ("_MAX_KEY", binary_row::encode(&[]).into()),
        ("_KEY_STATS", statistics_record(&[])),
        ("_VALUE_STATS", statistics_record(&columns)),
        ("_MIN_SEQUENCE_NUMBER", 0.into()),
        ("_MAX_SEQUENCE_NUMBER", file.rows.saturating_sub(1).into()),
        ("_SCHEMA_ID", schema.file.id.into()),
        ("_LEVEL", 0.into()),
        ("_EXTRA_FILES", Value::List(Vec::new())),
        ("_CREATION_TIME", now_ms.into()),
        ("_DELETE_ROW_COUNT", 0.into()),
        ("_FILE_SOURCE", i32::from(is_compacted).into()),
        ("_VALUE_STATS_COLS", Value::List(names)),
    ]);
    Value::record([
        ("_VERSION", VERSION.into()),
        ("_KIND", ADD.into()),
        ("_PARTITION", binary_row::encode(&partition).into()),
        ("_BUCKET", 0.into()),
        ("_TOTAL_BUCKETS", (-1).into()),
        ("_FILE", meta),
    ])
}

/// A manifest's content, and its entry in a manifest list.
pub fn encode(name: &str, entries: Vec<Value>, schema: &Schema) -> Result<(Vec<u8>, Value), String> {
    let partitions: Vec<Vec<Datum>> = entries
        .iter()
        .map(|entry| partition(entry, schema))
        .collect::<Option<_>>()
        .ok_or("a partition does not fit its keys")?;
    let of_key = |(at, own)| {
        let values = || {
            partitions
                .iter()
                .map(move |partition: &Vec<Datum>| -> &Datum {
                    partition.get::<usize>(at).unwrap_or(&Datum::Null)
                })
                .filter(|value| **value != Datum::Null)
        };
        (
            own,
            (values().min().unwrap_or(&Datum::Null), values().max().unwrap_or(&Datum::Null)),
            Some((partitions.len() - values().count()) as u64),
        )
    };
    let keys: Vec<_> = schema.partition_types().into_iter().enumerate().map(of_key).collect();
    let deleted = entries.iter().filter(|entry| is_delete(entry)).count() as u64;
    let mut listed = Value::record([
        ("_VERSION", VERSION.into()),
        ("_FILE_NAME", name.into()),
        ("_NUM_ADDED_FILES", (entries.len() as u64 - deleted).into()),
        ("_NUM_DELETED_FILES", deleted.into()),
        ("_PARTITION_STATS", statistics_record(&keys)),
        ("_SCHEMA_ID", entries.iter().map(schema_id).fold(schema.file.id, i64::max).into()),
    ]);
    let file = [
        required("_FILE_NAME", "string"),
        required("_FILE_SIZE", "long"),
        required("_ROW_COUNT", "long"),
        required("_MIN_KEY", "bytes"),
        required("_MAX_KEY", "bytes"),
        statistics_field("record__FILE", "_KEY_STATS"),
        statistics_field("record__FILE", "_VALUE_STATS"),
        required("_MIN_SEQUENCE_NUMBER", "long"),
        required("_MAX_SEQUENCE_NUMBER", "long"),
        required("_SCHEMA_ID", "long"),
        required("_LEVEL", "int"),
        required("_EXTRA_FILES", array("string")),
        optional("_CREATION_TIME", json!({ "type": "long", "logicalType": "timestamp-millis" })),
        optional("_DELETE_ROW_COUNT", "long"),
        optional("_EMBEDDED_FILE_INDEX", "bytes"),
        optional("_FILE_SOURCE", "int"),
        optional("_VALUE_STATS_COLS", array("string")),
        optional("_EXTERNAL_PATH", "string"),
        optional("_FIRST_ROW_ID", "long"),
        optional("_WRITE_COLS", array("string")),
    ];
    let fields = [
        required("_VERSION", "int"),
        required("_KIND", "int"),
        required("_PARTITION", "bytes"),
        required("_BUCKET", "int"),
        required("_TOTAL_BUCKETS", "int"),
        required("_FILE", record("record__FILE", &file)),
    ];
    let content = avro::write(&record("record", &fields), &[], entries)?;
    listed.set("_FILE_SIZE", (content.len() as u64).into());
    Ok((content, listed))
}

pub fn encode_list(manifests: Vec<Value>) -> Result<Vec<u8>, String> {
    let fields = [
        required("_VERSION", "int"),
        required("_FILE_NAME", "string"),
        required("_FILE_SIZE", "long"),
        required("_NUM_ADDED_FILES", "long"),
        required("_NUM_DELETED_FILES", "long"),
        statistics_field("record", "_PARTITION_STATS"),
        required("_SCHEMA_ID", "long"),
        optional("_MIN_BUCKET", "int"),
        optional("_MAX_BUCKET", "int"),
        optional("_MIN_LEVEL", "int"),
        optional("_MAX_LEVEL", "int"),
    ];
    avro::write(&record("record", &fields), &[], manifests)
}

fn required(name: &str, data_type: impl Into<Json>) -> Json {
    json!({ "name": name, "type": data_type.into() })
}

fn optional(name: &str, data_type: impl Into<Json>) -> Json {
    json!({ "name": name, "type": ["null", data_type.into()], "default": null })
}

fn array(item: impl Into<Json>) -> Json {
    json!({ "type": "array", "items": item.into() })
}

fn record(name: &str, fields: &[Json]) -> Json {
    json!({ "type": "record", "name": name, "namespace": "org.apache.paimon.avro.generated", "fields": fields })
}

fn statistics_field(parent: &str, name: &str) -> Json {
    let fields = [
        required("_MIN_VALUES", "bytes"),
        required("_MAX_VALUES", "bytes"),
        optional("_NULL_COUNTS", array(json!(["null", "long"]))),
    ];
    required(name, record(&format!("{parent}_{name}"), &fields))
}
