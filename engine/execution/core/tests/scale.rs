//! The scheduler at the size of a large cluster: 2,000 executors, 100,000 tasks a stage, and hosts that fail.

use firesteel_engine_core::*;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const EXECUTORS: u32 = 2000;
const EXECUTORS_PER_HOST: u32 = 4;
const SLOTS: u32 = 4;
const TASKS: u32 = 100_000;
/// A host fails after so many ends of attempts, and another takes its place.
const ENDS_PER_FAILURE: u64 = 20_000;

struct Cluster {
    scheduler: Scheduler,
    now: Duration,
    dice: StdRng,
    ends: BTreeSet<(Duration, AttemptId)>,
    running: BTreeMap<AttemptId, ExecutorId>,
    hosts: Vec<u32>,
    has_finished: bool,
}

fn worker(host: u32) -> WorkerKey {
    WorkerKey::from(format!("host-{host}").as_str())
}

impl Cluster {
    fn tell(&mut self, event: Event) {
        for action in self.scheduler.handle(self.now, event) {
            match action {
                Action::Launch { attempt, executor, .. } => {
                    let time = Duration::from_millis(self.dice.random_range(2000..20_000));
                    self.ends.insert((self.now + time, attempt));
                    self.running.insert(attempt, executor);
                }
                Action::Cancel { attempt, .. } => drop(self.running.remove(&attempt)),
                Action::JobFinished { .. } => self.has_finished = true,
                Action::JobFailed { error } => panic!("{error}"),
                _ => {}
            }
        }
    }

    fn add_host(&mut self, host: u32) {
        self.hosts.push(host);
        for number in host * EXECUTORS_PER_HOST..(host + 1) * EXECUTORS_PER_HOST {
            self.tell(Event::ExecutorUp { executor: ExecutorId(number), worker: worker(host), slots: SLOTS });
        }
    }

    fn replace_a_host(&mut self) {
        let newest = *self.hosts.last().unwrap();
        let lost = self.hosts.remove(self.dice.random_range(0..self.hosts.len()));
        self.running.retain(|_, executor| executor.0 / EXECUTORS_PER_HOST != lost);
        self.tell(Event::WorkerLost { worker: worker(lost), reason: "it has vanished".to_owned() });
        self.add_host(newest + 1);
    }
}

fn stage(id: u32, tasks: u32) -> StageSpec {
    let inputs = id.checked_sub(1).map(|input| Input { stage: StageId(input), kind: InputKind::Shuffle });
    StageSpec {
        id: StageId(id),
        tasks,
        inputs: inputs.into_iter().collect(),
        after: Vec::new(),
        asks: false,
        repeatable: true,
        has_effects: false,
        near: Vec::new(),
    }
}

#[test]
fn a_large_job_ends_although_hosts_fail_and_little_of_it_runs_twice() {
    let mut cluster = Cluster {
        scheduler: Scheduler::new(Policy::default()),
        now: Duration::ZERO,
        dice: StdRng::seed_from_u64(1),
        ends: BTreeSet::new(),
        running: BTreeMap::new(),
        hosts: Vec::new(),
        has_finished: false,
    };
    (0..EXECUTORS / EXECUTORS_PER_HOST).for_each(|host| cluster.add_host(host));
    let stages = vec![stage(0, TASKS), stage(1, TASKS), stage(2, TASKS), stage(3, 1)];
    cluster.tell(Event::Submit(JobSpec {
        id: JobId(1),
        pool: String::new(),
        stages,
        results: vec![StageId(3)],
    }));

    let mut ended = 0;
    while !cluster.has_finished {
        let (time, attempt) = cluster.ends.pop_first().expect("something runs");
        let Some(executor) = cluster.running.remove(&attempt) else { continue };
        cluster.now = time;
        let place = Place::Worker(worker(executor.0 / EXECUTORS_PER_HOST));
        cluster.tell(Event::Succeeded { attempt, output: Output { place, bytes: 100 << 20, rows: 1 << 20 } });

        ended += 1;
        if ended % ENDS_PER_FAILURE == 0 {
            cluster.replace_a_host();
        }
    }
    let planned = 3 * u64::from(TASKS) + 1;
    assert!((planned + 1..planned * 11 / 10).contains(&ended), "{ended}");
}
