//! The rows of all inputs of an operator as one stream, which an exchange divides and sorts by their hashes.

use crate::codec::{batch_of, schema_of, stored_types};
use crate::hash::{HashRanges, hash_keys};
use crate::store::ENTRY_OVERHEAD;
use arrow::array::{ArrayRef, AsArray, Int32Array, RecordBatch, UInt8Array, UInt64Array, new_null_array};
use arrow::compute::kernels::cmp::eq;
use arrow::compute::{SortOptions, filter_record_batch};
use arrow::datatypes::{DataType, Schema, UInt8Type, UInt64Type};
use datafusion::common::internal_err;
use datafusion::error::Result;
use firesteel_operators::batches::used_bytes;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

const HASH: usize = 1;
const INPUT: usize = 2;
const OWN_TYPES: [DataType; 3] = [DataType::Int32, DataType::UInt64, DataType::UInt8];
/// In the place of an input's number.
const MARKER: u8 = u8::MAX;

/// The columns are the number of the range, the hash, the number of the input, and those of each input. A row
/// has NULLs in those of the other inputs.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct InputLayout {
    pub ranges: HashRanges,
    pub hashed_keys: usize,
    pub inputs: Vec<InputColumns>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct InputColumns {
    #[serde(with = "stored_types")]
    pub types: Vec<DataType>,
    /// `descending` and `nulls_first` of the last columns, which only order the rows of a key.
    pub order: Vec<[bool; 2]>,
}

impl InputColumns {
    fn values(&self) -> usize {
        self.types.len() - self.order.len()
    }
}

impl InputLayout {
    pub const RANGE: usize = 0;

    pub fn schema(&self) -> Schema {
        schema_of(OWN_TYPES.iter().chain(self.inputs.iter().flat_map(|input| &input.types)))
    }

    fn first_column(&self, input: usize) -> usize {
        OWN_TYPES.len() + self.inputs[..input].iter().map(|earlier| earlier.types.len()).sum::<usize>()
    }

    pub fn sort_keys(&self) -> Vec<(usize, SortOptions)> {
        let mut keys = vec![(HASH, SortOptions::default())];
        keys.extend((self.inputs.len() > 1).then_some((INPUT, SortOptions::default())));
        for (number, input) in self.inputs.iter().enumerate() {
            let options =
                input.order.iter().map(|&[descending, nulls_first]| SortOptions { descending, nulls_first });
            keys.extend((self.first_column(number) + input.values()..).zip(options));
        }
        keys
    }

    pub fn hashed(&self, input: usize, rows: &RecordBatch) -> Result<RecordBatch> {
        self.batch(
            hash_keys(&rows.columns()[..self.hashed_keys], rows.num_rows())?,
            input as u8,
            rows.columns(),
        )
    }

    /// A row for each range, so that it has a task even without input: it may have to evict.
    pub fn markers(&self) -> Result<RecordBatch> {
        self.batch((0..self.ranges.0).map(|number| *self.ranges.range(number).start()).collect(), MARKER, &[])
    }

    fn batch(&self, hashes: Vec<u64>, input: u8, own: &[ArrayRef]) -> Result<RecordBatch> {
        let rows = hashes.len();
        let mut columns: Vec<ArrayRef> = vec![
            Arc::new(Int32Array::from_iter_values(
                hashes.iter().map(|hash| self.ranges.number_of(*hash).into()),
            )),
            Arc::new(UInt64Array::from(hashes)),
            Arc::new(UInt8Array::from_value(input, rows)),
        ];
        for (number, other) in self.inputs.iter().enumerate() {
            match number == usize::from(input) {
                true => columns.extend_from_slice(own),
                false => columns.extend(other.types.iter().map(|data_type| new_null_array(data_type, rows))),
            }
        }
        batch_of(columns, rows)
    }

    /// What the operator gets of these rows, with the number of each input.
    fn split(&self, rows: &RecordBatch) -> Result<Vec<(usize, RecordBatch)>> {
        let mut parts = Vec::new();
        for (number, input) in self.inputs.iter().enumerate() {
            let is_own = eq(rows.column(INPUT), &UInt8Array::new_scalar(number as u8))?;
            if is_own.true_count() > 0 {
                let columns = rows.columns()[self.first_column(number)..][..input.values()].to_vec();
                parts.push((number, filter_record_batch(&batch_of(columns, rows.num_rows())?, &is_own)?));
            }
        }
        Ok(parts)
    }
}

fn hashes_of(rows: &RecordBatch) -> &[u64] {
    rows.column(HASH).as_primitive::<UInt64Type>().values()
}

/// Rows of a layout, in the order of its sort keys.
pub struct SortedInput<'a> {
    layout: &'a InputLayout,
    batches: Box<dyn Iterator<Item = Result<RecordBatch>> + 'a>,
    /// None of them is empty.
    buffer: VecDeque<RecordBatch>,
    last_hash: u64,
}

impl<'a> SortedInput<'a> {
    pub fn new(layout: &'a InputLayout, batches: impl Iterator<Item = Result<RecordBatch>> + 'a) -> Self {
        Self { layout, batches: Box::new(batches.fuse()), buffer: VecDeque::new(), last_hash: 0 }
    }

    /// The number of the next row's range.
    pub fn next_range(&mut self) -> Result<Option<u16>> {
        self.fill(1)?;
        Ok(self.buffer.front().map(|rows| self.layout.ranges.number_of(hashes_of(rows)[0])))
    }

    /// Reads ahead. Returns the least hash that rows behind the buffer may have, unless there are none.
    pub(crate) fn fill(&mut self, bytes: usize) -> Result<Option<u64>> {
        let size = |rows: &RecordBatch| used_bytes(rows) + rows.num_rows() * 4 * ENTRY_OVERHEAD;
        let mut buffered: usize = self.buffer.iter().map(size).sum();
        while buffered < bytes {
            let Some(rows) = self.batches.next().transpose()? else { return Ok(None) };
            let hashes = hashes_of(&rows);
            let Some(&last) = hashes.last() else { continue };
            if hashes[0] < self.last_hash || !hashes.is_sorted() {
                return internal_err!("the input of a stateful operator is not sorted");
            }

            self.last_hash = last;
            buffered += size(&rows);
            self.buffer.push_back(rows);
        }
        Ok(Some(self.last_hash))
    }

    /// The hash and the input of each row in the buffer.
    pub(crate) fn buffered_keys(&self) -> impl Iterator<Item = (u64, usize)> {
        let keys = self.buffer.iter().flat_map(|rows| {
            hashes_of(rows).iter().zip(rows.column(INPUT).as_primitive::<UInt8Type>().values())
        });
        keys.filter(|(_, input)| **input != MARKER).map(|(hash, input)| (*hash, usize::from(*input)))
    }

    /// Takes all rows up to this hash, a batch at a time.
    pub fn take_through(
        &mut self,
        last: u64,
        mut each: impl FnMut(usize, &RecordBatch) -> Result<()>,
    ) -> Result<()> {
        loop {
            if self.buffer.is_empty() {
                self.fill(1)?;
            }
            let Some(rows) = self.buffer.pop_front() else { return Ok(()) };

            let count = hashes_of(&rows).partition_point(|hash| *hash <= last);
            for (input, part) in self.layout.split(&rows.slice(0, count))? {
                each(input, &part)?;
            }
            if count < rows.num_rows() {
                self.buffer.push_front(rows.slice(count, rows.num_rows() - count));
                return Ok(());
            }
        }
    }
}
