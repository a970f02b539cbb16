//! What one application costs all hosts together.

use super::Shape;
use crate::Args;
use crate::clocks::children_millis;
use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::hosts::{Hosts, Usage};
use firesteel_tests::procs;
use std::fmt;
use std::time::{Duration, Instant};

const SAMPLING_PERIOD: Duration = Duration::from_millis(100);

#[derive(Clone, Copy)]
pub struct Cost {
    pub cpu_seconds: f64,
    pub wall_seconds: f64,
    pub usage: Usage,
    /// The most that was resident.
    pub driver_kib: u64,
    /// The most that one executor had open.
    pub descriptors: usize,
}

impl Cost {
    /// Runs a script in cluster mode, and also returns its result as CSV.
    pub fn of(hosts: &Hosts, shape: Shape, script: &str, args: &Args) -> (Self, String) {
        let cluster = &hosts.cluster;
        let mut submit = cluster.submit(["--deploy-mode=cluster", "-q", "-o", "csv"]);
        submit.arg(format!("--num-executors={}", shape.hosts));
        submit.arg(format!("--executor-cores={}", shape.cores));
        submit.args(args.conf.iter().map(|setting| format!("--conf={setting}")));
        submit.arg(cluster.script("wide.sql", script));

        let usage_before = hosts.usage();
        let cpu_before = cpu_seconds(cluster);
        let began = Instant::now();
        let mut submitted = Started::of(&mut submit);
        let mut driver_kib = 0;
        let mut descriptors = 0;
        while submitted.ended().is_none() {
            let drivers = cluster.engines("driver").into_iter();
            driver_kib =
                drivers.filter_map(|driver| procs::resident_kib(driver.pid)).fold(driver_kib, u64::max);
            let executors = cluster.engines("executor").into_iter();
            descriptors =
                executors.map(|executor| open_descriptors(executor.pid)).fold(descriptors, usize::max);
            std::thread::sleep(SAMPLING_PERIOD);
        }
        let wall_seconds = began.elapsed().as_secs_f64();
        let run = submitted.finish();
        assert_eq!(run.code, 0, "{}", run.stderr);

        cluster.assert_clean();
        let cpu_seconds = cpu_seconds(cluster) - cpu_before;
        let usage = hosts.usage().since(usage_before);
        (Self { cpu_seconds, wall_seconds, usage, driver_kib, descriptors }, run.stdout)
    }
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Usage { connections, fetches, sent_bytes } = self.usage;
        write!(f, "{:.1} s of CPU time, {:.1} s of wall time, ", self.cpu_seconds, self.wall_seconds)?;
        write!(f, "{connections} connections, {fetches} fetches, {} MiB sent, ", sent_bytes >> 20)?;
        write!(f, "{} descriptors, driver {} MiB", self.descriptors, self.driver_kib >> 10)
    }
}

/// Of the daemons, and of the drivers and executors that have ended.
fn cpu_seconds(cluster: &Cluster) -> f64 {
    cluster.workers.iter().chain(&cluster.masters).map(|daemon| family_seconds(daemon.pid())).sum()
}

/// The CPU time of a process and of its children that have ended.
pub fn family_seconds(pid: i32) -> f64 {
    procs::cpu_seconds(pid).unwrap_or(0.0) + children_millis(pid) / 1e3
}

fn open_descriptors(pid: i32) -> usize {
    std::fs::read_dir(format!("/proc/{pid}/fd")).map_or(0, Iterator::count)
}
