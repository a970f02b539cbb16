//! What a launched process is told, as one JSON document on an inherited descriptor.
//!
//! Nothing of it stands in argv or the environment: it holds the application's token, and settings may hold keys.
//!
//! Contract with `firesteel-engine {driver,executor} --launch-fd N [--ready-fd M] LABEL`: the document is read from `N` to
//! its end; an executor that listens writes `HOST:PORT\n` to `M` and closes it. LABEL is for people who run `ps`.
//!
//! An engine that a worker trusts with a guarded warehouse also gets `--private-dir DIR` and [`RULESET_FDS`]. It is a flag so that an
//! engine which would not confine users' code does not start.
//!
//! A program finds the number of its descriptor, and what is no secret, in its environment ([`ProgramEnvironment`]).

use crate::grants::ApplicationUser;
use crate::{ApplicationId, ExecutorId, OutputFormat, PortRange, Secret, WorkerId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Two rulesets of Landlock: for the engine's ordinary threads, and for users' code and the paths that users name.
pub const RULESET_FDS: [i32; 2] = [5, 6];

/// The authorities of a cluster with security, as certificates in PEM: whom an application's processes take for a master or a
/// worker. No secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authorities {
    pub masters: String,
    pub workers: String,
}

/// For a driver, started by a worker (cluster mode) or by `submit` (client mode).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DriverLaunch {
    pub application: ApplicationId,
    /// Master URL to report to.
    pub master: String,
    pub token: Secret,
    /// The script's file on this machine.
    pub script: PathBuf,
    /// The script's name as the user gave it, for messages.
    pub resource: String,
    pub output: OutputFormat,
    /// The statements come from [`crate::shell`], not from the script.
    #[serde(default)]
    pub is_shell: bool,
    /// Results are printed as `spark-sql` prints them, whatever `output` says.
    #[serde(default)]
    pub is_spark_sql: bool,
    pub conf: BTreeMap<String, String>,
    pub memory_mib: u64,
    /// A private directory that is removed when the process has ended.
    pub scratch_dir: PathBuf,
    /// Where the cluster has security: everything of the application speaks TLS then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authorities: Option<Authorities>,
    /// `None` in local mode, and from older masters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<ApplicationUser>,
}

/// For a program that is its application's driver, started by a worker (cluster mode) or by `submit` (client mode).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ProgramLaunch {
    pub application: ApplicationId,
    /// Master URL.
    pub master: String,
    pub token: Secret,
    pub conf: BTreeMap<String, String>,
    pub memory_mib: u64,
    /// Its working directory: private, and removed when the process has ended.
    pub scratch_dir: PathBuf,
    /// Where the cluster has security: everything of the application speaks TLS then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authorities: Option<Authorities>,
    /// `None` in local mode, and from older masters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<ApplicationUser>,
}

impl DriverLaunch {
    /// What it has in common with every other driver.
    pub fn application(&self) -> ProgramLaunch {
        let Self { application, master, token, conf, memory_mib, scratch_dir, authorities, user, .. } =
            self.clone();
        ProgramLaunch { application, master, token, conf, memory_mib, scratch_dir, authorities, user }
    }
}

/// For `firesteel-engine python`, the driver of a PySpark script. The script's files are in the scratch directory.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PythonLaunch {
    pub application: ProgramLaunch,
    pub program: crate::Program,
    /// The script's file on this machine.
    pub script: PathBuf,
    /// What the submission has decided, under Spark's names: scripts ask for it.
    pub submitted: BTreeMap<String, String>,
    /// There is no script to start: the Python that has started `submit pyspark-shell` is the client.
    #[serde(default)]
    pub is_gateway: bool,
    /// In cluster mode.
    pub worker: Option<OnWorker>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct OnWorker {
    /// For a script that names no Python.
    pub python: Option<PathBuf>,
    /// Who has submitted it.
    pub user: String,
    pub cores: u32,
}

impl PythonLaunch {
    pub fn new(
        application: ProgramLaunch,
        spec: &crate::ApplicationSpec,
        program: &crate::Program,
        script: PathBuf,
    ) -> Self {
        let size =
            |mib: u64| if mib.is_multiple_of(1024) { format!("{}g", mib / 1024) } else { format!("{mib}m") };
        let submitted = [
            ("spark.app.name", spec.name.clone()),
            ("spark.driver.memory", size(spec.driver.memory_mib)),
            ("spark.executor.memory", size(spec.executor.memory_mib)),
            ("spark.executor.cores", spec.executor.cores.to_string()),
            ("spark.executor.instances", spec.executor_target().to_string()),
            ("spark.submit.deployMode", format!("{:?}", spec.deploy_mode).to_lowercase()),
        ];
        let submitted = submitted.into_iter().map(|(key, value)| (key.to_owned(), value)).collect();
        Self { application, program: program.clone(), script, submitted, is_gateway: false, worker: None }
    }
}

/// Where a gateway listens.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct GatewayPort {
    pub host: String,
    /// 0 takes any free one.
    pub port: u16,
    /// The PEM files of its certificate and its key.
    pub tls: Option<(PathBuf, PathBuf)>,
    /// Those of `--trust-accounts`. `None` where the masters ask each caller for a token.
    pub trusted_accounts: Option<String>,
    /// Gets its address once the port answers.
    pub ready_file: Option<PathBuf>,
}

/// For `firesteel-engine thrift-server`, which `submit thrift-server` becomes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ThriftLaunch {
    pub port: GatewayPort,
    /// `None` for the binary transport.
    pub http_path: Option<String>,
    /// `HOST:PORT` of Spark Connect, for each master.
    pub masters: Vec<String>,
    pub authorities: Option<Authorities>,
    /// What each user's application begins with.
    pub conf: BTreeMap<String, String>,
}

/// The variables that tell a program who it is.
#[derive(Debug, Clone, Copy)]
pub struct ProgramEnvironment {
    pub application: &'static str,
    pub master: &'static str,
    /// Number of the inherited descriptor that holds a [`ProgramLaunch`] as JSON. To be read once, to its end.
    pub launch_fd: &'static str,
}

pub const PROGRAM_ENVIRONMENT: ProgramEnvironment = ProgramEnvironment {
    application: "FIRESTEEL_APPLICATION_ID",
    master: "FIRESTEEL_MASTER",
    launch_fd: "FIRESTEEL_LAUNCH_FD",
};

impl ProgramLaunch {
    /// The variables and their values for this launch.
    pub fn environment(&self, launch_fd: i32) -> [(&'static str, String); 3] {
        let names = PROGRAM_ENVIRONMENT;
        [
            (names.application, self.application.to_string()),
            (names.master, self.master.clone()),
            (names.launch_fd, launch_fd.to_string()),
        ]
    }
}

/// For an executor, started by a worker.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ExecutorLaunch {
    pub executor: ExecutorId,
    pub token: Secret,
    /// The address to bind and to announce.
    pub host: String,
    /// Where to listen; any free port without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ports: Option<PortRange>,
    pub cores: u32,
    pub memory_mib: u64,
    pub conf: BTreeMap<String, String>,
    /// A private directory that is removed when the process has ended.
    pub scratch_dir: PathBuf,
    pub shuffle: ShuffleLaunch,
    /// The worker's Python, and the version of its PySpark, which may be empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub python: Option<(PathBuf, String)>,
    /// `None` in local mode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<ApplicationUser>,
    /// Where the cluster has security: everything of the application speaks TLS then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authorities: Option<Authorities>,
}

/// Where an executor leaves its map outputs.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ShuffleLaunch {
    /// The worker that serves them; on its machine they are read from `dir`.
    pub worker: WorkerId,
    /// The application's own directory on this worker; it stays when the executor ends, until the application does.
    pub dir: PathBuf,
    /// How much the application may keep there.
    pub quota_bytes: u64,
    /// How much of the disk must stay free.
    pub free_floor_bytes: u64,
}
