//! `submit --entrypoint ROLE`: what a container starts with. It is the image's entry point, and the command of YARN's containers.

use super::coordinator::{self, Launch, ManagerLaunch, WorkerLaunch};
use super::keys::write_private;
use super::yarn::{self, Attempt, DRIVER_DIRECTORY, MasterLaunch, MasterWork};
use super::{DriverContainer, allocation, kubernetes, own_master};
use crate::cli::{self, DeployModeArg};
use crate::exit::{Exit, Failure};
use crate::invocation::{SPARK_SUBMIT, as_spark_command};
use base64::prelude::{BASE64_STANDARD, Engine};
use firesteel_managers::kubernetes::{
    DRIVER_ENV, EXECUTOR_ADDRESS, LOCAL_DIRS, WORKER_LAUNCH_FILE, WORKER_LAUNCH_VARIABLE,
};
use firesteel_managers::yarn::{APP_MASTER_ENV, ContainerCredentials};
use firesteel_managers::{ENTRYPOINT, EXECUTOR_CORES, EXECUTOR_ID, EXECUTOR_MEMORY, SparkConf};
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

/// The main class that Spark's own `spark-submit` names for a script.
const PYTHON_RUNNER: &str = "org.apache.spark.deploy.PythonRunner";
/// Spark's `spark-submit` drops settings that begin otherwise than with `spark.`, so ours can be given behind that.
const SPARK_PREFIX: &str = "spark.";

/// `arguments` follow the flag. No other thread may have been started, because this changes the environment.
pub fn run(arguments: &[OsString], started: Instant) -> Result<Exit, Failure> {
    let Some((role, rest)) = arguments.split_first() else {
        return Err(Failure::usage(format!("{ENTRYPOINT} needs driver, executor or a command")));
    };
    match role.to_str() {
        Some("driver") => {
            let container = DriverContainer {
                scratch: pod_scratch(),
                staged: variable(kubernetes::STAGED_FILES).ok(),
                yarn: None,
            };
            run_driver(rest.to_vec(), container, started)
        }
        Some("executor") => Err(become_worker().unwrap_or_else(|failure| failure)),
        Some("application-master") => run_application_master(started),
        Some(coordinator::ROLE) => crate::block_on(coordinator::run_as_child()),
        _ => Err(cannot_execute(role.as_ref(), &Command::new(role).args(rest).exec())),
    }
}

pub(super) fn variable(name: &str) -> Result<String, Failure> {
    std::env::var(name)
        .map_err(|_| Failure::usage(format!("{name} is not set, so Firesteel has not made this container")))
}

fn cannot_execute(program: &Path, error: &std::io::Error) -> Failure {
    Failure::usage(format!("cannot execute {}: {error}", program.display()))
}

fn pod_scratch() -> PathBuf {
    let directories = std::env::var(LOCAL_DIRS).unwrap_or_default();
    directories
        .split(',')
        .find(|directory| !directory.is_empty())
        .map_or_else(std::env::temp_dir, PathBuf::from)
}

/// Runs the driver in client mode, as Spark's entry point does.
fn run_driver(
    arguments: Vec<OsString>,
    container: DriverContainer,
    started: Instant,
) -> Result<Exit, Failure> {
    let command_line = std::iter::once("spark-submit".into()).chain(arguments);
    let mut cli = as_spark_command(cli::parse(command_line).map_err(Failure::usage)?, SPARK_SUBMIT);
    let properties =
        cli.common.properties_file.as_deref().map(crate::setting_files::read_properties).transpose()?;
    let conf = SparkConf::from_iter(properties.into_iter().flatten().map(|said| (said.key, said.value)));

    let prefix = if container.is_on_yarn() { APP_MASTER_ENV } else { DRIVER_ENV };
    for (name, value) in conf
        .secret_variables(prefix)
        .filter(|(name, value)| !name.contains(['=', '\0']) && !value.contains('\0'))
    {
        // SAFETY: there is no other thread yet.
        unsafe { std::env::set_var(name, value) };
    }

    let submission = &mut cli.submission;
    let ours = conf
        .0
        .iter()
        .filter(|(key, _)| key.starts_with("spark.firesteel.") && *key != super::keys::UI_TOKEN_HASH);
    submission.conf.extend(ours.map(|(key, value)| format!("{}={value}", &key[SPARK_PREFIX.len()..])));
    // The container's own user has no meaning outside it.
    if let (Ok(user), Err(_)) = (variable("SPARK_USER"), variable("HADOOP_USER_NAME"))
        && conf.get(&super::user_setting()).is_none()
    {
        submission.conf.push(format!("{}={user}", super::user_setting()));
    }
    submission.foreign.class.take_if(|class| class == PYTHON_RUNNER);
    submission.deploy_mode = Some(DeployModeArg::Client);
    submission.container = Some(container);
    crate::execute(cli, started)
}

/// Takes the file out of the environment. Delegation tokens reach drivers and executors with their settings.
fn take_credentials() -> Result<(String, ContainerCredentials), Failure> {
    let file = ContainerCredentials::own_file()?;
    // SAFETY: there is no other thread yet.
    unsafe { std::env::remove_var(ContainerCredentials::VARIABLE) };
    let credentials = ContainerCredentials::read(&file)?;
    Ok((file, credentials))
}

fn parse<T: serde::de::DeserializeOwned>(launch: &[u8]) -> Result<T, Failure> {
    // The parser's message may quote a key.
    serde_json::from_slice(launch).map_err(|_| {
        Failure::usage("the container cannot read what it is to run")
            .hint("the driver's and the executors' images need the same version")
    })
}

fn run_application_master(started: Instant) -> Result<Exit, Failure> {
    let (file, credentials) = take_credentials()?;
    let MasterLaunch { application, work } = parse(credentials.launch())?;
    let attempt = Attempt::own(application, file)?;
    let scratch = std::env::current_dir()?;

    match work {
        MasterWork::Coordinate { conf, store, keys } => {
            let launch = Launch {
                conf,
                store,
                keys,
                scratch: Some(scratch),
                staged: None,
                manager: ManagerLaunch::Yarn(attempt),
            };
            crate::block_on(yarn::coordinate(launch))
        }
        MasterWork::Drive { arguments, files, staged } => {
            for (path, content) in files {
                let content = BASE64_STANDARD.decode(content).map_err(Failure::usage)?;
                write_private(&Path::new(DRIVER_DIRECTORY).join(&path), &content).map_err(|error| {
                    Failure::new(Exit::ApplicationFailed, format!("cannot write {path}: {error}"))
                })?;
            }
            let container = DriverContainer { scratch, staged, yarn: Some(attempt) };
            run_driver(arguments.into_iter().map(OsString::from).collect(), container, started)
        }
    }
}

/// The worker takes the place of this process, so both results are failures.
fn become_worker() -> Result<Failure, Failure> {
    let (launch, host, scratch) = match variable(EXECUTOR_ADDRESS) {
        Ok(address) => {
            let in_variable = variable(WORKER_LAUNCH_VARIABLE).map(String::into_bytes);
            let launch = std::fs::read(WORKER_LAUNCH_FILE).or(in_variable)?;
            (launch, address, pod_scratch())
        }
        Err(_) => (take_credentials()?.1.launch().to_vec(), variable("NM_HOST")?, std::env::current_dir()?),
    };
    let WorkerLaunch { master, keys } = parse(&launch)?;
    // Several pods may share a volume of their node.
    let directory = scratch.join(format!("firesteel-{:016x}", rand::random::<u64>()));

    let program = own_master::sibling("firesteel-worker")?;
    let mut worker = Command::new(&program);
    // The container is the sandbox. Ours would hide the secrets and volumes that were mounted for the application.
    worker.args([&master, "--dedicated", "--sandbox=none", "--adopt-within=0", "--webui-port=0"]);
    worker.args([
        "--host",
        &host,
        "--cores",
        &variable(EXECUTOR_CORES)?,
        "--memory",
        &variable(EXECUTOR_MEMORY)?,
    ]);
    worker.arg(format!("--label={}={}", allocation::CONTAINER_LABEL, variable(EXECUTOR_ID)?));
    worker.arg("--security-dir").arg(keys.write(directory.join("keys"))?);
    worker.arg("--work-dir").arg(directory.join("work"));
    if let Some(python) = variable("PYSPARK_PYTHON").ok().filter(|python| !python.starts_with('.')) {
        worker.args(["--python", &python]);
    }

    // They are for a standing cluster, or hold the keys.
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("FIRESTEEL_"))
    {
        if name != "FIRESTEEL_LOG_LEVEL" {
            worker.env_remove(name);
        }
    }
    Ok(cannot_execute(&program, &worker.exec()))
}
