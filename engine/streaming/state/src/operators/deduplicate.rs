//! `dropDuplicates` and `dropDuplicatesWithinWatermark`: the first row of each key passes, and the key is kept.

use super::{Emit, EncodedOperator, Epoch, OperatorRun, StatefulOperator, expiries};
use crate::codec::{batch_of, stored_types};
use crate::{NEVER, Store, StoreSchema};
use arrow::array::{BooleanArray, RecordBatch};
use arrow::compute::filter_record_batch;
use arrow::datatypes::DataType;
use datafusion::error::Result;
use serde::{Deserialize, Serialize};

/// Its input has `keys`, and then `columns`, which it gives.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Deduplicate {
    #[serde(with = "stored_types")]
    pub keys: Vec<DataType>,
    #[serde(with = "stored_types")]
    pub columns: Vec<DataType>,
    /// A column of the input.
    pub event_time: Option<usize>,
    pub retention: Retention,
}

/// How long a key is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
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

    fn stores(&self) -> Vec<StoreSchema> {
        vec![StoreSchema::new(self.name(), self.keys.clone(), Vec::new())]
    }

    fn output_types(&self) -> Vec<DataType> {
        self.columns.clone()
    }

    fn encode(&self) -> Result<Option<EncodedOperator>> {
        Ok(Some(EncodedOperator::Deduplicate(self.clone())))
    }

    fn begin<'a>(&'a self, stores: &'a mut [Store], epoch: Epoch) -> Result<Box<dyn OperatorRun + 'a>> {
        Ok(Box::new(Run { operator: self, store: &mut stores[0], epoch, late_rows: 0 }))
    }
}

struct Run<'a> {
    operator: &'a Deduplicate,
    store: &'a mut Store,
    epoch: Epoch,
    late_rows: u64,
}

impl OperatorRun for Run<'_> {
    fn update(&mut self, _: usize, rows: &RecordBatch, emit: Emit<'_>) -> Result<()> {
        let (keys, columns) = rows.columns().split_at(self.operator.keys.len());
        let keys = self.store.keys.encode(keys, rows.num_rows())?;
        let mut passes = Vec::with_capacity(keys.len());
        for (key, time) in keys.into_iter().zip(expiries(rows, self.operator.event_time)?) {
            let is_late = time <= self.epoch.late;
            let expires = match self.operator.retention {
                Retention::Forever => NEVER,
                Retention::UntilEventTime => time,
                // As in Spark, a row without a time counts as one of 1970.
                Retention::Within(delay) if time == NEVER => delay,
                Retention::Within(delay) => time.saturating_add(delay),
            };

            self.late_rows += u64::from(is_late);
            passes.push(!is_late && self.store.put_if_absent(key, expires));
        }
        let rows = batch_of(columns.to_vec(), rows.num_rows())?;
        emit(filter_record_batch(&rows, &BooleanArray::from(passes))?)
    }

    fn finish(self: Box<Self>, _: Emit<'_>) -> Result<u64> {
        self.store.evict(self.epoch.evict);
        Ok(self.late_rows)
    }
}
