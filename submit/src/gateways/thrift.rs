//! Reads the command line of Spark's `start-thriftserver.sh` and its files of settings, and becomes the engine's Thrift server.

use super::{Backend, GatewayFlags};
use crate::cli::{Common, Submission};
use crate::exit::Failure;
use crate::settings;
use clap::Args;
use firesteel_common::pyspark::HIVE_VARIABLES;
use firesteel_common::settings::{DEPLOY_MODE, MASTER, SECURITY_DIR, TIME_ZONE};
use firesteel_common::{ApplicationKind, Program, PySpark, ThriftLaunch};
use firesteel_proto::channel::authority;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;

const HIVE_SERVER: &str = "spark.hadoop.hive.server2.";

#[derive(Debug, Args)]
pub struct ThriftFlags {
    #[command(flatten)]
    gateway: GatewayFlags,
    /// One of Hive's settings, such as hive.server2.transport.mode=http; may be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    hiveconf: Vec<String>,
    /// The masters' port for Spark Connect, or one for each master of --master
    #[arg(long, value_name = "PORT,…", value_delimiter = ',', default_value = "15002")]
    connect_port: Vec<u16>,
    /// The name of each user's application [default: Thrift server]
    #[arg(long)]
    name: Option<String>,
    /// As for a submission; it holds for each user's application
    #[arg(long, value_name = "NAME")]
    queue: Option<String>,
    /// The same
    #[arg(long, value_name = "SIZE")]
    driver_memory: Option<String>,
    /// The same
    #[arg(long, value_name = "SIZE")]
    executor_memory: Option<String>,
    /// The same
    #[arg(long, value_name = "N")]
    executor_cores: Option<String>,
    /// The same
    #[arg(long, value_name = "N")]
    num_executors: Option<String>,
    /// The same
    #[arg(long, value_name = "N")]
    total_executor_cores: Option<String>,
    /// The same
    #[arg(long, value_name = "N")]
    driver_cores: Option<String>,
    /// What `${NAME}` stands for in SQL; may be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    hivevar: Vec<String>,
    /// The jars of JDBC drivers, at paths that the workers have, too
    #[arg(long, value_name = "FILE,…", value_delimiter = ',')]
    jars: Vec<PathBuf>,
    /// The same, with colons between them
    #[arg(long, value_name = "PATH")]
    driver_class_path: Option<String>,
    /// Those that are not built in get a warning
    #[arg(long, hide = true)]
    packages: Option<String>,
    /// Spark's server knows only this one
    #[arg(long, hide = true, value_parser = ["client"])]
    deploy_mode: Option<String>,
    /// Its `-D` options count, for the time zone and for JDBC drivers
    #[arg(long, hide = true, allow_hyphen_values = true)]
    driver_java_options: Option<String>,
}

impl ThriftFlags {
    /// All of them as arguments of `--conf`.
    fn settings(&self) -> Vec<String> {
        let of_hive = self.hiveconf.iter().map(|pair| firesteel_common::pyspark::hive_setting(pair));
        let of_flags = [
            ("app.name", &self.name),
            ("queue", &self.queue),
            ("driver.memory", &self.driver_memory),
            ("driver.cores", &self.driver_cores),
            ("executor.memory", &self.executor_memory),
            ("executor.cores", &self.executor_cores),
            ("executor.instances", &self.num_executors),
            ("cores.max", &self.total_executor_cores),
        ];
        let of_flags = of_flags
            .into_iter()
            .filter_map(|(name, value)| Some(format!("firesteel.{name}={}", value.as_ref()?)));
        let jars =
            self.jars.iter().filter_map(|jar| Some(std::path::absolute(jar).ok()?.display().to_string()));
        let of_spark = [
            ("jars", (!self.jars.is_empty()).then(|| Vec::from_iter(jars).join(","))),
            ("jars.packages", self.packages.clone()),
            ("driver.extraClassPath", self.driver_class_path.clone()),
            ("driver.extraJavaOptions", self.driver_java_options.clone()),
        ];
        let of_spark =
            of_spark.into_iter().filter_map(|(name, value)| Some(format!("spark.{name}={}", value?)));
        let variables = self.hivevar.iter().map(|pair| format!("{HIVE_VARIABLES}{pair}"));
        self.gateway
            .conf
            .iter()
            .cloned()
            .chain(of_hive)
            .chain(variables)
            .chain(of_flags)
            .chain(of_spark)
            .collect()
    }
}

/// The engine takes the place of this process, so it returns only with a failure.
pub fn serve(
    common: &Common,
    mut submission: Submission,
    flags: &ThriftFlags,
) -> Result<Infallible, Failure> {
    submission.conf = flags.settings();
    let backend = Backend::find(common, &mut submission)?;
    let mut conf = session_settings(common, &submission, &backend)?;

    let of_server = conf.extract_if(.., |key, _| key.starts_with(HIVE_SERVER));
    let of_server: BTreeMap<_, _> =
        of_server.map(|(key, value)| (key[HIVE_SERVER.len()..].to_owned(), value)).collect();
    let said = |key: &str| of_server.get(key).map(|value| value.trim().to_owned());
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    check_login(said("authentication"), said("use.SSL"), flags.gateway.tls_key.is_some())?;

    let mode = variable("HIVE_SERVER2_TRANSPORT_MODE").or_else(|| said("transport.mode"));
    let (http_path, port) = match mode.as_deref().map(str::to_lowercase).as_deref() {
        None | Some("binary") => {
            let port = variable("HIVE_SERVER2_THRIFT_PORT").or_else(|| said("thrift.port"));
            (None, port.unwrap_or_else(|| "10000".to_owned()))
        }
        Some("http") => {
            let port = variable("HIVE_SERVER2_THRIFT_HTTP_PORT").or_else(|| said("thrift.http.port"));
            let path = said("thrift.http.path").unwrap_or_else(|| "cliservice".to_owned());
            (Some(path), port.unwrap_or_else(|| "10001".to_owned()))
        }
        Some(other) => {
            return Err(Failure::usage(format!(
                "hive.server2.transport.mode is binary or http, not {other:?}"
            ))
            .hint("start one gateway for each"));
        }
    };
    let port = port
        .parse()
        .map_err(|_| Failure::usage(format!("the Thrift server's port {port:?} is no number")))?;
    let host = variable("HIVE_SERVER2_THRIFT_BIND_HOST").or_else(|| said("thrift.bind.host"));

    let addresses = backend.master.addresses();
    if flags.connect_port.len() != 1 && flags.connect_port.len() != addresses.len() {
        return Err(Failure::usage("--connect-port takes one port, or one for each master"));
    }
    let masters = addresses.iter().zip(flags.connect_port.iter().cycle());
    become_engine(&ThriftLaunch {
        port: flags.gateway.port(host.as_deref(), port, backend.has_security())?,
        http_path,
        masters: masters.map(|((host, _), port)| authority(host, *port)).collect(),
        authorities: backend.security.authorities,
        conf,
    })
}

/// What each user's session is told. A mistake in it fails now, and not at the first login.
fn session_settings(
    common: &Common,
    submission: &Submission,
    backend: &Backend,
) -> Result<BTreeMap<String, String>, Failure> {
    let pyspark = Some(PySpark::default());
    let script = Program { name: "session".to_owned(), arguments: Vec::new(), files: Vec::new(), pyspark };
    let resolved =
        settings::resolve(common, submission, &backend.sources, ApplicationKind::Program(script), "")?;
    if resolved.spec.runs_on_spark() {
        return Err(Failure::usage(firesteel_common::submission::InvalidSubmission::NotForSpark));
    }

    if let Some(warning) = super::unfetched_packages(&resolved.spec) {
        crate::exit::warn(&warning, "");
    }

    let own = [MASTER.about.name, SECURITY_DIR.about.name, DEPLOY_MODE.about.name];
    let decided =
        resolved.report.into_iter().filter(|said| said.origin != "built-in" && !own.contains(&&*said.key));
    let mut conf = BTreeMap::from([("firesteel.app.name".to_owned(), "Thrift server".to_owned())]);
    conf.extend(crate::pyspark::time_zone().map(|zone| (TIME_ZONE.about.name.to_owned(), zone)));
    conf.extend(decided.chain(resolved.travelling).map(|said| (said.key, said.value)));
    Ok(conf)
}

fn check_login(
    authentication: Option<String>,
    uses_tls: Option<String>,
    has_key: bool,
) -> Result<(), Failure> {
    let is_served = |kind: &String| ["NONE", "NOSASL"].contains(&kind.to_uppercase().as_str());
    if let Some(kind) = authentication.filter(|kind| !is_served(kind)) {
        return Err(Failure::usage(format!("hive.server2.authentication={kind} is not supported"))
            .hint("set it to NONE; on a cluster with security, users give their token as the password"));
    }
    if uses_tls.is_some_and(|value| value.eq_ignore_ascii_case("true")) && !has_key {
        return Err(Failure::usage("hive.server2.use.SSL is set, and Java's key stores are not read")
            .hint("give --tls-certificate and --tls-key, in PEM"));
    }
    Ok(())
}

/// The settings may have secrets, so they come as the engine's standard input.
fn become_engine(launch: &ThriftLaunch) -> Result<Infallible, Failure> {
    let document = serde_json::to_vec(launch).map_err(std::io::Error::other)?;
    let mut engine = std::process::Command::new(crate::run::engine()?);
    Err(engine.arg("thrift-server").stdin(firesteel_os::anonymous_file(&document)?).exec().into())
}
