//! An executor of `firesteel.engine=spark`: this process becomes Spark's `CoarseGrainedExecutorBackend`.

use super::installation::Installation;
use super::plug_in::heap_mib;
use super::{Settings, shared_secret, write_private};
use firesteel_common::ExecutorLaunch;
use firesteel_common::java_options::argument_file;
use firesteel_common::settings::SPARK_EXECUTOR;
use serde::{Deserialize, Serialize};
use std::convert::Infallible;
use std::error::Error;
use std::fs::File;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;
use std::{env, thread};

/// What an executor needs before it can ask Spark's driver for the rest.
#[derive(Serialize, Deserialize)]
pub struct Orders {
    pub driver_url: String,
    /// Where the driver's Spark is.
    pub home: PathBuf,
    pub release: String,
    pub conf: Settings,
    pub java_options: Vec<String>,
    pub variables: Settings,
}

/// Returns only with a failure.
pub fn run(launch: &ExecutorLaunch, ready: Option<File>) -> Result<Infallible, Box<dyn Error>> {
    let listener = crate::cli::runtime(1)?.block_on(crate::executor::listen_at(launch))?;
    let port = listener.local_addr()?.port();
    drop(listener);
    let announce = || {
        let address = firesteel_proto::channel::authority(&launch.host, port);
        ready.map_or(Ok(()), |mut ready| writeln!(ready, "{address}"))
    };

    let Some(orders) = launch.conf.get(SPARK_EXECUTOR.about.name).filter(|orders| !orders.is_empty()) else {
        // It holds its place until there is a SparkContext. Then the masters replace it.
        announce()?;
        loop {
            thread::park();
        }
    };
    let mut command = command(launch, &serde_json::from_str(orders)?, port)?;
    announce()?;
    Err(format!("cannot start Java: {}", command.exec()).into())
}

fn command(launch: &ExecutorLaunch, orders: &Orders, port: u16) -> Result<Command, Box<dyn Error>> {
    let python = launch.python.as_ref().map(|(python, _)| python.as_path());
    let spark = Installation::for_executor(&orders.release, &orders.home, python, &launch.conf)?;
    let scratch = &launch.scratch_dir;
    let application = launch.executor.application.to_string();
    let number = launch.executor.number.to_string();

    let mut options = vec![
        format!("-Xmx{}m", heap_mib(&orders.conf)?),
        format!("-Djava.io.tmpdir={}", scratch.display()),
        format!("-Dspark.authenticate.secret={}", shared_secret(&launch.token).expose()),
        "-XX:-UsePerfData".to_owned(),
    ];
    // The sandbox lets it name a port only from the worker's --executor-ports. Otherwise Spark takes any free one.
    options.extend(launch.ports.map(|_| format!("-Dspark.blockManager.port={port}")));
    options.extend(orders.conf.iter().map(|(key, value)| format!("-D{key}={value}")));
    let filled =
        |option: &String| option.replace("{{APP_ID}}", &application).replace("{{EXECUTOR_ID}}", &number);
    options.extend(orders.java_options.iter().map(filled));
    // They have secrets, which a command line would show to everybody.
    let options_file = scratch.join(".java-options");
    write_private(&options_file, &argument_file(options.iter().map(String::as_str)))?;

    let setting = |name: &str| orders.conf.get(&format!("spark.executor.{name}")).cloned();
    let own_conf = spark.home.join("conf").display().to_string();
    let class_path = setting("extraClassPath").into_iter().chain([own_conf, spark.class_path()]);
    let class_path = class_path.chain(env::var("HADOOP_CONF_DIR").ok());
    let mut command = Command::new(&spark.java);
    command.arg(format!("@{}", options_file.display())).args(["-cp", &Vec::from_iter(class_path).join(":")]);
    command.arg("org.apache.spark.executor.CoarseGrainedExecutorBackend");
    command.args(["--driver-url", &orders.driver_url, "--app-id", &application, "--executor-id", &number]);
    command.args(["--hostname", &launch.host, "--cores", &launch.cores.to_string()]);

    let inherited = env::var_os("PATH").unwrap_or_default();
    let path = python
        .and_then(|python| python.parent())
        .map(PathBuf::from)
        .into_iter()
        .chain(env::split_paths(&inherited));
    command
        .env("PATH", env::join_paths(path)?)
        .envs(setting("extraLibraryPath").map(|path| ("LD_LIBRARY_PATH", path)));
    command
        .envs(&orders.variables)
        .env("SPARK_LOCAL_DIRS", scratch)
        .env("SPARK_LOCAL_HOSTNAME", &launch.host);
    spark.set_variables(command.current_dir(scratch));
    Ok(command)
}
