//! A master as a child process, which cannot outlive us.

use super::coordinator::Addresses;
use crate::exit::{Exit, Failure};
use firesteel_os::TiedChild;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

pub const PROGRAM: &str = "firesteel-master";

/// One of the programs that are installed together with this one.
pub fn sibling(name: &str) -> Result<PathBuf, Failure> {
    let path = std::env::current_exe()?.with_file_name(name);
    if !path.is_file() {
        return Err(Failure::usage(format!("this needs the program {}", path.display()))
            .hint("the wheel, the archive and the image have all five programs"));
    }
    Ok(path)
}

pub struct OwnMaster {
    child: TiedChild,
    pub addresses: Addresses,
}

impl OwnMaster {
    /// Returns once its ports answer. Those that `flags` do not name are any free ones.
    pub async fn start(data_dir: &Path, flags: Vec<OsString>) -> Result<Self, Failure> {
        let failed = |why: &dyn std::fmt::Display| {
            Failure::new(Exit::ApplicationFailed, format!("cannot start a master: {why}"))
        };
        let mut command = Command::new(sibling(PROGRAM)?);
        command
            .args([
                "--port=0",
                "--raft-port=0",
                "--webui-port=0",
                "--connect-port=none",
                "--log-level=error",
                "--data-dir",
            ])
            .arg(data_dir)
            .args(flags)
            // The user's variables describe another cluster.
            .env_clear()
            // YARN sets it, because it counts the virtual memory of glibc's arenas.
            .envs(std::env::var_os("MALLOC_ARENA_MAX").map(|count| ("MALLOC_ARENA_MAX", count)))
            .stdin(Stdio::null())
            .stdout(Stdio::piped());
        let mut child = TiedChild::spawn(&mut command).map_err(|error| failed(&error))?;

        let mut line = String::new();
        if let Some(stdout) = child.stdout.take() {
            BufReader::new(stdout).read_line(&mut line).await.map_err(|error| failed(&error))?;
        }
        let ready = line.trim().strip_prefix("master ").and_then(|rest| rest.split_once(" ready, web UI "));
        let (master, ui_url) =
            ready.ok_or_else(|| failed(&"it has ended at once, and the line above says why"))?;
        Ok(Self { child, addresses: Addresses { master: master.to_owned(), ui_url: ui_url.to_owned() } })
    }

    /// Returns only if it ends by itself.
    pub async fn ended(&mut self) -> String {
        match self.child.wait().await {
            Ok(status) => format!("the master has ended ({status})"),
            Err(error) => format!("cannot wait for the master: {error}"),
        }
    }

    /// Its state is of no use afterwards.
    pub async fn kill(mut self) {
        // An error says that it has ended already.
        let _ = self.child.kill().await;
    }
}
