//! DuckDB's Python package, where `scripts/get-duckdb.sh` puts it, and the scripts in `tests/duckdb` that use it.

use crate::programs::target_dir;
use crate::tools;
use std::path::{Path, PathBuf};
use std::process::Command;

fn packages() -> PathBuf {
    target_dir().join("duckdb")
}

pub fn installed() -> Result<(), String> {
    match packages() {
        dir if dir.is_dir() => Ok(()),
        dir => Err(format!("DuckDB is not at {} (run scripts/get-duckdb.sh)", dir.display())),
    }
}

/// Says so where it is not.
pub fn is_there_for_tests() -> bool {
    tools::find("duckdb", packages()).is_some()
}

pub fn python(script: &str) -> Command {
    let mut command = Command::new("python3");
    command.arg("-B").arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("duckdb").join(script));
    command.env("PYTHONPATH", packages());
    command
}
