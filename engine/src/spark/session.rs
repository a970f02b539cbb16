//! The driver of a session that came in at a master's port. It has no script: its worker connects masters to its socket.

use super::executors::Executors;
use super::server::Socket;
use crate::driver::{Attached, DriverError, interruption, terminated};
use crate::registry::CONNECTORS;
use firesteel_common::PythonLaunch;
use firesteel_common::sessions::clone_id;
use firesteel_common::settings::{SESSION_TIMEOUT, SESSION_WAIT};
use firesteel_spark_connect::Sessions;
use firesteel_spark_tree::Condition;
use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_stream::wrappers::UnixListenerStream;

const LOOK: Duration = Duration::from_millis(250);
/// The client that waits for this driver calls at once. Without one, it has given up.
const FIRST_CALL: Duration = Duration::from_secs(60);
/// For the last answers to reach their clients.
const LINGER: Duration = Duration::from_secs(2);

pub async fn run(launch: PythonLaunch) -> Result<u8, Box<dyn Error>> {
    let conf = &launch.application.conf;
    let limits = Limits { idle: SESSION_TIMEOUT.read(conf)?, wait: SESSION_WAIT.read(conf)? };
    let connections = UnixListenerStream::new(Socket::bind(&launch)?.listener);
    let attached = Attached::to_master(&launch.application, None)?;
    let mut settings = launch.submitted.clone();
    settings.extend(super::initial_settings(&launch.application));
    let executors = Arc::new(
        Executors::new(launch.application.clone(), attached.clone(), settings.clone()).with_python(launch),
    );
    let sessions = Arc::new(Sessions::new(settings, CONNECTORS).naming_clones(clone_id));
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let serving = tokio::spawn(firesteel_spark_connect::serve(
        Box::pin(connections),
        Arc::clone(&executors) as _,
        Arc::clone(&sessions),
        Box::pin(async { drop(stopped.await) }),
    ));

    let end = tokio::select! {
        message = attend(&sessions, &attached, limits) => Ok(message),
        why = interruption(attached.view.clone()) => Err(why),
    };
    drop(stop);
    executors.clear_up().await;
    let _ = tokio::time::timeout(LINGER, serving).await;
    match end {
        Ok(message) => tokio::select! {
            biased;
            finished = attached.finish(true, &message) => Ok(finished.map(|()| 0)?),
            () = terminated() => Err(DriverError::Terminated.into()),
        },
        Err(why) => {
            // The client would read only an exit code. Masters that have ended the application themselves refuse this.
            let _ = tokio::time::timeout(LINGER, attached.finish(false, "its worker has stopped")).await;
            Err(why.into())
        }
    }
}

#[derive(Clone, Copy)]
struct Limits {
    idle: Duration,
    wait: Duration,
}

/// Returns when the application is over, with what its client is told if it comes back; empty if that has stopped it.
async fn attend(sessions: &Sessions, attached: &Attached, limits: Limits) -> String {
    let started = Instant::now();
    let mut served = started;
    loop {
        tokio::time::sleep(LOOK).await;
        match sessions.idle() {
            Some(idle) if idle >= limits.idle => {
                return format!(
                    "it was idle for {} s ({})",
                    limits.idle.as_secs_f32(),
                    SESSION_TIMEOUT.about.name
                );
            }
            None if sessions.have_begun() => return String::new(),
            None if started.elapsed() >= FIRST_CALL => return "its client has not come".to_owned(),
            _ => {}
        }
        match starvation(attached).filter(|_| sessions.are_running()) {
            None => served = Instant::now(),
            Some(why) if served.elapsed() >= limits.wait => {
                let (seconds, setting) = (limits.wait.as_secs_f32(), SESSION_WAIT.about.name);
                let message = format!("no executor was granted within {seconds} s ({setting}). {why}");
                let condition = Condition::new("NO_EXECUTORS", "53000", message);
                sessions.fail_running(&condition.raised_as("org.apache.spark.SparkException"));
                served = Instant::now();
            }
            Some(_) => {}
        }
    }
}

/// Why the application has no executor although it wants one.
pub fn starvation(attached: &Attached) -> Option<String> {
    let view = attached.view.borrow();
    let has_none = view.executors.iter().flatten().all(|executor| executor.state.is_final());
    (has_none && !view.waiting_reason.is_empty()).then(|| view.waiting_reason.clone())
}
