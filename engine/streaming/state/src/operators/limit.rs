//! `limit`: rows pass until so many have passed in all batches together.

use super::{Emit, EncodedOperator, Epoch, OperatorRun, StatefulOperator};
use crate::codec::{Bytes, batch_of, stored_types};
use crate::{NEVER, Store, StoreSchema};
use arrow::array::{ArrayRef, AsArray, RecordBatch, UInt64Array};
use arrow::datatypes::{DataType, UInt64Type};
use datafusion::error::Result;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// It has no keys, so one task gets all rows. Its input should be limited, too.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct GlobalLimit {
    #[serde(with = "stored_types")]
    pub columns: Vec<DataType>,
    pub limit: u64,
}

impl StatefulOperator for GlobalLimit {
    fn name(&self) -> &'static str {
        "globalLimit"
    }

    fn stores(&self) -> Vec<StoreSchema> {
        vec![StoreSchema::new(self.name(), Vec::new(), vec![DataType::UInt64])]
    }

    fn output_types(&self) -> Vec<DataType> {
        self.columns.clone()
    }

    fn encode(&self) -> Result<Option<EncodedOperator>> {
        Ok(Some(EncodedOperator::GlobalLimit(self.clone())))
    }

    fn begin<'a>(&'a self, stores: &'a mut [Store], _: Epoch) -> Result<Box<dyn OperatorRun + 'a>> {
        let store = &mut stores[0];
        let passed_before = match store.get(&[]) {
            Some(entry) => store.values.decode([&*entry.value])?[0].as_primitive::<UInt64Type>().value(0),
            None => 0,
        };
        Ok(Box::new(Run { limit: self.limit, store, passed_before, passed: passed_before }))
    }
}

struct Run<'a> {
    limit: u64,
    store: &'a mut Store,
    passed_before: u64,
    passed: u64,
}

impl OperatorRun for Run<'_> {
    fn update(&mut self, _: usize, rows: &RecordBatch, emit: Emit<'_>) -> Result<()> {
        // A restarted query may have a lower limit.
        let count = self.limit.saturating_sub(self.passed).min(rows.num_rows() as u64);
        self.passed += count;
        emit(batch_of(rows.columns().to_vec(), rows.num_rows())?.slice(0, count as usize))
    }

    fn finish(self: Box<Self>, _: Emit<'_>) -> Result<u64> {
        if self.passed > self.passed_before {
            let passed: ArrayRef = Arc::new(UInt64Array::from(vec![self.passed]));
            let value = self.store.values.encode(&[passed], 1)?.remove(0);
            self.store.put(Bytes::default(), value, NEVER);
        }
        Ok(0)
    }
}
