//! What queries and statements give a program.

use crate::client::ClientError;
use crate::driver::cluster::ClusterBackend;
use crate::driver::link::MasterView;
use crate::driver::wait_for_stop;
use crate::output::{OutputError, Results};
use crate::session::Session;
use crate::session::backend::Backend;
use crate::session::rows::Output;
use arrow::array::RecordBatch;
use arrow::datatypes::{Schema, SchemaRef};
use datafusion::common::runtime::SpawnedTask;
use datafusion::common::utils::memory::RecordBatchMemoryCounter;
use datafusion::logical_expr::LogicalPlan;
use firesteel_common::MemorySize;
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
        session: Session<ClusterBackend>,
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
    session: Session<ClusterBackend>,
    plan: LogicalPlan,
    number: u32,
    view: watch::Receiver<MasterView>,
    begun: oneshot::Sender<Result<SchemaRef, ClientError>>,
    rows: mpsc::Sender<Result<RecordBatch, ClientError>>,
) {
    session.backend.job_started(number);
    let mut job = UnderWay::new(&session, number);
    let (mut begun, mut count) = (Some(begun), 0);
    let mut outputs = session.query(&plan, number);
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
    session.backend.job_ended(number, count, error.as_ref().map(ToString::to_string).as_deref());
    if let Some(error) = error {
        match begun.take() {
            Some(begun) => drop(begun.send(Err(error))),
            None => drop(rows.send(Err(error)).await),
        }
    }
}

/// A statement that is under way. Dropped before it is over, it is shown as cancelled, and what it has written is removed.
pub(super) struct UnderWay {
    session: Option<Session<ClusterBackend>>,
    number: u32,
}

impl UnderWay {
    pub fn new(session: &Session<ClusterBackend>, number: u32) -> Self {
        Self { session: Some(session.clone()), number }
    }

    pub fn is_over(&mut self) {
        self.session = None;
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        let Some(session) = self.session.take() else { return };
        session.backend.job_ended(self.number, 0, Some("the program has cancelled it"));
        // Without a runtime the program is ending; what is left goes with the next write to the same place.
        if let Ok(runtime) = Handle::try_current() {
            runtime.spawn(async move { session.backend.clear_up(&session.ctx).await });
        }
    }
}

/// The result of a statement.
#[derive(Debug, Clone)]
pub struct Rows {
    /// Empty for a statement without a result.
    pub schema: SchemaRef,
    pub batches: Vec<RecordBatch>,
    /// What people are told instead of rows: "3 rows written".
    pub note: Option<String>,
}

impl Default for Rows {
    fn default() -> Self {
        Self { schema: Arc::new(Schema::empty()), batches: Vec::new(), note: None }
    }
}

impl Rows {
    pub fn num_rows(&self) -> usize {
        self.batches.iter().map(RecordBatch::num_rows).sum()
    }
}

/// Rows on their way into the program's memory.
#[derive(Default)]
pub(super) struct Collected {
    pub rows: Rows,
    memory: RecordBatchMemoryCounter,
    bytes_max: Option<MemorySize>,
}

impl Collected {
    pub fn up_to(bytes_max: Option<MemorySize>) -> Self {
        Self { bytes_max, ..Self::default() }
    }
}

impl Results for Collected {
    type Open = ();

    fn begin(&mut self, schema: SchemaRef) -> Result<(), OutputError> {
        self.rows.schema = schema;
        Ok(())
    }

    fn write(&mut self, (): &mut (), batch: &RecordBatch) -> Result<(), OutputError> {
        self.memory.count_batch(batch);
        if let Some(most) = self.bytes_max.filter(|most| self.memory.memory_usage() as u64 > most.bytes()) {
            return Err(OutputError::TooLarge(most));
        }
        self.rows.batches.push(batch.clone());
        Ok(())
    }

    fn end(&mut self, (): ()) -> Result<u64, OutputError> {
        Ok(self.rows.num_rows() as u64)
    }

    fn note(&mut self, text: &str) -> Result<(), OutputError> {
        self.rows.note = Some(text.to_owned());
        Ok(())
    }
}
