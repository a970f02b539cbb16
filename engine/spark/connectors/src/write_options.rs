//! Options and clauses that the writes of several formats have. Pure.

use firesteel_spark_functions as functions;
use firesteel_spark_tree::{Condition, Options, TableDefinition};

pub fn flag(options: &Options, name: &str) -> Result<Option<bool>, Condition> {
    options.contains_key(name).then(|| functions::formats::options::flag(options, name, false)).transpose()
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
