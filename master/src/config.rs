//! From flags, a properties file and the environment to a checked configuration; no port is bound before it stands.

use crate::tools::Tool;
use clap::Parser;
use firesteel_common::warehouse::is_location;
use firesteel_common::{
    DEFAULT_MASTER_PORT, InvalidProperty, MasterUrl, is_host, is_service_link, properties,
};
use firesteel_master_core::{Command, HistoryBounds, MAX_FINISHED_APPLICATIONS, NO_WAREHOUSE};
use firesteel_master_node::cluster::Timing;
use firesteel_master_node::formation::{DEFAULT_RAFT_PORT, Plan};
use firesteel_master_node::sessions;
use firesteel_master_node::warehouse::WarehouseFlags;
use firesteel_proto::channel;
use firesteel_telemetry::log::Format;
use firesteel_telemetry::traces::Endpoint;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

/// The port of the web page.
pub const DEFAULT_WEBUI_PORT: u16 = 8080;
const DEFAULT_REST_PORT: u16 = 6066;
/// More masters only make every write wait for more of them.
const MAX_FOUNDERS: u32 = 7;
const DAY_MS: u64 = 86_400_000;
const PREFIX: &str = "firesteel.master.";

/// A Firesteel master: queues applications, places their drivers and executors on workers, shows them on a web page.
///
/// Precedence: flags, then --properties-file, then the environment, then the defaults.
#[derive(Debug, Clone, Default, Parser)]
#[command(
    name = "firesteel-master",
    version,
    args_conflicts_with_subcommands = true,
    args_override_self = true
)]
pub struct Flags {
    /// The address to listen on [default: 127.0.0.1] [env: FIRESTEEL_MASTER_HOST]
    #[arg(long, value_name = "HOST")]
    pub host: Option<String>,
    /// The name by which workers and other masters reach this one [default: --host, or this machine's name for 0.0.0.0] [env: FIRESTEEL_MASTER_ADVERTISE_HOST]
    #[arg(long, value_name = "HOST")]
    pub advertise_host: Option<String>,
    /// The port for submit, workers and drivers; 0 = any free port [default: 7077] [env: FIRESTEEL_MASTER_PORT]
    #[arg(short, long, value_name = "PORT")]
    pub port: Option<String>,
    /// The port for other masters; 0 = any free port [default: 7078, or a free one where no other master is named] [env: FIRESTEEL_MASTER_RAFT_PORT]
    #[arg(long, value_name = "PORT")]
    pub raft_port: Option<String>,
    /// Other masters (their ports for masters): join their cluster, or with --bootstrap-expect found one with them.
    /// Only an empty data directory looks at it [env: FIRESTEEL_MASTER_JOIN]
    #[arg(long, value_name = "HOST[:PORT],…")]
    pub join: Option<String>,
    /// Found a cluster together with the masters of --join, as soon as so many (this one among them) are up: 3 survive the
    /// loss of one, 5 of two [env: FIRESTEEL_MASTER_BOOTSTRAP_EXPECT]
    #[arg(long, value_name = "N")]
    pub bootstrap_expect: Option<String>,
    /// Join as a member that receives everything and serves pages but never votes or leads
    #[arg(long, requires = "join", conflicts_with = "bootstrap_expect")]
    pub non_voter: bool,
    /// Disaster recovery, when more than half of the masters are lost for good: make this one, with what it knows, the only
    /// master of a new cluster. What only the lost ones knew is lost. Stop all other masters first and give them empty data
    /// directories before they join again
    #[arg(long, conflicts_with_all = ["join", "bootstrap_expect", "non_voter"])]
    pub force_new_cluster: bool,
    /// The port of the web page; 0 = any free port [default: 8080] [env: FIRESTEEL_MASTER_WEBUI_PORT]
    #[arg(long, value_name = "PORT")]
    pub webui_port: Option<String>,
    /// The port for notebooks (Spark Connect); 0 = any free port, none = no port [default: 15002, or a free one where that is taken or --port is 0] [env: FIRESTEEL_MASTER_CONNECT_PORT]
    #[arg(long, value_name = "PORT")]
    pub connect_port: Option<String>,
    /// The port of Spark's submission API, which the web page's port has, too; 0 = any free port, none = no port [default: 6066, or none where that is taken or --port is 0] [env: FIRESTEEL_MASTER_REST_PORT]
    #[arg(long, value_name = "PORT")]
    pub rest_port: Option<String>,
    /// Where the master keeps its state [default: ~/.local/state/firesteel/master] [env: FIRESTEEL_MASTER_DATA_DIR]
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<String>,
    /// The warehouse with the tables and views that all applications share: a directory that all machines see, or an object store's
    /// URL. The cluster remembers it; it changes when all masters that have this flag agree; none removes it [env: FIRESTEEL_MASTER_WAREHOUSE]
    #[arg(long, value_name = "DIR|URL")]
    pub warehouse: Option<String>,
    /// As --warehouse, but only for a cluster that has never been given one
    #[arg(long, value_name = "DIR|URL")]
    pub default_warehouse: Option<String>,
    /// A file of `firesteel.master.NAME value` lines, NAME being a flag's name
    #[arg(long, value_name = "FILE")]
    pub properties_file: Option<PathBuf>,
    /// Milliseconds of silence after which a worker is dead [default: 15000] [env: FIRESTEEL_MASTER_WORKER_TIMEOUT_MS]
    #[arg(long, value_name = "MS")]
    pub worker_timeout_ms: Option<String>,
    /// Milliseconds between the reports of a worker on which nothing changes; at most a third of the timeout [default: 1000] [env: FIRESTEEL_MASTER_HEARTBEAT_MS]
    #[arg(long, value_name = "MS")]
    pub heartbeat_ms: Option<String>,
    /// The queues of a cluster that has none yet, one in each line: etl weight=2 max-cores=40 [env: FIRESTEEL_MASTER_QUEUES_FILE]
    #[arg(long, value_name = "FILE")]
    pub queues_file: Option<String>,
    /// Milliseconds after which an application whose client-mode driver is gone fails [default: 120000] [env: FIRESTEEL_MASTER_DRIVER_TIMEOUT_MS]
    #[arg(long, value_name = "MS")]
    pub driver_timeout_ms: Option<String>,
    /// Ended applications that stay browsable; at most 1000 [default: 1000] [env: FIRESTEEL_MASTER_HISTORY_MAX_APPLICATIONS]
    #[arg(long, value_name = "N")]
    pub history_max_applications: Option<String>,
    /// Days after which ended applications are forgotten [default: 90] [env: FIRESTEEL_MASTER_HISTORY_MAX_DAYS]
    #[arg(long, value_name = "DAYS")]
    pub history_max_days: Option<String>,
    /// What the records of ended applications may take on each master's disk, in MiB [default: 1024] [env: FIRESTEEL_MASTER_HISTORY_MAX_MIB]
    #[arg(long, value_name = "MIB")]
    pub history_max_mib: Option<String>,
    /// Write an event log of each application into this directory (given by submit, on Kubernetes and YARN)
    #[arg(long, value_name = "DIR", hide = true)]
    pub event_log_dir: Option<PathBuf>,
    /// The number in the id of a new cluster's first application (given by submit, on Kubernetes and YARN)
    #[arg(long, value_name = "N", hide = true, conflicts_with = "join")]
    pub first_application_number: Option<u64>,
    /// The directory with this master's certificates and tokens, as `firesteel-master init-security` makes it (DIR/master): TLS and
    /// authentication on every port [env: FIRESTEEL_SECURITY_DIR]
    #[arg(long, value_name = "DIR")]
    pub security_dir: Option<String>,
    /// Without --security-dir: listen on an address that other machines can reach, although anybody there could then run
    /// programs here [env: FIRESTEEL_INSECURE_BIND]
    #[arg(long)]
    pub insecure_bind: bool,
    /// Without security: other accounts of this machine that may use the ports, with this account's rights. Names, ids,
    /// ranges of ids, or all [env: FIRESTEEL_TRUST_ACCOUNTS]
    #[arg(long, value_name = "ACCOUNT,…")]
    pub trust_accounts: Option<String>,
    /// Write a JSON file with the URLs and the process id once the ports answer
    #[arg(long, value_name = "FILE")]
    pub ready_file: Option<PathBuf>,
    /// error, warn, info, debug, trace, or a filter in the form of RUST_LOG [default: info] [env: FIRESTEEL_LOG_LEVEL, RUST_LOG]
    #[arg(long, value_name = "LEVEL")]
    pub log_level: Option<String>,
    /// The form of the log on standard error: text or json [default: text] [env: FIRESTEEL_LOG_FORMAT]
    #[arg(long, value_name = "FORMAT")]
    pub log_format: Option<String>,
    /// Send traces of what becomes of applications to this collector, by OTLP over gRPC [default: none] [env: FIRESTEEL_OTLP_ENDPOINT]
    #[arg(long, value_name = "http://HOST:PORT")]
    pub otlp_endpoint: Option<String>,
    #[command(subcommand)]
    pub tool: Option<Tool>,
}

/// The port on which Spark's clients look for its submission API.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RestPort {
    Closed,
    /// Nobody has asked for it, so another program on it does not keep the master from starting.
    IfFree(u16),
    /// 0 = any free port.
    Required(u16),
}

/// A configuration that makes sense.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    pub host: String,
    pub advertise_host: Option<String>,
    /// 0 = any free port.
    pub port: u16,
    /// 0 = any free port. `None`: the default one, and for a master that is alone any other if that is taken.
    pub raft_port: Option<u16>,
    /// How an empty data directory finds its cluster.
    pub plan: Plan,
    pub force_new_cluster: bool,
    /// 0 = any free port.
    pub webui_port: u16,
    /// For Spark Connect, in the order in which they are tried; 0 = any free port. Empty: it is not served.
    pub connect_ports: Vec<u16>,
    pub rest_port: RestPort,
    pub data_dir: PathBuf,
    pub warehouse_flags: WarehouseFlags,
    pub timing: Timing,
    /// What stays of ended applications, as long as this master leads.
    pub history: HistoryBounds,
    pub event_log_dir: Option<PathBuf>,
    pub first_application_number: Option<u64>,
    /// What makes the queues of `--queues-file`.
    pub queues: Vec<Command>,
    pub security_dir: Option<PathBuf>,
    /// Those of `--trust-accounts`. `None`: the ports ask for tokens, or are open to whoever reaches them.
    pub trusted_accounts: Option<String>,
    pub ready_file: Option<PathBuf>,
    pub log_level: String,
    pub log_format: Format,
    /// `None`: no traces.
    pub otlp_endpoint: Option<Endpoint>,
}

impl Config {
    /// For people, by the names of the flags. Nothing that is secret.
    pub fn shown(&self) -> Vec<(&'static str, String)> {
        let port = |port: u16| if port == 0 { "any free port".to_owned() } else { port.to_string() };
        vec![
            ("host", self.host.clone()),
            ("port", port(self.port)),
            ("raft-port", self.raft_port.map_or_else(|| DEFAULT_RAFT_PORT.to_string(), port)),
            ("webui-port", port(self.webui_port)),
            ("join", self.plan.join.join(",")),
            ("bootstrap-expect", self.plan.expect.to_string()),
            ("non-voter", self.plan.non_voter.to_string()),
            ("data-dir", self.data_dir.display().to_string()),
            ("warehouse", self.warehouse_flags.warehouse.clone().unwrap_or_default()),
            ("worker-timeout-ms", self.timing.worker_timeout.as_millis().to_string()),
            ("heartbeat-ms", self.timing.heartbeat.as_millis().to_string()),
            ("driver-timeout-ms", self.timing.driver_timeout.as_millis().to_string()),
            ("history-max-applications", self.history.applications.to_string()),
            ("history-max-days", (self.history.age_ms / DAY_MS).to_string()),
            ("history-max-mib", (self.history.bytes >> 20).to_string()),
            ("log-level", self.log_level.clone()),
            ("log-format", self.log_format.to_string()),
            ("otlp-endpoint", self.otlp_endpoint.as_ref().map_or(String::new(), Endpoint::to_string)),
        ]
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("{origin}: {value:?} is not {expected}")]
    Invalid { origin: String, value: String, expected: &'static str },
    #[error("cannot read the properties file {}: {source}", path.display())]
    File { path: PathBuf, source: std::io::Error },
    #[error("{}:{}: {error}", path.display(), error.line)]
    Line { path: PathBuf, error: InvalidProperty },
    /// Without the value, which may hold a key.
    #[error(
        "{origin}: expected a directory, an object store's URL (s3://, gs://, abfss://) without a login or a query, or none\n\
         hint: every user sees this URL; applications bring their own keys, as firesteel.store.* settings"
    )]
    Warehouse { origin: String },
    #[error("--queues-file {0}")]
    Queues(String),
    #[error("{}: {PREFIX}{name} is not known; known are {}", path.display(), PROPERTIES.join(", "))]
    UnknownProperty { path: PathBuf, name: String },
    #[error(
        "refused to listen on {host}: other machines can reach it, and without security anybody there could run programs \
         on the workers\nhint: firesteel-master init-security DIR makes certificates and tokens, and --security-dir \
         DIR/master uses them; or use --host 127.0.0.1, or --insecure-bind on a network that you trust"
    )]
    OpenToTheNetwork { host: String },
    #[error(
        "only this machine could reach this master at {host}, and there is another master at {other}\nhint: --host \
         takes the name or address by which other machines reach this one"
    )]
    NoHost { host: String, other: String },
    #[error("--bootstrap-expect {expect} needs --join with the {} other masters (this one may be named, too), {given} are given", expect - 1)]
    Founders { expect: u32, given: usize },
    #[error("there is no home directory for the master's state\nhint: give --data-dir")]
    NoHome,
}

const PROPERTIES: &[&str] = &[
    "host",
    "port",
    "advertise-host",
    "security-dir",
    "trust-accounts",
    "raft-port",
    "join",
    "bootstrap-expect",
    "webui-port",
    "connect-port",
    "rest-port",
    "data-dir",
    "warehouse",
    "default-warehouse",
    "worker-timeout-ms",
    "driver-timeout-ms",
    "heartbeat-ms",
    "queues-file",
    "history-max-applications",
    "history-max-days",
    "history-max-mib",
    "log-level",
    "log-format",
    "otlp-endpoint",
];

/// A setting and where it comes from.
struct Setting {
    value: String,
    origin: String,
}

impl Setting {
    pub fn parse<T: FromStr>(self, expected: &'static str) -> Result<T, ConfigError> {
        self.value.parse().map_err(|_| ConfigError::Invalid {
            origin: self.origin,
            value: self.value,
            expected,
        })
    }
}

/// Resolves the flags; `environment` looks up a variable.
///
/// # Errors
/// Values that make no sense (with their origin), an unreadable properties file, an address open to the network.
pub fn resolve(flags: Flags, environment: impl Fn(&str) -> Option<String>) -> Result<Config, ConfigError> {
    let properties = match &flags.properties_file {
        Some(path) => read_properties(path)?,
        None => BTreeMap::new(),
    };
    let pick = |name: &str, flag: Option<String>, variables: &[&str]| -> Option<Setting> {
        if let Some(value) = flag {
            return Some(Setting { value, origin: format!("--{name}") });
        }
        if let Some(value) = properties.get(name) {
            return Some(Setting { value: value.clone(), origin: format!("{PREFIX}{name}") });
        }
        variables.iter().find_map(|variable| {
            let value = environment(variable).filter(|value| !value.is_empty() && !is_service_link(value))?;
            Some(Setting { value, origin: (*variable).to_owned() })
        })
    };
    let port = |name: &str, flag: Option<String>, variable: &str, default: u16| match pick(
        name,
        flag,
        &[variable],
    ) {
        Some(setting) => setting.parse("a port (0 to 65535)"),
        None => Ok(default),
    };
    let millis = |name: &str, flag: Option<String>, variable: &str, default: Duration| {
        let Some(setting) = pick(name, flag, &[variable]) else { return Ok(default) };
        let expected = "a number of milliseconds, 100 to 3600000";
        let (value, origin) = (setting.value.clone(), setting.origin.clone());
        match setting.parse::<u64>(expected)? {
            ms @ 100..=3_600_000 => Ok(Duration::from_millis(ms)),
            _ => Err(ConfigError::Invalid { origin, value, expected }),
        }
    };

    let host = match pick("host", flags.host, &["FIRESTEEL_MASTER_HOST"]) {
        None => "127.0.0.1".to_owned(),
        Some(s) if s.value.is_empty() || s.value.contains(['/', '@', ' ', ',']) => {
            return Err(ConfigError::Invalid {
                origin: s.origin,
                value: s.value,
                expected: "a host name or address",
            });
        }
        Some(s) => s.value.trim_matches(['[', ']']).to_owned(),
    };
    let advertise_host =
        match pick("advertise-host", flags.advertise_host, &["FIRESTEEL_MASTER_ADVERTISE_HOST"]) {
            Some(Setting { value, origin }) if !is_host(&value) => {
                return Err(ConfigError::Invalid { origin, value, expected: "a host name or address" });
            }
            setting => setting.map(|setting| setting.value),
        };
    let security_dir = pick("security-dir", flags.security_dir, &["FIRESTEEL_SECURITY_DIR"]);
    let security_dir = security_dir.map(|setting| PathBuf::from(setting.value));
    let insecure_bind = flags.insecure_bind || environment("FIRESTEEL_INSECURE_BIND").is_some_and(says_yes);
    if !channel::is_loopback(&host) && !insecure_bind && security_dir.is_none() {
        return Err(ConfigError::OpenToTheNetwork { host });
    }
    let trusted_accounts = pick("trust-accounts", flags.trust_accounts, &["FIRESTEEL_TRUST_ACCOUNTS"]);
    let trusted_accounts = (!insecure_bind && security_dir.is_none())
        .then(|| trusted_accounts.map(|setting| setting.value).unwrap_or_default());
    let defaults = Timing::default();
    let worker_timeout = millis(
        "worker-timeout-ms",
        flags.worker_timeout_ms,
        "FIRESTEEL_MASTER_WORKER_TIMEOUT_MS",
        defaults.worker_timeout,
    )?;
    let timing = Timing {
        // Some beats may be late before their absence means anything.
        heartbeat: millis(
            "heartbeat-ms",
            flags.heartbeat_ms,
            "FIRESTEEL_MASTER_HEARTBEAT_MS",
            defaults.heartbeat.min(worker_timeout / 5),
        )?
        .min(worker_timeout / 3),
        worker_timeout,
        driver_timeout: millis(
            "driver-timeout-ms",
            flags.driver_timeout_ms,
            "FIRESTEEL_MASTER_DRIVER_TIMEOUT_MS",
            defaults.driver_timeout,
        )?,
        ..defaults
    };
    let data_dir = match pick("data-dir", flags.data_dir, &["FIRESTEEL_MASTER_DATA_DIR"]) {
        Some(setting) => PathBuf::from(setting.value),
        None => default_data_dir(&environment).ok_or(ConfigError::NoHome)?,
    };
    let log_level = match pick("log-level", flags.log_level, &["FIRESTEEL_LOG_LEVEL", "RUST_LOG"]) {
        None => "info".to_owned(),
        Some(s) if s.value.parse::<tracing_subscriber::EnvFilter>().is_err() => {
            let expected = "a log level: error, warn, info, debug or trace";
            return Err(ConfigError::Invalid { origin: s.origin, value: s.value, expected });
        }
        Some(s) => s.value,
    };
    let log_format = match pick("log-format", flags.log_format, &["FIRESTEEL_LOG_FORMAT"]) {
        None => Format::Text,
        Some(setting) => setting.parse("a log format: text or json")?,
    };
    let otlp_endpoint = match pick("otlp-endpoint", flags.otlp_endpoint, &["FIRESTEEL_OTLP_ENDPOINT"]) {
        None => None,
        Some(setting) => {
            Some(setting.parse("a collector's http://HOST:PORT (OTLP over gRPC, usually port 4317)")?)
        }
    };
    let join = match pick("join", flags.join, &["FIRESTEEL_MASTER_JOIN"]) {
        None => Vec::new(),
        Some(setting) => {
            let addresses: Option<Vec<String>> =
                setting.value.split(',').map(|a| raft_address(a.trim())).collect();
            addresses.ok_or(ConfigError::Invalid {
                origin: setting.origin,
                value: setting.value,
                expected: "a list of HOST or HOST:PORT, separated by commas",
            })?
        }
    };
    let expect =
        match pick("bootstrap-expect", flags.bootstrap_expect, &["FIRESTEEL_MASTER_BOOTSTRAP_EXPECT"]) {
            None => 0,
            Some(setting) => {
                let (origin, value) = (setting.origin.clone(), setting.value.clone());
                let expected = "a number of masters, 1 to 7";
                match setting.parse::<u32>(expected)? {
                    // Alone, as without the flag.
                    1 => 0,
                    n if n > 1 && n <= MAX_FOUNDERS => n,
                    _ => return Err(ConfigError::Invalid { origin, value, expected }),
                }
            }
        };
    // Others than exactly the founders in the list could make two clusters of one.
    if expect > 0 && !(expect as usize - 1..=expect as usize).contains(&join.len()) {
        return Err(ConfigError::Founders { expect, given: join.len() });
    }
    check_reach(&host, join.iter().map(String::as_str))?;
    let number = |name: &str, flag: Option<String>, variable: &str, expected, default: u64, maximum: u64| {
        let Some(setting) = pick(name, flag, &[variable]) else { return Ok(default) };
        let (value, origin) = (setting.value.clone(), setting.origin.clone());
        match setting.parse::<u64>(expected)? {
            n if n <= maximum => Ok(n),
            _ => Err(ConfigError::Invalid { origin, value, expected }),
        }
    };
    let history = HistoryBounds {
        applications: number(
            "history-max-applications",
            flags.history_max_applications,
            "FIRESTEEL_MASTER_HISTORY_MAX_APPLICATIONS",
            "a number of applications, 0 to 1000",
            MAX_FINISHED_APPLICATIONS as u64,
            MAX_FINISHED_APPLICATIONS as u64,
        )? as usize,
        age_ms: number(
            "history-max-days",
            flags.history_max_days,
            "FIRESTEEL_MASTER_HISTORY_MAX_DAYS",
            "a number of days, 0 to 36500",
            90,
            36_500,
        )? * DAY_MS,
        bytes: number(
            "history-max-mib",
            flags.history_max_mib,
            "FIRESTEEL_MASTER_HISTORY_MAX_MIB",
            "a number of MiB, 0 to 1048576",
            1024,
            1 << 20,
        )? << 20,
    };
    let raft_port = match pick("raft-port", flags.raft_port, &["FIRESTEEL_MASTER_RAFT_PORT"]) {
        Some(setting) => Some(setting.parse("a port (0 to 65535)")?),
        None => None,
    };
    let client_port = port("port", flags.port, "FIRESTEEL_MASTER_PORT", DEFAULT_MASTER_PORT)?;
    let connect_ports = match pick("connect-port", flags.connect_port, &["FIRESTEEL_MASTER_CONNECT_PORT"]) {
        Some(setting) if setting.value == "none" => Vec::new(),
        Some(setting) => vec![setting.parse("a port (0 to 65535), or none")?],
        None if client_port == 0 => vec![0],
        // Nobody has asked for it, so another program on it does not keep the master from starting.
        None => vec![sessions::DEFAULT_PORT, 0],
    };
    let rest_port = match pick("rest-port", flags.rest_port, &["FIRESTEEL_MASTER_REST_PORT"]) {
        Some(setting) if setting.value == "none" => RestPort::Closed,
        Some(setting) => RestPort::Required(setting.parse("a port (0 to 65535), or none")?),
        None if client_port == 0 => RestPort::Closed,
        None => RestPort::IfFree(DEFAULT_REST_PORT),
    };
    let warehouse_flags = WarehouseFlags {
        warehouse: pick("warehouse", flags.warehouse, &["FIRESTEEL_MASTER_WAREHOUSE"])
            .map(warehouse)
            .transpose()?,
        default: pick("default-warehouse", flags.default_warehouse, &[]).map(warehouse).transpose()?,
    };
    let queues = pick("queues-file", flags.queues_file, &["FIRESTEEL_MASTER_QUEUES_FILE"]);
    Ok(Config {
        queues: queues.map(|file| read_queues(&file.value)).transpose()?.unwrap_or_default(),
        event_log_dir: flags.event_log_dir,
        first_application_number: flags.first_application_number,
        raft_port,
        plan: Plan { join, expect, non_voter: flags.non_voter },
        force_new_cluster: flags.force_new_cluster,
        port: client_port,
        connect_ports,
        rest_port,
        webui_port: port("webui-port", flags.webui_port, "FIRESTEEL_MASTER_WEBUI_PORT", DEFAULT_WEBUI_PORT)?,
        host,
        advertise_host,
        data_dir,
        warehouse_flags,
        timing,
        history,
        security_dir,
        trusted_accounts,
        ready_file: flags.ready_file,
        log_level,
        log_format,
        otlp_endpoint,
    })
}

/// A relative directory starts from the master's working directory. Spellings are unified, because masters compare theirs.
fn warehouse(Setting { value, origin }: Setting) -> Result<String, ConfigError> {
    let location = match value.as_str() {
        NO_WAREHOUSE => return Ok(value),
        url if url.contains("://") => Some(url.trim_end_matches('/').to_owned()),
        // `s3:/bucket` is a mistake, and no directory.
        text if text.split('/').next().is_some_and(|first| first.ends_with(':')) => None,
        path => std::path::absolute(path)
            .ok()
            .and_then(|path| path.components().collect::<PathBuf>().into_os_string().into_string().ok()),
    };
    location.filter(|location| is_location(location)).ok_or(ConfigError::Warehouse { origin })
}

/// Refuses a host that only this machine reaches if any of the `others` (`HOST:PORT`) is on another one: it would tell them to look
/// for it on their own machines.
pub fn check_reach<'a>(host: &str, others: impl IntoIterator<Item = &'a str>) -> Result<(), ConfigError> {
    let is_elsewhere = |address: &&str| {
        let name = address.rsplit_once(':').map_or(*address, |(name, _)| name);
        !channel::is_loopback(name.trim_matches(['[', ']']))
    };
    match others.into_iter().find(is_elsewhere) {
        Some(other) if channel::is_loopback(host) => {
            Err(ConfigError::NoHost { host: host.to_owned(), other: other.to_owned() })
        }
        _ => Ok(()),
    }
}

/// As the worker reads the same variable.
fn says_yes(value: String) -> bool {
    !["", "0", "f", "false", "n", "no", "off"].contains(&value.to_ascii_lowercase().as_str())
}

/// `HOST:PORT`, with the default port for masters where none is given.
fn raft_address(text: &str) -> Option<String> {
    let url = match text.rsplit_once(':') {
        // An IPv6 address in brackets without a port ends with its bracket.
        Some((_, port)) if !port.ends_with(']') => format!("firesteel://{text}"),
        _ => format!("firesteel://{text}:{DEFAULT_RAFT_PORT}"),
    };
    let url: MasterUrl = url.parse().ok()?;
    url.authorities().next().filter(|_| url.addresses().len() == 1)
}

fn default_data_dir(environment: &impl Fn(&str) -> Option<String>) -> Option<PathBuf> {
    let absolute = |variable: &str| environment(variable).map(PathBuf::from).filter(|p| p.is_absolute());
    let state = absolute("XDG_STATE_HOME").or_else(|| Some(absolute("HOME")?.join(".local/state")))?;
    Some(state.join("firesteel/master"))
}

fn read_queues(path: &str) -> Result<Vec<Command>, ConfigError> {
    let text = firesteel_common::text::decode_read(std::fs::read(path))
        .map_err(|error| ConfigError::Queues(format!("{path}: {error}")))?;
    firesteel_master_node::queues::parse_file(&text)
        .map_err(|(line, why)| ConfigError::Queues(format!("{path}:{line}: {why}")))
}

/// `firesteel.master.*` of the file; settings of other programs may stand in it, too.
fn read_properties(path: &Path) -> Result<BTreeMap<String, String>, ConfigError> {
    let text = firesteel_common::text::decode_read(std::fs::read(path))
        .map_err(|source| ConfigError::File { path: path.to_owned(), source })?;
    let mut found = BTreeMap::new();
    for property in properties(&text) {
        let (_, name, value) =
            property.map_err(|error| ConfigError::Line { path: path.to_owned(), error })?;
        let Some(name) = name.strip_prefix(PREFIX) else { continue };
        if !PROPERTIES.contains(&name) {
            return Err(ConfigError::UnknownProperty { path: path.to_owned(), name: name.to_owned() });
        }
        found.insert(name.to_owned(), value);
    }
    Ok(found)
}
