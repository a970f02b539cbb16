//! What has become of map outputs that could not be read, and whose fault that is.

use firesteel_engine::driver::jobs::{
    ABSENCE_MAX, Answers, Cut, HealthTracker, Trials, Verdict, are_exceptions, common_end, judge,
};
use firesteel_engine::driver::metering::lag::{Lags, SlowDisks, stuck_worker};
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

/// `ab` is a task on `a` that does not reach `b`. `ab?` is the end of a probe of that cut, and `ab?cb` one that has found `cb`. Each is answered with who is blamed, or with `-`.
fn blamed(cuts: &str, pause: Duration) -> String {
    let mut health = HealthTracker::default();
    let mut now = Instant::now();
    let note = |ends: &str| {
        now += pause;
        let cut = |ends: &str| Cut { reader: ends[..1].to_owned(), source: ends[1..].to_owned() };
        let blamed = match ends.split_once('?') {
            None => health.note(&cut(ends), now),
            Some((ends, "")) => health.note_probe(&cut(ends), &[], now),
            Some((ends, found)) => health.note_probe(&cut(ends), &[cut(found)], now),
        };
        blamed.unwrap_or("-".to_owned())
    };
    cuts.split(' ').map(note).collect()
}

#[test]
fn the_host_that_failures_have_in_common_is_blamed() {
    for (cuts, expected) in [
        ("ah bh", "-h"),
        ("ha hb", "-h"),
        ("ah ha hb", "--h"),
        ("ah ah?bh", "-h"),
        ("ha ha ha ha?hb", "---h"),
        ("ah ah? ah ah? ah ah?", "-----h"),
        ("ah bh ah?ac", "-h-"),
        ("ab cd", "--"),
        // What it explains is not held against the other ends.
        ("ah bh ac", "-h-"),
    ] {
        assert_eq!(blamed(cuts, Duration::from_secs(1)), expected, "{cuts}");
    }
    assert_eq!(blamed("ah bh ch", Duration::from_secs(3600)), "---");
}

/// After how many rounds of a second who lags, if executors on the workers `a`, `b`, … answer after so many milliseconds.
fn lagging(workers: &str, delays: impl Fn(u32) -> Vec<u64>) -> Option<(u32, String)> {
    let mut lags = Lags::of_answers();
    (1..200).find_map(|round| {
        let delays =
            Vec::from_iter(workers.split(' ').zip(delays(round).into_iter().map(Duration::from_millis)));
        Some((round, lags.note(&delays, Duration::from_secs(1))?))
    })
}

#[test]
fn a_host_lags_that_stays_far_behind_the_others() {
    assert_eq!(lagging("a b c", |_| vec![2, 600, 1]), Some((15, "b".to_owned())));
    assert_eq!(
        lagging("a b", |round| vec![if round % 5 == 0 { 1 } else { 2000 }, 3]),
        Some((23, "a".to_owned()))
    );

    assert_eq!(lagging("a b c", |_| vec![700, 900, 2000]), None, "all are slow");
    assert_eq!(lagging("a b", |_| vec![1, 100]), None, "it is only further away");
    assert_eq!(lagging("a a b", |_| vec![1, 2000, 1]), None, "it is not the host");
    assert_eq!(lagging("a b", |round| vec![1, if round % 20 < 8 { 2000 } else { 1 }]), None, "it pauses");
    assert_eq!(lagging("a", |_| vec![2000]), None);
    assert_eq!(lagging("a", |_| Vec::new()), None);
}

#[test]
fn a_host_is_blamed_for_failed_tasks_only_if_none_of_their_stage_has_passed_there() {
    let mut health = HealthTracker::default();
    let mut blamed = |failed: &str, passed: &str| {
        let mut trials = Trials::default();
        failed.chars().for_each(|worker| trials.failed_on(worker.into()));
        trials.passed_on.extend(passed.chars().map(String::from));
        health.note_stage(trials, Instant::now()).concat()
    };
    assert_eq!(blamed("aaab", "ab"), "", "the code fails now and then");
    assert_eq!(blamed("aa", "bc"), "a");
    assert_eq!(blamed("b", "c"), "");
    assert_eq!(blamed("b", "c"), "b");
}

#[test]
fn a_host_is_stuck_if_it_waits_for_a_file_system_and_most_others_do_not() {
    let stuck = |seconds: [u64; 4]| {
        stuck_worker(&Vec::from_iter(["a", "b", "c", "d"].into_iter().zip(seconds.map(Duration::from_secs))))
    };
    assert_eq!(stuck([0, 25, 0, 2]).as_deref(), Some("b"));
    assert_eq!(stuck([0, 19, 0, 0]), None);
    assert_eq!(stuck([18, 25, 16, 0]), None, "the file server is away");
    assert_eq!(stuck_worker(&[("a", Duration::from_secs(20))]).as_deref(), Some("a"));
}

#[test]
fn a_host_is_slow_if_its_calls_to_a_file_system_take_seconds_again_and_again() {
    let slow = |seconds: fn(u64) -> [u64; 3]| {
        let mut disks = SlowDisks::default();
        disks.note_task("a", 1, true);
        disks.note_task("b", 1, true);
        (1..200).find_map(|round| {
            [("a", 1), ("b", 1), ("c", 2)]
                .into_iter()
                .for_each(|(worker, stage)| disks.note_task(worker, stage, false));
            let waits =
                Vec::from_iter(["a", "b", "c"].into_iter().zip(seconds(round).map(Duration::from_secs)));
            Some((round, disks.note(&waits, Duration::from_secs(1))?))
        })
    };
    assert_eq!(slow(|round| [0, round % 2 * 2, 0]), Some((29, "b".to_owned())));
    assert_eq!(slow(|_| [0, 0, 2]), None, "nobody else has done its work");
    assert_eq!(slow(|_| [2, 4, 0]), None, "the file server is slow");
    assert_eq!(
        slow(|round| [0, 1, 2].map(|host| u64::from(round % 3 == host) * 2)),
        None,
        "all disks are busy"
    );
    assert_eq!(slow(|round| [0, round, 0]), None, "it is one call");
}

#[test]
fn a_survey_blames_the_end_that_its_cuts_share() {
    let blamed = |cuts: &[(&str, &str)]| {
        let cuts = Vec::from_iter(
            cuts.iter().map(|&(reader, source)| Cut { reader: reader.into(), source: source.into() }),
        );
        common_end(&cuts, Instant::now()).unwrap_or_default()
    };
    assert_eq!(blamed(&[("a", "b"), ("a", "c")]), "a");
    assert_eq!(blamed(&[("a", "b"), ("c", "b")]), "b");
    assert_eq!(blamed(&[("a", "b")]), "b");
    assert_eq!(blamed(&[]), "");
}

#[test]
fn hosts_that_cannot_write_are_only_at_fault_if_most_others_can() {
    let are_at_fault = |failing: &str, all: &str| are_exceptions(failing.split(' '), all.split(' '));
    assert!(are_at_fault("a a a", "a a a b c"));
    assert!(!are_at_fault("a b", "a b c d"));
    assert!(!are_at_fault("a", "a b b b"));
}

#[test]
fn a_host_is_slow_that_gets_an_eighth_of_the_others_cpu() {
    let slow = |millis: [u64; 3]| {
        let mut lags = Lags::of_cpu_probes();
        let probes = Vec::from_iter(["a", "b", "c"].into_iter().zip(millis.map(Duration::from_millis)));
        (0..60).find_map(|_| lags.note(&probes, Duration::from_secs(1)))
    };
    assert_eq!(slow([10, 90, 11]).as_deref(), Some("b"));
    assert_eq!(slow([10, 50, 11]), None);
    assert_eq!(slow([80, 300, 100]), None);
}
