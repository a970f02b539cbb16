//! The trial payload of a starting worker: it says what of its isolation does not hold.

use super::axis::Axis;
use crate::supervisor::in_words;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;

/// First argument of `firesteel-supervisor` as a probing payload; then a path that has to be out of reach, and the program that has
/// to be within.
pub const PROBE_FLAG: &str = "--probe";

/// Something that is possible and should not be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Complaint {
    pub axis: Axis,
    pub what: String,
}

/// The probing payload, run inside the isolation. The error is something that every payload has to be able to do.
pub fn look_around(hidden: &Path, program: &Path) -> Result<Vec<Complaint>, String> {
    let mut complaints = Vec::new();
    let mut complain = |axis, what: &str| complaints.push(Complaint { axis, what: what.to_owned() });
    if std::fs::File::open(hidden).is_ok() {
        complain(Axis::Files, "the worker's directory could be read");
    }
    if std::fs::File::options().append(true).open("/etc/passwd").is_ok() {
        complain(Axis::Files, "/etc/passwd could be written");
    }
    if std::fs::File::options().append(true).open(program).is_ok() {
        complain(Axis::Files, "the worker's program could be written");
    }
    if !rustix::thread::capabilities(None)
        .is_ok_and(|sets| sets.permitted.is_empty() && sets.effective.is_empty())
    {
        complain(Axis::Identity, "there were capabilities left");
    }
    if !rustix::thread::no_new_privs().unwrap_or(false) {
        complain(Axis::Identity, "new privileges could be gained");
    }
    // SAFETY: plain numbers; this process has one thread. The flag is one that is refused by the filter alone.
    if unsafe { libc::unshare(libc::CLONE_FS) } == 0 {
        complain(Axis::Syscalls, "a refused system call was allowed");
    }
    if std::net::TcpListener::bind(("127.0.0.1", 9)).is_ok() {
        complain(Axis::Network, "a chosen port could be listened on");
    }
    let needed = |what: &str, result: io::Result<()>| {
        result.map_err(|error| format!("it cannot {what}: {}", in_words(&error)))
    };
    needed("write to its directory", std::fs::write("probe", "x"))?;
    // An image need not have it.
    if std::fs::exists("/etc/passwd").unwrap_or(true) {
        needed("read /etc/passwd", std::fs::read("/etc/passwd").map(drop))?;
    }
    needed("read /proc/self/stat", std::fs::read("/proc/self/stat").map(drop))?;
    needed("write to /dev/null", std::fs::write("/dev/null", "x"))?;
    needed("listen on a free port", std::net::TcpListener::bind(("127.0.0.1", 0)).map(drop))?;
    needed("start a thread", std::thread::Builder::new().spawn(|| {}).map(|thread| drop(thread.join())))?;
    // An engine that is not there is told of elsewhere.
    if program.try_exists().unwrap_or(true) {
        // Landlock has no say in the second, which asks about the rights of a user: that of this process, not of who started it.
        needed(&format!("read {}", program.display()), std::fs::File::open(program).map(drop))?;
        let access = rustix::fs::accessat(
            rustix::fs::CWD,
            program,
            rustix::fs::Access::EXEC_OK,
            rustix::fs::AtFlags::EACCESS,
        );
        needed(&format!("execute {}", program.display()), access.map_err(io::Error::from))?;
    }
    Ok(complaints)
}
