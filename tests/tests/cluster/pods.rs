//! What a cluster in Kubernetes needs of its programs.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::netns::Lab;
use firesteel_tests::status::named_application;

#[test]
fn a_follower_is_enough_where_the_leader_cannot_be_reached() {
    let mut cluster = match Lab::new(2) {
        Ok(lab) => Cluster::start_in_lab(lab, 0, 1),
        Err(why) => return firesteel_tests::not_tested(&format!("an unreachable leader: {why}")),
    };
    let leader = cluster.leader();
    cluster.url = cluster.masters[1 - leader].ready_text("master");
    let mut ip = cluster.lab().command_in_hub("ip".as_ref());
    assert!(
        ip.args(["route", "add", "blackhole", &cluster.lab().address(leader)]).status().unwrap().success()
    );

    let run = cluster.run(["--deploy-mode=cluster", "--name=outside", "--timeout=1s", "-e", "SELECT 1"]);
    assert_eq!(run.code, 124, "{run:?}");
    assert_eq!(named_application(&cluster, "outside")["state"], "KILLED");
}

#[test]
fn a_master_announces_another_name_than_it_listens_on() {
    let cluster = Cluster::start_replicated_with(1, 0, 1, &["--advertise-host=localhost"]);
    assert!(
        cluster.ui().contains("//localhost:")
            && cluster.masters[0].ready_text("raft").starts_with("localhost:")
    );
}
