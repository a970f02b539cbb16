//! `firesteel.submit.killOnExit`. Airflow ends `spark-submit` with SIGKILL, so another process has to kill the application.

use super::Run;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

/// Runs its arguments if its standard input ends without a line.
const WATCHDOG: &str = r#"read -r line || exec "$@""#;

pub fn is_airflows_task() -> bool {
    std::env::var_os("AIRFLOW_CTX_TASK_ID").is_some()
}

pub struct Watchdog(Child);

impl Watchdog {
    pub fn start(run: &Run, id: &str) -> io::Result<Self> {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", WATCHDOG, "firesteel-watchdog"]).arg(std::env::current_exe()?);
        command.args(["--master", &run.master]);
        command.args(run.settings.security_dir.iter().flat_map(|directory| ["--security-dir", directory]));
        command.args(["kill", "--yes", id]);

        // Schedulers kill the whole process group, and read the output until its last writer has gone.
        command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        command.spawn().map(Self)
    }

    /// A watchdog that is only dropped kills the application, unless it has ended.
    pub fn dismiss(mut self) {
        if let Some(mut input) = self.0.stdin.take() {
            drop(input.write_all(b"\n"));
        }
        drop(self.0.wait());
    }
}
