//! Random commands: sensible ones, late ones and nonsense.

use crate::Run;
use firesteel_common::{
    ApplicationId, ApplicationKind, ApplicationSpec, DeployMode, ExecutorCount, ExecutorId, ExecutorState,
    OutputFormat, ProcessEnd, ProcessId, Program, REQUIRE_AXES, Resources, Secret, WorkerId, WorkerStatus,
};
use firesteel_master_core::{ClusterState, Command, feature_level_to_set};

/// xorshift64*: small, seeded, the same everywhere.
pub struct Random(pub u64);

impl Random {
    pub fn next(&mut self) -> u64 {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        self.0.wrapping_mul(0x2545_F491_4F6C_DD1D)
    }

    pub fn below(&mut self, n: u64) -> u64 {
        self.next() % n
    }

    pub fn pick<'a, T>(&mut self, from: &'a [T]) -> Option<&'a T> {
        if from.is_empty() { None } else { from.get(self.below(from.len() as u64) as usize) }
    }
}

fn worker_id(n: u64) -> WorkerId {
    format!("worker-{n}").parse().expect("an id")
}

pub fn spec(random: &mut Random) -> ApplicationSpec {
    let cores = 1 + random.below(4) as u32;
    let deploy_mode = if random.below(2) == 0 { DeployMode::Client } else { DeployMode::Cluster };
    let is_program = random.below(3) == 0;
    ApplicationSpec {
        kind: match is_program {
            true => ApplicationKind::Program(Program {
                pyspark: None,
                name: "job".into(),
                arguments: vec![],
                files: vec![],
            }),
            false => ApplicationKind::Sql,
        },
        name: "q".into(),
        user: "ana".into(),
        deploy_mode,
        resource: "q.sql".into(),
        artifact: String::new(),
        conf: (cores == 3).then(|| (REQUIRE_AXES.to_owned(), "memory".to_owned())).into_iter().collect(),
        output: OutputFormat::Table,
        driver: Resources::new(random.below(2) as u32, 128 + random.below(1024)),
        executor: Resources::new(cores, 256 + random.below(2048)),
        executors: match random.below(2) {
            0 => ExecutorCount::Exactly(u32::from(!is_program) + random.below(6) as u32),
            _ => ExecutorCount::TotalCores(cores * (1 + random.below(4) as u32)),
        },
        supervise: deploy_mode == DeployMode::Cluster && random.below(2) == 0,
        queue: String::new(),
    }
}

/// Any process of any application, ended ones and ones that never were included.
fn any_process(random: &mut Random, state: &ClusterState) -> Option<ProcessId> {
    let apps: Vec<_> = match random.below(8) {
        0 => state.finished().take(20).collect(),
        _ => state.active().collect(),
    };
    let app = random.pick(&apps)?;
    Some(match random.below(4) {
        0 => ProcessId::Driver {
            application: app.id.clone(),
            attempt: app.driver_starts().saturating_sub(random.below(3) as u32),
        },
        _ => ProcessId::Executor(ExecutorId {
            application: app.id.clone(),
            number: random.below(u64::from(app.next_executor) + 1) as u32,
        }),
    })
}

fn any_application(random: &mut Random, state: &ClusterState) -> Option<ApplicationId> {
    let apps: Vec<_> = match random.below(8) {
        0 => state.finished().take(5).collect(),
        _ => state.active().collect(),
    };
    random.pick(&apps).map(|app| app.id.clone())
}

/// A new submission, or one that was made before, or one with the key of another.
fn any_submission(random: &mut Random, run: &mut Run, at_ms: u64) -> Command {
    let (key, ticket, spec) = match (random.below(6), random.pick(&run.submissions).cloned()) {
        (0, _) => (String::new(), 0, spec(random)),
        (1, Some((key, ticket, _))) => (key, ticket, spec(random)),
        (2 | 3, Some(again)) => again,
        _ => {
            let submission = (format!("k{}", run.submissions.len()), run.log.len() as u64, spec(random));
            run.submissions.push(submission.clone());
            // The first attempt may get lost, and come again much later.
            if random.below(4) == 0
                && let Some(other) = random.pick(&run.submissions)
            {
                other.clone()
            } else {
                submission
            }
        }
    };
    Command::SubmitApplication { spec, token: Secret::new("t"), key, ticket, at_ms }
}

fn any_change_of_members(random: &mut Random, state: &ClusterState, at_ms: u64) -> Command {
    let id = 1 + random.below(12);
    match random.below(16) {
        0 => Command::RemoveMember { id, at_ms },
        1..4 => Command::SetNonVoter { id, non_voter: random.below(2) == 0 },
        4..6 => Command::SetFeatureLevel {
            level: feature_level_to_set(state).unwrap_or_else(|| random.below(6) as u32),
        },
        _ => {
            let mut put = member(random.below(16), state.feature_level() + random.below(3) as u32, at_ms);
            if let Command::PutMember { id: own, non_voter, .. } = &mut put {
                (*own, *non_voter) = (id, random.below(4) == 0);
            }
            put
        }
    }
}

/// A master that votes, with an address of its own.
pub fn member(id: u64, feature_level: u32, at_ms: u64) -> Command {
    Command::PutMember {
        id,
        raft_address: format!("m{id}:7177"),
        client_address: String::new(),
        ui_url: String::new(),
        version: String::new(),
        feature_level,
        non_voter: false,
        at_ms,
    }
}

/// `None` where there is nothing to command yet.
pub fn any_command(random: &mut Random, run: &mut Run, at_ms: u64) -> Option<Command> {
    let state = &run.state;
    let known = |id: &WorkerId| state.worker(id).map_or(1, |w| w.incarnation);
    Some(match random.below(128) {
        0..12 => {
            let id = worker_id(random.below(8));
            // Mostly the same life again; sometimes a new one.
            let incarnation = known(&id) + u64::from(random.below(6) == 0);
            Command::RegisterWorker {
                equipment: Default::default(),
                id,
                incarnation,
                host: "h".into(),
                port: 1,
                capacity: Resources::new(1 + random.below(8) as u32, 512 + random.below(8192)),
                version: String::new(),
                ui_url: String::new(),
                axes: at_ms.is_multiple_of(2).then(|| "memory".to_owned()).into_iter().collect(),
                at_ms,
            }
        }
        12..18 if at_ms.is_multiple_of(12) => {
            let (application, worker) =
                (any_process(random, state)?.application().clone(), worker_id(random.below(9)));
            let exclusion = firesteel_master_core::Exclusion {
                reason: firesteel_common::exclusion::ExclusionReason::Slow,
                until_ms: at_ms + random.below(100_000),
            };
            Command::SetExclusion {
                application,
                worker,
                exclusion: (random.below(4) > 0).then_some(exclusion),
                at_ms,
            }
        }
        12..18 if random.below(4) == 0 => {
            let id = worker_id(random.below(9));
            let incarnation = known(&id);
            Command::SetWorkerDraining { id, incarnation, draining: random.below(2) == 0, at_ms }
        }
        12..18 => {
            let id = worker_id(random.below(9));
            let status = match random.below(4) {
                0 => WorkerStatus::Left,
                1 => WorkerStatus::Dead,
                _ => WorkerStatus::Alive,
            };
            let incarnation = known(&id).saturating_sub(u64::from(random.below(8) == 0));
            Command::SetWorkerStatus { id, incarnation, status, at_ms }
        }
        18..45 => {
            // A queue that only grows would be the same test at a hundred times the cost.
            if state.active().count() > 30 {
                return None;
            }
            any_submission(random, run, at_ms)
        }
        45..65 => {
            Command::ProcessStarted { process: any_process(random, state)?, address: "h:1".into(), at_ms }
        }
        65..80 => {
            let end = match random.below(3) {
                0 => ProcessEnd::Exited { code: random.below(2) as i32 },
                1 => ProcessEnd::Signaled { signal: 9 },
                _ => ProcessEnd::LaunchFailed { reason: "no".into() },
            };
            let state_reported = match random.below(8) {
                0 => ExecutorState::Killed,
                1 => ExecutorState::Running,
                _ if end.is_success() => ExecutorState::Exited,
                _ => ExecutorState::Failed,
            };
            Command::ProcessEnded { process: any_process(random, state)?, state: state_reported, end, at_ms }
        }
        80..92 => Command::FinishApplication {
            application: any_application(random, state)?,
            success: random.below(3) > 0,
            message: String::new(),
            at_ms,
        },
        92..97 => {
            Command::KillApplication { application: any_application(random, state)?, by: "b".into(), at_ms }
        }
        97..102 => any_change_of_members(random, state, at_ms),
        102..108 => Command::AskForExecutors {
            application: any_application(random, state)?,
            executors: random.below(8) as u32,
            minimum: (random.below(3) == 0).then(|| random.below(4) as u32),
            at_ms,
        },
        108..112 => {
            let end = match random.below(2) {
                0 => ProcessEnd::Exited { code: random.below(2) as i32 },
                _ => ProcessEnd::Signaled { signal: 15 },
            };
            Command::ProgramEnded { application: any_application(random, state)?, end, at_ms }
        }
        112..117 => Command::SetApplicationHeld {
            application: any_application(random, state)?,
            held: random.below(2) == 0,
            by: "b".into(),
            at_ms,
        },
        117..121 => Command::RecordApplication {
            application: any_application(random, state)?,
            sha256: "f".repeat(64),
            bytes: random.below(1000),
            at_ms,
        },
        121..124 => Command::ReleaseExecutor {
            application: any_application(random, state)?,
            number: random.below(6) as u32,
            at_ms,
        },
        124 => Command::ForgetApplications { applications: vec![any_application(random, state)?], at_ms },
        // A leader that decided on an old state.
        _ => Command::GrantExecutor {
            application: any_application(random, state)?,
            number: random.below(4) as u32,
            worker: worker_id(random.below(9)),
            incarnation: 1 + random.below(2),
            at_ms,
        },
    })
}
