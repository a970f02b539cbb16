//! Queues on a real cluster.

use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::hold;
use firesteel_tests::status::{ask, items, named_application};

#[test]
fn a_guarantee_is_taken_from_a_query_that_floods_the_cluster_and_both_get_their_rows() {
    let cluster = Cluster::start(2, 1);
    assert_eq!(cluster.run(["queues", "set", "reports", "guaranteed-cores=1"]).code, 0);
    let table = cluster.script("ones.csv", &format!("v\n{}", "1\n".repeat(60_000)));
    for mode in ["pipelined", "staged", "auto"] {
        let signals = hold::signals(&cluster, mode);
        let held = format!(
            "SELECT count(*) AS n FROM '{}' WHERE test_hold(v, 1, '{}') > 0",
            table.display(),
            signals.display()
        );
        let script = cluster.script("flood.sql", &held);
        let mut flood = cluster.submit(["--name", mode, "--num-executors", "9", "-o", "csv"]);
        for setting in [
            "test.functions=true",
            "scan.bytesPerPartition=30k",
            "staged.bytesPerTask=30k",
            &format!("execution.mode={mode}"),
        ] {
            flood.args(["--conf", &format!("firesteel.{setting}")]);
        }
        let flood = Started::of(flood.arg(script));
        hold::wait(&cluster, &signals, 2);
        assert_eq!(ask(&cluster, &["queues"])[0]["share"], 1.0);
        assert!(cluster.get(&cluster.ui(), "/queues").unwrap().contains("2 of 9 executors granted"));

        let report =
            cluster.run(["--queue", "reports", "-o", "csv", "-e", "SELECT sum(value) AS s FROM range(10)"]);
        assert_eq!((report.code, &*report.stdout), (0, "s\n45\n"), "{}", report.stderr);
        hold::go(&signals);
        let flood = flood.finish();
        assert_eq!((flood.code, &*flood.stdout), (0, "n\n60000\n"), "{mode}: {}", flood.stderr);
        let status = named_application(&cluster, mode);
        let preempted = items(&status, "executors")
            .filter(|e| e["message"] == "was preempted for the guarantee of queue reports");
        assert_eq!(preempted.count(), 1, "{status}");
    }
    assert_eq!(ask(&cluster, &["usage", "--by", "queue"]).as_array().unwrap().len(), 2);
    cluster.assert_clean();
}

#[test]
fn queues_outlive_the_master_and_their_refusals_reach_the_terminal() {
    let mut cluster = Cluster::start(0, 1);
    let set = cluster.run(["queues", "set", "etl", "max-waiting=1", "guaranteed-cores=8"]);
    assert!(set.code == 0 && set.stderr.contains("more than the workers have"), "{}", set.stderr);
    assert_eq!(cluster.run(["queues", "set", "default", "users=nobody-else"]).code, 0);
    let first = [
        "--name",
        "first",
        "--deploy-mode",
        "cluster",
        "--detach",
        "--conf",
        "spark.yarn.queue=root.etl",
        "-e",
        "SELECT 1",
    ];
    assert_eq!(cluster.run(first).code, 0);
    cluster.restart_master();
    assert_eq!(named_application(&cluster, "first")["queue"], "etl");
    for (command, code, words) in [
        ("--queue etl -e VALUES(1)", 4, "queue etl is full"),
        ("--queue etll -e VALUES(1)", 2, "did you mean etl?"),
        ("-e VALUES(1)", 3, "--queue NAME chooses one"),
        ("queues set etl weight=0", 2, "from 1 to 1000"),
        ("queues set etl weight", 2, "KEY=VALUE"),
        ("queues remove etl", 4, "etl has applications"),
    ] {
        let run = cluster.run(command.split(' '));
        assert!(run.code == code && run.stderr.contains(words), "{command}: {} {}", run.code, run.stderr);
    }
}
