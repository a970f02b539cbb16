//! Applications in Spark's languages: PySpark scripts, and scripts in Spark's SQL.

mod environment;
mod executors;
mod interpreter;
mod private_files;
mod progress;
pub mod python;
mod session;
pub mod sql;

use datafusion::execution::SessionStateBuilder;
use datafusion_distributed::DistributedExt;
use firesteel_common::settings::TIME_ZONE;
use firesteel_common::{ExecutorLaunch, ProgramLaunch};
use firesteel_runtime::parcels::Shelf;
use firesteel_runtime::session::FrontEnds;
use firesteel_spark_functions as functions;
use firesteel_spark_python::{Host, Pool, PythonCodec};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Our Python comes out of this program, so nothing has to be installed for it, and versions cannot differ.
const PACKAGE: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/package.rs"));

/// What an executor needs for the plans of such applications. Functions travel by name alone.
pub fn for_executor(launch: &ExecutorLaunch) -> (FrontEnds, Shelf) {
    let scratch = &launch.scratch_dir;
    let (python, pyspark) = launch.python.clone().unzip();
    let pool = Pool::new(Host {
        directory: scratch.join("python"),
        shelf: Shelf::directory(scratch),
        printed: Shelf::printed(scratch),
        python,
        memory_bytes: launch.memory_mib << 20,
        package: PACKAGE,
    });
    let for_tasks = move |mut builder: SessionStateBuilder| {
        builder.scalar_functions().get_or_insert_default().extend(functions::registry());
        builder.aggregate_functions().get_or_insert_default().extend(functions::aggregate_registry());
        builder.higher_order_functions().get_or_insert_default().extend(functions::higher_order_registry());
        builder.config().get_or_insert_default().set_extension(Arc::clone(&pool));
        builder
            .with_distributed_user_codec(firesteel_spark_files::FilesCodec)
            .with_distributed_user_codec(PythonCodec)
    };
    (Arc::new(for_tasks), Shelf::new(scratch, pyspark.as_deref().map(environment::pyspark_parcel)))
}

/// The settings that each session begins with.
fn initial_settings(launch: &ProgramLaunch) -> BTreeMap<String, String> {
    // The keys of stores are the engine's: `SET` would print them.
    let shown = launch.conf.iter().filter(|(key, _)| !key.starts_with(firesteel_common::settings::STORE));
    let mut settings: BTreeMap<String, String> =
        shown.map(|(key, value)| (key.clone(), value.clone())).collect();
    let zone = launch.conf.get(TIME_ZONE.about.name).filter(|zone| functions::is_time_zone(zone));
    let known = [
        ("spark.sql.session.timeZone", zone.map_or("UTC", String::as_str).to_owned()),
        ("spark.app.id", launch.application.to_string()),
        ("spark.master", launch.master.clone()),
        ("spark.files.directory", launch.scratch_dir.display().to_string()),
    ];
    for (key, value) in known {
        settings.entry(key.to_owned()).or_insert(value);
    }
    settings
}
