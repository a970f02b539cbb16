//! The driver: plans a script's statements, runs them on the application's executors, writes the results.

pub mod allocator;
mod attached;
pub mod cluster;
mod commit;
pub mod console;
pub mod fair_pools;
pub mod filters;
pub mod fleet;
pub mod held_rows;
pub mod jobs;
pub mod kept;
mod kept_places;
pub mod link;
pub mod local_link;
mod measure;
pub mod metering;
pub mod mode;
pub mod pipelined;
pub mod planning;
mod prelude;
pub mod prepare;
pub mod progress;
pub mod reach;
mod regrouping;
mod runs;
pub mod shell;
pub mod stages;
pub mod writes;

pub use attached::Attached;

use crate::output::ResultWriter;
use crate::session::{self, Session};
use crate::sql::run::{StatementError, run_job, run_script};
use crate::sql::script::{self, SyntaxError};
use cluster::ClusterBackend;
use datafusion::error::DataFusionError;
use firesteel_common::DriverLaunch;
use firesteel_runtime::network::Network;
use firesteel_runtime::settings::{InvalidSetting, Settings};
use firesteel_runtime::transport::InvalidToken;
use firesteel_sources::Registry;
use futures::future::LocalBoxFuture;
use link::LinkError;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use writes::Writes;

/// How long a driver that is stopped may take to remove what its statement has written. `submit` waits a little longer.
const CLEAR_UP_TIMEOUT: Duration = Duration::from_secs(3);

/// Why an application failed, in the words that reach the user.
#[derive(Debug, thiserror::Error)]
pub enum DriverError {
    /// Of a script in another dialect, with its place.
    #[error("{0}")]
    Dialect(String),
    #[error(transparent)]
    Setting(#[from] InvalidSetting),
    #[error("cannot read the script {path}: {source}")]
    Script { path: String, source: io::Error },
    #[error(transparent)]
    Syntax(#[from] SyntaxError),
    #[error(transparent)]
    Statement(#[from] StatementError),
    #[error("{}", firesteel_runtime::error_text::friendly(.0))]
    Session(#[from] DataFusionError),
    #[error(transparent)]
    Token(#[from] InvalidToken),
    #[error("cannot start the thread of the driver's connections: {0}")]
    Network(io::Error),
    #[error(transparent)]
    Link(#[from] LinkError),
    #[error(transparent)]
    Executor(#[from] firesteel_runtime::executor::ExecutorError),
    #[error("cannot talk to the shell: {0}")]
    Shell(io::Error),
    /// By the master.
    #[error("stopped: {0}")]
    Stopped(String),
    #[error("ended by SIGTERM")]
    Terminated,
}

/// How a driver ended, for its exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DriverEnd {
    Success,
    Failed,
    /// The master ended the application (killed, or given up on this driver).
    Stopped,
    /// By SIGTERM.
    Terminated,
}

impl DriverEnd {
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Success => 0,
            Self::Failed => 1,
            Self::Stopped => 5,
            // As a shell tells of a signal.
            Self::Terminated => 128 + 15,
        }
    }
}

/// Runs the application to its end and tells the master; a master that cannot be told is reported on standard error.
/// `script` gets the script's text: [`run_sql`], or what runs another dialect.
pub fn run<'a>(launch: &'a DriverLaunch, script: Script<'a>) -> LocalBoxFuture<'a, DriverEnd> {
    Box::pin(run_to_its_end(launch, script))
}

pub type Script<'a> = fn(&'a DriverLaunch, String, Attached) -> LocalBoxFuture<'a, Result<(), DriverError>>;

async fn run_to_its_end<'a>(launch: &'a DriverLaunch, script: Script<'a>) -> DriverEnd {
    let attached = match Attached::to_master(&launch.application(), None) {
        Ok(attached) => attached,
        Err(error) => {
            eprintln!("error: {error}");
            return DriverEnd::Failed;
        }
    };
    let outcome = match firesteel_common::text::decode_read(std::fs::read(&launch.script)) {
        Ok(text) => script(launch, text, attached.clone()).await,
        Err(source) => Err(DriverError::Script { path: launch.resource.clone(), source }),
    };
    let (success, message) = match &outcome {
        Ok(()) => (true, String::new()),
        Err(DriverError::Stopped(reason)) => {
            tracing::warn!("stopping: {reason}");
            return DriverEnd::Stopped;
        }
        Err(DriverError::Terminated) => return DriverEnd::Terminated,
        Err(DriverError::Statement(error)) if error.source.is_closed_output() => {
            (false, "the reader of the result went away".to_owned())
        }
        Err(error) => (false, error.to_string()),
    };
    if !success {
        tracing::error!("{message}");
    }
    let reported = tokio::select! {
        reported = attached.finish(success, &message) => reported,
        () = terminated() => return DriverEnd::Terminated,
    };
    if let Err(error) = reported {
        eprintln!("error: the end of the application could not be reported: {error}");
        if !success {
            eprintln!("error: {message}");
        }
        return DriverEnd::Failed;
    }
    if success { DriverEnd::Success } else { DriverEnd::Failed }
}

/// Why the master has ended the application, once it has.
pub async fn wait_for_stop(mut view: watch::Receiver<link::MasterView>) -> String {
    let reason = view.wait_for(|view| view.stop.is_some()).await.map(|view| view.stop.clone());
    match reason {
        Ok(reason) => reason.unwrap_or_default(),
        // The link ends only after it has said stop.
        Err(_) => std::future::pending().await,
    }
}

pub async fn terminated() {
    match signal(SignalKind::terminate()) {
        Ok(mut signals) => {
            signals.recv().await;
        }
        // It ends the process at once then, as it does by default.
        Err(_) => std::future::pending().await,
    }
}

/// Ends the process when it is told to: at once, unless something written has to be removed first. In a task of its own, because who
/// does not read the rows of a result may hold up the one that runs the statements.
async fn end_when_terminated(writes: Arc<Writes>) {
    terminated().await;
    if !writes.are_clear() {
        tokio::time::sleep(CLEAR_UP_TIMEOUT).await;
    }
    std::process::exit(DriverEnd::Terminated.exit_code().into());
}

/// Waits until the master or a signal ends the application.
pub async fn interruption(view: watch::Receiver<link::MasterView>) -> DriverError {
    tokio::select! {
        reason = wait_for_stop(view) => DriverError::Stopped(reason),
        () = terminated() => DriverError::Terminated,
    }
}

pub fn run_sql(
    launch: &DriverLaunch,
    sql: String,
    attached: Attached,
    registry: Arc<Registry>,
) -> LocalBoxFuture<'_, Result<(), DriverError>> {
    Box::pin(run_statements(launch, sql, attached, registry))
}

async fn run_statements(
    launch: &DriverLaunch,
    sql: String,
    attached: Attached,
    registry: Arc<Registry>,
) -> Result<(), DriverError> {
    let mut settings = Settings::parse(&launch.conf)?;
    if launch.is_shell && !launch.conf.contains_key(firesteel_common::settings::RESULT_BUFFER.about.name) {
        settings.result_buffer_bytes = 0;
    }

    let network = Network::start().map_err(DriverError::Network)?;
    let channels = attached.channels(&launch.token, network.handle())?;
    let runtime = session::runtime(&settings, None, &launch.scratch_dir)?;
    let interrupted = interruption(attached.view.clone());
    let backend = Arc::new(ClusterBackend::new(
        &launch.application,
        &launch.conf,
        &settings,
        channels,
        &attached,
        registry,
    ));
    let ctx = backend.context(&settings, runtime)?;
    tokio::spawn(end_when_terminated(Arc::clone(backend.writes())));
    // The console shows its dialect.
    if !launch.conf.contains_key(firesteel_common::settings::DIALECT.about.name)
        && console::split(&sql).is_none()
    {
        crate::sql::spark_differences::tell_from_now_on(&ctx);
    }
    let session = Session::new(Arc::clone(&backend), ctx, settings.working_directory);
    let run = async {
        if launch.is_shell {
            return run_shell(launch, &attached, &session).await;
        }
        if let Some((typed, tables)) = console::split(&sql) {
            return console::run(&session, typed, tables).await;
        }
        let statements = script::parse(&launch.resource, &sql)?;
        attached.board.plan_jobs(statements.iter().map(|s| s.text.as_str()));
        let mut writer =
            ResultWriter::new(io::BufWriter::with_capacity(64 << 10, io::stdout()), launch.output);
        Ok(run_script(&session, &launch.resource, statements, &mut writer).await?)
    };
    let why = tokio::select! {
        outcome = run => return outcome,
        why = interrupted => why,
    };
    // The statement under way has been dropped, and its tasks with it.
    backend.clear_up(&session.ctx).await;
    Err(why)
}

async fn run_shell(
    launch: &DriverLaunch,
    attached: &Attached,
    session: &Session<ClusterBackend>,
) -> Result<(), DriverError> {
    let mut jobs = 0..;
    let run = async |text: String, mut writer| {
        for (statement, job) in script::parse(&launch.resource, &text)?.into_iter().zip(&mut jobs) {
            let line = statement.line;
            let failed = |source| StatementError::new(&launch.resource, line, source);
            crate::sql::set::check(&statement).map_err(failed)?;
            attached.board.add_job(job, &statement.text);
            run_job(session, statement, job, &mut writer).await.map_err(failed)?;
        }
        Ok(())
    };
    let settle = async || {
        session.backend.clear_up(&session.ctx).await;
        session.tables().await
    };
    shell::serve(launch, attached, run, settle).await
}
