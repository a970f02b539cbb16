//! The driver of a client-mode application: a child process that cannot outlive us. It is the engine, or the program itself.

use super::local;
use super::scratch::Scratch;
use crate::application::Work;
use crate::exit::{Exit, Failure};
use crate::run::Run;
use firesteel_common::{ApplicationId, DriverLaunch, ProcessEnd, ProgramLaunch, Secret};
use firesteel_os::{TiedChild, anonymous_file};
use firesteel_proto::v1::SubmitApplicationResponse;
use rustix::fs::OFlags;
use rustix::process::{Pid, Signal};
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{ChildStdout, Command};
use tokio::task::JoinHandle;

/// How long an ended or interrupted driver may take to leave by itself.
const PATIENCE: Duration = Duration::from_secs(5);
const STDERR_LINES: usize = 20;

#[derive(Debug)]
pub struct Driver {
    child: TiedChild,
    /// Where the launch document goes; the driver waits for it.
    launch: Option<OwnedFd>,
    /// The driver's last lines on standard error, once that is closed.
    stderr: Option<JoinHandle<VecDeque<String>>>,
    scratch: Scratch,
}

impl Driver {
    /// Starts the engine, before the master has been asked: it loads while the submission is under way, and then reads
    /// what to do from its descriptor.
    pub fn spawn(run: &Run, stdin: Stdio, capture_stdout: bool) -> Result<Self, Failure> {
        let engine = engine()?;
        let scratch = scratch(run)?;
        let (read, write) =
            io::pipe().map_err(|error| local("cannot create a pipe for the driver", &error))?;
        let mut command = engine_command(run, &engine, read.as_raw_fd())?;
        command
            .args(["driver", "--launch-fd", &read.as_raw_fd().to_string()])
            // For people who run `ps`.
            .arg(crate::display::one_line(run.application.file_name()))
            .stdin(stdin)
            .stdout(if capture_stdout { Stdio::piped() } else { Stdio::inherit() })
            .stderr(if run.verbose { Stdio::inherit() } else { Stdio::piped() });
        let child = start(command, &read, false)
            .map_err(|error| local(&format!("cannot start the driver {}", engine.display()), &error))?;
        Ok(Self::of(child, Some(write.into()), scratch))
    }

    /// Starts a program, which has to know its application from the beginning. It writes where we do.
    pub fn spawn_program(run: &Run, submitted: &SubmitApplicationResponse) -> Result<Self, Failure> {
        let scratch = scratch(run)?;
        let Work::Program { program, files, .. } = &run.application.work else {
            return Err(Failure::usage(format!("{} is no program", run.application.resource)));
        };
        for (file, path) in
            program.files.iter().zip(files).filter(|(file, _)| program.worker_path(&file.name).is_none())
        {
            match program.unpacked_as(file) {
                Some(directory) => {
                    firesteel_archives::unpack(path, &scratch.path().join(directory), u64::MAX)
                        .map_err(|error| local(&format!("cannot unpack {}", path.display()), &error))?
                }
                None => std::fs::copy(path, scratch.path().join(&file.name)).map(drop).map_err(|error| {
                    local(&format!("cannot copy {} for the program", path.display()), &error)
                })?,
            }
        }
        if run.driver_container().is_some() {
            // As in Spark's containers, a script finds its files where it starts. What the image has there stays.
            for file in &program.files {
                let name = program.unpacked_as(file).unwrap_or(&file.name);
                let _ = std::os::unix::fs::symlink(scratch.path().join(name), name);
            }
        }
        let launch = ProgramLaunch {
            application: application_id(&submitted.application_id)?,
            master: run.master.clone(),
            token: Secret::new(submitted.token.as_str()),
            conf: conf(run, submitted),
            memory_mib: run.settings.spec.driver.memory_mib,
            scratch_dir: scratch.path().to_owned(),
            authorities: run.authorities.clone(),
            user: submitted.user.clone().map(Into::into),
        };
        if run.has_remote_driver() {
            super::remote_driver::stand_in(
                run.cluster("a driver on a worker")?,
                &submitted.application_id,
                scratch.path(),
            )
            .map_err(|error| local("cannot listen in the driver's place", &error))?;
        }
        if program.pyspark.is_some() {
            let launch = firesteel_common::PythonLaunch::new(
                launch,
                &run.settings.spec,
                program,
                run.application.path.clone(),
            );
            let mut launch =
                firesteel_common::PythonLaunch { is_gateway: run.application.is_gateway(), ..launch };
            if run.driver_container().is_some() {
                launch.submitted.insert("spark.submit.deployMode".to_owned(), "cluster".to_owned());
            }
            return Self::spawn_python(run, &launch, scratch);
        }
        // Unlike a pipe it takes a document of any size, also if the program never reads it.
        let document = anonymous_file(&serde_json::to_vec(&launch).map_err(indescribable)?)
            .map_err(|error| local("cannot hold the launch document", &error))?;
        let path = std::path::absolute(&run.application.path)
            .map_err(|error| local("cannot find the program", &error))?;
        let mut command = Command::new(&path);
        command
            .args(&program.arguments)
            .envs(launch.environment(document.as_raw_fd()))
            .current_dir(scratch.path())
            .stdin(Stdio::null())
            .stdout(Stdio::inherit())
            .stderr(Stdio::inherit());
        let child = start(command, &document, false)
            .map_err(|error| local(&format!("cannot execute {}", path.display()), &error))?;
        Ok(Self::of(child, None, scratch))
    }

    /// A script has this terminal and this directory, as if Python had been called.
    fn spawn_python(
        run: &Run,
        launch: &firesteel_common::PythonLaunch,
        scratch: Scratch,
    ) -> Result<Self, Failure> {
        let document = anonymous_file(&serde_json::to_vec(launch).map_err(indescribable)?)
            .map_err(|error| local("cannot hold the launch document", &error))?;
        let mut command = engine_command(run, &engine()?, document.as_raw_fd())?;
        command
            .args(["python", "--launch-fd", &document.as_raw_fd().to_string(), "--"])
            .arg(crate::display::one_line(run.application.file_name()));
        let child = start(command, &document, run.settings.spec.kind.is_interactive())
            .map_err(|error| local("cannot start the driver", &error))?;
        Ok(Self::of(child, None, scratch))
    }

    fn of(mut child: TiedChild, launch: Option<OwnedFd>, scratch: Scratch) -> Self {
        let stderr = child.stderr.take().map(|stderr| tokio::spawn(last_lines(stderr)));
        Self { child, launch, stderr, scratch }
    }

    /// Tells the waiting process what to run.
    pub async fn launch(&mut self, run: &Run, submitted: &SubmitApplicationResponse) -> Result<(), Failure> {
        let spec = &run.settings.spec;
        let script = match &run.application.work {
            Work::Script { .. } if run.application.path.is_file() => {
                std::path::absolute(&run.application.path)
            }
            work => {
                let path = self.scratch.path().join("script.sql");
                std::fs::write(&path, if let Work::Script { text } = work { text } else { "" }).map(|()| path)
            }
        };
        let script = script.map_err(|error| local("cannot hand the script to the driver", &error))?;
        let launch = DriverLaunch {
            application: application_id(&submitted.application_id)?,
            master: run.master.clone(),
            token: Secret::new(submitted.token.as_str()),
            script,
            is_shell: matches!(run.application.work, Work::Shell),
            is_spark_sql: run.defaults.is_hive_cli,
            resource: run.application.resource.clone(),
            output: spec.output,
            conf: conf(run, submitted),
            memory_mib: spec.driver.memory_mib,
            scratch_dir: self.scratch.path().to_owned(),
            authorities: run.authorities.clone(),
            user: submitted.user.clone().map(Into::into),
        };
        let document = serde_json::to_vec(&launch).map_err(indescribable)?;
        if let Some(pipe) = self.launch.take() {
            let send = async {
                rustix::fs::fcntl_setfl(&pipe, OFlags::NONBLOCK)?;
                let mut pipe = tokio::net::unix::pipe::Sender::from_owned_fd_unchecked(pipe)?;
                pipe.write_all(&document).await
            };
            match send.await {
                // A driver that has died already is reported with how it ended.
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {}
                result => result.map_err(|error| local("cannot tell the driver what to run", &error))?,
            }
        }
        Ok(())
    }

    pub fn scratch(&self) -> &Path {
        self.scratch.path()
    }

    /// Its standard output, when it was captured; once.
    pub fn stdout(&mut self) -> Option<ChildStdout> {
        self.child.stdout.take()
    }

    pub async fn wait(&mut self) -> Result<ProcessEnd, Failure> {
        self.child.wait().await.map(process_end).map_err(|error| local("cannot wait for the driver", &error))
    }

    /// Ends the process and what it has started: politely first, then by force.
    pub async fn stop(&mut self) {
        let group = self.group();
        self.signal(Signal::TERM);
        if tokio::time::timeout(PATIENCE, self.child.wait()).await.is_err() {
            self.kill().await;
        }
        // One that was just being forked may not have heard the first signal.
        if let Some(group) = group {
            let _ = rustix::process::kill_process_group(group, Signal::KILL);
        }
    }

    /// Gives a driver whose application has ended the time to leave.
    pub async fn leave(&mut self) -> Option<ProcessEnd> {
        match tokio::time::timeout(PATIENCE, self.child.wait()).await {
            Ok(status) => status.ok().map(process_end),
            Err(_) => {
                self.stop().await;
                None
            }
        }
    }

    /// Ends the process at once.
    pub async fn kill(&mut self) {
        self.signal(Signal::KILL);
        drop(self.child.kill().await);
    }

    /// To the driver and what it may have started: it leads a process group of its own, unless it is a shell's.
    fn signal(&self, signal: Signal) {
        if let Some(group) = self.group() {
            // An error says that it has ended by itself.
            let _ = rustix::process::kill_process_group(group, signal)
                .or_else(|_| rustix::process::kill_process(group, signal));
        }
    }

    /// `None` once its end has been seen.
    fn group(&self) -> Option<Pid> {
        Pid::from_raw(self.child.id()?.try_into().ok()?)
    }

    /// What an ended driver wrote last to its standard error.
    pub async fn last_words(&mut self) -> VecDeque<String> {
        match self.stderr.take() {
            // Bounded: a process of the driver's own may still hold the pipe.
            Some(reading) => tokio::time::timeout(Duration::from_secs(1), reading)
                .await
                .map_or_else(|_| VecDeque::new(), Result::unwrap_or_default),
            None => VecDeque::new(),
        }
    }
}

/// The engine, to which the caller adds the arguments.
fn engine_command(run: &Run, engine: &Path, launch_fd: i32) -> Result<Command, Failure> {
    match &run.shadow {
        Some(shadow) => shadow.command(engine, launch_fd).map(Command::from),
        None => Ok(Command::new(engine)),
    }
}

/// Starts `command` with `inherited` left open in it. Must be called on the main thread, as the death signal follows the
/// thread.
fn start(mut command: Command, inherited: &impl AsRawFd, shares_terminal: bool) -> io::Result<TiedChild> {
    let inherited = inherited.as_raw_fd();
    // SAFETY: between fork and exec only async-signal-safe system calls are made, nothing is allocated, and
    // `inherited` stays open in the parent until after the spawn.
    unsafe {
        command.pre_exec(move || {
            // Its own session: Ctrl-C reaches submit alone, which then ends the driver in order.
            if !shares_terminal {
                rustix::process::setsid()?;
            }
            let fd = rustix::fd::BorrowedFd::borrow_raw(inherited);
            rustix::io::fcntl_setfd(fd, rustix::io::FdFlags::empty())?;
            Ok(())
        });
    }
    TiedChild::spawn(&mut command)
}

fn scratch(run: &Run) -> Result<Scratch, Failure> {
    // A shadow run and `submit` see the same files only in the shadow's directory.
    let in_shadow =
        run.shadow.as_ref().map(|shadow| Scratch::create_in(&shadow.directory.scratch().join("driver")));
    in_shadow
        .unwrap_or_else(|| Scratch::create_for(run.driver_container()))
        .map_err(|error| local("cannot create a directory for the driver", &error))
}

fn conf(run: &Run, submitted: &SubmitApplicationResponse) -> BTreeMap<String, String> {
    let mut conf = run.settings.spec.conf.clone();
    firesteel_common::warehouse::add_to_conf(&mut conf, &submitted.warehouse);
    conf
}

fn application_id(id: &str) -> Result<ApplicationId, Failure> {
    id.parse().map_err(|error| Failure::new(Exit::Unreachable, format!("the master's answer: {error}")))
}

fn indescribable(error: serde_json::Error) -> Failure {
    Failure::new(Exit::ApplicationFailed, format!("cannot describe the launch: {error}"))
}

/// Reads to the end, so that the driver never blocks on a full pipe, and keeps the last lines.
async fn last_lines(stderr: tokio::process::ChildStderr) -> VecDeque<String> {
    let mut kept = VecDeque::new();
    let mut reader = BufReader::new(stderr);
    let mut line = Vec::new();
    while matches!(reader.read_until(b'\n', &mut line).await, Ok(n) if n > 0) {
        if kept.len() == STDERR_LINES {
            kept.pop_front();
        }
        kept.push_back(crate::display::one_line(&String::from_utf8_lossy(&line)));
        line.clear();
    }
    kept
}

fn process_end(status: ExitStatus) -> ProcessEnd {
    match (status.code(), status.signal()) {
        (Some(code), _) => ProcessEnd::Exited { code },
        (None, signal) => ProcessEnd::Signaled { signal: signal.unwrap_or_default() },
    }
}

/// The driver's program: `FIRESTEEL_ENGINE`, or the one installed beside `submit`.
pub fn engine() -> Result<PathBuf, Failure> {
    let path = match std::env::var_os("FIRESTEEL_ENGINE") {
        Some(path) => PathBuf::from(path),
        None => std::env::current_exe()
            .map(|submit| submit.with_file_name("firesteel-engine"))
            .map_err(|error| local("cannot tell where submit is installed", &error))?,
    };
    if path.is_file() {
        Ok(path)
    } else {
        Err(Failure::usage(format!("the driver's program is not there: {}", path.display())).hint(
            "install firesteel-engine beside submit, set FIRESTEEL_ENGINE, or use --deploy-mode cluster",
        ))
    }
}
