//! Hadoop's and Hive's settings. Those that say where data goes, or as whom, are followed or refused.

mod azure;
mod google;
pub mod keytab;
mod s3;
mod store_options;

pub use google::GoogleLogin;
pub use s3::{S3Requests, current_name, replaces_by_committer};
pub use store_options::{StoreAddress, StoreSettings};

use crate::key_table::{KeyClass, KeyRule, KeyTable};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// Settings of stores reach executors as options with this prefix, which are secrets like all others.
pub const STORE_OPTION: &str = "hadoop.";

/// Whom HDFS and a metastore take the application for.
pub const USER: &str = "user.name";

/// The setting with an application's delegation tokens: Hadoop's token file, in Base64.
pub const DELEGATION_TOKENS: &str = "firesteel.store.hadoop.delegation.tokens";

/// The names of these settings hold paths, whose letter case counts.
pub const MOUNT_TABLE: &str = "fs.viewfs.mounttable.";

const OBJECT_STORES: [&str; 4] = ["s3", "azure", "gcs", "oss"];
const SESSION: [&str; 5] = ["paths", "warehouse", "metastore", "thrift", "embedded"];

type Settings = BTreeMap<String, String>;

static TABLE: LazyLock<KeyTable> = LazyLock::new(|| KeyTable::parse(include_str!("hadoop.txt")));

/// Hadoop's own name of a session's setting.
pub fn bare_name(key: &str) -> &str {
    let of_hive = key.strip_prefix("spark.").filter(|name| name.starts_with("hive."));
    key.strip_prefix("spark.hadoop.").or(of_hive).unwrap_or(key)
}

fn rule(scopes: &[&str], name: &str) -> Option<&'static KeyRule> {
    scopes.iter().find_map(|scope| TABLE.find(scope, name)).filter(|rule| rule.class != KeyClass::NoEffect)
}

/// Whether an object store has to follow or refuse it. Names of buckets and hosts have dots, so each split is tried.
pub fn is_for_stores(name: &str) -> bool {
    let counts = |general: &str| rule(&OBJECT_STORES, general).is_some();
    match name.strip_prefix("fs.s3a.bucket.") {
        Some(rest) => rest.match_indices('.').any(|(at, _)| counts(&format!("fs.s3a{}", &rest[at..]))),
        None => {
            counts(name)
                || name.starts_with("fs.azure.") && name.match_indices('.').any(|(at, _)| counts(&name[..at]))
        }
    }
}

/// These hold no secret, and scripts set some of them whatever they write to.
pub fn is_for_hdfs(name: &str) -> bool {
    rule(&["hdfs"], name).is_some()
}

pub fn has_effect(name: &str) -> bool {
    is_for_stores(name) || rule(&SESSION, name).is_some()
}

/// The error for the first unsupported setting of a scope.
pub fn refusal(scope: &str, settings: &BTreeMap<String, String>) -> Option<String> {
    settings.iter().find_map(|(key, value)| TABLE.find(scope, bare_name(key))?.refusal(key, value))
}

/// The warnings for the ignored settings of a scope.
pub fn warnings(scope: &str, settings: &Settings) -> impl Iterator<Item = String> {
    settings.iter().filter_map(move |(key, value)| TABLE.find(scope, bare_name(key))?.warning(key, value))
}

/// The warning for a setting that object stores or HDFS ignore, under Spark's name or under ours.
pub fn store_warning(key: &str, value: &str) -> Option<String> {
    let ours = key.strip_prefix(crate::settings::STORE).and_then(|option| option.strip_prefix(STORE_OPTION));
    let name = ours.unwrap_or(bare_name(key));
    let warning =
        |general: &str| rule(&OBJECT_STORES, general).or(rule(&["hdfs"], general))?.warning(name, value);
    match name.strip_prefix("fs.s3a.bucket.") {
        Some(rest) => rest.match_indices('.').find_map(|(at, _)| warning(&format!("fs.s3a{}", &rest[at..]))),
        None => warning(name),
    }
}

/// A session's setting under any of its spellings. A site file's has the weakest, `spark.hadoop.`.
pub fn setting<'a>(settings: &'a Settings, name: &str) -> Option<&'a str> {
    let keys = ["", "spark.", "spark.hadoop."].map(|prefix| format!("{prefix}{name}"));
    let value = keys.iter().filter(|key| bare_name(key) == name).find_map(|key| settings.get(key))?;
    Some(value.trim()).filter(|value| !value.is_empty())
}

/// Of an application's settings, in which those of HDFS have become options of stores.
pub fn hdfs_needs_kerberos(settings: &Settings) -> bool {
    settings.iter().any(|(key, value)| {
        key.ends_with("hadoop.security.authentication") && value.trim().eq_ignore_ascii_case("kerberos")
    })
}

pub fn metastore_needs_kerberos(settings: &Settings) -> bool {
    setting(settings, "hive.metastore.sasl.enabled").is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// The URIs of the metastore that is `spark_catalog`, or else Glue's class.
pub fn metastore(settings: &Settings) -> Option<&str> {
    let names = [
        "hive.metastore.uris",
        "hive.metastore.thrift.uris",
        "hive.metastore.client.factory.class",
        "hive.imetastoreclient.factory.class",
    ];
    names.into_iter().find_map(|name| setting(settings, name))
}

/// The scheme and the authority of `fs.defaultFS`, unless that is the local disk.
pub fn default_file_system(settings: &Settings) -> Option<(&str, &str)> {
    let url = setting(settings, "fs.defaultFS").or(setting(settings, "fs.default.name"))?;
    if url.starts_with("file:") || url == "local" {
        return None;
    }

    let (scheme, rest) = url.split_once("://").unwrap_or(("hdfs", url));
    Some((scheme, rest.split('/').next()?))
}

/// The URL of a path that leaves its file system, or that one's host, to `fs.defaultFS`.
pub fn qualified(settings: &Settings, path: &str) -> Option<String> {
    let (scheme, authority) = default_file_system(settings)?;
    let path = match path.split_once(':').filter(|(own, _)| !own.contains('/')) {
        None => path,
        Some((own, rest)) if own == scheme => {
            Some(rest.strip_prefix("//").unwrap_or(rest)).filter(|path| path.starts_with('/'))?
        }
        Some(_) => return None,
    };
    if path.is_empty() {
        return None;
    }

    let home = match path.starts_with('/') {
        true => String::new(),
        false => format!("/user/{}/", setting(settings, USER).unwrap_or("spark")),
    };
    Some(format!("{scheme}://{authority}{home}{}", path.trim_start_matches("./")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secret::names_a_secret;

    #[test]
    fn the_default_file_system_completes_paths() {
        let settings = [("spark.hadoop.fs.defaultFS", "hdfs://n:1/"), (USER, "ana")];
        let settings = settings.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        for path in ["/user/ana/t", "t", "./t", "hdfs:///user/ana/t", "hdfs:/user/ana/t"] {
            assert_eq!(qualified(&settings, path).unwrap(), "hdfs://n:1/user/ana/t");
        }
        for path in ["", "file:/t", "hdfs://other/t", "s3a://b/t"] {
            assert_eq!(qualified(&settings, path), None);
        }
    }

    #[test]
    fn a_setting_that_changes_no_row_is_ignored_with_a_warning() {
        let (trash, _) = crate::pyspark::translated("spark.hadoop.fs.trash.interval", "1440").remove(0);
        assert!(store_warning(&trash, "1440").unwrap().contains("delete files on HDFS at once"));
        assert_eq!(store_warning(&trash, "0"), None);
    }

    #[test]
    fn keys_are_hidden() {
        assert!(
            names_a_secret("spark.hadoop.fs.s3a.encryption.key") && names_a_secret("fs.azure.sas.c.host")
        );
        assert!(
            !names_a_secret("spark.hadoop.fs.s3a.endpoint") && !names_a_secret("spark.hadoop.fs.defaultFS")
        );
    }
}
