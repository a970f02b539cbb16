//! Child processes that cannot outlive their parent, even one that is killed.

use std::io;
use std::ops::{Deref, DerefMut};
use std::process::Stdio;
use tokio::process::{Child, Command};

/// Kills `$1` when its standard input closes. Only the parent holds the other end of that pipe.
const WATCHDOG: &str = r#"read -r line; kill -s KILL "$1""#;

/// A child that is killed when this value is dropped, or when this process ends in any way.
#[derive(Debug)]
pub struct TiedChild {
    child: Child,
    /// Where there is no parent-death signal. It is a process, because the child may be any program.
    _watchdog: Option<Child>,
}

impl TiedChild {
    /// The calling thread has to live as long as the child: Linux's parent-death signal follows the thread.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        command.kill_on_drop(true);
        if crate::uses_linux_forms() {
            set_death_signal(command);
            return Ok(Self { child: command.spawn()?, _watchdog: None });
        }

        let child = command.spawn()?;
        let watchdog = child.id().map(spawn_watchdog).transpose()?;
        Ok(Self { child, _watchdog: watchdog })
    }
}

impl Deref for TiedChild {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.child
    }
}

impl DerefMut for TiedChild {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.child
    }
}

/// Ties this process to its direct parent, which may be a wrapper script between it and a [`TiedChild`]. Only Linux can.
pub fn die_with_parent() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if crate::uses_linux_forms() {
        rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
    }
    Ok(())
}

fn set_death_signal(command: &mut Command) {
    let parent = rustix::process::getpid();
    // SAFETY: between fork and exec only async-signal-safe system calls are made, and nothing is allocated: the caller has
    // already read the choice of forms.
    unsafe {
        command.pre_exec(move || {
            die_with_parent()?;
            // The parent may have died before the line above took effect.
            if rustix::process::getppid() != Some(parent) {
                return Err(io::ErrorKind::BrokenPipe.into());
            }
            Ok(())
        });
    }
}

fn spawn_watchdog(child: u32) -> io::Result<Child> {
    Command::new("/bin/sh")
        .args(["-c", WATCHDOG, "firesteel-watchdog", &child.to_string()])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        // What kills the parent's process group must leave the watchdog alive.
        .process_group(0)
        .kill_on_drop(true)
        .spawn()
}
