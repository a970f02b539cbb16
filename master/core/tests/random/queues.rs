//! Queues under random histories: limits hold, shares follow weights, guarantees come back, nobody starves.

use crate::commands::{Random, spec};
use firesteel_common::queues::lineage;
use firesteel_common::{
    ApplicationId, ApplicationKind, ApplicationSpec, DeployMode, ExecutorCount, Resources, Secret,
};
use firesteel_master_core::{
    ClusterState, Command, Ledger, Outcome, Rejection, apply, invariants, schedule, waiting,
};
use std::collections::BTreeSet;

#[derive(Default)]
struct Lab {
    state: ClusterState,
    index: u64,
    preempted: usize,
}

/// An application of one-core executors whose driver is elsewhere.
fn small(queue: &str, executors: u32) -> ApplicationSpec {
    ApplicationSpec {
        deploy_mode: DeployMode::Client,
        executor: Resources::new(1, 256),
        executors: ExecutorCount::Exactly(executors),
        ..any(&mut Random(1), queue)
    }
}

fn any(random: &mut Random, queue: &str) -> ApplicationSpec {
    let executors = ExecutorCount::Exactly(1 + random.below(8) as u32);
    ApplicationSpec {
        kind: ApplicationKind::Sql,
        conf: Default::default(),
        supervise: false,
        executors,
        queue: queue.into(),
        ..spec(random)
    }
}

fn seeds(count: u64) -> impl Iterator<Item = (u64, Random)> {
    (1..=count).map(|seed| (seed, Random(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15))))
}

impl Lab {
    /// Workers have four cores. Queues are written as for `submit queues set`.
    fn new(workers: u64, queues: &[&str]) -> Self {
        let mut lab = Self::default();
        for n in 0..workers {
            let id = format!("worker-{n}");
            lab.apply(Command::RegisterWorker {
                id: id.parse().unwrap(),
                incarnation: 1,
                host: id,
                port: 1,
                capacity: Resources::new(4, 8192),
                version: String::new(),
                ui_url: String::new(),
                axes: BTreeSet::new(),
                at_ms: 0,
            })
            .unwrap();
        }
        for queue in queues {
            lab.set(queue).unwrap();
        }
        lab
    }

    fn apply(&mut self, command: Command) -> Result<Outcome, Rejection> {
        self.index += 1;
        let before = self.state.clone();
        match apply(&mut self.state, self.index, command) {
            Outcome::Rejected(why) => {
                assert_eq!(self.state, before, "{why}");
                Err(why)
            }
            outcome => Ok(outcome),
        }
    }

    fn set(&mut self, line: &str) -> Result<Outcome, String> {
        let mut words = line.split(' ');
        let name = words.next().unwrap().to_owned();
        let replaces = Box::new(self.state.queue(&name).clone());
        let mut spec = replaces.clone();
        for (key, value) in words.map(|word| word.split_once('=').unwrap()) {
            spec.set(key, value).map_err(|error| error.to_string())?;
        }
        self.apply(Command::PutQueue { name, spec, replaces }).map_err(|why| why.to_string())
    }

    fn submit(&mut self, spec: ApplicationSpec) -> Result<ApplicationId, String> {
        match self.apply(Command::SubmitApplication {
            spec,
            token: Secret::new("t"),
            key: String::new(),
            ticket: 0,
            at_ms: 0,
        }) {
            Ok(Outcome::Submitted { id }) => Ok(id),
            other => Err(other.unwrap_err().to_string()),
        }
    }

    fn run(&mut self, spec: ApplicationSpec) -> ApplicationId {
        let id = self.submit(spec).unwrap();
        self.settle();
        id
    }

    /// Ends the application that was granted something first.
    fn end_oldest(&mut self) {
        let first_grants = self
            .state
            .active()
            .filter_map(|app| Some((app.live_executors().next()?.1.grant_index, app.id.clone())));
        if let Some((_, application)) = first_grants.min() {
            self.apply(Command::KillApplication { application, by: String::new(), at_ms: 0 }).unwrap();
        }
    }

    /// Applies rounds until one is empty. No time passes.
    fn settle(&mut self) {
        for _ in 0..200 {
            let commands = schedule(&self.state, 0).grants;
            let Some(last) = commands.last() else { return invariants::check(&self.state).unwrap() };
            assert!(!matches!(last, Command::PreemptExecutor { .. }), "nothing ends in vain");
            for command in commands {
                if let Command::PreemptExecutor { application, .. } = &command {
                    let queue = self.state.application(application).unwrap().queue();
                    assert!(!self.state.queue(queue).guaranteed.covers(self.used(queue, None)));
                    self.preempted += 1;
                }
                self.apply(command).unwrap();
            }
        }
        panic!("the scheduler goes in a circle");
    }

    fn used(&self, queue: &str, user: Option<&str>) -> Resources {
        let within = self.state.active().filter(|app| lineage(app.queue()).any(|own| own == queue));
        Resources::total(
            within.filter(|app| user.is_none_or(|user| user == app.spec.user)).map(|app| app.held()),
        )
    }

    fn cores<const N: usize>(&self, queues: [&str; N]) -> [u32; N] {
        queues.map(|queue| self.used(queue, None).cores)
    }

    fn cores_of(&self, id: &ApplicationId) -> u32 {
        self.state.application(id).unwrap().held().cores
    }
}

#[test]
fn limits_hold_preemption_ends_and_everybody_is_told_why() {
    const LEAVES: [&str; 5] = ["a.x", "a.y", "b", "c.z", "default"];
    let (mut preempted, mut reasons) = (0, String::new());
    for (seed, mut random) in seeds(300) {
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
            // A leader may be lost between a preemption and its grant.
            for command in schedule(&lab.state, 0).grants.into_iter().take(random.below(3) as usize) {
                if !matches!(command, Command::PreemptExecutor { .. }) {
                    break;
                }
                lab.apply(command).unwrap();
            }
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
            let why = waiting(&lab.state, 0);
            for app in lab.state.active().filter(|app| app.missing_executors() > 0) {
                assert_eq!(why[&app.id].workers.len(), lab.state.alive_workers().count(), "seed {seed}");
                reasons += &why[&app.id].text;
            }
        }
        let stored: ClusterState = serde_json::from_str(&serde_json::to_string(&lab.state).unwrap()).unwrap();
        assert_eq!(stored, lab.state);
        for _ in 0..40 {
            lab.end_oldest();
            lab.settle();
        }
        assert_eq!(lab.state.active().count(), 0, "seed {seed}: everybody has had a turn");
        preempted += lab.preempted;
    }
    assert!(preempted > 300, "{preempted}");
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
fn a_guarantee_is_restored_at_once_and_nothing_more_is_taken() {
    for (seed, mut random) in seeds(50) {
        let guaranteed = 1 + random.below(12) as u32;
        let mut lab =
            Lab::new(4, &[&format!("a guaranteed-cores={guaranteed}"), "a.x", "b guaranteed-cores=2"]);
        lab.run(small("b", 1 + random.below(14) as u32));
        lab.run(small("default", 99));
        lab.run(small("default", 99));
        lab.run(small("a.x", 99));
        assert_eq!((lab.cores(["a"]), lab.preempted), ([guaranteed], guaranteed as usize), "seed {seed}");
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
