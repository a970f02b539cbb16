use crate::small_cluster::SmallCluster;
use firesteel_master::level::*;
use firesteel_master_core::{BASE_LEVEL, Command, FEATURE_LEVEL, QUEUES_LEVEL, Rejection};
use tonic::Code;

fn member(id: u64, feature_level: u32) -> Command {
    Command::PutMember {
        id,
        raft_address: format!("h{id}:1"),
        client_address: format!("h{id}:2"),
        ui_url: String::new(),
        version: String::new(),
        feature_level,
        non_voter: false,
        at_ms: 1,
    }
}

/// What master 1 answers to somebody who has missed the level `needed`.
fn answer(cluster: &SmallCluster, needed: u32) -> Code {
    let why = Rejection::LevelTooLow { what: "they".into(), needed, current: 1 };
    refusal(&cluster.state, 1, &why).code()
}

#[test]
fn whoever_came_before_the_level_may_come_again_also_when_it_has_risen_since() {
    let mut cluster = SmallCluster::default();
    assert_eq!(answer(&cluster, BASE_LEVEL), Code::Unavailable);
    cluster.apply(member(1, FEATURE_LEVEL));
    assert_eq!(answer(&cluster, BASE_LEVEL), Code::Unavailable);
    cluster.apply(Command::SetFeatureLevel { level: FEATURE_LEVEL });
    assert_eq!(answer(&cluster, BASE_LEVEL), Code::Unavailable);
}

#[test]
fn another_master_of_an_older_build_is_a_reason_to_refuse_and_the_own_old_record_is_none() {
    let mut cluster = SmallCluster::default();
    cluster.apply(member(1, BASE_LEVEL));
    cluster.apply(Command::SetFeatureLevel { level: BASE_LEVEL });
    assert_eq!(answer(&cluster, QUEUES_LEVEL), Code::Unavailable);
    cluster.apply(member(2, BASE_LEVEL));
    assert_eq!(known_to_all(&cluster.state, 1), BASE_LEVEL);
    assert_eq!(answer(&cluster, QUEUES_LEVEL), Code::FailedPrecondition);
}

#[test]
fn a_master_older_than_release_0_4_is_named_until_it_is_upgraded() {
    let mut cluster = SmallCluster::default();
    cluster.apply(member(1, FEATURE_LEVEL));
    cluster.apply(member(2, 12));
    cluster.apply(Command::SetFeatureLevel { level: 12 });
    assert!(why_not_working(&cluster.state, 1).unwrap().contains("h2:2 last ran release 0.3"));

    cluster.apply(member(2, 16));
    assert!(why_not_working(&cluster.state, 1).unwrap().contains("try again"));

    cluster.apply(Command::SetFeatureLevel { level: 16 });
    assert_eq!(why_not_working(&cluster.state, 1), None);
}
