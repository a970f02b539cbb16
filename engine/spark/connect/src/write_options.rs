//! Options that writes of all lake formats have. Pure.

use firesteel_spark_functions as functions;
use firesteel_spark_tree::{Condition, Options};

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
