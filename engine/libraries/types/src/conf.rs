//! A snapshot of a session's settings, for the parser, the resolver and functions.

use std::collections::BTreeMap;
use std::sync::Arc;

/// The release of Spark whose defaults and results a session has.
pub const SPARK_VERSION: &str = "firesteel.spark.version";

/// The settings that have been set. Whoever reads one names its default. Cheap to clone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SqlConf(Arc<BTreeMap<String, String>>);

impl SqlConf {
    pub fn new(settings: BTreeMap<String, String>) -> Self {
        Self(Arc::new(settings))
    }

    pub fn all(&self) -> &BTreeMap<String, String> {
        &self.0
    }

    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(|value| value.trim())
    }

    /// Whether the setting has been set to this value, in any letter case.
    pub fn is(&self, key: &str, value: &str) -> bool {
        self.get(key).is_some_and(|set| set.eq_ignore_ascii_case(value))
    }

    pub fn spark_version(&self) -> &str {
        self.get(SPARK_VERSION).unwrap_or("4.3.0")
    }

    /// For what Spark 4 has changed without a setting.
    pub fn is_spark_3(&self) -> bool {
        self.spark_version().starts_with("3.")
    }

    pub fn flag(&self, key: &str, default: bool) -> bool {
        self.get(key).map_or(default, |set| set.eq_ignore_ascii_case("true"))
    }

    pub fn number(&self, key: &str, default: i64) -> i64 {
        self.get(key).and_then(|set| set.parse().ok()).unwrap_or(default)
    }

    /// A size such as `128m` or `4MB`. A bare number is bytes.
    pub fn bytes(&self, key: &str, default: u64) -> u64 {
        let parse = |set: &str| {
            let digits = set.trim_end_matches(char::is_alphabetic);
            let unit = set[digits.len()..].to_ascii_lowercase();
            let power =
                ["", "k", "m", "g", "t", "p"].iter().position(|&u| u == unit.trim_end_matches('b'))?;
            Some(digits.parse::<u64>().ok()?.saturating_mul(1 << (10 * power)))
        };
        self.get(key).and_then(parse).unwrap_or(default)
    }
}
