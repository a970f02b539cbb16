//! The driver of a PySpark script: Python is its child, and talks to it through a socket in their private directory.

use super::executors::Executors;
use crate::driver::{Attached, interruption};
use firesteel_common::PythonLaunch;
use rustix::process::{self, DumpableBehavior, Pid, Signal};
use std::error::Error;
use std::os::fd::AsRawFd;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};
use tokio::net::UnixListener;
use tokio::process::{Child, Command};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::timeout;
use tokio_stream::wrappers::UnixListenerStream;

/// How long an interrupted script has for its `finally`. Whoever has interrupted the driver waits five seconds.
const GRACE: Duration = Duration::from_secs(3);
/// How long the last picture of the jobs may take to reach a master.
const REPORT_PATIENCE: Duration = Duration::from_secs(2);

/// Returns the script's exit code. Has to run on a thread that lives as long as the process: Python's death signal follows it.
pub async fn run(launch: PythonLaunch) -> Result<u8, Box<dyn Error>> {
    let is_interactive = launch.program.pyspark.as_ref().is_some_and(|script| script.is_interactive);
    if is_interactive && launch.worker.is_some() {
        return super::session::run(launch).await;
    }
    // Ctrl-C reaches a shell's whole group, and is meant for Python.
    let _ignored = is_interactive.then(|| signal(SignalKind::interrupt())).transpose()?;
    let own = launch.application.scratch_dir.join(super::environment::OWN);
    fs::create_dir(&own)?;
    let listener = listen(&own, "connect")?;
    // The script could read the application's token in /proc otherwise.
    process::set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    let mut python = start(
        super::interpreter::command(&launch, &own)
            .map_err(|error| format!("cannot prepare Python: {error}"))?,
        is_interactive,
    )?;

    let attached = Attached::to_master(&launch.application, None)?;
    let mut settings = super::initial_settings(&launch.application);
    settings.extend(launch.submitted);
    let executors = Executors::new(launch.application, attached.clone(), settings.clone());
    let executors = Arc::new(executors.with_files_of(&launch.program));
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let connections = UnixListenerStream::new(listener);
    tokio::spawn(firesteel_spark_connect::serve(
        Box::pin(connections),
        Arc::clone(&executors) as _,
        Arc::new(firesteel_spark_connect::Sessions::new(settings)),
        Box::pin(async { drop(stopped.await) }),
    ));

    let status = tokio::select! {
           status = python.wait() => status?,
           _ = interruption(attached.view.clone()) => match is_interactive {
    true => hang_up(&mut python).await?,
    false => interrupt(&mut python).await?,
    },
       };
    drop(stop);
    executors.clear_up().await;
    // Our package leaves the last line of a traceback there.
    if let Ok(failure) = fs::read_to_string(own.join("failure")) {
        attached.board.notice(firesteel_common::redacted(&failure).into_owned());
    }
    let _ = timeout(REPORT_PATIENCE, attached.report()).await;
    Ok(status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or(0)) as u8)
}

/// The path of a socket has 107 bytes at most, so it leads through a descriptor.
pub(super) fn listen(directory: &Path, name: &str) -> io::Result<UnixListener> {
    let directory = fs::File::open(directory)?;
    UnixListener::bind(format!("/proc/self/fd/{}/{name}", directory.as_raw_fd()))
}

fn start(mut command: Command, is_shell: bool) -> Result<Child, String> {
    let parent = process::getpid();
    // SAFETY: between fork and exec only async-signal-safe system calls are made, and nothing is allocated.
    unsafe {
        command.pre_exec(move || {
            process::set_parent_process_death_signal(Some(Signal::KILL))?;
            // The driver may have died before the line above took effect.
            if process::getppid() == Some(parent) { Ok(()) } else { Err(io::ErrorKind::BrokenPipe.into()) }
        });
    }
    // A group of its own: the driver's SIGTERM would end it without a word. A shell has to stay in the terminal's.
    if !is_shell {
        command.process_group(0);
    }
    command.kill_on_drop(true).spawn().map_err(|error| {
        let program = command.as_std().get_program().to_string_lossy();
        format!("cannot start {program}: {error}\nhint: --python names the Python that has PySpark")
    })
}

/// Raises `KeyboardInterrupt` in the script, and then ends it with all that it has started.
async fn interrupt(python: &mut Child) -> io::Result<ExitStatus> {
    if let Some(group) = python.id().and_then(|id| Pid::from_raw(id as i32)) {
        // An error says that it has ended by itself.
        let _ = process::kill_process_group(group, Signal::INT);
        let _ = timeout(GRACE, python.wait()).await;
        let _ = process::kill_process_group(group, Signal::KILL);
    }
    python.wait().await
}

/// Ends a shell, which takes an interrupt for the end of one line. Jupyter ends its kernels upon this signal.
async fn hang_up(python: &mut Child) -> io::Result<ExitStatus> {
    if let Some(id) = python.id().and_then(|id| Pid::from_raw(id as i32)) {
        let _ = process::kill_process(id, Signal::TERM);
        if timeout(GRACE, python.wait()).await.is_err() {
            python.start_kill()?;
        }
    }
    python.wait().await
}
