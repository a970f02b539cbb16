//! Clusters whose workers and submitter have PySpark's client.

use crate::cluster::{Cluster, Run};
use crate::programs::target_dir;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Where this is set, a missing client fails the tests.
pub const REQUIRED: &str = "FIRESTEEL_REQUIRE_PYTHON";

/// Where `scripts/get-pyspark.sh` puts it: beside `release`.
pub fn environment() -> PathBuf {
    target_dir().join("pyspark")
}

/// A file below `tests/pyspark`.
pub fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("pyspark").join(name)
}

/// A part of the [`environment`]. `None`, and a word about it, where that is not installed.
pub fn installed(part: &str) -> Option<PathBuf> {
    let path = environment().join(part);
    if !path.exists() {
        not_tested(&format!("there is no {} (run scripts/get-pyspark.sh)", path.display()), REQUIRED);
    }
    path.exists().then_some(path)
}

/// Fails where the variable `required` is set.
pub fn not_tested(why: &str, required: &str) {
    let text = format!("NOT TESTED: PySpark: {why}");
    assert!(std::env::var_os(required).is_none_or(|value| value.is_empty()), "{text}");
    // Past the test harness, which keeps the output of tests that pass.
    let _ = writeln!(std::io::stderr(), "{text}");
}

/// The cluster with so many more workers, which have the client. `None`, and a word about it, where that is not installed.
pub fn with_workers(mut cluster: Cluster, workers: usize) -> Option<Cluster> {
    installed("versions")?;
    cluster.worker_args.push(format!("--python={}/bin/python", environment().display()));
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
