//! A disk fills up: work goes on elsewhere, and the operator is told.

use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::disk::SmallDisk;
use firesteel_tests::procs::wait_for;
use firesteel_tests::pyspark;
use firesteel_tests::status::{items, named_application};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

/// Its tasks wait in the middle of a write, before their map outputs, until the file `go` is there.
const WRITES: &str = r#"
import os, pathlib, time
from pyspark.sql import SparkSession
here = pathlib.Path(os.getcwd())

def held(batches):
    (here / "began").touch()
    while not (here / "go").exists():
        time.sleep(0.05)
    yield from batches

spark = SparkSession.builder.getOrCreate()
spark.range(0, 400000, 1, 4).mapInArrow(held, "id long").repartition(4, "id").write.parquet("out")
print(*spark.read.parquet("out").selectExpr("count(*)", "sum(id)").first())
"#;

#[test]
fn full_disks_are_named_and_avoided() {
    let (Some(masters), Some(workers)) = (SmallDisk::mount(200), SmallDisk::mount(64)) else {
        return firesteel_tests::not_tested("a full disk: cannot mount a tmpfs here");
    };
    let mut cluster =
        Cluster::start_replicated_with(1, 0, 2, &[&format!("--data-dir={}", masters.path().display())]);
    cluster.master_args.clear();
    cluster.add_master();
    cluster.wait_for_voters(2);
    let Some(mut cluster) = pyspark::with_workers(cluster, 1) else { return };
    cluster.worker_args.extend([format!("--work-dir={}", workers.path().display()), "--cores=8".to_owned()]);
    cluster.add_worker();
    let full = cluster.workers[1].ready_text("worker_id");

    let flags = ["--num-executors=1", "--conf=firesteel.execution.mode=staged"];
    let write = Started::of(&mut pyspark::submit(&cluster, &flags, &cluster.script("write.py", WRITES)));
    wait_for("the write", LIMIT, || {
        cluster.dir().join("began").metadata().map_err(|error| error.to_string())
    });
    assert_eq!(named_application(&cluster, "write.py")["executors"][0]["worker"], *full);

    let full_disks = |count: usize| {
        wait_for("doctor to name the disks", LIMIT, || {
            let said = cluster.run(["doctor"]).stdout;
            if said.matches("it is full").count() == count { Ok(said) } else { Err(said) }
        })
    };

    masters.fill(9 << 20);
    workers.fill(0);
    std::fs::write(cluster.dir().join("go"), "").unwrap();
    let written = write.finish();
    assert_eq!(written.stdout, "400000 79999800000\n", "{written:?}");

    wait_for("another leader", LIMIT, || if cluster.leader() == 1 { Ok(()) } else { Err(String::new()) });
    let said = full_disks(2);
    let page = |path| cluster.get(&cluster.masters[1].ready_text("ui"), path).unwrap();
    for disk in [&masters, &workers] {
        let path = disk.path().to_str().unwrap();
        assert!(said.contains(path) && page("/").contains(path), "{said}");
    }
    assert!(cluster.get(&cluster.ui(), "/readyz").unwrap().contains("is full"));
    assert!(page("/metrics").contains(&format!("firesteel_disk_free_bytes{{daemon=\"{full}\"}}")));

    assert_eq!(cluster.csv("client", &cluster.script("one.sql", "SELECT 1 AS one"), &[]), "one\n1\n");
    let status = named_application(&cluster, "one.sql");
    assert!(items(&status, "executors").all(|executor| executor["worker"] != *full), "{status}");

    masters.free();
    workers.free();
    full_disks(0);
}
