//! What the overview says of syncs and of applications that always run.

use super::{PATH, path_of, running_stream};
use crate::View;
use crate::figures::attention::{Item, RECENT_MS};
use crate::format::{count, duration};
use firesteel_master_core::{AlwaysOn, AlwaysState};
use firesteel_master_node::syncs::database_of;

/// Beyond its interval.
const LAG_MAX_MS: u64 = 15 * 60_000;
const QUICK_ENDS_MIN: u32 = 3;

enum Trouble {
    Urgent(String),
    Notable(String),
}

pub fn items(view: &View) -> impl Iterator<Item = Item> {
    view.published.state.always_on().filter_map(|one| {
        let name = &one.spec.name;
        let trouble = trouble(view, one)?;
        let (Trouble::Urgent(what) | Trouble::Notable(what)) = &trouble;

        let (kind, href) = if one.sync.is_some() {
            ("sync", path_of("sync", name))
        } else {
            ("application", PATH.to_owned())
        };
        Some(Item {
            urgent: matches!(trouble, Trouble::Urgent(_)),
            text: format!("the {kind} {name} {what}"),
            href,
        })
    })
}

/// The worst.
fn trouble(view: &View, one: &AlwaysOn) -> Option<Trouble> {
    let state = &view.published.state;
    let has_slot =
        one.run.is_some() && one.sync.as_ref().is_some_and(|sync| database_of(state, sync).is_some());
    match one.state(state) {
        AlwaysState::Failed => return Some(Trouble::Urgent("has failed".to_owned())),
        AlwaysState::Starting if one.quick_ends >= QUICK_ENDS_MIN => {
            return Some(Trouble::Urgent("ends again and again".to_owned()));
        }
        AlwaysState::Stopped if has_slot => {
            return Some(Trouble::Notable("is stopped, so PostgreSQL's log grows".to_owned()));
        }
        _ => {}
    }

    let stream = running_stream(view, one)?;
    if !stream.problem.is_empty() {
        return Some(Trouble::Urgent("waits for its source".to_owned()));
    }
    if stream.lag_ms() > LAG_MAX_MS + one.sync.as_ref().map_or(0, |sync| sync.definition.every_ms) {
        return Some(Trouble::Notable(format!("is {} behind", duration(stream.lag_ms()))));
    }

    stream.events.last().filter(|event| view.now_ms.saturating_sub(event.at_ms) < RECENT_MS)?;
    let totals = stream.totals.unwrap_or_default();
    Some(Trouble::Notable(match (totals.bad_rows, totals.rescued_rows) {
        (0, 0) => "has a new notice".to_owned(),
        (bad, rescued) => format!("has {} bad and {} rescued rows", count(bad), count(rescued)),
    }))
}
