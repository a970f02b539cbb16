//! How many executors an application is meant to have, and what it lacks next.

use crate::state::Application;
use firesteel_common::Resources;

/// An application goes on with `min` executors and can use up to `max`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExecutorRange {
    pub min: u32,
    pub max: u32,
}

/// What an application needs at the same time to get on.
#[derive(Debug, Clone)]
pub(super) struct Step {
    pub driver: Option<Resources>,
    /// How many executors.
    pub executors: u32,
    /// What each of them takes.
    pub executor: Resources,
    /// Without it the application does not run: it lacks its driver, or some of its least number of executors.
    pub is_start: bool,
}

impl Step {
    /// `None` if the application has all that it can use.
    pub fn next(app: &Application) -> Option<Self> {
        let driver = app.needs_driver().then_some(app.spec.driver);
        if driver.is_none() && app.missing_executors() == 0 {
            return None;
        }
        let (min, live) = (app.executor_range().min, app.executors.live());
        let is_start = driver.is_some() || live < min;
        Some(Self {
            driver,
            executors: if is_start { min.saturating_sub(live) } else { 1 },
            executor: app.spec.executor,
            is_start,
        })
    }

    pub fn total(&self) -> Resources {
        Resources::total(self.driver.into_iter().chain([self.executor.times(self.executors)]))
    }

    /// The step that follows any other.
    pub fn one_more(&self) -> Self {
        Self { driver: None, executors: 1, executor: self.executor, is_start: false }
    }

    /// What a place is looked for first: an executor, or the driver of an application that needs none for its start.
    pub fn first(&self) -> Resources {
        match self.driver {
            Some(driver) if self.executors == 0 => driver,
            _ => self.executor,
        }
    }
}
