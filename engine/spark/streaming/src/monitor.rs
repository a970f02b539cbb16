//! Keeps a query's status up to date, and retries while its servers are away.

use firesteel_spark_session::{BatchStatus, EngineSession, PartitionLag, StatementContext, StreamStatus};
use firesteel_spark_tree::Condition;
use std::sync::Arc;
use std::time::{Duration, Instant};

const BATCHES_SHOWN: usize = 100;

pub struct Monitor {
    pub status: StreamStatus,
    engine: Arc<dyn EngineSession>,
    /// A query that is meant to end does not wait for brokers that are away, and has no lag.
    is_endless: bool,
    lag_due: Instant,
}

impl Monitor {
    /// The lag is measured at most so often, and takes at most a twentieth of the time.
    pub const LAG_INTERVAL: Duration = Duration::from_secs(2);

    pub fn new(engine: Arc<dyn EngineSession>, status: StreamStatus, is_endless: bool) -> Self {
        engine.stream_changed(&status);
        Self { status, engine, is_endless, lag_due: Instant::now() }
    }

    /// Repeats a step while a broker or a database is away.
    pub fn retry<T>(
        &mut self,
        cx: &StatementContext<'_>,
        mut step: impl FnMut() -> Result<T, Condition>,
    ) -> Result<T, Condition> {
        loop {
            match step() {
                Err(error)
                    if self.is_endless
                        && cx.connectors().all().any(|connector| connector.is_unreachable(&error)) =>
                {
                    self.set_problem(error.message);
                    cx.wait(async { tokio::time::sleep(Duration::from_millis(100)).await })?;
                }
                outcome => return outcome.inspect(|_| self.set_problem(String::new())),
            }
        }
    }

    fn set_problem(&mut self, problem: String) {
        if self.status.problem != problem {
            self.status.problem = problem;
            self.engine.stream_changed(&self.status);
        }
    }

    pub fn measure_lag(&mut self, measure: impl FnOnce() -> Result<Vec<PartitionLag>, Condition>) {
        let began = Instant::now();
        if !self.is_endless || began < self.lag_due {
            return;
        }
        // The next batch meets the same error, and decides about it.
        match measure() {
            Ok(lag) if lag.is_empty() => {}
            Ok(lag) => {
                (self.status.lag, self.status.problem) = (lag, String::new());
                self.engine.stream_changed(&self.status);
                self.lag_due = began + Self::LAG_INTERVAL.max(began.elapsed() * 20);
            }
            Err(error) => {
                self.set_problem(error.message);
                self.lag_due = Instant::now() + Self::LAG_INTERVAL;
            }
        }
    }

    pub fn batch_ended(&mut self, batch: BatchStatus, bad_rows: u64) {
        let status = &mut self.status;
        (status.batches, status.rows, status.bad_rows) =
            (status.batches + 1, status.rows + batch.rows, status.bad_rows + bad_rows);
        status
            .recent
            .push_back(BatchStatus { lag: status.lag.iter().map(|lag| lag.messages).sum(), ..batch });
        status.recent.drain(..status.recent.len().saturating_sub(BATCHES_SHOWN));
        self.engine.stream_changed(status);
    }

    pub fn end(&mut self, failure: Option<&Condition>) {
        (self.status.is_active, self.status.problem) =
            (false, failure.map(|cause| cause.message.clone()).unwrap_or_default());
        self.engine.stream_changed(&self.status);
    }
}
