//! One partition's rows on their way to a Python process, and the answers on their way back.

use crate::channel::{self, Frames, Incoming};
use crate::fork_server::{ForkServer, lock};
use crate::pool::{Lease, Pool, RowStream, Worker};
use crate::work::{Column, Flow, Language, Work};
use crate::{failure, rounds};
use arrow::array::{Array, ArrayRef, RecordBatch, RecordBatchOptions};
use arrow::datatypes::{Field, Schema, SchemaRef};
use datafusion::common::{ScalarValue, internal_datafusion_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::metrics::BaselineMetrics;
use datafusion::physical_plan::stream::{RecordBatchReceiverStreamBuilder, RecordBatchStreamAdapter};
use firesteel_operators::{AccumulatorUpdates, PlansItself};
use firesteel_sources::invalid_utf8;
use firesteel_spark_functions::{conform, wire_type};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use serde_json::json;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::net::unix::OwnedWriteHalf;
use tokio::sync::mpsc;

/// A batch is cut until it is about this large: Python holds several copies of it.
const BATCH_BYTES: usize = 16 << 20;
const BATCH_ROWS: &str = "spark.sql.execution.arrow.maxRecordsPerBatch";
const FEWER_ROWS: &str = "has given fewer rows than it has got";
/// How long the fork server may take to say why a process is gone.
const END_PATIENCE: Duration = Duration::from_secs(2);

/// What waits for Python's answers.
#[derive(Default)]
struct Waiting {
    rows: VecDeque<RecordBatch>,
    keys: VecDeque<Vec<ScalarValue>>,
    /// The batches of a round that Python has not begun with. Each is a group, so that no answer slips to another's rows.
    round: VecDeque<RecordBatch>,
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
    /// Dropped before the lease, which then ends the processes that have grown.
    stream: Arc<RowStream>,
    lease: Lease,
    /// By which workers know the function. Each partition has its own copy of what that has closed over, as each task has in Spark.
    function: u64,
    updates: Option<Arc<AccumulatorUpdates>>,
    sends: Vec<usize>,
    keys: Vec<usize>,
    row_number: Option<usize>,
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
            stream: Arc::new(RowStream { task: context.task_id(), partition }),
            updates: config.get_extension(),
            sends: places(&work.sends)?,
            keys: places(&work.keys)?,
            row_number: work.row_number.as_ref().map(|id| input.index_of(id)).transpose()?,
            sent: Arc::new(Schema::new(sent.collect::<Vec<_>>())),
            schema,
            batch_rows: config.batch_size().min(wanted.unwrap_or(usize::MAX)),
            metrics,
            work: Arc::clone(work),
        })
    }

    pub fn run(self, input: SendableRecordBatchStream) -> SendableRecordBatchStream {
        let (schema, batch_rows) = (Arc::clone(&self.schema), self.batch_rows);
        let input = input.map_ok(move |batch| stream::iter(cut(batch, batch_rows)).map(Ok)).try_flatten();
        if self.work.flow != Flow::Batches {
            let mut output = RecordBatchReceiverStreamBuilder::new(schema, 1);
            let answers = output.tx();
            output.spawn(async move { self.all_at_once(Box::pin(input), &answers).await });
            return output.build();
        }
        let output = stream::once(async move {
            let server = self.lease.0.server(&self.work).await?;
            let (keys, mut input) = (self.keys.clone(), input.boxed());
            if !keys.is_empty() {
                let parts = input.and_then(move |batch| std::future::ready(by_keys(&batch, &keys)));
                input = parts.map_ok(|parts| stream::iter(parts).map(Ok)).try_flatten().boxed();
            }
            Ok::<_, DataFusionError>(rounds::answers(self, server, input))
        });
        Box::pin(RecordBatchStreamAdapter::new(schema, output.try_flatten()))
    }

    /// How many of the batches Python has answered: the first, at least.
    pub(crate) async fn round(
        &self,
        server: &Arc<ForkServer>,
        batches: &[RecordBatch],
        answers: &mpsc::Sender<Result<RecordBatch>>,
    ) -> Result<usize> {
        let begin = Instant::now();
        let (mut worker, mut frames) = self.begin(server).await?;
        for batch in batches {
            let key = self.keys.first().filter(|_| self.work.key_is_partition);
            let partition = key.map(|key| ScalarValue::try_from_array(batch.column(*key), 0)).transpose()?;
            frames.put(
                channel::GROUP,
                partition.map(|number| number.to_string()).unwrap_or_default().as_bytes(),
            );
            frames.batch(&self.arguments(batch)?)?;
        }
        frames.put(channel::END, &[]);
        worker.from.share(&mut frames)?;
        let waiting = Mutex::new(Waiting { round: batches.iter().cloned().collect(), ..Waiting::default() });
        let Worker { from, to, .. } = &mut worker;
        let feed = async { frames.send(to).await.map_err(|_| Stop::Gone) };
        let outcome = self.converse(feed, from, &waiting, answers).await;
        self.end(worker, outcome).await?;
        self.metrics.elapsed_compute().add_elapsed(begin);
        let done = batches.len() - lock(&waiting).round.len();
        if done == 0 { Err(self.wrong(FEWER_ROWS)) } else { Ok(done) }
    }

    async fn all_at_once(
        &self,
        mut input: impl Stream<Item = Result<RecordBatch>> + Unpin,
        answers: &mpsc::Sender<Result<RecordBatch>>,
    ) -> Result<()> {
        // Python starts while the first rows are made.
        let (server, first) = tokio::try_join!(self.lease.0.server(&self.work), input.try_next())?;
        // A function may make rows out of none, but a partition that the script knows nothing of has to stay silent.
        if first.is_none()
            && (self.work.flow == Flow::Rows || !self.keys.is_empty() || self.stream.partition > 0)
        {
            return Ok(());
        }
        let ((mut worker, frames), waiting) = (self.begin(&server).await?, Mutex::default());
        // The function's time is what passes while no input is awaited.
        let mut timer = Some(self.metrics.elapsed_compute().timer());
        let input = stream::poll_fn(|context| {
            drop(timer.take());
            let next = input.poll_next_unpin(context);
            timer = next.is_ready().then(|| self.metrics.elapsed_compute().timer());
            next
        });
        let feed = self.feed(frames, stream::iter(first.map(Ok)).chain(input), &mut worker.to, &waiting);
        let outcome = self.converse(feed, &mut worker.from, &waiting, answers).await;
        self.end(worker, outcome).await
    }

    /// A worker, and the frames with which its run begins.
    async fn begin(&self, server: &Arc<ForkServer>) -> Result<(Worker, Frames)> {
        // A function of an iterator keeps its process to the end, so it takes none that is reserved.
        let stream = (self.work.flow == Flow::Batches).then_some(&*self.stream);
        let mut worker = self.lease.0.take(server, self.function, stream).await?;
        let mut frames = Frames::default();
        if worker.learns(self.function) {
            let evicted = worker.evict();
            let is_counting = self.work.environment.language == Language::Jvm && self.work.has_accumulators();
            if self.work.flow == Flow::Batches
                && (!self.work.is_pure || self.work.keeps_state() || is_counting)
            {
                worker.reserve_for(&self.stream);
            }

            let Work { call, environment, sends, makes, name, .. } = &*self.work;
            let definition = json!({
                "key": self.function, "name": name, "call": call, "environment": environment, "sends": sends, "makes": makes,
                "evicted": evicted, "keeps_state": self.work.keeps_state(),
            });
            frames.put(channel::DEFINE, definition.to_string().as_bytes());
            frames.put(channel::COMMAND, &self.work.command);
        }
        let is_round = self.work.flow == Flow::Batches;
        let run = json!({"key": self.function, "partition": self.stream.partition, "task": self.stream.task, "is_round": is_round});
        frames.put(channel::RUN, run.to_string().as_bytes());
        Ok((worker, frames))
    }

    async fn converse(
        &self,
        feed: impl Future<Output = Result<(), Stop>>,
        from: &mut Incoming,
        waiting: &Mutex<Waiting>,
        answers: &mpsc::Sender<Result<RecordBatch>>,
    ) -> Result<(), Stop> {
        let feed = async {
            match feed.await {
                // Python's last words say why it has stopped reading.
                Ok(()) | Err(Stop::Gone) => std::future::pending().await,
                failed => failed,
            }
        };
        tokio::select! {
            failed = feed => failed,
            outcome = self.drain(from, waiting, answers) => outcome,
        }
    }

    async fn end(&self, worker: Worker, outcome: Result<(), Stop>) -> Result<()> {
        let pool = &self.lease.0;
        match outcome {
            Ok(()) => {
                pool.give_back(worker);
                Ok(())
            }
            Err(Stop::Failed(error)) => Err(error),
            Err(Stop::Gone) => {
                let (process, mut end) = (&worker.process, worker.process.end.subscribe());
                let _ = tokio::time::timeout(END_PATIENCE, end.wait_for(Option::is_some)).await;
                Err(match process.killed_at_bytes.load(Ordering::Relaxed) {
                    0 => {
                        failure::died(self.work.environment.language, &self.work.name, end.borrow().as_ref())
                    }
                    bytes => failure::too_large(&self.work.name, bytes, pool.host.memory_bytes),
                })
            }
        }
    }

    fn arguments(&self, batch: &RecordBatch) -> Result<RecordBatch> {
        let sent = self.sends.iter().zip(self.sent.fields());
        let sent = sent.map(|(at, field)| {
            Ok(invalid_utf8::replaced(conform(Arc::clone(batch.column(*at)), field.data_type())?)?)
        });
        with_rows(&self.sent, sent.collect::<Result<_>>()?, batch.num_rows())
    }

    async fn feed(
        &self,
        mut frames: Frames,
        mut input: impl Stream<Item = Result<RecordBatch>> + Unpin,
        to: &mut OwnedWriteHalf,
        waiting: &Mutex<Waiting>,
    ) -> Result<(), Stop> {
        let mut group = None;
        if self.keys.is_empty() {
            frames.put(channel::GROUP, &[]);
        }
        while let Some(batch) = input.try_next().await? {
            let sent = self.arguments(&batch)?;
            let keys: Vec<ArrayRef> = self.keys.iter().map(|at| Arc::clone(batch.column(*at))).collect();
            let numbers =
                self.row_number.map(|at| batch.column(at)).filter(|numbers| numbers.null_count() > 0);
            let are_real = numbers.map(|numbers| arrow::compute::is_not_null(numbers)).transpose()?;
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
                    let mut part = sent.slice(rows.start, rows.len());
                    if let Some(are_real) = &are_real {
                        part = arrow::compute::filter_record_batch(
                            &part,
                            &are_real.slice(rows.start, rows.len()),
                        )?;
                    }
                    if part.num_rows() > 0 {
                        frames.batch(&part)?;
                    }
                }
            }
            frames.send(to).await.map_err(|_| Stop::Gone)?;
        }
        frames.put(channel::END, &[]);
        frames.send(to).await.map_err(|_| Stop::Gone)
    }

    async fn drain(
        &self,
        from: &mut Incoming,
        waiting: &Mutex<Waiting>,
        answers: &mpsc::Sender<Result<RecordBatch>>,
    ) -> Result<(), Stop> {
        let mut key = Vec::new();
        loop {
            match from.receive().await.map_err(|_| Stop::Gone)? {
                (channel::GROUP, _) => {
                    let waiting = &mut *lock(waiting);
                    key = waiting.keys.pop_front().unwrap_or_default();
                    if let Some(next) = waiting.round.pop_front() {
                        if !waiting.rows.is_empty() {
                            return Err(self.wrong(FEWER_ROWS).into());
                        }
                        waiting.rows.push_back(next);
                    }
                }
                (kind @ (channel::FIRST_BATCH | channel::BATCH), content) => {
                    let answer = from.batch(kind, content)?;
                    let batches = self.completed(&answer, &key, &mut lock(waiting).rows)?;
                    for batch in batches {
                        self.metrics.record_output(batch.num_rows());
                        answers
                            .send(Ok(batch))
                            .await
                            .map_err(|_| internal_datafusion_err!("nobody reads on"))?;
                    }
                }
                (channel::UPDATES, content) => match &self.updates {
                    Some(updates) => updates.add(content)?,
                    None => {
                        return Err(self.wrong("adds to an accumulator that it has not closed over").into());
                    }
                },
                (channel::END, _) if lock(waiting).rows.is_empty() => return Ok(()),
                (channel::END, _) => return Err(self.wrong(FEWER_ROWS).into()),
                (channel::RAISED, content) => {
                    return Err(failure::raised(self.work.environment.language, &content).into());
                }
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
            let mut next =
                rows.pop_front().ok_or_else(|| self.wrong("has given more rows than it has got"))?;
            let length = next.num_rows().min(count - done);
            if length < next.num_rows() {
                rows.push_front(next.slice(length, next.num_rows() - length));
                next = next.slice(0, length);
            }
            let (_, mut both, _) = next.into_parts();
            let part =
                |all: &ArrayRef| if length == count { Arc::clone(all) } else { all.slice(done, length) };
            both.extend(columns.iter().map(part));
            batches.push(with_rows(&self.schema, both, length)?);
            done += length;
        }
        Ok(batches)
    }

    fn wrong(&self, what: &str) -> DataFusionError {
        failure::wrong(self.work.environment.language, &format!("`{}` {what}", self.work.name))
    }
}

/// Without columns a batch still has rows.
fn with_rows(schema: &SchemaRef, columns: Vec<ArrayRef>, rows: usize) -> Result<RecordBatch> {
    let options = RecordBatchOptions::new().with_row_count(Some(rows));
    Ok(RecordBatch::try_new_with_options(Arc::clone(schema), columns, &options)?)
}

/// In parts whose rows have the same keys.
fn by_keys(batch: &RecordBatch, keys: &[usize]) -> Result<Vec<RecordBatch>> {
    let parts = arrow::compute::partition(batch.project(keys)?.columns())?.ranges();
    Ok(parts.into_iter().map(|rows| batch.slice(rows.start, rows.len())).collect())
}

/// In parts that are not empty.
fn cut(batch: RecordBatch, rows_max: usize) -> Vec<RecordBatch> {
    if (1..=rows_max).contains(&batch.num_rows()) && batch.get_array_memory_size() <= BATCH_BYTES {
        return vec![batch];
    }
    let bytes = batch.columns().iter().map(|column| column.to_data().get_slice_memory_size().unwrap_or(0));
    let parts = bytes.sum::<usize>().div_ceil(BATCH_BYTES).max(1);
    let rows = batch.num_rows().div_ceil(parts).clamp(1, rows_max);
    (0..batch.num_rows())
        .step_by(rows)
        .map(|first| batch.slice(first, rows.min(batch.num_rows() - first)))
        .collect()
}
