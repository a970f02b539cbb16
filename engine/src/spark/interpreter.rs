//! Which Python runs a script, and what it finds around it.

use firesteel_common::PythonLaunch;
use firesteel_common::sessions::SOCKETS_VARIABLE;
use firesteel_common::settings::{PYTHON, TIME_ZONE, WORKING_DIRECTORY};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::{env, fs, io};
use tokio::process::Command;

/// `own` is a directory that the script knows nothing of.
pub fn command(launch: &PythonLaunch, own: &Path) -> io::Result<Command> {
    let site = own.join("site");
    // Another Python of this driver may be reading them.
    for (name, text) in super::PACKAGE.iter().filter(|(name, _)| !site.join(name).exists()) {
        let path = site.join(name);
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::write(path, text)?;
    }
    let said = driver_variables(launch).find(|(name, _)| *name == "PYTHONPATH").map(|(_, path)| path.into());
    let before = said.or_else(|| env::var_os("PYTHONPATH")).filter(|path| !path.is_empty());
    let path = [site].into_iter().chain(py_files(launch)).chain(before.iter().flat_map(env::split_paths));

    let mut command = Command::new(interpreter(launch, own)?);
    command.arg(&launch.script).args(&launch.program.arguments);
    command.env("PYTHONPATH", env::join_paths(path).map_err(io::Error::other)?).env_remove("MASTER");
    command.env("FIRESTEEL_DRIVER", own);
    command.envs([("SPARK_REMOTE", "sc://localhost"), ("PYTHONHASHSEED", "0"), ("PYTHONUNBUFFERED", "1")]);
    if launch.worker.is_some() {
        command.envs([("PYTHONUTF8", "1"), ("PYTHONNOUSERSITE", "1")]);
    }

    set_surroundings(&mut command, launch);
    Ok(command)
}

/// The variables and the working directory of an application in any language.
pub fn set_surroundings(command: &mut Command, launch: &PythonLaunch) {
    let (conf, scratch) = (&launch.application.conf, &launch.application.scratch_dir);
    command
        .env("FIRESTEEL_FILES", scratch)
        .env(SOCKETS_VARIABLE, super::server::sockets(scratch, launch.worker.is_some()));
    command.env("FIRESTEEL_APPLICATION_ID", launch.application.application.to_string());
    command.env("FIRESTEEL_MASTER", &launch.application.master);
    if let Some(worker) = &launch.worker {
        let threads = worker.cores.max(1).to_string();
        command.env("USER", &worker.user);
        command.envs([("OMP_NUM_THREADS", &threads), ("OPENBLAS_NUM_THREADS", &threads)]);
        command.envs(conf.get(TIME_ZONE.about.name).map(|zone| ("TZ", zone)));
        // Executors would not see a temporary directory inside the driver's own.
        command.env_remove("TMPDIR");
        // `open("x")` and `spark.read.csv("x")` mean one file. A script with --files finds those where it starts.
        let sent = launch.program.pyspark.as_ref().map_or(0, |script| script.py_files.len());
        let home = conf
            .get(WORKING_DIRECTORY.about.name)
            .filter(|home| launch.program.files.len() == sent && fs::read_dir(home).is_ok());
        command.current_dir(home.map_or(scratch.as_path(), Path::new));
    }
    let leads_to_the_driver =
        |name: &str| name.starts_with("FIRESTEEL_") || ["PYTHONPATH", "SPARK_REMOTE"].contains(&name);
    command.envs(driver_variables(launch).filter(|(name, _)| !leads_to_the_driver(name)));
}

/// In client mode the driver has the submitter's own.
fn driver_variables(launch: &PythonLaunch) -> impl Iterator<Item = (&str, &String)> {
    let conf = launch.application.conf.iter().filter(|_| launch.worker.is_some());
    conf.filter_map(|(key, value)| Some((key.strip_prefix(firesteel_common::pyspark::DRIVER_ENV)?, value)))
}

/// What `--py-files` adds to Python's path.
pub fn py_files(launch: &PythonLaunch) -> impl Iterator<Item = PathBuf> {
    let scratch = &launch.application.scratch_dir;
    let names = launch.program.pyspark.iter().flat_map(|script| &script.py_files);
    names.map(|name| if name.ends_with(".py") { scratch.clone() } else { scratch.join(name) })
}

pub fn interpreter(launch: &PythonLaunch, own: &Path) -> io::Result<OsString> {
    let usual = launch.worker.as_ref().and_then(|worker| worker.python.clone());
    let Some(named) = launch.application.conf.get(PYTHON.about.name) else {
        return Ok(usual.or_else(installed_with).map_or_else(|| "python3".into(), PathBuf::into_os_string));
    };
    let in_archive = launch.application.scratch_dir.join(named);
    Ok(match (in_archive.exists(), in_archive.is_symlink()) {
        (true, _) if named.contains('/') => in_archive.into(),
        (false, true) => {
            firesteel_spark_python::fitted(&in_archive, usual.as_deref(), &own.join("environment"))?.into()
        }
        _ => named.into(),
    })
}

/// The Python of the virtual environment that the wheel is installed in, as `uv tool` and pipx have one, unless the user is in another.
fn installed_with() -> Option<PathBuf> {
    let is_active = ["VIRTUAL_ENV", "CONDA_PREFIX"].into_iter().any(|name| env::var_os(name).is_some());
    let python = env::current_exe().ok()?.with_file_name("python3");
    (!is_active && python.parent()?.with_file_name("pyvenv.cfg").exists()).then_some(python)
}
