use crate::small_cluster::{SmallCluster, spec};
use firesteel_master_core::Command;
use firesteel_master_node::cluster::Timing;
use firesteel_master_node::leader::{Clock, overdue};
use firesteel_master_node::queues::parse_file;
use firesteel_master_node::soft::Soft;
use std::time::Instant;

#[test]
fn a_file_of_queues_names_the_line_that_is_wrong() {
    assert_eq!(
        parse_file("\u{feff}# ours\r\n\r\netl weight=2 # twice\r\nroot.etl.night\r\n").unwrap().len(),
        2
    );
    for (text, words) in [
        ("a\nb weight", "KEY=VALUE"),
        ("a\nb weight=0", "from 1 to 1000"),
        ("a\na.x guaranteed-cores=1", "raise its guarantee"),
    ] {
        let (line, why) = parse_file(text).unwrap_err();
        assert!(line == 2 && why.contains(words), "{why}");
    }
}

#[test]
fn a_queue_ends_what_runs_longer_than_it_allows() {
    let mut cluster = SmallCluster::with_worker(1);
    cluster.all_features();
    for command in parse_file("default max-minutes=2").unwrap() {
        cluster.apply(command);
    }
    cluster.submit(spec(), 0);
    cluster.grant(60_000);
    let kills = |now_ms| {
        let clock = Clock { now: Instant::now(), leading_since: Instant::now(), now_ms };
        let commands = overdue(&cluster.state, &Soft::new(), Timing::default(), clock).0.into_iter();
        commands
            .filter_map(
                |command| if let Command::KillApplication { by, .. } = command { Some(by) } else { None },
            )
            .collect::<Vec<_>>()
    };
    assert!(kills(179_999).is_empty());
    assert_eq!(kills(180_000), ["the time limit of queue default, 2 min"]);
}
