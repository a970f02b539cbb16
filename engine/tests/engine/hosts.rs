//! What has become of map outputs that could not be read, and whose fault that is.

use firesteel_engine::driver::jobs::{ABSENCE_MAX, Answers, Cut, HealthTracker, Verdict, judge};
use std::time::{Duration, Instant};

#[test]
fn a_worker_is_given_up_when_nobody_there_answers_or_its_daemon_stays_away() {
    let briefly = Some(Duration::from_secs(1));
    for (answers, away_for, verdict) in [
        (Answers::Daemon, None, Verdict::Lost),
        (Answers::Nobody, None, Verdict::AllLost),
        // Its daemon has died and is started again.
        (Answers::Executor, None, Verdict::Open),
        (Answers::Executor, briefly, Verdict::Open),
        (Answers::Daemon, briefly, Verdict::There),
        // It is not, and its executors end, too.
        (Answers::Nobody, briefly, Verdict::AllLost),
        (Answers::Executor, Some(ABSENCE_MAX), Verdict::Closed),
    ] {
        assert_eq!(judge(answers, away_for), verdict, "{answers:?} {away_for:?}");
    }
}

/// `ab` is a task on `a` that does not reach `b`. Each is answered with who is blamed, or with `-`.
fn blamed(cuts: &str, pause: Duration) -> String {
    let mut health = HealthTracker::default();
    let mut now = Instant::now();
    let note = |ends: &str| {
        now += pause;
        let cut = Cut { reader: ends[..1].to_owned(), source: ends[1..].to_owned() };
        health.note(&cut, now).map_or("-".to_owned(), |blame| blame.worker)
    };
    cuts.split(' ').map(note).collect()
}

#[test]
fn the_host_that_failures_have_in_common_is_blamed() {
    for (cuts, expected) in [
        ("ah bh", "-h"),
        ("ha hb", "-h"),
        ("ah ha hb", "--h"),
        ("ah ah ah", "--h"),
        ("ab cd", "--"),
        // What it explains is not held against the other ends.
        ("ah bh ac", "-h-"),
    ] {
        assert_eq!(blamed(cuts, Duration::from_secs(1)), expected, "{cuts}");
    }
    assert_eq!(blamed("ah bh ch", Duration::from_secs(3600)), "---");
}
