//! What a restarted worker finds of a process that an earlier run of it has launched: a directory `run/APP/PROCESS/` for each,
//! which is there before the supervisor is and goes when the masters no longer ask for the process.
//!
//! ```text
//! launch       what the worker knows of it
//! lock         held (flock) by the supervisor as long as it lives
//! supervisor   who that is
//! control      its socket
//! end          its last words
//! ```
//!
//! They are for the restart of a daemon on a running machine: after a reboot nothing of them is true, so they are not synced. The next
//! run may be of another version: a field that one of them does not know needs a default, or what runs would end with the upgrade.

use crate::boot::boot_id;
use crate::sandbox::spec::Groups;
use crate::supervisor::spec::Report;
use firesteel_common::{ProcessId, Resources, Secret};
use rustix::fs::{AtFlags, FlockOperation, Mode, OFlags};
use rustix::io::Errno;
use rustix::process::Pid;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};

const LAUNCH: &str = "launch";
const SUPERVISOR: &str = "supervisor";
const END: &str = "end";
const CONTROL: &str = "control";
pub const LOCK: &str = "lock";
/// A bound against a broken disk; facts and reasons are short.
const BYTES_MAX: u64 = 1 << 20;

/// What the worker knows of a process, written by it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default = "LaunchRecord::unknown")]
pub struct LaunchRecord {
    pub resources: Resources,
    pub application_name: Option<String>,
    pub user: Option<String>,
    pub grant_index: u64,
    /// Milliseconds since 1970.
    pub launched_ms: u64,
    /// Whether it must not outlive the worker's lease. A supervisor without a worker reads it here.
    pub bound_to_lease: bool,
    /// The supervisor takes a caller that says this for its worker.
    pub key: Secret,
}

impl LaunchRecord {
    /// The record of a launch whose own is lost. It is bound to the lease, which is the safe side.
    pub fn unknown() -> Self {
        Self {
            resources: Resources::default(),
            application_name: None,
            user: None,
            grant_index: 0,
            launched_ms: 0,
            bound_to_lease: true,
            key: Secret::new(""),
        }
    }
}

/// Who a supervisor is, written by itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SupervisorRecord {
    pub boot_id: String,
    pub pid: i32,
    /// When it was started, in the kernel's ticks since boot: tells it from a later process of the same id.
    pub start_ticks: u64,
    pub uid: u32,
    /// The control groups of its payload.
    pub groups: Option<Groups>,
}

impl SupervisorRecord {
    /// Of this process. The error is in words for the user.
    pub fn own(groups: Option<Groups>) -> Result<Self, String> {
        let (pid, start_ticks) = own_process().ok_or("cannot read when this process was started")?;
        Ok(Self {
            boot_id: boot_id().ok_or("the system does not say which boot this is")?,
            pid,
            start_ticks,
            uid: rustix::process::getuid().as_raw(),
            groups,
        })
    }

    /// Whether the process of this id is the one that wrote the record, as far as the system tells.
    pub fn is_true(&self) -> bool {
        // Negative ones stand for groups, or nothing.
        let Some(pid) = Some(self.pid).filter(|pid| *pid > 0).and_then(Pid::from_raw) else { return false };
        boot_id().as_deref() == Some(self.boot_id.as_str())
            && self.uid == rustix::process::getuid().as_raw()
            && start_ticks(pid) == Some(self.start_ticks)
    }
}

/// Id and start time of this process: together they tell it from every other one of this boot.
pub fn own_process() -> Option<(i32, u64)> {
    let pid = rustix::process::getpid();
    Some((pid.as_raw_nonzero().get(), start_ticks(pid)?))
}

fn start_ticks(pid: Pid) -> Option<u64> {
    let stat = std::fs::read(format!("/proc/{}/stat", pid.as_raw_nonzero())).ok()?;
    // The second field is the program's name in parentheses and may hold anything.
    let after_name = stat.iter().rposition(|b| *b == b')')? + 1;
    std::str::from_utf8(&stat[after_name..]).ok()?.split_ascii_whitespace().nth(19)?.parse().ok()
}

/// The directory of one process, open: what is put in its place later is not followed.
#[derive(Debug)]
pub struct RecordDir {
    fd: OwnedFd,
    path: PathBuf,
}

impl RecordDir {
    pub fn open(path: &Path) -> io::Result<Self> {
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        Ok(Self { fd: rustix::fs::open(path, flags, Mode::empty())?, path: path.to_owned() })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    fn fd(&self) -> BorrowedFd<'_> {
        self.fd.as_fd()
    }

    /// Short enough for a socket's address, however long the directory's own path is.
    pub fn control(&self) -> PathBuf {
        PathBuf::from(format!("/proc/self/fd/{}/{CONTROL}", self.fd.as_raw_fd()))
    }

    /// Only for the worker's own user.
    pub fn close_control(&self) -> io::Result<()> {
        Ok(rustix::fs::chmodat(self.fd(), CONTROL, Mode::RUSR | Mode::WUSR, AtFlags::empty())?)
    }

    pub fn launch(&self) -> io::Result<Option<LaunchRecord>> {
        self.get(LAUNCH)
    }

    pub fn put_launch(&self, record: &LaunchRecord) -> io::Result<()> {
        self.put(LAUNCH, record)
    }

    pub fn supervisor(&self) -> io::Result<Option<SupervisorRecord>> {
        self.get(SUPERVISOR)
    }

    pub fn put_supervisor(&self, record: &SupervisorRecord) -> io::Result<()> {
        self.put(SUPERVISOR, record)
    }

    /// The last words of a supervisor that has ended in good order, as far as this version understands them.
    pub fn end(&self) -> io::Result<Option<Vec<Report>>> {
        let said: Option<Vec<serde_json::Value>> = self.get(END)?;
        let understood = |report| serde_json::from_value(report).ok();
        Ok(said.map(|reports| reports.into_iter().filter_map(understood).collect()))
    }

    pub fn put_end(&self, reports: &[Report]) -> io::Result<()> {
        self.put(END, &reports)
    }

    /// Whether nobody holds the lock: nothing of the process lives, and nothing of it will, since its supervisor looks for its worker
    /// after it has taken the lock.
    pub fn is_unlocked(&self) -> io::Result<bool> {
        let flags = OFlags::RDWR | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let file = rustix::fs::openat(self.fd(), LOCK, flags, Mode::RUSR | Mode::WUSR)?;
        match rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(true),
            Err(Errno::WOULDBLOCK) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// `None` when it is not there; what is not valid is an error.
    fn get<T: DeserializeOwned>(&self, name: &str) -> io::Result<Option<T>> {
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::CLOEXEC | OFlags::NONBLOCK;
        let file = match rustix::fs::openat(self.fd(), name, flags, Mode::empty()) {
            Ok(fd) => File::from(fd),
            Err(Errno::NOENT) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        let mut text = Vec::new();
        file.take(BYTES_MAX).read_to_end(&mut text)?;
        serde_json::from_slice(&text).map(Some).map_err(io::Error::from)
    }

    /// Readers see the old content or the new.
    fn put<T: Serialize>(&self, name: &str, value: &T) -> io::Result<()> {
        let temporary = format!(".{name}.tmp");
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::TRUNC | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let fd = rustix::fs::openat(self.fd(), &temporary, flags, Mode::RUSR | Mode::WUSR)?;
        File::from(fd).write_all(&serde_json::to_vec(value)?)?;
        Ok(rustix::fs::renameat(self.fd(), &temporary, self.fd(), name)?)
    }
}

/// The processes that have a directory below `root`, which is the worker's own. What is not named like a process is left alone, and an
/// application's directory that cannot be read hides no other.
pub fn list(root: &Path) -> io::Result<Vec<ProcessId>> {
    let names = |path: &Path| -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(path)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                names.extend(entry.file_name().into_string());
            }
        }
        Ok(names)
    };
    let mut found = Vec::new();
    for application in names(root)? {
        let Ok(id) = application.parse::<firesteel_common::ApplicationId>() else { continue };
        let processes = names(&root.join(&application)).unwrap_or_else(|error| {
            tracing::warn!(application = %id, "cannot look through its directory in {}: {error}", root.display());
            Vec::new()
        });
        found.extend(processes.iter().filter_map(|name| ProcessId::from_name(id.clone(), name).ok()));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::supervisor::spec::End;

    #[test]
    fn a_record_is_true_of_the_process_that_wrote_it_and_of_no_other() {
        let own = SupervisorRecord::own(None).unwrap();
        assert!(own.is_true());
        let changed = |change: &dyn Fn(&mut SupervisorRecord)| {
            let mut record = own.clone();
            change(&mut record);
            record.is_true()
        };
        assert!(!changed(&|r| r.boot_id = "another".into()));
        assert!(!changed(&|r| r.start_ticks += 1), "a later process of the same id");
        assert!(!changed(&|r| r.uid += 1));
        for pid in [1, 0, -1, i32::MAX] {
            assert!(!changed(&|r| r.pid = pid), "{pid}");
        }
    }

    #[test]
    fn records_are_replaced_whole_and_what_is_broken_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let records = RecordDir::open(dir.path()).unwrap();
        assert_eq!(records.launch().unwrap(), None);
        let mut launch = LaunchRecord {
            resources: Resources::new(1, 512),
            application_name: None,
            user: None,
            grant_index: 7,
            launched_ms: 1,
            bound_to_lease: true,
            key: Secret::new("k"),
        };
        records.put_launch(&launch).unwrap();
        launch.bound_to_lease = false;
        records.put_launch(&launch).unwrap();
        assert_eq!(records.launch().unwrap(), Some(launch));
        std::fs::write(dir.path().join(END), "{").unwrap();
        assert!(records.end().is_err());
        std::os::unix::fs::symlink("/etc/passwd", dir.path().join(SUPERVISOR)).unwrap();
        assert!(records.supervisor().is_err());
    }

    /// As version 0.1 writes them.
    #[test]
    fn records_of_other_versions_are_understood() {
        let written = r#"{"resources":{"cores":1,"memory_mib":512},"application_name":"report","user":null,
            "grant_index":7,"launched_ms":1,"bound_to_lease":false,"key":"k"}"#;
        let parse = |text: &str| serde_json::from_str::<LaunchRecord>(text).unwrap();
        let launch = parse(written);
        assert_eq!((launch.grant_index, launch.bound_to_lease, launch.key.expose()), (7, false, "k"));
        assert_eq!(parse(&written.replace("\"user\"", "\"later\":{\"x\":[1]},\"user\"")), launch);
        let lacking = parse(&written.replace("\"bound_to_lease\":false,", ""));
        assert_eq!(lacking, LaunchRecord { bound_to_lease: true, ..launch }, "the safe side");

        let written = r#"{"boot_id":"b","pid":7,"start_ticks":9,"uid":0,"groups":{"home":{"places":{"memory":
            {"version":"v1","dir":"/m"}},"unified":"/u","why_not":{"cpu":"no"}},"name":"firesteel-1"}}"#;
        let parse = |text: &str| serde_json::from_str::<SupervisorRecord>(text).unwrap();
        let supervisor = parse(written);
        let home = &supervisor.groups.as_ref().unwrap().home;
        assert_eq!((home.places.len(), home.unified.as_deref()), (1, Some(Path::new("/u"))));
        assert_eq!(parse(&written.replace("\"unified\"", "\"later\":1,\"unified\"")), supervisor);
        let lacking = parse(&written.replace(",\"why_not\":{\"cpu\":\"no\"}", ""));
        assert!(lacking.groups.unwrap().home.why_not.is_empty());

        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(END), r#"[{"later":{"x":1}},{"ended":{"exit_code":3}}]"#).unwrap();
        let end = RecordDir::open(dir.path()).unwrap().end().unwrap();
        assert_eq!(end, Some(vec![Report::Ended(End::ExitCode(3))]));
    }

    #[test]
    fn a_lock_tells_whether_somebody_lives() {
        let dir = tempfile::tempdir().unwrap();
        let records = RecordDir::open(dir.path()).unwrap();
        assert!(records.is_unlocked().unwrap());
        let held = File::open(dir.path().join(LOCK)).unwrap();
        rustix::fs::flock(&held, FlockOperation::LockShared).unwrap();
        assert!(!records.is_unlocked().unwrap());
    }

    #[test]
    fn only_what_is_named_like_a_process_is_listed() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["app-1/executor-3", "app-1/driver-0", "app-1/x", "lost+found/executor-1", "app-2"] {
            std::fs::create_dir_all(dir.path().join(name)).unwrap();
        }
        std::os::unix::fs::symlink(dir.path().join("app-1"), dir.path().join("app-3")).unwrap();
        let mut names: Vec<String> = list(dir.path())
            .unwrap()
            .iter()
            .map(|id| format!("{} {}", id.application(), id.name()))
            .collect();
        names.sort();
        assert_eq!(names, ["app-1 driver-0", "app-1 executor-3"]);
    }
}
