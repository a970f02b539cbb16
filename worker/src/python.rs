//! The Python that runs PySpark scripts here, and what it has.

use firesteel_common::WorkerPython;
use serde::Deserialize;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::sync::watch;

/// Packages may be installed while the worker runs.
const LOOK_AGAIN: Duration = Duration::from_secs(60);
const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Python {
    pub executable: Option<PathBuf>,
    /// Where it is installed: readable for scripts, and never writable.
    pub prefixes: Vec<PathBuf>,
    /// Its `sys.path`, which may lead out of these.
    pub packages: Vec<PathBuf>,
    #[serde(flatten)]
    pub versions: WorkerPython,
}

/// `None` until the first look has ended; the worker's start does not wait for it.
pub type Found = watch::Receiver<Option<Python>>;

/// Looks at the Python that was named, else at the one beside this program, else at the one on the path.
pub fn watch(named: Option<PathBuf>) -> Found {
    let beside =
        || std::env::current_exe().ok().map(|own| own.with_file_name("python3")).filter(|path| path.exists());
    let is_named = named.is_some();
    let program = named.or_else(beside).unwrap_or_else(|| PathBuf::from("python3"));
    let (tell, found) = watch::channel(None);
    tokio::spawn(async move {
        // It runs once, with the worker's rights. Later looks only read files, which payloads may have written.
        let mut python = ask(&program).await.unwrap_or_default();
        if is_named && python.executable.is_none() {
            tracing::warn!(
                "--python {} does not run, so this worker takes no PySpark script",
                program.display()
            );
        }
        loop {
            let packages = python.packages.clone();
            let version =
                tokio::task::spawn_blocking(move || packages.iter().find_map(|path| pyspark_version(path)));
            python.versions.pyspark = version.await.ok().flatten().unwrap_or_default();
            if tell.send(Some(python.clone())).is_err() {
                return;
            }
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    });
    found
}

async fn ask(program: &Path) -> Option<Python> {
    const QUESTION: &str = "import json, sys; print(json.dumps({'executable': sys.executable, 'prefixes': [sys.prefix, sys.base_prefix], \
                            'version': '%d.%d' % sys.version_info[:2], 'pyspark': '', 'packages': sys.path}))";
    let mut command = tokio::process::Command::new(program);
    let answer = command.args(["-I", "-c", QUESTION]).stdin(Stdio::null()).kill_on_drop(true).output();
    serde_json::from_slice(&tokio::time::timeout(PATIENCE, answer).await.ok()?.ok()?.stdout).ok()
}

fn pyspark_version(packages: &Path) -> Option<String> {
    let file = packages.join("pyspark/version.py");
    file.metadata().ok().filter(|found| found.is_file() && found.len() < 1 << 16)?;
    let text = std::fs::read_to_string(file).ok()?;
    Some(text.rsplit_once("__version__")?.1.split(['"', '\'']).nth(1)?.to_owned())
}
