//! The rows of a query on executors, as a stream.

use crate::error::ClientError;
use crate::link::MasterView;
use crate::query_output::Output;
use crate::{DriverSession, backend, wait_for_stop};
use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::common::runtime::SpawnedTask;
use datafusion::logical_expr::LogicalPlan;
use futures::{Stream, StreamExt};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};

/// The rows of a query, as they are made. Dropped, the query is cancelled.
pub struct QueryRows {
    schema: SchemaRef,
    batches: mpsc::Receiver<Result<RecordBatch, ClientError>>,
    _query: SpawnedTask<()>,
}

impl QueryRows {
    /// Starts the query as job `number`, and returns when its first rows are there, or it is known that there are none.
    pub(super) async fn of(
        session: DriverSession,
        plan: LogicalPlan,
        number: u32,
        view: watch::Receiver<MasterView>,
    ) -> Result<Self, ClientError> {
        let (begun, schema) = oneshot::channel();
        let (rows, batches) = mpsc::channel(1);
        let _query = SpawnedTask::spawn(run(session, plan, number, view, begun, rows));
        match schema.await {
            Ok(schema) => Ok(Self { schema: schema?, batches, _query }),
            Err(_) => Err(ClientError::Ended("the query was dropped before it had begun".to_owned())),
        }
    }

    pub fn schema(&self) -> &SchemaRef {
        &self.schema
    }
}

impl Stream for QueryRows {
    type Item = Result<RecordBatch, ClientError>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().batches.poll_recv(context)
    }
}

/// Runs in a task of its own: a query that is not read holds nothing that others wait for.
async fn run(
    session: DriverSession,
    plan: LogicalPlan,
    number: u32,
    view: watch::Receiver<MasterView>,
    begun: oneshot::Sender<Result<SchemaRef, ClientError>>,
    rows: mpsc::Sender<Result<RecordBatch, ClientError>>,
) {
    session.backend.board.job_started(number);
    let mut job = UnderWay::new(&session, number);
    let (mut begun, mut count) = (Some(begun), 0);
    let mut outputs = backend::query(Arc::clone(&session.backend), session.ctx.clone(), plan, number);
    let mut stop = pin!(wait_for_stop(view));
    let error = loop {
        let output = tokio::select! {
            output = outputs.next() => output,
            reason = &mut stop => break Some(ClientError::Ended(reason)),
        };
        match output {
            Some(Ok(Output::Schema(schema))) => {
                if let Some(begun) = begun.take() {
                    let _ = begun.send(Ok(schema));
                }
            }
            Some(Ok(Output::Batch(batch))) => {
                count += batch.num_rows() as u64;
                if rows.send(Ok(batch)).await.is_err() {
                    return;
                }
            }
            Some(Err(error)) => break Some(error.into()),
            None => break None,
        }
    };
    drop(outputs);
    job.is_over();
    session.backend.board.job_ended(number, count, error.as_ref().map(ToString::to_string).as_deref());
    if let Some(error) = error {
        match begun.take() {
            Some(begun) => drop(begun.send(Err(error))),
            None => drop(rows.send(Err(error)).await),
        }
    }
}

/// A query that is under way. Dropped before it is over, it is shown as cancelled, and what it has written is removed.
pub(super) struct UnderWay {
    session: Option<DriverSession>,
    number: u32,
}

impl UnderWay {
    pub fn new(session: &DriverSession, number: u32) -> Self {
        Self { session: Some(session.clone()), number }
    }

    pub fn is_over(&mut self) {
        self.session = None;
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        let Some(session) = self.session.take() else { return };
        session.backend.board.job_ended(self.number, 0, Some("the program has cancelled it"));
        // Without a runtime the program is ending; what is left goes with the next write to the same place.
        if let Ok(runtime) = Handle::try_current() {
            runtime.spawn(async move { session.backend.clear_up(&session.ctx).await });
        }
    }
}
