//! Queues on a real cluster.

use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::hold;
use firesteel_tests::procs::wait_for;
use firesteel_tests::pyspark::{self, printed, with_workers};
use firesteel_tests::status::{ask, items, named_application};
use firesteel_tests::suite::ones;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

fn program(cluster: &Cluster, name: &str, text: &str) -> String {
    let path = cluster.script(name, &format!("#!/bin/sh\n{text}\n"));
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    path.display().to_string()
}

#[test]
fn a_guarantee_is_taken_from_a_query_that_floods_the_cluster_and_both_get_their_rows() {
    let cluster = Cluster::start(2, 1);
    assert_eq!(cluster.run(["queues", "set", "reports", "guaranteed-cores=1"]).code, 0);
    let table = ones(&cluster);
    for mode in ["pipelined", "staged", "auto"] {
        let signals = hold::signals(&cluster, mode);
        let held = format!(
            "{table}SELECT count(*) AS n FROM ones WHERE test_hold(v, 1, '{}') > 0",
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
            cluster.run(["--queue", "reports", "-o", "csv", "-e", "SELECT sum(id) AS s FROM range(10)"]);
        assert_eq!((report.code, &*report.stdout), (0, "s\n45\n"), "{}", report.stderr);
        hold::go(&signals);
        let flood = flood.finish();
        assert_eq!((flood.code, &*flood.stdout), (0, "n\n60000\n"), "{mode}: {}", flood.stderr);
        let status = named_application(&cluster, mode);
        let preempted = items(&status, "executors")
            .filter(|e| e["message"] == "was preempted for the guarantee of queue reports");
        assert_eq!(preempted.count(), 1, "{status}");
        let job = &status["jobs"][0];
        match mode {
            "auto" => assert_eq!(job["mode"], "staged (auto: another queue may preempt executors)"),
            "pipelined" => assert!(job["restart_cause"].to_string().contains("was preempted"), "{job}"),
            _ => assert_eq!(job["restarts"], 0),
        }
    }
    named_application(&cluster, "SELECT sum(id) AS s FROM range(10)");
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

#[test]
fn a_file_makes_the_first_queues_and_the_page_changes_them() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "etl weight=2\n").unwrap();
    let mut cluster =
        Cluster::start_replicated_with(1, 0, 1, &["--queues-file", file.path().to_str().unwrap()]);
    let etl = |cluster: &Cluster| ask(cluster, &["queues"])[1]["settings"].clone();
    wait_for("the file's queue", Duration::from_secs(60), || {
        if etl(&cluster)["weight"] == "2" { Ok(()) } else { Err(cluster.logs()) }
    });
    assert!(
        cluster.get(&cluster.ui(), "/queues/edit?name=etl").unwrap().contains("name=\"weight\" value=\"2\"")
    );
    let refused = cluster.send_form(&cluster.ui(), "/queues/edit", "name=etl&weight=%3Cb%3E").unwrap();
    assert!(refused.contains("from 1 to 1000") && refused.contains("value=\"&lt;b&gt;\""), "{refused}");
    cluster.send_form(&cluster.ui(), "/queues/edit", "name=etl&weight=&max-cores=3").unwrap();
    cluster.restart_master();
    assert_eq!(etl(&cluster), serde_json::json!({"max-cores": "3"}));
    cluster.send_form(&cluster.ui(), "/queues/edit", "name=etl&remove=").unwrap();
    assert!(etl(&cluster).is_null());
}

#[test]
fn a_program_gets_its_labels_and_its_unit_of_a_custom_resource() {
    let mut cluster = Cluster::start(1, 1);
    let discovery = program(&cluster, "gpus.sh", r#"echo '{"name": "gpu", "addresses": ["7"]}'"#);
    cluster.worker_args =
        ["--label", "zone=a,ssd", "--resource", &format!("gpu={discovery}")].map(str::to_owned).to_vec();
    cluster.add_worker();
    let job = program(&cluster, "job.sh", "echo \"gpu $FIRESTEEL_RESOURCE_GPU\"");
    let run = |more: &str| cluster.run(more.split(' ').chain(["--deploy-mode", "cluster", &job]));
    assert_eq!(run("-c spark.driver.resource.gpu.amount=1").stdout, "gpu 7\n");
    assert_eq!(run("-c firesteel.placement.labels=zone=a,ssd").stdout, "gpu \n");
    assert_eq!(
        named_application(&cluster, "job.sh")["driver_worker"],
        *cluster.workers[1].ready_text("worker_id")
    );
    for (setting, words) in [
        ("firesteel.placement.labels=zone=b", "No worker has the labels zone=b"),
        ("spark.driver.resource.gpu.amount=2", "No worker has 2 gpu"),
    ] {
        let run = run(&format!("--dry-run -c {setting}"));
        assert!(format!("{}{}", run.stdout, run.stderr).contains(words), "{run:?}");
    }
    assert!(cluster.run(["workers", "-o", "wide"]).stdout.contains("ssd zone=a gpu×1"));
}

#[test]
fn applications_start_at_a_time_after_each_other_and_again_and_again() {
    let mut cluster = Cluster::start(1, 1);
    let job = program(&cluster, "job.sh", "true");
    let submit = |more: &[&str]| cluster.run(more.iter().chain(&["--deploy-mode", "cluster", &job]));
    let late = submit(&["--detach", "--at", "+1h"]).stdout;
    let doomed = submit(&["--detach", "--after", late.trim()]).stdout;
    assert!(cluster.run(["why", late.trim()]).stdout.contains("Starts at 20"));
    assert_eq!(cluster.run(["kill", late.trim()]).code, 0);
    assert_eq!(cluster.run(["wait", doomed.trim()]).code, 5);
    let first = submit(&["--detach", "--name", "first", "--at", "+1s"]).stdout;
    assert_eq!(submit(&["--name", "second", "--after", first.trim()]).code, 0);
    let [first, second] = ["first", "second"].map(|name| named_application(&cluster, name));
    assert!(
        first["ended_ms"].as_u64().unwrap() <= second["started_ms"].as_u64().unwrap(),
        "{first} {second}"
    );

    let refused = submit(&["--every", "61 * * * *"]);
    assert!(refused.code == 2 && refused.stderr.contains("minute, hour, day"), "{refused:?}");
    assert_eq!(submit(&["--every", "@yearly"]).code, 0);
    let unnamed = submit(&["--every", "@daily"]);
    assert!(unnamed.code == 2 && unnamed.stderr.contains("another --name"), "{unnamed:?}");
    let name = job.rsplit('/').next().unwrap();
    assert!(submit(&["--name", name, "--every", "@yearly"]).stderr.contains("replaced"));
    assert_eq!(cluster.run(["standing", "remove", name]).code, 0);
    let made = submit(&["--name", "tick", "--every", "* * * * * *"]);
    assert!(made.code == 0 && made.stdout.contains("tick"), "{made:?}");
    cluster.restart_master();
    let runs = |list: serde_json::Value| {
        list.as_array()
            .unwrap()
            .iter()
            .filter(|app| app["name"] == "tick" && app["state"] == "FINISHED")
            .count()
    };
    wait_for("two runs", Duration::from_secs(60), || {
        if runs(ask(&cluster, &["list"])) >= 2 { Ok(()) } else { Err(cluster.logs()) }
    });
    assert!(cluster.run(["standing", "stop", "tock"]).stderr.contains("did you mean tick?"));
    assert!(cluster.run(["standing", "stop", "tick"]).stdout.contains("stopped"));
    let schedules = cluster.get(&cluster.ui(), "/schedules").unwrap();
    assert!(
        ["tick", "paused", "finished", "Resume"].iter().all(|part| schedules.contains(part)),
        "{schedules}"
    );
    assert_eq!(cluster.run(["standing", "remove", "tick"]).code, 0);
    assert_eq!(ask(&cluster, &["standing"]), serde_json::json!([]));
}

#[test]
fn a_schedule_is_run_paused_resumed_and_removed_on_its_page() {
    let cluster = Cluster::start(1, 1);
    let job = program(&cluster, "job.sh", "true");
    let made = cluster.run(["--deploy-mode", "cluster", "--name", "a&b", "--every", "0 0 29 2 *", &job]);
    assert_eq!(made.code, 0, "{made:?}");
    let send = |path: &str, fields: &str| {
        cluster.send_form(&cluster.ui(), &format!("{path}?name=a%26b"), fields).unwrap()
    };
    let page = || cluster.get(&cluster.ui(), "/schedules").unwrap();
    assert!(page().contains("none yet"));
    send("/schedules", "act=run");
    wait_for("its run", Duration::from_secs(60), || {
        Some(page()).filter(|page| !page.contains("finished")).map_or(Ok(()), Err)
    });
    send("/schedules", "act=stop");
    assert!(send("/schedules", "act=run").contains("the schedule is paused"));
    send("/schedules", "act=start");
    assert!(page().contains("-02-29"), "it follows its calendar again: {}", page());
    send("/schedules/remove", "");
    assert!(page().contains("Nothing is scheduled"));
    assert_eq!(ask(&cluster, &["list"]).as_array().unwrap().len(), 1);
}

#[test]
fn a_pool_of_its_own_lets_a_short_job_pass_a_long_one() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 2) else { return };
    let mut submit = pyspark::submit(&cluster, &[], &pyspark::file("checks/fair_pools.py"));
    assert_eq!(printed(submit.arg(cluster.dir())), "the short job came first\n");
}
