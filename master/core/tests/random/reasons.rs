//! What the scheduler says of those that it passes over, held against the state, the clock and what happens once others have ended.

use firesteel_common::ApplicationId;
use firesteel_master_core::{
    Application, ClusterState, Command, Explanation, Obstacle, Outcome, Reason, apply, schedule, waiting,
};
use std::collections::BTreeSet;

/// `state`: one in which everything is granted that can be. `seen`: the names of the reasons and obstacles that came up.
pub fn check(seed: u64, state: &ClusterState, now_ms: u64, seen: &mut BTreeSet<String>) {
    let round = schedule(state, now_ms);
    assert_eq!(round.grants, [], "seed {seed}");
    let lacks = |app: &&Application| app.missing_executors() > 0 || app.needs_driver();
    let lacking: Vec<_> = state.active().map(|app| &**app).filter(lacks).map(|app| &app.id).collect();
    let named: Vec<_> = round.passed_over.iter().map(|(app, _)| &app.id).collect();
    assert_eq!(named, lacking, "seed {seed}: everybody who lacks something is told why, in order");

    let explanations = waiting(state, now_ms);
    assert_eq!(explanations.len(), named.len(), "seed {seed}");
    let mut first: Option<&ApplicationId> = None;
    for (app, reason) in &round.passed_over {
        let context = format!("seed {seed}: {} at {now_ms}: {reason:?}", app.id);
        let explanation = &explanations[&app.id];
        let name = |text: String| text.split([' ', '(']).next().unwrap_or_default().to_owned();
        seen.insert(name(format!("{reason:?}")));
        seen.extend(explanation.workers.values().map(|obstacle| name(format!("{obstacle:?}"))));
        check_workers(&context, state, app, *reason, explanation);
        assert!(explanation.text.ends_with('.'), "{context}: {}", explanation.text);
        assert_eq!(app.is_held(), *reason == Reason::Held, "{context}");
        let range = app.executor_range();
        let starts = app.needs_driver() || (app.executors.live() < range.min && app.missing_executors() > 0);
        match reason {
            Reason::Held => {}
            Reason::Behind(other) => assert_eq!(first, Some(*other), "{context}"),
            Reason::DriverPutOff { until_ms } | Reason::ExecutorPutOff { until_ms } => {
                assert!(*until_ms > now_ms, "{context}");
                assert!(round.look_again_ms.is_some_and(|at_ms| at_ms <= *until_ms), "{context}");
                let then = schedule(state, *until_ms);
                let again = then.passed_over.iter().find(|(other, _)| other.id == app.id);
                assert_ne!(again.map(|(_, reason)| reason), Some(reason), "{context}: the delay is over");
            }
            Reason::TooLarge | Reason::NoRoom if starts => {
                let helps = is_served_alone(state, app, now_ms);
                assert_eq!(helps, *reason == Reason::NoRoom, "{context}: the end of all others");
            }
            Reason::TooLarge => panic!("{context}: it runs"),
            Reason::Limited { .. }
            | Reason::Preempting
            | Reason::After(_)
            | Reason::NotBefore { .. }
            | Reason::KeptForExecutors => {
                panic!("{context}: nobody asked for that")
            }
            Reason::NoRoom => {}
        }
        assert_eq!(
            first.is_some(),
            matches!(reason, Reason::Behind(_)) || (first.is_some() && app.is_held()),
            "{context}"
        );
        if starts && matches!(reason, Reason::NoRoom | Reason::ExecutorPutOff { .. }) {
            first = Some(&app.id);
        }
    }
}

/// What is said of each worker is true of it.
fn check_workers(
    context: &str,
    state: &ClusterState,
    app: &Application,
    reason: Reason<'_>,
    explanation: &Explanation,
) {
    assert_eq!(explanation.workers.len(), state.alive_workers().count(), "{context}");
    let range = app.executor_range();
    let need = if range.min == 0 && app.needs_driver() { app.spec.driver } else { app.spec.executor };
    for (id, obstacle) in &explanation.workers {
        let worker = state.worker(id).expect("it is known");
        let has_room = worker.free().fits(need);
        let is_true = match obstacle {
            Obstacle::TooSmall { capacity } => *capacity == worker.capacity && !capacity.fits(need),
            Obstacle::LacksCores { free } => *free == worker.free().cores && *free < need.cores,
            Obstacle::LacksMemory { free_mib } => {
                *free_mib == worker.free().memory_mib && *free_mib < need.memory_mib
            }
            Obstacle::Draining => worker.draining,
            Obstacle::Excluded(_) => worker.exclusions.contains_key(&app.id),
            Obstacle::DiskFull => worker.is_disk_full,
            Obstacle::LacksPython => !worker.python.as_ref().is_some_and(|python| python.serves(&app.spec)),
            Obstacle::LacksIsolation => app.spec.required_axes().any(|axis| !worker.axes.contains(axis)),
            Obstacle::CannotLaunch { why } => !why.is_empty(),
            Obstacle::TooFewAtOnce => has_room && range.min > 1,
            Obstacle::NoRoomForDriver => has_room && app.needs_driver(),
            Obstacle::HeldFor(other) => has_room && reason == Reason::Behind(other),
            Obstacle::Limited => matches!(reason, Reason::Limited { .. }),
            Obstacle::LacksLabels
            | Obstacle::LacksResource(_)
            | Obstacle::KeptApart(_)
            | Obstacle::HasEnough => false,
            Obstacle::Held => app.is_held(),
            Obstacle::Fits => {
                has_room && matches!(reason, Reason::DriverPutOff { .. } | Reason::ExecutorPutOff { .. })
            }
        };
        assert!(is_true, "{context}: {id}: {obstacle:?}, needed {need}, {worker:?}");
    }
}

/// Whether the application gets something, or only waits for a delay, once everybody else has ended.
fn is_served_alone(state: &ClusterState, app: &Application, now_ms: u64) -> bool {
    let mut alone = state.clone();
    for other in state.active().filter(|other| other.id != app.id) {
        let kill =
            Command::KillApplication { application: other.id.clone(), by: String::new(), at_ms: now_ms };
        assert_eq!(apply(&mut alone, u64::MAX, kill), Outcome::Ok);
    }
    let round = schedule(&alone, now_ms);
    let waits = |reason: &Reason<'_>| matches!(reason, Reason::ExecutorPutOff { .. });
    !round.grants.is_empty() || round.passed_over.iter().all(|(_, reason)| waits(reason))
}
