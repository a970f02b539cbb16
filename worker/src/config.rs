//! Flags and environment, parsed into types before anything is opened.

use crate::equipment::{parse_label, parse_resource};
use crate::lease::OnLeaseEnd;
use crate::log_files;
use crate::probe::Wishes;
use crate::sandbox::axis::Mode;
use crate::sandbox::files::place_of;
use crate::sandbox::users::UserRange;
use crate::usage;
use clap::builder::styling::{AnsiColor, Styles};
use clap::parser::ValueSource;
use clap::{CommandFactory, Parser};
use firesteel_common::{MasterUrl, MemorySize, PortRange, Resources, is_host, properties};
use firesteel_proto::channel;
use firesteel_security::made_with;
use firesteel_telemetry::log::Format;
use firesteel_telemetry::traces::Endpoint;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

pub const DEFAULT_WEBUI_PORT: u16 = 8081;
const ENGINE: &str = "firesteel-engine";
const SUPERVISOR: &str = "firesteel-supervisor";
/// Lines with other names in a properties file are for other programs.
const PROPERTY_PREFIX: &str = "firesteel.worker.";
/// Unlike other flags, this one does not replace what its variable and its property name: they would be seen.
const HIDE: &str = "hide";
const HIDE_VARIABLE: &str = "FIRESTEEL_WORKER_HIDE";
const PROPERTIES: [&str; 30] = [
    "host",
    "port",
    "executor-ports",
    "security-dir",
    "trust-accounts",
    "webui-port",
    "cores",
    "memory",
    "label",
    "resource",
    "work-dir",
    "shuffle-quota",
    "shuffle-free-floor",
    "engine",
    "on-lease-end",
    "sandbox",
    "insecure-jobs",
    "warehouse-keys",
    "data-dir",
    HIDE,
    "pass-env",
    "run-as",
    "refuse-port",
    "adopt-within",
    "drain-within",
    "log-max-size",
    "log-max-files",
    "log-level",
    "log-format",
    "otlp-endpoint",
];
const STYLES: Styles = Styles::styled()
    .header(AnsiColor::Green.on_default().bold())
    .usage(AnsiColor::Green.on_default().bold())
    .literal(AnsiColor::Cyan.on_default().bold());

/// The worker daemon of a Firesteel cluster: offers this machine's cores and memory to the masters and runs the
/// drivers and executors that they place here.
///
/// Precedence: flags, then --properties-file, then the environment, then the defaults.
#[derive(Debug, Parser)]
#[command(name = "firesteel-worker", version, styles = STYLES, max_term_width = 100, args_override_self = true)]
#[command(after_help = "Example:\n  firesteel-worker firesteel://127.0.0.1:7077 --cores 4 --memory 8g\n\n\
    SIGHUP restarts it without stopping what it runs, also with a new version of its program.\n\n\
    Exit codes: 0 stopped by a signal, 1 failed, 2 usage, 3 the URL leads to no master.")]
pub struct Args {
    /// The masters: firesteel://HOST:PORT[,HOST:PORT…]
    #[arg(value_name = "MASTER_URL", env = "FIRESTEEL_MASTER")]
    pub master: MasterUrl,

    /// Address to listen on, and for others to reach this worker at [default: 127.0.0.1, if the masters are on this machine, too]
    #[arg(long, env = "FIRESTEEL_WORKER_HOST")]
    pub host: Option<String>,

    /// Port of the worker's own service; 0 takes any free one
    #[arg(long, env = "FIRESTEEL_WORKER_PORT", default_value_t = 0, value_parser = parse_port)]
    pub port: u16,

    /// Ports on which executors listen, for firewalls; at least as many as there are cores [default: any free ones]
    #[arg(long, env = "FIRESTEEL_WORKER_EXECUTOR_PORTS", value_name = "FIRST-LAST")]
    pub executor_ports: Option<PortRange>,

    /// The Python that runs PySpark scripts [default: python3 beside this program, else on the path]
    #[arg(long, env = "FIRESTEEL_WORKER_PYTHON", value_name = "PATH")]
    pub python: Option<PathBuf>,

    /// A Spark for applications with firesteel.engine=spark; may be repeated [default: that of a full PySpark in --python]
    #[arg(long, env = "FIRESTEEL_WORKER_SPARK_HOME", value_name = "DIR", value_delimiter = ':', value_parser = parse_spark_home)]
    pub spark_home: Vec<String>,

    /// Port of the worker's web page; 0 takes any free one [default: 8081, or any free one if that is taken]
    #[arg(long, env = "FIRESTEEL_WORKER_WEBUI_PORT", value_name = "PORT")]
    pub webui_port: Option<u16>,

    /// Cores to offer [default: all]
    #[arg(short, long, env = "FIRESTEEL_WORKER_CORES", value_parser = clap::value_parser!(u32).range(1..=65_536))]
    pub cores: Option<u32>,

    /// Memory to offer, like 512m or 8g [default: what the machine has, less 1 GiB]
    #[arg(short, long, env = "FIRESTEEL_WORKER_MEMORY", value_name = "SIZE")]
    pub memory: Option<MemorySize>,

    /// Labels that applications can ask for, like zone=a,ssd
    #[arg(long, env = "FIRESTEEL_WORKER_LABEL", value_name = "NAME[=VALUE],…", value_delimiter = ',', value_parser = parse_label)]
    pub label: Vec<(String, String)>,

    /// Custom resources to offer, each with a script that prints {"name": "gpu", "addresses": ["0", "1"]}
    #[arg(long, env = "FIRESTEEL_WORKER_RESOURCE", value_name = "NAME=SCRIPT,…", value_delimiter = ',', value_parser = parse_resource)]
    pub resource: Vec<(String, PathBuf)>,

    /// Directory for scratch files, map outputs (shuffle files) and logs; one worker per directory
    #[arg(short = 'd', long, env = "FIRESTEEL_WORKER_DIR", value_name = "DIR", default_value = "./work")]
    pub work_dir: PathBuf,

    /// How much disk the map outputs of one application may take here, like 500g; a task that needs more fails with that
    /// reason [default: 80 % of the disk that --work-dir is on]
    #[arg(long, env = "FIRESTEEL_WORKER_SHUFFLE_QUOTA", value_name = "SIZE")]
    pub shuffle_quota: Option<MemorySize>,

    /// How much of that disk must stay free: map outputs are not written beyond it, so that logs, scratch files and whatever
    /// else is on the disk go on working [default: 1g, or 5 % of the disk if that is less]
    #[arg(long, env = "FIRESTEEL_WORKER_SHUFFLE_FREE_FLOOR", value_name = "SIZE")]
    pub shuffle_free_floor: Option<MemorySize>,

    /// The program that drivers and executors run [default: firesteel-engine beside this program]
    #[arg(long, env = "FIRESTEEL_ENGINE", value_name = "PATH")]
    pub engine: Option<PathBuf>,

    /// What to do when no master has been reached for so long that the masters may start elsewhere what runs here
    #[arg(long, env = "FIRESTEEL_WORKER_ON_LEASE_END", value_name = "POLICY", value_enum, default_value_t)]
    pub on_lease_end: OnLeaseEnd,

    /// How to isolate what runs here: auto (the best that this machine has), require[=AXIS,…] (do not start without all axes, or
    /// these, at their best), none. Axes: identity, files, kill-all, memory, cpu, pids, network, syscalls, disk
    #[arg(long, env = "FIRESTEEL_WORKER_SANDBOX", value_name = "MODE", default_value = "auto")]
    pub sandbox: Mode,

    /// With --security-dir: let users' code reach what this user may, the warehouse's files too, as on a kernel without Landlock
    #[arg(long, env = "FIRESTEEL_WORKER_INSECURE_JOBS", value_name = "BOOL", num_args = 0..=1, require_equals = true,
          default_value = "false", default_missing_value = "true", hide_default_value = true, action = clap::ArgAction::Set,
          value_parser = clap::builder::BoolishValueParser::new(), hide_possible_values = true)]
    pub insecure_jobs: bool,

    /// With --security-dir and a warehouse in an object store: a file of settings that open it, like fs.s3a.access.key. Only the engine
    /// gets them, and uses them only for tables that the user's grants allow
    #[arg(long, env = "FIRESTEEL_WORKER_WAREHOUSE_KEYS", value_name = "FILE")]
    pub warehouse_keys: Option<PathBuf>,

    /// Directories of tables: applications read and write these and nothing else but their own files and what programs need of the
    /// system [default: with --security-dir none but the warehouse; without it anywhere outside of system directories, as far as this
    /// user may]
    #[arg(long, env = "FIRESTEEL_WORKER_DATA_DIR", value_name = "DIR[,DIR…]", value_delimiter = ',')]
    pub data_dir: Vec<PathBuf>,

    /// Directories that applications must never see, beside those that every worker hides (keys of this user, /etc/firesteel, a
    /// master's state at its usual places): another master's --data-dir, other workers' --work-dir, or what holds them; this
    /// worker's own may lie in there. Flags, variable and properties file add up
    #[arg(long, env = HIDE_VARIABLE, value_name = "DIR[,DIR…]", value_delimiter = ',')]
    pub hide: Vec<PathBuf>,

    /// Variables of this worker that every application gets, such as a pod's cloud identity: AWS_ROLE_ARN,AWS_WEB_IDENTITY_TOKEN_FILE
    #[arg(long, env = "FIRESTEEL_WORKER_PASS_ENV", value_name = "NAME[,NAME…]", value_delimiter = ',', value_parser = crate::environment::parse_name)]
    pub pass_env: Vec<String>,

    /// User ids of which each application gets one of its own, like 700000-700999 (a worker that runs as root only); the tables'
    /// files have to be readable for them. What they write to a --data-dir everybody may read, and a later application that gets the
    /// same id may change
    #[arg(long, env = "FIRESTEEL_WORKER_RUN_AS", value_name = "FIRST-LAST")]
    pub run_as: Option<UserRange>,

    /// TCP ports that applications must not connect to, on whatever machine, as 7078 of the masters among themselves; each launch then
    /// takes a tenth of a second longer (needs a kernel with Landlock 4) [default: none]
    #[arg(long, env = "FIRESTEEL_WORKER_REFUSE_PORT", value_name = "PORT[,PORT…]", value_delimiter = ',')]
    pub refuse_port: Vec<u16>,
    /// How long drivers and executors go on when this worker has died, like 60s or 5m: one that is started again within that time
    /// on the same --work-dir takes them over; 0 ends them with the worker
    #[arg(long, env = "FIRESTEEL_WORKER_ADOPT_WITHIN", value_name = "TIME", default_value = "60s", value_parser = parse_seconds)]
    pub adopt_within: Duration,

    /// At SIGTERM, drain for at most so long before stopping what still runs, like 5m; a second signal ends the wait
    #[arg(long, env = "FIRESTEEL_WORKER_DRAIN_WITHIN", value_name = "TIME", default_value = "0", value_parser = parse_seconds)]
    pub drain_within: Duration,

    /// Serve one application in a container of its own, as on Kubernetes and YARN: its processes get this worker's whole environment,
    /// their logs are copied to its output, and it ends when the master has been away for 30 s
    #[arg(long)]
    pub dedicated: bool,

    /// How large a file of a process's log may become before the next is begun, like 16m
    #[arg(long, env = "FIRESTEEL_WORKER_LOG_MAX_SIZE", value_name = "SIZE", default_value = "16m")]
    pub log_max_size: MemorySize,

    /// How many such files are kept of each of its two streams; a driver's standard output is its result and kept whole
    #[arg(long, env = "FIRESTEEL_WORKER_LOG_MAX_FILES", value_name = "N", default_value_t = 5,
          value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub log_max_files: u32,

    /// A file of `firesteel.worker.NAME value` lines, NAME being the name of a flag
    #[arg(long, env = "FIRESTEEL_WORKER_PROPERTIES_FILE", value_name = "FILE")]
    pub properties_file: Option<PathBuf>,

    /// Write {"worker_id","host","port","ui","pid"} to this file once registered
    #[arg(long, env = "FIRESTEEL_WORKER_READY_FILE", value_name = "PATH")]
    pub ready_file: Option<PathBuf>,

    /// What to log to standard error: error, warn, info, debug, trace, or a filter like info,firesteel_worker=debug
    #[arg(long, env = "FIRESTEEL_LOG_LEVEL", value_name = "LEVEL", default_value = "info")]
    pub log_level: String,

    /// The form of the log on standard error: text or json
    #[arg(long, env = "FIRESTEEL_LOG_FORMAT", value_name = "FORMAT", default_value_t)]
    pub log_format: Format,

    /// Send traces of what is launched here to this collector, by OTLP over gRPC [default: none]
    #[arg(long, env = "FIRESTEEL_OTLP_ENDPOINT", value_name = "http://HOST:PORT")]
    pub otlp_endpoint: Option<Endpoint>,

    /// The directory with this worker's certificates, as `firesteel-master init-security` makes it (DIR/worker): TLS and
    /// authentication on every port, and nothing but TLS to masters
    #[arg(long, env = "FIRESTEEL_SECURITY_DIR", value_name = "DIR")]
    pub security_dir: Option<PathBuf>,

    /// Without --security-dir: allow --host to be an address that other machines can reach, although nothing authenticates them
    #[arg(long, env = "FIRESTEEL_INSECURE_BIND", value_parser = clap::builder::FalseyValueParser::new())]
    pub insecure_bind: bool,

    /// Without security: other accounts of this machine that may use the ports, with this account's rights. Names, ids,
    /// ranges of ids, or all
    #[arg(long, env = "FIRESTEEL_TRUST_ACCOUNTS", value_name = "ACCOUNT,…")]
    pub trust_accounts: Option<String>,
}

fn parse_port(text: &str) -> Result<u16, std::num::ParseIntError> {
    if firesteel_common::is_service_link(text) { Ok(0) } else { text.parse() }
}

fn parse_seconds(text: &str) -> Result<Duration, String> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let seconds = match &text[digits.len()..] {
        "" | "s" => Some(1),
        "m" | "min" => Some(60),
        "h" => Some(3600),
        _ => None,
    };
    let number: Option<u64> = digits.parse().ok();
    let total = number.zip(seconds).and_then(|(number, seconds)| number.checked_mul(seconds));
    // Longer than any restart takes.
    total
        .filter(|total| *total <= 24 * 3600)
        .map(Duration::from_secs)
        .ok_or_else(|| "expected seconds, or minutes like 5m, at most 24h".to_owned())
}

/// Why the command line, with its properties file, cannot be parsed.
#[derive(Debug, thiserror::Error)]
pub enum ArgsError {
    /// Clap's own message; also how `--help` and `--version` come out.
    #[error(transparent)]
    Usage(#[from] clap::Error),
    #[error("cannot read the properties file {}: {source}", path.display())]
    File { path: PathBuf, source: std::io::Error },
    #[error("{}:{line}: {reason}", path.display())]
    Line { path: PathBuf, line: usize, reason: String },
}

impl Args {
    /// Parses `argv` (with the program's name), the properties file that it names, and the environment.
    pub fn parse_with_properties(argv: Vec<OsString>) -> Result<Self, ArgsError> {
        let matches = Self::command().try_get_matches_from(&argv)?;
        let file = matches.get_one::<PathBuf>("properties_file");
        let properties = file.map(|path| read_properties(path)).transpose()?.unwrap_or_default();
        // As flags, but only where there is none: above the environment, below the command line.
        let is_flag =
            |name: &str| matches.value_source(&name.replace('-', "_")) == Some(ValueSource::CommandLine);
        let added = properties
            .into_iter()
            .filter(|(name, _)| name == HIDE || !is_flag(name))
            .map(|(name, value)| OsString::from(format!("--{name}={value}")));
        // Clap takes a variable only where there is no flag.
        let hidden = std::env::var_os(HIDE_VARIABLE).filter(|directories| !directories.is_empty());
        let hidden = hidden.map(|directories| {
            let mut flag = OsString::from(format!("--{HIDE}="));
            flag.push(directories);
            flag
        });
        let mut argv = argv.into_iter();
        let program = argv.next();
        Ok(Self::try_parse_from(program.into_iter().chain(added).chain(hidden).chain(argv))?)
    }
}

/// `firesteel.worker.*` of the file; settings of other programs may stand in it, too.
fn read_properties(path: &Path) -> Result<BTreeMap<String, String>, ArgsError> {
    let text = firesteel_common::text::decode_read(std::fs::read(path))
        .map_err(|source| ArgsError::File { path: path.to_owned(), source })?;
    let invalid = |line, reason| ArgsError::Line { path: path.to_owned(), line, reason };
    let mut found = BTreeMap::new();
    for property in properties(&text) {
        let (line, name, value) = property.map_err(|error| invalid(error.line, error.to_string()))?;
        if let Some(kind) =
            name.strip_prefix("spark.worker.resource.").and_then(|rest| rest.strip_suffix(".discoveryScript"))
        {
            let pair = format!("{kind}={value}");
            let all = found.remove("resource").map_or(pair.clone(), |others| format!("{others},{pair}"));
            found.insert("resource".to_owned(), all);
        }
        let Some(name) = name.strip_prefix(PROPERTY_PREFIX) else { continue };
        if !PROPERTIES.contains(&name) {
            let known = PROPERTIES.join(", ");
            return Err(invalid(line, format!("{PROPERTY_PREFIX}{name} is not known; known are {known}")));
        }
        found.insert(name.to_owned(), value);
    }
    Ok(found)
}

fn parse_spark_home(text: &str) -> Result<String, &'static str> {
    let home = std::fs::canonicalize(text).ok().filter(|home| home.join("bin/spark-submit").is_file());
    Ok(home.ok_or("this is no directory with Spark's bin/spark-submit")?.display().to_string())
}

/// What the daemon runs with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    pub masters: MasterUrl,
    pub host: String,
    pub port: u16,
    /// `None`: any free ones.
    pub executor_ports: Option<PortRange>,
    pub python: Option<PathBuf>,
    /// Absolute paths.
    pub spark_homes: Vec<String>,
    pub webui_port: WebuiPort,
    pub capacity: Resources,
    pub labels: BTreeMap<String, String>,
    /// By the kind of resource.
    pub discovery_scripts: BTreeMap<String, PathBuf>,
    pub work_dir: PathBuf,
    /// In bytes; `None`: by the size of the disk.
    pub shuffle_quota: Option<u64>,
    pub shuffle_free_floor: Option<u64>,
    pub engine: PathBuf,
    pub supervisor: PathBuf,
    pub on_lease_end: OnLeaseEnd,
    pub sandbox: Wishes,
    pub logs: log_files::Limits,
    /// How long what runs goes on without its worker.
    pub adopt_within: Duration,
    pub pass_env: Vec<String>,
    pub drain_within: Duration,
    pub is_dedicated: bool,
    pub ready_file: Option<PathBuf>,
    pub security_dir: Option<PathBuf>,
    /// Those of `--trust-accounts`. `None`: the ports ask for tokens, or are open to whoever reaches them.
    pub trusted_accounts: Option<String>,
    /// `None`: no traces.
    pub otlp_endpoint: Option<Endpoint>,
}

/// Which port the web page takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WebuiPort {
    /// Exactly this one (0: any).
    Given(u16),
    /// [`DEFAULT_WEBUI_PORT`], or any free one.
    Default,
}

/// Settings that do not go together or name what is not there.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    #[error("without --host only this machine could reach this worker, and the master is at {0}")]
    NoHost(String),
    #[error("--host {0} can be reached from other machines, and without security nothing authenticates them")]
    InsecureBind(String),
    #[error("--host {0} is no address that others could reach this worker at")]
    Unspecified(String),
    #[error("--host {0:?} is not a host name or address")]
    Host(String),
    #[error("there is no {} at {}", .program, .path.display())]
    NoProgram { program: &'static str, path: PathBuf },
    #[error("{} is not a path in UTF-8", .0.display())]
    NotUtf8(PathBuf),
    #[error("--data-dir {} is not a directory of tables", .0.display())]
    DataDir(PathBuf),
    #[error("--data-dir {} and {what} {} are within each other", .dir.display(), .other.display())]
    DataDirTaken { dir: PathBuf, what: &'static str, other: PathBuf },
    #[error("--hide {} cannot be hidden: {what} {} is needed there", .dir.display(), .other.display())]
    Hide { dir: PathBuf, what: &'static str, other: PathBuf },
    #[error(
        "--executor-ports {ports} are fewer than the {cores} cores, each of which may get an executor of its own"
    )]
    ExecutorPorts { ports: PortRange, cores: u32 },
    #[error("--sandbox none leaves {0} without effect")]
    NoSandbox(&'static str),
    #[error("{0}")]
    Keys(String),
    #[error("jobs here could read --warehouse-keys")]
    OpenKeys,
    #[error("--log-level {value:?} is not a log filter: {reason}")]
    LogLevel { value: String, reason: String },
}

impl ConfigError {
    pub fn hint(&self) -> &'static str {
        match self {
            Self::InsecureBind(_) => {
                "firesteel-master init-security DIR makes certificates, and --security-dir DIR/worker uses them; or leave --host at \
                 127.0.0.1, or accept with --insecure-bind that whoever reaches the port can read logs"
            }
            Self::NoHost(_) => {
                "--host takes the name or address by which other machines reach this one; --host 127.0.0.1 if there are no others"
            }
            Self::Unspecified(_) | Self::Host(_) => "name one address of this machine",
            Self::NoProgram { .. } => "build the workspace: cargo build --release",
            Self::NotUtf8(_) => "choose another path",
            Self::DataDir(_) => "name an existing directory, not /",
            Self::DataDirTaken { .. } => {
                "applications write to data directories, and must not write there: keep them apart, with another --data-dir or \
                 --work-dir"
            }
            Self::Hide { .. } => "name a directory that holds nothing which applications need",
            Self::ExecutorPorts { .. } => {
                "name at least as many ports, and a few more for executors that are just ending"
            }
            Self::NoSandbox(_) => "leave one of the two out",
            Self::Keys(_) => "it has lines like `fs.s3a.access.key KEY`, and the mode 600",
            Self::OpenKeys => "give --security-dir, and neither --insecure-jobs nor --sandbox none",
            Self::LogLevel { .. } => "use error, warn, info, debug or trace",
        }
    }
}

impl Config {
    /// `own_directory`: where this program is, and so its siblings.
    pub fn new(args: &Args, own_directory: &Path) -> Result<Self, ConfigError> {
        let host = host(args)?;
        let absolute = |path: PathBuf| {
            let path = std::path::absolute(&path).unwrap_or(path);
            if path.to_str().is_some() { Ok(path) } else { Err(ConfigError::NotUtf8(path)) }
        };
        let data_dirs = args.data_dir.iter().map(|path| data_dir(path)).collect::<Result<Vec<_>, _>>()?;
        if args.sandbox == Mode::None {
            let ignored = [
                ("--data-dir", !data_dirs.is_empty()),
                ("--run-as", args.run_as.is_some()),
                ("--refuse-port", !args.refuse_port.is_empty()),
            ];
            if let Some((flag, _)) = ignored.into_iter().find(|(_, given)| *given) {
                return Err(ConfigError::NoSandbox(flag));
            }
        }
        let work_dir = absolute(args.work_dir.clone())?;
        let engine = absolute(args.engine.clone().unwrap_or_else(|| own_directory.join(ENGINE)))?;
        keep_apart(&data_dirs, &work_dir, [own_directory, &place_of(&engine)])?;
        let hide = args.hide.iter().cloned().map(absolute).collect::<Result<Vec<_>, _>>()?;
        check_hidden(&hide, &data_dirs, [own_directory, &place_of(&engine)])?;
        let security_dir = args.security_dir.clone().map(absolute).transpose()?;
        let is_closed = security_dir.is_some() && args.sandbox != Mode::None && !args.insecure_jobs;
        let warehouse_keys = args.warehouse_keys.clone().map(absolute).transpose()?;
        if let Some(file) = &warehouse_keys {
            if !is_closed {
                return Err(ConfigError::OpenKeys);
            }
            crate::warehouse::read_keys(file).map_err(ConfigError::Keys)?;
        }
        let supervisor = own_directory.join(SUPERVISOR);
        if !supervisor.is_file() {
            return Err(ConfigError::NoProgram { program: SUPERVISOR, path: supervisor });
        }
        let default = if args.cores.is_some() && args.memory.is_some() {
            Resources::default()
        } else {
            usage::default_capacity()
        };
        let cores = args.cores.unwrap_or(default.cores);
        if let Some(ports) = args.executor_ports.filter(|ports| ports.count() < cores) {
            return Err(ConfigError::ExecutorPorts { ports, cores });
        }
        Ok(Self {
            masters: args.master.clone(),
            host,
            port: args.port,
            executor_ports: args.executor_ports,
            python: args.python.clone(),
            spark_homes: args.spark_home.clone(),
            webui_port: args.webui_port.map_or(WebuiPort::Default, WebuiPort::Given),
            capacity: Resources::new(cores, args.memory.map_or(default.memory_mib, MemorySize::mib)),
            labels: args.label.iter().cloned().collect(),
            discovery_scripts: args.resource.iter().cloned().collect(),
            work_dir,
            shuffle_quota: args.shuffle_quota.map(MemorySize::bytes),
            shuffle_free_floor: args.shuffle_free_floor.map(MemorySize::bytes),
            engine,
            supervisor,
            on_lease_end: args.on_lease_end,
            sandbox: Wishes {
                mode: args.sandbox.clone(),
                is_closed,
                data_dirs: Some(data_dirs).filter(|dirs| is_closed || !dirs.is_empty()),
                run_as: args.run_as,
                refused_ports: args.refuse_port.iter().copied().collect(),
                hidden: security_dir
                    .iter()
                    .flat_map(|dir| made_with(dir))
                    .chain(hide)
                    .chain(warehouse_keys.clone())
                    .collect(),
                warehouse_keys,
            },
            logs: log_files::Limits {
                file_bytes_max: args.log_max_size.bytes(),
                files_max: args.log_max_files,
            },
            adopt_within: args.adopt_within,
            pass_env: args.pass_env.clone(),
            drain_within: args.drain_within,
            is_dedicated: args.dedicated,
            ready_file: args.ready_file.clone().map(absolute).transpose()?,
            trusted_accounts: (!args.insecure_bind && security_dir.is_none())
                .then(|| args.trust_accounts.clone().unwrap_or_default()),
            security_dir,
            otlp_endpoint: args.otlp_endpoint.clone(),
        })
    }
}

/// The address at which others reach this worker. With one that only its own machine reaches, a worker would look healthy to a master
/// elsewhere, and executors and drivers on other machines would fail.
fn host(args: &Args) -> Result<String, ConfigError> {
    let Some(host) = &args.host else {
        let mut masters = args.master.addresses().iter().map(|(master, _)| master);
        return match masters.find(|master| !channel::leads_to_loopback(master)) {
            Some(master) => Err(ConfigError::NoHost(master.clone())),
            None => Ok("127.0.0.1".to_owned()),
        };
    };
    let host = host.trim_matches(['[', ']']).to_owned();
    if !is_host(&host) {
        return Err(ConfigError::Host(host));
    }
    if host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified()) {
        return Err(ConfigError::Unspecified(host));
    }
    if !channel::is_loopback(&host) && !args.insecure_bind && args.security_dir.is_none() {
        return Err(ConfigError::InsecureBind(host));
    }
    Ok(host)
}

/// Without links: what is allowed is a place, not a name.
fn data_dir(path: &Path) -> Result<PathBuf, ConfigError> {
    let real = path.canonicalize().ok().filter(|real| real.is_dir() && real != Path::new("/"));
    real.filter(|real| real.to_str().is_some()).ok_or_else(|| ConfigError::DataDir(path.to_owned()))
}

/// The work directory holds what no application may see, and would be hidden with all in it; and programs stay as they are.
fn keep_apart(data_dirs: &[PathBuf], work_dir: &Path, programs: [&Path; 2]) -> Result<(), ConfigError> {
    let work_dir = real(work_dir);
    for dir in data_dirs {
        let taken = |what, other: &Path| {
            Err(ConfigError::DataDirTaken { dir: dir.clone(), what, other: other.to_owned() })
        };
        if dir.starts_with(&work_dir) || work_dir.starts_with(dir) {
            return taken("--work-dir", &work_dir);
        }
        if let Some(programs) = programs.iter().find(|programs| real(programs) == *dir) {
            return taken("the directory of the worker's programs", programs);
        }
    }
    Ok(())
}

/// Refuses to hide a directory that holds tables or programs. The work directory may be hidden: the payload's own parts of it stay.
fn check_hidden(hide: &[PathBuf], data_dirs: &[PathBuf], programs: [&Path; 2]) -> Result<(), ConfigError> {
    for dir in hide {
        let place = real(dir);
        let needed =
            |what, other: &Path| Err(ConfigError::Hide { dir: dir.clone(), what, other: other.to_owned() });
        if let Some(data) = data_dirs.iter().find(|data| data.starts_with(&place)) {
            return needed("--data-dir", data);
        }
        if let Some(programs) = programs.iter().find(|programs| real(programs).starts_with(&place)) {
            return needed("the directory of the worker's programs", programs);
        }
    }
    Ok(())
}

/// Without links, as far as there is something.
pub(crate) fn real(path: &Path) -> PathBuf {
    let known = path.ancestors().find_map(|known| Some((known, known.canonicalize().ok()?)));
    known.map_or_else(
        || path.to_owned(),
        |(known, real)| {
            // What follows is not there yet.
            path.strip_prefix(known)
                .map_or(real.clone(), |rest| if rest.as_os_str().is_empty() { real } else { real.join(rest) })
        },
    )
}

#[cfg(test)]
mod tests;
