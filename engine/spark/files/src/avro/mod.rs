//! Avro's container files. Arrow's reader and writer block, so these stand between them and a store.

mod container;
mod given_schema;
mod values;

pub use given_schema::for_writing;

use arrow::array::{ArrayRef, AsArray, RecordBatch, StructArray};
use arrow::compute::concat_batches;
use arrow::datatypes::{DataType, Schema, TimeUnit};
use arrow_avro::compression::CompressionCodec;
use arrow_avro::schema::SCHEMA_METADATA_KEY;
use arrow_avro::writer::{AvroWriter, WriterBuilder};
use bytes::Bytes;
use container::Container;
use datafusion::error::{DataFusionError, Result};
use datafusion::object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use firesteel_sources::columnar::{CalendarOptions, Stored, evolve, map_leaves};
use firesteel_spark_tree::{Condition, DataType as Spark, Field};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use std::io::{self, BufReader, Read, Write};
use std::sync::{Arc, mpsc};

const READ_BYTES: usize = 4 << 20;

fn failed(error: impl std::fmt::Display) -> DataFusionError {
    DataFusionError::Execution(error.to_string())
}

/// A file, for a thread that may block.
struct Input {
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

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(|error| DataFusionError::ExecutionJoin(Box::new(error)))?
}

pub struct File(Container<BufReader<Input>>);

impl File {
    pub async fn open(store: Arc<dyn ObjectStore>, file: ObjectMeta, schema: Option<String>) -> Result<Self> {
        let input = BufReader::with_capacity(READ_BYTES, Input { store, file, at: 0 });
        blocking(move || Container::open(input, schema.as_deref())).await.map(Self)
    }

    pub fn columns(&self) -> Result<Vec<Field>> {
        let rows: ArrayRef = Arc::new(StructArray::from(RecordBatch::new_empty(self.0.schema()?)));
        let rows = values::without_unions(&rows)?;
        let columns = rows.as_struct().fields().iter().map(values::column);
        columns.collect::<Result<_, _>>().map_err(|refusal| failed(refusal.message))
    }

    pub fn batches(
        self,
        batch_size: usize,
        calendar: CalendarOptions,
    ) -> BoxStream<'static, Result<RecordBatch>> {
        let next = move |mut file: Self| {
            let calendar = calendar.clone();
            blocking(move || Ok(file.next_rows(batch_size, &calendar)?.map(|rows| (rows, file))))
        };
        let slices = move |rows: RecordBatch| {
            let starts = (0..rows.num_rows()).step_by(batch_size);
            stream::iter(starts.map(move |at| {
                Ok::<_, DataFusionError>(rows.slice(at, batch_size.min(rows.num_rows() - at)))
            }))
        };
        stream::try_unfold(self, next).map_ok(slices).try_flatten().boxed()
    }

    /// Whole blocks, until they have about `wanted` rows.
    fn next_rows(&mut self, wanted: usize, calendar: &CalendarOptions) -> Result<Option<RecordBatch>> {
        let (mut blocks, mut count) = (Vec::new(), 0);
        while count < wanted.div_ceil(2)
            && let Some(block) = self.0.next_block()?
        {
            count += block.num_rows();
            let rows = values::without_unions(&(Arc::new(StructArray::from(block)) as ArrayRef))?;
            blocks.push(RecordBatch::from(self.rebased(rows, calendar)?.as_struct()));
        }
        Ok(blocks.first().map(|first| concat_batches(first.schema_ref(), &blocks)).transpose()?)
    }

    fn rebased(&self, rows: ArrayRef, calendar: &CalendarOptions) -> Result<ArrayRef> {
        let [dates, timestamps] = [Stored::Date, Stored::Timestamp]
            .map(|stored| calendar.rebase(stored, |key| self.0.metadata(key)));
        if dates.is_none() && timestamps.is_none() {
            return Ok(rows);
        }
        map_leaves(&rows, &mut |leaf| match (leaf.data_type(), &dates, &timestamps) {
            (DataType::Date32, Some(rebase), _) | (DataType::Timestamp(_, Some(_)), _, Some(rebase)) => {
                rebase.apply(leaf)
            }
            _ => Ok(Arc::clone(leaf)),
        })
    }
}

/// So many records, which follow each other.
pub fn decode_records(schema: &str, count: usize, records: &[u8]) -> Result<RecordBatch> {
    let rows: ArrayRef = Arc::new(StructArray::from(container::decode_records(schema, count, records)?));
    Ok(values::without_unions(&rows)?.as_struct().into())
}

/// Of a record's schema in JSON.
pub fn columns_of(schema: &str) -> Result<Vec<Field>, Condition> {
    let rows = decode_records(schema, 0, &[]).map_err(crate::scan::failed)?;
    rows.schema().fields().iter().map(values::column).collect()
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
    has_millis: bool,
}

impl Writer {
    /// Each method adds the file's next bytes to `out`. Nothing follows the last rows.
    pub fn new(schema: &Schema, codec: Option<CompressionCodec>, out: &mut Vec<u8>) -> Result<Self> {
        let (output, written) = mpsc::channel();
        let writer = WriterBuilder::new(schema.clone())
            .with_compression(codec)
            .build(Output(output))
            .map_err(failed)?;
        let header: Vec<u8> = written.try_iter().flatten().collect();
        // Arrow encodes rows by a given schema, but its header has one made from the columns, with other unions.
        out.extend(match schema.metadata().get(SCHEMA_METADATA_KEY) {
            Some(given) => container::with_schema(&header, given)?,
            None => header,
        });
        let has_millis = given_schema::has_timestamps(schema, TimeUnit::Millisecond);
        Ok(Self { writer, written, row: DataType::Struct(schema.fields().clone()), has_millis })
    }

    pub fn write(&mut self, rows: &RecordBatch, out: &mut Vec<u8>) -> Result<()> {
        if rows.num_rows() > 0 {
            let rows: ArrayRef = Arc::new(StructArray::from(rows.clone()));
            if firesteel_sources::invalid_utf8::has_escapes(&rows) {
                let refusal =
                    Condition::unsupported("writing a string with bytes that are not UTF-8 to Avro");
                return Err(crate::options::raised(refusal.instead("a cast to BINARY, or make_valid_utf8")));
            }
            let rows = if self.has_millis { crate::instants::whole_millis(&rows, true)? } else { rows };
            let rows = evolve(&rows, &self.row, false)?;
            self.writer.write(&rows.as_struct().into()).map_err(failed)?;
        }
        self.written.try_iter().for_each(|bytes| out.extend_from_slice(&bytes));
        Ok(())
    }
}
