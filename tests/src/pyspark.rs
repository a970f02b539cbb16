//! Clusters whose workers and submitter have PySpark's client.

use crate::cluster::{Cluster, Run};
use crate::programs::target_dir;
use crate::tools;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The Python of the [`environment`], which has the newest pandas that PySpark takes.
pub const PYTHON: &str = "bin/python";
/// A second Python below the [`environment`]: 3.14, with pandas 2.
pub const WITH_PANDAS_2: &str = "pandas-2/bin/python";

/// Where `scripts/get-pyspark.sh` puts it: beside `release`.
pub fn environment() -> PathBuf {
    target_dir().join("pyspark")
}

/// A file below `tests/pyspark`.
pub fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("pyspark").join(name)
}

/// The names of the scripts in a folder below `tests/pyspark`, sorted and without `.py`.
pub fn scripts_in(folder: &str) -> Vec<String> {
    let entries = std::fs::read_dir(file(folder)).expect("a folder of scripts");
    let files = entries.filter_map(|entry| entry.expect("an entry").file_name().into_string().ok());
    let mut names: Vec<String> =
        files.filter_map(|name| name.strip_suffix(".py").map(str::to_owned)).collect();
    assert!(!names.is_empty(), "no script in {folder:?}");

    names.sort();
    names
}

/// The tool of `tests/suites.toml` that brings a path below the [`environment`].
fn tool_with(part: &str) -> String {
    let argument = match part {
        "versions" | "bin" | PYTHON | "pytest" => "client",
        "hatchling" | "py4j" => "wheel",
        "releases" | "oldest" | "delta-3" | WITH_PANDAS_2 => "releases",
        _ if part.starts_with("releases/pyspark-4") => "full",
        _ if part.starts_with("releases/") => "releases",
        library => library,
    };
    format!("pyspark {argument}")
}

/// A part of the [`environment`]. `None`, and a word about it, where that is not installed.
pub fn installed(part: &str) -> Option<PathBuf> {
    tools::find(&tool_with(part), environment().join(part))
}

/// A directory of the [`environment`] with packages, for `PYTHONPATH`.
pub fn library(name: &str) -> PathBuf {
    tools::declare_use(&tool_with(name));
    environment().join(name)
}

/// The cluster with so many more workers, which have the client. `None`, and a word about it, where that is not installed.
pub fn with_workers(cluster: Cluster, workers: usize) -> Option<Cluster> {
    with_workers_of(PYTHON, cluster, workers)
}

/// [`with_workers`], which have [`PYTHON`] or [`WITH_PANDAS_2`].
pub fn with_workers_of(python: &str, mut cluster: Cluster, workers: usize) -> Option<Cluster> {
    installed("versions")?;
    cluster.worker_args.push(format!("--python={}", installed(python)?.display()));
    for _ in 0..workers {
        cluster.add_worker();
    }
    Some(cluster)
}

/// `submit` from the cluster's directory, in UTC, as from a shell in which the environment is active.
pub fn submit(cluster: &Cluster, flags: &[&str], script: &Path) -> Command {
    let mut command = cluster.submit(flags);
    let path = format!("{}/bin:{}", environment().display(), std::env::var("PATH").unwrap_or_default());
    command.arg(script).env("PATH", path).env("TZ", "UTC").current_dir(cluster.dir());
    command.env_remove("PYSPARK_PYTHON").env_remove("PYSPARK_DRIVER_PYTHON");
    command
}

/// What a script prints that has to succeed.
pub fn printed(command: &mut Command) -> String {
    let run = Run::of(command.output().expect("it runs"));
    assert_eq!(run.code, 0, "{command:?}\n{}\n{}", run.stdout, run.stderr);
    run.stdout
}
