//! A cluster's state, made with real commands: for the unit tests of what reads it.

use firesteel_common::{
    ApplicationId, ApplicationSpec, DeployMode, ExecutorCount, OutputFormat, Resources, Secret, WorkerId,
};
use firesteel_master_core::{ClusterState, Command, FEATURE_LEVEL, Outcome, apply, schedule};

#[derive(Debug, Default)]
pub struct SmallCluster {
    pub state: ClusterState,
    /// Of the last command.
    index: u64,
}

/// The one worker.
pub fn worker() -> WorkerId {
    "worker-1".parse().unwrap()
}

/// A client-mode application with one executor of 1 core and 1 GiB.
pub fn spec() -> ApplicationSpec {
    ApplicationSpec {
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
    }
}

impl SmallCluster {
    pub fn with_worker(at_ms: u64) -> Self {
        let mut cluster = Self::default();
        cluster.apply(Command::RegisterWorker {
            equipment: Default::default(),
            id: worker(),
            incarnation: 1,
            host: "host-one".into(),
            port: 1,
            capacity: Resources::new(4, 8192),
            version: String::new(),
            ui_url: String::new(),
            axes: Default::default(),
            at_ms,
        });
        cluster
    }

    /// As a cluster whose masters are all of this build.
    pub fn all_features(&mut self) {
        self.apply(Command::PutMember {
            id: 1,
            raft_address: "h:1".into(),
            client_address: "h:2".into(),
            ui_url: String::new(),
            version: String::new(),
            feature_level: FEATURE_LEVEL,
            non_voter: false,
            at_ms: 1,
        });
        self.apply(Command::SetFeatureLevel { level: FEATURE_LEVEL });
    }

    pub fn apply(&mut self, command: Command) -> Outcome {
        self.index += 1;
        let outcome = apply(&mut self.state, self.index, command);
        assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
        outcome
    }

    pub fn submit(&mut self, spec: ApplicationSpec, at_ms: u64) -> ApplicationId {
        let token = Secret::new("t0ken");
        let submit = Command::SubmitApplication { spec, token, key: String::new(), ticket: 0, at_ms };
        match self.apply(submit) {
            Outcome::Submitted { id } => id,
            other => panic!("{other:?}"),
        }
    }

    /// Grants what the scheduler would.
    pub fn grant(&mut self, at_ms: u64) {
        for grant in schedule(&self.state, at_ms).grants {
            self.apply(grant);
        }
    }
}
