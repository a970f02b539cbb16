//! Queues under random histories: limits hold, shares follow weights, guarantees come back, nobody starves.

use crate::lab::{Lab, any, seeds, small, with};
use firesteel_common::{ApplicationSpec, Resources};
use firesteel_master_core::{ClusterState, Command, Ledger, NOTICE_MS, schedule, waiting};

#[test]
fn limits_hold_preemption_ends_and_everybody_is_told_why() {
    const LEAVES: [&str; 5] = ["a.x", "a.y", "b", "c.z", "default"];
    let (mut preempted, mut reasons) = (0, String::new());
    for (seed, mut random) in seeds(150) {
        let mut lab = Lab::new(2 + random.below(5), &LEAVES);
        for queue in ["a", "c"].iter().chain(&LEAVES) {
            let n = 1 + random.below(8);
            let settings = format!(
                "guaranteed-cores={n} guaranteed-memory={n}g max-cores={} user-max-cores=6 max-running=2 weight={n} priority=1 order=fair placement=pack",
                n + 4
            );
            for setting in settings.split(' ').filter(|_| random.below(5) < 2) {
                // A child's guarantee may be above its parent's.
                let _ = lab.set(&format!("{queue} {setting}"));
            }
        }
        for _ in 0..40 {
            let (queue, user) =
                (random.pick(&LEAVES).unwrap(), random.pick(&["ana", "bo"]).unwrap().to_string());
            match random.below(5) {
                0 | 1 => lab.end_oldest(),
                _ => drop(lab.submit(ApplicationSpec { user, ..any(&mut random, queue) }).unwrap()),
            }
            // A leader may be lost in the middle of its round; the next knows the state and the time alone.
            let round = schedule(&lab.state, lab.now_ms).grants;
            let stored: ClusterState =
                serde_json::from_str(&serde_json::to_string(&lab.state).unwrap()).unwrap();
            assert_eq!((&stored, &schedule(&stored, lab.now_ms).grants), (&lab.state, &round));
            let notices =
                round.into_iter().take_while(|command| matches!(command, Command::GiveNotice { .. }));
            notices.take(random.below(3) as usize).for_each(|command| drop(lab.apply(command).unwrap()));
            lab.settle();
            for queue in lab.state.queue_names() {
                let rules = lab.state.queue(queue);
                assert!(rules.max.allows(lab.used(queue, None)), "seed {seed}: {queue}");
                assert!(
                    ["ana", "bo"].iter().all(|user| rules.user_max.allows(lab.used(queue, Some(user)))),
                    "seed {seed}: {queue}"
                );
                assert!(
                    rules.max_running.is_none_or(|max| Ledger::of(&lab.state).account(queue).running <= max),
                    "seed {seed}: {queue}"
                );
            }
            let why = waiting(&lab.state, lab.now_ms);
            for app in lab.state.active().filter(|app| app.missing_executors() > 0) {
                assert_eq!(why[&app.id].workers.len(), lab.state.alive_workers().count(), "seed {seed}");
                reasons += &why[&app.id].text;
            }
        }
        for _ in 0..40 {
            lab.end_oldest();
            lab.settle();
        }
        assert_eq!(lab.state.active().count(), 0, "seed {seed}: everybody has had a turn");
        preempted += lab.preempted;
    }
    assert!(preempted > 100, "{preempted}");
    for words in ["may run 2 at a time", "allows a user 6 cores", "Queue a may have", "comes first"] {
        assert!(reasons.contains(words), "{words}");
    }
}

#[test]
fn shares_follow_the_weights_to_one_executor_once_all_that_ran_has_ended() {
    for (seed, mut random) in seeds(30) {
        let (workers, weights) = (1 + random.below(8), [(); 4].map(|()| 1 + random.below(9) as u32));
        let mut lab = Lab::new(workers, &[]);
        for (queue, weight) in ["a", "b", "b.x", "b.y"].iter().zip(weights) {
            lab.set(&format!("{queue} weight={weight}")).unwrap();
        }
        for queue in ["a", "b.x", "b.y"] {
            (0..8 * workers).for_each(|_| drop(lab.run(small(queue, 1))));
        }
        for _ in 0..4 * workers {
            lab.end_oldest();
            lab.settle();
        }
        let cores = lab.cores(["a", "b", "b.x", "b.y"]);
        assert_eq!(u64::from(cores[0] + cores[1]), 4 * workers);
        for (one, other) in [(0, 1), (1, 0), (2, 3), (3, 2)] {
            assert!(
                cores[one].saturating_sub(1) * weights[other] <= cores[other] * weights[one],
                "seed {seed}: {cores:?} for {weights:?}"
            );
        }
    }
}

#[test]
fn a_guarantee_is_restored_with_one_notice_and_nothing_more_is_taken() {
    for (seed, mut random) in seeds(50) {
        let guaranteed = 1 + random.below(12) as u32;
        let mut lab =
            Lab::new(4, &[&format!("a guaranteed-cores={guaranteed}"), "a.x", "b guaranteed-cores=2"]);
        lab.run(small("b", 1 + random.below(14) as u32));
        lab.run(small("default", 99));
        lab.run(small("default", 99));
        lab.run(small("a.x", 99));
        assert_eq!((lab.cores(["a"]), lab.preempted), ([guaranteed], guaranteed as usize), "seed {seed}");
        assert!(lab.now_ms <= NOTICE_MS, "seed {seed}: {} ms", lab.now_ms);
    }
}

#[test]
fn preemption_leaves_each_application_an_executor_and_works_below_a_maximum() {
    let mut lab = Lab::new(1, &["a guaranteed-cores=4"]);
    lab.run(small("", 4));
    lab.run(ApplicationSpec { executor: Resources::new(4, 256), ..small("a", 1) });
    assert_eq!((lab.cores(["a", "default"]), lab.preempted), ([0, 4], 0));

    let mut lab = Lab::new(4, &["a guaranteed-cores=4 max-cores=4", "a.x guaranteed-cores=3", "a.y"]);
    for queue in ["a.y", "default", "a.x"] {
        lab.run(small(queue, 8));
    }
    assert_eq!(lab.cores(["a.x", "a.y", "default"]), [3, 1, 8]);
}

#[test]
fn a_stream_of_small_applications_does_not_starve_a_large_one() {
    for (workers, queue, stream) in [
        (1, "a", "default"),
        (1, "a order=fair", "a"),
        (4, "a max-cores=4", "a"),
        (4, "a user-max-cores=4", "a"),
    ] {
        let mut lab = Lab::new(workers, &[queue]);
        (0..4).for_each(|_| drop(lab.run(small(stream, 1))));
        let large = lab.run(ApplicationSpec { executor: Resources::new(4, 256), ..small("a", 1) });
        for _ in 0..4 {
            lab.end_oldest();
            lab.run(small(stream, 1));
        }
        assert_eq!(lab.cores_of(&large), 4, "{queue}");
    }
}

#[test]
fn order_priority_and_placement_do_what_they_say() {
    for (queue, first, cores) in
        [("a", "a", [8, 0]), ("a order=FAIR", "a", [4, 4]), ("a", "", [4, 4]), ("a priority=1", "", [0, 8])]
    {
        let mut lab = Lab::new(2, &[queue]);
        let ids = [first, "a"].map(|queue| lab.submit(small(queue, 8)).unwrap());
        lab.settle();
        assert_eq!(ids.map(|id| lab.cores_of(&id)), cores, "{queue}");
    }
    for (queue, busy) in [("a", 4), ("a placement=pack", 1)] {
        let mut lab = Lab::new(4, &[queue]);
        lab.run(small("a", 4));
        assert_eq!(lab.state.workers().filter(|worker| !worker.live.is_empty()).count(), busy);
    }
}

#[test]
fn one_that_a_lowered_maximum_shuts_out_holds_nobody() {
    let mut lab = Lab::new(1, &["a"]);
    let large = lab.submit(ApplicationSpec { executor: Resources::new(4, 256), ..small("a", 1) }).unwrap();
    lab.set("a max-cores=2").unwrap();
    lab.run(small("a", 1));
    assert_eq!(
        waiting(&lab.state, 0)[&large].text,
        "Waiting, 1st in queue a. Needs 4 cores/256 MiB per executor. Queue a may have 2 cores, and has 1 core/256 MiB; \
         submit queues set a changes its limits."
    );
}

#[test]
fn submissions_find_their_queues_and_mistakes_are_refused() {
    assert!(Lab::new(0, &[]).submit(small("any", 1)).is_ok());
    let mut lab = Lab::new(
        0,
        &[
            "etl max-waiting=3",
            "etl.night users=ana",
            "vip users=bo",
            "vip.x",
            "tiny max-memory=128m",
            "tiny.x",
        ],
    );
    for asked in ["", "night", "root.etl.night"] {
        let id = lab.run(small(asked, 1));
        assert_eq!(lab.state.application(&id).unwrap().queue(), "etl.night");
    }
    for (asked, words) in [
        ("night", "etl is full"),
        ("etl", "they are etl.night"),
        ("etl.nihgt", "did you mean etl.night?"),
        ("x", "tiny.x or vip.x"),
        ("vip.x", "ana may not use queue vip"),
        ("tiny.x", "tiny allows 128 MiB"),
    ] {
        let why = lab.submit(small(asked, 1)).unwrap_err();
        assert!(why.contains(words), "{why}");
    }
    for (line, words) in [
        ("a weight=0", "from 1 to 1000"),
        ("a wieght=2", "did you mean weight?"),
        ("a..b", "cannot be called so"),
        ("default.x", "cannot be called so"),
        ("etl.night.x", "etl.night has applications"),
        ("new.x guaranteed-cores=1", "raise its guarantee first"),
        ("tiny guaranteed-memory=1g", "at most 128 MiB"),
    ] {
        let why = lab.set(line).unwrap_err();
        assert!(why.contains(words), "{why}");
    }
    let stale = Command::PutQueue { name: "etl".into(), spec: Box::default(), replaces: Box::default() };
    assert!(lab.apply(stale).is_err());
    let removed = ["etl.night", "vip", "vip.x", "vip", "vip"]
        .map(|name| lab.apply(Command::RemoveQueue { name: name.into() }).is_ok());
    assert_eq!(removed, [false, false, true, true, false]);
    lab.set("tiny max-memory= weight=").unwrap();
    assert_eq!(lab.state.queue("tiny").settings().count(), 0);
}

#[test]
fn elastic_executors_go_first_and_never_below_their_minimum() {
    let mut lab = Lab::new(3, &["a guaranteed-cores=2"]);
    let fixed = lab.run(small("", 8));
    let elastic =
        lab.run(with(small("", 4), "dynamicAllocation.enabled=true dynamicAllocation.minExecutors=2"));
    lab.run(small("a", 2));
    assert_eq!([&fixed, &elastic].map(|id| lab.cores_of(id)), [8, 2]);
    lab.set("a guaranteed-cores=4").unwrap();
    lab.run(small("a", 2));
    assert_eq!([&fixed, &elastic].map(|id| lab.cores_of(id)), [6, 2]);
}

#[test]
fn demand_is_what_the_queues_would_allow() {
    let mut lab = Lab::new(1, &["a max-cores=6"]);
    lab.run(small("a", 100));
    lab.run(with(small("", 3), "executor.resource.gpu.amount=1"));
    let demand = schedule(&lab.state, 0).demand();
    assert_eq!(
        demand.iter().map(|(shape, count)| (shape.resources.len(), *count)).collect::<Vec<_>>(),
        [(0, 2), (1, 3)]
    );
}
