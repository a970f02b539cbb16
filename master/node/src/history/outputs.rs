//! What the processes of an ended application have left on their workers: its result, the ends of its logs, what each has taken. The
//! leader fetches them for the record, so that they outlive the workers.
//!
//! They are a second gzip member behind the record's lines. Builds up to 0.1.0 stop after the first, and the event log stays free of rows.

use crate::cluster::Cluster;
use crate::consumption::Consumption;
use firesteel_common::{ExecutorId, ExecutorState, ProcessId, WorkerId};
use firesteel_master_core::{Application, ClusterState, Process};
use firesteel_proto::channel;
use firesteel_proto::v1::worker_logs_client::WorkerLogsClient;
use firesteel_proto::v1::{GetHandoverResponse, KeptLog, KeptLogs, LogStream, ReadLogRequest};
use futures::future::join_all;
use std::time::Duration;

pub const FORMAT: u32 = 1;
/// A thousand of these, compressed, fit the history's default size.
pub const RESULT_BYTES_MAX: u64 = 4 << 20;
const LOG_END_BYTES: u64 = 64 << 10;
const PROCESSES_MAX: usize = 64;
/// For the processes to end and their workers to answer.
const PATIENCE: Duration = Duration::from_secs(5);
/// A drained worker leaves without waiting longer for a record that cannot be written.
const HANDOVER_MS: u64 = 60_000;

/// Fetches what is in reach, and completes `consumption`.
pub async fn fetch(
    cluster: &Cluster,
    state: &ClusterState,
    app: &Application,
    consumption: &mut Consumption,
) -> KeptLogs {
    let result = result_of(app).map(|(id, _)| id);
    let drivers = app
        .drivers
        .iter()
        .rev()
        .map(|(&attempt, process)| (ProcessId::Driver { application: app.id.clone(), attempt }, process));
    let mut executors: Vec<_> = app.executors.iter().collect();
    executors.sort_by_key(|(_, process)| process.state != ExecutorState::Failed);
    let executors = executors.into_iter().map(|(&number, process)| {
        (ProcessId::Executor(ExecutorId { application: app.id.clone(), number }), process)
    });
    let mut reads = Vec::new();
    for (id, process) in
        drivers.chain(executors).filter(|(_, process)| process.started_ms.is_some()).take(PROCESSES_MAX)
    {
        let Some(worker) = state.worker(&process.worker).filter(|worker| worker.is_alive()) else { continue };
        for stream in [LogStream::Stdout, LogStream::Stderr, LogStream::Usage] {
            let is_result = stream == LogStream::Stdout && result.as_ref() == Some(&id);
            let address = channel::authority(&worker.host, worker.port);
            reads.push(tokio::time::timeout(PATIENCE, read(cluster, address, id.clone(), stream, is_result)));
        }
    }
    let (usages, logs): (Vec<_>, _) = join_all(reads)
        .await
        .into_iter()
        .flatten()
        .flatten()
        .partition(|log| log.stream() == LogStream::Usage);
    for usage in usages {
        if let Ok(taken) = serde_json::from_slice(&usage.data) {
            consumption.total(&usage.process, taken);
        }
    }
    KeptLogs { format: FORMAT, logs }
}

/// The process whose standard output is the result.
fn result_of(app: &Application) -> Option<(ProcessId, &std::sync::Arc<Process>)> {
    app.driver()
        .map(|(attempt, process)| (ProcessId::Driver { application: app.id.clone(), attempt }, process))
}

/// Until its process has ended. A result is kept whole or not at all.
async fn read(
    cluster: &Cluster,
    address: String,
    process: ProcessId,
    stream: LogStream,
    is_result: bool,
) -> Option<KeptLog> {
    let tail_bytes = if is_result { RESULT_BYTES_MAX } else { LOG_END_BYTES };
    let request = ReadLogRequest {
        process: Some((&process).into()),
        stream: stream.into(),
        offset: 0,
        tail_bytes,
        follow: true,
    };
    let mut worker = WorkerLogsClient::new(cluster.worker_channels().get(&address).await.ok()?);
    let mut chunks = worker
        .read_log(request)
        .await
        .inspect_err(|_| cluster.worker_channels().forget(&address))
        .ok()?
        .into_inner();
    let mut log = KeptLog { process: process.name(), stream: stream.into(), offset: 0, data: Vec::new() };
    while let Some(chunk) = chunks.message().await.ok()? {
        log.data.extend(chunk.data);
        log.data.drain(..log.data.len().saturating_sub(tail_bytes as usize));
        log.offset = chunk.next_offset.saturating_sub(log.data.len() as u64);
        if is_result && log.offset > 0 {
            return None;
        }
    }
    Some(log)
}

fn ran_on(app: &Application, worker: &WorkerId) -> bool {
    app.drivers.values().chain(app.executors.values()).any(|process| process.worker == *worker)
}

/// Whether the worker has outputs that are about to be fetched.
pub fn are_awaited(state: &ClusterState, worker: &WorkerId, now_ms: u64) -> bool {
    let is_recent =
        |app: &Application| app.ended_ms.is_some_and(|at_ms| now_ms.saturating_sub(at_ms) < HANDOVER_MS);
    state.finished().any(|app| app.record.is_none() && is_recent(app) && ran_on(app, worker))
}

/// What the masters have of a worker's outputs.
pub async fn handover(cluster: &Cluster, worker: &WorkerId) -> GetHandoverResponse {
    let apps: Vec<_> = cluster.state().finished().filter(|app| ran_on(app, worker)).cloned().collect();
    let mut handover = GetHandoverResponse::default();
    for app in apps {
        let logs = cluster.history().kept_logs(&app).await;
        handover.applications += u32::from(!logs.is_empty());
        handover.bytes += logs.iter().map(|log| log.data.len() as u64).sum::<u64>();
        match result_of(&app).filter(|(_, process)| process.worker == *worker && process.started_ms.is_some())
        {
            Some((id, _))
                if logs.iter().any(|log| log.process == id.name() && log.stream() == LogStream::Stdout) =>
            {
                handover.results += 1
            }
            Some(_) => handover.left_behind.push(app.id.to_string()),
            None => {}
        }
    }
    handover
}
