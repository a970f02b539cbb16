//! What outlives a worker, a master and a terminal: results, logs, what was used, time limits.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::status::{ask, named_application, status};

#[test]
fn a_drained_worker_leaves_results_logs_and_usage_with_the_masters() {
    let mut cluster = Cluster::start(1, 1);
    let [(large, _), (small, rows)] = [("large.sql", 5000), ("small.sql", 2000)].map(|(name, rows)| {
        let script =
            cluster.script(name, &format!("SELECT id AS value, repeat('x', 1000) AS x FROM range({rows})"));
        let rows = cluster.csv("cluster", &script, &["--num-executors", "1"]);
        (named_application(&cluster, name)["id"].as_str().unwrap().to_owned(), rows)
    });
    let drain = cluster.run(["workers", "drain", ask(&cluster, &["workers"])[0]["id"].as_str().unwrap()]);
    assert!(
        drain.code == 0 && drain.stderr.contains("keep 1 result and the ends of the logs of 2 applications"),
        "{}",
        drain.stderr
    );
    assert!(drain.stderr.contains(&format!("directory alone: {large}\n")), "{}", drain.stderr);
    cluster.workers[0].wait();
    cluster.restart_master();

    let result = cluster.run(["result", &small]);
    assert!(result.code == 0 && result.stdout == rows, "{}", result.stderr);
    let log = cluster.run(["logs", &large, "--executor", "0"]);
    assert!(log.code == 0 && log.stderr.contains("listens on"), "{}", log.stderr);
    let status = status(&cluster, &small);
    for usage in [&status["driver_usage"], &status["executors"][0]["usage"]] {
        assert!(
            usage["cpu_ms"].as_u64() > Some(0) && usage["memory_peak_bytes"].as_u64() > Some(2_000_000),
            "{status:#}"
        );
    }
    let lost = cluster.run(["result", &large]);
    assert_eq!((lost.code, &*lost.stdout), (3, ""), "no part of a result passes for the whole");
}

#[test]
fn the_master_keeps_a_time_limit_through_its_restart() {
    let mut cluster = Cluster::start(0, 1);
    let detached = cluster.run(["--deploy-mode", "cluster", "--detach", "--timeout", "4s", "-e", "SELECT 1"]);
    assert_eq!((detached.code, &*detached.stderr), (0, ""));
    cluster.restart_master();
    assert_eq!(cluster.run(["--name", "watched", "--timeout", "4s", "-e", "SELECT 1"]).code, 124);
    assert_eq!(cluster.run(["wait", detached.stdout.trim()]).code, 5);
    for status in
        [ask(&cluster, &["--status", detached.stdout.trim()]), named_application(&cluster, "watched")]
    {
        assert_eq!(status["message"], "killed by its time limit of 4 s");
    }
}

#[test]
fn a_key_that_is_used_again_names_what_differs() {
    let cluster = Cluster::start(0, 1);
    let submit = || {
        cluster.submit([
            "--deploy-mode",
            "cluster",
            "--detach",
            "--idempotency-key",
            "daily",
            "-e",
            "SELECT 1",
        ])
    };
    assert!(submit().current_dir(cluster.dir()).output().unwrap().status.success());
    let said = String::from_utf8(submit().current_dir("/").output().unwrap().stderr).unwrap();
    assert!(said.contains("what differs: the directory in which submit is called\n"), "{said}");
}
