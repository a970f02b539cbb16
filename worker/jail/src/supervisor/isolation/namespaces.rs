//! A pid namespace for the payload.
//!
//! The supervisor makes it and stays outside: its first child in there becomes the namespace's init, its second the payload, whose
//! parent it thus still is. The init does nothing; but when it is killed, the kernel kills everything in the namespace, all at once
//! and whatever it does. It dies with the supervisor.

use crate::sandbox::spec::Namespaces;
use crate::supervisor::in_words;
use rustix::event::{PollFd, PollFlags, Timespec};
use rustix::process::{DumpableBehavior, Pid, Signal};
use std::io::{self, PipeWriter};

/// After this every child of this process is in the new namespace, the first being its init. Must run single-threaded.
pub fn make_pid_namespace(how: Namespaces) -> Result<(), String> {
    let unshare = |flags: i32| {
        // SAFETY: the process has one thread, and neither flag changes its memory or its descriptors.
        if unsafe { libc::unshare(flags) } == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
    };
    match how {
        Namespaces::None => Ok(()),
        Namespaces::Privileged => unshare(libc::CLONE_NEWPID)
            .map_err(|error| format!("cannot make a pid namespace: {}", in_words(&error))),
        Namespaces::User => {
            let (uid, gid) = (rustix::process::getuid().as_raw(), rustix::process::getgid().as_raw());
            unshare(libc::CLONE_NEWUSER | libc::CLONE_NEWPID)
                .map_err(|error| format!("cannot make a user namespace: {}", in_words(&error)))?;
            let write = |file: &str, text: String| {
                std::fs::write(format!("/proc/self/{file}"), text)
                    .map_err(|error| format!("cannot write {file} of a user namespace: {}", in_words(&error)))
            };
            // Everybody stays who they are.
            write("setgroups", "deny".to_owned())?;
            write("uid_map", format!("{uid} {uid} 1"))?;
            write("gid_map", format!("{gid} {gid} 1"))
        }
    }
}

/// Starts the init of the namespace that was just made.
pub fn start_init() -> Result<Pid, String> {
    let words = |error: io::Error| format!("cannot start the init of a pid namespace: {}", in_words(&error));
    // The init is a copy of this process, which knows the token. Not earlier: who is closed cannot write its own maps.
    rustix::process::set_dumpable_behavior(DumpableBehavior::NotDumpable)
        .map_err(|error| words(error.into()))?;
    let (alive, parent) = io::pipe().map_err(words)?;
    // SAFETY: single-threaded, so the child may do anything; it never returns from here.
    match unsafe { libc::fork() } {
        -1 => Err(words(io::Error::last_os_error())),
        0 => {
            drop(alive);
            be_init(&parent)
        }
        pid => {
            // Read by nobody; but while this process lives it has a reader.
            std::mem::forget(alive);
            Pid::from_raw(pid).ok_or_else(|| "fork gave no process id".to_owned())
        }
    }
}

/// `parent`: a pipe whose only reader is the supervisor.
fn be_init(parent: &PipeWriter) -> ! {
    // Not even the payload of a supervisor that was killed goes on. One that died before the call sends no signal any more.
    let tied = rustix::process::set_parent_process_death_signal(Some(Signal::KILL));
    let mut fds = [PollFd::new(parent, PollFlags::empty())];
    let polled = rustix::event::poll(&mut fds, Some(&Timespec { tv_sec: 0, tv_nsec: 0 }));
    let orphaned = polled.is_err() || fds[0].revents().contains(PollFlags::ERR);
    // SAFETY: this process uses no descriptor and no memory of the supervisor's; the calls take plain numbers.
    unsafe {
        // With this the kernel buries the orphans that are handed to this process.
        libc::signal(libc::SIGCHLD, libc::SIG_IGN);
        libc::syscall(libc::SYS_close_range, 0, libc::c_uint::MAX, 0);
        let _ = rustix::process::chdir("/");
        if tied.is_err() || orphaned {
            libc::_exit(1);
        }
        loop {
            // Other signals have no effect on an init that does not ask for them.
            libc::pause();
        }
    }
}
