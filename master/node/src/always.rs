//! Applications that always run: the leader has each submitted again when its run has ended.

use crate::actions::check_launchable;
use crate::audit::By;
use crate::cluster::{Cluster, now_ms, rejected};
use crate::owners::Owned;
use firesteel_common::ApplicationSpec;
use firesteel_master_core::{AlwaysChange, AlwaysOn, Application, ClusterState, Command, ManagedSync};
use firesteel_proto::v1;
use std::sync::Arc;
use std::time::Duration;
use tonic::Status;

const LOOK: Duration = Duration::from_millis(250);

/// What an application's driver has told last, also after its end.
pub async fn progress(cluster: &Cluster, app: &Application) -> Option<Arc<v1::Progress>> {
    let live = cluster.soft().latest_progress(&app.id);
    // The record may have taken its place meanwhile.
    let progress = match cluster.state().application(&app.id)?.record.as_ref() {
        Some(record) => cluster.history().load(record).await.ok(),
        None => live,
    };
    Some(crate::privacy::progress(app, progress?))
}

async fn restart(cluster: &Cluster, state: &ClusterState, one: &AlwaysOn) -> Option<Command> {
    let run = one.last_run(state);
    if !one.is_started || run.is_some_and(|run| !run.state.is_final()) {
        return None;
    }
    let told = match run {
        Some(run) => progress(cluster, run).await,
        None => None,
    };
    let has_progressed = told.is_some_and(|told| told.streams.iter().any(|stream| stream.batches > 0));
    let (at_ms, token) = (now_ms(), firesteel_security::new_token().ok()?);
    one.is_due(state, has_progressed, at_ms).then(|| Command::ChangeAlwaysOn {
        name: one.spec.name.clone(),
        change: AlwaysChange::Restart { changed_ms: one.changed_ms, has_progressed, token },
        by: String::new(),
        at_ms,
    })
}

/// Runs until the master stops. Acts only while this master leads.
pub async fn run(cluster: Cluster) {
    let mut published = cluster.published();
    loop {
        let mut commands = Vec::new();
        if cluster.must_lead().is_ok() {
            let state = cluster.state();
            for one in state.always_on() {
                commands.extend(restart(&cluster, &state, one).await);
            }
        }
        if !commands.is_empty()
            && let Err(error) = cluster.propose(commands).await
        {
            tracing::debug!(%error, "cannot restart applications yet");
        }
        let later = async {
            let _ =
                published.wait_for(|now| now.leader && now.state.always_on().any(|one| one.is_started)).await;
            tokio::time::sleep(LOOK).await;
        };
        tokio::select! {
            () = cluster.stopping().cancelled() => return,
            () = later => {}
        }
    }
}

/// Before a change that depends on the state: this master leads, and has all that is committed.
pub(crate) async fn require_current_leader(cluster: &Cluster) -> Result<(), Status> {
    cluster.must_lead()?;
    cluster.read_barrier().await.map(drop)
}

pub(crate) async fn put(
    cluster: &Cluster,
    by: &By,
    spec: ApplicationSpec,
    sync: Option<ManagedSync>,
) -> Result<(), Status> {
    require_current_leader(cluster).await?;
    check_launchable(cluster, &spec).await?;
    let name = spec.name.clone();
    change(cluster, by, &name, AlwaysChange::Put { spec: Arc::new(spec), sync: sync.map(Box::new) }).await
}

/// The caller has passed the read barrier, and writes the audit trail.
pub(crate) async fn change(
    cluster: &Cluster,
    by: &By,
    name: &str,
    change: AlwaysChange,
) -> Result<(), Status> {
    let state = cluster.state();
    if let Some(one) = state.find_always_on(name) {
        let source = one.sync.as_ref().and_then(|sync| state.find_source(&sync.definition.source).ok());
        // Its replication slot is in the database of the source's owner.
        let is_sources_owner = source.is_some_and(|source| source.user == by.name());
        if !(is_sources_owner && matches!(change, AlwaysChange::Stop | AlwaysChange::Remove)) {
            Owned::spec(&one.spec).check(cluster, &by.principal, "change it")?;
        }
        if let Some(source) = source.filter(|_| change == AlwaysChange::Start) {
            crate::syncs::check_usage(cluster, by, &source.definition.name, &one.spec.user)?;
        }
    }

    let command =
        Command::ChangeAlwaysOn { name: name.to_owned(), change, by: by.name().to_owned(), at_ms: now_ms() };
    cluster.change(command).await?.map(drop).map_err(|why| rejected(&why))
}

pub(crate) fn info(state: &ClusterState, one: &AlwaysOn) -> v1::StandingInfo {
    v1::StandingInfo {
        name: one.spec.name.clone(),
        user: one.spec.user.clone(),
        run: one.run.as_ref().map(ToString::to_string).unwrap_or_default(),
        run_state: one.last_run(state).map_or(0, |run| v1::ApplicationState::from(run.state).into()),
        always_state: one.state(state).as_str().to_owned(),
        failure: one.problem(state).to_owned(),
        has_old_dialect: one.spec.has_old_dialect(),
        ..Default::default()
    }
}
