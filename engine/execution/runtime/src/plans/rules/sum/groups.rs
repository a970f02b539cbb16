//! Sums of groups.

use super::{between_tasks, each_value, is_integer, resulting_in, too_large};
use datafusion::arrow::array::{Array, ArrayRef, AsArray, BooleanArray};
use datafusion::arrow::compute::{self, CastOptions};
use datafusion::arrow::datatypes::{DataType, Decimal128Type, Int64Type, UInt64Type};
use datafusion::error::Result;
use datafusion::functions_aggregate::sum::Sum;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{AggregateUDFImpl, EmitTo, GroupsAccumulator};

/// DataFusion's sums: in the type of the result at first, in a wider one once a sum may have left that.
pub struct GroupSums {
    kind: DataType,
    wide_kind: DataType,
    sums: Box<dyn GroupsAccumulator>,
    /// What takes over; `None` once it has.
    wide: Option<Box<dyn GroupsAccumulator>>,
    /// Of the largest value.
    bits: u32,
    rows: u64,
}

impl GroupSums {
    pub fn new(sum: &Sum, call: &AccumulatorArgs) -> Result<Self> {
        let kind = call.return_type().clone();
        let wide_kind = match kind {
            DataType::Decimal128(_, scale) => DataType::Decimal256(76, scale),
            _ => DataType::Decimal128(38, 0),
        };
        Ok(Self {
            sums: sum.create_groups_accumulator(resulting_in(call, &kind))?,
            wide: Some(sum.create_groups_accumulator(resulting_in(call, &wide_kind))?),
            bits: 0,
            rows: 0,
            kind,
            wide_kind,
        })
    }

    /// Whether no sum can have left its type, with these values added.
    fn have_room(&mut self, values: &[ArrayRef]) -> bool {
        let is_alike = |values: &&ArrayRef| match (values.data_type(), &self.kind) {
            (DataType::Decimal128(_, scale), DataType::Decimal128(_, own)) => scale == own,
            (kind, own) => kind == own,
        };
        let Some(values) = values.first().filter(is_alike) else {
            return false;
        };
        self.bits = self.bits.max(bits(values));
        self.rows += values.len() as u64;
        let room = if is_integer(&self.kind) { i64::BITS - 1 } else { DECIMAL_BITS };
        self.bits + (u64::BITS - self.rows.leading_zeros()) <= room
    }

    /// The values, in the type that sums now have.
    fn prepared(&mut self, values: &[ArrayRef]) -> Result<Vec<ArrayRef>> {
        if self.wide.is_some() && !self.have_room(values) {
            self.widen()?;
        }
        match self.wide {
            Some(_) => Ok(values.to_vec()),
            None => in_type(values, &self.wide_kind),
        }
    }

    fn widen(&mut self) -> Result<()> {
        let Some(mut wide) = self.wide.take() else { return Ok(()) };
        let so_far = in_type(&self.sums.state(EmitTo::All)?, &self.wide_kind)?;
        let groups = so_far.first().map_or(0, |sums| sums.len());
        if groups > 0 {
            wide.merge_batch(&so_far, &(0..groups).collect::<Vec<_>>(), groups)?;
        }
        self.sums = wide;
        Ok(())
    }

    fn results(&self, sums: &[ArrayRef], kind: &DataType) -> Result<Vec<ArrayRef>> {
        in_type(sums, kind).or_else(|error| {
            let mut sum = None;
            for sums in sums.iter().filter(|_| is_integer(&self.kind)) {
                let fits = |value: i128| match kind {
                    DataType::UInt64 => u64::try_from(value).is_ok(),
                    _ => i64::try_from(value).is_ok(),
                };
                each_value(sums, |value| sum = sum.or((!fits(value)).then_some(value)))?;
            }
            match (sum, is_integer(&self.kind)) {
                (None, true) => Err(error),
                (sum, _) => Err(too_large(sum, &self.kind).into()),
            }
        })
    }
}

/// What every number of 38 digits has.
const DECIMAL_BITS: u32 = 126;

/// How many bits the largest of the values takes, without its sign.
fn bits(values: &ArrayRef) -> u32 {
    match values.data_type() {
        DataType::Int64 => {
            let values = values.as_primitive::<Int64Type>().values();
            values.iter().fold(0, |all, value| all | (value ^ (value >> 63))).cast_unsigned().bit_width()
        }
        DataType::UInt64 => {
            let values = values.as_primitive::<UInt64Type>().values();
            values.iter().fold(0, |all, value| all | value).bit_width()
        }
        _ => {
            let values = values.as_primitive::<Decimal128Type>().values();
            values.iter().fold(0, |all, value| all | (value ^ (value >> 127))).cast_unsigned().bit_width()
        }
    }
}

fn in_type(values: &[ArrayRef], kind: &DataType) -> Result<Vec<ArrayRef>> {
    let options = CastOptions { safe: false, ..CastOptions::default() };
    let cast = values.iter().map(|values| compute::cast_with_options(values, kind, &options));
    Ok(cast.collect::<Result<_, _>>()?)
}

impl GroupsAccumulator for GroupSums {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        total_groups: usize,
    ) -> Result<()> {
        let values = self.prepared(values)?;
        self.sums.update_batch(&values, groups, filter, total_groups)
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], total_groups: usize) -> Result<()> {
        let states = self.prepared(states)?;
        self.sums.merge_batch(&states, groups, total_groups)
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        let sums = self.sums.evaluate(emit_to)?;
        Ok(self.results(&[sums], &self.kind)?.remove(0))
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        let sums = self.sums.state(emit_to)?;
        self.results(&sums, &between_tasks(&self.kind))
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let values = match self.wide {
            Some(_) => values.to_vec(),
            None => in_type(values, &self.wide_kind)?,
        };
        self.results(&self.sums.convert_to_state(&values, filter)?, &between_tasks(&self.kind))
    }

    fn size(&self) -> usize {
        self.sums.size() + size_of_val(self)
    }
}
