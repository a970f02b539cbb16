//! The Python process that imports pyarrow and PySpark once, and forks a worker for each connection (`firesteel/worker/__main__.py`).
//! A JVM cannot fork, so its workers are threads (`engine/jvm/firesteel/worker/Worker.java`).

use crate::channel;
use crate::failure::End;
use crate::interpreter::Host;
use crate::work::{Environment, Language};
use firesteel_common::sessions::{SOCKETS, SOCKETS_VARIABLE};
use firesteel_os::{MemoryGauge, SocketPath};
use rustix::process::{self, Pid, Signal};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::UnixStream;
use tokio::process::Command;
use tokio::sync::watch;

/// In a server's directory of sockets.
const SOCKET: &str = "socket";

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn new_sockets(own: &Path) -> io::Result<PathBuf> {
    let sockets = own.join(format!("{SOCKETS}{}", uuid::Uuid::new_v4().simple()));
    fs::create_dir(&sockets).map(|()| sockets)
}

/// A worker's process, as long as somebody is connected to it.
#[derive(Debug)]
pub struct Process {
    pid: Option<Pid>,
    pub memory: MemoryGauge,
    pub end: watch::Sender<Option<End>>,
    /// What it had when it was ended for its memory, or 0.
    pub killed_at_bytes: AtomicU64,
}

impl Process {
    pub fn is_killed(&self) -> bool {
        self.killed_at_bytes.load(Ordering::Relaxed) > 0
    }

    /// With all that it has started.
    pub fn kill(&self) {
        if let Some(pid) = self.pid.filter(|_| self.end.borrow().is_none()) {
            // An error says that it has ended by itself.
            let _ = process::kill_process_group(pid, Signal::KILL);
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// What a process says of itself first.
#[derive(Deserialize)]
struct Hello {
    pid: i32,
    proc: PathBuf,
    /// Why a fork server cannot serve.
    refusal: Option<String>,
}

#[derive(Debug)]
pub struct ForkServer {
    sockets: PathBuf,
    pub language: Language,
    pub memory: MemoryGauge,
    /// `None` once it is gone.
    workers: Mutex<Option<BTreeMap<i32, Weak<Process>>>>,
}

impl ForkServer {
    /// With the first Python that can run the script's functions. The error is in words for the user.
    pub async fn start(host: &Host, environment: &Environment, version: &str) -> Result<Arc<Self>, String> {
        static STARTED: AtomicU64 = AtomicU64::new(0);
        let own = host.directory.join(STARTED.fetch_add(1, Ordering::Relaxed).to_string());
        // A function could read the application's token otherwise.
        firesteel_os::forbid_inspection()
            .and_then(|()| fs::create_dir_all(own.join("files")))
            .map_err(|error| format!("functions cannot be prepared: {error}"))?;

        if environment.language == Language::Jvm {
            let start = async {
                let command = crate::jvm::worker_command(host, environment, &own)?;
                Self::spawn(command, host, Language::Jvm, &own, new_sockets(&own)?).await
            };
            return start.await.map_err(|why| format!("the JVM for functions does not start beside the executor: {why}\nhint: each worker needs Java 17 or later on its PATH"));
        }

        let prepare = || {
            host.furnish(&own.join("site"), environment)?;
            host.interpreters(environment, &own.join("environment"))
        };
        let mut refusals = Vec::new();
        for python in prepare().map_err(|error| format!("Python cannot be prepared: {error}"))? {
            let mut command = Command::new(&python);
            command.args(["-m", "firesteel.worker", version]);
            command.args(environment.pyspark.as_ref().map(|(version, _)| version));
            match Self::spawn_python(command, host, environment, &own).await {
                Ok(server) => return Ok(server),
                Err(why) => refusals.push(format!("{}: {why}", python.display())),
            }
        }
        let found =
            if refusals.is_empty() { "its worker has no Python".to_owned() } else { refusals.join("; ") };
        Err(format!(
            "functions need Python {version} with pyarrow and pandas where the executor runs ({found})\n\
             hint: pip install 'firesteel[spark]' there, start workers with --python, or send an environment with --archives"
        ))
    }

    async fn spawn_python(
        mut command: Command,
        host: &Host,
        environment: &Environment,
        own: &Path,
    ) -> io::Result<Arc<Self>> {
        let sockets = new_sockets(own)?;
        let listener = net::UnixListener::bind(SocketPath::new(&sockets, SOCKET)?.as_path())?;

        command.stdin(OwnedFd::from(listener)).current_dir(own.join("files"));
        // Processes of several tasks share the cores.
        command.envs(["OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS"].map(|name| (name, "1")));
        command.envs(&environment.variables);
        let theirs = environment.variables.get("PYTHONPATH").into_iter().flat_map(std::env::split_paths);
        let path = std::env::join_paths([own.join("site")].into_iter().chain(theirs));
        command.env("PYTHONPATH", path.map_err(io::Error::other)?);
        command.envs(["PYTHONUNBUFFERED", "PYTHONUTF8"].map(|name| (name, "1"))).env("PYTHONHASHSEED", "0");
        Self::spawn(command, host, Language::Python, own, sockets).await
    }

    async fn spawn(
        mut command: Command,
        host: &Host,
        language: Language,
        own: &Path,
        sockets: PathBuf,
    ) -> io::Result<Arc<Self>> {
        let (ours, theirs) = net::UnixStream::pair()?;
        command.stdout(OwnedFd::from(theirs));
        command.env("FIRESTEEL_FILES", own.join("files")).env("FIRESTEEL_SHELF", &host.shelf);
        command.env("FIRESTEEL_PRINTED", &host.printed).env(SOCKETS_VARIABLE, &sockets);
        firesteel_os::confinement::confine(command.as_std_mut());
        let mut child = command.kill_on_drop(true).spawn()?;
        // It holds the other end, whose closing tells of the child's.
        drop(command);
        ours.set_nonblocking(true)?;
        let mut lines = BufReader::new(UnixStream::from_std(ours)?).lines();
        let Some(first) = lines.next_line().await? else {
            return Err(io::Error::other(format!(
                "it ended with {}; the executor's log has its words",
                child.wait().await?
            )));
        };
        let hello: Hello = serde_json::from_str(&first)?;
        if let Some(refusal) = hello.refusal {
            return Err(io::Error::other(refusal));
        }
        let workers = Mutex::new(Some(BTreeMap::new()));
        let memory = MemoryGauge::of(child.id().unwrap_or_default(), &hello.proc);
        let server = Arc::new(Self { sockets, language, memory, workers });
        let told = Arc::clone(&server);
        tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                let Ok(end) = serde_json::from_str::<End>(&line) else { continue };
                let ended =
                    lock(&told.workers).as_mut().and_then(|workers| workers.remove(&end.pid)?.upgrade());
                ended.inspect(|process| drop(process.end.send_replace(Some(end))));
            }
            let orphans = lock(&told.workers).take();
            for (pid, process) in orphans.into_iter().flatten() {
                let how = "has lost the process that it was forked from".to_owned();
                process.upgrade().inspect(|process| {
                    process.kill();
                    process.end.send_replace(Some(End { pid, how, stack: String::new() }));
                });
            }
            drop(child);
        });
        Ok(server)
    }

    pub fn is_gone(&self) -> bool {
        lock(&self.workers).is_none()
    }

    pub fn processes(&self) -> Vec<Arc<Process>> {
        lock(&self.workers).iter().flat_map(BTreeMap::values).filter_map(Weak::upgrade).collect()
    }

    pub async fn fork(&self) -> io::Result<(UnixStream, Arc<Process>)> {
        let mut socket = UnixStream::connect(SocketPath::new(&self.sockets, SOCKET)?.as_path()).await?;
        let (channel::HELLO, length) = channel::receive_head(&mut socket).await? else {
            return Err(io::ErrorKind::InvalidData.into());
        };
        let hello = channel::receive_content(&mut socket, length).await?;
        let Hello { pid, proc, .. } = serde_json::from_slice(&hello)?;
        let (end, killed_at_bytes) = (watch::Sender::new(None), AtomicU64::new(0));
        // The group 1 would be everybody.
        let group = (pid > 1).then(|| Pid::from_raw(pid)).flatten();
        let memory = MemoryGauge::of(pid.unsigned_abs(), &proc);
        let process = Arc::new(Process { pid: group, memory, end, killed_at_bytes });
        lock(&self.workers).as_mut().ok_or(io::ErrorKind::BrokenPipe)?.insert(pid, Arc::downgrade(&process));
        Ok((socket, process))
    }
}
