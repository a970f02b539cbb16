//! What an operator can act on. A failed application is its user's affair.

use firesteel_common::WorkerStatus;
use firesteel_master_core::{ClusterState, Reason, Reasons};
use firesteel_master_node::consensus::MembersView;
use firesteel_master_node::membership::alive;
use std::time::Instant;

/// What has ended longer ago is history.
pub const RECENT_MS: u64 = 3_600_000;
/// An application whose executors have died so often in a row is in trouble.
const QUICK_ENDS_MIN: u32 = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Item {
    /// Something is lost or stands still; else it only may.
    pub urgent: bool,
    pub text: String,
    /// Where there is more about it.
    pub href: String,
}

pub fn attention(
    state: &ClusterState,
    why: &Reasons<'_>,
    members: &MembersView,
    now: Instant,
    now_ms: u64,
) -> Vec<Item> {
    let mut items = Vec::new();
    let mut note = |urgent: bool, text: String, href: String| items.push(Item { urgent, text, href });
    if members.leading && members.voters.len() > 1 {
        let silent = members.voters.difference(&alive(members, now)).count();
        if silent > 0 {
            note(true, format!("{} silent", count(silent, "master is", "masters are")), "/masters".into());
        }
    }
    let recent = |at_ms: u64| now_ms.saturating_sub(at_ms) < RECENT_MS;
    for worker in state.workers() {
        let href = format!("/worker/{}", worker.id);
        match worker.status {
            WorkerStatus::Dead if recent(worker.status_changed_ms) => {
                note(true, format!("{} has gone silent", worker.id), href);
            }
            WorkerStatus::Alive if worker.draining => {
                let left = count(worker.live.len(), "process is", "processes are");
                note(false, format!("{} is being drained, {left} left", worker.id), href);
            }
            _ => {}
        }
        if let Some(failure) = worker.launch_failure.as_ref().filter(|_| worker.takes_work())
            && recent(failure.at_ms)
        {
            let text = format!("{}: {}", worker.id, failure.in_words());
            note(failure.is_general, text, format!("/worker/{}", worker.id));
        }
    }
    for app in state.active() {
        let href = format!("/app/{}", app.id);
        if why.reason(&app.id) == Some(Reason::TooLarge) && state.workers().any(|worker| worker.takes_work())
        {
            note(true, format!("{} can run on none of the workers", app.id), href.clone());
        }
        if app.quick_ends >= QUICK_ENDS_MIN {
            note(
                true,
                format!("executors of {} keep ending: {} in a row", app.id, app.quick_ends),
                href.clone(),
            );
        }
        if app.driver_failures > 0 {
            note(false, format!("the driver of {} has been started again", app.id), href);
        }
    }
    for standing in
        state.standing().filter(|standing| standing.due_ms.is_some() && !standing.missed.is_empty())
    {
        note(
            false,
            format!("{} has missed a run: {}", standing.spec.name, standing.missed),
            "/queues".into(),
        );
    }
    items.sort_by_key(|item| !item.urgent);
    items
}

fn count(number: usize, one: &str, many: &str) -> String {
    format!("{number} {}", if number == 1 { one } else { many })
}
