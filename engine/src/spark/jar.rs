//! The JVM of a submitted jar. `engine/jvm/README.md` says what happens inside it.

use super::interpreter;
use super::jvm_runtime::JvmRuntime;
use firesteel_common::PythonLaunch;
use firesteel_spark_python::jvm::Jvm;
use std::env;
use std::error::Error;
use std::path::{Path, PathBuf};
use tokio::process::Command;

pub fn main_class(launch: &PythonLaunch) -> Option<&str> {
    launch.program.pyspark.as_ref()?.main_class.as_deref()
}

pub fn command(launch: &PythonLaunch, main_class: &str, own: &Path) -> Result<Command, Box<dyn Error>> {
    let setting = |key: &str| launch.application.conf.get(key).map_or("", String::as_str);
    let runtime = JvmRuntime::of(launch)?;
    let memory_mib = launch.application.memory_mib;
    let jvm = Jvm {
        java: &runtime.java,
        class_path: &runtime.class_path,
        // A worker's limit is for the driver and the JVM together.
        heap_mib: if launch.worker.is_some() { memory_mib * 3 / 4 } else { memory_mib },
        options: setting("spark.driver.extraJavaOptions"),
        directory: own,
    };

    let extra = setting("spark.driver.extraClassPath")
        .split(':')
        .filter(|entry| !entry.is_empty())
        .map(PathBuf::from);
    let jars = [launch.script.clone()].into_iter().chain(interpreter::py_files(launch)).chain(extra);

    let mut command = jvm.command("firesteel.driver.Launcher")?;
    command.arg(env::join_paths(jars)?).arg(main_class).args(&launch.program.arguments);
    // Java decodes arguments and file names by the locale.
    if env::var_os("LANG").is_none() {
        command.env("LANG", "C.UTF-8");
    }
    interpreter::set_surroundings(&mut command, launch);
    Ok(command)
}
