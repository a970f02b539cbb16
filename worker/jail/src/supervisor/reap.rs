//! Waiting for and killing what descends from this process.
//!
//! The supervisor is a subreaper: whatever the payload forks, double-forks or puts into a session of its own becomes a
//! direct child here as soon as its parent is gone. Only direct children are ever signalled: nobody else reaps them, so
//! their process ids cannot have been reused.

use super::spec::End;
use crate::sandbox::cgroup::Group;
use rustix::event::{PollFd, PollFlags, Timespec};
use rustix::fd::{AsFd, BorrowedFd, FromRawFd, OwnedFd};
use rustix::io::Errno;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, WaitOptions, WaitStatus};
use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

/// Readable when a child has changed state.
pub struct ChildEvents(OwnedFd);

impl ChildEvents {
    /// Blocks SIGCHLD in this (the only) thread and takes it from a descriptor instead.
    pub fn new() -> io::Result<Self> {
        // SAFETY: the set is ours and initialised by sigemptyset; signalfd returns a new descriptor or -1.
        unsafe {
            let mut set = std::mem::zeroed::<libc::sigset_t>();
            libc::sigemptyset(&mut set);
            libc::sigaddset(&mut set, libc::SIGCHLD);
            if libc::sigprocmask(libc::SIG_BLOCK, &set, std::ptr::null_mut()) != 0 {
                return Err(io::Error::last_os_error());
            }
            let fd = libc::signalfd(-1, &set, libc::SFD_CLOEXEC | libc::SFD_NONBLOCK);
            if fd < 0 {
                return Err(io::Error::last_os_error());
            }
            Ok(Self(OwnedFd::from_raw_fd(fd)))
        }
    }

    pub fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }

    /// Takes the pending signal, so that the descriptor becomes unreadable until the next one. Call before looking at children.
    pub fn clear(&self) {
        let mut buffer = [0u8; size_of::<libc::signalfd_siginfo>()];
        while rustix::io::read(&self.0, &mut buffer).is_ok_and(|n| n > 0) {}
    }

    fn wait(&self, at_most: Duration) {
        let timeout = Timespec { tv_sec: 0, tv_nsec: i64::from(at_most.subsec_nanos()) };
        let _ = rustix::event::poll(&mut [PollFd::new(&self.0, PollFlags::IN)], Some(&timeout));
        self.clear();
    }
}

/// How `leader` ended, if it has. It stays a zombie, so that its group's id cannot be reused yet.
pub fn has_ended(leader: Pid) -> Option<End> {
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    let status = rustix::process::waitid(WaitId::Pid(leader), options).ok()??;
    match (status.exit_status(), status.terminating_signal()) {
        (Some(code), _) => Some(End::ExitCode(code)),
        (None, Some(signal)) => Some(End::Signal(signal)),
        (None, None) => None,
    }
}

/// Also one that has ended and was not waited for yet.
fn is_child(pid: Pid) -> bool {
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    rustix::process::waitid(WaitId::Pid(pid), options).is_ok()
}

/// Reaps orphans that have ended, so that a payload that double-forks a lot does not fill the process table.
/// Returns the leader's end in case it ended just now and was reaped with them.
pub fn reap_orphans(leader: Pid) -> Option<End> {
    while let Ok(Some((pid, status))) = rustix::process::wait(WaitOptions::NOHANG) {
        if pid == leader {
            return end_of(status);
        }
    }
    None
}

fn end_of(status: WaitStatus) -> Option<End> {
    match (status.exit_status(), status.terminating_signal()) {
        (Some(code), _) => Some(End::ExitCode(code)),
        (None, Some(signal)) => Some(End::Signal(signal)),
        (None, None) => None,
    }
}

/// Kills every descendant and returns when none is left, with the leader's end if it was reaped here.
/// `leader` must not have been reaped yet; pass `None` when it has.
///
/// At once where the kernel can do that: through the group, or through `init`, that of its namespace.
pub fn kill_all(
    leader: Option<Pid>,
    init: Option<Pid>,
    group: Option<&Group>,
    events: &ChildEvents,
) -> Option<End> {
    if let Some(leader) = leader {
        let _ = rustix::process::kill_process_group(leader, Signal::KILL);
    }
    let mut end = None;
    let mut pause = Duration::from_millis(1);
    let mut rounds = 0u32;
    // The leader's death and the init's each end one wait.
    let mut waits_for_init = 0..3;
    loop {
        loop {
            match rustix::process::wait(WaitOptions::NOHANG) {
                Ok(Some((pid, status))) => {
                    if Some(pid) == leader {
                        end = end_of(status);
                    }
                }
                Ok(None) => break,
                Err(Errno::INTR) => {}
                Err(_) => return end,
            }
        }
        let killed = group.is_some_and(Group::kill);
        // The init takes its whole namespace along, which saves a search through all processes of the machine.
        if let Some(init) = init.filter(|init| is_child(*init))
            && waits_for_init.next().is_some()
        {
            let _ = rustix::process::kill_process(init, Signal::KILL);
            events.wait(Duration::from_millis(20));
            continue;
        }
        if !killed && rounds > 0 {
            // Still something: what forks as fast as it is killed has to be stopped first.
            stop_all();
        }
        rounds += 1;
        // The init is closed to debuggers, and a /proc with hidepid does not show such a process. Once it was waited for, its number may
        // be somebody else's.
        for child in children().into_iter().chain(init.filter(|init| is_child(*init))) {
            let _ = rustix::process::kill_process(child, Signal::KILL);
        }
        // Woken by the next death; the timeout is for a process that is handed to us alive.
        events.wait(pause);
        pause = (pause * 2).min(Duration::from_millis(50));
    }
}

/// Stops what descends from this process, so that it cannot fork while it is killed. Gives up on what grows faster: then the limit of
/// processes ends that.
fn stop_all() {
    const ROUNDS_MAX: usize = 8;
    let mut stopped = BTreeSet::new();
    for _ in 0..ROUNDS_MAX {
        let new: Vec<Process> =
            descendants(None).into_iter().filter(|process| !stopped.contains(&process.number())).collect();
        if new.is_empty() {
            return;
        }
        for process in new {
            // The descriptor stands for this very process; that it still descends from here is looked at after it is open.
            if let Ok(fd) = rustix::process::pidfd_open(process.pid, rustix::process::PidfdFlags::empty())
                && Process::read(process.pid).is_some_and(|now| now.parent == process.parent)
            {
                let _ = rustix::process::pidfd_send_signal(fd, Signal::STOP);
            }
            stopped.insert(process.number());
        }
    }
}

/// One process, by `/proc/PID/stat`.
#[derive(Debug, Clone)]
pub struct Process {
    pub pid: Pid,
    parent: i32,
    pub threads: u64,
}

impl Process {
    fn read(pid: Pid) -> Option<Self> {
        let stat = std::fs::read(format!("/proc/{}/stat", pid.as_raw_nonzero())).ok()?;
        let (parent, threads) = parent_and_threads(&stat)?;
        Some(Self { pid, parent, threads })
    }

    fn number(&self) -> i32 {
        self.pid.as_raw_nonzero().get()
    }

    fn file(&self, name: &str) -> String {
        std::fs::read_to_string(format!("/proc/{}/{name}", self.pid.as_raw_nonzero())).unwrap_or_default()
    }

    pub fn memory(&self) -> Memory {
        let text = self.file("status");
        let sum = |names: &[&str]| names.iter().filter_map(|name| kib(&text, name)).sum::<u64>() << 10;
        Memory { private_bytes: sum(&["RssAnon:", "VmSwap:"]), shared_bytes: sum(&["RssShmem:"]) }
    }

    /// Of the shared memory that it maps: each page divided by the number of those who map it. The kernel walks through all
    /// its pages for that.
    pub fn share_of_shared_bytes(&self) -> Option<u64> {
        kib(&self.file("smaps_rollup"), "Pss_Shmem:").map(|kib| kib << 10)
    }
}

/// What a process has in memory that is not a file's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Memory {
    pub private_bytes: u64,
    /// Of what it maps of memory that others may map, too.
    pub shared_bytes: u64,
}

/// The number in a line `NAME NUMBER kB`.
fn kib(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(name)?.trim().strip_suffix(" kB")?.parse().ok())
}

/// What descends from this process at any distance, but for `except`.
pub fn descendants(except: Option<Pid>) -> Vec<Process> {
    let mut all = processes();
    let mut family = BTreeSet::from([rustix::process::getpid().as_raw_nonzero().get()]);
    let mut found = Vec::new();
    // As many rounds as generations: ids need not ascend.
    loop {
        let (mine, others): (Vec<_>, Vec<_>) = all.into_iter().partition(|p| family.contains(&p.parent));
        if mine.is_empty() {
            return found;
        }
        family.extend(mine.iter().map(Process::number));
        found.extend(mine.into_iter().filter(|process| Some(process.pid) != except));
        all = others;
    }
}

/// The direct children of this process. Scans /proc: the kernel's own list of children is not compiled in everywhere.
pub fn children() -> Vec<Pid> {
    let me = rustix::process::getpid().as_raw_nonzero().get();
    processes().into_iter().filter(|process| process.parent == me).map(|process| process.pid).collect()
}

fn processes() -> Vec<Process> {
    let entries = std::fs::read_dir("/proc").into_iter().flatten();
    entries
        .filter_map(|entry| Process::read(Pid::from_raw(entry.ok()?.file_name().to_str()?.parse().ok()?)?))
        .collect()
}

/// The 4th and the 20th field. The second is the program's name in parentheses and may hold anything, parentheses and blanks, too.
fn parent_and_threads(stat: &[u8]) -> Option<(i32, u64)> {
    let after_name = stat.iter().rposition(|b| *b == b')')? + 1;
    let mut fields = std::str::from_utf8(&stat[after_name..]).ok()?.split_ascii_whitespace();
    Some((fields.nth(1)?.parse().ok()?, fields.nth(15)?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_name_cannot_forge_its_parent() {
        let rest = "12 12 0 -1 4194560 1 2 3 4 5 6 7 8 20 0 33 0 99";
        let read = |head: &[u8]| parent_and_threads(&[head, rest.as_bytes()].concat());
        assert_eq!(read(b"12 (sh) S 7 "), Some((7, 33)));
        assert_eq!(read(b"12 (x) S 1 ) (y) R 8 "), Some((8, 33)));
        assert_eq!(read(b"12 (\xff\xfe) S 9 "), Some((9, 33)));
        assert_eq!(parent_and_threads(b"garbage"), None);
        assert_eq!(parent_and_threads(b""), None);
    }

    #[test]
    fn memory_is_read_as_the_kernel_writes_it() {
        let status =
            "Name:\tRssShmem: 7 kB\nVmSwap:\t       4 kB\nRssAnon:\t    8496 kB\nRssShmem:\t     516 kB\n";
        assert_eq!((kib(status, "RssAnon:"), kib(status, "RssShmem:")), (Some(8496), Some(516)));
        assert_eq!(kib("Pss:   1 kB\nPss_Shmem:             12 kB\n", "Pss_Shmem:"), Some(12));
        assert_eq!(kib(status, "VmPeak:"), None);
    }
}
