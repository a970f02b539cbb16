//! Batches that are bounded by bytes. `batch_size` counts rows, and 8192 documents may be a gigabyte.

use datafusion::arrow::array::{Array, AsArray, OffsetSizeTrait, RecordBatch};
use datafusion::arrow::compute::{BatchCoalescer, concat_batches};
use datafusion::arrow::datatypes::{DataType, Schema, SchemaRef};
use datafusion::error::Result;
use std::ops::Range;

pub const BATCH_BYTES: usize = 4 << 20;
/// A view, or a guess at a value that is not measured.
const VALUE_BYTES: usize = 16;
/// So many rows show how large a projection's results are.
const TRIAL_ROWS: usize = 256;

/// What a copy of the rows would take. A slice is not charged with the rest of its buffers.
pub fn used_bytes(batch: &RecordBatch) -> usize {
    batch.columns().iter().map(|column| array_bytes(column)).sum()
}

pub fn array_bytes(array: &dyn Array) -> usize {
    fn span<O: OffsetSizeTrait>(offsets: &[O]) -> Range<usize> {
        offsets[0].as_usize()..offsets[offsets.len() - 1].as_usize()
    }
    fn of_elements<O: OffsetSizeTrait>(offsets: &[O], elements: &dyn Array) -> usize {
        let span = span(offsets);
        array_bytes(&elements.slice(span.start, span.len()))
    }

    let variable = match array.data_type() {
        DataType::Utf8 => span(array.as_string::<i32>().offsets()).len(),
        DataType::LargeUtf8 => span(array.as_string::<i64>().offsets()).len(),
        DataType::Binary => span(array.as_binary::<i32>().offsets()).len(),
        DataType::LargeBinary => span(array.as_binary::<i64>().offsets()).len(),
        DataType::Utf8View if array.as_string_view().data_buffers().is_empty() => 0,
        DataType::Utf8View => array.as_string_view().total_buffer_bytes_used(),
        DataType::BinaryView => array.as_binary_view().total_buffer_bytes_used(),
        DataType::List(_) => of_elements(array.as_list::<i32>().offsets(), array.as_list::<i32>().values()),
        DataType::LargeList(_) => {
            of_elements(array.as_list::<i64>().offsets(), array.as_list::<i64>().values())
        }
        DataType::Map(..) => of_elements(array.as_map().offsets(), array.as_map().entries()),
        DataType::FixedSizeList(..) => array_bytes(array.as_fixed_size_list().values()),
        DataType::Struct(_) => array.as_struct().columns().iter().map(|field| array_bytes(field)).sum(),
        _ => 0,
    };
    variable + array.len() * fixed_bytes(array.data_type())
}

fn fixed_bytes(data_type: &DataType) -> usize {
    match data_type {
        DataType::Null | DataType::Boolean | DataType::Struct(_) => 1,
        DataType::Utf8 | DataType::Binary | DataType::List(_) | DataType::Map(..) => size_of::<i32>(),
        DataType::FixedSizeBinary(bytes) => bytes.unsigned_abs() as usize,
        other => other.primitive_width().unwrap_or(VALUE_BYTES),
    }
}

/// The least that a row of this schema takes.
pub fn fixed_row_bytes(schema: &Schema) -> usize {
    schema.fields().iter().map(|field| fixed_bytes(field.data_type())).sum()
}

/// The average.
pub fn row_bytes(batch: &RecordBatch) -> usize {
    used_bytes(batch).div_ceil(batch.num_rows().max(1))
}

/// What to expect of a row where any of them may be repeated, as by a join. A batch of copies of the largest stays below
/// eight times [`BATCH_BYTES`].
pub fn repeated_row_bytes(batch: &RecordBatch) -> usize {
    let largest: usize = batch.columns().iter().map(|column| longest_value_bytes(column)).sum();
    row_bytes(batch).max(largest / 8)
}

fn longest_value_bytes(array: &dyn Array) -> usize {
    fn longest(lengths: impl Iterator<Item = usize>) -> Option<usize> {
        lengths.enumerate().max_by_key(|(_, length)| *length).map(|(row, _)| row)
    }
    fn longest_view(views: &[u128]) -> Option<usize> {
        longest(views.iter().map(|view| *view as u32 as usize))
    }

    let row = match array.data_type() {
        DataType::Utf8 => longest(array.as_string::<i32>().offsets().lengths()),
        DataType::Binary => longest(array.as_binary::<i32>().offsets().lengths()),
        DataType::Utf8View => longest_view(array.as_string_view().views()),
        DataType::BinaryView => longest_view(array.as_binary_view().views()),
        DataType::List(_) => longest(array.as_list::<i32>().offsets().lengths()),
        DataType::Map(..) => longest(array.as_map().offsets().lengths()),
        DataType::Struct(_) => {
            return array.as_struct().columns().iter().map(|field| longest_value_bytes(field)).sum();
        }
        _ => None,
    };
    row.map_or(0, |row| array_bytes(&array.slice(row, 1)))
}

/// Whether a row may hold the values of a whole group.
pub fn has_collections(schema: &Schema) -> bool {
    schema
        .flattened_fields()
        .iter()
        .any(|field| matches!(field.data_type(), DataType::List(_) | DataType::Map(..)))
}

pub fn rows_per_batch(row_bytes: usize, batch_size: usize) -> usize {
    (BATCH_BYTES / row_bytes.max(1)).min(batch_size).max(1)
}

pub fn has_variable_width(data_type: &DataType) -> bool {
    !data_type.is_primitive() && !matches!(data_type, DataType::Null | DataType::Boolean)
}

/// Whether only the rows themselves tell how large they are.
pub fn may_have_large_rows(schema: &Schema) -> bool {
    schema.fields().iter().any(|field| has_variable_width(field.data_type()))
}

/// Slices in their order, each of one row or of at most `bytes_max`.
pub fn split(batch: RecordBatch, bytes_max: usize) -> Vec<RecordBatch> {
    let rows = batch.num_rows();
    if rows <= 1 || used_bytes(&batch) <= bytes_max {
        return vec![batch];
    }

    let mut slices = split(batch.slice(0, rows / 2), bytes_max);
    slices.extend(split(batch.slice(rows / 2, rows - rows / 2), bytes_max));
    slices
}

/// Joins small batches until they have enough rows or enough bytes.
pub struct Coalescer {
    batches: BatchCoalescer,
    buffered_bytes: usize,
    bytes_max: usize,
}

impl Coalescer {
    pub fn new(schema: SchemaRef, batch_size: usize, bytes_max: usize) -> Self {
        // Arrow allocates for all rows at once.
        let rows = (bytes_max / fixed_row_bytes(&schema).max(1)).min(batch_size).max(1);
        let batches = BatchCoalescer::new(schema, rows).with_biggest_coalesce_batch_size(Some(rows / 2));
        Self { batches, buffered_bytes: 0, bytes_max }
    }

    pub fn push(&mut self, batch: RecordBatch) -> Result<()> {
        let bytes = used_bytes(&batch);
        let rows = batch.num_rows();
        if bytes > self.bytes_max && rows > 1 {
            return split(batch, self.bytes_max).into_iter().try_for_each(|slice| self.push(slice));
        }
        if self.buffered_bytes + bytes > self.bytes_max {
            self.finish()?;
        }

        self.batches.push_batch(batch)?;
        self.buffered_bytes = match self.batches.get_buffered_rows() {
            left if left < rows => bytes * left / rows,
            _ => self.buffered_bytes + bytes,
        };
        Ok(())
    }

    /// Completes a batch of the rows that wait.
    pub fn finish(&mut self) -> Result<()> {
        self.buffered_bytes = 0;
        Ok(self.batches.finish_buffered_batch()?)
    }

    pub fn next_completed(&mut self) -> Option<RecordBatch> {
        self.batches.next_completed_batch()
    }
}

/// Feeds a projection such as `repeat(text, 1000)` as many rows at a time as its last results allow.
pub struct SlicedProjection {
    pending: Option<RecordBatch>,
    rows: usize,
}

impl Default for SlicedProjection {
    fn default() -> Self {
        Self { pending: None, rows: TRIAL_ROWS }
    }
}

impl SlicedProjection {
    /// Only after [`Self::next`] has given `None`.
    pub fn push(&mut self, batch: RecordBatch) {
        self.pending = Some(batch);
    }

    pub fn next(
        &mut self,
        project: impl Fn(&RecordBatch) -> Result<RecordBatch>,
    ) -> Result<Option<RecordBatch>> {
        let Some(mut batch) = self.pending.take() else { return Ok(None) };
        if batch.num_rows() > 2 * self.rows {
            self.pending = Some(batch.slice(self.rows, batch.num_rows() - self.rows));
            batch = batch.slice(0, self.rows);
        }

        let projected = project(&batch)?;
        if projected.num_rows() > 0 {
            self.rows = rows_per_batch(row_bytes(&projected), usize::MAX);
        }

        // A batch that turns out to fit stays one: a pandas UDF sees where batches end.
        let Some(rest) = self.pending.take_if(|rest| batch.num_rows() + rest.num_rows() <= 2 * self.rows)
        else {
            return Ok(Some(projected));
        };
        Ok(Some(concat_batches(projected.schema_ref(), [&projected, &project(&rest)?])?))
    }
}
