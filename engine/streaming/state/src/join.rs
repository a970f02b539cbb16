//! The symmetric hash join of two streams: each new row meets the stored rows of the other side, and is then stored itself.

use crate::codec::{Bytes, RowCodec, batch_of, schema_of};
use crate::store::Entry;
use crate::{Epoch, NEVER, OperatorRun, Output, StatefulOperator, Store, expiries};
use arrow::array::{
    Array, ArrayRef, AsArray, BooleanArray, RecordBatch, UInt32Array, UInt64Array, new_null_array,
};
use arrow::compute::{concat_batches, filter_record_batch, take_arrays};
use arrow::datatypes::DataType;
use datafusion::common::{DFSchemaRef, JoinType};
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::logical_expr::Expr;
use datafusion::physical_expr::PhysicalExpr;
use std::sync::Arc;

/// So many pairs of rows are compared at once.
const PAIRS_MAX: usize = 8192;

/// It gives the columns of both sides; a semi join those of the left.
pub struct Join {
    pub kind: JoinType,
    pub keys: Vec<DataType>,
    pub sides: [JoinSide; 2],
    /// What rows with equal keys have to meet, over the columns of both sides.
    pub condition: Option<(Expr, DFSchemaRef)>,
}

/// Its input has the keys, `columns`, and whether the row meets the conditions on this side alone.
pub struct JoinSide {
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

    fn stores(&self, _: &SessionState) -> Result<Vec<Store>> {
        // The batch and a number in it tell rows with equal keys apart.
        let keys = [self.keys.clone(), vec![DataType::UInt64; 2]].concat();
        let meaning = format!("{}({})", self.name(), self.kind);
        self.sides.iter().map(|side| Store::new(&meaning, keys.clone(), side.columns.clone())).collect()
    }

    fn begin<'a>(&'a self, stores: &'a mut [Store], epoch: Epoch<'a>) -> Result<Box<dyn OperatorRun + 'a>> {
        let physical = |(condition, schema): &(Expr, DFSchemaRef)| {
            epoch.session.create_physical_expr(condition.clone(), schema)
        };
        Ok(Box::new(Run {
            join: self,
            stores,
            epoch,
            condition: self.condition.as_ref().map(physical).transpose()?,
            keys: RowCodec::new(self.keys.clone())?,
            numbers: RowCodec::new(vec![DataType::UInt64; 2])?,
            next_number: 0,
            output: Vec::new(),
            late_rows: 0,
        }))
    }
}

struct Run<'a> {
    join: &'a Join,
    stores: &'a mut [Store],
    epoch: Epoch<'a>,
    condition: Option<Arc<dyn PhysicalExpr>>,
    keys: RowCodec,
    numbers: RowCodec,
    next_number: u64,
    output: Vec<RecordBatch>,
    late_rows: u64,
}

impl OperatorRun for Run<'_> {
    fn update(&mut self, side: usize, rows: &RecordBatch) -> Result<()> {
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
        )?;

        let (mut is_matched, mut pairs) = (vec![false; count], Vec::new());
        for (row, _) in joining.iter().filter(|(_, can_match)| *can_match) {
            let others = self.stores[1 - side].with_prefix(&keys[*row as usize]);
            pairs.extend(others.map(|(key, entry)| (*row, key.clone(), entry.value.clone())));
            if pairs.len() >= PAIRS_MAX {
                self.compare(side, columns, &std::mem::take(&mut pairs), &mut is_matched)?;
            }
        }
        self.compare(side, columns, &pairs, &mut is_matched)?;

        let numbers = self.next_number..self.next_number + count as u64;
        self.next_number = numbers.end;
        let numbers: [ArrayRef; 2] = [
            Arc::new(UInt64Array::from_value(self.epoch.batch, count)),
            Arc::new(UInt64Array::from_iter_values(numbers)),
        ];
        let (numbers, mut values) =
            (self.numbers.encode(&numbers, count)?, self.stores[side].values.encode(columns, count)?);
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

    fn finish(mut self: Box<Self>) -> Result<Output> {
        for side in 0..2 {
            let mut evicted = self.stores[side].evict(self.epoch.evict);
            evicted.retain(|(_, entry)| !entry.is_matched && self.keeps_unmatched(side));
            let columns = self.stores[side].values.decode(evicted.iter().map(|(_, entry)| &*entry.value))?;
            self.give_unmatched(side, columns, evicted.len())?;
        }
        let shown = if self.join.kind == JoinType::LeftSemi { 1 } else { 2 };
        let schema = schema_of(self.join.sides[..shown].iter().flat_map(|side| &side.columns));
        Ok(Output { rows: concat_batches(&Arc::new(schema), &self.output)?, late_rows: self.late_rows })
    }
}

impl Run<'_> {
    fn keeps_unmatched(&self, side: usize) -> bool {
        matches!((self.join.kind, side), (JoinType::Full, _) | (JoinType::Left, 0) | (JoinType::Right, 1))
    }

    fn give_unmatched(&mut self, side: usize, columns: Vec<ArrayRef>, rows: usize) -> Result<()> {
        if self.keeps_unmatched(side) {
            let nulls =
                self.join.sides[1 - side].columns.iter().map(|data_type| new_null_array(data_type, rows));
            self.output.push(side_by_side(side, columns, nulls.collect(), rows)?);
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
    ) -> Result<()> {
        if pairs.is_empty() {
            return Ok(());
        }
        let others = &mut self.stores[1 - side];
        let own =
            take_arrays(columns, &UInt32Array::from_iter_values(pairs.iter().map(|(row, ..)| *row)), None)?;
        let both = side_by_side(
            side,
            own,
            others.values.decode(pairs.iter().map(|(.., value)| &**value))?,
            pairs.len(),
        )?;
        let meets = match &self.condition {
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
                    others.mark_matched(key);
                    true
                }
            }
        };
        let given: Vec<bool> = pairs.iter().zip(&meets).map(&mut gives).collect();
        let shown = if is_semi { self.join.sides[0].columns.len() } else { both.num_columns() };
        self.output.push(filter_record_batch(&both.project(&Vec::from_iter(0..shown))?, &given.into())?);
        Ok(())
    }
}

fn side_by_side(side: usize, own: Vec<ArrayRef>, other: Vec<ArrayRef>, rows: usize) -> Result<RecordBatch> {
    batch_of(if side == 0 { [own, other] } else { [other, own] }.concat(), rows)
}
