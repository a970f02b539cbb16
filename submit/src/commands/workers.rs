//! `submit workers`: what the cluster consists of, and taking a worker out of it without loss.

use super::list::age;
use super::table;
use crate::cli::{ListFormat, WorkersCommand};
use crate::display::{duration, now_ms, one_line};
use crate::exit::{Exit, Failure, warn};
use crate::master::{Cluster, RequestError, client, master_backoff};
use crate::output::print;
use crate::user;
use firesteel_common::MemorySize;
use firesteel_common::exclusion::ExclusionReason;
use firesteel_common::words::{bytes, plural};
use firesteel_proto::channel::Channel;
use firesteel_proto::json;
use firesteel_proto::masters::Leader;
use firesteel_proto::v1::fleet_client::FleetClient;
use firesteel_proto::v1::{
    DrainWorkerRequest, GetHandoverRequest, ListWorkersRequest, ListWorkersResponse, UndrainWorkerRequest,
    WorkerInfo, WorkerStatus,
};
use serde_json::Value;
use std::io::Write;
use std::time::{Duration, Instant};
use tonic::Code;

pub async fn list(cluster: &Cluster, format: ListFormat) -> Result<Exit, Failure> {
    print(&render(&workers(cluster).await?.workers, format, now_ms()))?;
    Ok(Exit::Success)
}

pub async fn change(cluster: &Cluster, action: WorkersCommand, quiet: bool) -> Result<Exit, Failure> {
    match action {
        WorkersCommand::Undrain { worker } => {
            let request = UndrainWorkerRequest { worker: worker.clone(), user: user::name() };
            let undrain = async |leader| fleet(&leader).undrain_worker(request.clone()).await;
            let answer = cluster.request(undrain).await;
            let answer = answer.map_err(|error| failure(error, &format!("undrain {worker}")))?;
            print(&format!("{} takes work again\n", one_line(&answer.into_inner().worker_id)))?;
            Ok(Exit::Success)
        }
        WorkersCommand::Drain { worker, timeout, detach } => {
            let request = DrainWorkerRequest { worker: worker.clone(), user: user::name() };
            let drain = async |leader| fleet(&leader).drain_worker(request.clone()).await;
            let answer = cluster.request(drain).await;
            let answer = answer.map_err(|error| failure(error, &format!("drain {worker}")))?;
            let id = answer.into_inner().worker_id;
            if detach {
                print(&format!("{} is being drained\n", one_line(&id)))?;
                return Ok(Exit::Success);
            }
            wait(cluster, &id, timeout, quiet).await
        }
    }
}

pub(super) fn fleet(leader: &Leader) -> FleetClient<Channel> {
    FleetClient::new(leader.channel.clone())
}

pub async fn workers(cluster: &Cluster) -> Result<ListWorkersResponse, Failure> {
    let list = async |leader| client(&leader).list_workers(ListWorkersRequest {}).await;
    Ok(cluster.request(list).await.map_err(|error| error.failure("list the workers"))?.into_inner())
}

/// As for applications, but what is unknown here is a worker.
fn failure(error: RequestError, doing: &str) -> Failure {
    match &error {
        RequestError::Status(status) if matches!(status.code(), Code::NotFound | Code::InvalidArgument) => {
            let message = status.message().lines().next().unwrap_or_default();
            Failure::usage(format!("cannot {doing}: {message}")).hint("`submit workers` shows the ids")
        }
        _ => error.failure(doing),
    }
}

/// Until the worker has left. What it still waits for is told when it changes.
async fn wait(cluster: &Cluster, id: &str, timeout: Option<Duration>, quiet: bool) -> Result<Exit, Failure> {
    let begin = Instant::now();
    let mut told = String::new();
    let mut backoff = master_backoff();
    let failed = |message: String| Err(Failure::new(Exit::ApplicationFailed, message));
    loop {
        let workers = workers(cluster).await?.workers;
        match drain(workers.iter().find(|worker| worker.id == id)) {
            Drain::Left => {
                tell_handover(cluster, id, quiet).await;
                print(&format!("{} has left\n", one_line(id)))?;
                return Ok(Exit::Success);
            }
            Drain::Lost => return failed(format!("{id} was lost while it was being drained")),
            Drain::TakenBack => return failed(format!("the drain of {id} was taken back")),
            Drain::Waits(for_what) if told != for_what => {
                if !quiet {
                    drop(writeln!(std::io::stderr(), "{}: {}", one_line(id), one_line(&for_what)));
                }
                told = for_what;
                backoff.reset();
            }
            Drain::Waits(_) => {}
        }
        let left = timeout.map_or(Duration::MAX, |timeout| timeout.saturating_sub(begin.elapsed()));
        if let Some(timeout) = timeout.filter(|_| left.is_zero()) {
            let message = format!("{id} has not left within {}: it {told}", duration(timeout));
            return Err(Failure::new(Exit::Timeout, message).hint(format!(
                "it goes on draining; `submit workers undrain {id}` takes that back, `submit kill` ends an application"
            )));
        }
        tokio::time::sleep(backoff.pause().min(left)).await;
    }
}

/// Says what the masters have of the worker's results and logs, and what only its directory has.
async fn tell_handover(cluster: &Cluster, id: &str, quiet: bool) {
    let ask =
        async |leader| fleet(&leader).get_handover(GetHandoverRequest { worker_id: id.to_owned() }).await;
    let way_back = "a worker that is started on the same directory serves them again";
    let Ok(handover) = cluster.request(ask).await.map(tonic::Response::into_inner) else {
        return warn("the masters do not say which results and logs of this worker they have", way_back);
    };
    if handover.applications > 0 && !quiet {
        let (results, applications) =
            (plural(handover.results.into(), "result"), plural(handover.applications.into(), "application"));
        drop(writeln!(
            std::io::stderr(),
            "the masters keep {results} and the ends of the logs of {applications} ({})",
            bytes(handover.bytes)
        ));
    }
    if !handover.left_behind.is_empty() {
        warn(
            &format!(
                "these results stay in the worker's directory alone: {}",
                handover.left_behind.join(", ")
            ),
            way_back,
        );
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Drain {
    Left,
    Lost,
    TakenBack,
    /// In words: what it still does.
    Waits(String),
}

/// Of a worker that an operator has begun to drain; `None` when the cluster has forgotten it.
fn drain(worker: Option<&WorkerInfo>) -> Drain {
    let Some(worker) = worker else { return Drain::Left };
    match worker.status() {
        WorkerStatus::Left => return Drain::Left,
        WorkerStatus::Dead => return Drain::Lost,
        _ if !worker.draining => return Drain::TakenBack,
        _ => {}
    }
    Drain::Waits(match (worker.processes.is_empty(), worker.shuffle_applications.is_empty()) {
        (false, _) => format!("runs {}", worker.processes.join(", ")),
        (true, false) => format!("keeps map outputs of {}", worker.shuffle_applications.join(", ")),
        (true, true) => "is leaving".to_owned(),
    })
}

pub fn status(worker: &WorkerInfo) -> &'static str {
    match worker.status() {
        WorkerStatus::Alive if worker.draining => "DRAINING",
        WorkerStatus::Alive => "ALIVE",
        WorkerStatus::Dead => "DEAD",
        WorkerStatus::Left => "LEFT",
        WorkerStatus::Unspecified => "UNKNOWN",
    }
}

fn render(workers: &[WorkerInfo], format: ListFormat, now_ms: u64) -> String {
    const HEADER: [&str; 13] = [
        "ID",
        "ADDRESS",
        "STATUS",
        "CORES",
        "MEMORY",
        "PROCESSES",
        "CPU",
        "SANDBOX",
        "HEARD",
        "VERSION",
        "REGISTERED",
        "PAGE",
        "LABELS",
    ];
    const NUMBERS: [&str; 4] = ["CORES", "MEMORY", "PROCESSES", "CPU"];
    match format {
        ListFormat::Json => format!("{:#}\n", Value::Array(workers.iter().map(json::worker).collect())),
        ListFormat::Jsonl => workers.iter().map(|worker| format!("{}\n", json::worker(worker))).collect(),
        ListFormat::Table => {
            table(&HEADER[..9], &NUMBERS, workers.iter().map(row).collect()) + &notes(workers)
        }
        ListFormat::Wide => {
            table(&HEADER, &NUMBERS, workers.iter().map(|worker| wide_row(worker, now_ms)).collect())
                + &notes(workers)
        }
    }
}

/// A sentence and a hint for each reason why applications leave the worker out.
pub fn exclusions(worker: &WorkerInfo) -> impl Iterator<Item = (String, &'static str)> {
    ExclusionReason::ALL.into_iter().filter_map(|reason| {
        let mut alike = worker.exclusions.iter().filter(|exclusion| exclusion.reason == reason.code());
        let first = one_line(&alike.next()?.application_id);
        let others = match alike.count() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        Some((format!("excluded by {first}{others}: {}", reason.in_words()), reason.hint()))
    })
}

fn notes(workers: &[WorkerInfo]) -> String {
    let of_worker =
        |worker| exclusions(worker).map(|(text, _)| format!("{} is {text}\n", one_line(&worker.id)));
    workers.iter().flat_map(of_worker).collect()
}

fn row(worker: &WorkerInfo) -> Vec<String> {
    let capacity = worker.capacity.unwrap_or_default();
    let used = worker.used.unwrap_or_default();
    let memory = |mib: u64| if mib == 0 { "0".to_owned() } else { MemorySize::from_mib(mib).to_string() };
    let heard = worker.heartbeat_age_ms.map(|ms| format!("{} ago", duration(Duration::from_millis(ms))));
    vec![
        one_line(&worker.id),
        format!("{}:{}", one_line(&worker.host), worker.port),
        if worker.disk.as_ref().is_some_and(|disk| disk.is_full()) {
            format!("{}, disk full", status(worker))
        } else if !worker.exclusions.is_empty() {
            format!("{}, excluded", status(worker))
        } else {
            status(worker).to_owned()
        },
        format!("{}/{}", used.cores, capacity.cores),
        format!("{}/{}", memory(used.memory_mib), memory(capacity.memory_mib)),
        worker.processes.len().to_string(),
        if heard.is_some() { format!("{:.0} %", worker.cpu_percent) } else { String::new() },
        worker.sandbox.as_ref().map(|sandbox| one_line(&sandbox.label)).unwrap_or_default(),
        heard.unwrap_or_default(),
    ]
}

fn wide_row(worker: &WorkerInfo, now_ms: u64) -> Vec<String> {
    let mut row = row(worker);
    row.push(one_line(&worker.version));
    row.push(age(worker.registered_ms, now_ms));
    row.push(one_line(&worker.ui_url));
    row.push(worker.equipment.as_ref().map(|equipment| one_line(&equipment.in_words())).unwrap_or_default());
    row
}

#[cfg(test)]
mod tests {
    use super::*;
    use firesteel_proto::v1::Resources;
    use serde_json::json;

    fn worker() -> WorkerInfo {
        WorkerInfo {
            id: "worker-1".into(),
            status: WorkerStatus::Alive.into(),
            host: "h\x1b[2J".into(),
            port: 7,
            capacity: Some(Resources { cores: 4, memory_mib: 2048 }),
            used: Some(Resources { cores: 1, memory_mib: 512 }),
            processes: vec!["app-1/executor-1".into()],
            heartbeat_age_ms: Some(1200),
            ..Default::default()
        }
    }

    #[test]
    fn a_worker_is_one_line_and_what_others_wrote_is_made_safe() {
        let text = render(&[worker()], ListFormat::Table, 0);
        assert_eq!(text.lines().count(), 2, "{text}");
        for part in [":7", "ALIVE", "1/4", "512 MiB/2 GiB", "1.2 s ago"] {
            assert!(text.contains(part), "{part}: {text}");
        }
        let silent = WorkerInfo { heartbeat_age_ms: None, ..worker() };
        assert!(json::worker(&silent).get("cpu_percent").is_none(), "nothing is known of it");
        let draining = WorkerInfo { draining: true, ..worker() };
        let value: Value = serde_json::from_str(&render(&[draining], ListFormat::Json, 0)).unwrap();
        assert_eq!((&value[0]["status"], &value[0]["used"]["cores"]), (&json!("DRAINING"), &json!(1)));
    }

    #[test]
    fn a_drain_waits_for_processes_then_for_map_outputs() {
        let waits =
            |worker: &WorkerInfo, text: &str| assert_eq!(drain(Some(worker)), Drain::Waits(text.into()));
        let mut draining = WorkerInfo { draining: true, ..worker() };
        draining.shuffle_applications = vec!["app-1".into()];
        waits(&draining, "runs app-1/executor-1");
        draining.processes.clear();
        waits(&draining, "keeps map outputs of app-1");
        draining.shuffle_applications.clear();
        waits(&draining, "is leaving");
        draining.draining = false;
        assert_eq!(drain(Some(&draining)), Drain::TakenBack);
        draining.status = WorkerStatus::Left.into();
        assert_eq!(drain(Some(&draining)), Drain::Left);
        draining.status = WorkerStatus::Dead.into();
        assert_eq!(drain(Some(&draining)), Drain::Lost);
        assert_eq!(drain(None), Drain::Left);
    }
}
