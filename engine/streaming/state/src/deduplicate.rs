//! `dropDuplicates` and `dropDuplicatesWithinWatermark`: the first row of each key passes, and the key is kept.

use crate::codec::{Bytes, batch_of, schema_of};
use crate::{Epoch, NEVER, OperatorRun, Output, StatefulOperator, Store, expiries};
use arrow::array::{BooleanArray, RecordBatch};
use arrow::compute::{concat_batches, filter_record_batch};
use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::execution::SessionState;
use std::sync::Arc;

/// Its input has `keys`, and then `columns`, which it gives.
pub struct Deduplicate {
    pub keys: Vec<DataType>,
    pub columns: Vec<DataType>,
    /// A column of the input.
    pub event_time: Option<usize>,
    pub retention: Retention,
}

/// How long a key is kept.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Retention {
    Forever,
    /// The event time is a part of the key.
    UntilEventTime,
    /// So many microseconds after the event time of its first row.
    Within(i64),
}

impl StatefulOperator for Deduplicate {
    fn name(&self) -> &'static str {
        if matches!(self.retention, Retention::Within(_)) { "dedupeWithinWatermark" } else { "dedupe" }
    }

    fn stores(&self, _: &SessionState) -> Result<Vec<Store>> {
        Ok(vec![Store::new(self.name(), self.keys.clone(), Vec::new())?])
    }

    fn begin<'a>(&'a self, stores: &'a mut [Store], epoch: Epoch<'a>) -> Result<Box<dyn OperatorRun + 'a>> {
        Ok(Box::new(Run { operator: self, store: &mut stores[0], epoch, passed: Vec::new(), late_rows: 0 }))
    }
}

struct Run<'a> {
    operator: &'a Deduplicate,
    store: &'a mut Store,
    epoch: Epoch<'a>,
    passed: Vec<RecordBatch>,
    late_rows: u64,
}

impl OperatorRun for Run<'_> {
    fn update(&mut self, _: usize, rows: &RecordBatch) -> Result<()> {
        let (keys, columns) = rows.columns().split_at(self.operator.keys.len());
        let keys = self.store.keys.encode(keys, rows.num_rows())?;
        let mut passes = Vec::with_capacity(keys.len());
        for (key, time) in keys.into_iter().zip(expiries(rows, self.operator.event_time)?) {
            let is_late = time <= self.epoch.late;
            let is_new = !is_late && !self.store.entries.contains_key(&key);
            if is_new {
                let expires = match self.operator.retention {
                    Retention::Forever => NEVER,
                    Retention::UntilEventTime => time,
                    // As in Spark, a row without a time counts as one of 1970.
                    Retention::Within(delay) if time == NEVER => delay,
                    Retention::Within(delay) => time.saturating_add(delay),
                };
                self.store.put(key, Bytes::default(), expires);
            }
            self.late_rows += u64::from(is_late);
            passes.push(is_new);
        }
        let rows = batch_of(columns.to_vec(), rows.num_rows())?;
        self.passed.push(filter_record_batch(&rows, &BooleanArray::from(passes))?);
        Ok(())
    }

    fn finish(self: Box<Self>) -> Result<Output> {
        self.store.evict(self.epoch.evict);
        let rows = concat_batches(&Arc::new(schema_of(&self.operator.columns)), &self.passed)?;
        Ok(Output { rows, late_rows: self.late_rows })
    }
}
