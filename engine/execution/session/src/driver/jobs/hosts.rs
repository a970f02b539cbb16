//! Map outputs that could not be read: are they lost, or all that their worker has, or is only the worker's daemon away?
//!
//! Executors outlive their worker's daemon, and one that is started again serves the files of its last run. So while an executor
//! there answers, whoever could not read waits, until the daemon answers again or the master gives the worker up.

use crate::driver::reach::{ANSWER_TIMEOUT, Reach};
use firesteel_engine_core::AttemptId;
use firesteel_proto::v1;
use firesteel_proto::v1::shuffle_client::ShuffleClient;
use firesteel_runtime::transport::ApplicationChannels;
use futures::future::join_all;
use std::time::Duration;
use tokio::sync::oneshot;

/// How often to look whether a daemon that was away answers again.
pub const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// An output that could not be read.
pub struct Unread {
    pub attempt: AttemptId,
    pub message: String,
    pub reader: Reader,
}

pub enum Reader {
    Task(AttemptId),
    /// The driver itself, which wants to know whether the output is there nevertheless.
    Driver(oneshot::Sender<bool>),
}

/// A worker that is being looked at.
pub struct Absence {
    /// What could not be read from it.
    pub unread: Vec<Unread>,
    /// Its daemon did not answer when it was looked at before.
    pub was_away: bool,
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
    /// They can be read again.
    There,
    /// Look again.
    Open,
}

pub fn judge(answers: Answers, was_away: bool) -> Verdict {
    match (answers, was_away) {
        (Answers::Daemon, false) => Verdict::Lost,
        (Answers::Daemon, true) => Verdict::There,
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
    match tokio::join!(daemon_answers(channels, host, application_id), executors) {
        (true, _) => Answers::Daemon,
        (false, executors) if executors.contains(&true) => Answers::Executor,
        (false, _) => Answers::Nobody,
    }
}

/// Any answer will do.
async fn daemon_answers(channels: &ApplicationChannels, address: &str, application_id: String) -> bool {
    let answer = async {
        channels.forget(address);
        let channel = channels.worker(address).await.ok()?;
        let request = v1::DiscardRequest { application_id, ..Default::default() };
        match ShuffleClient::new(channel).discard(request).await {
            Ok(_) => Some(()),
            Err(status) => (status.code() != tonic::Code::Unavailable).then_some(()),
        }
    };
    matches!(tokio::time::timeout(ANSWER_TIMEOUT, answer).await, Ok(Some(())))
}
