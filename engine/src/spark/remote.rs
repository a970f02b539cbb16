//! Both ends of a [remote client](firesteel_common::remote_client): the driver on a worker, and the process that starts the script on
//! its user's machine. `submit` leads the two sockets from one to the other.
//!
//! On the control socket the driver greets with an empty line, the client tells the script's end, and the driver answers with its
//! objection, if it has one. The client connects again after a break, as when the leading master is lost.

use super::server::{Server, Socket, listen, sockets};
use super::{gateway, python, worker_files};
use crate::driver::{interruption, terminated};
use firesteel_common::remote_client::{CONTROL_SOCKET, RemoteClient, ScriptEnd};
use firesteel_common::{DriverLaunch, PythonLaunch};
use firesteel_os::SocketPath;
use std::convert::Infallible;
use std::error::Error;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::{sleep, timeout};

/// How long a driver keeps its executors without its client.
const PATIENCE: Duration = Duration::from_secs(120);
const RECONNECT_PAUSE: Duration = Duration::from_millis(200);
/// That of a process which SIGTERM has ended.
const TERMINATED: u8 = 143;

type Control = Lines<BufReader<UnixStream>>;

/// Returns the script's exit code.
pub async fn run_driver(mut launch: PythonLaunch, is_shell: bool) -> Result<u8, Box<dyn Error>> {
    let listener = Socket::bind(&launch)?.listener;
    let control = listen(&sockets(&launch.application.scratch_dir, true), CONTROL_SOCKET)?;
    launch.submitted.insert("spark.submit.deployMode".to_owned(), "client".to_owned());
    let provided = worker_files::provide(&mut launch).await;
    let server = Server::start(launch, listener)?;

    let ended = async {
        provided?;
        let (end, mut client) = script_end(&control).await.map_err(|error| error.to_string())?;
        let refusal = python::refusal(&server, &end, is_shell);
        // A client that does not hear this learns it from the masters.
        let _ = send(&mut client, &refusal).await;
        refusal.map_or(Ok(end), Err)
    };
    let end = tokio::select! {
        end = ended => end,
        why = interruption(server.attached.view.clone()) => Err(why.to_string()),
    };
    server.stop(end.clone().map_or_else(Some, |end| end.failure)).await;
    Ok(end?.code)
}

async fn script_end(listener: &UnixListener) -> io::Result<(ScriptEnd, Control)> {
    let mut socket = accept(listener).await?;
    loop {
        let mut client = BufReader::new(socket).lines();
        let told = async {
            client.get_mut().write_all(b"\n").await.ok()?;
            serde_json::from_str(&client.next_line().await.ok()??).ok()
        };
        let end: Option<ScriptEnd> = tokio::select! {
            end = told => end,
            // The client has seen a break first.
            accepted = listener.accept() => {
                socket = accepted?.0;
                continue;
            }
        };
        match end {
            Some(end) => return Ok((end, client)),
            None => socket = accept(listener).await?,
        }
    }
}

async fn accept(listener: &UnixListener) -> io::Result<UnixStream> {
    let gone = |_| io::Error::other(format!("its submit has been away for {} s", PATIENCE.as_secs()));
    Ok(timeout(PATIENCE, listener.accept()).await.map_err(gone)??.0)
}

async fn send(control: &mut Control, message: &impl serde::Serialize) -> io::Result<()> {
    let line = serde_json::to_string(message)? + "\n";
    control.get_mut().write_all(line.as_bytes()).await
}

/// The way to `submit sql`, which is standard input beside it.
pub async fn shell_socket(launch: &DriverLaunch) -> io::Result<OwnedFd> {
    if RemoteClient::of(&launch.conf).is_none() {
        return io::stdin().as_fd().try_clone_to_owned();
    }
    let socket = accept(&listen(&sockets(&launch.scratch_dir, true), CONTROL_SOCKET)?).await?.into_std()?;
    socket.set_nonblocking(false).map(|()| socket.into())
}

/// Starts the script once its driver runs, and returns its exit code. `submit` ends this process when the application has ended.
pub async fn run_client(mut launch: PythonLaunch, is_shell: bool) -> Result<u8, Box<dyn Error>> {
    let directory = sockets(&launch.application.scratch_dir, false);
    let mut control = tokio::select! {
        control = connect(&directory) => control?,
        () = terminated() => return Ok(TERMINATED),
    };

    let ran = tokio::select! {
        ran = run_script(&mut launch, &directory, is_shell) => ran.map_err(|error| error.to_string()),
        Err(error) = stay_connected(&mut control, &directory) => Err(error.to_string()),
    };
    let end = match &ran {
        Ok(None) => return Ok(TERMINATED),
        Ok(Some(end)) => end.clone(),
        Err(message) => ScriptEnd { code: 1, failure: message.lines().next().map(str::to_owned) },
    };
    let refusal = tokio::select! {
        refusal = tell(control, &directory, &end) => refusal?,
        () = terminated() => None,
    };
    ran.err().or(refusal).map_or(Ok(end.code), |message| Err(message.into()))
}

/// `None` if `submit` has ended it.
async fn run_script(
    launch: &mut PythonLaunch,
    directory: &Path,
    is_shell: bool,
) -> Result<Option<ScriptEnd>, Box<dyn Error>> {
    if launch.is_gateway {
        return tokio::select! {
            attended = gateway::attend(launch, directory) => Ok(attended.map(|()| Some(ScriptEnd::default()))?),
            () = terminated() => Ok(None),
        };
    }

    let mut script = python::start(python::prepare(launch, directory).await?, is_shell)?;
    let mut is_terminated = false;
    let interrupted = async {
        terminated().await;
        is_terminated = true;
    };
    let code = python::wait_for_end(&mut script, interrupted, is_shell).await?;
    Ok(if is_terminated { None } else { Some(python::script_end(code, directory).await) })
}

async fn connect(directory: &Path) -> io::Result<Control> {
    loop {
        let socket = UnixStream::connect(SocketPath::new(directory, CONTROL_SOCKET)?.as_path()).await?;
        let mut control = BufReader::new(socket).lines();
        if let Ok(Some(_greeting)) = control.next_line().await {
            return Ok(control);
        }
        sleep(RECONNECT_PAUSE).await;
    }
}

async fn stay_connected(control: &mut Control, directory: &Path) -> io::Result<Infallible> {
    loop {
        let _closed = control.next_line().await;
        *control = connect(directory).await?;
    }
}

/// Returns the driver's objection.
async fn tell(mut control: Control, directory: &Path, end: &ScriptEnd) -> io::Result<Option<String>> {
    loop {
        if send(&mut control, end).await.is_ok()
            && let Ok(Some(answer)) = control.next_line().await
        {
            return Ok(serde_json::from_str(&answer)?);
        }
        control = connect(directory).await?;
    }
}
