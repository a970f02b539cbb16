//! The first half of an aggregation, which needs no stored state: from rows to the states of their groups.

use super::aggregate::{Accumulators, Aggregate, accumulators, state_columns};
use crate::codec::{Bytes, RowCodec, batch_of};
use arrow::array::{ArrayRef, AsArray, RecordBatch, UInt32Array};
use arrow::compute::{filter, take_record_batch};
use datafusion::common::HashMap;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExpr;
use std::sync::Arc;

pub struct PartialAggregate<'a> {
    operator: &'a Aggregate,
    keys: RowCodec,
    groups: HashMap<Bytes, Accumulators>,
}

impl<'a> PartialAggregate<'a> {
    pub fn new(operator: &'a Aggregate) -> Result<Self> {
        Ok(Self { operator, keys: RowCodec::new(operator.key_types())?, groups: HashMap::new() })
    }

    pub fn groups(&self) -> usize {
        self.groups.len()
    }

    pub(super) fn accumulators_of(&mut self, key: &[u8]) -> Result<&mut Accumulators> {
        let own = self.groups.entry(key.into()).or_default();
        if own.is_empty() {
            *own = accumulators(&self.operator.calls)?;
        }
        Ok(own)
    }

    pub fn update(&mut self, rows: &RecordBatch) -> Result<()> {
        let keys = self.keys.encode(&rows.columns()[..self.operator.keys], rows.num_rows())?;
        let mut groups = HashMap::<&Bytes, Vec<u32>>::new();
        for (row, key) in (0..).zip(&keys) {
            groups.entry(key).or_default().push(row);
        }

        // Each group's rows become one slice.
        let order = UInt32Array::from_iter_values(groups.values().flatten().copied());
        let rows = if self.operator.keys == 0 { rows.clone() } else { take_record_batch(rows, &order)? };
        let evaluate = |expr: &Arc<dyn PhysicalExpr>| expr.evaluate(&rows)?.into_array(rows.num_rows());
        let mut inputs = Vec::new();
        for call in &self.operator.calls {
            let arguments = call.function.expressions().iter().map(evaluate).collect::<Result<Vec<_>>>()?;
            inputs.push((arguments, call.filter.as_ref().map(evaluate).transpose()?));
        }

        let mut start = 0;
        for (key, members) in &groups {
            let own = self.accumulators_of(key)?;
            for (accumulator, (arguments, kept)) in own.iter_mut().zip(&inputs) {
                let kept = kept.as_ref().map(|kept| kept.slice(start, members.len()));
                let part = |argument: &ArrayRef| match (argument.slice(start, members.len()), &kept) {
                    (part, Some(kept)) => Ok(filter(&part, kept.as_boolean())?),
                    (part, None) => Ok(part),
                };
                let parts = arguments.iter().map(part).collect::<Result<Vec<_>>>()?;
                if parts.iter().all(|part| !part.is_empty()) {
                    accumulator.update_batch(&parts)?;
                }
            }
            start += members.len();
        }
        Ok(())
    }

    /// The keys and then the states of the groups so far, which it forgets.
    pub fn take(&mut self) -> Result<RecordBatch> {
        let (keys, states): (Vec<_>, Vec<_>) = self.groups.drain().unzip();

        let mut columns = self.keys.decode(keys.iter().map(|key| &**key))?;
        columns.extend(state_columns(&self.operator.state_types(), states.into_iter().map(Ok))?);
        batch_of(columns, keys.len())
    }
}
