//! Rows of a query on their way to whoever asked for them.

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt};
use std::future::ready;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::{mpsc, oneshot};

/// What a query gives.
#[derive(Debug, Clone)]
pub enum Output {
    /// Once, before the first batch.
    Schema(SchemaRef),
    Batch(RecordBatch),
}

/// Takes what a query gives.
#[derive(Debug)]
pub struct Outputs {
    /// `None`: nobody wants it.
    to: Option<mpsc::Sender<Output>>,
    begun: AtomicBool,
}

/// The reader went away, and the query with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("nobody reads the rows any more")]
pub struct Unread;

impl Outputs {
    /// For rows that stay where they are.
    pub fn nowhere() -> Self {
        Self { to: None, begun: AtomicBool::new(false) }
    }

    /// Waits until the reader has room for it.
    pub async fn send(&self, output: Output) -> Result<(), Unread> {
        let Some(to) = &self.to else { return Ok(()) };
        self.begun.store(true, Ordering::Relaxed);
        to.send(output).await.map_err(|_| Unread)
    }

    /// Whether the reader has seen anything: then the query cannot start again.
    pub fn have_begun(&self) -> bool {
        self.begun.load(Ordering::Relaxed)
    }
}

/// What `run` sends, and its error in the end. It goes on only while it is read; dropped, it is cancelled.
pub fn outputs<'a, E, F>(run: impl FnOnce(Outputs) -> F) -> BoxStream<'a, Result<Output, E>>
where
    E: Send + 'a,
    F: Future<Output = Result<(), E>> + Send + 'a,
{
    let (sender, mut receiver) = mpsc::channel(1);
    let sent = stream::poll_fn(move |context| receiver.poll_recv(context)).map(Ok);
    let run = run(Outputs { to: Some(sender), begun: AtomicBool::new(false) });
    // The error waits until all is read that came before it.
    let (failed, failure) = oneshot::channel();
    let running = async move {
        if let Err(error) = run.await {
            let _ = failed.send(error);
        }
    };
    let sent = stream::select(sent, running.into_stream().filter_map(|()| ready(None)));
    let failure = failure.into_stream().filter_map(|failure| ready(failure.ok().map(Err)));
    sent.chain(failure).boxed()
}
