//! Labels, custom resources, anti-affinity and gangs under random histories.

use crate::lab::{Lab, any, seeds, small, with};
use firesteel_common::placement::Equipment;
use firesteel_common::settings::{APART, EXECUTOR_RESOURCE, LABELS, PER_WORKER};
use firesteel_master_core::{Application, Obstacle, Reason, Worker, schedule, waiting};
use std::collections::BTreeSet;

fn equipment(zone: &str, gpus: u64) -> Equipment {
    let resources = [("gpu".to_owned(), (0..gpus).map(|n| n.to_string()).collect())].into();
    Equipment { labels: [("zone".to_owned(), zone.to_owned())].into(), resources }
}

/// What a worker runs of an application, and whether the rules would allow one more executor there.
fn check(lab: &Lab, app: &Application, worker: &Worker, context: &str) -> bool {
    let gpus = app.spec.amounts(&EXECUTOR_RESOURCE).map(|(_, amount)| amount).sum::<usize>();
    let own: Vec<_> = app
        .live_executors()
        .map(|(_, executor)| executor)
        .filter(|executor| executor.worker == worker.id)
        .collect();
    let most = app.spec.said(&PER_WORKER).parse().unwrap_or(usize::MAX);
    let others = worker
        .live
        .iter()
        .filter_map(|id| lab.state.application(id.application()))
        .filter(|other| other.id != app.id);
    let has_rival = others
        .into_iter()
        .any(|other| !app.spec.said(&APART).is_empty() && other.spec.said(&APART) == app.spec.said(&APART));
    let is_open = worker.equipment.satisfies(app.spec.said(&LABELS)) && !has_rival;
    assert!(own.len() <= most && (own.is_empty() || is_open), "{context}");
    assert!(own.iter().all(|executor| executor.addresses.values().flatten().count() == gpus), "{context}");
    let lent: Vec<_> = worker
        .live
        .iter()
        .filter_map(|id| lab.state.process(id))
        .flat_map(|process| process.addresses.values().flatten())
        .collect();
    assert_eq!(lent.len(), lent.iter().collect::<BTreeSet<_>>().len(), "{context}: a unit is lent twice");
    is_open
        && own.len() < most
        && worker.free().fits(app.spec.executor)
        && lent.len() + gpus <= worker.equipment.resources["gpu"].len()
}

#[test]
fn processes_go_only_where_they_may_and_wait_only_where_they_must() {
    let asked = [
        "placement.labels=zone=a",
        "placement.labels=zone!=a",
        "placement.maxPerWorker=1",
        "placement.apart=x",
        "executor.resource.gpu.amount=1",
        "scheduler.minExecutors=2",
    ];
    let mut seen = String::new();
    for (seed, mut random) in seeds(150) {
        let mut lab = Lab::new(0, if seed % 2 == 0 { &["a guaranteed-cores=6"] } else { &[] });
        (0..2 + random.below(4))
            .for_each(|_| lab.add_worker(equipment(random.pick(&["a", "b"]).unwrap(), random.below(3))));
        for _ in 0..30 {
            let settings =
                asked.iter().filter(|_| random.below(4) == 0).copied().collect::<Vec<_>>().join(" ");
            let queue = *random.pick(&["a", "default"]).unwrap();
            match random.below(5) {
                0 | 1 => lab.end_oldest(),
                _ => drop(lab.submit(with(any(&mut random, queue), &settings)).unwrap()),
            }
            lab.settle();
            let (round, why) = (schedule(&lab.state, lab.now_ms), waiting(&lab.state, lab.now_ms));
            for app in lab.state.active() {
                let context = format!("seed {seed}: {} {:?}", app.id, app.spec.conf);
                assert!(
                    app.executors.live() == 0 || app.executors.live() >= app.executor_range().min,
                    "{context}: a part of a gang"
                );
                let lacks_room = app.executors.live() > 0
                    && round
                        .passed_over
                        .iter()
                        .any(|(other, reason)| other.id == app.id && *reason == Reason::NoRoom);
                for worker in lab.state.workers() {
                    let fits = check(&lab, app, worker, &context);
                    assert!(
                        !(fits && lacks_room)
                            || matches!(why[&app.id].workers[&worker.id], Obstacle::HeldFor(_)),
                        "{context}: {} has room",
                        worker.id
                    );
                }
                if app.missing_executors() > 0 {
                    assert_eq!(why[&app.id].workers.len(), lab.state.workers().count(), "{context}");
                    seen += &why[&app.id].text;
                }
            }
        }
    }
    for words in [
        "lacks the labels",
        "lacks gpu",
        "stays apart from",
        "as one may have",
        "2 executors at the same time",
    ] {
        assert!(seen.contains(words), "{words}");
    }
}

#[test]
fn one_that_waits_for_a_gpu_holds_only_the_workers_that_have_one() {
    let mut lab = Lab::new(1, &[]);
    lab.add_worker(equipment("a", 1));
    let gpu = || with(small("", 1), "executor.resource.gpu.amount=1");
    let [first, second, plain] = [gpu(), gpu(), small("", 8)].map(|spec| lab.run(spec));
    assert_eq!([&first, &second, &plain].map(|id| lab.cores_of(id)), [1, 0, 4]);
    lab.finish(&first, true);
    assert_eq!([&second, &plain].map(|id| lab.cores_of(id)), [1, 7]);
}
