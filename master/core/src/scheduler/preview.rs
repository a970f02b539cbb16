//! What would become of a submission, without submitting it.

use crate::apply::apply;
use crate::command::{Command, Outcome, Rejection};
use crate::scheduler::elastic::Step;
use crate::scheduler::rooms::Rooms;
use crate::scheduler::setbacks::Setbacks;
use crate::scheduler::terms::Terms;
use crate::scheduler::{Reasons, schedule};
use crate::state::{Application, ClusterState};
use firesteel_common::{ApplicationSpec, Secret, WorkerId};
use std::collections::BTreeMap;

/// The decisions that the scheduler would take now, with the application at the end of the queue.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Preview {
    /// Where its driver would go; `None` in client mode, or while it would wait.
    pub driver: Option<WorkerId>,
    /// How many executors each worker would get.
    pub executors: BTreeMap<WorkerId, u32>,
    /// Its place in the queue, if it would wait.
    pub queue_position: Option<u32>,
    /// Why it would not get all that it asks for; empty if it would.
    pub waiting: String,
    /// Whether the alive workers could hold it at all if they were idle.
    pub fits_idle: bool,
}

/// # Errors
/// The rejection that the submission itself would meet.
pub fn preview(state: &ClusterState, spec: ApplicationSpec, now_ms: u64) -> Result<Preview, Rejection> {
    let mut state = state.clone();
    let token = Secret::new("preview");
    let submit = Command::SubmitApplication { spec, token, key: String::new(), ticket: 0, at_ms: now_ms };
    // Nothing else has such an index, and nobody keeps this state.
    let index = u64::MAX;
    let id = match apply(&mut state, index, submit) {
        Outcome::Submitted { id } => id,
        Outcome::Rejected(why) => return Err(why),
        Outcome::Ok => return Ok(Preview::default()),
    };
    let fits_idle = state.application(&id).is_some_and(|app| fits_idle(&state, app, now_ms));
    loop {
        let grants = schedule(&state, now_ms).grants;
        let granted =
            grants.into_iter().filter(|grant| apply(&mut state, index, grant.clone()) == Outcome::Ok);
        if granted.count() == 0 {
            break;
        }
    }
    let mut preview = Preview { fits_idle, ..Preview::default() };
    let Some(app) = state.application(&id) else { return Ok(preview) };
    preview.driver = app.live_driver().map(|(_, driver)| driver.worker.clone());
    for (_, executor) in app.live_executors() {
        *preview.executors.entry(executor.worker.clone()).or_default() += 1;
    }
    if let Some(explanation) = Reasons::of(&state, now_ms).explain(&id) {
        preview.queue_position = explanation.queue_position;
        preview.waiting = explanation.text;
    }
    Ok(preview)
}

fn fits_idle(state: &ClusterState, app: &Application, now_ms: u64) -> bool {
    let rooms = Rooms::of(state);
    let fits = |step| rooms.could_hold(&step, &Terms::of(app, &step, &rooms, &Setbacks::of(state, now_ms)));
    Step::next(app).is_none_or(fits)
}
