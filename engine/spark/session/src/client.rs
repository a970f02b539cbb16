//! What the client of a statement is told while that runs: progress, and the metrics of `df.observe`.

use crate::StatementContext;
use arrow::array::RecordBatch;
use firesteel_spark_plans::Observed;
use firesteel_spark_tree::{Condition, Field};
use std::time::Duration;

/// A client hears something at least this often: proxies close streams that are silent.
pub const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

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
