//! Arrow's IPC format. Both of its forms are read: files, which have a footer, and streams.

use crate::typed::Part;
use arrow::array::{ArrayRef, AsArray, RecordBatch, StructArray};
use arrow::buffer::Buffer;
use arrow::datatypes::{DataType, SchemaRef};
use arrow::ipc::convert::fb_to_schema;
use arrow::ipc::reader::{FileDecoder, StreamDecoder};
use arrow::ipc::writer::{FileWriter, IpcWriteOptions};
use arrow::ipc::{Block, CompressionType, MetadataVersion, root_as_footer};
use datafusion::common::{exec_datafusion_err, exec_err};
use datafusion::error::Result;
use datafusion::object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use firesteel_sources::columnar::{evolve, find_field};
use firesteel_spark_functions::spark_type;
use firesteel_spark_tree::{Condition, Field};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use std::sync::Arc;

const MAGIC: &[u8] = b"ARROW1";
/// The footer's length and the magic word.
const TRAILER_BYTES: u64 = 10;
/// A stream is fetched in parts of this size.
const READ_BYTES: u64 = 4 << 20;

type Batches = BoxStream<'static, Result<RecordBatch>>;

pub async fn columns(store: &Arc<dyn ObjectStore>, file: &ObjectMeta) -> Result<Vec<Field>> {
    let schema = schema(store, file).await?;
    let columns = schema
        .fields()
        .iter()
        .map(|field| Ok(Field::new(field.name(), spark_type(field.data_type())?, true)));
    columns.collect::<Result<_, Condition>>().map_err(|refusal| exec_datafusion_err!("{}", refusal.message))
}

async fn schema(store: &Arc<dyn ObjectStore>, file: &ObjectMeta) -> Result<SchemaRef> {
    if let Some(footer) = Footer::read(store.as_ref(), file).await? {
        return Ok(footer.schema);
    }
    let mut stream = StreamReader::new(Arc::clone(store), file.clone());
    stream.next().await?;
    stream.decoder.schema().ok_or_else(|| exec_datafusion_err!("it has no schema"))
}

/// The split's rows, with at least those of the wanted columns that the file has.
pub async fn batches(split: Part) -> Result<Batches> {
    Ok(match Footer::read(split.store.as_ref(), &split.file).await? {
        Some(footer) => footer.batches(split).await?,
        // The first split reads all of a stream.
        None if split.range.start > 0 => stream::empty().boxed(),
        None => {
            let next =
                |mut reader: StreamReader| async { Ok(reader.next().await?.map(|rows| (rows, reader))) };
            stream::try_unfold(StreamReader::new(split.store, split.file), next).boxed()
        }
    })
}

struct Footer {
    schema: SchemaRef,
    version: MetadataVersion,
    dictionaries: Vec<Block>,
    batches: Vec<Block>,
}

impl Footer {
    /// `None` for a stream.
    async fn read(store: &dyn ObjectStore, file: &ObjectMeta) -> Result<Option<Self>> {
        if store.get_range(&file.location, 0..file.size.min(MAGIC.len() as u64)).await? != MAGIC {
            return Ok(None);
        }
        let damaged = || exec_datafusion_err!("its footer is missing or damaged");
        let end = file.size.checked_sub(TRAILER_BYTES).ok_or_else(damaged)?;
        let trailer = store.get_range(&file.location, end..file.size).await?;
        let length =
            trailer.strip_suffix(MAGIC).and_then(|length| length.try_into().ok()).map(u32::from_le_bytes);
        let start = length.filter(|length| *length > 0).and_then(|length| end.checked_sub(length.into()));
        let bytes = store.get_range(&file.location, start.ok_or_else(damaged)?..end).await?;
        let footer = root_as_footer(&bytes).map_err(|_| damaged())?;
        let schema = footer.schema().filter(|schema| schema.fields().is_some()).ok_or_else(damaged)?;
        if !schema.endianness().equals_to_target_endianness() {
            return exec_err!("it has another byte order than this machine");
        }
        Ok(Some(Self {
            schema: Arc::new(fb_to_schema(schema)),
            version: footer.version(),
            dictionaries: footer.dictionaries().iter().flatten().copied().collect(),
            batches: footer.recordBatches().ok_or_else(damaged)?.iter().copied().collect(),
        }))
    }

    async fn batches(mut self, split: Part) -> Result<Batches> {
        let (own, table) = (self.schema.fields(), split.table.fields());
        let wanted =
            split.wanted.iter().filter_map(|column| find_field(own, table, table[*column].name(), false));
        let mut wanted: Vec<usize> = wanted.collect();
        wanted.sort_unstable();
        let mut decoder = FileDecoder::new(Arc::clone(&self.schema), self.version).with_projection(wanted);
        for block in &self.dictionaries {
            decoder.read_dictionary(block, &fetch(&split, block).await?)?;
        }
        self.batches.retain(|block| split.range.contains(&block.offset().try_into().unwrap_or(0)));
        let shared = Arc::new((decoder, split));
        let decode = move |block: Block| {
            let shared = Arc::clone(&shared);
            async move {
                let rows = shared.0.read_record_batch(&block, &fetch(&shared.1, &block).await?)?;
                rows.ok_or_else(|| exec_datafusion_err!("a batch is damaged"))
            }
        };
        Ok(stream::iter(self.batches).map(Ok).and_then(decode).boxed())
    }
}

async fn fetch(split: &Part, block: &Block) -> Result<Buffer> {
    let range = || {
        let metadata = u64::try_from(block.metaDataLength()).ok().filter(|length| *length >= 8)?;
        let start = u64::try_from(block.offset()).ok()?;
        let end = (start + metadata).checked_add(block.bodyLength().try_into().ok()?)?;
        (end <= split.file.size).then_some(start..end)
    };
    let range = range().ok_or_else(|| exec_datafusion_err!("a batch lies outside the file"))?;
    Ok(split.store.get_range(&split.file.location, range).await?.into())
}

struct StreamReader {
    store: Arc<dyn ObjectStore>,
    file: ObjectMeta,
    fetched: u64,
    rest: Buffer,
    decoder: StreamDecoder,
}

impl StreamReader {
    fn new(store: Arc<dyn ObjectStore>, file: ObjectMeta) -> Self {
        Self { store, file, fetched: 0, rest: Buffer::default(), decoder: StreamDecoder::new() }
    }

    async fn next(&mut self) -> Result<Option<RecordBatch>> {
        loop {
            if let Some(rows) = self.decoder.decode(&mut self.rest)? {
                return Ok(Some(rows));
            }
            if self.fetched == self.file.size {
                self.decoder.finish()?;
                return Ok(None);
            }
            let range = self.fetched..self.file.size.min(self.fetched + READ_BYTES);
            self.fetched = range.end;
            self.rest = self.store.get_range(&self.file.location, range).await?.into();
        }
    }
}

/// Writes a file. Each method returns the file's next bytes.
pub struct Writer(FileWriter<Vec<u8>>);

impl Writer {
    pub fn new(schema: &SchemaRef, compression: Option<CompressionType>) -> Result<Self> {
        let options = IpcWriteOptions::default().try_with_compression(compression)?;
        Ok(Self(FileWriter::try_new_with_options(Vec::new(), schema, options)?))
    }

    pub fn write(&mut self, rows: &RecordBatch) -> Result<Vec<u8>> {
        let rows: ArrayRef = Arc::new(StructArray::from(rows.clone()));
        let rows = evolve(&rows, &DataType::Struct(self.0.schema().fields().clone()), false)?;
        self.0.write(&rows.as_struct().into())?;
        Ok(std::mem::take(self.0.get_mut()))
    }

    pub fn close(self) -> Result<Vec<u8>> {
        Ok(self.0.into_inner()?)
    }
}
