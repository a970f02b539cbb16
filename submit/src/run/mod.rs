//! A submission, from the resolved settings to the exit code.

mod client;
mod cloud_logins;
mod cluster;
mod driver;
mod dry_run;
pub mod engine_call;
pub mod kerberos;
mod kill_on_exit;
mod local;
mod presence;
mod remote_driver;
mod scratch;
mod shell;
mod submission;

pub use cloud_logins::{Use, add_aws};
pub use driver::engine;
pub use scratch::Scratch;
pub use submission::check_understood;

use crate::application::Application;
use crate::cli::NameDefaults;
use crate::containers::DriverContainer;
use crate::display;
use crate::exit::{Exit, Failure};
use crate::keys;
use crate::master::{Cluster, RequestError, Sight, client as client_of};
use crate::output::Reporter;
use crate::settings::{OtherManager, Settings};
use crate::shadow::ShadowRun;
use crate::user;
use driver::Driver;
use firesteel_common::protections::{self, Exposure};
use firesteel_common::remote_client::RemoteClient;
use firesteel_common::settings::{CLUSTER_WAREHOUSE, Property, WORKING_DIRECTORY};
use firesteel_common::{Authorities, DeployMode, Redaction, real_spark};
use firesteel_proto::v1::{
    ApplicationState, ApplicationStatus, KillApplicationRequest, SubmitApplicationResponse,
};
use local::LocalApplication;
use std::io;
use std::rc::Rc;
use std::time::{Duration, Instant};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

/// How often the elapsed time on a terminal is renewed.
const REDRAW_INTERVAL: Duration = Duration::from_millis(200);

/// A submission on its way.
pub struct Run {
    pub settings: Settings,
    /// The same with the `AWS_*` variables, for a script that needs them only if its warehouse is in S3.
    pub for_s3_warehouse: Option<Settings>,
    /// A URL, or `local[N]`.
    pub master: String,
    pub manager: Manager,
    /// Of a cluster with security.
    pub authorities: Option<Authorities>,
    pub containers: Option<Containers>,
    pub application: Application,
    pub shadow: Option<Rc<ShadowRun>>,
    pub defaults: NameDefaults,
    /// Names this submission to the masters, however often it is said.
    pub key: String,
    pub verbose: bool,
    pub quiet: bool,
    /// When the command was given.
    pub started: Instant,
}

/// Where an application is submitted. The fields are those of [`Run`].
pub struct Connection {
    pub master: String,
    pub manager: Manager,
    pub authorities: Option<Authorities>,
    pub containers: Option<Containers>,
}

/// The master is the application's own, on Kubernetes or YARN.
pub struct Containers {
    pub manager: OtherManager,
    /// In cluster mode.
    pub driver: Option<DriverContainer>,
}

/// Who keeps the application's state.
pub enum Manager {
    Cluster(Cluster),
    Local(LocalApplication),
}

impl Manager {
    pub fn local() -> Self {
        Self::Local(LocalApplication::default())
    }
}

impl Run {
    fn driver_container(&self) -> Option<&DriverContainer> {
        self.containers.as_ref()?.driver.as_ref()
    }

    /// For what local mode does not have.
    fn cluster(&self, what: &str) -> Result<&Cluster, Failure> {
        match &self.manager {
            Manager::Cluster(cluster) => Ok(cluster),
            Manager::Local(_) => {
                Err(Failure::usage(format!("{what} needs a cluster, and the master is {}", self.master))
                    .hint("use --master firesteel://HOST:7077"))
            }
        }
    }

    /// Follows a client-mode application.
    fn watch(&self, id: &str, driver: Option<&Driver>, sights: mpsc::Sender<Sight>) -> JoinHandle<()> {
        match &self.manager {
            Manager::Cluster(cluster) => {
                tokio::spawn(crate::master::watch(cluster.clone(), id.to_owned(), sights))
            }
            Manager::Local(local) => tokio::spawn(local.clone().watch(
                self.settings.spec.clone(),
                driver.map(|driver| driver.scratch().to_owned()).unwrap_or_default(),
                sights,
            )),
        }
    }

    /// Kills an application that nobody waits for any more.
    async fn kill(&self, id: &str, is_timeout: bool) -> Result<(), Failure> {
        match &self.manager {
            Manager::Cluster(cluster) => return kill_on(cluster, id, is_timeout).await,
            Manager::Local(local) => local.kill(),
        }
        Ok(())
    }

    /// Whether `submit` has nothing to say of an application's start and end: its Python has not asked for a `submit`.
    fn is_embedded(&self) -> bool {
        self.application.is_gateway() && matches!(self.manager, Manager::Local(_))
    }

    /// Says that the application has begun, and where.
    fn announce(&self, submitted: &SubmitApplicationResponse, reporter: &Reporter) {
        let resource = &self.application.resource;
        match &self.manager {
            Manager::Cluster(_) => reporter.submitted(&submitted.application_id, resource, &submitted.ui_url),
            Manager::Local(_) if self.is_embedded() => {}
            Manager::Local(_) => {
                let cores = display::plural(self.settings.spec.executor.cores.into(), "core");
                reporter.note(&format!("running {} in local mode, on {cores}", display::one_line(resource)));
            }
        }
    }

    /// Completes the specification with what is known only now.
    async fn complete(&mut self) -> Result<(), Failure> {
        let is_open = matches!(self.manager, Manager::Cluster(_)) && self.authorities.is_none();
        let exposure = if is_open { Exposure::Open } else { Exposure::Closed };
        if let Some(refusal) = protections::refusal(&self.settings.said, exposure) {
            return Err(Failure::usage(refusal));
        }

        if let Some(with_keys) = self.for_s3_warehouse.take()
            && (self.settings.spec.conf.values().any(|value| keys::names_s3(value))
                || keys::names_s3(&self.warehouse().await?))
        {
            self.settings = with_keys;
        }
        let token = self.settings.spec.conf.get("firesteel.store.aws_session_token").map(String::as_str);
        if let Some(warning) =
            keys::expiry(token, |name| std::env::var(name).ok(), std::time::SystemTime::now())
        {
            crate::exit::warn(
                &warning,
                "eval \"$(aws configure export-credentials --format env)\" takes new ones",
            );
        }
        let spec = &mut self.settings.spec;
        if !spec.conf.contains_key(WORKING_DIRECTORY.about.name)
            && let Ok(directory) = std::env::current_dir()
            && let Some(directory) = directory.to_str()
        {
            spec.conf.insert(WORKING_DIRECTORY.about.name.into(), directory.into());
        }
        if spec.kind.needs_executors() {
            for Property { key, value, .. } in crate::pyspark::surroundings(spec) {
                spec.conf.entry(key).or_insert(value);
            }
        }
        // Once more, with the setting that has come in since.
        spec.validate().map_err(Failure::usage)
    }

    /// A guarded warehouse is not for a driver on this machine, so a worker gets that.
    async fn place_driver(&mut self) -> Result<(), Failure> {
        let spec = &self.settings.spec;
        let could_move = spec.deploy_mode == DeployMode::Client
            && spec.kind.needs_executors()
            && !spec.runs_on_spark()
            && self.authorities.is_some()
            && self.containers.is_none()
            && self.shadow.is_none();
        if could_move && self.cluster("security")?.leader().await?.guards_warehouse {
            let is_sql_shell = matches!(self.application.work, crate::application::Work::Shell);
            RemoteClient { is_sql_shell, is_spark_sql: self.defaults.is_hive_cli }
                .add_to(&mut self.settings.spec.conf);
        }
        Ok(())
    }

    /// Whether the submission is in client mode, and yet a worker runs its driver.
    fn has_remote_driver(&self) -> bool {
        self.settings.spec.deploy_mode == DeployMode::Client && self.settings.spec.has_remote_client()
    }

    async fn add_cloud_logins(&mut self, is_for_cluster: bool) {
        let mut places = Vec::from_iter(self.settings.spec.conf.values().cloned());
        let has_login = |name: &str| {
            std::env::home_dir().is_some_and(|home| home.join(name).exists())
                || std::env::vars_os().any(|(name, _)| {
                    ["AWS_", "GOOGLE_"].iter().any(|start| name.to_string_lossy().starts_with(start))
                })
        };
        if is_for_cluster
            && self.application.kind().needs_executors()
            && [".aws", ".config/gcloud"].into_iter().any(has_login)
        {
            places.extend(self.warehouse().await);
        }
        let usage = |names: fn(&str) -> bool| match places.iter().any(|place| names(place)) {
            true => Use::Named,
            false => self.application.use_of(names),
        };
        let (of_aws, of_google) = (usage(keys::names_s3), usage(keys::names_google));

        let has_remote_driver = self.has_remote_driver();
        let spec = &mut self.settings.spec;
        // In local mode no secret leaves the machine, whatever the script names.
        let of_aws = if is_for_cluster { of_aws } else { Use::Possible };
        add_aws(
            &mut spec.conf,
            of_aws,
            is_for_cluster && (has_remote_driver || spec.deploy_mode == DeployMode::Cluster),
        );
        if is_for_cluster {
            cloud_logins::add_google(&mut spec.conf, of_google);
        }
    }

    /// The one that its settings name, or else the cluster's; empty if there is none.
    async fn warehouse(&self) -> Result<String, Failure> {
        let names = ["spark.sql.warehouse.dir", CLUSTER_WAREHOUSE.about.name];
        match names.iter().find_map(|name| self.settings.spec.conf.get(*name)) {
            Some(named) => Ok(named.clone()),
            None => Ok(crate::commands::masters::members(self.cluster("its warehouse")?).await?.warehouse),
        }
    }

    /// Says what would become of it.
    pub async fn dry_run(mut self) -> Result<Exit, Failure> {
        self.complete().await?;
        dry_run::run(&self).await
    }

    /// Runs it to its end, or to the point where `submit` has nothing more to do.
    pub async fn run(mut self) -> Result<Exit, Failure> {
        self.complete().await?;
        self.place_driver().await?;
        let is_for_cluster = matches!(self.manager, Manager::Cluster(_));
        let tokens = if is_for_cluster { kerberos::Tokens::ForUser } else { kerberos::Tokens::None };
        kerberos::log_in(&mut self.settings.spec.conf, tokens)?;
        self.add_cloud_logins(is_for_cluster).await;
        let is_standing = self.settings.every.is_some() || self.settings.always;
        if is_standing && self.settings.spec.conf.contains_key(firesteel_common::hadoop::DELEGATION_TOKENS) {
            crate::exit::warn(
                "its delegation tokens expire, usually after a day",
                "give --principal and --keytab, with which it logs in by itself",
            );
        }

        // A line that changes would be in the way of what writes to the terminal itself.
        let live = !self.settings.spec.kind.writes_freely();
        let mut reporter = Reporter::new(
            self.quiet || (self.settings.detach && !self.defaults.prints_driver_id),
            live,
            self.started,
        );
        if let Some(containers) = &self.containers {
            reporter.explain_waiting(format!("waiting for {} to start executors", containers.manager.name()));
        }
        self.preamble(&reporter);
        if is_standing {
            return submission::stand(&self).await;
        }
        let mut interrupts = Interrupts::new()?;
        let ended = match self.settings.spec.deploy_mode {
            _ if matches!(self.application.work, crate::application::Work::Shell) => {
                shell::run(&self, &mut reporter, &mut interrupts).await
            }
            // An SQL script does nothing on this machine.
            DeployMode::Client if self.has_remote_driver() && self.settings.spec.kind.reports_result() => {
                cluster::run(&self, &mut reporter, &mut interrupts).await
            }
            DeployMode::Client => client::run(&self, &mut reporter, &mut interrupts).await,
            DeployMode::Cluster => cluster::run(&self, &mut reporter, &mut interrupts).await,
        };
        // The master may have been the first to see that the time is over.
        let is_over = self.settings.timeout.is_some_and(|timeout| self.started.elapsed() >= timeout);
        ended.map_err(|failure| {
            if failure.exit == Exit::Killed && is_over {
                Failure { exit: Exit::Timeout, ..failure }
            } else {
                failure
            }
        })
    }

    fn preamble(&self, reporter: &Reporter) {
        if let Some(manager) = self.settings.instead_of {
            reporter.note(&format!(
                "this runs on {}, not on {} ({})",
                self.master,
                manager.name(),
                manager.setting().about.name
            ));
            let ignored =
                Vec::from_iter(self.settings.spec.conf.keys().filter(|key| manager.ignores(key)).cloned());
            if !ignored.is_empty() {
                crate::exit::warn(
                    &format!("without effect here: {}", display::one_line(&ignored.join(", "))),
                    "they can stay; in place of an image, send libraries along with --archives or --py-files",
                );
            }
        }

        let ignored = &self.settings.ignored;
        if !ignored.is_empty() {
            let names = ignored.join(", ");
            reporter.note(&format!("ignored, as it has no equivalent here: {}", display::one_line(&names)));
        }
        self.warn_of_listeners();
        // A setting of HDFS travels under two names.
        let travelling = self.settings.travelling.iter();
        let warnings =
            travelling.filter_map(|said| firesteel_common::hadoop::store_warning(&said.key, &said.value));
        for warning in std::collections::BTreeSet::from_iter(warnings) {
            crate::exit::warn(&display::one_line(&warning), "");
        }
        for key in ignored.iter().chain(self.settings.spec.conf.keys()) {
            if let Some(meant) = firesteel_common::settings::misspelt(key) {
                crate::exit::warn(
                    &format!("{} is not a known setting", display::one_line(key)),
                    &format!("did you mean {meant}?"),
                );
            }
        }
        if self.verbose {
            let redaction = Redaction::of(&self.settings.spec.conf);
            for Property { key, value, origin } in &self.settings.report {
                let value = redaction.value(key, value);
                reporter.note(&format!("{key} = {} ({origin})", display::one_line(&value)));
            }
        }
    }

    /// Tools beside Spark wait for what these settings produce.
    fn warn_of_listeners(&self) {
        let spec = &self.settings.spec;
        if spec.runs_on_spark() {
            return;
        }

        let listeners =
            spec.conf.get("spark.extraListeners").map_or("", String::as_str).split(',').map(str::trim);
        let unloaded =
            Vec::from_iter(listeners.filter(|name| !name.is_empty() && !name.starts_with("io.openlineage.")));
        if !unloaded.is_empty() {
            let names = display::one_line(&unloaded.join(", "));
            crate::exit::warn(&format!("spark.extraListeners are not loaded: {names}"), real_spark::WAY_OUT);
        }
        let has_event_log =
            spec.conf.get("spark.eventLog.enabled").is_some_and(|on| on.eq_ignore_ascii_case("true"));
        if has_event_log && self.containers.is_none() && !self.quiet {
            crate::exit::warn(
                "spark.eventLog.enabled writes no event log here",
                "a cluster keeps the history itself, and shows it on its pages",
            );
        }
    }

    /// `None` when there is no limit, or when only the master knows from when it counts.
    fn deadline(&self) -> Option<tokio::time::Instant> {
        self.settings
            .timeout
            .filter(|_| !self.settings.spec.is_deferred())
            .map(|timeout| tokio::time::Instant::from_std(self.started) + timeout)
    }

    fn timeout_failure(&self, id: &str, killed: Result<(), Failure>) -> Failure {
        let limit = display::duration(self.settings.timeout.unwrap_or_default());
        match killed {
            Ok(()) => Failure::new(Exit::Timeout, format!("{id} did not end within {limit} and was killed")),
            Err(failure) => {
                Failure::new(Exit::Timeout, format!("{id} did not end within {limit}; {}", failure.message))
                    .hint(format!("submit kill {id}"))
            }
        }
    }
}

/// Unreachable masters do not hold up the exit.
pub async fn kill_on(cluster: &Cluster, id: &str, is_timeout: bool) -> Result<(), Failure> {
    // Longer than an election.
    const PATIENCE: Duration = Duration::from_secs(5);
    let request = KillApplicationRequest { application_id: id.to_owned(), user: user::name(), is_timeout };
    let killing = cluster.request(async |leader| client_of(&leader).kill_application(request.clone()).await);
    let cannot = |why: String| {
        Err(Failure::new(Exit::Unreachable, format!("cannot kill {id}: {}", display::one_line(&why))))
    };
    match tokio::time::timeout(PATIENCE, killing).await {
        Ok(Ok(_)) => Ok(()),
        // It has ended by itself in the meantime, or by an attempt whose answer was lost.
        Ok(Err(RequestError::Status(status))) if status.code() == tonic::Code::FailedPrecondition => Ok(()),
        Ok(Err(error)) => cannot(error.reason()),
        Err(_) => cannot("the master does not answer".to_owned()),
    }
}

/// How an application ended, as the end of this command.
pub fn outcome(status: &ApplicationStatus) -> Result<Exit, Failure> {
    let (exit, otherwise) = match status.state() {
        ApplicationState::Finished => return Ok(Exit::Success),
        ApplicationState::Killed => (Exit::Killed, "the application was killed"),
        _ => (Exit::ApplicationFailed, "the application failed"),
    };
    let message = display::lines(&status.message);
    let message = if message.trim().is_empty() { otherwise } else { &message };
    let exit = match (exit, status.exit_code) {
        (Exit::ApplicationFailed, Some(code)) => Exit::of_program(code),
        _ => exit,
    };
    let failure = Failure::new(exit, message);
    Err(if may_still_run(status) { failure.hint(STILL_RUNNING) } else { failure })
}

pub const STILL_RUNNING: &str = "if that worker is only cut off, the application still runs there and may write; \
    make sure that the machine is down or back before you submit it again";

/// Whether it has failed because the masters have given its worker up, which does not end what runs there.
pub fn may_still_run(status: &ApplicationStatus) -> bool {
    let words = Vec::from_iter(status.message.split(' '));
    status.state() == ApplicationState::Failed && matches!(words[..], ["the", _, "worker", _, "was", "lost"])
}

fn end_verb(status: &ApplicationStatus) -> &'static str {
    match status.state() {
        ApplicationState::Finished => "finished in",
        ApplicationState::Killed => "killed after",
        _ => "failed after",
    }
}

/// The result could not be copied to its end: never a success, whatever the application's state.
pub fn incomplete(id: &str, cause: Failure) -> Failure {
    if cause.exit == Exit::BrokenPipe {
        return cause;
    }
    let exit = if cause.exit == Exit::ApplicationFailed { cause.exit } else { Exit::Unreachable };
    Failure::new(exit, format!("the output of {id} is incomplete here: {}", cause.message))
        .hint(format!("submit logs {id} --stdout"))
}

/// Passes what is seen to the reporter; gives back the status when it is one.
fn report_sight(sight: Sight, reporter: &mut Reporter) -> Result<Option<Box<ApplicationStatus>>, Failure> {
    match sight {
        Sight::Status(status) => {
            reporter.update(&status);
            Ok(Some(status))
        }
        Sight::Lost(reason) => {
            reporter.note(&format!("lost the master ({}); connecting again …", display::one_line(&reason)));
            Ok(None)
        }
        Sight::Back => {
            reporter.note("connected to the master again");
            Ok(None)
        }
        Sight::Refused(failure) => Err(failure),
    }
}

/// The signals by which people and systems ask `submit` to go.
pub struct Interrupts {
    /// Ctrl-C is meant for a shell that has the terminal.
    ignores_interrupt: bool,
    interrupt: Signal,
    terminate: Signal,
    hangup: Signal,
}

impl Interrupts {
    pub fn new() -> Result<Self, Failure> {
        let listen = |kind| {
            signal(kind).map_err(|error| {
                Failure::new(Exit::ApplicationFailed, format!("cannot listen for signals: {error}"))
            })
        };
        Ok(Self {
            ignores_interrupt: false,
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
            hangup: listen(SignalKind::hangup())?,
        })
    }

    pub async fn recv(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv(), if !self.ignores_interrupt => {}
            _ = self.terminate.recv() => {}
            _ = self.hangup.recv() => {}
        }
    }
}

/// Ends when the time limit is over; never without one.
async fn sleep_until(deadline: Option<tokio::time::Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}

/// Ends after one interval on a terminal; elsewhere nothing has to be redrawn.
async fn next_redraw(reporter: &Reporter) {
    if reporter.is_live() {
        tokio::time::sleep(REDRAW_INTERVAL).await;
    } else {
        std::future::pending::<()>().await;
    }
}

/// Whether a client-mode driver could have its directory.
pub fn scratch_directory() -> io::Result<()> {
    scratch::Scratch::create().map(drop)
}

/// For errors of the local machine while a driver is started.
fn local(what: &str, error: &io::Error) -> Failure {
    Failure::new(Exit::ApplicationFailed, format!("{what}: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ended(state: ApplicationState, message: &str) -> Result<Exit, Failure> {
        outcome(&ApplicationStatus { state: state.into(), message: message.into(), ..Default::default() })
    }

    #[test]
    fn final_states_become_exit_codes() {
        assert_eq!(ended(ApplicationState::Finished, ""), Ok(Exit::Success));
        assert_eq!(ended(ApplicationState::Failed, "").unwrap_err().exit, Exit::ApplicationFailed);
        let killed = ended(ApplicationState::Killed, "killed by ana").unwrap_err();
        assert_eq!((killed.exit, killed.message.as_str()), (Exit::Killed, "killed by ana"));
    }

    #[test]
    fn a_programs_exit_code_is_submits_unless_it_was_killed() {
        let end = |state: ApplicationState, exit_code| {
            let status = ApplicationStatus { state: state.into(), exit_code, ..Default::default() };
            outcome(&status).unwrap_err().exit.code()
        };
        assert_eq!(end(ApplicationState::Failed, Some(7)), 7);
        assert_eq!(end(ApplicationState::Failed, None), 1);
        assert_eq!(end(ApplicationState::Killed, Some(7)), 5);
    }

    #[test]
    fn a_hint_in_the_message_is_shown_as_one() {
        let failure = ended(ApplicationState::Failed, "x.sql:3:7: no table \x1b[mt\nhint: did you mean u?")
            .unwrap_err();
        assert_eq!(failure.message, "x.sql:3:7: no table  [mt");
        assert_eq!(failure.hint, "did you mean u?");
    }
}
