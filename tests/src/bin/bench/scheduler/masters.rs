//! Three real masters: placements, heartbeats, memory, a worker that joins, and a leader that dies.

use super::fleet::{Fleet, HEARTBEAT};
use super::{APPLICATIONS, QUEUES, WORKER, application};
use crate::percentile;
use firesteel_proto::v1::{self, client_client::ClientClient};
use firesteel_tests::cluster::Cluster;
use firesteel_tests::procs;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

const JOINS: usize = 100;

pub fn run(fleets: &[u32]) {
    println!(
        "== scheduler, three masters: synthetic workers with a heartbeat each {} s, all on this machine",
        HEARTBEAT.as_secs()
    );
    for &workers in fleets {
        measure(workers);
    }
}

fn measure(workers: u32) {
    let heartbeat = HEARTBEAT.as_millis().to_string();
    let mut cluster = Cluster::start_replicated_with(
        3,
        0,
        1,
        &["--heartbeat-ms", &heartbeat, "--worker-timeout-ms", "30000", "--log-level", "warn"],
    );
    let leader = cluster.leader();
    let pid = cluster.masters[leader].pid();
    let mib = || procs::resident_kib(pid).unwrap_or(0) as f64 / 1024.0;
    let set = |queue: &str, settings: &str| {
        assert_eq!(cluster.run(["queues", "set", queue].into_iter().chain(settings.split(' '))).code, 0)
    };
    set("all", "max-running=0");
    (1..)
        .zip(QUEUES)
        .for_each(|(weight, queue)| set(&format!("all.{queue}"), &format!("order=fair weight={weight}")));
    submit_all(&cluster, workers);
    let (before, mut fleet, begin) = (mib(), Fleet::new(), Instant::now());
    fleet.add(&cluster, workers);
    println!("  {workers} workers, registered in {:.2} s", fleet.until(begin, 0));
    let per_thousand = || (mib() - before) * 1000.0 / f64::from(workers);
    let (idle, attached) = (per_thousand(), fleet.counts.attachments.load(Relaxed));

    let begin = Instant::now();
    set("all", "max-running=");
    let (seconds, executors) = (fleet.until(begin, WORKER.cores), workers * WORKER.cores);
    println!(
        "    placements     {:.0} a second, committed and told to their workers ({executors} in {seconds:.2} s)",
        f64::from(executors) / seconds
    );

    std::thread::sleep(HEARTBEAT);
    let look = || {
        (fleet.counts.reports.load(Relaxed), cluster.members().expect("a leader").committed, cpu_seconds(pid))
    };
    let first = look();
    std::thread::sleep(2 * HEARTBEAT);
    let last = look();
    let (reports, busy) = (
        (last.0 - first.0) as f64 / (2 * HEARTBEAT).as_secs_f64(),
        (last.2 - first.2) / (2 * HEARTBEAT).as_secs_f64(),
    );
    println!(
        "    heartbeats     {reports:.0} a second with {} writes, on {:.0} % of a core",
        last.1 - first.1,
        busy * 100.0
    );
    println!(
        "    memory         {idle:.0} MiB of the leader per 1,000 idle workers, {:.0} MiB per 1,000 full ones",
        per_thousand()
    );

    let mut joins = [(); JOINS].map(|()| {
        let begin = Instant::now();
        fleet.add(&cluster, 1);
        fleet.until(begin, WORKER.cores) * 1e3
    });
    println!(
        "    a new worker   has its executors after {:.0} ms, p99 {:.0} ms",
        percentile(&mut joins, 0.5),
        percentile(&mut joins, 0.99)
    );

    let (attachments, begin) = (fleet.counts.attachments.load(Relaxed), Instant::now());
    assert_eq!(
        attachments,
        attached + JOINS as i64,
        "no worker has lost the leader so far\n{}",
        cluster.logs()
    );
    cluster.masters[leader].kill();
    while fleet.counts.attachments.load(Relaxed) < attachments + i64::from(workers) + JOINS as i64
        && begin.elapsed() < Duration::from_secs(180)
    {
        std::thread::sleep(Duration::from_millis(5));
    }
    println!(
        "    failover       {:.1} s until every worker is back with all its executors",
        fleet.until(begin, WORKER.cores)
    );
}

fn submit_all(cluster: &Cluster, workers: u32) {
    let submitted = cluster.with_leader(|leader| async move {
        let mut client = ClientClient::new(leader.channel);
        let script = tokio_stream::once(v1::ArtifactChunk { data: b"SELECT 1".to_vec() });
        let artifact = client.upload_artifact(script).await?.into_inner().sha256;
        for number in 0..APPLICATIONS {
            let spec =
                v1::ApplicationSpec { artifact: artifact.clone(), ..(&application(number, workers)).into() };
            client
                .submit_application(v1::SubmitApplicationRequest { spec: Some(spec), ..Default::default() })
                .await?;
        }
        Ok(())
    });
    submitted.expect("submissions");
}

/// In user and system mode; Linux counts in hundredths.
fn cpu_seconds(pid: i32) -> f64 {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).expect("the leader lives");
    let fields = stat.rsplit_once(") ").expect("a name").1.split(' ');
    fields.skip(11).take(2).filter_map(|ticks| ticks.parse::<f64>().ok()).sum::<f64>() / 100.0
}
