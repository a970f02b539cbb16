//! The statements of a sync. Pure. All names have been validated, and are quoted all the same.
//!
//! They read the view [`MESSAGES`], which has Kafka's columns, each message spread as `m`, and of change data its earlier row as `b`.

use firesteel_common::sync::{
    ColumnMapping, ColumnType, KEY_COLUMN, MessageFormat, OFFSET_COLUMN, PARTITION_COLUMN, POSITION_COLUMN,
    PartitionKey, RESCUED_COLUMN, SyncDefinition, TIMESTAMP_COLUMN, TableFormat, Transform, UNAVAILABLE,
    VALUE_COLUMN, quoted_text,
};

pub const MESSAGES: &str = "__messages__";
pub const SURVEY: &str =
    "SELECT count(*), count(m.error), count(m.unknown), count_if(m.op = 't'), min(m.error) FROM __messages__";
/// Fields beyond these are rescued, and get their columns in a later batch.
pub const NEW_FIELDS: &str = "SELECT m.unknown FROM __messages__ WHERE m.unknown IS NOT NULL GROUP BY m.unknown \
                              ORDER BY min(`offset`), m.unknown LIMIT 10000";
pub const LAST_TRUNCATION: &str = "SELECT `partition`, `offset`, m.position FROM __messages__ WHERE m.op = 't' \
                                   ORDER BY m.position DESC, `offset` DESC LIMIT 1";
pub const ERROR_COLUMNS: &str =
    "`partition` INT, `offset` BIGINT, `timestamp` TIMESTAMP, `key` BINARY, `value` BINARY, `reason` STRING";
pub const ERRORS: &str = "SELECT `partition`, `offset`, `timestamp`, `key`, `value`, m.error AS reason FROM __messages__ \
                          WHERE m.error IS NOT NULL";

pub fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

pub fn table_name(parts: &[String]) -> String {
    parts.iter().map(|part| quoted(part)).collect::<Vec<_>>().join(".")
}

fn listed<T>(items: impl IntoIterator<Item = T>, text: impl FnMut(T) -> String) -> String {
    items.into_iter().map(text).collect::<Vec<_>>().join(", ")
}

/// One of the table's, and what it is made of.
pub struct Column {
    pub name: String,
    pub data_type: ColumnType,
    value: String,
}

pub fn declared<'a>(columns: impl IntoIterator<Item = &'a Column>) -> String {
    listed(columns, |column| format!("{} {}", quoted(&column.name), column.data_type))
}

/// Iceberg has transforms of its own. The others get a column for one.
fn derived_name(sync: &SyncDefinition, key: &PartitionKey) -> Option<String> {
    let is_derived = key.transform != Transform::Identity && sync.using != TableFormat::Iceberg;
    is_derived.then(|| format!("__{}_{}__", key.column.trim_matches('_'), key.transform.as_str()))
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
        column(KEY_COLUMN, ColumnType::String, "CAST(`key` AS STRING)"),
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

fn select_list(columns: &[Column]) -> String {
    listed(columns, |column| format!("{} AS {}", column.value, quoted(&column.name)))
}

pub fn rows(sync: &SyncDefinition, mapping: &[ColumnMapping], has_errors: bool) -> String {
    let condition = if has_errors { " WHERE m.error IS NULL" } else { "" };
    format!("SELECT {} FROM {MESSAGES}{condition}", select_list(&columns(sync, mapping, "m")))
}

pub struct Truncation {
    pub partition: i64,
    pub offset: i64,
    pub position: Option<String>,
}

/// Applies the last change of each key. A change is ignored if its key has had one from a later position, so a batch may come twice.
pub fn merge(
    sync: &SyncDefinition,
    table: &[String],
    mapping: &[ColumnMapping],
    keys: &[usize],
    truncation: Option<&Truncation>,
) -> String {
    let (columns, unavailable) = (columns(sync, mapping, "m"), quoted_text(UNAVAILABLE));
    let key_names = || keys.iter().map(|at| quoted(&mapping[*at].name));
    let (by_keys, order) =
        (listed(key_names(), |name| name), format!("ORDER BY {PARTITION_COLUMN}, {OFFSET_COLUMN}"));
    let all_keys =
        |each: &dyn Fn(usize) -> String| keys.iter().map(|at| each(*at)).collect::<Vec<_>>().join(" AND ");
    let origin = |of: &str| format!("substring_index({of}{POSITION_COLUMN}, '/', 1)");
    let (counts, emptied) =
        truncation.map_or((String::new(), String::new()), |Truncation { partition, offset, position }| {
            let position = position.as_deref().map_or("CAST(NULL AS STRING)".to_owned(), quoted_text);
            let is_later = format!(
                "{} = substring_index({position}, '/', 1) AND t.{POSITION_COLUMN} > {position}",
                origin("t.")
            );
            (
                format!(" AND if(`partition` = {partition}, `offset` > {offset}, m.position > {position})"),
                format!(" WHEN NOT MATCHED BY SOURCE AND NOT coalesce({is_later}, false) THEN DELETE"),
            )
        });
    // An update that changes the key also deletes the row of the old one.
    let changes = format!(
        "SELECT {}, m.op AS __op__ FROM {MESSAGES} WHERE m.op <> 't'{counts} UNION ALL \
         SELECT {}, 'd' AS __op__ FROM {MESSAGES} WHERE m.op = 'u' AND b.op = 'd' AND NOT ({}){counts}",
        select_list(&columns),
        select_list(&self::columns(sync, mapping, "b")),
        all_keys(&|at| format!("m.c{at} = b.c{at}")),
    );
    let numbered = format!(
        "SELECT *, row_number() OVER (PARTITION BY {by_keys} {order}) AS __number__, \
         max({POSITION_COLUMN}) OVER (PARTITION BY {by_keys}, {} {order}) AS __newest__ FROM ({changes})",
        origin("")
    );
    let values = || {
        columns
            .iter()
            .enumerate()
            .filter(|(at, _)| !keys.contains(at))
            .map(|(_, column)| (quoted(&column.name), column.data_type))
    };
    let last = listed(values(), |(name, data_type)| match data_type {
        ColumnType::String => {
            format!("max_by({name}, if({name} <=> {unavailable}, 0, __number__)) AS {name}")
        }
        _ => format!("max_by({name}, __number__) AS {name}"),
    });
    let value = |name: &str, data_type, before: &str| match data_type {
        ColumnType::String => format!("if(s.{name} <=> {unavailable}, {before}, s.{name})"),
        _ => format!("s.{name}"),
    };
    let is_new = format!(
        "NOT coalesce({} = {} AND s.{POSITION_COLUMN} < t.{POSITION_COLUMN}, false)",
        origin("s."),
        origin("t.")
    );
    format!(
        "MERGE INTO {} t USING (SELECT {by_keys}, {last}, max_by(__op__, __number__) AS __op__ FROM ({numbered}) \
         WHERE {POSITION_COLUMN} IS NULL OR {POSITION_COLUMN} >= __newest__ GROUP BY {by_keys}) s ON {} \
         WHEN MATCHED AND {is_new} AND s.__op__ = 'd' THEN DELETE \
         WHEN MATCHED AND {is_new} THEN UPDATE SET {} \
         WHEN NOT MATCHED AND s.__op__ <> 'd' THEN INSERT ({by_keys}, {}) VALUES ({}, {}){emptied}",
        table_name(table),
        all_keys(&|at| format!("t.{0} = s.{0}", quoted(&mapping[at].name))),
        listed(values(), |(name, data_type)| format!(
            "{name} = {}",
            value(&name, data_type, &format!("t.{name}"))
        )),
        listed(values(), |(name, _)| name),
        listed(key_names(), |name| format!("s.{name}")),
        listed(values(), |(name, data_type)| value(&name, data_type, "NULL")),
    )
}
