//! The symmetric hash join of two streams: each new row meets the stored rows of the other side, and is then stored itself.

use super::encoded::EncodedJoin;
use super::{Emit, EncodedOperator, Epoch, OperatorRun, StatefulOperator, expiries};
use crate::codec::{Bytes, RowCodec, batch_of, stored_types};
use crate::store::Entry;
use crate::{NEVER, Store, StoreSchema};
use arrow::array::{
    Array, ArrayRef, AsArray, BooleanArray, RecordBatch, UInt32Array, UInt64Array, new_null_array,
};
use arrow::compute::{filter_record_batch, take_arrays};
use arrow::datatypes::DataType;
use datafusion::common::JoinType;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExpr;
use firesteel_operators::batches::BATCH_BYTES;
use serde::{Deserialize, Serialize};
use std::ops::Bound;
use std::sync::Arc;

/// So many pairs of rows are compared at once.
const PAIRS_MAX: usize = 8192;

/// It gives the columns of both sides; a semi join those of the left.
pub struct Join {
    pub kind: JoinType,
    pub keys: Vec<DataType>,
    pub sides: [JoinSide; 2],
    /// What rows with equal keys have to meet, over the columns of both sides.
    pub condition: Option<Arc<dyn PhysicalExpr>>,
}

/// Its input has the keys, `columns`, and whether the row meets the conditions on this side alone.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct JoinSide {
    #[serde(with = "stored_types")]
    pub columns: Vec<DataType>,
    /// The column of the input by which rows are late.
    pub event_time: Option<usize>,
    /// A row can match nothing more once the watermark is so many microseconds after this column of the input.
    pub expiry: Option<(usize, i64)>,
}

impl StatefulOperator for Join {
    fn name(&self) -> &'static str {
        "symmetricHashJoin"
    }

    fn stores(&self) -> Vec<StoreSchema> {
        // The batch and a number in it tell rows with equal keys apart.
        let keys = [self.keys.clone(), vec![DataType::UInt64; 2]].concat();
        let meaning = format!("{}({})", self.name(), self.kind);
        let store = |side: &JoinSide| StoreSchema {
            hashed_keys: self.keys.len(),
            ..StoreSchema::new(&meaning, keys.clone(), side.columns.clone())
        };
        self.sides.iter().map(store).collect()
    }

    fn output_types(&self) -> Vec<DataType> {
        let shown = if self.kind == JoinType::LeftSemi { 1 } else { 2 };
        self.sides[..shown].iter().flat_map(|side| side.columns.clone()).collect()
    }

    fn store_read_by(&self, input: usize) -> usize {
        1 - input
    }

    fn encode(&self) -> Result<Option<EncodedOperator>> {
        Ok(Some(EncodedOperator::Join(EncodedJoin::new(self)?)))
    }

    fn begin<'a>(&'a self, stores: &'a mut [Store], epoch: Epoch) -> Result<Box<dyn OperatorRun + 'a>> {
        Ok(Box::new(Run {
            join: self,
            stores,
            epoch,
            keys: RowCodec::new(self.keys.clone())?,
            numbers: RowCodec::new(vec![DataType::UInt64; 2])?,
            next_number: 0,
            late_rows: 0,
        }))
    }
}

struct Run<'a> {
    join: &'a Join,
    stores: &'a mut [Store],
    epoch: Epoch,
    keys: RowCodec,
    numbers: RowCodec,
    next_number: u64,
    late_rows: u64,
}

impl OperatorRun for Run<'_> {
    fn update(&mut self, side: usize, rows: &RecordBatch, emit: Emit<'_>) -> Result<()> {
        let (own, count) = (&self.join.sides[side], rows.num_rows());
        let (key_columns, rest) = rows.columns().split_at(self.join.keys.len());
        let (columns, qualifies) = rest.split_at(own.columns.len());
        let (keys, times) = (self.keys.encode(key_columns, count)?, expiries(rows, own.event_time)?);
        let expiry = expiries(rows, own.expiry.map(|(column, _)| column))?;
        let (mut joining, mut rejected) = (Vec::new(), Vec::new());
        for ((row, time), qualifies) in (0u32..).zip(times).zip(qualifies[0].as_boolean()) {
            // NULL equals nothing, and is in no range of time.
            let has_time = own.expiry.is_none() || expiry[row as usize] != NEVER;
            let can_match = has_time && key_columns.iter().all(|key| key.is_valid(row as usize));
            if time <= self.epoch.late {
                self.late_rows += 1;
            } else if qualifies != Some(true) {
                rejected.push(row);
            } else if can_match || self.keeps_unmatched(side) {
                joining.push((row, can_match));
            }
        }
        self.give_unmatched(
            side,
            take_arrays(columns, &UInt32Array::from(rejected.clone()), None)?,
            rejected.len(),
            emit,
        )?;

        let mut values = self.stores[side].values.encode(columns, count)?;
        let mut is_matched = vec![false; count];
        let mut pairs = Vec::new();
        let mut pair_bytes = 0;
        for &(row, _) in joining.iter().filter(|(_, can_match)| *can_match) {
            let prefix = &keys[row as usize];
            let mut compared: Option<Bytes> = None;
            loop {
                let start = compared.as_deref().map_or(Bound::Included(&**prefix), Bound::Excluded);
                let filled = self.stores[1 - side].range(prefix, start).find_map(|(key, entry)| {
                    pairs.push((row, key.clone(), entry.value.clone()));
                    pair_bytes += values[row as usize].len() + entry.value.len();
                    (pairs.len() >= PAIRS_MAX || pair_bytes >= BATCH_BYTES).then(|| key.clone())
                });
                if filled.is_none() {
                    break;
                }

                self.compare(side, columns, &std::mem::take(&mut pairs), &mut is_matched, emit)?;
                pair_bytes = 0;
                compared = filled;
            }
        }
        self.compare(side, columns, &pairs, &mut is_matched, emit)?;

        let numbers = self.next_number..self.next_number + count as u64;
        self.next_number = numbers.end;
        let numbers: [ArrayRef; 2] = [
            Arc::new(UInt64Array::from_value(self.epoch.batch, count)),
            Arc::new(UInt64Array::from_iter_values(numbers)),
        ];
        let numbers = self.numbers.encode(&numbers, count)?;
        for row in joining.into_iter().map(|(row, _)| row as usize) {
            // A semi join has given this row, and never does again.
            if is_matched[row] && self.join.kind == JoinType::LeftSemi && side == 0 {
                continue;
            }
            let expires = own
                .expiry
                .filter(|_| expiry[row] != NEVER)
                .map_or(NEVER, |(_, delay)| expiry[row].saturating_add(delay));
            let entry =
                Entry { value: std::mem::take(&mut values[row]), expires, is_matched: is_matched[row] };
            self.stores[side].put_entry([&*keys[row], &numbers[row]].concat().into(), entry);
        }
        Ok(())
    }

    fn finish(self: Box<Self>, emit: Emit<'_>) -> Result<u64> {
        for side in 0..2 {
            let mut evicted = self.stores[side].evict(self.epoch.evict);
            evicted.retain(|(_, entry)| !entry.is_matched && self.keeps_unmatched(side));
            let columns = self.stores[side].values.decode(evicted.iter().map(|(_, entry)| &*entry.value))?;
            self.give_unmatched(side, columns, evicted.len(), emit)?;
        }
        Ok(self.late_rows)
    }
}

impl Run<'_> {
    fn keeps_unmatched(&self, side: usize) -> bool {
        matches!((self.join.kind, side), (JoinType::Full, _) | (JoinType::Left, 0) | (JoinType::Right, 1))
    }

    fn give_unmatched(&self, side: usize, columns: Vec<ArrayRef>, rows: usize, emit: Emit<'_>) -> Result<()> {
        if self.keeps_unmatched(side) {
            let nulls =
                self.join.sides[1 - side].columns.iter().map(|data_type| new_null_array(data_type, rows));
            emit(side_by_side(side, columns, nulls.collect(), rows)?)?;
        }
        Ok(())
    }

    /// Gives the pairs that meet the condition. Each is a new row of `side`, and the key and value of a stored one.
    fn compare(
        &mut self,
        side: usize,
        columns: &[ArrayRef],
        pairs: &[(u32, Bytes, Bytes)],
        is_matched: &mut [bool],
        emit: Emit<'_>,
    ) -> Result<()> {
        if pairs.is_empty() {
            return Ok(());
        }
        let marks_others = self.keeps_unmatched(1 - side);
        let others = &mut self.stores[1 - side];
        let own =
            take_arrays(columns, &UInt32Array::from_iter_values(pairs.iter().map(|(row, ..)| *row)), None)?;
        let both = side_by_side(
            side,
            own,
            others.values.decode(pairs.iter().map(|(.., value)| &**value))?,
            pairs.len(),
        )?;
        let meets = match &self.join.condition {
            Some(condition) => condition.evaluate(&both)?.into_array(pairs.len())?.as_boolean().clone(),
            None => BooleanArray::from(vec![true; pairs.len()]),
        };
        let is_semi = self.join.kind == JoinType::LeftSemi;
        let mut gives = |((row, key, _), meets): (&(u32, Bytes, Bytes), Option<bool>)| {
            if meets != Some(true) {
                return false;
            }
            let was_matched = std::mem::replace(&mut is_matched[*row as usize], true);
            match (is_semi, side) {
                (true, 0) => !was_matched,
                (true, _) => others.remove(key).is_some(),
                (false, _) => {
                    if marks_others {
                        others.mark_matched(key);
                    }
                    true
                }
            }
        };
        let given: Vec<bool> = pairs.iter().zip(&meets).map(&mut gives).collect();
        let shown = if is_semi { self.join.sides[0].columns.len() } else { both.num_columns() };
        emit(filter_record_batch(&both.project(&Vec::from_iter(0..shown))?, &given.into())?)
    }
}

fn side_by_side(side: usize, own: Vec<ArrayRef>, other: Vec<ArrayRef>, rows: usize) -> Result<RecordBatch> {
    batch_of(if side == 0 { [own, other] } else { [other, own] }.concat(), rows)
}
