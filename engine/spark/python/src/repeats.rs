//! Batches of numbers without NULLs differ only in their values, if they have as many rows. Arrow's description of one then serves for the
//! next: writing and checking it anew costs a third of what the copies of the values do.

use arrow::array::{ArrayData, ArrayRef, RecordBatch, make_array};
use arrow::buffer::Buffer;
use arrow::datatypes::SchemaRef;
use arrow::error::ArrowError;
use std::ops::Range;

/// Of each column, if the batch has nothing else.
fn values(batch: &RecordBatch) -> Option<Vec<Buffer>> {
    let is_bare = |column: &ArrayRef| column.data_type().is_primitive() && column.nulls().is_none();
    let columns = batch.columns();
    if columns.is_empty() || !columns.iter().all(is_bare) {
        return None;
    }
    columns.iter().map(|column| column.to_data().buffers().first().cloned()).collect()
}

/// A message that has been written.
pub struct Written {
    rows: usize,
    /// What stands before each column's values, and behind the last.
    around: Vec<Buffer>,
}

impl Written {
    pub fn of(batch: &RecordBatch, message: &[Buffer]) -> Option<Self> {
        let (mut around, mut rest) = (Vec::new(), message);
        let joined = |parts: &[Buffer]| {
            Buffer::from_vec(parts.iter().map(Buffer::as_slice).collect::<Vec<_>>().concat())
        };
        for values in values(batch)? {
            let at = rest.iter().position(|part| part.ptr_eq(&values))?;
            around.push(joined(&rest[..at]));
            rest = &rest[at + 1..];
        }
        around.push(joined(rest));
        Some(Self { rows: batch.num_rows(), around })
    }

    /// The message for another batch of that schema.
    pub fn again(&self, batch: &RecordBatch) -> Option<Vec<Buffer>> {
        let mut values = values(batch).filter(|_| batch.num_rows() == self.rows)?.into_iter();
        Some(
            self.around.iter().flat_map(|before| [before.clone()].into_iter().chain(values.next())).collect(),
        )
    }
}

/// A message that has been read and checked.
pub struct Read {
    /// All before the first values.
    description: Vec<u8>,
    length: usize,
    places: Vec<Range<usize>>,
    schema: SchemaRef,
    rows: usize,
}

impl Read {
    pub fn of(batch: &RecordBatch, message: &Buffer) -> Option<Self> {
        let place = |values: Buffer| {
            let begin = values.as_ptr().addr().checked_sub(message.as_ptr().addr())?;
            Some(begin..begin + values.len()).filter(|place| place.end <= message.len())
        };
        let places = values(batch)?.into_iter().map(place).collect::<Option<Vec<_>>>()?;
        let description = message[..places.iter().map(|place| place.start).min()?].to_vec();
        Some(Self {
            description,
            length: message.len(),
            places,
            schema: batch.schema(),
            rows: batch.num_rows(),
        })
    }

    /// The batch of another message of that stream.
    pub fn again(&self, message: &Buffer) -> Option<Result<RecordBatch, ArrowError>> {
        if message.len() != self.length || !message.starts_with(&self.description) {
            return None;
        }
        let columns = self.schema.fields().iter().zip(&self.places).map(|(field, place)| {
            let column = ArrayData::builder(field.data_type().clone()).len(self.rows).align_buffers(true);
            column.add_buffer(message.slice_with_length(place.start, place.len())).build().map(make_array)
        });
        Some(
            columns
                .collect::<Result<_, _>>()
                .and_then(|columns| RecordBatch::try_new(self.schema.clone(), columns)),
        )
    }
}
