//! Writes rows into the directories of their partitions.
//!
//! Each file that is open keeps a part of its content in memory. So the first partitions have theirs open all the time, and the rows of
//! all others are sorted by partition before they are written: there, one file ends where the next begins.

use crate::tables::demux::{Demux, Part, by_key};
use datafusion::arrow::array::{RecordBatch, UInt64Array};
use datafusion::arrow::compute::take_record_batch;
use datafusion::arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use datafusion::arrow::row::OwnedRow;
use datafusion::common::{exec_datafusion_err, internal_err};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{LexOrdering, PhysicalSortExpr};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::{PartitionStream, StreamingTableExec};
use futures::stream::{self, TryStreamExt};
use object_store::path::Path;
use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::mpsc::{self, Sender, UnboundedSender};

/// So many files are open at once in a task: Parquet takes a megabyte or more for each.
pub const FILES_OPEN_MAX: usize = 100;
/// Keeps rows of one partition in their order. No column in SQL has this name.
const PLACE: &str = "";

/// Has `rows` written to one file for each value of the partition columns.
pub async fn write(
    demux: Demux,
    rows: SendableRecordBatchStream,
    files: Files,
    context: &Arc<TaskContext>,
) -> Result<()> {
    let (demux, schema) = (Arc::new(demux), with_place(&rows.schema()));
    // The partitions of a task write at the same time.
    let open_max = (FILES_OPEN_MAX / context.session_config().target_partitions().max(1)).max(1);
    let first =
        First { demux: Arc::clone(&demux), files: files.clone(), open: HashMap::new(), open_max, passed: 0 };
    let others = stream::try_unfold((rows, first), |(mut rows, mut first)| async move {
        while let Some(batch) = rows.try_next().await? {
            if let Some(others) = first.take(&batch).await? {
                return Ok(Some((others, (rows, first))));
            }
        }
        Ok(None)
    });
    let others = Box::pin(RecordBatchStreamAdapter::new(schema, others));
    let mut sorted = sorted(&demux, others, Arc::clone(context))?;
    let mut last = None::<(OwnedRow, Sender<RecordBatch>)>;
    while let Some(batch) = sorted.try_next().await? {
        for Part { key, rows } in demux.parts(&batch)? {
            let file = match last.take().filter(|(last, _)| *last == key) {
                Some((_, file)) => file,
                None => files.open(demux.path(&key)?)?,
            };
            send(&file, rows).await;
            last = Some((key, file));
        }
    }
    Ok(())
}

pub async fn send(file: &Sender<RecordBatch>, rows: RecordBatch) {
    if file.send(rows).await.is_err() {
        // The file's writer has failed, and its error ends the write.
        std::future::pending::<()>().await;
    }
}

/// Opens files.
#[derive(Clone)]
pub struct Files {
    opened: UnboundedSender<(Path, mpsc::Receiver<RecordBatch>)>,
    buffered_max: usize,
}

impl Files {
    pub fn new(opened: UnboundedSender<(Path, mpsc::Receiver<RecordBatch>)>, buffered_max: usize) -> Self {
        Self { opened, buffered_max }
    }

    /// The file is complete once the sender is dropped.
    pub fn open(&self, path: Path) -> Result<Sender<RecordBatch>> {
        let (file, content) = mpsc::channel(self.buffered_max.max(1));
        let opened = self.opened.send((path, content));
        opened.map_err(|_| exec_datafusion_err!("nobody writes files any more"))?;
        Ok(file)
    }
}

/// The first partitions, whose files stay open.
struct First {
    demux: Arc<Demux>,
    files: Files,
    open: HashMap<OwnedRow, Sender<RecordBatch>>,
    open_max: usize,
    /// Rows so far of all others.
    passed: u64,
}

impl First {
    /// Returns the rows of other partitions, with their places.
    async fn take(&mut self, batch: &RecordBatch) -> Result<Option<RecordBatch>> {
        let keys = self.demux.keys(batch)?;
        let mut others = Vec::new();
        for (key, rows) in by_key(&keys) {
            let key = key.owned();
            let file = match self.open.get(&key) {
                Some(file) => file,
                None if self.open.len() < self.open_max => {
                    let file = self.files.open(self.demux.path(&key)?)?;
                    self.open.entry(key).or_insert(file)
                }
                None => {
                    others.extend(rows);
                    continue;
                }
            };
            send(file, self.demux.written(batch, rows)?).await;
        }
        if others.is_empty() {
            return Ok(None);
        }
        others.sort_unstable();
        let places: Vec<u64> = (self.passed..).take(others.len()).collect();
        self.passed += places.len() as u64;
        let others = take_record_batch(batch, &UInt64Array::from(others))?;
        let mut columns = others.columns().to_vec();
        columns.push(Arc::new(UInt64Array::from(places)));
        Ok(Some(RecordBatch::try_new(with_place(&batch.schema()), columns)?))
    }
}

fn with_place(schema: &Schema) -> SchemaRef {
    let place = Arc::new(Field::new(PLACE, DataType::UInt64, false));
    Arc::new(Schema::new(schema.fields().iter().cloned().chain([place]).collect::<Vec<_>>()))
}

/// The rows by partition, those of each in the order of their places; on disk, where memory is short.
fn sorted(
    demux: &Demux,
    rows: SendableRecordBatchStream,
    context: Arc<TaskContext>,
) -> Result<SendableRecordBatchStream> {
    let schema = rows.schema();
    let place = Column::new(PLACE, schema.fields().len() - 1);
    let by = demux.by.iter().map(|(name, at)| Column::new(name, *at)).chain([place]);
    let by = by.map(|column| PhysicalSortExpr::new_default(Arc::new(column)));
    let Some(order) = LexOrdering::new(by) else { return internal_err!("no column to sort by") };
    let rows = Arc::new(Once { schema: Arc::clone(&schema), rows: Mutex::new(Some(rows)) });
    let rows = StreamingTableExec::try_new(schema, vec![rows], None, [], false, None)?;
    SortExec::new(order, Arc::new(rows)).execute(0, context)
}

/// Rows that come from elsewhere, as the input of an operator that runs once.
struct Once {
    schema: SchemaRef,
    rows: Mutex<Option<SendableRecordBatchStream>>,
}

impl fmt::Debug for Once {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Once")
    }
}

impl PartitionStream for Once {
    fn schema(&self) -> &SchemaRef {
        &self.schema
    }

    fn execute(&self, _context: Arc<TaskContext>) -> SendableRecordBatchStream {
        let rows = self.rows.lock().unwrap_or_else(PoisonError::into_inner).take();
        rows.unwrap_or_else(|| {
            let nothing = stream::once(async { internal_err!("these rows were read before") });
            Box::pin(RecordBatchStreamAdapter::new(Arc::clone(&self.schema), nothing))
        })
    }
}
