//! Options of stores that a running application sets, as a notebook does with a bucket's keys. They count for all its sessions, and
//! go to executors with each query.

use super::aws::lending::{self, Loans};
use crate::panics::lock;
use base64::prelude::{BASE64_STANDARD, Engine};
use datafusion::error::{DataFusionError, Result};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::SystemTime;

/// The header with [`for_executors`]. It is apart from all that is shown.
pub const HEADER: &str = "x-firesteel-stores";

/// Options by their names. An empty value removes one.
type Overlay = BTreeMap<String, String>;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Changes {
    /// `None` while there are none.
    pub made_at: Option<SystemTime>,
    latest: Overlay,
    /// By their roots, the stores that have answered, with what had been changed by then. Such a store stays the same server:
    /// a write whose tasks and commit went to different ones would lose rows.
    reached: BTreeMap<String, Overlay>,
}

#[derive(Serialize, Deserialize)]
struct Message {
    changes: Changes,
    loans: Loans,
}

static CURRENT: LazyLock<Mutex<Arc<Changes>>> = LazyLock::new(Mutex::default);
/// In the driver.
static REACHED: Mutex<BTreeMap<String, Overlay>> = Mutex::new(BTreeMap::new());

pub(super) fn current() -> Arc<Changes> {
    Arc::clone(&lock(&CURRENT))
}

/// `options` have no prefix.
pub fn set(options: impl IntoIterator<Item = (String, String)>) {
    let mut current = lock(&CURRENT);
    let mut latest = current.latest.clone();
    latest.extend(options);
    if latest != current.latest {
        // The clock may have been set back.
        let made_at = current
            .made_at
            .map(|last| last + std::time::Duration::from_nanos(1))
            .max(Some(SystemTime::now()));
        *current = Arc::new(Changes { made_at, latest, reached: lock(&REACHED).clone() });
    }
}

impl Changes {
    /// The application's options as they are now.
    pub fn applied_to(&self, options: &[(String, String)]) -> Vec<(String, String)> {
        applied(&self.latest, options)
    }

    /// As they were when this store last answered.
    pub fn when_reached(&self, root: &str, options: &[(String, String)]) -> Option<Vec<(String, String)>> {
        Some(applied(self.reached.get(root)?, options))
    }

    /// Call it when a store answers that was opened with these changes.
    pub fn note_reached(&self, root: &str) {
        lock(&REACHED).insert(root.to_owned(), self.latest.clone());
    }
}

fn applied(overlay: &Overlay, options: &[(String, String)]) -> Vec<(String, String)> {
    // A token belongs to the key that it came with.
    let is_stale = |name: &str| {
        let key = name.strip_suffix("session.token").map(|start| format!("{start}access.key"));
        let key = key.or((name == "aws_session_token").then(|| "aws_access_key_id".to_owned()));
        key.is_some_and(|key| overlay.contains_key(&key))
    };
    let kept = options.iter().filter(|(name, _)| !overlay.contains_key(name) && !is_stale(name)).cloned();
    kept.chain(overlay.clone().into_iter().filter(|(_, value)| !value.is_empty())).collect()
}

/// The changes, and the keys that this process lends. `None` if there are neither.
pub fn for_executors() -> Option<String> {
    let message = Message { changes: Changes::clone(&current()), loans: lending::offered() };
    let is_needed = message.changes.made_at.is_some() || !message.loans.is_empty();
    is_needed.then(|| BASE64_STANDARD.encode(serde_json::json!(message).to_string()))
}

pub fn receive(header: &[u8]) -> Result<()> {
    let message = BASE64_STANDARD.decode(header).ok().and_then(|json| serde_json::from_slice(&json).ok());
    let Message { changes, loans } = message
        .ok_or_else(|| DataFusionError::Internal("the options of stores cannot be read".to_owned()))?;

    lending::borrow(loans);
    let mut current = lock(&CURRENT);
    if changes.made_at > current.made_at {
        *current = Arc::new(changes);
    }
    Ok(())
}
