//! What a worker reports against what the state says: the commands that bring the state up to date.

use firesteel_common::{ExecutorState, ProcessEnd, ProcessId, WorkerId, WorkerStatus, is_address};
use firesteel_master_core::{ClusterState, Command, Process};
use firesteel_proto::convert::{self, InvalidMessage};
use firesteel_proto::v1;

/// Reports repeat with every heartbeat; only what is news becomes a command. What the worker should not have (processes
/// that are not its own, or have ended) is left to the desired set, which makes it stop them.
///
/// # Errors
/// A report that the protocol does not allow.
pub fn reconcile(
    state: &ClusterState,
    id: &WorkerId,
    incarnation: u64,
    reports: Vec<v1::ProcessReport>,
    now_ms: u64,
) -> Result<Vec<Command>, InvalidMessage> {
    let mut commands = Vec::new();
    let Some(worker) = state.worker(id).filter(|w| w.incarnation == incarnation) else {
        return Ok(commands);
    };
    if worker.status == WorkerStatus::Dead {
        // It was silent for too long, and it is not dead.
        commands.push(Command::SetWorkerStatus {
            id: id.clone(),
            incarnation,
            status: WorkerStatus::Alive,
            at_ms: now_ms,
        });
    }
    for report in reports {
        let process = convert::process_id(report.process.clone())?;
        let reported = convert::executor_state(report.state)?;
        let own = |p: &&Process| p.worker == *id && p.incarnation == incarnation && p.is_live();
        let Some(known) = state.process(&process).map(|p| &**p).filter(own) else { continue };
        match reported {
            ExecutorState::Launching => {}
            ExecutorState::Running if known.state == ExecutorState::Launching => {
                let address = match &process {
                    ProcessId::Driver { .. } => String::new(),
                    ProcessId::Executor(_) => address(report.address)?,
                };
                commands.push(Command::ProcessStarted { process, address, at_ms: now_ms });
            }
            ExecutorState::Running => {}
            ended => {
                // It ran, and ended before that could be told; a driver that never did would be started again.
                if let ProcessId::Driver { .. } = &process
                    && known.state == ExecutorState::Launching
                    && report.pid != 0
                {
                    let (process, address) = (process.clone(), String::new());
                    commands.push(Command::ProcessStarted { process, address, at_ms: now_ms });
                }
                let end = match report.end {
                    Some(end) => convert::process_end(end)?,
                    None => ProcessEnd::LaunchFailed { reason: "its worker does not know why".to_owned() },
                };
                let state = match ended {
                    // To the cluster it is lost when its worker is; the worker is here.
                    ExecutorState::Lost => ExecutorState::Failed,
                    other => other,
                };
                commands.push(Command::ProcessEnded { process, state, end, at_ms: now_ms });
            }
        }
    }
    Ok(commands)
}

/// Where an executor can be dialled.
pub fn address(text: String) -> Result<String, InvalidMessage> {
    if is_address(&text) { Ok(text) } else { Err(InvalidMessage::Address(text.chars().take(255).collect())) }
}

/// The command for a worker's Python, unless the state has it so.
pub fn python(
    state: &ClusterState,
    id: &WorkerId,
    incarnation: u64,
    told: &v1::WorkerPython,
) -> Option<Command> {
    let version = |text: &str| text.chars().filter(char::is_ascii_graphic).take(32).collect();
    let python =
        firesteel_common::WorkerPython { version: version(&told.version), pyspark: version(&told.pyspark) };
    let worker = state.worker(id).filter(|worker| worker.incarnation == incarnation)?;
    let is_news = worker.python.as_ref() != Some(&python);
    is_news.then(|| Command::SetWorkerPython { id: id.clone(), incarnation, python })
}

/// The command for a worker's disk that has become full, or has room again.
pub fn disk(state: &ClusterState, id: &WorkerId, disk: &v1::DiskSpace) -> Option<Command> {
    let was_full = state.worker(id)?.is_disk_full;
    // So that a disk at its limit does not cost a commit for each heartbeat.
    let margin = if was_full { disk.reserved_bytes / 8 } else { 0 };
    let is_full = disk.free_bytes.saturating_sub(margin) < disk.reserved_bytes;

    (is_full != was_full).then(|| Command::SetWorkerDiskFull { id: id.clone(), is_full })
}
