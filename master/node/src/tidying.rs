//! What every master does, whether it leads or follows: it removes what belongs to applications and workers that the state has
//! forgotten, from its memory and from its disk.

use crate::cluster::Cluster;
use crate::consensus::Published;
use firesteel_master_core::ClusterState;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep_until;

/// A follower that has kept up for so long is not replaying its log.
const SETTLED: Duration = Duration::from_secs(60);
/// Every artifact is looked at so often: what was too new the last time, or could not be removed, has its next turn.
pub const SWEEP_EVERY: Duration = Duration::from_secs(600);
/// After something was forgotten, it is sooner.
pub const SWEEP_PAUSE: Duration = Duration::from_secs(60);
/// A busy cluster's state changes hundreds of times a second: one look is for many of them.
const LOOK: Duration = Duration::from_millis(50);

/// Runs until the master stops.
pub async fn run(cluster: Cluster) {
    let mut published = cluster.published();
    let mut seen: Option<Arc<ClusterState>> = None;
    let mut current_since: Option<Instant> = None;
    let mut sweeps = Sweeps::default();
    loop {
        let now: Published = published.borrow_and_update().clone();
        // A state that is still being replayed knows nothing of the newest applications: what it does not name may be needed.
        let current = now.leader || (now.leader_id.is_some() && now.applied == now.committed);
        current_since = current.then(|| current_since.unwrap_or_else(Instant::now));
        let settled_at = current_since.map(|since| if now.leader { since } else { since + SETTLED });
        let wake = match settled_at {
            Some(at) if at <= Instant::now() => {
                if seen.as_ref().is_none_or(|old| !Arc::ptr_eq(old, &now.state)) {
                    let state = &now.state;
                    if seen.as_ref().is_none_or(|old| state.has_forgotten_since(old)) {
                        cluster
                            .soft()
                            .retain(|id| state.application(id).is_some(), |id| state.worker(id).is_some());
                        if let Some(old) = &seen {
                            remove_records(&cluster, &forgotten_records(old, state)).await;
                        }
                        sweeps.forgotten = true;
                    }
                    seen = Some(now.state.clone());
                }
                if sweeps.next().is_none_or(|at| at <= Instant::now()) {
                    sweep(&cluster, &now.state).await;
                    sweeps = Sweeps { last: Some(Instant::now()), forgotten: false };
                }
                sweeps.next()
            }
            later => later,
        };
        tokio::select! {
            () = cluster.stopping().cancelled() => return,
            changed = published.changed() => if changed.is_err() { return },
            () = async {
                match wake {
                    Some(at) => sleep_until(at.into()).await,
                    None => std::future::pending().await,
                }
            } => {}
        }
        tokio::time::sleep(LOOK).await;
    }
}

/// When artifacts are looked through.
#[derive(Debug, Default)]
pub struct Sweeps {
    pub last: Option<Instant>,
    /// Something has been since.
    pub forgotten: bool,
}

impl Sweeps {
    /// `None`: now.
    pub fn next(&self) -> Option<Instant> {
        self.last.map(|at| at + if self.forgotten { SWEEP_PAUSE } else { SWEEP_EVERY })
    }
}

/// What somebody may still ask for. Scripts and programs are only launched while their application is active or standing; its record is read
/// afterwards.
pub fn needed(state: &ClusterState) -> BTreeSet<String> {
    let running = state.launchable_artifacts();
    let records = state.applications().filter_map(|app| app.record.as_ref()).map(|record| &*record.sha256);
    running.chain(records).map(str::to_owned).collect()
}

/// On this master; the leader that forgets has removed its own already ([`crate::history`]). Unlike an upload, whose submission may be on its way, a record that was tied to its application has no other use.
fn forgotten_records(old: &ClusterState, new: &ClusterState) -> Vec<String> {
    let gone = old.finished().filter(|app| new.application(&app.id).is_none());
    gone.filter_map(|app| app.record.as_ref()).map(|record| record.sha256.clone()).collect()
}

/// Records that nobody will ask for again. What cannot be removed is left to a sweep.
pub async fn remove_records(cluster: &Cluster, records: &[String]) {
    if let Err(error) = cluster.artifacts().remove(records).await {
        tracing::warn!(%error, "cannot remove the records of forgotten applications yet");
    }
}

async fn sweep(cluster: &Cluster, state: &ClusterState) {
    match cluster.artifacts().sweep(&needed(state)).await {
        Ok(0) => {}
        Ok(removed) => tracing::info!(removed, "artifacts that no application needs any more"),
        Err(error) => tracing::warn!(%error, "cannot remove old artifacts yet"),
    }
}
