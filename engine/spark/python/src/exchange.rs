//! One partition's rows on their way to a Python process, and the answers on their way back.

use crate::channel::{self, Frames};
use crate::failure;
use crate::fork_server::{ForkServer, lock};
use crate::pool::{Lease, Pool, Worker};
use crate::work::{Column, Flow, Work};
use arrow::array::{Array, ArrayRef, RecordBatch, RecordBatchOptions};
use arrow::datatypes::{Field, Schema, SchemaRef};
use datafusion::common::{ScalarValue, internal_datafusion_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::metrics::BaselineMetrics;
use datafusion::physical_plan::stream::{RecordBatchReceiverStreamBuilder, RecordBatchStreamAdapter};
use firesteel_spark_functions::{conform, wire_type};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use serde_json::json;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc;

/// A batch is cut until it is about this large: Python holds several copies of it.
const BATCH_BYTES: usize = 16 << 20;
const BATCH_ROWS: &str = "spark.sql.execution.arrow.maxRecordsPerBatch";
/// How long the fork server may take to say why a process is gone.
const END_PATIENCE: Duration = Duration::from_secs(2);

/// What waits for Python's answers.
#[derive(Default)]
struct Waiting {
    rows: VecDeque<RecordBatch>,
    keys: VecDeque<Vec<ScalarValue>>,
}

enum Stop {
    /// The connection has ended.
    Gone,
    Failed(DataFusionError),
}

impl<E: Into<DataFusionError>> From<E> for Stop {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

pub struct Exchange {
    work: Arc<Work>,
    lease: Lease,
    /// By which workers know the function. Each partition has its own copy of what that has closed over, as each task has in Spark.
    function: u64,
    partition: usize,
    /// The stage and the attempt, where the query runs in stages.
    task: Option<String>,
    sends: Vec<usize>,
    keys: Vec<usize>,
    sent: SchemaRef,
    schema: SchemaRef,
    batch_rows: usize,
    metrics: BaselineMetrics,
}

impl Exchange {
    pub fn new(
        work: &Arc<Work>,
        input: &Schema,
        schema: SchemaRef,
        partition: usize,
        context: &TaskContext,
        metrics: BaselineMetrics,
    ) -> Result<Self> {
        static FUNCTIONS: AtomicU64 = AtomicU64::new(0);
        let config = context.session_config();
        let pool = config.get_extension::<Pool>();
        let pool = pool.ok_or_else(|| internal_datafusion_err!("Python functions run in executors only"))?;
        let settings = &work.environment.settings;
        let zone = settings.get("spark.sql.session.timeZone").map_or("UTC", String::as_str);
        let sent =
            work.sends.iter().map(|sent| Field::new(&sent.name, wire_type(&sent.data_type, zone), true));
        let places = |columns: &[Column]| -> Result<_> {
            columns.iter().map(|column| Ok(input.index_of(&column.id)?)).collect()
        };
        let wanted = settings.get(BATCH_ROWS).and_then(|rows| rows.parse().ok()).filter(|rows| *rows > 0);
        Ok(Self {
            lease: pool.lease(context.memory_pool()),
            function: FUNCTIONS.fetch_add(1, Ordering::Relaxed),
            partition,
            task: context.task_id(),
            sends: places(&work.sends)?,
            keys: places(&work.keys)?,
            sent: Arc::new(Schema::new(sent.collect::<Vec<_>>())),
            schema,
            batch_rows: config.batch_size().min(wanted.unwrap_or(usize::MAX)),
            metrics,
            work: Arc::clone(work),
        })
    }

    pub fn run(self, input: SendableRecordBatchStream) -> SendableRecordBatchStream {
        let (schema, batch_rows) = (Arc::clone(&self.schema), self.batch_rows);
        let input = input.map_ok(move |batch| stream::iter(cut(&batch, batch_rows)).map(Ok)).try_flatten();
        if self.work.flow != Flow::Batches {
            let mut output = RecordBatchReceiverStreamBuilder::new(schema, 1);
            let answers = output.tx();
            output.spawn(async move { self.all_at_once(Box::pin(input), &answers).await });
            return output.build();
        }
        // Batches are pulled through a chain of functions one by one, so that all of them share one process.
        let output = stream::once(async move {
            let server = self.lease.0.server(&self.work).await?;
            let shared = Arc::new((self, server));
            let answers = input.and_then(move |batch| {
                let shared = Arc::clone(&shared);
                async move { shared.0.one_batch(&shared.1, batch).await }
            });
            Ok::<_, DataFusionError>(answers.try_flatten())
        });
        Box::pin(RecordBatchStreamAdapter::new(schema, output.try_flatten()))
    }

    async fn one_batch(
        &self,
        server: &Arc<ForkServer>,
        batch: RecordBatch,
    ) -> Result<impl Stream<Item = Result<RecordBatch>> + use<>> {
        let (answers, mut answered) = mpsc::channel(batch.num_rows());
        let begin = Instant::now();
        self.converse(server, stream::iter([Ok(batch)]), &answers).await?;
        self.metrics.elapsed_compute().add_elapsed(begin);
        Ok(stream::iter(std::iter::from_fn(move || answered.try_recv().ok())))
    }

    async fn all_at_once(
        &self,
        mut input: impl Stream<Item = Result<RecordBatch>> + Unpin,
        answers: &mpsc::Sender<Result<RecordBatch>>,
    ) -> Result<()> {
        // Python starts while the first rows are made.
        let (server, first) = tokio::try_join!(self.lease.0.server(&self.work), input.try_next())?;
        // A function may make rows out of none, but a partition that the script knows nothing of has to stay silent.
        if first.is_none() && (self.work.flow == Flow::Rows || !self.keys.is_empty() || self.partition > 0) {
            return Ok(());
        }
        self.converse(&server, stream::iter(first.map(Ok)).chain(input), answers).await
    }

    async fn converse(
        &self,
        server: &Arc<ForkServer>,
        input: impl Stream<Item = Result<RecordBatch>> + Unpin,
        answers: &mpsc::Sender<Result<RecordBatch>>,
    ) -> Result<()> {
        let pool = &self.lease.0;
        let mut worker = pool.take(server, self.function).await?;
        let mut frames = Frames::default();
        if worker.learns(self.function) {
            let Work { call, environment, sends, makes, name, .. } = &*self.work;
            let definition = json!({
                "key": self.function, "name": name, "call": call, "environment": environment, "sends": sends, "makes": makes,
            });
            frames.put(channel::DEFINE, definition.to_string().as_bytes());
            frames.put(channel::COMMAND, &self.work.command);
        }
        let run = json!({"key": self.function, "partition": self.partition, "task": self.task});
        frames.put(channel::RUN, run.to_string().as_bytes());

        let Worker { from, to, process, .. } = &mut worker;
        let (waiting, mut end) = (Mutex::default(), process.end.subscribe());
        let feed = async {
            match self.feed(frames, input, to, &waiting).await {
                // Python's last words say why it has stopped reading.
                Ok(()) | Err(Stop::Gone) => std::future::pending().await,
                failed => failed,
            }
        };
        let outcome = tokio::select! {
            failed = feed => failed,
            outcome = self.drain(from, &waiting, answers) => outcome,
        };
        match outcome {
            Ok(()) => {
                pool.give_back(worker);
                Ok(())
            }
            Err(Stop::Failed(error)) => Err(error),
            Err(Stop::Gone) => {
                let _ = tokio::time::timeout(END_PATIENCE, end.wait_for(Option::is_some)).await;
                Err(match process.killed_at_bytes.load(Ordering::Relaxed) {
                    0 => failure::died(&self.work.name, end.borrow().as_ref()),
                    bytes => failure::too_large(&self.work.name, bytes, pool.host.memory_bytes),
                })
            }
        }
    }

    async fn feed(
        &self,
        mut frames: Frames,
        mut input: impl Stream<Item = Result<RecordBatch>> + Unpin,
        to: &mut (impl AsyncWrite + Unpin),
        waiting: &Mutex<Waiting>,
    ) -> Result<(), Stop> {
        let mut group = None;
        if self.keys.is_empty() {
            frames.put(channel::GROUP, &[]);
        }
        while let Some(batch) = input.try_next().await? {
            let sent = self.sends.iter().zip(self.sent.fields());
            let sent = sent.map(|(at, field)| Ok(conform(Arc::clone(batch.column(*at)), field.data_type())?));
            let sent = with_rows(&self.sent, sent.collect::<Result<_>>()?, batch.num_rows())?;
            let keys: Vec<ArrayRef> = self.keys.iter().map(|at| Arc::clone(batch.column(*at))).collect();
            if self.work.flow != Flow::Groups {
                lock(waiting).rows.push_back(batch);
            }
            if keys.is_empty() {
                frames.batch(&sent)?;
            } else {
                for rows in arrow::compute::partition(&keys)?.ranges() {
                    let key = keys.iter().map(|key| ScalarValue::try_from_array(key, rows.start));
                    let key = key.collect::<Result<Vec<_>>>()?;
                    if group.as_ref() != Some(&key) {
                        let number = self.work.key_is_partition.then(|| key[0].to_string());
                        frames.put(channel::GROUP, number.unwrap_or_default().as_bytes());
                        lock(waiting).keys.push_back(key.clone());
                        group = Some(key);
                    }
                    frames.batch(&sent.slice(rows.start, rows.len()))?;
                }
            }
            // The only batch goes with its end, in one call into the kernel.
            if self.work.flow != Flow::Batches {
                frames.send(to).await.map_err(|_| Stop::Gone)?;
            }
        }
        frames.put(channel::END, &[]);
        frames.send(to).await.map_err(|_| Stop::Gone)
    }

    async fn drain(
        &self,
        from: &mut (impl AsyncRead + Unpin),
        waiting: &Mutex<Waiting>,
        answers: &mpsc::Sender<Result<RecordBatch>>,
    ) -> Result<(), Stop> {
        let mut key = Vec::new();
        loop {
            match channel::receive(from).await.map_err(|_| Stop::Gone)? {
                (channel::GROUP, _) => key = lock(waiting).keys.pop_front().unwrap_or_default(),
                (channel::BATCH, content) => {
                    let answer = channel::batch(content)?;
                    let batches = self.completed(&answer, &key, &mut lock(waiting).rows)?;
                    for batch in batches {
                        self.metrics.record_output(batch.num_rows());
                        answers
                            .send(Ok(batch))
                            .await
                            .map_err(|_| internal_datafusion_err!("nobody reads on"))?;
                    }
                }
                (channel::END, _) if lock(waiting).rows.is_empty() => return Ok(()),
                (channel::END, _) => return Err(self.wrong("has given fewer rows than it has got").into()),
                (channel::RAISED, content) => return Err(failure::raised(&content).into()),
                _ => return Err(Stop::Gone),
            }
        }
    }

    /// An answer with its group's keys behind it, or behind the rows that it belongs to.
    fn completed(
        &self,
        answer: &RecordBatch,
        key: &[ScalarValue],
        rows: &mut VecDeque<RecordBatch>,
    ) -> Result<Vec<RecordBatch>> {
        let (makes, count) = (&self.work.makes, answer.num_rows());
        if answer.num_columns() != makes.len() {
            return Err(self.wrong(&format!(
                "has given {} columns instead of {}",
                answer.num_columns(),
                makes.len()
            )));
        }
        let mut columns = answer.columns().to_vec();
        if let Some((made, _)) =
            makes.iter().zip(&columns).find(|(made, column)| !made.nullable && column.null_count() > 0)
        {
            return Err(
                self.wrong(&format!("has given NULL for `{}`, which its schema does not allow", made.name))
            );
        }
        if self.work.flow == Flow::Groups {
            columns.extend(key.iter().map(|key| key.to_array_of_size(count)).collect::<Result<Vec<_>>>()?);
        }
        let fields = &self.schema.fields()[self.schema.fields().len() - columns.len()..];
        let columns = columns.into_iter().zip(fields).map(|(column, field)| {
            let (given, declared) = (column.data_type().clone(), field.data_type());
            conform(column, declared)
                .map_err(|_| self.wrong(&format!("has given {given}, and declared {declared}")))
        });
        let columns = columns.collect::<Result<Vec<_>>>()?;
        if self.work.flow == Flow::Groups {
            return Ok(vec![with_rows(&self.schema, columns, count)?]);
        }
        let (mut batches, mut done) = (Vec::new(), 0);
        while done < count {
            let next = rows.pop_front().ok_or_else(|| self.wrong("has given more rows than it has got"))?;
            let length = next.num_rows().min(count - done);
            if length < next.num_rows() {
                rows.push_front(next.slice(length, next.num_rows() - length));
            }
            let (_, mut both, _) = next.slice(0, length).into_parts();
            both.extend(columns.iter().map(|column| column.slice(done, length)));
            batches.push(with_rows(&self.schema, both, length)?);
            done += length;
        }
        Ok(batches)
    }

    fn wrong(&self, what: &str) -> DataFusionError {
        failure::wrong(&format!("`{}` {what}", self.work.name))
    }
}

/// Without columns a batch still has rows.
fn with_rows(schema: &SchemaRef, columns: Vec<ArrayRef>, rows: usize) -> Result<RecordBatch> {
    let options = RecordBatchOptions::new().with_row_count(Some(rows));
    Ok(RecordBatch::try_new_with_options(Arc::clone(schema), columns, &options)?)
}

/// In parts that are not empty.
fn cut(batch: &RecordBatch, rows_max: usize) -> Vec<RecordBatch> {
    let bytes = batch.columns().iter().map(|column| column.to_data().get_slice_memory_size().unwrap_or(0));
    let parts = bytes.sum::<usize>().div_ceil(BATCH_BYTES).max(1);
    let rows = batch.num_rows().div_ceil(parts).clamp(1, rows_max);
    (0..batch.num_rows())
        .step_by(rows)
        .map(|first| batch.slice(first, rows.min(batch.num_rows() - first)))
        .collect()
}
