//! Applications outside the cluster that has run them. On Kubernetes and YARN a master lives only as long as its one application.

use crate::apply::kill;
use crate::state::{Application, ClusterState, FEATURE_LEVEL, Worker};
use firesteel_common::{
    ApplicationId, ApplicationKind, Redaction, Resources, Secret, WorkerStatus, redact_arguments,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

const NO_END: &str = "no end was recorded: it was killed together with its master, or it still runs";

/// An ended application without its secrets, and the workers that it ran on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportedApplication {
    pub application: Application,
    pub workers: Vec<Worker>,
}

impl ClusterState {
    /// A new cluster for the application that gets this number. Many such clusters start in the same second, and the ids of
    /// their applications have to differ.
    pub fn for_one_application(number: u64) -> Self {
        Self { number_offset: Some(number.saturating_sub(1)), ..Self::default() }
    }

    /// Such a cluster gets another worker whenever its application wants one.
    pub(crate) fn grows_on_demand(&self) -> bool {
        self.number_offset.is_some()
    }

    /// One that has not ended appears as killed at `now_ms`, which is what it will be if nothing later is heard of it.
    pub fn export(&self, id: &ApplicationId, now_ms: u64) -> Option<ExportedApplication> {
        let mut state = self.clone();
        let was_active = kill(&mut state, id, "", now_ms).is_ok();

        let mut application = Application {
            token: Secret::new(""),
            key: String::new(),
            submitted_spec: None,
            ..Application::clone(state.application(id)?)
        };
        if was_active {
            NO_END.clone_into(&mut application.message);
        }

        let spec = Arc::make_mut(&mut application.spec);
        let redaction = Redaction::of(&spec.conf);
        for (name, value) in &mut spec.conf {
            *value = redaction.value(name, value).into_owned();
        }
        if let ApplicationKind::Program(program) = &mut spec.kind {
            redact_arguments(&mut program.arguments);
        }

        let processes = application.drivers.values().chain(application.executors.values());
        let ran_on = BTreeSet::from_iter(processes.map(|process| &process.worker));
        let workers = ran_on.into_iter().filter_map(|id| state.worker(id)).map(|worker| Worker {
            status: WorkerStatus::Left,
            used: Resources::default(),
            live: BTreeSet::new(),
            draining: false,
            ..Worker::clone(worker)
        });
        Some(ExportedApplication { workers: workers.collect(), application })
    }

    /// A cluster that remembers these applications, and has nothing else. Of two with one id the first counts.
    pub fn of_exported(mut exported: Vec<ExportedApplication>) -> Self {
        exported.sort_by_key(|one| one.application.ended_ms);

        let mut state = Self { feature_level: FEATURE_LEVEL, ..Self::default() };
        for ExportedApplication { mut application, workers } in exported {
            if !application.state.is_final() || state.applications.contains_key(&application.id) {
                continue;
            }
            state.submitted_total += 1;
            state.finished_total += 1;
            application.sequence = state.submitted_total;

            state.finished.insert(state.finished_total, application.id.clone());
            state.applications.insert(application.id.clone(), Arc::new(application));
            state.workers.extend(workers.into_iter().map(|worker| (worker.id.clone(), Arc::new(worker))));
        }
        state
    }
}
