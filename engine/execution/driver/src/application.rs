//! The life of a script's driver: from its launch to the end that it reports.

use crate::Attached;
use crate::link::{self, LinkError};
use firesteel_common::DriverLaunch;
use firesteel_runtime::settings::InvalidSetting;
use futures::future::LocalBoxFuture;
use std::io;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

/// Why an application failed, in the words that reach the user.
#[derive(Debug, thiserror::Error)]
pub enum DriverError {
    /// The error of the script, with its place.
    #[error("{0}")]
    Failed(String),
    #[error(transparent)]
    Setting(#[from] InvalidSetting),
    #[error("cannot read the script {path}: {source}")]
    Script { path: String, source: io::Error },
    #[error(transparent)]
    Link(#[from] LinkError),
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
/// `script` runs the script's text.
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

/// Waits until the master or a signal ends the application.
pub async fn interruption(view: watch::Receiver<link::MasterView>) -> DriverError {
    tokio::select! {
        reason = wait_for_stop(view) => DriverError::Stopped(reason),
        () = terminated() => DriverError::Terminated,
    }
}
