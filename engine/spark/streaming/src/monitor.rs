//! Keeps a query's status up to date, and retries while its servers are away.

use crate::history;
use firesteel_spark_session::connector::InputCounts;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::{BatchStatus, EngineSession, PartitionLag, StatementContext, StreamStatus};
use firesteel_spark_tree::Condition;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

/// So that short batches do not each write one more file.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);

pub struct Monitor {
    pub status: StreamStatus,
    engine: Arc<dyn EngineSession>,
    /// A query that is meant to end does not wait for brokers that are away, and has no lag.
    is_endless: bool,
    lag_due: Instant,
    checkpoint: Directory,
    /// Since when the history has had changes that are not saved.
    unsaved_since: Option<Instant>,
    pub event_sender: mpsc::Sender<String>,
    events: mpsc::Receiver<String>,
}

impl Monitor {
    /// The lag is measured at most so often, and takes at most a twentieth of the time.
    pub const LAG_INTERVAL: Duration = Duration::from_secs(2);

    pub fn new(
        engine: Arc<dyn EngineSession>,
        mut status: StreamStatus,
        checkpoint: Directory,
        is_endless: bool,
    ) -> Self {
        status.history = history::load(&checkpoint);
        engine.stream_changed(&status);

        let (event_sender, events) = mpsc::channel();
        Self {
            status,
            engine,
            is_endless,
            lag_due: Instant::now(),
            checkpoint,
            unsaved_since: None,
            event_sender,
            events,
        }
    }

    /// Takes new events, and saves changes that are so old.
    fn save_history(&mut self, delay: Duration) {
        for text in self.events.try_iter() {
            history::add_event(&mut self.status.history, &text);
            self.unsaved_since.get_or_insert_with(Instant::now);
        }
        if self.unsaved_since.take_if(|since| since.elapsed() >= delay).is_some() {
            history::save(&self.checkpoint, &self.status.history);
        }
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
        self.save_history(SAVE_INTERVAL);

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

    /// Only a sync has `counts`. It is stopped by a kill, so they are saved at once.
    pub fn batch_ended(&mut self, batch: BatchStatus, counts: Option<InputCounts>) {
        let status = &mut self.status;
        status.batches += 1;
        status.rows += batch.rows;
        status.bad_rows += counts.unwrap_or_default().bad_rows;

        let lag = status.lag.iter().map(|lag| lag.messages).sum();
        history::add_batch(&mut status.history, BatchStatus { lag, ..batch }, counts.unwrap_or_default());
        self.unsaved_since.get_or_insert_with(Instant::now);
        self.save_history(if counts.is_some() { Duration::ZERO } else { SAVE_INTERVAL });
        self.engine.stream_changed(&self.status);
    }

    pub fn end(&mut self, failure: Option<&Condition>) {
        if let Some(cause) = failure {
            let _ = self.event_sender.send(cause.message.clone());
        }
        self.save_history(Duration::ZERO);

        (self.status.is_active, self.status.problem) =
            (false, failure.map(|cause| cause.message.clone()).unwrap_or_default());
        self.engine.stream_changed(&self.status);
    }
}
