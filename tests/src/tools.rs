//! Programs and libraries that `scripts/get-*.sh` install. A tool has the name that it has in
//! `tests/suites.toml`: `minio` is what `scripts/get-minio.sh` installs, and `pyspark delta` what
//! `scripts/get-pyspark.sh delta` does.

use crate::missing_tool;
use std::path::PathBuf;

/// Tells `scripts/test.sh` that this test needs a tool. The run fails if the test's suite does not list it.
pub fn declare_use(tool: &str) {
    if std::env::var_os("NEXTEST").is_some() {
        eprintln!("USES TOOL: {tool}");
    }
}

/// A file or directory of a tool. `None`, and a word about it, where that is not installed.
///
/// # Panics
/// Without it where tools are required.
pub fn find(tool: &str, path: PathBuf) -> Option<PathBuf> {
    declare_use(tool);
    if path.exists() {
        return Some(path);
    }

    let (script, arguments) = tool.split_at(tool.find(' ').unwrap_or(tool.len()));
    missing_tool(&format!("there is no {} (run scripts/get-{script}.sh{arguments})", path.display()));
    None
}
