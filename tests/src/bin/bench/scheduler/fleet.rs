//! Synthetic workers: they speak the workers' protocol, and say that everything runs that they are told to run.

use super::WORKER;
use firesteel_proto::masters::Masters;
use firesteel_proto::v1::worker_message::Kind;
use firesteel_proto::v1::{self, workers_client::WorkersClient};
use firesteel_tests::cluster::Cluster;
use firesteel_tests::port::Port;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

pub const HEARTBEAT: Duration = Duration::from_secs(5);
/// A master takes 256 streams on a connection.
const WORKERS_PER_CONNECTION: u32 = 200;

/// Sums over the workers that are attached to a leader.
#[derive(Default)]
pub struct Counts {
    pub attached: AtomicI64,
    pub executors: AtomicI64,
    pub reports: AtomicI64,
    pub attachments: AtomicI64,
}

pub struct Fleet {
    pub counts: Arc<Counts>,
    runtime: tokio::runtime::Runtime,
    workers: u32,
    /// The workers name it as theirs, and nobody listens there.
    port: Port,
}

impl Fleet {
    pub fn new() -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a runtime");
        Self { counts: Arc::default(), runtime, workers: 0, port: Port::take() }
    }

    pub fn add(&mut self, cluster: &Cluster, workers: u32) {
        let mut masters = cluster.ask_masters();
        for n in 0..workers {
            if n % WORKERS_PER_CONNECTION == 0 {
                masters = cluster.ask_masters();
            }
            let registration = v1::RegisterWorker {
                worker_id: format!("worker-{:06}", self.workers + n),
                incarnation: 1,
                host: "127.0.0.1".into(),
                port: self.port.number().into(),
                capacity: Some(WORKER.into()),
                ..Default::default()
            };
            self.runtime.spawn(work(masters.clone(), registration, self.counts.clone()));
        }
        self.workers += workers;
    }

    /// Seconds from `begin` until all workers are attached and have so many executors each.
    pub fn until(&self, begin: Instant, each: u32) -> f64 {
        let now = || (self.counts.attached.load(Relaxed), self.counts.executors.load(Relaxed));
        while now() != (self.workers.into(), (self.workers * each).into()) {
            assert!(begin.elapsed() < Duration::from_secs(180), "{:?} workers and executors", now());
            std::thread::sleep(Duration::from_micros(500));
        }
        begin.elapsed().as_secs_f64()
    }
}

async fn work(masters: Masters, registration: v1::RegisterWorker, counts: Arc<Counts>) {
    loop {
        if let Ok(leader) = masters.leader().await {
            let mut executors = None;
            let ended =
                attach(WorkersClient::new(leader.channel.clone()), &registration, &counts, &mut executors)
                    .await;
            counts.attached.fetch_sub(executors.is_some().into(), Relaxed);
            counts.executors.fetch_sub(executors.unwrap_or(0), Relaxed);
            masters.failed(&leader, ended.err().as_ref());
        }
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
}

async fn attach(
    mut client: WorkersClient<firesteel_proto::channel::Channel>,
    registration: &v1::RegisterWorker,
    counts: &Counts,
    executors: &mut Option<i64>,
) -> Result<(), tonic::Status> {
    let (messages, outbound) = mpsc::channel(2);
    let send = async |kind| drop(messages.send(v1::WorkerMessage { kind: Some(kind) }).await);
    send(Kind::Register(registration.clone())).await;
    let mut assignments = client.attach(ReceiverStream::new(outbound)).await?.into_inner();
    counts.attachments.fetch_add(1, Relaxed);
    let (mut beat, mut report) = (tokio::time::interval(HEARTBEAT), v1::WorkerReport::default());
    loop {
        tokio::select! {
            _ = beat.tick() => {}
            assignment = assignments.message() => {
                let Some(assignment) = assignment? else { return Ok(()) };
                let now = assignment.processes.iter().filter(|launch| launch.spec.is_none()).count() as i64;
                counts.attached.fetch_add(executors.is_none().into(), Relaxed);
                counts.executors.fetch_add(now - executors.replace(now).unwrap_or(0), Relaxed);
                let processes: Vec<_> = assignment.processes.into_iter().map(|launch| running(launch, registration.port)).collect();
                if std::mem::replace(&mut report.processes, processes) == report.processes {
                    continue;
                }
            }
        }
        report.sequence += 1;
        counts.reports.fetch_add(1, Relaxed);
        send(Kind::Report(report.clone())).await;
    }
}

fn running(launch: v1::Launch, port: u32) -> v1::ProcessReport {
    let usage = Some(v1::ProcessUsage { cpu_ms: 1, memory_bytes: 1 << 20, memory_peak_bytes: 1 << 20 });
    v1::ProcessReport {
        process: launch.process,
        state: v1::ExecutorState::Running.into(),
        address: format!("127.0.0.1:{port}"),
        pid: 1,
        end: None,
        usage,
    }
}
