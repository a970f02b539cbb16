//! What the worker tells its supervisor (one JSON line on standard input) and hears back (JSON lines on standard output).

use crate::log_files;
use crate::sandbox::axis::Shortfall;
use crate::sandbox::excess::Excess;
use crate::sandbox::facts::{Facts, Lost};
use crate::sandbox::spec::Sandbox;
use firesteel_common::Secret;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The descriptor on which the payload finds its launch document.
pub const LAUNCH_FD: i32 = 3;
/// The descriptor to which an executor writes `HOST:PORT\n` once it listens.
pub const READY_FD: i32 = 4;

/// Single bytes that the worker sends after the [`Spec`]. The end of the pipe means that the worker is gone.
pub mod command {
    /// SIGTERM to the leader; SIGKILL to everything after the grace period.
    pub const TERMINATE: u8 = b'T';
    /// SIGKILL to everything, now.
    pub const KILL: u8 = b'K';
    /// From the run that has taken over: it looks after the lease itself now.
    pub const TENDED: u8 = b'L';
}

/// A payload and what it gets.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Spec {
    /// The program (an absolute path) and its arguments. No secrets: anyone can read them in `ps`.
    pub argv: Vec<String>,
    /// An inherited descriptor of the program; `None`: it is opened by its name.
    #[serde(default)]
    pub program: Option<i32>,
    /// The whole environment of the payload.
    pub env: BTreeMap<String, String>,
    /// Working directory; removed at the end. Must exist.
    pub scratch_dir: PathBuf,
    /// Files below directories of the worker's own. They are written by the supervisor.
    pub stdout: PathBuf,
    pub stderr: PathBuf,
    #[serde(default)]
    pub logs: Logs,
    /// The launch document. Secret, because it holds the application's token.
    pub launch: Secret,
    /// Whether the payload gets [`READY_FD`].
    pub ready: bool,
    /// Soft and hard limit of open descriptors, as far as the supervisor's own hard limit allows.
    pub open_files_max: u64,
    pub grace_ms: u64,
    /// Held shared while anything of the payload may live: a restarted worker looks for it before it touches the directories.
    pub lock: PathBuf,
    /// `None`: it ends as soon as its worker is gone.
    #[serde(default)]
    pub keep: Option<Keep>,
    #[serde(default)]
    pub sandbox: Sandbox,
}

/// What lets a supervisor outlive its worker.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Keep {
    /// Its directory, see [`crate::records`].
    pub dir: PathBuf,
    /// Who says this is its worker.
    pub key: Secret,
    /// How long it goes on without one.
    pub grace_ms: u64,
    /// The file in which the worker keeps the end of its lease.
    pub lease: PathBuf,
}

/// How what the payload writes is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Logs {
    pub limits: log_files::Limits,
    /// Standard output is a result: one file, written by the payload itself, so that it waits for the disk and nothing is dropped.
    pub keeps_stdout: bool,
}

/// What the supervisor tells, in this order: `started`, `ready` (executors), `exceeded` or `abandoned` (if that ended it), `ended`; or
/// `launch_failed` alone. The next run of a worker that was killed is told all of it again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Report {
    Started {
        pid: u32,
        /// What is in force.
        facts: Box<Facts>,
    },
    Ready {
        address: String,
    },
    LaunchFailed {
        reason: String,
        /// Where less would have been in force than was required.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        shortfalls: Vec<Shortfall>,
        /// What the worker has promised and did not work, also where the axis is as far enforced without it.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        lost: Vec<Lost>,
    },
    /// Why everything of the payload is being killed, or has been by the kernel.
    Exceeded(Excess),
    /// Everything is being killed, because there was no worker for so long, or because the lease ran out that it was bound to.
    Abandoned {
        after_ms: u64,
        lease_is_over: bool,
    },
    /// Nothing of the payload runs any more and its scratch directory is gone.
    Ended(End),
}

impl Report {
    /// Nothing comes after it.
    pub fn is_last(&self) -> bool {
        matches!(self, Self::LaunchFailed { .. } | Self::Ended(_))
    }
}

/// How the payload's leader ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum End {
    ExitCode(i32),
    Signal(i32),
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sandbox::facts::Outcome;

    #[test]
    fn reports_read_as_documented() {
        for (report, json) in [
            (Report::Ready { address: "h:1".into() }, r#"{"ready":{"address":"h:1"}}"#),
            (
                Report::LaunchFailed { reason: "x".into(), shortfalls: vec![], lost: vec![] },
                r#"{"launch_failed":{"reason":"x"}}"#,
            ),
            (Report::Exceeded(Excess::Pids { max: 2 }), r#"{"exceeded":{"pids":{"max":2}}}"#),
            (Report::Ended(End::ExitCode(3)), r#"{"ended":{"exit_code":3}}"#),
            (Report::Ended(End::Signal(9)), r#"{"ended":{"signal":9}}"#),
        ] {
            assert_eq!(serde_json::to_string(&report).unwrap(), json);
            assert_eq!(serde_json::from_str::<Report>(json).unwrap(), report);
        }
        let started = Report::Started { pid: 7, facts: Box::default() };
        let json = serde_json::to_string(&started).unwrap();
        assert!(json.starts_with(r#"{"started":{"pid":7,"facts":{"#), "{json}");
        assert_eq!(serde_json::from_str::<Report>(&json).unwrap(), started);
    }

    /// An upgraded worker takes over what the version before has started, and one that goes back what a later one has.
    #[test]
    fn what_is_in_force_is_understood_from_other_versions() {
        // As version 0.1 says it.
        const STARTED: &str = r#"{"started":{"pid":7,"facts":{"own_user":"skipped","unprivileged":"done","is_root":true,
            "pid_namespace":"done","in_user_namespace":false,"mounts":{"failed":"no"},"landlock":"done","landlock_abi":4,
            "refused_ports":[7078],"confined":false,"seccomp":"done","memory_group":"done","pids_group":"done",
            "cpu_group":"done","kill_group":"skipped","watched":true}}}"#;
        let facts = |json: &str| match serde_json::from_str(json) {
            Ok(Report::Started { pid: 7, facts }) => *facts,
            other => panic!("{other:?}"),
        };
        let known = facts(STARTED);
        assert_eq!(known.mounts, Outcome::Failed("no".into()));
        assert!(known.unprivileged.is_done() && known.watched);
        assert_eq!(facts(&STARTED.replace("\"watched\"", "\"later\":\"done\",\"watched\"")), known);
        assert!(!facts(&STARTED.replace(",\"watched\":true", "")).watched);
    }
}
