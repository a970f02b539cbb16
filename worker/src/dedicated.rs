//! A worker in a container of its own, which Kubernetes or YARN has started for one application (`--dedicated`).

use crate::agent::{AgentError, Link};
use crate::logs::LogService;
use firesteel_common::{MasterUrl, ProcessId};
use firesteel_proto::v1::worker_logs_server::WorkerLogs;
use firesteel_proto::v1::{LogStream, ReadLogRequest};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::watch;
use tokio_stream::StreamExt;
use tokio_util::task::TaskTracker;

/// Twice the time after which the master gives a silent worker up.
const MASTER_PATIENCE: Duration = Duration::from_secs(30);
/// For the last lines of processes that have ended.
const COPY_PATIENCE: Duration = Duration::from_secs(1);

/// Returns once the master has been away for too long. It lives only as long as its application, so it never comes back.
pub async fn master_is_gone(master: MasterUrl, mut link: watch::Receiver<Link>) -> AgentError {
    let is_registered = |link: &Link| matches!(link, Link::Registered { .. });
    while let Ok(Ok(())) = tokio::time::timeout(MASTER_PATIENCE, until(&mut link, is_registered)).await {
        if until(&mut link, |link| !is_registered(link)).await.is_err() {
            break;
        }
    }

    let cause = match &*link.borrow() {
        Link::Down { reason: Some(reason) } => format!(" ({reason})"),
        _ => String::new(),
    };
    AgentError::Unreachable {
        url: master.to_string(),
        reason: format!("no answer for {} s{cause}", MASTER_PATIENCE.as_secs()),
        hint: "either the driver has ended, or executors cannot reach its address and port".to_owned(),
    }
}

async fn until(
    link: &mut watch::Receiver<Link>,
    condition: impl FnMut(&Link) -> bool,
) -> Result<(), watch::error::RecvError> {
    link.wait_for(condition).await.map(drop)
}

/// Copies the logs of all processes to this worker's own output, where `kubectl logs` and `yarn logs` find them.
pub struct LogCopies(TaskTracker);

impl LogCopies {
    pub fn start(logs: LogService) -> Self {
        let copies = TaskTracker::new();
        tokio::spawn(copy_each_process(logs, copies.clone()));
        Self(copies)
    }

    pub async fn finish(self) {
        self.0.close();
        let _ = tokio::time::timeout(COPY_PATIENCE, self.0.wait()).await;
    }
}

async fn copy_each_process(logs: LogService, copies: TaskTracker) {
    let mut snapshots = logs.snapshots.clone();
    let mut known = BTreeSet::new();
    loop {
        let snapshot = snapshots.borrow_and_update().clone();
        for process in snapshot.processes.iter().filter(|process| known.insert(process.id.clone())) {
            copies.spawn(copy(logs.clone(), process.id.clone(), LogStream::Stdout, tokio::io::stdout()));
            copies.spawn(copy(logs.clone(), process.id.clone(), LogStream::Stderr, tokio::io::stderr()));
        }
        if snapshots.changed().await.is_err() {
            return;
        }
    }
}

async fn copy(logs: LogService, process: ProcessId, stream: LogStream, mut output: impl AsyncWrite + Unpin) {
    let request = ReadLogRequest {
        process: Some((&process).into()),
        stream: stream.into(),
        follow: true,
        ..Default::default()
    };
    // A process that could not be started has no log.
    let Ok(chunks) = logs.read_log(tonic::Request::new(request)).await else { return };

    let mut chunks = chunks.into_inner();
    while let Some(Ok(chunk)) = chunks.next().await {
        if output.write_all(&chunk.data).await.is_err() || output.flush().await.is_err() {
            return;
        }
    }
}
