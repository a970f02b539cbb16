//! Options and clauses that the writes of several formats have. Pure.

use firesteel_spark_functions as functions;
use firesteel_spark_tree::{Condition, Options, TableDefinition};

pub fn flag(options: &Options, name: &str) -> Result<Option<bool>, Condition> {
    options.contains_key(name).then(|| functions::formats::options::flag(options, name, false)).transpose()
}

pub fn write_id(options: &Options) -> Result<Option<(String, i64)>, Condition> {
    match (options.get("txnappid"), options.get("txnversion").map(|version| version.trim().parse())) {
        (None, None) => Ok(None),
        (Some(app_id), Some(Ok(version @ 0..))) => Ok(Some((app_id.clone(), version))),
        _ => {
            Err(invalid_option("an idempotent write needs both txnAppId and txnVersion, a number from 0 on"))
        }
    }
}

pub fn invalid_option(message: &str) -> Condition {
    Condition::new("DELTA_ILLEGAL_OPTION", "42616", message).raised_as("java.lang.IllegalArgumentException")
}

pub fn required_path(path: Option<&str>) -> Result<&str, Condition> {
    path.ok_or_else(|| Condition::new("PATH_NOT_SPECIFIED", "42K03", "a write needs a path: save(\"…\")"))
}

/// For a format that is partitioned by columns alone.
pub fn check_no_transforms(new: &TableDefinition) -> Result<(), Condition> {
    if new.partition_transforms.is_empty() {
        return Ok(());
    }
    Err(Condition::unsupported("PARTITIONED BY a function")
        .instead("a column with its value, or USING iceberg"))
}
