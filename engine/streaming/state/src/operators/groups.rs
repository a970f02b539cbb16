//! A user's function that has a state for each key: `applyInPandasWithState` and `transformWithState`. The state is bytes that only the
//! function reads, and a time at which the key is due without rows.

use super::{Emit, EncodedOperator, Epoch, OperatorRun, Scan, StatefulOperator, expiries};
use crate::codec::{Bytes, batch_of, schema_of};
use crate::{NEVER, Store, StoreSchema};
use arrow::array::{
    Array, ArrayRef, AsArray, BinaryArray, BooleanArray, Int8Array, Int64Array, RecordBatch, UInt64Array,
};
use arrow::compute::{concat_batches, filter_record_batch, is_null, take};
use arrow::datatypes::{DataType, Int64Type};
use datafusion::common::internal_datafusion_err;
use datafusion::error::Result;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Gets, for each group, a row with its state and then its rows of the second and of the first input. Their columns:
///
/// | column | |
/// |---|---|
/// | part | the groups of one part are for one call |
/// | group | numbered from 0 |
/// | kind | 0 for the state, 1 and 2 for the inputs |
/// | state, due | NULL if the key has none |
/// | keys, the first input's columns, the second's | NULL in rows of another kind, but for the keys |
///
/// Its answer has group, state and due, and then the output's columns. A row with a group is that group's new state, and any other
/// is output. Times are milliseconds.
pub type GroupFunction<'f> = &'f dyn Fn(RecordBatch) -> Result<RecordBatch>;

/// Each input has `keys`, and then its columns.
pub struct FlatMapGroups<'f> {
    pub name: &'static str,
    /// Says what the bytes of a state mean.
    pub signature: String,
    pub keys: Vec<DataType>,
    /// Of the stream, and of the initial states.
    pub inputs: [Vec<DataType>; 2],
    pub output: Vec<DataType>,
    /// The column of the first input by which late rows are dropped.
    pub event_time: Option<usize>,
    /// Keys that are due at or before this are called.
    pub now_ms: Option<i64>,
    pub parts_max: usize,
    pub function: GroupFunction<'f>,
}

/// So many rows are worth a call of their own.
const PART_ROWS_MIN: usize = 1000;

impl StatefulOperator for FlatMapGroups<'_> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn stores(&self) -> Vec<StoreSchema> {
        vec![StoreSchema::new(&self.signature, self.keys.clone(), vec![DataType::Binary])]
    }

    fn output_types(&self) -> Vec<DataType> {
        self.output.clone()
    }

    fn scan(&self, _: Epoch) -> Scan {
        self.now_ms.map_or(Scan::Nothing, |now| Scan::ExpiredBy(now.saturating_mul(1000)))
    }

    fn encode(&self) -> Result<Option<EncodedOperator>> {
        Ok(None)
    }

    fn begin<'a>(&'a self, stores: &'a mut [Store], epoch: Epoch) -> Result<Box<dyn OperatorRun + 'a>> {
        let (store, late) = (&mut stores[0], epoch.late);
        let (groups, rows, counts) = Default::default();
        Ok(Box::new(Run { operator: self, store, late, groups, rows, counts, late_rows: 0 }))
    }
}

struct Run<'a> {
    operator: &'a FlatMapGroups<'a>,
    store: &'a mut Store,
    late: i64,
    /// The numbers of each key's rows in each input.
    groups: BTreeMap<Bytes, [Vec<u64>; 2]>,
    rows: [Vec<RecordBatch>; 2],
    counts: [u64; 2],
    late_rows: u64,
}

impl OperatorRun for Run<'_> {
    fn update(&mut self, input: usize, rows: &RecordBatch, _: Emit<'_>) -> Result<()> {
        let (keys, columns) = rows.columns().split_at(self.operator.keys.len());
        let keys = self.store.keys.encode(keys, rows.num_rows())?;
        let times = expiries(rows, self.operator.event_time.filter(|_| input == 0))?;
        for ((key, time), number) in keys.into_iter().zip(times).zip(self.counts[input]..) {
            match time <= self.late {
                true => self.late_rows += 1,
                false => self.groups.entry(key).or_default()[input].push(number),
            }
        }
        self.counts[input] += rows.num_rows() as u64;
        self.rows[input].push(batch_of(columns.to_vec(), rows.num_rows())?);
        Ok(())
    }

    fn finish(mut self: Box<Self>, emit: Emit<'_>) -> Result<u64> {
        let due = self.operator.now_ms.map(|now| self.store.due(now.saturating_mul(1000)));
        for key in due.into_iter().flatten() {
            self.groups.entry(key).or_default();
        }
        if self.groups.is_empty() {
            return Ok(self.late_rows);
        }
        let answer = (self.operator.function)(self.call()?)?;
        let (own, output) = answer.columns().split_at(3);
        self.keep(own)?;
        let rows = filter_record_batch(&batch_of(output.to_vec(), answer.num_rows())?, &is_null(&own[0])?)?;
        emit(rows)?;
        Ok(self.late_rows)
    }
}

impl Run<'_> {
    /// What the function gets.
    fn call(&self) -> Result<RecordBatch> {
        let total: usize = self.groups.values().map(|[rows, initial]| 1 + rows.len() + initial.len()).sum();
        let part_rows = total.div_ceil(self.operator.parts_max.max(1)).max(PART_ROWS_MIN);
        let (mut parts, mut groups, mut kinds, mut heads) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        let mut taken = [Vec::new(), Vec::new()];
        for (group, [rows, initial]) in (0i64..).zip(self.groups.values()) {
            let part = (kinds.len() / part_rows) as i64;
            let (initial, rows) = (initial.iter().map(|at| (2i8, *at)), rows.iter().map(|at| (1, *at)));
            for (kind, at) in [(0, group.unsigned_abs())].into_iter().chain(initial).chain(rows) {
                parts.push(part);
                groups.push(group);
                kinds.push(kind);
                heads.push((kind == 0).then_some(at));
                taken[0].push((kind == 1).then_some(at));
                taken[1].push((kind == 2).then_some(at));
            }
        }
        let entries: Vec<_> = self.groups.keys().map(|key| self.store.get(key)).collect();
        let none = self.store.values.encode(&[Arc::new(BinaryArray::new_null(1))], 1)?.concat();
        let mut states = self
            .store
            .values
            .decode(entries.iter().map(|entry| entry.map_or(&*none, |entry| &entry.value)))?;
        let due = entries.iter().map(|entry| Some((*entry)?.expires).filter(|at| *at != NEVER));
        states.push(Arc::new(Int64Array::from_iter(due.map(|at| at.map(|at| at / 1000)))));

        let of_group = UInt64Array::from_iter_values(groups.iter().map(|group| group.unsigned_abs()));
        let mut columns: Vec<ArrayRef> = vec![
            Arc::new(Int64Array::from(parts)),
            Arc::new(Int64Array::from(groups)),
            Arc::new(Int8Array::from(kinds)),
        ];
        let mut add = |from: &[ArrayRef], rows: &UInt64Array| -> Result<()> {
            for column in from {
                columns.push(match column.is_empty() {
                    true => arrow::array::new_null_array(column.data_type(), rows.len()),
                    false => take(column, rows, None)?,
                });
            }
            Ok(())
        };
        add(&states, &heads.into())?;
        add(&self.store.keys.decode(self.groups.keys().map(|key| &**key))?, &of_group)?;
        for ((types, rows), taken) in self.operator.inputs.iter().zip(&self.rows).zip(taken) {
            add(concat_batches(&Arc::new(schema_of(types)), rows)?.columns(), &taken.into())?;
        }
        batch_of(columns, total)
    }

    /// Stores the states among the function's answers.
    fn keep(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let is_state: BooleanArray = arrow::compute::is_not_null(&columns[0])?;
        let rows = filter_record_batch(&batch_of(columns.to_vec(), is_state.len())?, &is_state)?;
        let (groups, due) =
            (rows.column(0).as_primitive::<Int64Type>(), rows.column(2).as_primitive::<Int64Type>());
        let values = self.store.values.encode(&rows.columns()[1..2], rows.num_rows())?;
        let keys: Vec<&Bytes> = self.groups.keys().collect();
        for (at, ((group, due), value)) in groups.values().iter().zip(due).zip(values).enumerate() {
            let key = usize::try_from(*group).ok().and_then(|group| keys.get(group));
            let key =
                *key.ok_or_else(|| internal_datafusion_err!("a function has given the state of no group"))?;
            match due {
                None if rows.column(1).is_null(at) => drop(self.store.remove(key)),
                _ => self.store.put(key.clone(), value, due.map_or(NEVER, |ms| ms.saturating_mul(1000))),
            }
        }
        Ok(())
    }
}
