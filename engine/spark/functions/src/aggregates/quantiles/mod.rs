//! `quantile_sample(x, accuracy)`: a list of bounded length whose quantiles are those of all values, within the accuracy.

mod summary;

use arrow::array::{
    Array, ArrayData, ArrayRef, AsArray, BooleanArray, LargeBinaryArray, ListArray, make_array,
};
use arrow::buffer::{MutableBuffer, OffsetBuffer};
use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, EmitTo, GroupsAccumulator, Signature, Volatility,
};
use datafusion::physical_expr::expressions::Literal;
use std::sync::{Arc, LazyLock};
use summary::{Key, Summary, signed};

pub(super) static FUNCTION: LazyLock<Arc<AggregateUDF>> =
    LazyLock::new(|| Arc::new(QuantileSample(Signature::any(2, Volatility::Immutable)).into()));

pub(super) fn has_sketch(data_type: &DataType) -> bool {
    use DataType::*;
    data_type.is_signed_integer()
        || matches!(data_type, Float32 | Float64 | Decimal128(..) | Date32 | Timestamp(..) | Duration(_))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct QuantileSample(Signature);

impl AggregateUDFImpl for QuantileSample {
    fn name(&self) -> &str {
        "spark_quantile_sample"
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        Ok(DataType::new_list(types[0].clone(), true))
    }

    fn state_fields(&self, call: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        Ok(vec![Arc::new(Field::new(format!("{}[summary]", call.name), DataType::LargeBinary, true))])
    }

    fn accumulator(&self, call: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        let mut one = Summaries::<i128>::new(&call)?;
        one.groups.push(Summary::default());
        Ok(match one.width > size_of::<i64>() {
            true => Box::new(one),
            false => {
                Box::new(Summaries::<i64> { groups: vec![Summary::default()], ..Summaries::new(&call)? })
            }
        })
    }

    fn groups_accumulator_supported(&self, _: AccumulatorArgs<'_>) -> bool {
        true
    }

    fn create_groups_accumulator(&self, call: AccumulatorArgs<'_>) -> Result<Box<dyn GroupsAccumulator>> {
        let wide = Summaries::<i128>::new(&call)?;
        Ok(if wide.width > size_of::<i64>() {
            Box::new(wide)
        } else {
            Box::new(Summaries::<i64>::new(&call)?)
        })
    }
}

#[derive(Debug, Clone)]
struct Summaries<K> {
    item: FieldRef,
    /// Bytes of a value.
    width: usize,
    accuracy: u64,
    groups: Vec<Summary<K>>,
    heap_bytes: usize,
    peak_bytes: usize,
}

impl<K: Key> Summaries<K> {
    fn new(call: &AccumulatorArgs<'_>) -> Result<Self> {
        let accuracy = call.exprs.last().and_then(|last| last.downcast_ref::<Literal>()).map(Literal::value);
        match (call.return_type(), accuracy) {
            (DataType::List(item), Some(ScalarValue::Int64(Some(accuracy @ 1..))))
                if let Some(width) = item.data_type().primitive_width() =>
            {
                Ok(Self {
                    item: Arc::clone(item),
                    width,
                    accuracy: accuracy.unsigned_abs(),
                    groups: Vec::new(),
                    heap_bytes: 0,
                    peak_bytes: 0,
                })
            }
            _ => internal_err!("a quantile sketch needs numbers and a constant accuracy"),
        }
    }

    fn change(&mut self, group: usize, change: impl FnOnce(&mut Summary<K>, u64)) {
        let summary = &mut self.groups[group];
        self.heap_bytes -= summary.heap_bytes();
        change(summary, self.accuracy);
        self.heap_bytes += summary.heap_bytes();
        self.peak_bytes = self.peak_bytes.max(self.heap_bytes);
    }

    fn take(&mut self, emit_to: EmitTo) -> Vec<Summary<K>> {
        let taken = emit_to.take_needed(&mut self.groups);
        self.heap_bytes = self.groups.iter().map(Summary::heap_bytes).sum();
        taken
    }
}

/// A value's bits as an integer of its order. Of negative floats the magnitude is reversed, and NaN is the greatest.
#[inline]
fn ordered(bits: i128, data_type: &DataType) -> i128 {
    match data_type {
        DataType::Float32 if f32::from_bits(bits as u32).is_nan() => f32::NAN.to_bits().into(),
        DataType::Float64 if f64::from_bits(bits as u64).is_nan() => f64::NAN.to_bits().into(),
        _ => reversed(bits, data_type),
    }
}

/// Its own inverse.
#[inline]
fn reversed(bits: i128, data_type: &DataType) -> i128 {
    match data_type {
        DataType::Float32 if bits < 0 => bits ^ i128::from(i32::MAX),
        DataType::Float64 if bits < 0 => bits ^ i128::from(i64::MAX),
        _ => bits,
    }
}

impl<K: Key> GroupsAccumulator for Summaries<K> {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.groups.resize_with(count, Summary::default);
        let data = values[0].to_data();
        let values = data.buffers()[0][data.offset() * self.width..].chunks_exact(self.width);

        for (row, (bytes, group)) in values.zip(groups).enumerate() {
            if data.is_valid(row) && filter.is_none_or(|filter| filter.is_valid(row) && filter.value(row)) {
                let key = K::try_from(ordered(signed(bytes), data.data_type())).unwrap_or_default();
                self.change(*group, |summary, accuracy| summary.add(key, accuracy));
            }
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        self.groups.resize_with(count, Summary::default);
        for (state, group) in states[0].as_binary::<i64>().iter().zip(groups) {
            self.change(*group, |summary, accuracy| summary.merge_bytes(state.unwrap_or_default(), accuracy));
        }
        Ok(())
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        let mut bytes = MutableBuffer::new(0);
        let mut lengths = Vec::new();
        for summary in self.take(emit_to) {
            let keys = summary.into_values(self.accuracy);
            lengths.push(keys.len());
            for key in keys {
                bytes.extend_from_slice(
                    &reversed(key.into(), self.item.data_type()).to_le_bytes()[..self.width],
                );
            }
        }

        let values = ArrayData::builder(self.item.data_type().clone())
            .len(bytes.len() / self.width)
            .add_buffer(bytes.into())
            .build()?;
        Ok(Arc::new(ListArray::try_new(
            Arc::clone(&self.item),
            OffsetBuffer::from_lengths(lengths),
            make_array(values),
            None,
        )?))
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        let states = self.take(emit_to).into_iter().map(|summary| summary.into_bytes(self.accuracy));
        Ok(vec![Arc::new(LargeBinaryArray::from_iter_values(states))])
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let rows = values[0].len();
        let mut each = Self { item: Arc::clone(&self.item), groups: Vec::new(), heap_bytes: 0, ..*self };
        GroupsAccumulator::update_batch(&mut each, values, &Vec::from_iter(0..rows), filter, rows)?;
        GroupsAccumulator::state(&mut each, EmitTo::All)
    }

    fn size(&self) -> usize {
        self.heap_bytes + self.groups.capacity() * size_of::<Summary<K>>()
    }
}

/// With one group.
impl<K: Key> Accumulator for Summaries<K> {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        GroupsAccumulator::update_batch(self, values, &vec![0; values[0].len()], None, 1)
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        GroupsAccumulator::merge_batch(self, states, &vec![0; states[0].len()], 1)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![ScalarValue::LargeBinary(Some(self.groups[0].clone().into_bytes(self.accuracy)))])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        ScalarValue::try_from_array(&GroupsAccumulator::evaluate(&mut self.clone(), EmitTo::All)?, 0)
    }

    /// DataFusion adds each growth to its reservation, and never takes off what a compression frees.
    fn size(&self) -> usize {
        self.peak_bytes
    }
}
