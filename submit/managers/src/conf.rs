//! Spark's settings for its cluster managers.

use crate::ManagerError;
use firesteel_common::{MemorySize, names_a_secret, parse_duration, redacted_value};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

const OVERHEAD_MIB_MIN: u64 = 384;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Driver,
    Executor,
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Driver => "driver",
            Self::Executor => "executor",
        })
    }
}

/// Settings under the names by which they were given. An empty one counts as absent.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SparkConf(pub BTreeMap<String, String>);

impl fmt::Debug for SparkConf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.keys()).finish()
    }
}

impl<K: Into<String>, V: Into<String>> FromIterator<(K, V)> for SparkConf {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(settings: I) -> Self {
        Self(settings.into_iter().map(|(key, value)| (key.into(), value.into())).collect())
    }
}

impl SparkConf {
    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(|value| value.trim()).filter(|value| !value.is_empty())
    }

    pub fn set(&mut self, key: &str, value: impl Into<String>) {
        self.0.insert(key.to_owned(), value.into());
    }

    /// The entries of a list with commas.
    pub fn list(&self, key: &str) -> impl Iterator<Item = &str> {
        self.get(key).unwrap_or_default().split(',').map(str::trim).filter(|entry| !entry.is_empty())
    }

    /// The rest of each name that begins so, with its value.
    pub fn with_prefix(&self, prefix: &str) -> Vec<(&str, &str)> {
        self.0.iter().filter_map(|(key, value)| Some((key.strip_prefix(prefix)?, value.as_str()))).collect()
    }

    /// The variables that settings with this prefix put into a container's description, which others can read. Secrets reach
    /// the container's processes with its settings instead.
    pub fn public_variables(&self, prefix: &str) -> impl Iterator<Item = (String, String)> {
        let variables = self.with_prefix(prefix).into_iter();
        variables
            .filter(|(name, value)| !is_secret_variable(name, value))
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
    }

    /// Those that [`Self::public_variables`] leaves out.
    pub fn secret_variables(&self, prefix: &str) -> impl Iterator<Item = (&str, &str)> {
        self.with_prefix(prefix).into_iter().filter(|(name, value)| is_secret_variable(name, value))
    }

    fn read<T>(
        &self,
        key: &str,
        expected: &str,
        parse: impl FnOnce(&str) -> Option<T>,
    ) -> Result<Option<T>, ManagerError> {
        let Some(text) = self.get(key) else { return Ok(None) };
        let invalid = || ManagerError::InvalidSetting(format!("{key}: {text:?}: expected {expected}"));
        parse(text).map(Some).ok_or_else(invalid)
    }

    pub fn flag(&self, key: &str) -> Result<Option<bool>, ManagerError> {
        self.read(key, "true or false", |text| text.to_ascii_lowercase().parse().ok())
    }

    pub fn whole_number<T: FromStr>(&self, key: &str) -> Result<Option<T>, ManagerError> {
        self.read(key, "a whole number", |text| text.parse().ok())
    }

    pub fn factor(&self, key: &str) -> Result<Option<f64>, ManagerError> {
        self.read(key, "a number like 0.1", |text| text.parse().ok().filter(|n| (0.0..=1000.0).contains(n)))
    }

    /// A bare number is milliseconds, as in Spark's settings for managers.
    pub fn time(&self, key: &str) -> Result<Option<Duration>, ManagerError> {
        self.read(key, "a time like 30s or 1h", |text| match text.trim_end_matches(char::is_alphabetic) {
            "0" => Some(Duration::ZERO),
            _ => text.parse().map(Duration::from_millis).or_else(|_| parse_duration(text)).ok(),
        })
    }

    pub fn mib(&self, key: &str) -> Result<Option<u64>, ManagerError> {
        self.read(key, "a size like 512m or 2g", |text| match text.trim_end_matches(char::is_alphabetic) {
            "0" => Some(0),
            _ => text.parse().map(MemorySize::mib).ok(),
        })
    }

    /// What Spark would ask for, so that quotas and bills stay as they are.
    pub fn container_mib(
        &self,
        role: Role,
        memory_mib: u64,
        default_factor: f64,
    ) -> Result<u64, ManagerError> {
        let factor = self.factor(&format!("spark.{role}.memoryOverheadFactor"))?.unwrap_or(default_factor);
        let least = self.mib(&format!("spark.{role}.minMemoryOverhead"))?.unwrap_or(OVERHEAD_MIB_MIN);
        let given = self.mib(&format!("spark.{role}.memoryOverhead"))?;
        let given = given.or(self.mib(&format!("spark.yarn.{role}.memoryOverhead"))?);
        let overhead = given.unwrap_or_else(|| ((memory_mib as f64 * factor) as u64).max(least));
        if role == Role::Driver {
            return Ok(memory_mib + overhead);
        }

        let python = self.mib("spark.executor.pyspark.memory")?.unwrap_or(0);
        let off_heap = match self.flag("spark.memory.offHeap.enabled")? {
            // Unlike the others, a bare number is bytes here.
            Some(true) => match self.whole_number::<u64>("spark.memory.offHeap.size") {
                Ok(bytes) => bytes.unwrap_or(0) >> 20,
                Err(_) => self.mib("spark.memory.offHeap.size")?.unwrap_or(0),
            },
            _ => 0,
        };
        Ok(memory_mib + overhead + python + off_heap)
    }

    /// The names that begin with `prefix` and with none of the `known` rests.
    pub(crate) fn unknown(&self, prefix: &str, known: &[&str]) -> Vec<String> {
        let rests = self.with_prefix(prefix).into_iter().map(|(rest, _)| rest);
        let unknown = rests.filter(|rest| !known.iter().any(|known| rest.starts_with(known)));
        unknown.map(|rest| format!("{prefix}{rest}")).collect()
    }
}

fn is_secret_variable(name: &str, value: &str) -> bool {
    // The path of a token's file is no secret, and libraries look for it before any setting is read.
    let is_path = value.starts_with('/') && !value.contains(char::is_whitespace);
    !is_path && (names_a_secret(name) || name.ends_with("_KEY") || redacted_value(name, value) != value)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn executor_mib(settings: &[(&str, &str)], memory_mib: u64) -> Result<u64, ManagerError> {
        SparkConf::from_iter(settings.iter().copied()).container_mib(Role::Executor, memory_mib, 0.1)
    }

    #[test]
    fn a_container_has_sparks_overhead() {
        assert_eq!(executor_mib(&[], 1024), Ok(1408));
        assert_eq!(executor_mib(&[], 8192), Ok(9011));
        assert_eq!(executor_mib(&[("spark.executor.memoryOverhead", "2g")], 8192), Ok(10_240));
        assert_eq!(executor_mib(&[("spark.executor.pyspark.memory", "512")], 1024), Ok(1920));

        let off_heap =
            [("spark.memory.offHeap.enabled", "true"), ("spark.memory.offHeap.size", "1073741824")];
        assert_eq!(executor_mib(&off_heap, 1024), Ok(2432));

        let error = executor_mib(&[("spark.executor.memoryOverhead", "much")], 1024).unwrap_err();
        assert!(error.to_string().starts_with("spark.executor.memoryOverhead: \"much\""), "{error}");
    }

    #[test]
    fn secrets_stay_out_of_a_containers_description() {
        let conf = SparkConf::from_iter([
            ("env.DB_PASSWORD", "p"),
            ("env.DB_URL", "postgresql://ana:p@db/shop"),
            ("env.GOOGLE_APPLICATION_CREDENTIALS", "/keys/account.json"),
            ("env.STAGE", "test"),
        ]);

        let public = Vec::from_iter(conf.public_variables("env.").map(|(name, _)| name));
        assert_eq!(public, ["GOOGLE_APPLICATION_CREDENTIALS", "STAGE"]);
        assert_eq!(conf.secret_variables("env.").count(), 2);
    }
}
