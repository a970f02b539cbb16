//! A disk fills up: work goes on elsewhere, and the operator is told.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::disk::SmallDisk;
use firesteel_tests::procs::wait_for;
use firesteel_tests::status::{items, named_application};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

#[test]
fn full_disks_are_named_and_avoided() {
    let (Some(masters), Some(workers)) = (SmallDisk::mount(200), SmallDisk::mount(64)) else {
        return firesteel_tests::not_tested("a full disk: cannot mount a tmpfs here");
    };
    let mut cluster =
        Cluster::start_replicated_with(1, 1, 2, &[&format!("--data-dir={}", masters.path().display())]);
    cluster.master_args.clear();
    cluster.add_master();
    cluster.wait_for_voters(2);
    cluster.worker_args = vec![format!("--work-dir={}", workers.path().display()), "--cores=8".to_owned()];
    cluster.add_worker();
    let full_disks = |count: usize| {
        wait_for("doctor to name the disks", LIMIT, || {
            let said = cluster.run(["doctor"]).stdout;
            if said.matches("it is full").count() == count { Ok(said) } else { Err(said) }
        })
    };

    masters.fill(9 << 20);
    workers.fill(0);
    wait_for("another leader", LIMIT, || if cluster.leader() == 1 { Ok(()) } else { Err(String::new()) });
    let said = full_disks(2);
    let page = |path| cluster.get(&cluster.masters[1].ready_text("ui"), path).unwrap();
    for disk in [&masters, &workers] {
        let path = disk.path().to_str().unwrap();
        assert!(said.contains(path) && page("/").contains(path), "{said}");
    }
    assert!(cluster.get(&cluster.ui(), "/readyz").unwrap().contains("is full"));
    let full = cluster.workers[1].ready_text("worker_id");
    assert!(page("/metrics").contains(&format!("firesteel_disk_free_bytes{{daemon=\"{full}\"}}")));

    assert_eq!(cluster.csv("client", &cluster.script("one.sql", "SELECT 1 AS one"), &[]), "one\n1\n");
    let status = named_application(&cluster, "one.sql");
    assert!(items(&status, "executors").all(|executor| executor["worker_id"] != *full), "{status}");

    masters.free();
    workers.free();
    full_disks(0);
}
