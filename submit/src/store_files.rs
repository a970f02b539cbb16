//! Whole files in object stores and HDFS. The engine has their libraries, and does the work.

use crate::exit::{Exit, Failure};
use crate::run::engine_call::ask;
use firesteel_common::{hadoop, redacted, split_hint};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Debug, Deserialize)]
pub struct Entry {
    pub name: String,
    pub bytes: u64,
    /// 0 for a directory.
    pub modified_ms: i64,
}

/// An application's settings, with its keys. Each place is a URL or an absolute path.
#[derive(Clone, Serialize, Deserialize)]
pub struct StoreFiles(BTreeMap<String, String>);

impl StoreFiles {
    pub fn new(conf: BTreeMap<String, String>) -> Self {
        Self(conf)
    }

    /// What is written to HDFS then gets this mask of permissions.
    pub fn with_umask(&self, umask: &str) -> Self {
        let mut conf = self.0.clone();
        conf.extend(firesteel_common::pyspark::translated("spark.hadoop.fs.permissions.umask-mode", umask));
        Self(conf)
    }

    /// Whom HDFS takes the caller for.
    pub fn user(&self) -> Option<&str> {
        self.0.get(&format!("spark.hadoop.{}", hadoop::USER)).map(String::as_str)
    }

    /// As Hadoop reads a path: on `fs.defaultFS` unless it names another file system. It ends without a slash.
    pub fn qualified(&self, path: &str) -> String {
        let on_disk = || {
            let path =
                path.strip_prefix("file:").map_or(path, |path| path.strip_prefix("//").unwrap_or(path));
            std::path::absolute(path).ok().filter(|_| !is_url(path)).map(|path| path.display().to_string())
        };
        let whole = hadoop::qualified(&self.0, path).or_else(on_disk).unwrap_or_else(|| path.to_owned());
        whole.trim_end_matches('/').to_owned()
    }

    /// Pairs of a source and a target.
    pub fn copy(&self, pairs: &[(String, String)]) -> Result<(), Failure> {
        let Some((source, target)) = pairs.first() else { return Ok(()) };
        let what = if pairs.len() == 1 { source.clone() } else { format!("{source} and others") };
        self.call(&json!({"copy": pairs}), &format!("copy {what} to {target}")).map(drop)
    }

    /// Returns the target, which another writer may have made.
    pub fn copy_if_absent(&self, source: &str, target: &str) -> Result<Option<Entry>, Failure> {
        Ok(self.call(&json!({"copy_if_absent": [source, target]}), &format!("write {target}"))?.pop())
    }

    pub fn find(&self, file: &str) -> Result<Option<Entry>, Failure> {
        Ok(self.call(&json!({"find": file}), &format!("look for {file}"))?.pop())
    }

    /// What is directly in it. A missing directory is empty.
    pub fn list(&self, directory: &str) -> Result<Vec<Entry>, Failure> {
        self.call(&json!({"list": directory}), &format!("list {directory}"))
    }

    /// A file, or a directory with all in it.
    pub fn delete(&self, place: &str) -> Result<(), Failure> {
        self.call(&json!({"delete": place}), &format!("delete {place}")).map(drop)
    }

    fn call(&self, operation: &Value, doing: &str) -> Result<Vec<Entry>, Failure> {
        let complaints = match ask(&["store-files"], &(&self.0, operation)) {
            Ok(answer) => match answer.value {
                Some(entries) => return Ok(entries),
                None => answer.complaints,
            },
            Err(error) => error.to_string(),
        };
        let (cause, hint) = split_hint(complaints.trim().trim_start_matches("error: "));
        let message = format!("cannot {}: {}", redacted(doing), redacted(cause));
        Err(Failure::new(Exit::ApplicationFailed, message).hint(hint))
    }
}

/// Whether it begins with the scheme of a store. `file:` and `local:` are none.
pub fn is_url(text: &str) -> bool {
    let is_scheme = |scheme: &str| {
        !scheme.is_empty()
            && scheme.chars().all(|c| c.is_ascii_alphanumeric())
            && !["file", "local"].contains(&scheme)
    };
    text.split_once(":/").is_some_and(|(scheme, _)| is_scheme(scheme))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_on_the_default_file_system() {
        let on_hdfs =
            StoreFiles::new([("spark.hadoop.fs.defaultFS".to_owned(), "hdfs://n:1".to_owned())].into());
        assert_eq!(on_hdfs.qualified("/logs/"), "hdfs://n:1/logs");
        assert_eq!(on_hdfs.qualified("file:///logs"), "/logs");
        assert_eq!(on_hdfs.qualified("s3a://b/logs/"), "s3a://b/logs");
        assert_eq!(StoreFiles::new(BTreeMap::new()).qualified("/logs"), "/logs");
    }

    #[test]
    fn a_statement_with_an_address_in_it_is_no_url() {
        assert!(is_url("s3a://b/job.py") && is_url("hdfs:/job.py"));
        assert!(!is_url("SELECT * FROM 's3://b/t'") && !is_url("local:///job.py") && !is_url("./a:/b"));
    }
}
