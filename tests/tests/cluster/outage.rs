//! All masters are away for longer than workers' leases.

use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::kernel::Kernel;
use firesteel_tests::procs::wait_for;
use firesteel_tests::pyspark::{submit, with_workers};
use firesteel_tests::status::named_application;
use std::time::{Duration, Instant};

const LIMIT: Duration = Duration::from_secs(120);
/// The least length of the outage, for a run by hand.
const OUTAGE_SECONDS: &str = "FIRESTEEL_TEST_OUTAGE_SECONDS";
const WAITS: &str = "a write waits with its commit";
/// Its task is under way from before the outage, and ends during it. The commit waits for a leader.
const WRITER: &str = r#"
import os, sys, time
from pyspark.sql import SparkSession, functions as F
name, gate = os.path.abspath(sys.argv[1]), os.path.abspath("go")
def held(value):
    open(name + ".begun", "w").close()
    while not os.path.exists(gate):
        time.sleep(0.05)
    if value == 999:
        open(name + ".computed", "w").close()
    return value
frame = SparkSession.builder.getOrCreate().range(1000)
frame.select(F.udf(held, "long")("id").alias("n")).write.mode("append").parquet(name)
"#;

#[test]
fn work_goes_on_without_masters_and_counts_once() {
    let cluster = Cluster::start_replicated(3, 0, 2);
    let Some(mut cluster) = with_workers(cluster, 2) else { return };
    let dir = cluster.dir().to_owned();
    let until_there = |name: &str| {
        wait_for(name, LIMIT, || if dir.join(name).exists() { Ok(()) } else { Err("not there".to_owned()) });
    };
    let said = |mode: &str| std::fs::read_to_string(dir.join(format!("{mode}.stderr"))).unwrap();
    let script = cluster.script("writer.py", WRITER);
    let writers = ["client", "cluster"].map(|mode| {
        let flags = ["--deploy-mode", mode, "--name", mode, "--num-executors", "1"];
        let said = std::fs::File::create(dir.join(format!("{mode}.stderr"))).unwrap();
        let writer = Started::as_it_is(submit(&cluster, &flags, &script).arg(mode).stderr(said));
        until_there(&format!("{mode}.begun"));
        writer
    });
    let mut kernel = Kernel::start(&cluster, Some("operate"));
    let address = cluster.masters[0].ready_text("connect");
    let session = format!(
        "spark = SparkSession.builder.remote('{address}').getOrCreate(); spark.range(3).createTempView('t')"
    );
    assert_eq!(kernel.run(&session), "");
    // It may be started elsewhere, so it ends with its worker's lease.
    let flags =
        ["--deploy-mode", "cluster", "--supervise", "--detach", "--name", "fenced", "--num-executors", "1"];
    assert_eq!(
        cluster.run(flags.iter().chain(&["-e", "SELECT sum(id % 7) FROM range(1000000000000)"])).code,
        0
    );
    let drivers = |cluster: &Cluster, count: usize| {
        wait_for("SQL drivers", LIMIT, || match cluster.engines("driver") {
            found if found.len() == count => Ok(()),
            found => Err(format!("{found:?}\n{}", cluster.logs())),
        });
    };
    drivers(&cluster, 1);

    let begun = Instant::now();
    cluster.masters.iter_mut().for_each(|master| master.kill());
    drivers(&cluster, 0);
    std::fs::write(dir.join("go"), "").unwrap();
    wait_for("a commit that waits", LIMIT, || match said("client") {
        text if text.contains(WAITS) => Ok(()),
        text => Err(text),
    });
    until_there("cluster.computed");
    kernel.begin("print(spark.table('t').count())");
    let least = std::env::var(OUTAGE_SECONDS).map_or(0, |seconds| seconds.parse().unwrap());
    std::thread::sleep(Duration::from_secs(least).saturating_sub(begun.elapsed()));
    assert!(!dir.join("client/_SUCCESS").exists() && !dir.join("cluster/_SUCCESS").exists());
    (0..3).for_each(|master| cluster.start_master_again(master, &[]));

    drivers(&cluster, 1);
    assert_eq!(cluster.run(["kill", named_application(&cluster, "fenced")["id"].as_str().unwrap()]).code, 0);
    assert_eq!(kernel.output(), "3");
    for (mode, writer) in ["client", "cluster"].into_iter().zip(writers) {
        let run = writer.finish();
        let has_other_warning = said(mode).lines().any(|line| line.contains("WARN") && !line.contains(WAITS));
        assert!(run.code == 0 && !has_other_warning, "{mode}: {}", said(mode));
        assert_eq!(named_application(&cluster, mode)["state"], "FINISHED");
        let count = format!(
            "rows = spark.read.parquet('{}/{mode}'); print(rows.count(), rows.distinct().count())",
            dir.display()
        );
        assert_eq!(kernel.run(&count), "1000 1000");
    }
}
