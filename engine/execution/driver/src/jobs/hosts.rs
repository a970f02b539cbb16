//! Map outputs that could not be read: are they lost, or all that their worker has, or is only the worker's daemon away?
//!
//! Executors outlive their worker's daemon, and one that is started again serves the files of its last run. So while an executor
//! there answers, whoever could not read waits, until the daemon answers again, the master gives the worker up, or it has taken
//! too long: the master still hears of a worker whose port a firewall has closed.

use crate::jobs::health::Cut;
use crate::reach::Reach;
use firesteel_engine_core::AttemptId;
use firesteel_proto::v1;
use firesteel_proto::v1::tasks_client::TasksClient;
use firesteel_runtime::transport::{ANSWER_TIMEOUT, ApplicationChannels};
use futures::future::join_all;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// How often to look whether a daemon that was away answers again.
pub const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// So long readers wait for a daemon.
pub const ABSENCE_MAX: Duration = Duration::from_secs(30);

/// An output that could not be read.
pub struct Unread {
    pub attempt: AttemptId,
    pub message: String,
    pub reader: Reader,
    /// Of a task that has not reached the output's worker.
    pub cut: Option<Cut>,
}

pub enum Reader {
    Task(AttemptId),
    /// The attempt itself, which reads a cached table. Only who has the statement can have that made again.
    CachedScan,
    /// The driver itself, which wants to know whether the output is there nevertheless.
    Driver(oneshot::Sender<bool>),
}

/// A worker that is being looked at.
pub struct Absence {
    /// What could not be read from it.
    pub unread: Vec<Unread>,
    /// When its daemon first did not answer a look.
    pub away_since: Option<Instant>,
}

/// Who answers at a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answers {
    Daemon,
    Executor,
    Nobody,
}

/// What has become of outputs that could not be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The worker has others, but not these.
    Lost,
    AllLost,
    /// All are lost, and so would be any that its executors write from now on.
    Closed,
    /// They can be read again.
    There,
    /// Look again.
    Open,
}

pub fn judge(answers: Answers, away_for: Option<Duration>) -> Verdict {
    match (answers, away_for) {
        (Answers::Daemon, None) => Verdict::Lost,
        (Answers::Daemon, Some(_)) => Verdict::There,
        (Answers::Executor, Some(time)) if time >= ABSENCE_MAX => Verdict::Closed,
        (Answers::Executor, _) => Verdict::Open,
        (Answers::Nobody, _) => Verdict::AllLost,
    }
}

/// Looks who answers at a worker: its daemon at `host`, or one of these executors.
pub async fn look(
    channels: &ApplicationChannels,
    reach: &Reach,
    host: &str,
    executors: &[String],
    application_id: String,
) -> Answers {
    let executors = join_all(executors.iter().map(|address| reach.answers(address)));
    match tokio::join!(channels.worker_answers(host, application_id), executors) {
        (true, _) => Answers::Daemon,
        (false, executors) if executors.contains(&true) => Answers::Executor,
        (false, _) => Answers::Nobody,
    }
}

/// Two hosts, and how the driver finds an executor on the first and a port of the second.
pub struct Route {
    pub ends: Cut,
    pub executor: String,
    pub target: String,
}

/// Has the executors try these routes, and returns those that are cut. An executor that does not say counts for nothing.
pub async fn cut_routes(channels: &ApplicationChannels, routes: Vec<Route>) -> Vec<Cut> {
    let cut = async |route: Route| {
        let call = async {
            let channel = channels.channel(&route.executor).await.ok()?;
            TasksClient::new(channel).probe(v1::ProbeRequest { address: route.target }).await.ok()
        };
        let response = tokio::time::timeout(2 * ANSWER_TIMEOUT, call).await.ok()??;
        (!response.into_inner().answers).then_some(route.ends)
    };
    join_all(routes.into_iter().map(cut)).await.into_iter().flatten().collect()
}
