//! `firesteel.engine=spark`: the user's own Spark as an application of the cluster. `engine/src/spark/real_spark` starts it.

use crate::settings::{self, EngineKind, InvalidSetting, Property};
use crate::{ApplicationSpec, MemorySize};
use std::collections::BTreeMap;

/// The main class of `spark-shell`.
pub const SHELL_CLASS: &str = "org.apache.spark.repl.Main";
/// The variable in which a worker names its `--spark-home` directories, separated by colons.
pub const HOMES_VARIABLE: &str = "FIRESTEEL_SPARK_HOMES";
/// The way out for what only Spark runs.
pub const WAY_OUT: &str = "--conf firesteel.engine=spark runs the job on your own Spark";

const OVERHEAD_MIB_MIN: u64 = 384;

type Settings = BTreeMap<String, String>;

pub fn is_chosen(conf: &Settings) -> bool {
    settings::ENGINE.read(conf) == Ok(EngineKind::Spark)
}

/// What a worker grants a JVM with this heap, by Spark's rule for containers. `role` is `driver` or `executor`.
pub fn granted_mib(
    conf: &Settings,
    role: &str,
    heap_mib: u64,
    has_python: bool,
) -> Result<u64, InvalidSetting> {
    let size = |name: &str| {
        let key = format!("spark.{role}.{name}");
        let said = conf.get(&key).map(|value| settings::EXECUTOR_MEMORY.value(&Property::of(&key, value)));
        said.transpose().map(|size| size.map(MemorySize::mib))
    };

    let factor = conf.get(&format!("spark.{role}.memoryOverheadFactor")).and_then(|text| text.parse().ok());
    let factor: f64 = factor.unwrap_or(if has_python { 0.4 } else { 0.1 });
    let overhead = size("memoryOverhead")?.unwrap_or(OVERHEAD_MIB_MIN.max((heap_mib as f64 * factor) as u64));
    Ok(heap_mib.saturating_add(overhead).saturating_add(size("pyspark.memory")?.unwrap_or(0)))
}

impl ApplicationSpec {
    pub fn runs_on_spark(&self) -> bool {
        is_chosen(&self.conf)
    }

    /// For Spark the sizes that were asked for are heaps. They stay in the settings, and the grants grow by the overhead.
    pub(crate) fn add_jvm_overhead(&mut self) -> Result<(), InvalidSetting> {
        let has_python = self.kind.is_pyspark();
        for (role, resources) in [("driver", &mut self.driver), ("executor", &mut self.executor)] {
            self.conf.insert(format!("spark.{role}.memory"), format!("{}m", resources.memory_mib));
            resources.memory_mib = granted_mib(&self.conf, role, resources.memory_mib, has_python)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::submission::Submission;
    use crate::{ApplicationKind, Program, PySpark};

    fn resolved(kind: ApplicationKind, said: &[(&str, &str)]) -> Result<ApplicationSpec, String> {
        let said = said.iter().chain(&[("firesteel.engine", "spark")]);
        let layers = vec![said.map(|(key, value)| Property::of(key, value)).collect()];
        let submission = Submission { kind, layers, ..Submission::default() };
        submission.resolve().map(|resolved| resolved.spec).map_err(|error| error.to_string())
    }

    #[test]
    fn spark_gets_its_own_settings_and_room_beside_its_heap() {
        let pyspark = Some(PySpark::default());
        let script = Program { name: "job.py".into(), arguments: vec![], files: vec![], pyspark };
        let said = [
            ("spark.executor.memory", "4g"),
            ("spark.driver.memoryOverhead", "100m"),
            ("spark.hadoop.fs.s3a.endpoint", "http://store"),
        ];

        let spec = resolved(ApplicationKind::Program(script), &said).unwrap();
        assert_eq!((spec.driver.memory_mib, spec.executor.memory_mib), (1124, 4096 + 1638));
        assert_eq!(spec.conf["spark.executor.memory"], "4096m");
        assert_eq!(spec.conf["spark.hadoop.fs.s3a.endpoint"], "http://store");
        assert!(resolved(ApplicationKind::Sql, &[]).unwrap_err().contains("PySpark scripts, jars"));
    }
}
