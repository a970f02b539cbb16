//! A cluster on the newest feature level whose drivers never answer a notice.

use crate::commands::{Random, member, spec};
use firesteel_common::placement::Equipment;
use firesteel_common::queues::lineage;
use firesteel_common::{
    ApplicationId, ApplicationKind, ApplicationSpec, DeployMode, ExecutorCount, Resources, Secret,
};
use firesteel_master_core::{
    ClusterState, Command, FEATURE_LEVEL, Notice, Outcome, Rejection, Round, apply, invariants, schedule,
};
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Lab {
    pub state: ClusterState,
    index: u64,
    pub now_ms: u64,
    pub preempted: usize,
}

/// An application of one-core executors whose driver is elsewhere.
pub fn small(queue: &str, executors: u32) -> ApplicationSpec {
    ApplicationSpec {
        deploy_mode: DeployMode::Client,
        executor: Resources::new(1, 256),
        executors: ExecutorCount::Exactly(executors),
        ..any(&mut Random(1), queue)
    }
}

pub fn any(random: &mut Random, queue: &str) -> ApplicationSpec {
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

/// With settings as `--conf` takes them, without `firesteel.`.
pub fn with(mut spec: ApplicationSpec, settings: &str) -> ApplicationSpec {
    let settings = settings.split_whitespace().map(|word| word.split_once('=').unwrap());
    spec.conf.extend(settings.map(|(key, value)| (format!("firesteel.{key}"), value.to_owned())));
    spec
}

pub fn seeds(count: u64) -> impl Iterator<Item = (u64, Random)> {
    (1..=count).map(|seed| (seed, Random(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15))))
}

impl Lab {
    /// Workers have four cores. Queues are written as for `submit queues set`.
    pub fn new(workers: u64, queues: &[&str]) -> Self {
        let mut lab = Self::default();
        lab.apply(member(1, FEATURE_LEVEL, 0)).unwrap();
        lab.apply(Command::SetFeatureLevel { level: FEATURE_LEVEL }).unwrap();
        (0..workers).for_each(|_| lab.add_worker(Equipment::default()));
        for queue in queues {
            lab.set(queue).unwrap();
        }
        lab
    }

    pub fn add_worker(&mut self, equipment: Equipment) {
        let id = format!("worker-{}", self.state.workers().count());
        let (capacity, version, ui_url, axes) =
            (Resources::new(4, 8192), String::new(), String::new(), BTreeSet::new());
        self.apply(Command::RegisterWorker {
            id: id.parse().unwrap(),
            incarnation: 1,
            host: id,
            port: 1,
            capacity,
            version,
            ui_url,
            axes,
            equipment,
            at_ms: 0,
        })
        .unwrap();
    }

    pub fn finish(&mut self, id: &ApplicationId, success: bool) {
        self.apply(Command::FinishApplication {
            application: id.clone(),
            success,
            message: String::new(),
            at_ms: self.now_ms,
        })
        .unwrap();
        self.settle();
    }

    pub fn apply(&mut self, command: Command) -> Result<Outcome, Rejection> {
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

    pub fn set(&mut self, line: &str) -> Result<Outcome, String> {
        let mut words = line.split(' ');
        let name = words.next().unwrap().to_owned();
        let replaces = Box::new(self.state.queue(&name).clone());
        let mut spec = replaces.clone();
        for (key, value) in words.map(|word| word.split_once('=').unwrap()) {
            spec.set(key, value).map_err(|error| error.to_string())?;
        }
        self.apply(Command::PutQueue { name, spec, replaces }).map_err(|why| why.to_string())
    }

    pub fn submit(&mut self, spec: ApplicationSpec) -> Result<ApplicationId, String> {
        match self.apply(Command::SubmitApplication {
            spec,
            token: Secret::new("t"),
            key: String::new(),
            ticket: 0,
            at_ms: self.now_ms,
        }) {
            Ok(Outcome::Submitted { id }) => Ok(id),
            other => Err(other.unwrap_err().to_string()),
        }
    }

    pub fn run(&mut self, spec: ApplicationSpec) -> ApplicationId {
        let id = self.submit(spec).unwrap();
        self.settle();
        id
    }

    /// Ends the application that was granted something first.
    pub fn end_oldest(&mut self) {
        let first_grants = self
            .state
            .active()
            .filter_map(|app| Some((app.live_executors().next()?.1.grant_index, app.id.clone())));
        if let Some((_, application)) = first_grants.min() {
            self.apply(Command::KillApplication { application, by: String::new(), at_ms: self.now_ms })
                .unwrap();
        }
    }

    /// Applies rounds until one is empty and no executor has notice. Time passes for notices alone.
    pub fn settle(&mut self) {
        let mut story = String::new();
        for round in 0..400 {
            let Round { grants: commands, passed_over, .. } = schedule(&self.state, self.now_ms);
            if round >= 394 {
                let passed_over: Vec<_> =
                    passed_over.iter().map(|(app, reason)| (app.sequence, reason)).collect();
                story += &format!("\n{commands:?}\n  {passed_over:?}");
            }
            if commands.is_empty() {
                let executors = self.state.active().flat_map(|app| app.executors.values());
                match executors.filter_map(|executor| executor.eviction_ms()).min() {
                    Some(at_ms) => self.now_ms = at_ms,
                    None => return invariants::check(&self.state).unwrap(),
                }
            }
            for command in commands {
                if let Command::GiveNotice { application, notice: Notice::Preemption { .. }, .. } = &command {
                    let queue = self.state.application(application).unwrap().queue();
                    assert!(!self.state.queue(queue).guaranteed.covers(self.used(queue, None)));
                    self.preempted += 1;
                }
                self.apply(command).unwrap();
            }
        }
        let applications = self.state.active().map(|app| {
            format!(
                "\n{} {} {} {:?} has {}",
                app.id,
                app.queue(),
                app.spec.executor,
                app.spec.conf,
                app.held()
            )
        });
        let queues: Vec<_> = self
            .state
            .queue_names()
            .into_iter()
            .map(|name| (name, self.state.queue(name).settings().collect::<Vec<_>>()))
            .collect();
        panic!("the scheduler goes in a circle: {queues:?}{}{story}", applications.collect::<String>());
    }

    pub fn used(&self, queue: &str, user: Option<&str>) -> Resources {
        let within = self.state.active().filter(|app| lineage(app.queue()).any(|own| own == queue));
        Resources::total(
            within.filter(|app| user.is_none_or(|user| user == app.spec.user)).map(|app| app.held()),
        )
    }

    pub fn cores<const N: usize>(&self, queues: [&str; N]) -> [u32; N] {
        queues.map(|queue| self.used(queue, None).cores)
    }

    pub fn cores_of(&self, id: &ApplicationId) -> u32 {
        self.state.application(id).unwrap().held().cores
    }
}
