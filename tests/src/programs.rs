//! Where the programs under test are, and the build directory.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

static ELSEWHERE: OnceLock<PathBuf> = OnceLock::new();

/// Where `cargo build --workspace` has put this program, or the programs that belong to this test.
fn built() -> PathBuf {
    let me = std::env::current_exe().expect("own path");
    let directory = me.parent().expect("a directory");
    // Tests lie in PROFILE/build/PACKAGE/HASH/out.
    let levels = if directory.ends_with("out") { 4 } else { 0 };
    directory.ancestors().nth(levels).expect("a profile's directory").to_owned()
}

/// With the profiles' directories, test data, and what `scripts/get-*.sh` install.
pub fn target_dir() -> PathBuf {
    built().parent().expect("programs lie in target/release").to_owned()
}

/// A program of this workspace.
pub fn binary(name: &str) -> PathBuf {
    let path = ELSEWHERE.get().cloned().unwrap_or_else(built).join(name);
    assert!(path.exists(), "{} is missing: run scripts/test.sh, which builds it first", path.display());
    path
}

/// Has [`binary`] name the programs of another build from now on.
pub fn take_from(dir: &Path) {
    ELSEWHERE.set(dir.to_owned()).expect("it is said once");
}

/// Parses a flag that names another build's programs. A cluster would take this build's for one that is missing.
pub fn directory(dir: &str) -> Result<PathBuf, String> {
    let dir = std::fs::canonicalize(dir).map_err(|error| error.to_string())?;
    let names =
        ["firesteel-master", "firesteel-worker", "firesteel-supervisor", "firesteel-engine", "submit"];
    match names.into_iter().find(|name| !dir.join(name).is_file()) {
        Some(name) => Err(format!("{name} is not there; name a build's target/release")),
        None => Ok(dir),
    }
}
