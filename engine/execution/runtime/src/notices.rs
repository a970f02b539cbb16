//! What a user should know of a statement that runs all the same: files that are passed by, text where numbers were expected.

use datafusion::catalog::Session;
use datafusion::prelude::SessionContext;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

/// So many are told of one application: who has read these has something to do.
pub const TOLD_MAX: usize = 50;
const CHARS_MAX: usize = 500;

type Tell = Box<dyn Fn(String) + Send + Sync>;

/// Takes notices from whoever plans a statement, and tells each text once.
pub struct Notices {
    tell: Tell,
    told: Mutex<BTreeSet<String>>,
}

impl Notices {
    /// Has those of a session go to `tell`.
    pub fn attach(session: &SessionContext, tell: impl Fn(String) + Send + Sync + 'static) {
        let notices = Arc::new(Self { tell: Box::new(tell), told: Mutex::default() });
        session.state_ref().write().config_mut().set_extension(notices);
    }

    fn say(&self, notice: String) {
        let mut told = self.told.lock().unwrap_or_else(PoisonError::into_inner);
        if told.len() < TOLD_MAX && told.insert(notice.clone()) {
            (self.tell)(notice);
        }
    }
}

/// One sentence or two, without a line break, in a user's words, and with the name of the table or file that it is about. May be
/// called with the same one for every query.
pub fn say(session: &dyn Session, notice: &str) {
    if let Some(notices) = session.config().get_extension::<Notices>() {
        notices.say(notice.chars().take(CHARS_MAX).collect());
    }
}
