//! The leader's part: writes the records of what has ended, and has the cluster forget what is too old or too much.

use super::{MAX_RECORD_BYTES, compose, pack};
use crate::actions::store;
use crate::cluster::{Cluster, now_ms};
use crate::soft::DriverSigns;
use crate::tidying::remove_records;
use firesteel_common::ApplicationId;
use firesteel_master_core::{ClusterState, Command, HistoryBounds, Outcome, history_excess};
use firesteel_retry::Backoff;
use futures::StreamExt;
use futures::stream;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use tonic::Status;

/// A driver that is still connected after its application's end may have a last word on the way; for so long it is waited for.
const LAST_WORD: Duration = Duration::from_secs(2);
const LAST_WORD_LOOK: Duration = Duration::from_millis(50);
/// After a record could not be stored: too few masters are up, or a disk is full. Doubles while that lasts.
const RETRY_FIRST: Duration = Duration::from_secs(10);
const RETRY_MAX: Duration = Duration::from_secs(160);
/// What is too old must have been so for so long by a clock that does not leap: the time of day may have, and is set right again.
pub const OVERDUE: Duration = Duration::from_secs(3600);
/// Ages are looked at so often even if nothing happens.
const AGES_LOOK: Duration = Duration::from_secs(600);
/// Before it is looked again which applications still need one.
const WRITES_PER_LOOK: usize = 64;
const WRITES_AT_ONCE: usize = 8;
/// A command names no more at once.
const MAX_FORGOTTEN: usize = 200;

/// Runs until the master stops. Acts only while this master leads.
pub async fn keep(cluster: Cluster, bounds: HistoryBounds) {
    let mut published = cluster.published();
    // When this leader first saw the end of an application whose record is missing.
    let mut ends: BTreeMap<ApplicationId, Instant> = BTreeMap::new();
    let mut overdue = Overdue::default();
    let mut not_before = Instant::now();
    let mut backoff = Backoff::new(RETRY_FIRST, RETRY_MAX);
    loop {
        let now = published.borrow_and_update().clone();
        let mut pause = AGES_LOOK;
        if now.leader {
            // First: what has no place in the history needs no record.
            let excess = overdue.excess(&now.state, bounds, now_ms(), Instant::now());
            if !excess.is_empty() {
                forget(&cluster, excess.iter().take(MAX_FORGOTTEN).cloned().collect()).await;
            }
            let excess: BTreeSet<_> = excess.iter().collect();
            let lacking =
                now.state.finished().filter(|app| app.record.is_none() && !excess.contains(&app.id));
            let lacking: Vec<_> = lacking.map(|app| app.id.clone()).collect();
            ends.retain(|id, _| lacking.contains(id));
            let (last_words, due): (Vec<_>, Vec<_>) = lacking.into_iter().partition(|id| {
                let since = ends.entry(id.clone()).or_insert_with(Instant::now);
                cluster.soft().driver(id) == DriverSigns::Attached && since.elapsed() < LAST_WORD
            });
            if !last_words.is_empty() || due.len() > WRITES_PER_LOOK {
                pause = pause.min(LAST_WORD_LOOK);
            }
            let wait = not_before.saturating_duration_since(Instant::now());
            if !due.is_empty() && !wait.is_zero() {
                pause = pause.min(wait);
            } else if write_all(&cluster, due).await {
                backoff.reset();
            } else {
                let retry = backoff.pause();
                not_before = Instant::now() + retry;
                pause = pause.min(retry);
            }
        } else {
            ends.clear();
            overdue = Overdue::default();
        }
        tokio::select! {
            () = cluster.stopping().cancelled() => return,
            changed = published.changed() => if changed.is_err() { return },
            () = tokio::time::sleep(pause) => {}
        }
        // A busy cluster's state changes hundreds of times a second: one look is for many of them.
        tokio::time::sleep(LAST_WORD_LOOK).await;
    }
}

/// Since when this leader has found ended applications too old.
#[derive(Debug, Default)]
pub struct Overdue(BTreeMap<ApplicationId, Instant>);

impl Overdue {
    /// What shall be forgotten now: what is too much at once, what is too old only after [`OVERDUE`].
    pub fn excess(
        &mut self,
        state: &ClusterState,
        bounds: HistoryBounds,
        now_ms: u64,
        now: Instant,
    ) -> Vec<ApplicationId> {
        // Nothing has an age at the beginning of time.
        let mut excess = history_excess(state, bounds, 0);
        let too_much: BTreeSet<_> = excess.iter().cloned().collect();
        let too_old = history_excess(state, bounds, now_ms).into_iter().filter(|id| !too_much.contains(id));
        self.0 = too_old.map(|id| (id.clone(), self.0.get(&id).copied().unwrap_or(now))).collect();
        excess.extend(self.0.iter().filter(|(_, since)| now - **since >= OVERDUE).map(|(id, _)| id.clone()));
        excess
    }
}

async fn forget(cluster: &Cluster, applications: Vec<ApplicationId>) {
    let count = applications.len();
    // All that there are: only this task makes records. Who looks at states now and then may never have seen the newest.
    let state = cluster.state();
    let records = applications.iter().filter_map(|id| state.application(id)?.record.as_ref());
    let records: Vec<String> = records.map(|record| record.sha256.clone()).collect();
    match cluster.change(Command::ForgetApplications { applications, at_ms: now_ms() }).await {
        // Only then: of those that are not forgotten somebody may still read the records.
        Ok(Ok(_)) => {
            tracing::info!(count, "forgotten: more ended applications than shall be kept");
            remove_records(cluster, &records).await;
        }
        refused => tracing::debug!(?refused, "cannot forget old applications yet"),
    }
}

/// The records of some of them, the first ones. Whether all of these are written.
async fn write_all(cluster: &Cluster, due: Vec<ApplicationId>) -> bool {
    let writing = due.into_iter().take(WRITES_PER_LOOK).map(|id| async move {
        let written = write(cluster, &id).await;
        if let Err(status) = &written {
            tracing::warn!(application = %id, reason = status.message(), "cannot keep a record of its work yet");
        }
        written.is_ok()
    });
    // Most of it is waiting for disks, which they can do together.
    let mut written = stream::iter(writing).buffer_unordered(WRITES_AT_ONCE);
    let mut all = true;
    while let Some(is_written) = written.next().await {
        // One that cannot be written keeps none of the others from it.
        all &= is_written;
    }
    all
}

/// Composes the record, has a majority store it, and ties it to its application.
async fn write(cluster: &Cluster, id: &ApplicationId) -> Result<(), Status> {
    let state = cluster.state();
    let Some(app) = state.application(id).cloned() else { return Ok(()) };
    // Of a driver that told another leader nothing is known here but what the state says.
    let progress = cluster.soft().latest_progress(id);
    let mut consumption = std::sync::Arc::unwrap_or_clone(cluster.soft().consumption(id));
    let outputs = super::outputs::fetch(cluster, &state, &app, &mut consumption).await;
    let composed = tokio::task::spawn_blocking(move || {
        let lines = compose(&state, &app, progress.as_deref(), &consumption, now_ms(), MAX_RECORD_BYTES)?;
        let mut packed = pack(&lines)?;
        if !outputs.logs.is_empty() {
            packed.extend(pack(&prost::Message::encode_to_vec(&outputs))?);
        }
        std::io::Result::Ok(packed)
    });
    let packed = composed.await.map_err(|e| Status::internal(e.to_string()))?;
    let packed = packed.map_err(|e| Status::internal(e.to_string()))?;
    let (sha256, bytes) = (store(cluster, &packed).await?, packed.len() as u64);
    let command = Command::RecordApplication {
        application: id.clone(),
        sha256: sha256.clone(),
        bytes,
        at_ms: now_ms(),
    };
    match cluster.change(command).await? {
        Ok(Outcome::Ok) => tracing::debug!(application = %id, bytes, "its record is kept"),
        // It has one by now, or is forgotten.
        Ok(_) | Err(_) => {
            tracing::debug!(application = %id, "its record comes too late");
            let is_used = cluster
                .state()
                .application(id)
                .and_then(|app| app.record.as_ref().map(|r| r.sha256 == sha256));
            if is_used != Some(true) {
                remove_records(cluster, &[sha256]).await;
            }
        }
    }
    // From now on the record answers, here as on every other master.
    cluster.soft().forget_progress(id);
    Ok(())
}
