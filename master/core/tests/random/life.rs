//! Applications that wait for a time or for each other, standing ones, retention, and a bill that outlasts them all.

use crate::lab::{Lab, seeds, small, with};
use firesteel_common::{ApplicationSpec, ApplicationState, DeployMode, Secret};
use firesteel_master_core::{
    ALL_DAYS, Command, HistoryBounds, Rejection, Standing, Traffic, UsageBy, history_excess, schedule, usage,
    waiting,
};

fn detached(settings: &str) -> ApplicationSpec {
    with(
        ApplicationSpec {
            deploy_mode: DeployMode::Cluster,
            driver: firesteel_common::Resources::new(0, 256),
            ..small("", 1)
        },
        settings,
    )
}

#[test]
fn a_chain_goes_on_with_success_and_ends_as_a_whole() {
    let mut lab = Lab::new(2, &[]);
    let first = lab.run(detached("start.at=5000"));
    let second = lab.run(detached(&format!("start.after={first}")));
    let third = lab.run(detached(&format!("start.after={second}")));
    let fourth = lab.run(detached(&format!("start.after={third},{first}")));
    let free = lab.run(detached(""));
    assert_eq!([&first, &second, &free].map(|id| lab.cores_of(id)), [0, 0, 1]);
    assert_eq!(waiting(&lab.state, 0)[&second].text, format!("Starts when {first} has finished."));
    lab.now_ms = schedule(&lab.state, 0).look_again_ms.unwrap();
    lab.settle();
    assert_eq!((lab.now_ms, lab.cores_of(&first)), (5000, 1));
    lab.finish(&first, true);
    assert_eq!([&second, &third].map(|id| lab.cores_of(id)), [1, 0]);
    lab.finish(&second, false);
    assert_eq!(
        [&third, &fourth].map(|id| lab.state.application(id).unwrap().state),
        [ApplicationState::Killed; 2]
    );
    assert!(
        lab.submit(detached(&format!("start.after={second}"))).unwrap_err().contains("has not finished well")
    );
    assert!(lab.submit(detached("start.after=nobody")).unwrap_err().contains("there is no application"));
}

#[test]
fn each_time_of_a_standing_application_gives_one_run_and_runs_never_overlap() {
    let mut lab = Lab::new(1, &[]);
    let standing = Standing {
        spec: detached("").into(),
        cron: "@hourly".into(),
        time_zone: "UTC".into(),
        timeout_ms: None,
        due_ms: Some(1),
        run: None,
        missed: String::new(),
    };
    lab.apply(Command::PutStanding { standing: standing.into() }).unwrap();
    let advance = |due_ms| Command::AdvanceStanding {
        name: "q".into(),
        due_ms,
        next_ms: Some(due_ms + 1),
        token: Some(Secret::new("t")),
        at_ms: due_ms,
    };
    lab.apply(advance(1)).unwrap();
    assert_eq!(lab.apply(advance(1)), Err(Rejection::Outdated), "the next leader says it again");
    lab.apply(advance(2)).unwrap();
    let Standing { run, missed, .. } = Standing::clone(lab.state.find_standing("q").unwrap());
    let run = run.unwrap();
    assert_eq!((lab.state.active().count(), missed), (1, format!("{run} had not ended")));
    lab.finish(&run, true);
    lab.apply(advance(3)).unwrap();
    assert_eq!(lab.state.submitted_and_ended(), (2, 1));
    lab.apply(Command::SetStandingDue { name: "q".into(), due_ms: None }).unwrap();
    assert_eq!(lab.apply(advance(4)), Err(Rejection::Outdated));
}

#[test]
fn the_bill_is_what_was_held_whatever_is_forgotten_or_told_twice() {
    for (seed, mut random) in seeds(20) {
        let mut lab = Lab::new(2, &["a keep-applications=1", "b keep-days=1"]);
        let (mut core_ms, mut bytes) = (0, 0);
        for _ in 0..60 {
            match random.below(2) {
                0 => lab.end_oldest(),
                _ => {
                    let application = lab
                        .submit(small(random.pick(&["a", "b"]).unwrap(), 1 + random.below(4) as u32))
                        .unwrap();
                    for shuffle_bytes in [5, 9, 9, 7] {
                        let traffic = Traffic { shuffle_bytes, storage_bytes: 0 };
                        let _ = lab.apply(Command::MeterApplication {
                            application: application.clone(),
                            driver_starts: 0,
                            traffic,
                            at_ms: lab.now_ms,
                        });
                    }
                    bytes += 9;
                }
            }
            lab.settle();
            let passed = random.below(40_000_000);
            core_ms += passed * u64::from(lab.cores(["a", "b"]).iter().sum::<u32>());
            lab.now_ms += passed;
            let applications = history_excess(&lab.state, HistoryBounds::default(), lab.now_ms);
            lab.apply(Command::ForgetApplications { applications, at_ms: 0 }).unwrap();
            assert!(lab.state.finished().filter(|app| app.queue() == "a").count() <= 1);
        }
        assert!(lab.state.forgotten_applications() > 10, "seed {seed}");
        let sum = |by, days| {
            usage(&lab.state, by, &days, lab.now_ms)
                .iter()
                .fold((0, 0), |sum, row| (sum.0 + row.spent.core_ms, sum.1 + row.spent.traffic.shuffle_bytes))
        };
        for by in [UsageBy::User, UsageBy::Queue, UsageBy::Day] {
            assert_eq!(sum(by, ALL_DAYS), (core_ms, bytes), "seed {seed}: {by:?}");
            assert_eq!(sum(by, 0..=4).0 + sum(by, 5..=99).0, core_ms, "seed {seed}: {by:?}");
        }
    }
}
