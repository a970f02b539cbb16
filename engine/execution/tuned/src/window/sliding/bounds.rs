//! `ROWS` and `RANGE` frames as distances between the *positions* of rows, which ascend within a partition.

use arrow::array::{AsArray, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Int64Type, IntervalMonthDayNano, Schema, TimeUnit};
use arrow::temporal_conversions::MICROSECONDS_IN_DAY;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{WindowFrameBound, WindowFrameUnits};
use datafusion::physical_expr::PhysicalSortExpr;
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_plan::WindowExpr;
use std::ops::RangeInclusive;

/// The position of a NULL key, or its negative. Only an unbounded frame reaches it from a value.
const NULL_POSITION: i128 = 1 << 100;
const UNBOUNDED: i128 = 1 << 110;

#[derive(Clone)]
pub struct Bounds {
    /// Without it, a row's position is its number.
    key: Option<PhysicalSortExpr>,
    distances: [i128; 2],
}

impl Bounds {
    /// `None` unless its distances are whole numbers: not for floats or months.
    pub fn of(call: &dyn WindowExpr, input: &Schema) -> Option<Self> {
        let frame = call.get_window_frame();
        let (key, key_type) = match (frame.units, call.order_by()) {
            (WindowFrameUnits::Rows, _) => (None, DataType::Int64),
            (WindowFrameUnits::Range, [key]) if !is_volatile(&key.expr) => {
                (Some(key.clone()), key.expr.data_type(input).ok()?)
            }
            _ => return None,
        };
        let is_whole_number = match &key_type {
            // Elsewhere a day may have 23 hours.
            DataType::Timestamp(TimeUnit::Microsecond, zone) => {
                zone.as_deref().is_none_or(|zone| zone == "UTC")
            }
            other => other.is_signed_integer() || *other == DataType::Date32,
        };

        let signed = |bound: &WindowFrameBound| match bound {
            WindowFrameBound::Preceding(value) => Some(-distance(value, &key_type)?),
            WindowFrameBound::CurrentRow => Some(0),
            WindowFrameBound::Following(value) => distance(value, &key_type),
        };
        let distances = [signed(&frame.start_bound)?, signed(&frame.end_bound)?];
        (is_whole_number && distances.is_sorted()).then_some(Self { key, distances })
    }

    pub fn positions(&self, rows: &RecordBatch, first_row: usize) -> Result<Vec<i128>> {
        let Some(PhysicalSortExpr { expr, options }) = &self.key else {
            return Ok((first_row..first_row + rows.num_rows()).map(|row| row as i128).collect());
        };

        let keys = cast(&expr.evaluate(rows)?.into_array(rows.num_rows())?, &DataType::Int64)?;
        let position = |key: Option<i64>| match key {
            Some(key) if options.descending => -i128::from(key),
            Some(key) => i128::from(key),
            None if options.nulls_first => -NULL_POSITION,
            None => NULL_POSITION,
        };
        Ok(keys.as_primitive::<Int64Type>().iter().map(position).collect())
    }

    pub fn frame(&self, position: i128) -> RangeInclusive<i128> {
        // At any distance from a NULL are its peers.
        let moved = |distance: i128| match position.abs() == NULL_POSITION && distance.abs() != UNBOUNDED {
            true => position,
            false => position + distance,
        };
        moved(self.distances[0])..=moved(self.distances[1])
    }
}

fn distance(value: &ScalarValue, key_type: &DataType) -> Option<i128> {
    match (value, key_type) {
        _ if value.is_null() => Some(UNBOUNDED),
        (
            ScalarValue::IntervalMonthDayNano(Some(IntervalMonthDayNano { months: 0, days, nanoseconds })),
            _,
        ) => match key_type {
            DataType::Date32 if *nanoseconds == 0 => Some(i128::from(*days)),
            DataType::Timestamp(..) if nanoseconds % 1000 == 0 => {
                Some(i128::from(*days) * i128::from(MICROSECONDS_IN_DAY) + i128::from(nanoseconds / 1000))
            }
            _ => None,
        },
        _ if value.data_type().is_integer() && key_type.is_integer() => {
            i64::try_from(value.cast_to(&DataType::Int64).ok()?).ok().map(i128::from)
        }
        _ => None,
    }
}
