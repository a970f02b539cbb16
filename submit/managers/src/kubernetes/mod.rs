//! Kubernetes: the pods that Spark would make, with our processes in them.

mod api;
mod driver;
mod executors;
mod pod;
mod status;
mod volumes;

pub use api::{ApiServer, Login};
pub use driver::{CONF_DIRECTORY, DriverPod, DriverRequest, DriverState, PROPERTIES_FILE};
pub use executors::{ExecutorPods, WORKER_LAUNCH_FILE, WORKER_LAUNCH_VARIABLE};
pub use pod::{DRIVER_ADDRESS, EXECUTOR_ADDRESS, LOCAL_DIRS, pod_name_prefix};

use crate::{ManagerError, SparkConf};

pub const APPLICATION_ID: &str = "spark.app.id";
pub const DRIVER_POD_NAME: &str = "spark.kubernetes.driver.pod.name";
pub const EXECUTOR_TEMPLATE: &str = "spark.kubernetes.executor.podTemplateFile";
pub const UPLOAD_PATH: &str = "spark.kubernetes.file.upload.path";
pub const DRIVER_ENV: &str = "spark.kubernetes.driverEnv.";

const PREFIX: &str = "spark.kubernetes.";

/// The beginnings of the settings that are followed, or that Spark's `spark-submit` adds by itself.
const KNOWN: &[&str] = &[
    "allocation.maxPendingPods",
    "authenticate.",
    "container.image",
    "context",
    "driverEnv.",
    "driver.master",
    "driver.pod.name",
    "driver.service.",
    "executor.deleteOnTermination",
    "executor.hadoopConfigMapName",
    "executor.podNamePrefix",
    "file.upload.path",
    "hadoop.configMapName",
    "kerberos.",
    "local.dirs.tmpfs",
    "memoryOverheadFactor",
    "namespace",
    "node.selector.",
    "pyspark.pythonVersion",
    "resource.type",
    "scheduler.name",
    "submission.waitAppCompletion",
    "submitInDriver",
    "trust.certificates",
];
/// The same behind `driver.` and `executor.`.
const KNOWN_FOR_ROLES: &[&str] = &[
    "annotation.",
    "container.image",
    "label.",
    "limit.cores",
    "node.selector.",
    "podTemplate",
    "request.cores",
    "scheduler.name",
    "secretKeyRef.",
    "secrets.",
    "volumes.",
];

/// The settings that have no effect.
pub fn ignored_settings(conf: &SparkConf) -> Vec<String> {
    let is_for_role = |key: &String| {
        let rest =
            key.strip_prefix("spark.kubernetes.driver.").or(key.strip_prefix("spark.kubernetes.executor."));
        rest.is_some_and(|rest| KNOWN_FOR_ROLES.iter().any(|known| rest.starts_with(known)))
    };
    conf.unknown(PREFIX, KNOWN).into_iter().filter(|key| !is_for_role(key)).collect()
}

fn namespace(conf: &SparkConf) -> &str {
    conf.get("spark.kubernetes.namespace").unwrap_or("default")
}

fn application_id(conf: &SparkConf) -> Result<&str, ManagerError> {
    conf.get(APPLICATION_ID)
        .ok_or_else(|| ManagerError::InvalidSetting(format!("{APPLICATION_ID} is not set")))
}
