//! The tree of queues: how it changes, and which of its leaves takes a submission.

use crate::state::ClusterState;
use firesteel_common::queues::{
    DEFAULT_QUEUE, QueueSpec, Quota, UNSET, is_name, lineage, parent, without_root,
};
use firesteel_common::{ApplicationSpec, DeployMode, Resources, nearest};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The scheduler compares all queues for each grant.
const MAX_QUEUES: usize = 256;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum QueueRefusal {
    #[error("there is no queue {name:?}\nhint: {hint}")]
    Unknown { name: String, hint: String },
    #[error(
        "a queue cannot be called so\nhint: take letters, digits, - and _; etl.nightly is within etl; root is taken, and none is within default"
    )]
    InvalidName,
    #[error("a cluster has at most {MAX_QUEUES} queues")]
    TooMany,
    #[error("somebody else has just changed queue {0}\nhint: look at submit queues, and try again")]
    Changed(String),
    #[error(
        "queue {0} has applications\nhint: submit queues set {0} max-waiting=0 keeps new ones out until those have ended"
    )]
    InUse(String),
    #[error("queue {name} has others within it\nhint: they are {within}")]
    NotALeaf { name: String, within: String },
    #[error("queue {name} would be guaranteed {guaranteed}, and {limited} may have at most {max}")]
    GuaranteeAboveMax { name: String, guaranteed: Quota, limited: String, max: Quota },
    #[error(
        "the queues within {0} would be guaranteed more than it is itself\nhint: raise its guarantee first, or lower theirs"
    )]
    GuaranteeAboveParent(String),
    #[error(
        "{user} may not use queue {name}\nhint: submit queues shows who may use which; --queue NAME chooses one"
    )]
    Forbidden { name: String, user: String },
    #[error(
        "queue {name} is full: max-waiting={max}\nhint: wait until some have started, or choose another --queue"
    )]
    Full { name: String, max: u32 },
    #[error(
        "queue {name} allows {max}, and the application needs {need} to start\nhint: ask for smaller executors, or choose another --queue"
    )]
    TooLarge { name: String, max: Quota, need: Resources },
}

impl ClusterState {
    /// Without any, all applications wait in one line.
    pub fn has_queues(&self) -> bool {
        !self.queues.is_empty()
    }

    pub fn queue(&self, name: &str) -> &QueueSpec {
        self.queues.get(name).map_or(&UNSET, |spec| spec)
    }

    /// Each before those within it.
    pub fn queue_names(&self) -> Vec<&str> {
        let mut names: Vec<&str> = self.queues.keys().map(String::as_str).chain([DEFAULT_QUEUE]).collect();
        names.sort_by(|a, b| a.split('.').cmp(b.split('.')));
        names.dedup();
        names
    }

    /// The sum of the guarantees of the queues within one; with `None`, of those at the top.
    pub fn guaranteed_within(&self, name: Option<&str>) -> Resources {
        Resources::total(self.children(name).map(|child| self.queue(child).guaranteed.or_zero()))
    }

    fn children(&self, name: Option<&str>) -> impl Iterator<Item = &str> {
        self.queues.keys().map(String::as_str).filter(move |child| parent(child) == name)
    }

    fn check_leaf(&self, name: &str) -> Result<(), QueueRefusal> {
        match self.children(Some(name)).collect::<Vec<_>>().join(", ") {
            within if within.is_empty() => Ok(()),
            within => Err(QueueRefusal::NotALeaf { name: name.to_owned(), within }),
        }
    }

    fn check_empty(&self, name: &str) -> Result<(), QueueRefusal> {
        match self.active().any(|app| app.queue() == name) {
            true => Err(QueueRefusal::InUse(name.to_owned())),
            false => Ok(()),
        }
    }

    fn unknown_queue(&self, name: &str) -> QueueRefusal {
        let hint = nearest(name, self.queue_names().into_iter())
            .map_or("submit queues lists them".to_owned(), |near| format!("did you mean {near}?"));
        QueueRefusal::Unknown { name: name.to_owned(), hint }
    }
}

/// Makes or changes a queue, and makes those that it is within.
pub(crate) fn put(
    state: &mut ClusterState,
    name: &str,
    spec: QueueSpec,
    replaces: &QueueSpec,
) -> Result<(), QueueRefusal> {
    let above = || lineage(name).filter(|above| *above != name);
    if !is_name(name)
        || lineage(name).any(|queue| queue == "root")
        || above().any(|queue| queue == DEFAULT_QUEUE)
    {
        return Err(QueueRefusal::InvalidName);
    }
    if state.queue(name) != replaces {
        return Err(QueueRefusal::Changed(name.to_owned()));
    }
    above().try_for_each(|above| state.check_empty(above))?;
    let before = state.queues.clone();
    for above in above() {
        state.queues.entry(above.to_owned()).or_default();
    }
    state.queues.insert(name.to_owned(), Arc::new(spec));
    check_tree(state).inspect_err(|_| state.queues = before)
}

fn check_tree(state: &ClusterState) -> Result<(), QueueRefusal> {
    if state.queues.len() > MAX_QUEUES {
        return Err(QueueRefusal::TooMany);
    }
    for (name, spec) in &state.queues {
        let guaranteed = spec.guaranteed;
        if let Some(limited) =
            lineage(name).find(|queue| !state.queue(queue).max.allows(guaranteed.or_zero()))
        {
            let max = state.queue(limited).max;
            return Err(QueueRefusal::GuaranteeAboveMax {
                name: name.clone(),
                guaranteed,
                limited: limited.to_owned(),
                max,
            });
        }
        if !guaranteed.or_zero().fits(state.guaranteed_within(Some(name))) {
            return Err(QueueRefusal::GuaranteeAboveParent(name.clone()));
        }
    }
    Ok(())
}

/// The default queue stays, without its settings.
pub(crate) fn remove(state: &mut ClusterState, name: &str) -> Result<(), QueueRefusal> {
    if name != DEFAULT_QUEUE {
        state.queues.get(name).ok_or_else(|| state.unknown_queue(name))?;
        state.check_leaf(name)?;
        state.check_empty(name)?;
    }
    state.queues.remove(name);
    Ok(())
}

/// The leaf that takes the submission; empty in a cluster without queues, which takes any name, as Spark's standalone master does.
pub(crate) fn admit(state: &ClusterState, spec: &ApplicationSpec) -> Result<String, QueueRefusal> {
    if !state.has_queues() {
        return Ok(String::new());
    }
    let leaf = chosen(state, spec)?;
    state.check_leaf(leaf)?;
    let driver = (spec.deploy_mode == DeployMode::Cluster).then_some(spec.driver);
    let need = Resources::total(
        driver.into_iter().chain([spec.executor.times(spec.gang().min(spec.executor_target()))]),
    );
    for queue in lineage(leaf) {
        let (rules, name) = (state.queue(queue), queue.to_owned());
        if !rules.users.is_empty() && !rules.users.contains(&spec.user) {
            return Err(QueueRefusal::Forbidden { name, user: spec.user.clone() });
        }
        if let Some(max) = [rules.max, rules.user_max].into_iter().find(|max| !max.allows(need)) {
            return Err(QueueRefusal::TooLarge { name, max, need });
        }
        let waiting = || {
            state.active().filter(|app| !app.has_started() && lineage(app.queue()).any(|own| own == queue))
        };
        if let Some(max) = rules.max_waiting.filter(|max| waiting().count() >= *max as usize) {
            return Err(QueueRefusal::Full { name, max });
        }
    }
    Ok(leaf.to_owned())
}

/// A queue is named by its path, or by its last word if no other has that. Who names none gets the first leaf that names them.
fn chosen<'a>(state: &'a ClusterState, spec: &ApplicationSpec) -> Result<&'a str, QueueRefusal> {
    let (names, asked) = (state.queue_names(), without_root(&spec.queue));
    if asked.is_empty() {
        let is_own =
            |name: &&str| state.queue(name).users.contains(&spec.user) && state.check_leaf(name).is_ok();
        return Ok(names.into_iter().find(is_own).unwrap_or(DEFAULT_QUEUE));
    }
    let by_last_word: Vec<&str> =
        names.iter().copied().filter(|name| name.rsplit('.').next() == Some(asked)).collect();
    match (names.iter().find(|name| **name == asked), by_last_word.as_slice()) {
        (Some(name), _) | (None, [name]) => Ok(name),
        (None, []) => Err(state.unknown_queue(asked)),
        (None, several) => Err(QueueRefusal::Unknown {
            name: asked.to_owned(),
            hint: format!("did you mean {}?", several.join(" or ")),
        }),
    }
}
