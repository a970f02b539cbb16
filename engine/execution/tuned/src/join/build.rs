//! The build side of a join.

use crate::gather::GatheredColumn;
use crate::keys::{GROUPS_MAX, Layout, MISSING, PACKED_ROWS, RowLayout, RowTable, WordTable};
use arrow::array::{ArrayRef, BooleanArray, RecordBatch};
use arrow::buffer::{BooleanBuffer, NullBuffer};
use arrow::compute::filter_record_batch;
use arrow::datatypes::{DataType, Field};
use datafusion::common::utils::memory::get_record_batch_memory_size;
use datafusion::error::Result;
use datafusion::execution::memory_pool::MemoryReservation;
use datafusion::functions_aggregate::min_max::{MaxAccumulator, MinAccumulator};
use datafusion::logical_expr::{Accumulator, ColumnarValue, Operator, Volatility, create_udf};
use datafusion::physical_expr::expressions::{BinaryExpr, lit};
use datafusion::physical_expr::{PhysicalExprRef, ScalarFunctionExpr, conjunction};
use firesteel_operators::HASH_LOOKUP;
use firesteel_operators::batches::repeated_row_bytes;
use std::sync::Arc;

pub fn evaluate(keys: &[PhysicalExprRef], batch: &RecordBatch) -> Result<Vec<ArrayRef>> {
    keys.iter().map(|key| key.evaluate(batch)?.into_array(batch.num_rows())).collect()
}

pub fn null_keys(keys: &[ArrayRef]) -> Option<NullBuffer> {
    keys.iter()
        .fold(None, |all, key| NullBuffer::union(all.as_ref(), key.nulls()))
        .filter(|nulls| nulls.null_count() > 0)
}

pub struct BuildSide {
    pub columns: Vec<GatheredColumn>,
    pub row_bytes: usize,
    keys: Vec<ArrayRef>,
    table: KeyTable,
    /// Without them a key's group is its row.
    pub duplicates: Option<Duplicates>,
}

enum KeyTable {
    Words(Layout, WordTable),
    Rows(RowLayout, RowTable),
}

impl KeyTable {
    /// Empty, and with room for these keys. `reserve` hears how many bytes that takes. `None` if the keys suit no table of ours.
    fn for_keys(keys: &[ArrayRef], reserve: impl FnOnce(usize)) -> Result<Option<Self>> {
        let count = keys[0].len();
        let types = || keys.iter().map(|key| key.data_type().clone());
        if let Some(layout) = Layout::new(types()).and_then(|layout| layout.widened(keys)) {
            let mut table = WordTable::new(layout.width);
            for part in parts(keys).filter(|_| layout.width == 1) {
                table.see(&layout.pack(&part)?);
            }
            reserve(table.size_for(count));
            table.reserve(count);
            return Ok(Some(Self::Words(layout, table)));
        }

        let Some(layout) = RowLayout::new(types()) else { return Ok(None) };
        let bytes = layout.packed_bytes(keys);
        reserve(RowTable::size_for(count, bytes));
        let mut table = RowTable::new();
        table.reserve(count, bytes);
        Ok(Some(Self::Rows(layout, table)))
    }

    /// Gives the number of groups that there are now.
    fn intern(&mut self, keys: &[ArrayRef], groups: &mut Vec<usize>) -> Result<usize> {
        match self {
            Self::Words(layout, table) => {
                table.intern(&layout.pack(keys)?, groups);
                Ok(table.len())
            }
            Self::Rows(layout, table) => {
                table.intern(&layout.pack(keys)?, groups);
                Ok(table.len())
            }
        }
    }

    fn find(&self, keys: &[ArrayRef]) -> Result<Vec<usize>> {
        Ok(match self {
            Self::Words(layout, table) => table.find(&layout.pack(keys)?),
            Self::Rows(layout, table) => table.find(&layout.pack(keys)?),
        })
    }
}

fn parts(keys: &[ArrayRef]) -> impl Iterator<Item = Vec<ArrayRef>> {
    let count = keys[0].len();
    let part = move |first| keys.iter().map(|key| key.slice(first, PACKED_ROWS.min(count - first))).collect();
    (0..count).step_by(PACKED_ROWS).map(part)
}

pub struct Duplicates {
    /// Ordered by their groups.
    pub rows: Vec<u32>,
    /// Where each group begins there, and where the last ends.
    pub starts: Vec<u32>,
}

impl Duplicates {
    fn new(groups: &[u32], count: usize) -> Self {
        let (mut starts, mut rows) = (vec![0u32; count + 1], vec![0; groups.len()]);
        groups.iter().for_each(|group| starts[*group as usize] += 1);
        (0..count).for_each(|group| starts[group + 1] += starts[group]);
        for (row, group) in groups.iter().enumerate().rev() {
            starts[*group as usize] -= 1;
            rows[starts[*group as usize] as usize] = row as u32;
        }
        Self { rows, starts }
    }
}

impl BuildSide {
    /// `None` if no row can match, or the keys suit no table of ours. `memory` has had room for the table, and gets its size.
    pub fn new(
        mut rows: RecordBatch,
        keys: &[PhysicalExprRef],
        memory: &MemoryReservation,
    ) -> Result<Option<Self>> {
        let mut keys = evaluate(keys, &rows)?;
        if let Some(nulls) = null_keys(&keys) {
            let has_key = BooleanArray::from(nulls.into_inner());
            rows = filter_record_batch(&rows, &has_key)?;
            keys = keys.iter().map(|key| arrow::compute::filter(key, &has_key)).collect::<Result<_, _>>()?;
        }
        let count = rows.num_rows();
        if keys.is_empty() || !(1..GROUPS_MAX).contains(&count) {
            return Ok(None);
        }
        let reserve = |table_bytes| memory.resize(get_record_batch_memory_size(&rows) + table_bytes);
        let Some(mut table) = KeyTable::for_keys(&keys, reserve)? else { return Ok(None) };

        let mut groups = Vec::new();
        let mut of_rows = Vec::with_capacity(count);
        let mut distinct = 0;
        for part in parts(&keys) {
            distinct = table.intern(&part, &mut groups)?;
            of_rows.extend(groups.iter().map(|group| *group as u32));
        }
        let has_duplicates = distinct < count;
        memory.grow(if has_duplicates { (count + distinct) * size_of::<u32>() } else { 0 });
        let duplicates = has_duplicates.then(|| Duplicates::new(&of_rows, distinct));
        let columns = rows.columns().iter().cloned().map(GatheredColumn::new).collect();
        Ok(Some(Self { row_bytes: repeated_row_bytes(&rows), columns, keys, table, duplicates }))
    }

    /// Each key's group, or [`MISSING`].
    pub fn find(&self, keys: &[ArrayRef]) -> Result<Vec<usize>> {
        let mut groups = self.table.find(keys)?;
        if let Some(nulls) = null_keys(keys) {
            (!nulls.inner()).set_indices().for_each(|row| groups[row] = MISSING);
        }
        Ok(groups)
    }

    /// For the probe side's scan: bounds that prune row groups, and whether a row has a match.
    pub fn dynamic_filter(self: &Arc<Self>, probe_keys: &[PhysicalExprRef]) -> Result<PhysicalExprRef> {
        let mut parts: Vec<PhysicalExprRef> = Vec::new();
        for (own, probed) in self.keys.iter().zip(probe_keys) {
            let (mut least, mut greatest) =
                (MinAccumulator::try_new(own.data_type())?, MaxAccumulator::try_new(own.data_type())?);
            for (operator, bound) in
                [(Operator::GtEq, &mut least as &mut dyn Accumulator), (Operator::LtEq, &mut greatest)]
            {
                bound.update_batch(std::slice::from_ref(own))?;
                parts.push(Arc::new(BinaryExpr::new(Arc::clone(probed), operator, lit(bound.evaluate()?))));
            }
        }
        let side = Arc::clone(self);
        let has_match = move |keys: &[ColumnarValue]| {
            let groups = side.find(&ColumnarValue::values_to_arrays(keys)?)?;
            Ok(ColumnarValue::Array(Arc::new(BooleanArray::from(BooleanBuffer::collect_bool(
                groups.len(),
                |row| groups[row] != MISSING,
            )))))
        };
        let types = self.keys.iter().map(|key| key.data_type().clone()).collect();
        let name = HASH_LOOKUP;
        let function = create_udf(name, types, DataType::Boolean, Volatility::Immutable, Arc::new(has_match));
        let result = Field::new(name, DataType::Boolean, false);
        parts.push(Arc::new(ScalarFunctionExpr::new(
            name,
            function.into(),
            probe_keys.to_vec(),
            result.into(),
            Arc::default(),
        )));
        Ok(conjunction(parts))
    }
}
