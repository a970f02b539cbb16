//! The job of `submit doctor`: a child that is started as users' code is, and tries to open paths.

use std::io;
use tokio::process::Command;

/// It opens each and reads nothing.
const SCRIPT: &str = r#"for path; do if (exec <"$path") 2>/dev/null; then printf '%s\n' "$path"; fi; done"#;

/// Prints those that it could open. `paths` has one in each line.
pub async fn run(paths: &str) -> io::Result<()> {
    let mut shell = Command::new("/bin/sh");
    firesteel_os::confinement::confine(
        shell.args(["-c", SCRIPT, "firesteel-doctor"]).args(paths.lines()).as_std_mut(),
    );
    let status = shell.status().await?;
    if status.success() {
        Ok(())
    } else {
        Err(io::Error::other(format!("its shell has ended with {status}")))
    }
}
