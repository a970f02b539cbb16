//! Avro's container files. Arrow's reader and writer block, so these stand between them and a store.

use arrow::array::{RecordBatch, StructArray};
use arrow::datatypes::{DataType, Schema};
use arrow_avro::compression::CompressionCodec;
use arrow_avro::reader::{Reader, ReaderBuilder};
use arrow_avro::writer::{AvroWriter, WriterBuilder};
use bytes::Bytes;
use datafusion::error::{DataFusionError, Result};
use datafusion::object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use firesteel_spark_functions::conform;
use firesteel_spark_tree::{Condition, DataType as Spark};
use futures::StreamExt;
use futures::stream::BoxStream;
use std::io::{self, BufReader, Read, Write};
use std::sync::{Arc, mpsc};

const READ_BYTES: usize = 4 << 20;

fn failed(error: impl std::fmt::Display) -> DataFusionError {
    DataFusionError::Execution(error.to_string())
}

/// A file, for a thread that may block.
pub struct Input {
    store: Arc<dyn ObjectStore>,
    file: ObjectMeta,
    at: u64,
}

impl Read for Input {
    fn read(&mut self, mut into: &mut [u8]) -> io::Result<usize> {
        let range = self.at..self.file.size.min(self.at + into.len() as u64);
        self.at = range.end;
        if range.is_empty() {
            return Ok(0);
        }
        into.write(
            &tokio::runtime::Handle::current().block_on(self.store.get_range(&self.file.location, range))?,
        )
    }
}

pub async fn open(
    store: Arc<dyn ObjectStore>,
    file: ObjectMeta,
    batch_size: usize,
) -> Result<Reader<BufReader<Input>>> {
    // Each block ends as the header does. The reader takes a file that is cut inside a block for a shorter one.
    let end = store.get_range(&file.location, file.size.saturating_sub(16)..file.size).await?;
    let input = BufReader::with_capacity(READ_BYTES, Input { store, file, at: 0 });
    let reader =
        tokio::task::spawn_blocking(move || ReaderBuilder::new().with_batch_size(batch_size).build(input));
    let reader = reader.await.map_err(failed)??;
    if reader.avro_header().sync()[..] == end[..] { Ok(reader) } else { Err(failed("it is cut off")) }
}

pub fn batches(reader: Reader<BufReader<Input>>) -> BoxStream<'static, Result<RecordBatch>> {
    let next = |mut reader: Reader<_>| async {
        let next =
            tokio::task::spawn_blocking(move || Ok(reader.next().transpose()?.map(|batch| (batch, reader))));
        next.await.map_err(failed)?
    };
    futures::stream::try_unfold(reader, next).boxed()
}

/// The writer would change a name that Avro does not allow.
pub fn check_names(data_type: &Spark) -> Result<(), Condition> {
    match data_type {
        Spark::Array { element: part, .. } | Spark::Map { value: part, .. } => check_names(part),
        Spark::Struct(fields) => fields.iter().try_for_each(|field| {
            let name = &field.name;
            match name.starts_with(|c: char| !c.is_ascii_digit())
                && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
            {
                true => check_names(&field.data_type),
                false => Err(Condition::new(
                    "INVALID_COLUMN_NAME_AS_PATH",
                    "46121",
                    format!("Avro's names have letters, digits and _ only; rename `{name}`"),
                )),
            }
        }),
        _ => Ok(()),
    }
}

struct Output(mpsc::Sender<Bytes>);

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.send(Bytes::copy_from_slice(bytes)).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub struct Writer {
    writer: AvroWriter<Output>,
    written: mpsc::Receiver<Bytes>,
    row: DataType,
}

impl Writer {
    /// Each method adds the file's next bytes to `out`. Nothing follows the last rows.
    pub fn new(schema: &Schema, codec: Option<CompressionCodec>, out: &mut Vec<u8>) -> Result<Self> {
        let (output, written) = mpsc::channel();
        let writer = WriterBuilder::new(schema.clone())
            .with_compression(codec)
            .build(Output(output))
            .map_err(failed)?;
        written.try_iter().for_each(|bytes| out.extend_from_slice(&bytes));
        Ok(Self { writer, written, row: DataType::Struct(schema.fields().clone()) })
    }

    pub fn write(&mut self, rows: &RecordBatch, out: &mut Vec<u8>) -> Result<()> {
        if rows.num_rows() > 0 {
            let rows = conform(Arc::new(StructArray::from(rows.clone())), &self.row)?;
            self.writer.write(&arrow::array::AsArray::as_struct(&rows).into()).map_err(failed)?;
        }
        self.written.try_iter().for_each(|bytes| out.extend_from_slice(&bytes));
        Ok(())
    }
}
