//! Rows on the wire: each message is a whole Arrow stream with one batch.

use crate::convert::invalid;
use crate::faults::internal;
use arrow::array::{Array, ArrayRef, RecordBatch, RecordBatchOptions};
use arrow::datatypes::{
    DataType as ArrowType, Field as ArrowField, Fields, IntervalUnit, Schema, SchemaRef, TimeUnit,
};
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use firesteel_spark_tree::{Condition, DataType, Field};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A batch is cut until it is about this large.
const BYTES_MAX: usize = 8 << 20;

/// Turns the engine's batches into those that clients read.
#[derive(Debug)]
pub struct Encoder {
    schema: SchemaRef,
}

impl Encoder {
    /// `zone` is the session's: clients find it in the type of an instant.
    pub fn new(fields: &[Field], zone: &str) -> Self {
        let fields: Vec<_> = fields.iter().map(|field| wire_field(&field.name, field, zone)).collect();
        Self { schema: Arc::new(Schema::new(fields)) }
    }

    /// Streams with one batch each, and their numbers of rows.
    pub fn encode(&self, batch: &RecordBatch) -> Result<Vec<(usize, Vec<u8>)>, Condition> {
        let batch = self.convert(batch)?;
        let parts = batch.get_array_memory_size().div_ceil(BYTES_MAX).clamp(1, batch.num_rows().max(1));
        let rows = batch.num_rows().div_ceil(parts).max(1);
        let starts = (0..batch.num_rows().max(1)).step_by(rows);
        starts
            .map(|start| {
                let part = batch.slice(start, rows.min(batch.num_rows() - start));
                Ok((part.num_rows(), self.stream(&part).map_err(|error| internal(error.to_string()))?))
            })
            .collect()
    }

    /// Clients need a batch to know that there are no rows.
    pub fn empty(&self) -> Result<Vec<(usize, Vec<u8>)>, Condition> {
        self.encode(&RecordBatch::new_empty(Arc::clone(&self.schema)))
    }

    pub fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }

    pub fn convert(&self, batch: &RecordBatch) -> Result<RecordBatch, Condition> {
        if batch.num_columns() != self.schema.fields().len() {
            return Err(internal(format!(
                "the engine gave {} columns, and {} were planned",
                batch.num_columns(),
                self.schema.fields().len()
            )));
        }
        let columns = batch.columns().iter().zip(self.schema.fields());
        let columns = columns
            .map(|(column, field)| fit(column, field.data_type()))
            .collect::<Result<Vec<_>, _>>()
            .map_err(|error| internal(error.to_string()))?;
        // Without columns a batch still has rows.
        let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
        // A column that should have no NULLs and has some is told as it is.
        let fields = self.schema.fields().iter().zip(&columns).map(|(field, column)| {
            let nullable = field.is_nullable() || column.null_count() > 0;
            Arc::new(field.as_ref().clone().with_nullable(nullable))
        });
        let schema = Arc::new(Schema::new(fields.collect::<Fields>()));
        RecordBatch::try_new_with_options(schema, columns, &options)
            .map_err(|error| internal(error.to_string()))
    }

    fn stream(&self, batch: &RecordBatch) -> Result<Vec<u8>, arrow::error::ArrowError> {
        let mut writer = StreamWriter::try_new(Vec::new(), batch.schema_ref())?;
        writer.write(batch)?;
        writer.into_inner()
    }
}

/// Casts a column, and names the fields of structs anew: by their place, because names may repeat.
pub fn fit(column: &ArrayRef, to: &ArrowType) -> datafusion::error::Result<ArrayRef> {
    Ok(firesteel_spark_functions::conform(Arc::clone(column), to)?)
}

fn wire_field(name: &str, field: &Field, zone: &str) -> ArrowField {
    ArrowField::new(name, wire_type(&field.data_type, zone), field.nullable)
}

/// What clients take: never views, instants with the session's zone.
fn wire_type(data_type: &DataType, zone: &str) -> ArrowType {
    let item = |name: &str, data_type: &DataType, nullable: bool| {
        Arc::new(ArrowField::new(name, wire_type(data_type, zone), nullable))
    };
    match data_type {
        DataType::Null => ArrowType::Null,
        DataType::Boolean => ArrowType::Boolean,
        DataType::Byte => ArrowType::Int8,
        DataType::Short => ArrowType::Int16,
        DataType::Integer => ArrowType::Int32,
        DataType::Long => ArrowType::Int64,
        DataType::Float => ArrowType::Float32,
        DataType::Double => ArrowType::Float64,
        DataType::Decimal { precision, scale } => ArrowType::Decimal128(*precision, *scale),
        DataType::String | DataType::Char(_) | DataType::VarChar(_) => ArrowType::Utf8,
        DataType::Binary => ArrowType::Binary,
        DataType::Date => ArrowType::Date32,
        DataType::Time { .. } => ArrowType::Time64(TimeUnit::Nanosecond),
        DataType::Timestamp => ArrowType::Timestamp(TimeUnit::Microsecond, Some(zone.into())),
        DataType::TimestampNtz => ArrowType::Timestamp(TimeUnit::Microsecond, None),
        DataType::YearMonthInterval { .. } => ArrowType::Interval(IntervalUnit::YearMonth),
        DataType::DayTimeInterval { .. } => ArrowType::Duration(TimeUnit::Microsecond),
        DataType::CalendarInterval => ArrowType::Interval(IntervalUnit::MonthDayNano),
        // Arrays may hold NULLs where no row looks; the schema beside them says what rows have.
        DataType::Array { element, .. } => ArrowType::List(item("element", element, true)),
        DataType::Map { key, value, .. } => {
            let entries = vec![item("key", key, false), item("value", value, true)];
            ArrowType::Map(
                Arc::new(ArrowField::new("entries", ArrowType::Struct(entries.into()), false)),
                false,
            )
        }
        DataType::Struct(fields) => {
            let names = distinct(fields);
            let fields = fields.iter().zip(&names).map(|(field, name)| item(name, &field.data_type, true));
            ArrowType::Struct(fields.collect())
        }
        DataType::Variant => {
            let part = |name| ArrowField::new(name, ArrowType::Binary, false);
            let mark = [("variant".to_owned(), "true".to_owned())];
            ArrowType::Struct(vec![part("value"), part("metadata").with_metadata(mark.into())].into())
        }
    }
}

/// Fields that share a name inside a struct are numbered: clients undo it.
fn distinct(fields: &[Field]) -> Vec<String> {
    let mut all = BTreeMap::<&str, usize>::new();
    for field in fields {
        *all.entry(&field.name).or_default() += 1;
    }
    let mut seen = BTreeMap::<&str, usize>::new();
    fields
        .iter()
        .map(|field| {
            let number = seen.entry(&field.name).or_default();
            *number += 1;
            match all.get(field.name.as_str()) {
                Some(2..) => format!("{}_{}", field.name, *number - 1),
                _ => field.name.clone(),
            }
        })
        .collect()
}

/// The batches of an Arrow stream that came from a client.
pub fn read(data: &[u8]) -> Result<(SchemaRef, Vec<RecordBatch>), Condition> {
    let wrong = |error: arrow::error::ArrowError| invalid(format!("the local rows: {error}"));
    let reader = StreamReader::try_new(data, None).map_err(wrong)?;
    let schema = reader.schema();
    Ok((schema, reader.collect::<Result<_, _>>().map_err(wrong)?))
}

/// One stream of several, all with the same schema.
pub fn joined(streams: Vec<Vec<u8>>) -> Result<Option<Vec<u8>>, Condition> {
    if streams.len() < 2 {
        return Ok(streams.into_iter().next());
    }
    let mut writer: Option<StreamWriter<Vec<u8>>> = None;
    let wrong =
        |error: arrow::error::ArrowError| invalid(format!("the chunks of local rows do not fit: {error}"));
    for stream in streams {
        let (schema, batches) = read(&stream)?;
        let mut open = match writer.take() {
            Some(writer) => writer,
            None => StreamWriter::try_new(Vec::new(), &schema).map_err(wrong)?,
        };
        for batch in &batches {
            open.write(batch).map_err(wrong)?;
        }
        writer = Some(open);
    }
    writer.map(StreamWriter::into_inner).transpose().map_err(wrong)
}
