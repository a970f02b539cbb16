//! A state made with real commands, and the pages over it.

use axum::Router;
use firesteel_common::{
    ApplicationId, ApplicationSpec, DeployMode, Epoch, ExecutorCount, MasterUrl, OutputFormat, ProcessId,
    Resources, Secret, WorkerId,
};
use firesteel_master::audit::Audit;
use firesteel_master::consensus::{MembersView, PeerView, Published};
use firesteel_master::soft::{Soft, Usage};
use firesteel_master::web::{AllowedHosts, Door, WebContext, router};
use firesteel_master_core::{ClusterState, Command, FEATURE_LEVEL, Outcome, apply, schedule};
use firesteel_proto::v1::{JobProgress, Progress, StageProgress, TaskProgress, TaskState};
use std::sync::Arc;
use std::time::{Instant, SystemTime, UNIX_EPOCH};
use tokio::sync::watch;

pub const HOSTILE: &str = r#"<script>alert(1)</script>"'&"#;
pub const TOKEN: &str = "the-token-of-the-application";

pub struct Cluster {
    pub state: ClusterState,
    pub soft: Soft,
    pub index: u64,
    pub now_ms: u64,
    pub leader_id: Option<u64>,
    pub leader: bool,
    pub lag: u64,
    pub members: MembersView,
}

impl Cluster {
    pub fn new() -> Self {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let now_ms = since.as_millis() as u64 - 60_000;
        Self {
            state: ClusterState::default(),
            soft: Soft::new(),
            index: 1,
            now_ms,
            leader_id: Some(7),
            leader: true,
            lag: 0,
            members: MembersView { quorum: true, ..MembersView::default() },
        }
    }

    pub fn apply(&mut self, command: Command) -> Outcome {
        self.index += 1;
        let outcome = apply(&mut self.state, self.index, command);
        assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
        outcome
    }

    /// This one, 7, leads 100 entries; how far the others have got, of those that were ever heard of.
    pub fn three_masters(&mut self, eight: impl Into<Option<u64>>, nine: impl Into<Option<u64>>) {
        for id in [7, 8, 9] {
            self.apply(Command::PutMember {
                id,
                raft_address: format!("10.0.0.{id}:7078"),
                client_address: format!("10.0.0.{id}:7077"),
                ui_url: format!("http://10.0.0.{id}:8080"),
                version: "0.1.0".into(),
                feature_level: FEATURE_LEVEL,
                non_voter: false,
                at_ms: self.now_ms,
            });
        }
        let heard = |matched: Option<u64>| {
            matched.map_or_else(PeerView::default, |matched| PeerView {
                matched,
                last_contact: Some(Instant::now()),
            })
        };
        self.members = MembersView {
            term: 4,
            leader_id: Some(7),
            member_id: 7,
            leading: true,
            voters: [7, 8, 9].into(),
            first_index: 1,
            last_index: 100,
            committed: 100,
            applied: 100,
            peers: [(8, heard(eight.into())), (9, heard(nine.into()))].into(),
            quorum: true,
            ..MembersView::default()
        };
    }

    pub fn worker(&mut self, suffix: &str, cores: u32, memory_mib: u64) -> WorkerId {
        let id = WorkerId::new(self.now_ms, suffix);
        self.apply(Command::RegisterWorker {
            equipment: Default::default(),
            id: id.clone(),
            incarnation: 1,
            host: format!("host-{suffix}"),
            port: 7079,
            capacity: Resources::new(cores, memory_mib),
            version: "0.1.0".into(),
            ui_url: "http://host:8081".into(),
            axes: Default::default(),
            at_ms: self.now_ms,
        });
        let session = self.soft.attach_worker(&id, 1, Instant::now());
        self.soft.heartbeat(&session, Usage::default(), Instant::now());
        id
    }

    pub fn submit(&mut self, name: &str, executors: u32) -> ApplicationId {
        self.submit_as(Self::spec(name, executors))
    }

    pub fn spec(name: &str, executors: u32) -> ApplicationSpec {
        ApplicationSpec {
            name: name.into(),
            user: "ana".into(),
            deploy_mode: DeployMode::Client,
            resource: "report.sql".into(),
            artifact: String::new(),
            conf: [("s3.secret".to_owned(), "conf-secret".to_owned())].into(),
            kind: Default::default(),
            output: OutputFormat::Table,
            driver: Resources::new(0, 512),
            executor: Resources::new(1, 1024),
            executors: ExecutorCount::Exactly(executors),
            supervise: false,
            queue: String::new(),
        }
    }

    pub fn submit_as(&mut self, spec: ApplicationSpec) -> ApplicationId {
        let token = Secret::new(TOKEN);
        match self.apply(Command::SubmitApplication {
            spec,
            token,
            key: String::new(),
            ticket: 0,
            at_ms: self.now_ms,
        }) {
            Outcome::Submitted { id } => id,
            other => panic!("{other:?}"),
        }
    }

    /// Grants what the scheduler would, and says that it runs.
    pub fn grant(&mut self) {
        for command in schedule(&self.state, self.now_ms).grants {
            let process = match &command {
                Command::GrantExecutor { application, number, .. } => {
                    let application = application.clone();
                    ProcessId::Executor(firesteel_common::ExecutorId { application, number: *number })
                }
                Command::GrantDriver { application, attempt, .. } => {
                    ProcessId::Driver { application: application.clone(), attempt: *attempt }
                }
                other => panic!("{other:?}"),
            };
            self.apply(command);
            let address = match process {
                ProcessId::Executor(_) => "127.0.0.1:4000".into(),
                ProcessId::Driver { .. } => String::new(),
            };
            self.apply(Command::ProcessStarted { process, address, at_ms: self.now_ms });
        }
    }

    pub fn progress(&self, id: &ApplicationId, tasks: u32) {
        let task = |index| TaskProgress {
            index,
            state: if index == 0 { TaskState::Succeeded } else { TaskState::Running }.into(),
            executor: 1,
            started_ms: self.now_ms,
            ended_ms: if index == 0 { self.now_ms + 1500 } else { 0 },
            attempts: 1,
            ..Default::default()
        };
        let job = JobProgress {
            id: 3,
            description: format!("SELECT {HOSTILE}"),
            state: TaskState::Running.into(),
            started_ms: self.now_ms,
            stages: vec![StageProgress {
                id: 2,
                description: format!("Scan {HOSTILE}"),
                tasks: (0..tasks).map(task).collect(),
                task_count: tasks,
                ..Default::default()
            }],
            rows: 12_345,
            error: HOSTILE.into(),
            restarts: 1,
            restart_cause: HOSTILE.into(),
            source_line: HOSTILE.into(),
            ..Default::default()
        };
        let notices = vec![format!("out of reach {HOSTILE}")];
        self.soft.set_progress(
            id,
            Progress {
                jobs: vec![job],
                at_ms: self.now_ms,
                notices,
                cached: Vec::new(),
                console: None,
                ..Default::default()
            },
        );
    }

    pub fn published(&self) -> Published {
        Published {
            state: Arc::new(self.state.clone()),
            epoch: Epoch(4),
            leader: self.leader,
            applied: self.index,
            committed: self.index + self.lag,
            leader_id: self.leader_id,
            member_id: 7,
        }
    }

    pub fn router(&self) -> Router {
        router(self.context(watch::channel(self.published()).1))
    }

    pub fn router_behind(&self, door: Door, audit: Audit) -> Router {
        let (publisher, published) = watch::channel(self.published());
        // Pages that are kept up to date would end with it.
        std::mem::forget(publisher);
        router(WebContext { door, audit, ..self.context(published) })
    }

    pub fn context(&self, published: watch::Receiver<Published>) -> WebContext {
        WebContext {
            published,
            members: watch::channel(Arc::new(self.members.clone())).1,
            soft: self.soft.clone(),
            history: None,
            cluster: None,
            master_url: MasterUrl::new("127.0.0.1".to_owned(), 7077),
            ui_url: "http://127.0.0.1:8080".to_owned(),
            hosts: AllowedHosts::new("127.0.0.1", []),
            door: Door::new(None),
            audit: Audit::in_memory(),
            certificate: None,
            started_ms: self.now_ms,
            environment: Arc::default(),
            stopping: Default::default(),
        }
    }
}
