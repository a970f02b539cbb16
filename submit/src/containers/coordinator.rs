//! The coordinator: the process that runs an application's master, gets its containers, and cleans up after it.
//!
//! It is a child of the driver's `submit`, in a session of its own, so it also cleans up after a `submit` that was killed. They exchange
//! lines of JSON: a [`Launch`] and at last the [`Outcome`] one way, and [`Message`]s the other. In client mode on YARN it is the
//! application master instead, and has no parent.

use super::allocation::Allocation;
use super::event_log::EventLog;
use super::keys::{ClusterKeys, KeyFiles};
use super::own_master::OwnMaster;
use super::{kubernetes, yarn};
use crate::exit::{Exit, Failure, warn};
use crate::master::Cluster;
use crate::run::{Scratch, kill_on};
use crate::security::Security;
use crate::store_files::StoreFiles;
use firesteel_common::{Secret, split_hint, with_hint};
use firesteel_managers::allocator::{Allocator, Policy};
use firesteel_managers::{ContainerManager, ENTRYPOINT, Outcome, SparkConf, retry};
use firesteel_proto::v1::{ApplicationState, ApplicationStatus};
use serde::{Deserialize, Serialize};
use std::ffi::OsString;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};

/// The word behind `--entrypoint`.
pub const ROLE: &str = "coordinator";

/// From the master's start to the submission. In client mode on YARN the submitter may have been killed meanwhile.
const DRIVER_PATIENCE: Duration = Duration::from_secs(100);
/// After so long without a word, the master takes the driver for killed.
const DRIVER_TIMEOUT_MS: u32 = 20_000;
const FINISH_PATIENCE: Duration = Duration::from_secs(60);

#[derive(Serialize, Deserialize)]
pub struct Launch {
    pub conf: SparkConf,
    pub store: StoreFiles,
    pub keys: ClusterKeys,
    /// Of a container. `None` is the temporary directory.
    pub scratch: Option<PathBuf>,
    /// To be deleted when no further attempt needs it.
    pub staged: Option<String>,
    pub manager: ManagerLaunch,
}

#[derive(Serialize, Deserialize)]
pub enum ManagerLaunch {
    Kubernetes(kubernetes::CoordinatorLaunch),
    Yarn(yarn::Attempt),
}

/// What each executor's container gets.
#[derive(Serialize, Deserialize)]
pub struct WorkerLaunch {
    pub master: String,
    pub keys: KeyFiles,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Addresses {
    pub master: String,
    pub ui_url: String,
}

#[derive(Serialize, Deserialize)]
enum Message {
    Ready(Addresses),
    Finished(Explanation),
}

/// What the coordinator knows about an application's failure.
#[derive(Debug, Default, Serialize, Deserialize)]
pub enum Explanation {
    #[default]
    Nothing,
    /// The coordinator has ended the application, for this reason.
    Cause(String),
    /// A container has failed before, which may be the reason.
    LostContainer(String),
}

const BEFORE_THAT: &str = "\nbefore that, ";

impl Explanation {
    /// What an application master has added to the driver's own failure.
    pub fn in_diagnostics(diagnostics: &str) -> Self {
        diagnostics
            .split_once(BEFORE_THAT)
            .map_or(Self::Nothing, |(_, cause)| Self::LostContainer(cause.to_owned()))
    }

    pub fn explain(self, failure: Failure) -> Failure {
        match self {
            _ if matches!(failure.exit, Exit::Interrupted | Exit::Timeout | Exit::BrokenPipe) => failure,
            Self::Nothing => failure,
            Self::Cause(cause) => Failure::new(Exit::ApplicationFailed, cause),
            Self::LostContainer(cause) => {
                let (cause, hint) = split_hint(&cause);
                Failure { message: format!("{}{BEFORE_THAT}{cause}", failure.message), ..failure }.hint(hint)
            }
        }
    }

    fn apply_to(&self, outcome: Outcome) -> Outcome {
        match (self, outcome) {
            (_, Outcome::Succeeded) => Outcome::Succeeded,
            (Self::Cause(cause), _) => Outcome::Failed(cause.clone()),
            (Self::LostContainer(cause), Outcome::Failed(message)) => {
                Outcome::Failed(format!("{message}{BEFORE_THAT}{cause}"))
            }
            (_, outcome) => outcome,
        }
    }
}

/// The parent's end.
pub struct ChildCoordinator {
    child: Child,
    input: ChildStdin,
    output: Lines<BufReader<ChildStdout>>,
    explanation: Option<Explanation>,
}

fn json_line(value: &impl Serialize) -> Vec<u8> {
    // Maps with text for keys always serialize.
    let mut line = serde_json::to_vec(value).unwrap_or_default();
    line.push(b'\n');
    line
}

impl ChildCoordinator {
    pub async fn start(launch: &Launch) -> Result<Self, Failure> {
        let failed = |error| {
            Failure::new(Exit::ApplicationFailed, format!("cannot start the application's cluster: {error}"))
        };
        let mut command = Command::new(std::env::current_exe().map_err(failed)?);
        command.args([ENTRYPOINT, ROLE]).stdin(Stdio::piped()).stdout(Stdio::piped());
        // SAFETY: setsid is async-signal-safe, and nothing is allocated.
        unsafe { command.pre_exec(|| Ok(rustix::process::setsid().map(drop)?)) };

        let mut child = command.spawn().map_err(failed)?;
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (mut input, output) = pipes.ok_or_else(|| failed(std::io::ErrorKind::BrokenPipe.into()))?;
        input.write_all(&json_line(launch)).await.map_err(failed)?;
        Ok(Self { child, input, output: BufReader::new(output).lines(), explanation: None })
    }

    /// `None` once it has ended.
    async fn next_addresses(&mut self) -> Option<Addresses> {
        let line = self.output.next_line().await.ok()??;
        match serde_json::from_str(&line).ok()? {
            Message::Ready(addresses) => return Some(addresses),
            Message::Finished(explanation) => self.explanation = Some(explanation),
        }
        None
    }

    pub async fn addresses(&mut self) -> Result<Addresses, Failure> {
        self.next_addresses().await.ok_or_else(has_ended)
    }

    pub async fn lost(&mut self) -> Failure {
        while self.next_addresses().await.is_some() {}
        has_ended()
    }

    pub async fn finish(mut self, outcome: &Outcome) -> Explanation {
        // It may have ended by itself.
        let _ = self.input.write_all(&json_line(outcome)).await;
        self.lost().await;
        let _ = self.child.wait().await;
        self.explanation.unwrap_or_default()
    }
}

fn has_ended() -> Failure {
    Failure::new(Exit::ApplicationFailed, "the process that runs the application's master has ended")
}

/// The child's end.
pub struct Parent(Lines<BufReader<tokio::io::Stdin>>);

impl Parent {
    /// Waits for it. A parent that ends without a word was killed.
    async fn outcome(&mut self) -> Outcome {
        let line = self.0.next_line().await.ok().flatten();
        let told = line.and_then(|line| serde_json::from_str(&line).ok());
        told.unwrap_or_else(|| Outcome::Failed("the driver was killed".to_owned()))
    }

    fn tell(message: &Message) {
        // A parent that is gone is seen at its other pipe.
        let _ = std::io::stdout().write_all(&json_line(message));
    }
}

pub async fn run_as_child() -> Result<Exit, Failure> {
    let mut parent = Parent(BufReader::new(tokio::io::stdin()).lines());
    let line = parent.0.next_line().await?.unwrap_or_default();
    let launch = serde_json::from_str(&line)
        .map_err(|_| Failure::usage(format!("{ENTRYPOINT} {ROLE} is started by submit")))?;

    let explanation = run(launch, Some(&mut parent)).await;
    let explanation =
        explanation.unwrap_or_else(|failure| Explanation::Cause(with_hint(failure.message, &failure.hint)));
    Parent::tell(&Message::Finished(explanation));
    Ok(Exit::Success)
}

/// The whole life of an application's cluster.
pub async fn run(launch: Launch, mut parent: Option<&mut Parent>) -> Result<Explanation, Failure> {
    let scratch = Scratch::create_below(launch.scratch.as_deref()).map_err(|error| {
        Failure::new(Exit::ApplicationFailed, format!("cannot create a directory for the master: {error}"))
    })?;
    let mut event_log = EventLog::of(&launch.conf, &launch.store, scratch.path())?;
    let mut master = start_master(&launch, scratch.path(), event_log.as_ref()).await?;

    let security = Security::read(&launch.keys.owner.write(scratch.path().join("owner"))?)?;
    let url = master.addresses.master.parse().map_err(Failure::usage)?;
    let cluster = Cluster::new(&url, security.credentials, true);
    let mut manager = connect(&launch, &master.addresses).await?;
    if parent.is_some() {
        Parent::tell(&Message::Ready(master.addresses.clone()));
    }

    let mut allocation =
        Allocation::new(&cluster, manager.as_mut(), Allocator::new(Policy::of(&launch.conf)?));
    let mut outcome = None;
    let mut has_master = true;
    let ended = tokio::select! {
        ended = allocation.run(DRIVER_PATIENCE) => ended,
        Some(told) = async { Some(parent.as_mut()?.outcome().await) } => {
            outcome = Some(told);
            Ok(())
        }
        cause = master.ended() => {
            has_master = false;
            Err(cause)
        }
        Some(()) = async { event_log.as_mut()?.upload_while_running().await; Some(()) } => Ok(()),
    };

    if has_master
        && allocation.see_application().await.is_ok()
        && let Some(application) = &allocation.application
    {
        // It is no error if it has ended. A driver that hears of the kill stops, and its `submit` tells the outcome.
        let _ = kill_on(&cluster, &application.application_id, false).await;
        if let Some(event_log) = &mut event_log {
            event_log.upload_last(&application.application_id).await;
        }
        if let Some(parent) = parent.filter(|_| outcome.is_none()) {
            outcome = Some(parent.outcome().await);
        }
    }

    let outcome = outcome.unwrap_or_else(|| outcome_of(allocation.application.as_ref()));
    let explanation = match ended {
        Err(cause) => Explanation::Cause(cause),
        Ok(()) => allocation.last_failure().map_or(Explanation::Nothing, Explanation::LostContainer),
    };
    finish(&launch, manager.as_mut(), &explanation.apply_to(outcome)).await;
    master.kill().await;
    Ok(explanation)
}

async fn start_master(
    launch: &Launch,
    scratch: &Path,
    event_log: Option<&EventLog>,
) -> Result<OwnMaster, Failure> {
    let keys = launch.keys.master.write(scratch.join("keys"))?;
    let flags = match &launch.manager {
        ManagerLaunch::Kubernetes(kubernetes) => kubernetes.master_flags(&launch.conf)?,
        ManagerLaunch::Yarn(attempt) => attempt.master_flags(),
    };

    let mut flags = Vec::from_iter(flags.into_iter().map(OsString::from));
    flags.extend([
        format!("--driver-timeout-ms={DRIVER_TIMEOUT_MS}").into(),
        "--security-dir".into(),
        keys.into(),
    ]);
    flags.extend(event_log.into_iter().flat_map(|log| ["--event-log-dir".into(), log.local.clone().into()]));
    OwnMaster::start(&scratch.join("master"), flags).await
}

async fn connect(launch: &Launch, addresses: &Addresses) -> Result<Box<dyn ContainerManager>, Failure> {
    let worker = WorkerLaunch { master: addresses.master.clone(), keys: launch.keys.worker.clone() };
    let worker = Secret::new(serde_json::to_string(&worker).map_err(Failure::usage)?);
    Ok(match &launch.manager {
        ManagerLaunch::Kubernetes(kubernetes) => Box::new(kubernetes.connect(&launch.conf, &worker).await?),
        ManagerLaunch::Yarn(attempt) => Box::new(attempt.register(&launch.conf, worker, addresses).await?),
    })
}

/// The staged files go first, because YARN cancels the delegation tokens of an application that has ended.
async fn finish(launch: &Launch, manager: &mut dyn ContainerManager, outcome: &Outcome) {
    if let Some(staged) = &launch.staged {
        let is_needed = match &launch.manager {
            ManagerLaunch::Yarn(attempt) => attempt.may_be_repeated(outcome).await,
            ManagerLaunch::Kubernetes(_) => false,
        };
        if !is_needed && let Err(failure) = launch.store.delete(staged) {
            warn(&failure.message, &failure.hint);
        }
    }

    if let Err(error) = retry(FINISH_PATIENCE, async || manager.finish(outcome).await).await {
        let failure = Failure::from(error);
        warn(
            &format!("cannot give the containers back: {}", failure.message),
            "their workers end by themselves within a minute",
        );
    }
}

fn outcome_of(application: Option<&ApplicationStatus>) -> Outcome {
    let message = application.map(|application| application.message.clone()).unwrap_or_default();
    match application.map(ApplicationStatus::state) {
        Some(ApplicationState::Finished) => Outcome::Succeeded,
        Some(ApplicationState::Killed) => Outcome::Killed(message),
        _ => Outcome::Failed(message),
    }
}
