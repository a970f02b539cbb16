//! The driver of `firesteel.engine=spark`. Its child is the user's own Spark, with a plug-in that asks it for executors.

mod executor;
mod installation;
mod plug_in;

pub use executor::run as run_executor;

use super::{interpreter, python, worker_files};
use crate::driver::{Attached, interruption};
use firesteel_common::settings::{PYTHON, TIME_ZONE};
use firesteel_common::{MasterUrl, PySpark, PythonLaunch, Secret, property_line};
use flate2::Compression;
use flate2::write::GzEncoder;
use installation::Installation;
use plug_in::PlugIn;
use std::collections::BTreeMap;
use std::error::Error;
use std::io::Write;
use std::net::UdpSocket;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs};
use tokio::process::Command;

type Settings = BTreeMap<String, String>;

/// How long the cause of a failure may take to reach a master.
const REPORT_PATIENCE: Duration = Duration::from_secs(2);

/// Returns Spark's exit code.
pub async fn run(mut launch: PythonLaunch) -> Result<u8, Box<dyn Error>> {
    firesteel_os::forbid_inspection()?;
    let attached = Attached::to_master(&launch.application, None)?;
    let outcome = run_spark(&mut launch, &attached).await;

    let failure = outcome.as_ref().err().map(ToString::to_string).unwrap_or_default();
    let cause = failure.lines().next().unwrap_or_default().to_owned();
    let _ = tokio::time::timeout(REPORT_PATIENCE, attached.report(cause)).await;
    outcome
}

async fn run_spark(launch: &mut PythonLaunch, attached: &Attached) -> Result<u8, Box<dyn Error>> {
    let own = launch.application.scratch_dir.join(super::environment::OWN);
    fs::create_dir_all(&own)?;
    worker_files::provide(launch).await?;
    let script = launch.program.pyspark.clone().unwrap_or_default();

    let spark = Installation::for_driver(launch)?;
    attached.board.notice(format!(
        "this runs on Spark {} of {}, and not on Firesteel's engine",
        spark.version(),
        spark.home.display()
    ));
    let mut conf = settings(launch, &script, &own)?;
    for (key, value) in spark.defaults()? {
        conf.entry(key).or_insert(value);
    }
    let plug_in = match attached.local() {
        Some(_) => None,
        None => Some(PlugIn::prepare(launch, &spark, &mut conf).await?),
    };

    let command = command(launch, &script, &spark, &write_properties(&conf, &own)?)?;
    let mut child = python::start(command, script.is_interactive)?;
    let serving = async {
        match plug_in {
            Some(plug_in) => plug_in.serve(attached).await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        code = python::wait_for_end(&mut child, interruption(attached.view.clone()), script.is_interactive) => Ok(code?),
        failure = serving => Err(failure),
    }
}

/// What Spark gets, apart from what the plug-in needs.
fn settings(launch: &PythonLaunch, script: &PySpark, own: &Path) -> std::io::Result<Settings> {
    let application = &launch.application;
    let mut conf = launch.submitted.clone();
    // Spark's page has no login, and the sandbox no port for it.
    conf.insert("spark.ui.enabled".into(), "false".into());
    conf.insert("spark.local.dir".into(), own.display().to_string());
    conf.extend(
        application
            .conf
            .get(TIME_ZONE.about.name)
            .map(|zone| ("spark.sql.session.timeZone".into(), zone.clone())),
    );
    for (key, value) in &application.conf {
        if let Some(name) = key.strip_prefix("firesteel.dynamicAllocation.") {
            conf.insert(format!("spark.dynamicAllocation.{name}"), value.clone());
        }
    }
    conf.extend(application.conf.clone().into_iter().filter(|(key, _)| key.starts_with("spark.")));
    if conf.get("spark.dynamicAllocation.enabled").is_some_and(|value| value.eq_ignore_ascii_case("true")) {
        conf.remove("spark.executor.instances");
    }

    // The files have arrived here, and Spark takes them to its executors.
    let setting_of = |name: &String| match script.py_files.contains(name) {
        true if name.ends_with(".jar") => "spark.jars",
        true => "spark.submit.pyFiles",
        false => "spark.files",
    };
    for key in ["spark.jars", "spark.submit.pyFiles", "spark.files"] {
        let names = launch.program.files.iter().map(|file| &file.name);
        let names = names.filter(|name| setting_of(name) == key && !script.archives.contains_key(*name));
        let urls = names.filter_map(|name| url::Url::from_file_path(application.scratch_dir.join(name)).ok());
        conf.insert(key.into(), Vec::from_iter(urls.map(String::from)).join(","));
    }
    conf.insert("spark.archives".into(), packed_archives(script, &application.scratch_dir, own)?);
    conf.retain(|key, value| !value.is_empty() || application.conf.get(key).is_some_and(String::is_empty));

    let driver_python = interpreter::interpreter(launch, own)?.to_string_lossy().into_owned();
    let executors_python = match application.conf.get(PYTHON.about.name) {
        _ if application.master.starts_with("local") => driver_python.clone(),
        // Spark unpacks archives where an executor starts.
        Some(named) if script.archives.values().any(|directory| is_inside(named, directory)) => named.clone(),
        Some(_) => driver_python.clone(),
        // An executor puts its worker's Python first on the path.
        None => "python3".into(),
    };
    conf.entry("spark.pyspark.python".into()).or_insert(executors_python);
    conf.insert("spark.pyspark.driver.python".into(), driver_python);
    conf.insert("spark.master".into(), application.master.clone());
    conf.insert("spark.submit.deployMode".into(), "client".into());
    Ok(conf)
}

fn is_inside(relative_path: &str, directory: &str) -> bool {
    Path::new(relative_path.trim_start_matches("./")).starts_with(directory)
}

/// The value of `spark.archives`. A driver has them unpacked only, and Spark takes no directory to its executors.
fn packed_archives(script: &PySpark, scratch: &Path, own: &Path) -> std::io::Result<String> {
    let mut urls = Vec::new();
    for (number, directory) in script.archives.values().enumerate() {
        // Spark unpacks a plain tar with code of Hadoop's that breaks relative links.
        let path = own.join(format!("archive-{number}.tgz"));
        let mut file = GzEncoder::new(fs::File::create(&path)?, Compression::fast());
        firesteel_archives::pack(&scratch.join(directory), &[], &mut file)?;
        file.finish()?;

        let mut url = url::Url::from_file_path(&path)
            .map_err(|()| std::io::Error::other(format!("{} is no absolute path", path.display())))?;
        url.set_fragment(Some(directory));
        urls.push(String::from(url));
    }
    Ok(urls.join(","))
}

/// They have secrets, which a command line would show to everybody.
fn write_properties(conf: &Settings, own: &Path) -> std::io::Result<PathBuf> {
    let path = own.join("spark.properties");
    let lines: Vec<String> = conf.iter().map(|(key, value)| property_line(key, value)).collect();
    write_private(&path, &lines.join("\n"))?;
    Ok(path)
}

fn write_private(path: &Path, text: &str) -> std::io::Result<()> {
    use std::os::unix::fs::OpenOptionsExt;
    let mut file = fs::File::options().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())
}

fn command(
    launch: &PythonLaunch,
    script: &PySpark,
    spark: &Installation,
    properties: &Path,
) -> std::io::Result<Command> {
    let bin = spark.home.join("bin");
    let mut command = match (script.is_interactive, &script.main_class) {
        (true, Some(_)) => Command::new(bin.join("spark-shell")),
        (true, None) => Command::new(bin.join("pyspark")),
        // Not `spark-submit`, which may be ours by now.
        (false, _) => Command::new(bin.join("spark-class")),
    };
    if !script.is_interactive {
        command.arg("org.apache.spark.deploy.SparkSubmit");
    }
    command.arg("--properties-file").arg(properties);
    if !script.is_interactive {
        // An empty one leaves it to the manifest.
        command
            .args(
                script
                    .main_class
                    .iter()
                    .filter(|class| !class.is_empty())
                    .flat_map(|class| ["--class", class]),
            )
            .arg(&launch.script);
    }
    if !script.is_interactive || script.main_class.is_some() {
        command.args(&launch.program.arguments);
    }

    interpreter::set_surroundings(&mut command, launch);
    spark.set_variables(command.as_std_mut());
    command
        .envs([("PYTHONHASHSEED", "0"), ("PYTHONUNBUFFERED", "1")])
        .env_remove("MASTER")
        .env_remove("SPARK_REMOTE");
    if let Some(worker) = &launch.worker {
        // A confined sandbox may have no `/tmp`.
        let temporary = format!("\"-Djava.io.tmpdir={}\"", launch.application.scratch_dir.display());
        let options = format!("{temporary} {}", env::var("SPARK_SUBMIT_OPTS").unwrap_or_default());
        command.env("SPARK_USER", &worker.user).env("SPARK_SUBMIT_OPTS", options);
    }
    if script.is_interactive && env::var_os("PYSPARK_DRIVER_PYTHON").is_none() {
        command
            .env("PYSPARK_DRIVER_PYTHON", interpreter::interpreter(launch, &launch.application.scratch_dir)?);
    }
    Ok(command)
}

/// What Spark's processes of one application prove to each other.
fn shared_secret(token: &Secret) -> Secret {
    Secret::new(firesteel_security::token_hash(&format!("spark.authenticate:{}", token.expose())))
}

/// The address by which this machine reaches a master, so that workers probably reach it, too. No packet is sent.
fn own_address(master: &str) -> Option<String> {
    let master: MasterUrl = master.parse().ok()?;
    let (host, port) = master.addresses().first()?.clone();
    ["0.0.0.0:0", "[::]:0"].into_iter().find_map(|any| {
        let socket = UdpSocket::bind(any).ok()?;
        socket.connect((host.as_str(), port)).ok()?;
        Some(socket.local_addr().ok()?.ip().to_string())
    })
}
