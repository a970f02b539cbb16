//! Applications in Spark's languages: PySpark scripts, jars, and scripts in Spark's SQL.

pub mod check;
mod environment;
mod executors;
mod gateway;
mod interpreter;
mod jar;
mod job_claims;
mod jvm_runtime;
pub mod one_process;
mod private_files;
mod probe;
pub(crate) mod program;
mod progress;
pub mod python;
pub mod real_spark;
mod remote;
mod server;
mod session;
pub mod sql;
mod store_settings;
mod stream_function;
mod streams;
mod worker_files;

use datafusion::execution::SessionStateBuilder;
use firesteel_common::java_options::Jvm;
use firesteel_common::settings::{CONNECTION, GUARDED_DIRECTORY, WORKING_DIRECTORY, WRITE_ID};
use firesteel_common::{ExecutorLaunch, ProgramLaunch, warehouse};
use firesteel_runtime::parcels::Shelf;
use firesteel_runtime::session::TaskSetup;
use firesteel_spark_functions as functions;
use firesteel_spark_python::{Host, Pool};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// Our Python comes out of this program, so nothing has to be installed for it, and versions cannot differ.
const PACKAGE: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/package.rs"));

/// Every executor has this much beyond what the watch of Python's memory is told.
const LEAST_OVERHEAD_MIB: u64 = 384;

/// What an executor adds to the sessions of its tasks: the registry, and its Python processes.
pub fn for_executor(launch: &ExecutorLaunch) -> (TaskSetup, Shelf) {
    // On Kubernetes and YARN, teams give Python its memory with `spark.executor.memoryOverhead`.
    let container_mib = std::env::var("CONTAINER_MEMORY_MIB").ok().and_then(|mib| mib.parse::<u64>().ok());
    let memory_mib = container_mib.unwrap_or(0).saturating_sub(LEAST_OVERHEAD_MIB).max(launch.memory_mib);
    with_python(launch, Shelf::printed(&launch.scratch_dir), memory_mib << 20)
}

/// Here UDFs print straight to the user's standard error. As in Spark, the driver's memory does not bound theirs.
pub fn for_local_executor(launch: &ExecutorLaunch) -> (TaskSetup, Shelf) {
    with_python(launch, "/dev/null".into(), firesteel_os::total_memory_bytes())
}

fn with_python(launch: &ExecutorLaunch, printed: PathBuf, memory_bytes: u64) -> (TaskSetup, Shelf) {
    let scratch = &launch.scratch_dir;
    let (python, pyspark) = launch.python.clone().unzip();
    let pool = Pool::new(Host {
        directory: scratch.join("python"),
        shelf: Shelf::directory(scratch),
        printed,
        python,
        memory_bytes,
        package: PACKAGE,
    });
    let registry = crate::registry::registry(&launch.conf);
    let jars = Arc::new(firesteel_jdbc::driver::JarDirectory(Shelf::directory(scratch)));
    let for_tasks = move |mut builder: SessionStateBuilder| {
        builder.config().get_or_insert_default().set_extension(Arc::clone(&jars));
        builder.config().get_or_insert_default().set_extension(Arc::clone(&pool));
        registry.for_tasks(builder)
    };
    (Arc::new(for_tasks), Shelf::new(scratch, pyspark.as_deref().map(environment::pyspark_parcel)))
}

/// The settings with which a session reads and writes Spark's formats.
fn settings_for_formats(conf: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut settings = conf.clone();
    let of_databases = [WRITE_ID.about.name, WORKING_DIRECTORY.about.name];
    settings.retain(|key, _| {
        key.starts_with("spark.sql.") || key.starts_with(CONNECTION) || of_databases.contains(&key.as_str())
    });
    let zone = Jvm::Driver.time_zone(conf).filter(|zone| functions::is_time_zone(zone));
    let zone = zone.unwrap_or_else(|| "UTC".to_owned());
    settings.entry("spark.sql.session.timeZone".to_owned()).or_insert(zone);
    settings
}

/// The settings that each session begins with.
fn initial_settings(launch: &ProgramLaunch) -> BTreeMap<String, String> {
    // The keys of stores are the engine's: `SET` would print them.
    let shown = launch.conf.iter().filter(|(key, _)| !key.starts_with(firesteel_common::settings::STORE));
    let mut settings: BTreeMap<String, String> =
        shown.map(|(key, value)| (key.clone(), value.clone())).collect();
    settings.extend(settings_for_formats(&launch.conf));
    let known = [
        ("spark.app.id", launch.application.to_string()),
        ("spark.master", launch.master.clone()),
        ("spark.files.directory", launch.scratch_dir.display().to_string()),
    ];
    let guarded =
        launch.user.as_ref().and_then(|user| warehouse::on_disk(user.guarded_warehouse.as_deref()?));
    for (key, value) in
        known.into_iter().chain(guarded.map(|path| (GUARDED_DIRECTORY.about.name, path.to_owned())))
    {
        settings.entry(key.to_owned()).or_insert(value);
    }
    settings
}
