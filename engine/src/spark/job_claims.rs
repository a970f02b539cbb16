//! Which operation a job belongs to. Its updates of accumulators go with that one's answer, so an action returns with all of them.
//!
//! What is left when an operation ends, as of a stream's batch, goes with the next answer of any.

use firesteel_operators::JobFilter;
use firesteel_runtime::panics::lock;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use uuid::Uuid;

/// Those of one operation. The default is of none, and claims nothing.
#[derive(Default)]
pub struct JobClaims {
    operation: Option<Uuid>,
    operations_by_job: Arc<Mutex<HashMap<u32, Uuid>>>,
}

impl JobClaims {
    pub fn for_operation(&self) -> Self {
        Self { operation: Some(Uuid::new_v4()), operations_by_job: Arc::clone(&self.operations_by_job) }
    }

    pub fn claim(&self, job: u32) {
        lock(&self.operations_by_job).extend(self.operation.map(|operation| (job, operation)));
    }

    /// It looks when it is called, because others go on claiming.
    pub fn not_of_others(&self) -> JobFilter {
        let own = self.operation;
        let operations = Arc::clone(&self.operations_by_job);
        Box::new(move |job| lock(&operations).get(&job).is_none_or(|operation| Some(*operation) == own))
    }
}

impl Drop for JobClaims {
    fn drop(&mut self) {
        lock(&self.operations_by_job).retain(|_, operation| Some(*operation) != self.operation);
    }
}
