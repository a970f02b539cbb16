//! Applications in Spark's languages: what a PySpark script brings along, and which of Spark's settings mean something here.

use crate::settings::{self, InvalidSetting, Property, STORE};
use crate::{ApplicationSpec, ExecutorCount, hadoop};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Before the name of a variable that a cluster-mode driver gets.
pub const DRIVER_ENV: &str = "spark.driverEnv.";

/// Before the name of what `${name}` stands for in SQL.
pub const HIVE_VARIABLES: &str = "spark.hivevar.";

/// The setting that a name of `--hiveconf` stands for. Its value may follow it.
pub fn hive_setting(name: &str) -> String {
    let prefix = match name.split('.').next() {
        Some("spark" | "firesteel") => "",
        Some("hive") => "spark.hadoop.",
        _ => HIVE_VARIABLES,
    };
    format!("{prefix}{name}")
}

/// What makes a [`Program`](crate::Program) a Spark application: a script that the engine starts with Python, or a jar. Names are those of its files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PySpark {
    /// On the script's path. Jars among them are on the class path.
    pub py_files: Vec<String>,
    /// Each with the name of the directory that it becomes.
    pub archives: BTreeMap<String, String>,
    /// Somebody types, and there is no script: `submit shell`, or in cluster mode a session at a master's port. Of feature level 9.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_interactive: bool,
    /// The program is a jar. Empty where its manifest names the class. Of feature level 15.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub main_class: Option<String>,
    /// Spark's `local:` URIs: by name, the paths of those files that are on the workers and are not uploaded. Of feature level 16.
    /// From level 18 on they may be URLs of stores, and archives.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub worker_paths: BTreeMap<String, String>,
}

/// The Python of a worker. Versions are empty for what it lacks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerPython {
    pub version: String,
    pub pyspark: String,
}

impl WorkerPython {
    /// Whether it can be the driver's of this application: the script brings a Python, or the worker's has a PySpark that is new enough.
    pub fn serves(&self, spec: &ApplicationSpec) -> bool {
        let major = self.pyspark.split('.').next().and_then(|major| major.parse::<u32>().ok());
        major >= Some(4) || spec.runs_on_spark() || spec.conf.contains_key(settings::PYTHON.about.name)
    }
}

/// Our name for a setting of Spark's or Hadoop's that has another one here.
pub fn our_name(key: &str) -> Option<String> {
    renamed(key).or_else(|| {
        let name = hadoop::bare_name(key);
        (hadoop::is_for_stores(name) || hadoop::is_for_hdfs(name))
            .then(|| format!("{STORE}{}{}", hadoop::STORE_OPTION, hadoop::current_name(name)))
    })
}

fn renamed(key: &str) -> Option<String> {
    match key.strip_prefix("spark.")? {
        "pyspark.python" | "pyspark.driver.python" => Some(settings::PYTHON.about.name.to_owned()),
        "driver.maxResultSize" => Some(settings::RESULT_MAX.about.name.to_owned()),
        _ => settings::from_spark(key),
    }
}

/// The settings of ours that one of Spark's stands for.
pub fn translated(key: &str, value: &str) -> Vec<(String, String)> {
    Vec::from_iter(our_name(key).map(|name| (name, value.to_owned())))
}

/// SQL from its first word on.
pub(crate) fn after_comments(script: &str) -> &str {
    let mut rest = script.trim_start();
    while let Some(end) =
        [("--", "\n"), ("/*", "*/")].iter().find_map(|(start, end)| rest.starts_with(start).then_some(end))
    {
        rest = rest.split_once(end).map_or("", |(_, rest)| rest.trim_start());
    }
    rest
}

/// Whether executors have to be started with this setting, or the master has to know it.
pub fn shapes_application(key: &str) -> bool {
    let shape = [
        &settings::NAME.about,
        &settings::EXECUTOR_MEMORY.about,
        &settings::EXECUTOR_CORES.about,
        &settings::EXECUTORS.about,
        &settings::TOTAL_CORES.about,
    ];
    shape.iter().any(|about| about.is_called(key)) || settings::is_of_application(key)
}

impl ApplicationSpec {
    /// The same application with what its script has said in `SparkSession.builder`, which counts before flags, as in Spark.
    pub fn configured(&self, said: &BTreeMap<String, String>) -> Result<Self, InvalidSetting> {
        let mut spec = self.clone();
        for (key, value) in said.iter().filter(|(key, _)| shapes_application(key)) {
            let property = Property::of(key, value);
            if settings::NAME.about.is_called(key) {
                spec.name = settings::NAME.value(&property)?;
            } else if settings::EXECUTOR_MEMORY.about.is_called(key) {
                spec.executor.memory_mib = settings::EXECUTOR_MEMORY.value(&property)?.mib();
            } else if settings::EXECUTOR_CORES.about.is_called(key) {
                spec.executor.cores = settings::EXECUTOR_CORES.value(&property)?;
            } else if settings::EXECUTORS.about.is_called(key) {
                spec.executors = ExecutorCount::Exactly(settings::EXECUTORS.value(&property)?);
            } else if settings::TOTAL_CORES.about.is_called(key) {
                spec.executors = ExecutorCount::TotalCores(settings::TOTAL_CORES.value(&property)?);
            } else {
                settings::check(&property, false)?;
                spec.conf.insert(key.clone(), value.clone());
            }
        }
        let is_counted = said.keys().any(|key| settings::EXECUTORS.about.is_called(key));
        spec.settle_executors(
            is_counted || self.is_elastic() || matches!(spec.executors, ExecutorCount::TotalCores(_)),
        )?;
        Ok(spec)
    }
}
