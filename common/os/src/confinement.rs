//! The line between an engine that a worker trusts with a guarded warehouse, and its user.
//!
//! Landlock holds each thread by itself, and threads and children inherit from the thread that starts them. So there are three sets of
//! rights in one process:
//!
//! | who | reaches |
//! |---|---|
//! | the threads of [`Rights::Warehouse`] | all that the worker's sandbox allows |
//! | all ordinary threads | that, without the warehouse |
//! | users' code, and the threads of [`Rights::User`] | that, without the engine's spills and shuffle files |
//!
//! Code that opens a user's path without asking the guard therefore fails, and no link leads it into the warehouse, whenever that link
//! was made. In any other process these functions add nothing.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::sync::{OnceLock, mpsc};
use tokio::runtime::{Builder, Handle};
use tokio::task::{JoinError, spawn_blocking};

static CONFINEMENT: OnceLock<Confinement> = OnceLock::new();

struct Confinement {
    user_rules: OwnedFd,
    user: Handle,
    warehouse: Handle,
    private_directory: PathBuf,
}

/// With whose rights a file is opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rights {
    User,
    /// Only for a path below the warehouse that the guard has passed.
    Warehouse,
}

/// Takes the warehouse from this thread, which has to be the process's only one.
pub fn enter([engine_rules, user_rules]: [OwnedFd; 2], private_directory: PathBuf) -> io::Result<()> {
    let warehouse = start_threads("warehouse", None)?;
    restrict(engine_rules.as_fd())?;
    let user = start_threads("user-files", Some(user_rules.try_clone()?))?;
    CONFINEMENT.get_or_init(|| Confinement { user_rules, user, warehouse, private_directory });
    Ok(())
}

/// A runtime starts its blocking threads from the thread that asks for one, so all work reaches them through this runtime's own thread.
fn start_threads(name: &'static str, rules: Option<OwnedFd>) -> io::Result<Handle> {
    let (tell, told) = mpsc::channel();
    std::thread::Builder::new().name(name.to_owned()).spawn(move || {
        let restricted = rules.map_or(Ok(()), |rules| restrict(rules.as_fd()));
        match restricted.and_then(|()| Builder::new_current_thread().thread_name(name).build()) {
            Ok(runtime) => {
                drop(tell.send(Ok(runtime.handle().clone())));
                runtime.block_on(std::future::pending::<()>());
            }
            Err(error) => drop(tell.send(Err(error))),
        }
    })?;
    told.recv().map_err(io::Error::other)?
}

#[cfg(target_os = "linux")]
fn restrict(rules: BorrowedFd<'_>) -> io::Result<()> {
    use std::os::fd::AsRawFd;
    // SAFETY: the call takes an open descriptor and a number, and reads no memory.
    let result = unsafe { libc::syscall(libc::SYS_landlock_restrict_self, rules.as_raw_fd(), 0) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

#[cfg(not(target_os = "linux"))]
fn restrict(_: BorrowedFd<'_>) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Where the engine keeps rows that users' code must not read.
pub fn private_directory() -> Option<&'static Path> {
    Some(&CONFINEMENT.get()?.private_directory)
}

/// For each program that a user has written or chosen.
pub fn confine(command: &mut std::process::Command) {
    if let Some(confinement) = CONFINEMENT.get() {
        // SAFETY: between fork and exec this makes one system call, and allocates nothing.
        unsafe { command.pre_exec(move || restrict(confinement.user_rules.as_fd())) };
    }
}

impl Rights {
    fn threads(self) -> Option<&'static Handle> {
        CONFINEMENT.get().map(|confinement| match self {
            Self::User => &confinement.user,
            Self::Warehouse => &confinement.warehouse,
        })
    }

    /// Runs a future that leaves its files to `spawn_blocking`, and needs neither timers nor sockets.
    pub async fn run<T: Send + 'static>(
        self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, JoinError> {
        match self.threads() {
            Some(threads) => threads.spawn(work).await,
            None => Ok(work.await),
        }
    }

    /// As `spawn_blocking`, but the work begins when this is first polled.
    pub async fn blocking<T: Send + 'static>(
        self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        self.run(async move { spawn_blocking(work).await }).await?
    }

    /// For short work of a caller that cannot wait otherwise. `None` if it has panicked.
    pub fn now<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let Some(threads) = self.threads() else { return Some(work()) };
        let (tell, told) = mpsc::channel();
        threads.spawn(async move { spawn_blocking(move || drop(tell.send(work()))).await });
        told.recv().ok()
    }

    /// For a value that removes a file when it is dropped.
    pub fn dispose_of(self, value: impl Send + 'static) {
        if let Some(threads) = self.threads() {
            threads.spawn(async move { drop(value) });
        }
    }
}
