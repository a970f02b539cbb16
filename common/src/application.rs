//! What a user asks for.

use crate::{InvalidProgram, Program, Resources};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::str::FromStr;

/// Where the driver runs: on the submitter's machine or under a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum DeployMode {
    Client,
    Cluster,
}

/// How the result of a statement is written to standard output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
pub enum OutputFormat {
    /// Aligned columns for people.
    #[default]
    Table,
    /// RFC 4180 with a header line; the data alone.
    Csv,
    /// One JSON object per row and line; the data alone.
    Json,
}

/// What an application's driver is.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum ApplicationKind {
    /// The engine's driver, running a script of SQL statements.
    #[default]
    Sql,
    /// The application itself is an executable file. Its exit code is the application's.
    Program(Program),
}

impl ApplicationKind {
    /// The same on the wire, in files and on pages.
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Sql => "sql",
            Self::Program(_) if self.is_pyspark() => "pyspark",
            Self::Program(_) if self.is_jar() => "jar",
            Self::Program(_) => "program",
        }
    }

    /// As [`Self::as_str`], but PySpark without a script is a `notebook` in cluster mode and a `shell` otherwise.
    pub const fn type_name(&self, is_cluster_mode: bool) -> &'static str {
        match (self.is_interactive(), is_cluster_mode) {
            (true, true) => "notebook",
            (true, false) => "shell",
            (false, _) => self.as_str(),
        }
    }

    pub const fn is_jar(&self) -> bool {
        matches!(
            self,
            Self::Program(Program { pyspark: Some(crate::PySpark { main_class: Some(_), .. }), .. })
        )
    }

    pub const fn is_pyspark(&self) -> bool {
        self.uses_spark_connect() && !self.is_jar()
    }

    /// Whether the engine's driver starts it, as a client of Spark Connect: PySpark or a jar.
    pub const fn uses_spark_connect(&self) -> bool {
        matches!(self, Self::Program(Program { pyspark: Some(_), .. }))
    }

    /// Whether it is PySpark without a script.
    pub const fn is_interactive(&self) -> bool {
        matches!(
            self,
            Self::Program(Program { pyspark: Some(crate::PySpark { is_interactive: true, .. }), .. })
        )
    }

    /// What runs, in sentences: "the driver was killed by …".
    pub const fn subject(&self) -> &'static str {
        match self {
            Self::Sql => "driver",
            Self::Program(_) if self.is_interactive() => "session",
            Self::Program(_) if self.is_pyspark() => "script",
            Self::Program(_) => "program",
        }
    }

    /// Whether the driver tells the master how the application has ended. Otherwise the exit code of its process says so.
    pub const fn reports_result(&self) -> bool {
        matches!(self, Self::Sql)
    }

    /// Whether words may follow it on the command line, and files be sent along.
    pub const fn takes_arguments(&self) -> bool {
        matches!(self, Self::Program(_))
    }

    /// Whether its process writes to the user's terminal as it likes: standard error is as much its result as standard output.
    pub const fn writes_freely(&self) -> bool {
        matches!(self, Self::Program(_))
    }

    /// Whether it reads settings that only it knows.
    pub const fn may_have_own_settings(&self) -> bool {
        !self.needs_executors()
    }

    /// Whether it is nothing without executors. A program may do all of its work itself, or ask for some when it needs them.
    pub const fn needs_executors(&self) -> bool {
        matches!(self, Self::Sql) || self.uses_spark_connect()
    }

    /// The cores of a driver for which nobody has said a number. A script's coordinates, it does no data work.
    pub const fn driver_cores(&self) -> u32 {
        if self.needs_executors() { 0 } else { 1 }
    }

    /// The executors of an application for which nobody has said a number: deliberately not the whole cluster.
    pub const fn executors(&self) -> u32 {
        if self.needs_executors() { 2 } else { 0 }
    }
}

/// How many executors an application wants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ExecutorCount {
    /// `--num-executors`: exactly so many (fewer while the cluster has no room).
    Exactly(u32),
    /// `--total-executor-cores`: as many executors as fit in so many cores.
    TotalCores(u32),
}

/// A submission: everything the master needs to know to queue, place and launch an application.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplicationSpec {
    pub name: String,
    pub user: String,
    pub deploy_mode: DeployMode,
    #[serde(default)]
    pub kind: ApplicationKind,
    /// The script's or program's path, as the user gave it: for messages (`report.sql:3:7`), never opened in cluster mode.
    pub resource: String,
    /// SHA-256 (lower-case hex) of that file in the artifact store; empty in client mode, where it is used where it is.
    pub artifact: String,
    /// `--conf` and properties-file settings.
    pub conf: BTreeMap<String, String>,
    pub output: OutputFormat,
    /// What a cluster-mode driver takes from its worker. Cores may be 0: a driver coordinates, it does no data work.
    pub driver: Resources,
    /// What one executor takes from its worker.
    pub executor: Resources,
    pub executors: ExecutorCount,
    /// Start the driver again when its process dies without having reported a result; cluster mode only.
    #[serde(default)]
    pub supervise: bool,
    /// The queue that was asked for; empty if none was.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub queue: String,
}

/// Why a specification cannot be accepted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSpec {
    #[error("an executor needs at least one core")]
    NoExecutorCores,
    #[error("an executor needs at least {minimum} MiB of memory, {asked} MiB asked")]
    TooLittleExecutorMemory { asked: u64, minimum: u64 },
    #[error("a driver needs at least {minimum} MiB of memory, {asked} MiB asked")]
    TooLittleDriverMemory { asked: u64, minimum: u64 },
    #[error("an application needs at least one executor")]
    NoExecutors,
    #[error("an application may have at most {maximum} executors, {asked} asked")]
    TooManyExecutors { asked: u32, maximum: u32 },
    #[error(
        "--total-executor-cores {total} is less than --executor-cores {per_executor}: not one executor would fit"
    )]
    TotalBelowOneExecutor { total: u32, per_executor: u32 },
    #[error("the name of the queue is longer than {} bytes", crate::queues::MAX_NAME_BYTES)]
    QueueName,
    #[error("--supervise needs --deploy-mode cluster: a driver beside submit ends with submit")]
    SuperviseClientMode,
    #[error(transparent)]
    Program(#[from] InvalidProgram),
    #[error(
        "{axis:?} in {REQUIRE_AXES} is not an axis of isolation\nhint: the axes are {}; `submit workers -o json` says how each worker stands",
        AXES.join(", ")
    )]
    UnknownAxis { axis: String },
    #[error("the application's {field} is longer than {maximum} bytes")]
    TooLong { field: &'static str, maximum: usize },
    #[error(
        "the settings take {bytes} bytes, {setting} alone {longest} of them: more than {} in all\nhint: what is long belongs into a file",
        ApplicationSpec::MAX_CONF_BYTES
    )]
    ConfTooLong { bytes: usize, setting: String, longest: usize },
}

/// The setting with which an application demands isolation: names of [`AXES`], separated by commas.
pub const REQUIRE_AXES: &str = "firesteel.sandbox.require";
/// What workers isolate their processes by, independently of each other.
pub const AXES: [&str; 9] =
    ["identity", "files", "kill-all", "memory", "cpu", "pids", "network", "syscalls", "disk"];

impl ApplicationSpec {
    /// The axes that a worker must enforce as well as can be to run anything of the application.
    pub fn required_axes(&self) -> impl Iterator<Item = &str> {
        let axes = self.conf.get(REQUIRE_AXES).map_or("", String::as_str).split(',').map(str::trim);
        axes.filter(|axis| !axis.is_empty())
    }

    /// Under this an executor cannot hold DataFusion and its buffers.
    pub const MIN_EXECUTOR_MEMORY_MIB: u64 = 256;
    pub const MIN_DRIVER_MEMORY_MIB: u64 = 128;
    pub const MAX_EXECUTORS: u32 = 100_000;
    /// Names and values of all settings. Masters of several versions have to agree on it.
    pub const MAX_CONF_BYTES: usize = 1 << 20;

    pub fn program(&self) -> Option<&Program> {
        match &self.kind {
            ApplicationKind::Sql => None,
            ApplicationKind::Program(program) => Some(program),
        }
    }

    /// Whether our own engine plans its queries, where its user cannot change that: on a worker.
    pub fn has_trusted_driver(&self) -> bool {
        self.deploy_mode == DeployMode::Cluster && self.kind.needs_executors() && !self.runs_on_spark()
    }

    /// The hashes of everything that is shipped with it; none in client mode.
    pub fn artifacts(&self) -> impl Iterator<Item = &str> {
        let files = self.program().map_or(&[][..], |program| &program.files);
        let hashes = files.iter().map(|file| &file.sha256).chain([&self.artifact]);
        hashes.map(String::as_str).filter(|hash| !hash.is_empty())
    }

    /// How many executors the application is submitted for.
    pub fn executor_target(&self) -> u32 {
        match self.executors {
            ExecutorCount::Exactly(n) => n,
            ExecutorCount::TotalCores(total) => total / self.executor.cores.max(1),
        }
    }

    pub fn validate(&self) -> Result<(), InvalidSpec> {
        if self.queue.len() > crate::queues::MAX_NAME_BYTES {
            return Err(InvalidSpec::QueueName);
        }
        if self.supervise && self.deploy_mode == DeployMode::Client {
            return Err(InvalidSpec::SuperviseClientMode);
        }
        if self.executor.cores == 0 {
            return Err(InvalidSpec::NoExecutorCores);
        }
        if self.executor.memory_mib < Self::MIN_EXECUTOR_MEMORY_MIB {
            return Err(InvalidSpec::TooLittleExecutorMemory {
                asked: self.executor.memory_mib,
                minimum: Self::MIN_EXECUTOR_MEMORY_MIB,
            });
        }
        if self.driver.memory_mib < Self::MIN_DRIVER_MEMORY_MIB {
            return Err(InvalidSpec::TooLittleDriverMemory {
                asked: self.driver.memory_mib,
                minimum: Self::MIN_DRIVER_MEMORY_MIB,
            });
        }
        if let ExecutorCount::TotalCores(total) = self.executors
            && total < self.executor.cores
        {
            return Err(InvalidSpec::TotalBelowOneExecutor { total, per_executor: self.executor.cores });
        }
        if let Some(program) = self.program() {
            program.validate()?;
        }
        if let Some(axis) = self.required_axes().find(|axis| !AXES.contains(axis)) {
            // It becomes part of a message.
            return Err(InvalidSpec::UnknownAxis { axis: axis.chars().take(64).collect() });
        }
        match self.executor_target() {
            0 if self.kind.needs_executors() => return Err(InvalidSpec::NoExecutors),
            n if n > Self::MAX_EXECUTORS => {
                return Err(InvalidSpec::TooManyExecutors { asked: n, maximum: Self::MAX_EXECUTORS });
            }
            _ => {}
        }
        let bytes = self.conf.iter().map(|(k, v)| k.len() + v.len()).sum();
        let longest = self.conf.iter().max_by_key(|(_, value)| value.len());
        if let Some((setting, value)) = longest.filter(|_| bytes > Self::MAX_CONF_BYTES) {
            // It becomes part of a message.
            let setting = setting.chars().take(200).collect();
            return Err(InvalidSpec::ConfTooLong { bytes, setting, longest: value.len() });
        }
        for (field, len, maximum) in [
            ("name", self.name.len(), 512),
            ("user", self.user.len(), 256),
            ("resource name", self.resource.len(), 4096),
        ] {
            if len > maximum {
                return Err(InvalidSpec::TooLong { field, maximum });
            }
        }
        Ok(())
    }
}

impl FromStr for OutputFormat {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "table" => Ok(Self::Table),
            "csv" => Ok(Self::Csv),
            "json" => Ok(Self::Json),
            other => Err(format!("{other:?} is not an output format: use table, csv or json")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec() -> ApplicationSpec {
        ApplicationSpec {
            name: "q".into(),
            user: "ana".into(),
            deploy_mode: DeployMode::Cluster,
            kind: ApplicationKind::Sql,
            resource: "q.sql".into(),
            artifact: String::new(),
            conf: BTreeMap::new(),
            output: OutputFormat::Table,
            driver: Resources::new(0, 512),
            executor: Resources::new(1, 1024),
            executors: ExecutorCount::Exactly(2),
            supervise: false,
            queue: String::new(),
        }
    }

    #[test]
    fn targets_follow_the_count_or_the_total_cores() {
        let mut s = spec();
        assert_eq!(s.executor_target(), 2);
        s.executor.cores = 4;
        s.executors = ExecutorCount::TotalCores(11);
        assert_eq!(s.executor_target(), 2);
        assert_eq!(s.validate(), Ok(()));
    }

    #[test]
    fn a_program_needs_no_executor_and_names_all_that_it_ships() {
        let file = |name: &str, sha256: &str| crate::ShippedFile { name: name.into(), sha256: sha256.into() };
        let files = vec![file("a", "1"), file("b", "2")];
        let program = Program { pyspark: None, name: "job".into(), arguments: vec![], files };
        let mut s = spec();
        s.kind = ApplicationKind::Program(program);
        s.executors = ExecutorCount::Exactly(0);
        s.artifact = "3".into();
        assert_eq!(s.validate(), Ok(()));
        assert_eq!(s.artifacts().collect::<Vec<_>>(), ["1", "2", "3"]);
        s.artifact.clear();
        assert_eq!(s.artifacts().count(), 2);
    }

    #[test]
    fn impossible_specifications_are_refused() {
        let check = |change: fn(&mut ApplicationSpec)| {
            let mut s = spec();
            change(&mut s);
            s.validate().unwrap_err()
        };
        assert_eq!(check(|s| s.executor.cores = 0), InvalidSpec::NoExecutorCores);
        let supervised_client = check(|s| (s.supervise, s.deploy_mode) = (true, DeployMode::Client));
        assert_eq!(supervised_client, InvalidSpec::SuperviseClientMode);
        assert_eq!(check(|s| s.executors = ExecutorCount::Exactly(0)), InvalidSpec::NoExecutors);
        assert!(matches!(check(|s| s.executor.memory_mib = 1), InvalidSpec::TooLittleExecutorMemory { .. }));
        assert!(matches!(check(|s| s.driver.memory_mib = 1), InvalidSpec::TooLittleDriverMemory { .. }));
        assert!(matches!(
            check(|s| s.executors = ExecutorCount::Exactly(u32::MAX)),
            InvalidSpec::TooManyExecutors { .. }
        ));
        assert!(matches!(check(|s| s.name = "x".repeat(600)), InvalidSpec::TooLong { field: "name", .. }));
        let conf =
            |bytes: usize| BTreeMap::from([("a".into(), "b".into()), ("long".into(), "x".repeat(bytes))]);
        let mut s = spec();
        s.conf = conf(1_000_000);
        assert_eq!(s.validate(), Ok(()));
        s.conf = conf(2_000_000);
        let refused = s.validate().unwrap_err().to_string();
        assert!(refused.contains("long alone 2000000 of them: more than 1048576"), "{refused}");
        assert!(matches!(
            check(|s| {
                s.executor.cores = 4;
                s.executors = ExecutorCount::TotalCores(3);
            }),
            InvalidSpec::TotalBelowOneExecutor { .. }
        ));
    }
}
