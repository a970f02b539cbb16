use firesteel_master::formation::*;
use firesteel_master::peers::addresses::Addresses;
use firesteel_proto::v1;

fn answer(raft_id: u64, cluster_id: &str, founders: &[u64]) -> v1::DiscoverResponse {
    v1::DiscoverResponse {
        disk: None,
        raft_id,
        addresses: Some(v1::MemberAddresses { raft: format!("h{raft_id}:1"), ..Default::default() }),
        cluster_id: cluster_id.to_owned(),
        expect: 3,
        founders: founders.to_vec(),
    }
}

fn round(me: u64, answers: Vec<Option<v1::DiscoverResponse>>) -> Round {
    let named = answers
        .into_iter()
        .enumerate()
        .map(|(n, a)| (format!("a{n}:1"), a.ok_or_else(|| Absence::Silent("connection refused".to_owned()))));
    Round { answers: named.collect(), me }
}

fn plan() -> Plan {
    Plan { join: vec!["a0:1".into(), "a1:1".into()], expect: 3, non_voter: false }
}

#[test]
fn founders_agree_once_all_of_them_are_seen() {
    let own = Addresses::default();
    let early = round(1, vec![Some(answer(2, "", &[])), None]);
    assert!(found(&plan(), 1, &own, &early).is_none());
    assert_eq!(early.missing(&plan()), "2 of 3 masters are here; waiting for a1:1 (connection refused)");
    let first =
        found(&plan(), 1, &own, &round(1, vec![Some(answer(2, "", &[])), Some(answer(3, "", &[]))])).unwrap();
    let second =
        found(&plan(), 3, &own, &round(3, vec![Some(answer(2, "", &[])), Some(answer(1, "", &[]))])).unwrap();
    assert_eq!((first.cluster_id.clone(), first.founders.clone()), (second.cluster_id, second.founders));
    assert_eq!(first.founders, [1, 2, 3]);

    // One has gone ahead and is now a member: the last founder still finds itself named.
    let late = round(2, vec![Some(answer(1, &first.cluster_id, &[1, 2, 3])), None]);
    assert_eq!(found(&plan(), 2, &own, &late).unwrap().cluster_id, first.cluster_id);
}

#[test]
fn a_wiped_founder_does_not_found_again() {
    // It has a new id, and the others a cluster that does not name it: it must join.
    let wiped = round(9, vec![Some(answer(1, "c", &[1, 2, 3])), Some(answer(2, "c", &[1, 2, 3]))]);
    assert!(found(&plan(), 9, &Addresses::default(), &wiped).is_none());
    assert_eq!(wiped.in_cluster(), ["a0:1", "a1:1"]);
    // Also when one of the others has been wiped, too: two new ones and one old one are no founders.
    let mixed = round(9, vec![Some(answer(1, "c", &[1, 2, 3])), Some(answer(8, "", &[]))]);
    assert!(found(&plan(), 9, &Addresses::default(), &mixed).is_none());
}

#[test]
fn a_pending_id_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    let id = pending_id(dir.path()).unwrap();
    assert_eq!(pending_id(dir.path()).unwrap(), id);
    let other = tempfile::tempdir().unwrap();
    assert_ne!(pending_id(other.path()).unwrap(), id);
    forget_pending(dir.path()).unwrap();
    forget_pending(dir.path()).unwrap();
    assert_ne!(pending_id(dir.path()).unwrap(), id, "whoever has voted under it is gone");
}
