//! Which Java runs jars and JDBC drivers.

use std::env;
use std::path::{Path, PathBuf};

/// That of `JAVA_HOME`, else the first on the path.
pub fn find_java() -> Option<PathBuf> {
    let home = env::var_os("JAVA_HOME").map(|home| Path::new(&home).join("bin"));
    let path = env::var_os("PATH").unwrap_or_default();
    home.into_iter()
        .chain(env::split_paths(&path))
        .map(|directory| directory.join("java"))
        .find(|java| java.is_file())
}
