//! The scheduler at scale: its decisions alone, and three real masters with synthetic workers.

mod decisions;
mod fleet;
mod masters;

use firesteel_common::{
    ApplicationKind, ApplicationSpec, DeployMode, ExecutorCount, OutputFormat, Resources,
};

const WORKER: Resources = Resources::new(8, 65_536);
const QUEUES: [&str; 4] = ["a", "b", "c", "d"];
const APPLICATIONS: u32 = 1000;

pub fn run(fleets: &[u32]) {
    decisions::run(fleets);
    masters::run(fleets);
}

/// A million executors of all applications together wait when the workers are full.
fn application(number: u32, workers: u32) -> ApplicationSpec {
    ApplicationSpec {
        name: "load".into(),
        user: format!("user-{}", number % 50),
        deploy_mode: DeployMode::Cluster,
        resource: "load.sql".into(),
        artifact: String::new(),
        conf: Default::default(),
        output: OutputFormat::Csv,
        driver: Resources::new(0, 256),
        executor: Resources::new(1, 1024),
        executors: ExecutorCount::Exactly(1000 + (workers * WORKER.cores).div_ceil(APPLICATIONS)),
        supervise: true,
        queue: QUEUES[number as usize % QUEUES.len()].into(),
        kind: ApplicationKind::Sql,
    }
}
