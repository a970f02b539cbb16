use firesteel_common::{
    ApplicationId, ApplicationSpec, DeployMode, ExecutorCount, ExecutorState, OutputFormat, ProcessEnd,
    ProcessId, Resources, Secret, WorkerId, WorkerStatus,
};
use firesteel_master::traces::*;
use firesteel_master_core::{ClusterState, Command, Outcome, apply, schedule};
use firesteel_telemetry::traces::{Span, Subject};
use std::sync::Arc;

/// A state that is told about after each command.
struct Told {
    state: Arc<ClusterState>,
    index: u64,
    now_ms: u64,
}

type Short = (Subject, u64, Option<String>);

impl Told {
    /// With a worker.
    fn new() -> Self {
        let mut told = Self { state: Arc::default(), index: 0, now_ms: 1_795_247_100_000 };
        told.after(|at_ms| Command::RegisterWorker {
            equipment: Default::default(),
            id: worker(),
            incarnation: 1,
            host: "h".into(),
            port: 1,
            capacity: Resources::new(4, 8192),
            version: String::new(),
            ui_url: String::new(),
            axes: Default::default(),
            at_ms,
        });
        told
    }

    /// One second later: the outcome, and of each span what it is about, its length, its error.
    fn after(&mut self, command: impl FnOnce(u64) -> Command) -> (Outcome, Vec<Short>) {
        self.now_ms += 1000;
        self.index += 1;
        let mut state = (*self.state).clone();
        let outcome = apply(&mut state, self.index, command(self.now_ms));
        let old = std::mem::replace(&mut self.state, Arc::new(state));
        let short = |span: Span| (span.subject, span.end_ms - span.start_ms, span.error);
        (outcome, spans(&old, &self.state).into_iter().map(short).collect())
    }

    fn submit(&mut self) -> ApplicationId {
        let spec = ApplicationSpec {
            name: "q".into(),
            user: "ana".into(),
            deploy_mode: DeployMode::Client,
            resource: "q.sql".into(),
            artifact: String::new(),
            conf: Default::default(),
            kind: Default::default(),
            output: OutputFormat::Table,
            driver: Resources::new(0, 512),
            executor: Resources::new(1, 1024),
            executors: ExecutorCount::Exactly(1),
            supervise: false,
            queue: String::new(),
        };
        let (token, key) = (Secret::new("t"), String::new());
        match self.after(|at_ms| Command::SubmitApplication { spec, token, key, ticket: 0, at_ms }) {
            (Outcome::Submitted { id }, told) if told.is_empty() => id,
            other => panic!("{other:?}"),
        }
    }

    fn schedule(&mut self) -> Vec<Short> {
        let command = schedule(&self.state, self.now_ms + 1000).grants.remove(0);
        self.after(|_| command).1
    }
}

fn worker() -> WorkerId {
    "worker-1".parse().unwrap()
}

#[test]
fn each_part_of_a_life_is_told_once_it_is_over() {
    let mut told = Told::new();
    let id = told.submit();
    let process = ProcessId::from_name(id.clone(), "executor-0").unwrap();
    assert_eq!(told.schedule(), [(Subject::Waiting, 1000, None)]);
    let (_, spans) = told.after(|at_ms| Command::ProcessStarted {
        process: process.clone(),
        address: "h:1".into(),
        at_ms,
    });
    assert_eq!(spans, [(Subject::Launching(process.clone()), 1000, None)]);
    let (_, spans) = told.after(|at_ms| Command::ProcessEnded {
        process: process.clone(),
        state: ExecutorState::Failed,
        end: ProcessEnd::Exited { code: 7 },
        at_ms,
    });
    let error = Some("exited with code 7".to_owned());
    assert_eq!(spans, [(Subject::Process(process), 2000, error)]);
    let (_, spans) = told.after(|at_ms| Command::FinishApplication {
        application: id.clone(),
        success: false,
        message: "no rows".into(),
        at_ms,
    });
    assert_eq!(spans.last(), Some(&(Subject::Application, 4000, Some("no rows".to_owned()))));
    let (_, spans) = told.after(|at_ms| Command::SetWorkerStatus {
        id: worker(),
        incarnation: 1,
        status: WorkerStatus::Dead,
        at_ms,
    });
    assert_eq!(spans, [], "nothing twice");
}

#[test]
fn who_never_got_a_place_has_waited_to_the_end() {
    let mut told = Told::new();
    let id = told.submit();
    let (_, spans) =
        told.after(|at_ms| Command::KillApplication { application: id, by: "ana".into(), at_ms });
    let expected = [(Subject::Waiting, 1000, None), (Subject::Application, 1000, None)];
    assert_eq!(spans, expected);
}
