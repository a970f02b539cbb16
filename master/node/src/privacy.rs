//! What a user sees of other users' work: states, times and counts, and of an error its condition.
//!
//! Pages and services get copies without the private text, so none of them has to remember to leave it out.

use crate::access::{Access, Principal};
use crate::cluster::Cluster;
use crate::owners::{self, Owned};
use firesteel_master_core::{Application, ClusterState, hide_error};
use firesteel_proto::v1::{JobProgress, Progress, StageProgress, StreamProgress};
use firesteel_security::OwnerRules;
use std::sync::Arc;

/// `None` sees everything.
#[derive(Clone, Copy)]
pub struct Reader<'a>(Option<&'a Principal>);

impl<'a> Reader<'a> {
    pub fn new(cluster: &Cluster, who: &'a Principal) -> Self {
        Self((!who.may(Access::Admin) && owners::rules(cluster) == OwnerRules::All).then_some(who))
    }

    pub fn sees_everything(self) -> bool {
        self.0.is_none()
    }

    pub fn sees(self, state: &ClusterState, owned: Owned<'_>) -> bool {
        self.0.is_none_or(|who| owned.is_open_to(state, who))
    }

    pub fn state(self, state: Arc<ClusterState>) -> Arc<ClusterState> {
        if self.sees_everything() {
            return state;
        }
        Arc::new(state.without_private_text(
            |app| self.sees(&state, Owned::application(app)),
            |spec| self.sees(&state, Owned::spec(spec)),
            |source| self.sees(&state, Owned::source(source)),
        ))
    }

    pub fn application(self, state: &ClusterState, app: &Arc<Application>) -> Arc<Application> {
        if self.sees(state, Owned::application(app)) {
            Arc::clone(app)
        } else {
            Arc::new(app.without_private_text())
        }
    }
}

/// For the [`Reader`] that has got `app`. Fields are named one by one, so that a new one is not forgotten.
pub fn progress(app: &Application, mut progress: Arc<Progress>) -> Arc<Progress> {
    if !app.is_private {
        return progress;
    }

    let Progress { jobs, notices, cached, console, streams, at_ms: _, shuffle_bytes: _, storage_bytes: _ } =
        Arc::make_mut(&mut progress);
    jobs.iter_mut().for_each(hide_job);
    streams.iter_mut().for_each(hide_stream);
    cached.iter_mut().for_each(|table| table.name = format!("table {}", table.id));
    notices.clear();
    *console = None;
    progress
}

fn hide_job(job: &mut JobProgress) {
    let JobProgress {
        description,
        stages,
        error,
        statement,
        plan,
        restart_cause,
        source_line,
        files,
        id: _,
        state: _,
        started_ms: _,
        ended_ms: _,
        rows: _,
        restarts: _,
        mode: _,
        forecast: _,
        written_rows: _,
        commit: _,
        iterations: _,
    } = job;

    "Only its owner sees the statement".clone_into(description);
    [statement, plan, source_line].into_iter().for_each(String::clear);
    [error, restart_cause].into_iter().for_each(hide_error);
    files.clear();
    stages.iter_mut().for_each(hide_stage);
}

fn hide_stage(stage: &mut StageProgress) {
    stage.description.clear();
    for attempt in stage.tasks.iter_mut().flat_map(|task| &mut task.chain) {
        hide_error(&mut attempt.error);
    }
    stage.work.iter_mut().for_each(|work| work.frequent_key.clear());
    for operator in stage.work.iter_mut().flat_map(|work| &mut work.operators) {
        // A scan's name goes on with its path or its query.
        operator.name.truncate(operator.name.find(' ').unwrap_or(usize::MAX));
        operator.details.clear();
    }
}

fn hide_stream(stream: &mut StreamProgress) {
    let StreamProgress {
        sources,
        sink,
        problem,
        events,
        run_id: _,
        name: _,
        is_active: _,
        batches: _,
        rows: _,
        bad_rows: _,
        recent: _,
        lag: _,
        totals: _,
    } = stream;

    sources.clear();
    sink.clear();
    events.clear();
    hide_error(problem);
}
