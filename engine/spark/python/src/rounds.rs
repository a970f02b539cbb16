//! A function of rows borrows a process for a round: some batches go there, and their answers come back together.
//!
//! Waking a process costs as much as a fast function takes for a batch. So rounds grow from one batch on, while Python answers all
//! of theirs. It leaves the rest unanswered when a round takes long or its answers are large (`firesteel/worker/channel.py`).

use crate::exchange::Exchange;
use crate::fork_server::ForkServer;
use arrow::array::RecordBatch;
use datafusion::error::Result;
use futures::stream::{self, BoxStream, Fuse};
use futures::{Stream, StreamExt};
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};
use tokio::sync::{Semaphore, mpsc};

const BATCHES_MAX: usize = 64;
/// No batch joins those that hold so much, or that have waited so long. More would leave a core's own cache.
const HELD_BYTES: usize = 768 << 10;
const GATHERING: Duration = Duration::from_millis(10);

struct Rounds {
    exchange: Exchange,
    server: Arc<ForkServer>,
    input: Fuse<BoxStream<'static, Result<RecordBatch>>>,
    unanswered: Vec<RecordBatch>,
    /// Of batches in the next round, at most.
    length: usize,
    answers: mpsc::Sender<Result<RecordBatch>>,
    answered: mpsc::Receiver<Result<RecordBatch>>,
    /// An error comes after the rows before it: a LIMIT may never ask for it.
    outcome: Result<()>,
}

pub fn answers(
    exchange: Exchange,
    server: Arc<ForkServer>,
    input: BoxStream<'static, Result<RecordBatch>>,
) -> impl Stream<Item = Result<RecordBatch>> {
    // A round's rows bound its answers.
    let (answers, answered) = mpsc::channel(Semaphore::MAX_PERMITS);
    let (input, unanswered) = (input.fuse(), Vec::new());
    let rounds =
        Rounds { exchange, server, input, unanswered, length: 1, answers, answered, outcome: Ok(()) };
    stream::try_unfold(Box::new(rounds), Rounds::next)
}

impl Rounds {
    async fn next(mut self: Box<Self>) -> Result<Option<(RecordBatch, Box<Self>)>> {
        loop {
            if let Ok(answer) = self.answered.try_recv() {
                return Ok(Some((answer?, self)));
            }
            // A function above stops gathering here, before this one takes a process. So a chain of functions shares one.
            tokio::task::yield_now().await;
            // Asked without waiting, a function below would begin a round beside this one's.
            if self.unanswered.is_empty() {
                self.gather().await;
            }
            if self.unanswered.is_empty() {
                return self.outcome.map(|()| None);
            }
            let round = &self.unanswered[..self.length.min(self.unanswered.len())];
            match Box::pin(self.exchange.round(&self.server, round, &self.answers)).await {
                Ok(done) => {
                    self.length = if done == round.len() { BATCHES_MAX.min(2 * self.length) } else { done };
                    self.unanswered.drain(..done);
                }
                Err(error) => (self.outcome, self.unanswered) = (Err(error), Vec::new()),
            }
        }
    }

    /// Waits for one batch, and takes those that are ready behind it.
    async fn gather(&mut self) {
        let mut held = 0;
        let mut since = Instant::now();
        while self.outcome.is_ok() && self.unanswered.len() < self.length && held < HELD_BYTES {
            let next = if self.unanswered.is_empty() {
                let first = self.input.next().await;
                since = Instant::now();
                first
            } else if since.elapsed() < GATHERING
                && let Poll::Ready(next) = futures::poll!(self.input.next())
            {
                next
            } else {
                None
            };
            match next {
                Some(Ok(batch)) => {
                    held += batch.get_array_memory_size();
                    self.unanswered.push(batch);
                }
                Some(Err(error)) => self.outcome = Err(error),
                None => break,
            }
        }
    }
}
