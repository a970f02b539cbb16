//! YARN, over Hadoop's RPC and without Java.

mod application_master;
mod client;
mod launch;
mod messages;
mod rpc;

pub use application_master::{ApplicationMaster, ExecutorContainers};
pub use client::{ApplicationId, ApplicationState, NewApplication, Report, ResourceManager, Submission};
pub use launch::{ContainerCredentials, PROGRAMS_DIRECTORY, ProgramsArchive};
pub use rpc::{HadoopConf, Keytab};

use crate::SparkConf;

pub const APP_MASTER_ENV: &str = "spark.yarn.appMasterEnv.";
pub const STAGING_DIR: &str = "spark.yarn.stagingDir";

/// What Spark adds to a container's memory unless it is told otherwise.
const OVERHEAD_FACTOR: f64 = 0.1;

/// The beginnings of the settings that are followed, or that are about Spark's own jars.
const KNOWN: &[&str] = &[
    "access.",
    "am.attemptFailuresValidityInterval",
    "am.cores",
    "am.memory",
    "am.nodeLabelExpression",
    "appMasterEnv.",
    "applicationType",
    "archive",
    "dist.",
    "driver.memoryOverhead",
    "exclude.nodes",
    "executor.failuresValidityInterval",
    "executor.memoryOverhead",
    "executor.nodeLabelExpression",
    "jars",
    "keytab",
    "max.executor.failures",
    "maxAppAttempts",
    "principal",
    "priority",
    "queue",
    "stagingDir",
    "submit.waitAppCompletion",
    "tags",
];

/// The settings that have no effect.
pub fn ignored_settings(conf: &SparkConf) -> Vec<String> {
    conf.unknown("spark.yarn.", KNOWN)
}

/// YARN's diagnostics repeat themselves, and end with stack traces and lists of processes.
fn shortened(diagnostics: &str) -> String {
    const LINES_MAX: usize = 20;
    const NOISE: [&str; 8] = [
        "at ",
        "|- ",
        "Dump of the process-tree",
        "Last 4096 bytes of",
        "Container id:",
        "Exit code:",
        "For more detailed output",
        ". Failing the application",
    ];

    let mut lines = Vec::new();
    for line in diagnostics.lines().map(str::trim) {
        // The NodeManager puts the time before each message.
        let line = line
            .strip_prefix("[20")
            .and_then(|rest| rest.split_once(']'))
            .map_or(line, |(_, rest)| rest.trim());
        if !line.is_empty() && !NOISE.iter().any(|start| line.starts_with(start)) && !lines.contains(&line) {
            lines.push(line);
        }
    }
    lines.truncate(LINES_MAX);
    lines.join("\n")
}
