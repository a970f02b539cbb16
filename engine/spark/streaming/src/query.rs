//! One run of a streaming query, as its client's commands and its own thread share it.

use super::callbacks::Callbacks;
use datafusion::logical_expr::LogicalPlan;
use firesteel_spark_tree::Condition;
use std::collections::VecDeque;
use tokio::sync::watch;

pub struct StreamingQuery {
    /// The same in each run from one checkpoint.
    pub id: String,
    pub run_id: String,
    pub name: Option<String>,
    pub status: watch::Sender<Status>,
    pub cancelled: watch::Sender<bool>,
    pub callbacks: Option<Callbacks>,
}

#[derive(Default)]
pub struct Status {
    pub message: &'static str,
    pub is_data_available: bool,
    pub is_trigger_active: bool,
    pub end: Option<Result<(), Condition>>,
    /// Of a failure, without the query's ids.
    pub cause: Option<Condition>,
    /// As JSON, the newest last.
    pub progress: VecDeque<String>,
    /// How often `processAllAvailable` has been called.
    pub asked: u64,
    /// How many of these calls came before a trigger that found nothing to do.
    pub drained: u64,
    /// What the last batch gave to the sink.
    pub plan: Option<LogicalPlan>,
}

impl StreamingQuery {
    pub fn is_active(&self) -> bool {
        self.status.borrow().end.is_none()
    }

    pub fn failure(&self) -> Option<Condition> {
        self.status.borrow().end.clone()?.err()
    }

    pub async fn until(&self, holds: impl Fn(&Status) -> bool) {
        // It has the sender, so the channel stays open.
        let _ = self.status.subscribe().wait_for(|status| status.end.is_some() || holds(status)).await;
    }

    pub async fn ended(&self) {
        self.until(|_| false).await;
    }

    pub async fn stop(&self) {
        self.cancelled.send_replace(true);
        self.ended().await;
    }

    pub async fn process_all_available(&self) {
        let mut asked = 0;
        self.status.send_modify(|status| {
            status.asked += 1;
            asked = status.asked;
        });
        self.until(|status| status.drained >= asked).await;
    }

    /// What its client is told of a failure.
    pub fn failed(&self, cause: &Condition) -> Condition {
        let message =
            format!("Query [id = {}, runId = {}] terminated with exception: {cause}", self.id, self.run_id);
        Condition::new("STREAM_FAILED", "XXKST", message)
            .raised_as("org.apache.spark.sql.streaming.StreamingQueryException")
    }
}
