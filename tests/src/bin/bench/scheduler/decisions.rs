//! The real core without a log: how long a round takes while workers and applications come and go.

use super::{APPLICATIONS, QUEUES, WORKER, application};
use crate::percentile;
use firesteel_common::queues::QueueSpec;
use firesteel_common::{Secret, WorkerStatus};
use firesteel_master_core::{ClusterState, Command, FEATURE_LEVEL, Outcome, apply, invariants, schedule};
use std::time::Instant;

const EVENTS: u32 = 500;

#[derive(Default)]
struct Simulation {
    state: ClusterState,
    index: u64,
    rounds_ms: Vec<f64>,
    grants: usize,
}

pub fn run(fleets: &[u32]) {
    println!(
        "== scheduler, the core alone: workers of {} cores, {APPLICATIONS} applications in {} fair queues",
        WORKER.cores,
        QUEUES.len()
    );
    println!("  workers    waiting   filling: µs a placement   churn: ms a round, median   p99   state: MiB");
    for &workers in fleets {
        let mut cluster = Simulation::of(workers);
        cluster.settle();
        let filling_us = cluster.rounds_ms.drain(..).sum::<f64>() * 1e3 / cluster.grants as f64;
        (0..EVENTS).for_each(|event| cluster.churn(event, workers));
        invariants::check(&cluster.state).expect("no worker is over-committed");
        let waiting: u32 = cluster.state.active().map(|app| app.missing_executors()).sum();
        let mib = serde_json::to_vec(&cluster.state).expect("a snapshot").len() as f64 / f64::from(1 << 20);
        let [median, p99] = [0.5, 0.99].map(|share| percentile(&mut cluster.rounds_ms, share));
        println!("  {workers:7} {waiting:10} {filling_us:25.1} {median:27.2} {p99:5.2} {mib:12.1}");
    }
}

impl Simulation {
    fn of(workers: u32) -> Self {
        let mut cluster = Self::default();
        let [client_address, ui_url, version] = Default::default();
        cluster.apply(Command::PutMember {
            id: 1,
            raft_address: "m:1".into(),
            client_address,
            ui_url,
            version,
            feature_level: FEATURE_LEVEL,
            non_voter: false,
            at_ms: 0,
        });
        cluster.apply(Command::SetFeatureLevel { level: FEATURE_LEVEL });
        for (weight, name) in (1..).zip(QUEUES) {
            let spec = Box::new(QueueSpec { weight, is_fair: true, ..QueueSpec::default() });
            cluster.apply(Command::PutQueue { name: name.into(), spec, replaces: Box::default() });
        }
        (0..workers).for_each(|number| cluster.register(number));
        (0..APPLICATIONS).for_each(|number| cluster.submit(number, workers));
        cluster
    }

    fn apply(&mut self, command: Command) {
        self.index += 1;
        let outcome = apply(&mut self.state, self.index, command);
        assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
    }

    fn register(&mut self, number: u32) {
        let id = format!("worker-{number:06}").parse().expect("an id");
        let (version, ui_url, axes, equipment) = Default::default();
        self.apply(Command::RegisterWorker {
            id,
            incarnation: 1,
            host: "h".into(),
            port: 1,
            capacity: WORKER,
            version,
            ui_url,
            axes,
            equipment,
            at_ms: 0,
        });
    }

    fn submit(&mut self, number: u32, workers: u32) {
        self.apply(Command::SubmitApplication {
            spec: application(number, workers),
            token: Secret::new("t"),
            key: String::new(),
            ticket: 0,
            at_ms: 0,
        });
    }

    /// In turns a worker is replaced, and an application.
    fn churn(&mut self, event: u32, workers: u32) {
        let at_ms = self.index;
        if event.is_multiple_of(2) {
            let id = self.state.alive_workers().next().expect("a worker").id.clone();
            self.apply(Command::SetWorkerStatus { id, incarnation: 1, status: WorkerStatus::Dead, at_ms });
            self.register(workers + event);
        } else {
            let application = self.state.active().next().expect("an application").id.clone();
            self.apply(Command::KillApplication { application, by: String::new(), at_ms });
            self.submit(event / 2, workers);
        }
        self.settle();
    }

    fn settle(&mut self) {
        loop {
            let begin = Instant::now();
            let grants = schedule(&self.state, self.index).grants;
            self.rounds_ms.push(begin.elapsed().as_secs_f64() * 1e3);
            if grants.is_empty() {
                return;
            }
            self.grants += grants.len();
            grants.into_iter().for_each(|grant| self.apply(grant));
        }
    }
}
