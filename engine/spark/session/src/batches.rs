//! Rows on the wire: each message is a whole Arrow stream with one batch.

use crate::errors::{internal, invalid_plan};
use arrow::array::{ArrayRef, RecordBatch, RecordBatchOptions};
use arrow::datatypes::{DataType as ArrowType, Field as ArrowField, Schema, SchemaRef};
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use firesteel_sources::invalid_utf8;
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_functions::wire_type;
use firesteel_spark_tree::{Condition, Field};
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
        // Clients do not know Java's other spellings, such as `PST` and `GMT-3`. The instants are the same.
        let zone = if zone.contains('/') { zone } else { "UTC" };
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
            .map(|(column, field)| Ok(invalid_utf8::replaced(fit(column, field.data_type())?)?))
            .collect::<datafusion::error::Result<Vec<_>>>()
            .map_err(|error| internal(error.to_string()))?;
        // Without columns a batch still has rows.
        let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
        RecordBatch::try_new_with_options(self.schema(), columns, &options)
            .map_err(|error| internal(error.to_string()))
    }

    fn stream(&self, batch: &RecordBatch) -> Result<Vec<u8>, arrow::error::ArrowError> {
        let mut writer = StreamWriter::try_new(Vec::new(), batch.schema_ref())?;
        writer.write(batch)?;
        writer.into_inner()
    }
}

/// A batch of [`Encoder::convert`], with variants and intervals as Spark's text.
pub(crate) fn printable(
    batch: &RecordBatch,
    fields: &[Field],
    zone: &Zone,
) -> Result<RecordBatch, Condition> {
    let columns = batch.schema_ref().fields().iter().zip(batch.columns()).zip(fields);
    let (printed, columns): (Vec<_>, Vec<_>) = columns
        .map(|((own, column), field)| {
            Ok(firesteel_spark_functions::printable(own, column, &field.data_type, zone)?)
        })
        .collect::<datafusion::error::Result<_>>()
        .map_err(|error| internal(error.to_string()))?;
    RecordBatch::try_new(Arc::new(Schema::new(printed)), columns).map_err(|error| internal(error.to_string()))
}

/// Casts a column, and names the fields of structs anew: by their place, because names may repeat.
pub fn fit(column: &ArrayRef, to: &ArrowType) -> datafusion::error::Result<ArrayRef> {
    Ok(firesteel_spark_functions::conform(Arc::clone(column), to)?)
}

/// Any column may hold NULLs here: all batches need one schema, also where a declaration was wrong. Clients get the declared one apart.
fn wire_field(name: &str, field: &Field, zone: &str) -> ArrowField {
    ArrowField::new(name, wire_type(&field.data_type, zone), true)
}

/// The batches of an Arrow stream that came from a client.
pub fn read(data: &[u8]) -> Result<(SchemaRef, Vec<RecordBatch>), Condition> {
    let wrong = |error: arrow::error::ArrowError| invalid_plan(format!("the local rows: {error}"));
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
    let wrong = |error: arrow::error::ArrowError| {
        invalid_plan(format!("the chunks of local rows do not fit: {error}"))
    };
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
