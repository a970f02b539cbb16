//! Arrow IPC streams in the files of DataFusion's `DiskManager`. Its own writer is a private type, and takes batches of any size;
//! its reader is used.

use super::Spills;
use crate::fallback::Batches;
use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use arrow::error::ArrowError;
use arrow::ipc::writer::{IpcWriteOptions, StreamWriter};
use datafusion::common::human_readable_size;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::SpillFile;
use datafusion::physical_plan::SpillManager;
use firesteel_operators::batches::{Coalescer, used_bytes};
use firesteel_operators::copies::compact;
use firesteel_operators::in_time_slices;
use futures::{StreamExt, TryStreamExt, stream};
use std::io::BufWriter;
use std::sync::Arc;

/// A merge holds a batch of each run, and a partitioning one of each bucket.
const BATCH_BYTES: usize = 512 << 10;
/// Wide rows get larger batches, because each column of a batch has a fixed cost.
const COLUMN_BYTES_MIN: usize = 2 << 10;

type Encoder = StreamWriter<BufWriter<Box<dyn datafusion::execution::SpillWriter>>>;

/// Creates its file with the first batch.
pub struct SpillWriter {
    spills: Spills,
    schema: SchemaRef,
    waiting: Coalescer,
    encoder: Option<Encoder>,
    written: Spilled,
}

impl SpillWriter {
    pub(super) fn new(spills: Spills, schema: SchemaRef) -> Self {
        let batch_bytes = BATCH_BYTES.max(COLUMN_BYTES_MIN * schema.fields().len());
        let waiting = Coalescer::new(Arc::clone(&schema), spills.batch_size(), batch_bytes);
        Self { spills, schema, waiting, encoder: None, written: Spilled::default() }
    }

    pub fn push(&mut self, batch: RecordBatch) -> Result<()> {
        self.waiting.push(batch)?;
        self.write_completed().map_err(|error| self.explained(error))
    }

    pub fn finish(mut self) -> Result<Spilled> {
        self.close().map_err(|error| self.explained(error))?;
        Ok(self.written)
    }

    fn close(&mut self) -> Result<()> {
        self.waiting.finish()?;
        self.write_completed()?;

        let Some(encoder) = self.encoder.take() else { return Ok(()) };
        let mut file = encoder.into_inner()?.into_inner().map_err(|error| error.into_error())?;
        file.finish()
    }

    fn write_completed(&mut self) -> Result<()> {
        while let Some(batch) = self.waiting.next_completed() {
            let encoder = self.encoder.take().map_or_else(|| self.create(), Ok)?;
            self.encoder.insert(encoder).write(&compact(&batch)?)?;

            let bytes = used_bytes(&batch);
            self.spills.metrics.spilled_rows.add(batch.num_rows());
            self.spills.metrics.spilled_bytes.add(bytes);
            self.written.append(Spilled {
                files: Vec::new(),
                rows: batch.num_rows(),
                bytes,
                batch_bytes_max: bytes,
                row_bytes_max: bytes / batch.num_rows().max(1),
            });
        }
        Ok(())
    }

    fn create(&mut self) -> Result<Encoder> {
        let context = &self.spills.context;
        let file = context.runtime_env().disk_manager.create_tmp_file(&self.spills.name)?;
        let output = BufWriter::new(file.open_writer()?);
        let manager =
            SpillManager::new(context.runtime_env(), self.spills.metrics.clone(), Arc::clone(&self.schema));
        self.written.files.push(WrittenFile { file, manager: Arc::new(manager) });
        self.spills.metrics.spill_file_count.add(1);

        let compression = context.session_config().spill_compression().into();
        let options = IpcWriteOptions::default().try_with_compression(compression)?;
        Ok(StreamWriter::try_new_with_options(output, &self.schema, options)?)
    }

    /// `DiskManager` reports both its limit and a full disk as I/O errors of no kind, which would be retried.
    fn explained(&self, error: DataFusionError) -> DataFusionError {
        let cause = match &error {
            DataFusionError::IoError(cause) => cause,
            DataFusionError::ArrowError(inner, _) if let ArrowError::IoError(_, cause) = inner.as_ref() => {
                cause
            }
            _ => return error,
        };
        let operator = &self.spills.name;
        let limit = self.spills.context.runtime_env().disk_manager.max_temp_directory_size();
        let limit = human_readable_size(limit as usize);

        match cause.get_ref().map(|inner| inner.downcast_ref::<DataFusionError>()) {
            Some(None) => DataFusionError::Configuration(format!(
                "{operator} cannot spill beyond the {limit} that its executor may have on disk\n\
                 hint: raise firesteel.executor.spillSize, or use more executors"
            )),
            Some(Some(DataFusionError::IoError(cause))) => {
                let message = format!(
                    "{operator} cannot spill beyond what the disk holds: {cause}\n\
                     hint: make room on the disk of the worker's --work-dir, or use more workers"
                );
                std::io::Error::new(cause.kind(), message).into()
            }
            _ => error,
        }
    }
}

/// Rows on disk. The last clone deletes the files.
#[derive(Clone, Default)]
pub struct Spilled {
    files: Vec<WrittenFile>,
    pub rows: usize,
    /// In memory.
    pub bytes: usize,
    pub batch_bytes_max: usize,
    /// The greatest average of a batch.
    pub row_bytes_max: usize,
}

impl Spilled {
    pub fn append(&mut self, other: Self) {
        self.files.extend(other.files);
        self.rows += other.rows;
        self.bytes += other.bytes;
        self.batch_bytes_max = self.batch_bytes_max.max(other.batch_bytes_max);
        self.row_bytes_max = self.row_bytes_max.max(other.row_bytes_max);
    }

    pub fn read(&self) -> Batches {
        stream::iter(self.files.clone()).map(WrittenFile::read).try_flatten().boxed()
    }
}

#[derive(Clone)]
struct WrittenFile {
    file: Arc<dyn SpillFile>,
    manager: Arc<SpillManager>,
}

impl WrittenFile {
    fn read(self) -> Result<Batches> {
        Ok(in_time_slices(self.manager.read_spill_as_stream_unbuffered(self.file, None)?).boxed())
    }
}
