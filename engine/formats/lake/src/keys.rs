//! Refuses the settings and table properties that would change rows or their place, and are not followed. Pure.

use crate::{Definition, LakeTable, Properties, Result};
use firesteel_common::key_table::KeyTable;
use firesteel_types::Condition;
use std::sync::LazyLock;

pub static KEYS: LazyLock<KeyTable> = LazyLock::new(|| KeyTable::parse(include_str!("keys.txt")));

/// A session setting of a format's connector.
pub struct ConnectorSetting<'a> {
    pub key: &'a str,
    /// The key without its prefix.
    pub name: &'a str,
    pub value: &'a str,
}

/// The settings that apply to this table.
pub fn settings_of<'a>(table: &dyn LakeTable, settings: &'a Properties) -> Vec<ConnectorSetting<'a>> {
    let name = |key: &'a str| match table.format().name() {
        "delta" => key.strip_prefix("spark.databricks.delta."),
        "iceberg" if key.starts_with("spark.wap.") => Some(key),
        "iceberg" => key.strip_prefix("spark.sql.iceberg."),
        "paimon" => key.strip_prefix("spark.paimon.").map(|name| without_table(name, table.name())),
        _ => None,
    };
    settings
        .iter()
        .filter_map(|(key, value)| Some(ConnectorSetting { key, name: name(key)?, value }))
        .collect()
}

/// `spark.paimon.CATALOG.DATABASE.TABLE.OPTION` is for some tables only. Each part may be `*`.
fn without_table<'a>(name: &'a str, table: &str) -> &'a str {
    let [catalog, database, own, option] = name.splitn(4, '.').collect::<Vec<_>>()[..] else { return name };

    // Of a table that is opened by its directory, only the last part is known.
    let mut parts = table.rsplit('/').next().unwrap_or(table).rsplit('.').zip([own, database, catalog]);
    if parts.all(|(part, given)| given == "*" || given.eq_ignore_ascii_case(part)) { option } else { name }
}

/// `direction` is `read` or `write`. Returns the keys that the connector does not have.
pub fn check_settings<'a>(
    table: &dyn LakeTable,
    direction: &str,
    settings: &'a Properties,
) -> Result<Vec<&'a str>> {
    if direction == "write" {
        check_coordination(table, settings)?;
    }

    let mut unknown = Vec::new();
    for ConnectorSetting { key, name, value } in settings_of(table, settings) {
        check(table, direction, name, value, key)?;
        if KEYS.find(&format!("{}.write", table.format().name()), name).is_none() {
            unknown.push(key);
        }
    }
    Ok(unknown)
}

/// The log stores that Delta itself has. Their writers rely on the store alone, or on being in one process.
const OWN_LOG_STORES: [&str; 7] =
    ["S3SingleDriver", "HDFS", "Azure", "GCS", "Local", "IBMCOS", "OracleCloud"];

/// Where Spark's writers take turns by a lock elsewhere, such as in DynamoDB, they would overwrite a commit that is made without it.
fn check_coordination(table: &dyn LakeTable, settings: &Properties) -> Result<()> {
    let scheme = table.location().split_once("://").map_or("file", |(scheme, _)| scheme);
    let catalog = table.name().split('.').next().unwrap_or_default().trim_matches('`');
    let is_refused = |(key, value): &(&String, &String)| {
        let class = value.trim().rsplit('.').next().unwrap_or_default();
        let name = key.trim_start_matches("spark.").trim_start_matches("hadoop.");
        if let Some(name) = name.strip_prefix("delta.logStore.").filter(|_| table.format().name() == "delta")
        {
            let is_own = class.strip_suffix("LogStore").is_some_and(|kind| OWN_LOG_STORES.contains(&kind));
            return (name == "class" || name.strip_suffix(".impl") == Some(scheme)) && !is_own;
        }
        match name.strip_prefix("sql.catalog.").and_then(|rest| rest.split_once('.')) {
            Some((own, "lock-impl")) if own.eq_ignore_ascii_case(catalog) => {
                !class.ends_with("InMemoryLockManager")
            }
            Some((own, "lock.enabled")) if own.eq_ignore_ascii_case(catalog) => {
                class.eq_ignore_ascii_case("true")
            }
            _ => false,
        }
    };

    let Some((key, _)) = settings.iter().find(is_refused) else { return Ok(()) };
    let message = format!(
        "{} cannot be written with {key}: other writers take turns by that lock, and would overwrite a commit from here. Leave the \
         setting out once no writer depends on it",
        table.name()
    );
    Err(Condition { message, ..Condition::unsupported(key) })
}

/// Before rows are written or removed.
pub fn check_properties(table: &dyn LakeTable, definition: &Definition) -> Result<()> {
    for (key, value) in &definition.properties {
        let subject = format!("writing {} with the table property {key}", table.name());
        check(table, "table", key, value, &subject)?;
        if !definition.is_on("write-only") {
            check(table, "maintenance", key, value, &subject)?;
        }
    }
    Ok(())
}

pub fn check(table: &dyn LakeTable, scope: &str, name: &str, value: &str, subject: &str) -> Result<()> {
    let rule = KEYS.find(&format!("{}.{scope}", table.format().name()), name);
    match rule.and_then(|rule| rule.refusal(subject, value)) {
        Some(message) => Err(Condition { message, ..Condition::unsupported(name) }),
        None => Ok(()),
    }
}
