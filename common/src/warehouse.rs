//! The location of the cluster's warehouse, how it gets to a driver, and the names in it.

use crate::settings::{CLUSTER_WAREHOUSE, STORE};
use std::collections::BTreeMap;

const BYTES_MAX: usize = 2048;

/// These three lie in a database's directory.
pub const TABLES: &str = "_tables";
pub const DATABASE: &str = "_database.json";
pub const DROPPED: &str = ".dropped";
/// Ends the name of that directory, unless the database is `default`.
pub const DATABASE_END: &str = ".db";

/// In a trusted engine's private directory, until that has read it: the settings of the worker's `--warehouse-keys`, as JSON.
pub const KEYS_FILE: &str = "warehouse-keys";

/// How long `UNDROP TABLE` brings a table back.
pub const UNDROP_DAYS: u64 = 7;

/// The time in the name of an entry of [`DROPPED`]: `MILLISECONDS-TABLE`.
pub fn dropped_ms(entry: &str) -> Option<u64> {
    entry.split_once('-')?.0.parse().ok()
}

pub fn is_past_undrop(entry: &str, now_ms: u64) -> bool {
    dropped_ms(entry).is_some_and(|dropped| now_ms.saturating_sub(dropped) > UNDROP_DAYS * 86_400_000)
}

/// Whether `text` is an absolute path, or an object store's URL without a login or a query: every user of the cluster sees it.
pub fn is_location(text: &str) -> bool {
    if text.len() > BYTES_MAX || text.chars().any(char::is_control) {
        return false;
    }
    if text.starts_with('/') || text.starts_with("file:///") {
        return true;
    }
    let Some((scheme, rest)) = text.split_once("://") else { return false };
    let authority = rest.split('/').next().unwrap_or_default();
    let has_login = match scheme {
        "s3" | "s3a" | "gs" | "az" | "adl" | "azure" | "https" => authority.contains('@'),
        // Azure has the container where others have a user.
        "abfs" | "abfss" | "wasb" | "wasbs" => {
            authority.rsplit_once('@').is_some_and(|(container, _)| container.contains(':'))
        }
        _ => return false,
    };
    !authority.is_empty() && !has_login && !rest.contains(['?', '#']) && !crate::gives_access(text)
}

/// The path of a location that is not in an object store.
pub fn on_disk(location: &str) -> Option<&str> {
    Some(location.trim_start_matches("file://")).filter(|path| path.starts_with('/'))
}

/// The settings of stores in a file of properties, under our names. The error names no value.
pub fn store_settings(text: &str) -> Result<BTreeMap<String, String>, String> {
    let mut settings = BTreeMap::new();
    for property in crate::properties(text) {
        let (line, name, value) = property.map_err(|error| format!("line {} is no setting", error.line))?;
        let ours = crate::pyspark::our_name(&name).unwrap_or_else(|| name.to_string());
        if !ours.starts_with(STORE) {
            return Err(format!("line {line} is no setting of a store, such as fs.s3a.access.key"));
        }
        settings.insert(ours, value);
    }
    Ok(settings)
}

/// Adds the cluster's warehouse (empty: it has none) to a driver's settings, unless they name one.
///
/// Whoever starts the driver does this, not the master: an engine of an older build refuses settings that it does not know, and its
/// worker or `submit` ignores the message's field.
pub fn add_to_conf(conf: &mut BTreeMap<String, String>, location: &str) {
    if !location.is_empty() {
        conf.entry(CLUSTER_WAREHOUSE.about.name.to_owned()).or_insert_with(|| location.to_owned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_of_keys_has_only_settings_of_stores() {
        let text = "fs.s3a.access.key a\nspark.hadoop.fs.s3a.secret.key=b\nfiresteel.store.aws_region c\n";
        let settings = store_settings(text).unwrap();
        assert!(settings.len() == 3 && settings.keys().all(|key| key.starts_with(STORE)), "{settings:?}");
        assert!(store_settings("\nspark.sql.ansi.enabled true").unwrap_err().starts_with("line 2 "));
    }

    #[test]
    fn a_location_is_absolute_and_has_no_login() {
        for good in ["/data/a b", "file:///data", "s3://shop/tables", "abfss://shop@a.dfs.core.windows.net/t"]
        {
            assert!(is_location(good), "{good}");
        }
        for bad in [
            "",
            "tables",
            "/a\nb",
            "s3://",
            "hdfs://node/tables",
            "s3://key:secret@shop/t",
            "s3://key@shop/t",
            "abfss://shop:key@a.dfs.core.windows.net/t",
            "https://a.blob.core.windows.net/shop?sv=1",
        ] {
            assert!(!is_location(bad), "{bad}");
        }
    }
}
