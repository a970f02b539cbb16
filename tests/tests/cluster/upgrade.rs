//! A rolling upgrade as the manual has it, under a running job and a sync.
//!
//! It begins with the programs in `FIRESTEEL_TEST_OLD_PROGRAMS`, or else with this build's.

use firesteel_tests::cluster::{Cluster, Started, binary};
use firesteel_tests::databases::{Database, Kind};
use firesteel_tests::procs::wait_for;
use firesteel_tests::pyspark::{self, printed};
use firesteel_tests::status::{ask, named_application};
use rustix::process::Signal;
use std::path::{Path, PathBuf};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);

/// Runs a query for each step that the test announces.
const JOB: &str = r#"
import pathlib, sys, time
from pyspark.sql import SparkSession
here = pathlib.Path(sys.argv[1])
spark = SparkSession.builder.getOrCreate()
for step in range(1, 7):
    while not (here / f"asked-{step}").exists():
        time.sleep(0.05)
    print(spark.range(0, 300000, 1, 4).selectExpr(f"id % {step}").distinct().count())
    (here / f"done-{step}").touch()
"#;

fn install(from: &Path, into: &Path) {
    for name in ["firesteel-master", "firesteel-worker", "firesteel-supervisor", "firesteel-engine", "submit"]
    {
        let _ = std::fs::remove_file(into.join(name));
        if std::fs::hard_link(from.join(name), into.join(name)).is_err() {
            std::fs::copy(from.join(name), into.join(name)).unwrap();
        }
    }
}

#[test]
fn a_job_and_a_sync_go_on() {
    let Some(mut database) = Database::start(Kind::Postgres) else { return };
    database.sql("ALTER SYSTEM SET wal_level = logical").unwrap();
    database.restart();

    let new = binary("submit").parent().unwrap().to_owned();
    let old = std::env::var_os("FIRESTEEL_TEST_OLD_PROGRAMS").map_or(new.clone(), PathBuf::from);
    let programs = tempfile::tempdir().unwrap();
    install(&old, programs.path());

    let mut cluster = Cluster::start_from(Some(programs.path()), 0, 8, "16g");
    cluster.add_master();
    cluster.add_master();
    cluster.wait_for_voters(3);
    cluster.worker_args.push("--adopt-within=60s".to_owned());
    let Some(mut cluster) = pyspark::with_workers(cluster, 1) else { return };

    database.sql("CREATE TABLE t (id int PRIMARY KEY, n int)").unwrap();
    let warehouse = format!("--conf=spark.sql.warehouse.dir={}/warehouse", cluster.dir().display());
    let sync = format!(
        "CREATE SOURCE s TYPE postgresql SERVERS '127.0.0.1:{}' DATABASE 'test' TABLE 't' OPTIONS (user '{}', password '{}');
         CREATE SYNC t FROM s INTO t USING delta EVERY '1 s'; START SYNC t",
        database.port(),
        database.user(),
        database.password()
    );
    printed(cluster.submit([&warehouse]).arg(cluster.script("sync.sql", &sync)));
    let flags = ["--deploy-mode=cluster", "--num-executors=2"];
    let job =
        Started::of(pyspark::submit(&cluster, &flags, &cluster.script("job.py", JOB)).arg(cluster.dir()));

    let both_go_on = |cluster: &Cluster, step: usize| {
        cluster.script(&format!("asked-{step}"), "");
        database.sql(&format!("INSERT INTO t VALUES ({step}, 0); UPDATE t SET n = {step}")).unwrap();
        wait_for("the job", LIMIT, || {
            let done = cluster.dir().join(format!("done-{step}")).metadata();
            done.map_err(|_| ask(cluster, &["list"]).to_string())
        });
        wait_for("the sync", LIMIT, || {
            let read =
                cluster.run(["--master=local", &warehouse, "-o", "csv", "-e", "SELECT sum(n) AS n FROM t"]);
            (read.stdout == format!("n\n{}\n", step * step))
                .then_some(())
                .ok_or_else(|| ask(cluster, &["sync"]).to_string())
        });
    };
    both_go_on(&cluster, 1);

    install(&new, programs.path());
    let leader = cluster.leader();
    for step in 2..=4 {
        let master = (leader + step - 1) % 3;
        cluster.masters[master].stop();
        cluster.start_master_again(master, &[]);
        cluster.wait_for_voters(3);
        both_go_on(&cluster, step);
    }

    cluster.workers[0].signal(Signal::HUP);
    wait_for("the worker", LIMIT, || {
        let log = std::fs::read_to_string(&cluster.workers[0].log).unwrap();
        if log.contains("adopted") { Ok(()) } else { Err(log) }
    });
    both_go_on(&cluster, 5);

    // As after a quiet minute: the sync's next executor is of the new build.
    let run = named_application(&cluster, "t")["id"].as_str().unwrap().to_owned();
    for executor in cluster.engines("executor").iter().filter(|executor| executor.command.contains(&run)) {
        firesteel_tests::procs::kill(executor.pid, Signal::KILL);
    }
    both_go_on(&cluster, 6);

    let job = job.finish();
    assert_eq!((job.code, job.stdout.as_str()), (0, "1\n2\n3\n4\n5\n6\n"), "{job:?}");
}
