//! The driver of a PySpark script: Python is its child, and talks to it through a socket in their private directory. A jar's JVM
//! takes the same place.

use super::server::{Server, Socket};
use crate::driver::interruption;
use firesteel_common::PythonLaunch;
use firesteel_common::remote_client::{RemoteClient, ScriptEnd};
use firesteel_os::TiedChild;
use firesteel_os::confinement::{Rights, confine};
use rustix::process::{self, Pid, Signal};
use std::error::Error;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::ExitStatus;
use std::time::Duration;
use std::{fs, io};
use tokio::process::{Child, Command};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::timeout;

/// How long an interrupted script has for its `finally`. Whoever has interrupted the driver waits five seconds.
const GRACE: Duration = Duration::from_secs(3);

/// Returns the script's exit code. Has to run on a thread that lives as long as the process: Python's death signal follows it.
pub async fn run(mut launch: PythonLaunch) -> Result<u8, Box<dyn Error>> {
    let is_interactive = launch.program.pyspark.as_ref().is_some_and(|script| script.is_interactive);
    let is_remote = RemoteClient::of(&launch.application.conf).is_some();
    if is_remote && launch.worker.is_some() {
        return super::remote::run_driver(launch, is_interactive).await;
    }
    if is_interactive && launch.worker.is_some() {
        return super::session::run(launch).await;
    }
    // Ctrl-C reaches a shell's whole group, and is meant for Python.
    let _ignored =
        (is_interactive && !launch.is_gateway).then(|| signal(SignalKind::interrupt())).transpose()?;
    if is_remote {
        return super::remote::run_client(launch, is_interactive).await;
    }
    if launch.is_gateway {
        return super::gateway::run(launch).await;
    }
    if firesteel_common::real_spark::is_chosen(&launch.application.conf) {
        return super::real_spark::run(launch).await;
    }
    let Socket { directory, listener } = Socket::bind(&launch)?;
    let command = match prepare(&mut launch, &directory).await.map_err(|error| error.to_string()) {
        Ok(command) => command,
        Err(message) => {
            // So `submit list` has the cause, too.
            Server::start(launch, listener)?.stop(message.lines().next().map(str::to_owned)).await;
            return Err(message.into());
        }
    };
    let mut python = start(command, is_interactive)?;
    let server = Server::start(launch, listener)?;
    let code = wait_for_end(&mut python, interruption(server.attached.view.clone()), is_interactive).await?;
    let end = script_end(code, &directory).await;
    let refusal = refusal(&server, &end, is_interactive);
    server.stop(refusal.clone().or(end.failure)).await;
    refusal.map_or(Ok(code), |refusal| Err(refusal.into()))
}

pub(super) async fn script_end(code: u8, directory: &Path) -> ScriptEnd {
    // Our package leaves the last line of a traceback there.
    let file = directory.join("failure");
    let failure = Rights::User.blocking(move || fs::read_to_string(file).ok()).await.ok().flatten();
    ScriptEnd { code, failure: failure.map(|failure| firesteel_common::redacted(&failure).into_owned()) }
}

/// Why a script that has ended well has failed all the same.
pub(super) fn refusal(server: &Server, end: &ScriptEnd, is_shell: bool) -> Option<String> {
    let open = (end.code == 0 && !is_shell).then(|| server.sessions.check_committed().err())??;
    Some(open.to_string())
}

/// Returns the child's exit code. It is ended when the application is.
pub(super) async fn wait_for_end<T>(
    child: &mut Child,
    interrupted: impl Future<Output = T>,
    is_shell: bool,
) -> io::Result<u8> {
    let status = tokio::select! {
        status = child.wait() => status?,
        _ = interrupted => match is_shell {
            true => hang_up(child).await?,
            false => interrupt(child).await?,
        },
    };
    Ok(status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or(0)) as u8)
}

pub(super) async fn prepare(launch: &mut PythonLaunch, directory: &Path) -> Result<Command, Box<dyn Error>> {
    super::worker_files::provide(launch).await?;

    match super::jar::main_class(launch) {
        Some(main_class) => super::jar::command(launch, main_class, directory),
        None => super::interpreter::command(launch, directory)
            .map_err(|error| format!("cannot prepare Python: {error}").into()),
    }
}

pub(super) fn start(mut command: Command, is_shell: bool) -> Result<TiedChild, String> {
    // A group of its own: the driver's SIGTERM would end it without a word. A shell has to stay in the terminal's.
    if !is_shell {
        command.process_group(0);
    }
    confine(command.as_std_mut());
    TiedChild::spawn(&mut command).map_err(|error| {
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
