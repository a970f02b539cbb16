//! `--master yarn` and `k8s://…`. They stand for a standing cluster if the operator has named one, and otherwise for [`crate::containers`].

use crate::exit::Failure;
use firesteel_common::pyspark::DRIVER_ENV;
use firesteel_common::settings::{KUBERNETES_MASTER, Setting, YARN_MASTER};
use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OtherManager {
    Yarn,
    Kubernetes,
}

impl OtherManager {
    pub fn of(master: &str) -> Option<Self> {
        match master {
            "yarn" => Some(Self::Yarn),
            _ => master.starts_with("k8s://").then_some(Self::Kubernetes),
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Yarn => "YARN",
            Self::Kubernetes => "Kubernetes",
        }
    }

    /// It names the cluster.
    pub fn setting(self) -> &'static Setting<String> {
        match self {
            Self::Yarn => &YARN_MASTER,
            Self::Kubernetes => &KUBERNETES_MASTER,
        }
    }

    /// Unlike that of a standalone cluster, it is true by default.
    pub fn wait_setting(self) -> &'static str {
        match self {
            Self::Yarn => "spark.yarn.submit.waitAppCompletion",
            Self::Kubernetes => "spark.kubernetes.submission.waitAppCompletion",
        }
    }

    pub fn needs_standing_cluster(self, what: &str) -> Failure {
        let about = &self.setting().about;
        let message =
            format!("{what} needs a standing cluster, and on {} each application has its own", self.name());
        Failure::usage(message).hint(format!(
            "put `{} firesteel://HOST:7077` into ~/.firesteel/defaults.conf or spark-defaults.conf, or set {}",
            about.name, about.variable
        ))
    }

    /// Before the name of a variable of a cluster-mode driver.
    pub fn driver_variables(self) -> &'static str {
        match self {
            Self::Yarn => "spark.yarn.appMasterEnv.",
            Self::Kubernetes => "spark.kubernetes.driverEnv.",
        }
    }

    /// Settings of that manager, which have no effect on a standing cluster.
    pub fn ignores(self, key: &str) -> bool {
        key.starts_with(if self == Self::Yarn { "spark.yarn." } else { "spark.kubernetes." })
            && key != self.wait_setting()
            && !key.starts_with(self.driver_variables())
    }
}

/// Repeats the settings that begin with `prefix` under the names by which a driver finds its variables.
pub fn add_driver_variables(conf: &mut BTreeMap<String, String>, prefix: &str) {
    let renamed = |(key, value): (&String, &String)| {
        Some((format!("{DRIVER_ENV}{}", key.strip_prefix(prefix)?), value.clone()))
    };
    conf.extend(Vec::from_iter(conf.iter().filter_map(renamed)));
}
