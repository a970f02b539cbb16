//! All masters are lost, and come back from a backup.

use firesteel_tests::cluster::{Cluster, Run, binary};
use firesteel_tests::procs::wait_for;
use firesteel_tests::status::{ask, named_application};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const PASSWORD: &str = "hunter2-of-the-shop";

fn has_password(path: &Path) -> bool {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| has_password(&entry.path())),
        Err(_) => String::from_utf8_lossy(&std::fs::read(path).unwrap()).contains(PASSWORD),
    }
}

#[test]
fn three_masters_come_back_with_their_queues_schedules_and_syncs() {
    let mut cluster = Cluster::start_secured(3, 1, 2);
    let backup = cluster.dir().join("backup");
    let sync = format!(
        "conf spark.sql.warehouse.dir={}/warehouse;
         CREATE SOURCE shop TYPE postgresql SERVERS 'db' DATABASE 'd' TABLE 't' OPTIONS (user 'u', password '{PASSWORD}');
         CREATE SYNC orders FROM shop INTO orders", cluster.dir().display());
    for command in [
        &["queues", "set", "default", "weight=3"][..],
        &["-e", &sync],
        &["--deploy-mode=cluster", "--name=ended", "-e", "SELECT 6000 * 7000"],
        &["--deploy-mode=cluster", "--name=yearly", "--every=@yearly", "-e", "SELECT 1"],
        &["--deploy-mode=cluster", "--name=later", "--detach", "--at=+1h", "-e", "SELECT 2"],
        &["--deploy-mode=cluster", "--name=waits", "--detach", "--driver-cores=99", "-e", "SELECT 3"],
        &["masters", "snapshot"],
        &["masters", "backup", backup.to_str().unwrap()],
    ] {
        let run = cluster.run(command);
        assert_eq!(run.code, 0, "{run:?}");
    }
    assert_eq!(cluster.run_as("operate", &["masters", "backup", backup.to_str().unwrap()]).code, 3);
    let kept = |cluster: &Cluster| ["standing", "source", "sync"].map(|list| ask(cluster, &[list]));
    let before = kept(&cluster);

    for index in 0..3 {
        cluster.masters[index].kill();
        assert!(!has_password(&cluster.master_dir(index)) && !has_password(&backup));
        std::fs::remove_dir_all(cluster.master_dir(index)).unwrap();
    }
    let restore = |file: &Path, has_key: bool| {
        let mut command = Command::new(binary("firesteel-master"));
        command.args(["restore", "--resume"]).arg(file).arg("--data-dir").arg(cluster.master_dir(0));
        if has_key {
            cluster.equip(&mut command, "master");
        }
        Run::of(command.output().unwrap()).stderr
    };
    let cut = backup.with_extension("cut");
    std::fs::write(&cut, std::fs::read(&backup).unwrap().split_last().unwrap().1).unwrap();
    assert!(restore(&backup, false).contains("it is encrypted"));
    assert!(restore(&cut, true).contains("cut short"));
    assert_eq!(restore(&backup, true), "");
    assert!(restore(&backup, true).contains("holds a master's state"));

    let said = |directory: &str, flags: &[&str]| {
        let mut command = Command::new(binary("firesteel-master"));
        command.arg("restore").arg(&backup).arg("--data-dir").arg(cluster.dir().join(directory)).args(flags);
        cluster.equip(&mut command, "master");
        Run::of(command.output().unwrap()).stdout
    };
    for (said, heading) in
        [(said("running", &["--resume"]), "will run"), (said("paused", &[]), "are stopped")]
    {
        assert!(
            [heading, r#""yearly" of"#, r#""later" of"#, "repeat each ALTER SYNC", "idempotency keys"]
                .iter()
                .all(|part| said.contains(part)),
            "{said}"
        );
    }

    let first = cluster.masters[0].ready_text("raft");
    cluster.start_master_again(0, &[]);
    cluster.start_master_again(1, &["--join", &first]);
    cluster.start_master_again(2, &["--join", &first]);
    cluster.wait_for_voters(3);

    assert_eq!(kept(&cluster), before);
    assert!(ask(&cluster, &["queues"]).to_string().contains(r#""weight":"3""#));
    assert_eq!(named_application(&cluster, "later")["state"], "WAITING");
    assert_eq!(named_application(&cluster, "waits")["state"], "KILLED");
    let ended = named_application(&cluster, "ended");
    wait_for("the old result", Duration::from_secs(60), || {
        let run = cluster.run(["result", ended["id"].as_str().unwrap()]);
        if run.stdout.contains("42000000") { Ok(()) } else { Err(run.stderr) }
    });
    assert_eq!(cluster.csv("cluster", &cluster.script("one.sql", "SELECT 1 AS one"), &[]), "one\n1\n");
}
