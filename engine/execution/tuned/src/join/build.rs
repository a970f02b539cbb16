//! The build side of a join.

use crate::keys::{GROUPS_MAX, Layout, MISSING, WordTable};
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
use firesteel_operators::batches::repeated_row_bytes;
use std::sync::Arc;

/// Keys are packed in parts, so that only the table has all of them.
const PACKED_ROWS: usize = 4096;

pub fn evaluate(keys: &[PhysicalExprRef], batch: &RecordBatch) -> Result<Vec<ArrayRef>> {
    keys.iter().map(|key| key.evaluate(batch)?.into_array(batch.num_rows())).collect()
}

pub fn null_keys(keys: &[ArrayRef]) -> Option<NullBuffer> {
    keys.iter()
        .fold(None, |all, key| NullBuffer::union(all.as_ref(), key.nulls()))
        .filter(|nulls| nulls.null_count() > 0)
}

pub struct BuildSide {
    pub rows: RecordBatch,
    pub row_bytes: usize,
    keys: Vec<ArrayRef>,
    layout: Layout,
    table: WordTable,
    /// Without them a key's group is its row.
    pub duplicates: Option<Duplicates>,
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
    /// `None` if no row can match, or the keys are no few words. `memory` has had room for the table, and gets its size.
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
        let (count, narrowest) =
            (rows.num_rows(), Layout::new(keys.iter().map(|key| key.data_type().clone())));
        let Some(layout) =
            narrowest.and_then(|layout| layout.widened(&keys)).filter(|_| (1..GROUPS_MAX).contains(&count))
        else {
            return Ok(None);
        };
        let packed = (0..count).step_by(PACKED_ROWS).map(|first| {
            layout.pack(
                &keys.iter().map(|key| key.slice(first, PACKED_ROWS.min(count - first))).collect::<Vec<_>>(),
            )
        });
        let (mut table, mut groups) = (WordTable::new(layout.width), Vec::new());
        if layout.width == 1 {
            packed.clone().try_for_each(|words| words.map(|words| table.see(&words)))?;
        }
        memory.resize(get_record_batch_memory_size(&rows) + table.size_for(count));
        table.reserve(count);
        let mut of_rows = Vec::with_capacity(count);
        for words in packed {
            table.intern(&words?, &mut groups);
            of_rows.extend(groups.iter().map(|group| *group as u32));
        }
        let has_duplicates = table.len() < count;
        memory.grow(if has_duplicates { (count + table.len()) * size_of::<u32>() } else { 0 });
        let duplicates = has_duplicates.then(|| Duplicates::new(&of_rows, table.len()));
        Ok(Some(Self { row_bytes: repeated_row_bytes(&rows), rows, keys, layout, table, duplicates }))
    }

    /// Each key's group, or [`MISSING`].
    pub fn find(&self, keys: &[ArrayRef]) -> Result<Vec<usize>> {
        let mut groups = self.table.find(&self.layout.pack(keys)?);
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
        let name = "hash_lookup";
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
