//! The statements of a sync. Pure. All names have been validated, and are quoted all the same.
//!
//! They read the view [`MESSAGES`], which has Kafka's columns, each message spread as `m`, and of change data its earlier row as `b`.

use firesteel_common::sync::{
    ColumnMapping, ColumnType, KEY_COLUMN, MessageFormat, OFFSET_COLUMN, PARTITION_COLUMN, POSITION_COLUMN,
    PartitionKey, RESCUED_COLUMN, SyncDefinition, TIMESTAMP_COLUMN, TableFormat, Transform, VALUE_COLUMN,
};

pub const MESSAGES: &str = "__messages__";
pub const ERROR_COLUMNS: &str =
    "`partition` INT, `offset` BIGINT, `timestamp` TIMESTAMP, `key` BINARY, `value` BINARY, `reason` STRING";

/// A message that cannot be read may have the fields that `EXCEPT` names.
pub fn errors(sync: &SyncDefinition) -> String {
    let bytes =
        if sync.except.is_empty() { "`key`, `value`" } else { "binary(NULL) `key`, binary(NULL) `value`" };
    format!(
        "SELECT `partition`, `offset`, `timestamp`, {bytes}, m.error AS reason FROM {MESSAGES} \
         WHERE m.error IS NOT NULL"
    )
}

pub fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

pub fn table_name(parts: &[String]) -> String {
    parts.iter().map(|part| quoted(part)).collect::<Vec<_>>().join(".")
}

pub fn listed<T>(items: impl IntoIterator<Item = T>, text: impl FnMut(T) -> String) -> String {
    items.into_iter().map(text).collect::<Vec<_>>().join(", ")
}

/// One of the table's, and what it is made of.
pub struct Column {
    pub name: String,
    pub data_type: ColumnType,

    pub value: String,
}

pub fn declared<'a>(columns: impl IntoIterator<Item = &'a Column>) -> String {
    listed(columns, |column| format!("{} {}", quoted(&column.name), column.data_type))
}

/// Iceberg has transforms of its own. The others get a column for one.
fn derived_name(sync: &SyncDefinition, key: &PartitionKey) -> Option<String> {
    let is_derived = key.transform != Transform::Identity && sync.using != TableFormat::Iceberg;
    is_derived.then(|| format!("__{}_{}__", key.column.trim_matches('_'), key.transform.as_str()))
}

/// Delta reads the partition of the empty string as NULL.
pub fn loses_empty_texts(sync: &SyncDefinition, column: &ColumnMapping) -> bool {
    sync.using == TableFormat::Delta
        && column.data_type == ColumnType::String
        && sync.partitioned_by.iter().any(|key| column.is_named(&key.column))
}

pub fn partitioned_by(sync: &SyncDefinition) -> String {
    let keys = listed(&sync.partitioned_by, |key| match (derived_name(sync, key), key.transform) {
        (Some(name), _) => quoted(&name),
        (None, Transform::Identity) => quoted(&key.column),
        (None, transform) => format!("{}s({})", transform.as_str(), quoted(&key.column)),
    });
    if keys.is_empty() { keys } else { format!(" PARTITIONED BY ({keys})") }
}

/// `from` is `m` or `b`.
pub fn columns(sync: &SyncDefinition, mapping: &[ColumnMapping], from: &str) -> Vec<Column> {
    let column = |name: &str, data_type, value: &str| Column {
        name: name.to_owned(),
        data_type,
        value: value.to_owned(),
    };
    let mapped = mapping
        .iter()
        .enumerate()
        .map(|(at, own)| column(&own.name, own.data_type, &format!("{from}.c{at}")));
    let mut columns: Vec<Column> = mapped.collect();
    columns.extend((sync.levels == 0).then(|| column(VALUE_COLUMN, ColumnType::String, "m.text")));
    columns.extend([
        column(KEY_COLUMN, ColumnType::String, "m.key"),
        column(PARTITION_COLUMN, ColumnType::Int, "`partition`"),
        column(OFFSET_COLUMN, ColumnType::BigInt, "`offset`"),
        column(TIMESTAMP_COLUMN, ColumnType::Timestamp, "`timestamp`"),
        column(RESCUED_COLUMN, ColumnType::String, "m.rescued"),
    ]);
    columns.extend(
        (sync.format == MessageFormat::Debezium)
            .then(|| column(POSITION_COLUMN, ColumnType::String, "m.position")),
    );
    for key in &sync.partitioned_by {
        let of = columns.iter().find(|own| own.name.eq_ignore_ascii_case(&key.column));
        let pattern = match key.transform {
            Transform::Hour => "yyyy-MM-dd-HH",
            Transform::Month => "yyyy-MM",
            Transform::Day | Transform::Identity => "yyyy-MM-dd",
        };
        let value = of.map(|of| format!("date_format({}, '{pattern}')", of.value));
        columns.extend(
            derived_name(sync, key).zip(value).map(|(name, value)| column(&name, ColumnType::String, &value)),
        );
    }
    columns
}

pub fn select_list(columns: &[Column]) -> String {
    listed(columns, |column| format!("{} AS {}", column.value, quoted(&column.name)))
}

pub fn rows(sync: &SyncDefinition, mapping: &[ColumnMapping], has_errors: bool) -> String {
    let condition = if has_errors { " WHERE m.error IS NULL" } else { "" };
    format!("SELECT {} FROM {MESSAGES}{condition}", select_list(&columns(sync, mapping, "m")))
}
