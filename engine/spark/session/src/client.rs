//! What the client of a statement is told while that runs: progress, and the metrics of `df.observe`.

use crate::StatementContext;
use crate::extensions::lock;
use crate::session::Session;
use arrow::array::RecordBatch;
use firesteel_spark_plans::Observed;
use firesteel_spark_tree::{Condition, Field};
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

/// A client hears something at least this often: proxies close streams that are silent.
pub const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// The plan ids of the `Observation`s that have their values. Later actions spare the query for them.
#[derive(Default)]
struct FinishedObservations(Mutex<BTreeSet<i64>>);

impl Session {
    /// Takes the ids that `binding.py` releases for observations, and ignores others.
    pub(crate) fn release_observation(&self, id: &str) {
        if let Some(Ok(plan_id)) = id.strip_prefix("observation-").map(str::parse) {
            lock(&self.extensions.get::<FinishedObservations>().0).insert(plan_id);
        }
    }

    pub(crate) fn has_observed(&self, plan_id: i64) -> bool {
        lock(&self.extensions.get::<FinishedObservations>().0).contains(&plan_id)
    }
}

pub trait Client {
    fn send_progress(&self, progress: JobProgress) -> Result<(), Condition>;

    fn send_metrics(&self, metrics: &[MetricsRow]) -> Result<(), Condition>;
}

#[derive(Debug, Default)]
pub struct JobProgress {
    pub stages: Vec<StageProgress>,
    pub running_tasks: i64,
    /// The job's address in the web UI.
    pub page: String,
    pub permille: u32,
    pub waiting_reason: String,
}

#[derive(Debug)]
pub struct StageProgress {
    pub id: i64,
    pub tasks: i64,
    pub completed_tasks: i64,
    pub input_bytes: i64,
}

/// The result of one `df.observe`.
pub struct MetricsRow {
    pub name: String,
    pub plan_id: i64,
    pub fields: Vec<Field>,
    pub row: RecordBatch,
}

impl StatementContext<'_> {
    /// Computes the metrics, each by a query of its own, and sends them.
    pub fn report(&self, observed: &[Observed]) -> Result<(), Condition> {
        let Some(client) = self.client.filter(|_| !observed.is_empty()) else { return Ok(()) };

        let mut rows = Vec::new();
        for Observed { name, plan_id, metrics } in observed {
            if self.session.has_observed(*plan_id) {
                continue;
            }
            for row in self.collect(metrics)?.into_iter().filter(|batch| batch.num_rows() > 0) {
                rows.push(MetricsRow {
                    name: name.clone(),
                    plan_id: *plan_id,
                    fields: metrics.fields(),
                    row,
                });
            }
        }
        client.send_metrics(&rows)
    }
}
