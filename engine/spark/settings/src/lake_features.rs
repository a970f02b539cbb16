//! What only a lake table follows. On Databricks a table without a format is a Delta table, so a job from
//! there uses these without naming one, and plain files would ignore them.

use firesteel_spark_tree::{Condition, DataType, Field, Options};

/// Without these options, a write would replace or add other rows, and a read would give other ones.
const LAKE_OPTIONS: [&str; 13] = [
    "replaceWhere",
    "replaceOn",
    "replaceUsing",
    "txnAppId",
    "txnVersion",
    "versionAsOf",
    "timestampAsOf",
    "readChangeFeed",
    "readChangeData",
    "startingVersion",
    "startingTimestamp",
    "endingVersion",
    "endingTimestamp",
];

/// The way out of each of these refusals.
pub const USE_DELTA: &str = "name the format delta, or set spark.sql.sources.default=delta";

fn refusal(what: String, format: &str) -> Condition {
    let message = format!("{what} needs a lake table, and {format} would ignore it; {USE_DELTA}");
    Condition { message, ..Condition::unsupported(what) }
}

fn is_delta_property(key: &str) -> bool {
    key.get(.."delta.".len()).is_some_and(|start| start.eq_ignore_ascii_case("delta."))
}

/// Fails for an option that only a lake table follows. `format` is no lake format.
pub fn check_no_lake_options(format: &str, options: &Options) -> Result<(), Condition> {
    for (name, value) in options {
        let known = LAKE_OPTIONS.into_iter().find(|known| known.eq_ignore_ascii_case(name));
        let is_off =
            known.is_some_and(|known| known.starts_with("read")) && value.eq_ignore_ascii_case("false");
        if known.is_some() && !is_off || is_delta_property(name) {
            return Err(refusal(format!("the option {}", known.unwrap_or(name)), format));
        }
    }
    Ok(())
}

/// Fails for one of Delta's table properties. `format` is no lake format.
pub fn check_no_lake_properties(format: &str, properties: &Options) -> Result<(), Condition> {
    match properties.keys().find(|key| is_delta_property(key)) {
        Some(key) => Err(refusal(format!("the property {key}"), format)),
        None => Ok(()),
    }
}

/// Fails for `NOT NULL` at any depth. `format` is no lake format.
pub fn check_all_nullable(format: &str, columns: &[Field]) -> Result<(), Condition> {
    match columns.iter().find(|column| forbids_null(column)) {
        Some(column) => Err(refusal(format!("NOT NULL in `{}`", column.name), format)),
        None => Ok(()),
    }
}

fn forbids_null(field: &Field) -> bool {
    fn is_inside(data_type: &DataType) -> bool {
        match data_type {
            DataType::Struct(fields) => fields.iter().any(forbids_null),
            DataType::Array { element, .. } => is_inside(element),
            DataType::Map { key, value, .. } => is_inside(key) || is_inside(value),
            _ => false,
        }
    }
    !field.nullable || is_inside(&field.data_type)
}
