//! Messages as rows, with the columns of Spark's source.

use crate::error::{Result, other};
use crate::offsets::TopicPartition;
use arrow::array::{
    ArrayBuilder, ArrayRef, BinaryBuilder, Int32Array, Int64Array, ListArray, RecordBatch,
    RecordBatchOptions, StringArray, StringBuilder, StructArray, TimestampMicrosecondArray,
};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::datatypes::{DataType as Arrow, Field as ArrowField, Fields, Schema, SchemaRef, TimeUnit};
use firesteel_types::{DataType, Field};
use rdkafka::message::{BorrowedMessage, Headers};
use rdkafka::{Message, Timestamp};
use std::mem::take;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

fn header_fields() -> Fields {
    [ArrowField::new("key", Arrow::Utf8, true), ArrowField::new("value", Arrow::Binary, true)]
        .into_iter()
        .collect()
}

fn header_item() -> Arc<ArrowField> {
    Arc::new(ArrowField::new("item", Arrow::Struct(header_fields()), true))
}

pub(crate) fn headers_type() -> (DataType, Arrow) {
    let header = vec![Field::new("key", DataType::String, true), Field::new("value", DataType::Binary, true)];
    (
        DataType::Array { element: Box::new(DataType::Struct(header)), contains_null: true },
        Arrow::List(header_item()),
    )
}

/// In Spark's types and in Arrow's.
pub fn columns(includes_headers: bool) -> (Vec<Field>, SchemaRef) {
    let all = [
        ("key", (DataType::Binary, Arrow::Binary)),
        ("value", (DataType::Binary, Arrow::Binary)),
        ("topic", (DataType::String, Arrow::Utf8)),
        ("partition", (DataType::Integer, Arrow::Int32)),
        ("offset", (DataType::Long, Arrow::Int64)),
        ("timestamp", (DataType::Timestamp, Arrow::Timestamp(TimeUnit::Microsecond, Some("UTC".into())))),
        ("timestampType", (DataType::Integer, Arrow::Int32)),
    ];
    let all = all.into_iter().chain(includes_headers.then(|| ("headers", headers_type())));
    let (fields, arrow): (_, Vec<_>) = all
        .map(|(name, (spark, arrow))| (Field::new(name, spark, true), ArrowField::new(name, arrow, true)))
        .unzip();
    (fields, Arc::new(Schema::new(arrow)))
}

/// Gathers the columns of `schema`.
pub struct BatchBuilder {
    schema: SchemaRef,
    partition: TopicPartition,
    keys: Option<BinaryBuilder>,
    values: Option<BinaryBuilder>,
    headers: Option<HeadersBuilder>,
    offsets: Vec<i64>,
    times: Vec<i64>,
    time_types: Vec<i32>,
    bytes: usize,
}

#[derive(Default)]
struct HeadersBuilder {
    keys: StringBuilder,
    values: BinaryBuilder,
    counts: Vec<usize>,
}

impl BatchBuilder {
    /// A batch ends at this size, however few rows it has.
    const BYTES_MAX: usize = 8 << 20;

    pub fn new(schema: SchemaRef, partition: TopicPartition) -> Self {
        let has = |name| schema.column_with_name(name).is_some();
        Self {
            keys: has("key").then(BinaryBuilder::new),
            values: has("value").then(BinaryBuilder::new),
            headers: has("headers").then(HeadersBuilder::default),
            offsets: Vec::new(),
            times: Vec::new(),
            time_types: Vec::new(),
            bytes: 0,
            schema,
            partition,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.offsets.is_empty()
    }

    pub fn is_full(&self, rows_max: usize) -> bool {
        self.offsets.len() >= rows_max || self.bytes >= Self::BYTES_MAX
    }

    pub fn push(&mut self, message: &BorrowedMessage<'_>) -> Result<()> {
        for (column, bytes) in [(&mut self.keys, message.key()), (&mut self.values, message.payload())] {
            if let Some(column) = column {
                self.bytes += bytes.map_or(0, <[u8]>::len);
                column.append_option(bytes);
            }
        }
        if let Some(column) = &mut self.headers {
            // rdkafka panics at a name that is not UTF-8.
            let all = catch_unwind(AssertUnwindSafe(|| {
                message.headers().map(|all| all.iter().collect::<Vec<_>>())
            }));
            let all = all.map_err(|_| {
                other(format!(
                    "a header at offset {} of {} has a name that is not UTF-8",
                    message.offset(),
                    self.partition
                ))
            })?;
            let before = column.keys.len();
            for header in all.into_iter().flatten() {
                self.bytes += header.key.len() + header.value.map_or(0, <[u8]>::len);
                column.keys.append_value(header.key);
                column.values.append_option(header.value);
            }
            column.counts.push(column.keys.len() - before);
        }
        let (ms, time_type) = match message.timestamp() {
            Timestamp::NotAvailable => (-1, 0),
            Timestamp::CreateTime(ms) => (ms, 0),
            Timestamp::LogAppendTime(ms) => (ms, 1),
        };
        self.offsets.push(message.offset());
        self.times.push(ms.saturating_mul(1000));
        self.time_types.push(time_type);
        Ok(())
    }

    /// Leaves it empty.
    pub fn finish(&mut self) -> Result<RecordBatch> {
        let (rows, schema) = (self.offsets.len(), Arc::clone(&self.schema));
        let mut own = std::mem::replace(self, Self::new(Arc::clone(&schema), self.partition.clone()));
        let column = |field: &Arc<ArrowField>| -> Option<ArrayRef> {
            Some(match field.name().as_str() {
                "key" => Arc::new(own.keys.as_mut()?.finish()),
                "value" => Arc::new(own.values.as_mut()?.finish()),
                "topic" => {
                    Arc::new(StringArray::from_iter_values(std::iter::repeat_n(&own.partition.topic, rows)))
                }
                "partition" => Arc::new(Int32Array::from_value(own.partition.partition, rows)),
                "offset" => Arc::new(Int64Array::from(take(&mut own.offsets))),
                "timestamp" => {
                    Arc::new(TimestampMicrosecondArray::from(take(&mut own.times)).with_timezone("UTC"))
                }
                "timestampType" => Arc::new(Int32Array::from(take(&mut own.time_types))),
                _ => own.headers.take()?.finish(),
            })
        };
        let columns = schema
            .fields()
            .iter()
            .map(column)
            .collect::<Option<_>>()
            .ok_or_else(|| other("a column is unknown"))?;
        RecordBatch::try_new_with_options(
            schema,
            columns,
            &RecordBatchOptions::new().with_row_count(Some(rows)),
        )
        .map_err(other)
    }
}

impl HeadersBuilder {
    /// A message without headers has NULL, as in Spark.
    fn finish(mut self) -> ArrayRef {
        let pairs = StructArray::new(
            header_fields(),
            vec![Arc::new(self.keys.finish()), Arc::new(self.values.finish())],
            None,
        );
        let nulls: NullBuffer = self.counts.iter().map(|count| *count > 0).collect();
        Arc::new(ListArray::new(
            header_item(),
            OffsetBuffer::from_lengths(self.counts),
            Arc::new(pairs),
            Some(nulls),
        ))
    }
}
