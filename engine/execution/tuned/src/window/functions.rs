//! Window functions over many partitions at once. Each carries its state from one chunk of rows to the next.

use super::frames::FrameAggregate;
use super::pick::Pick;
use super::sliding::SlidingAggregate;
use arrow::array::{Array, ArrayRef, AsArray, Int64Array, PrimitiveArray, RecordBatch, UInt64Array};
use arrow::buffer::BooleanBuffer;
use arrow::compute::interleave;
use arrow::compute::kernels::cmp::distinct;
use arrow::datatypes::{ArrowPrimitiveType, DataType, Decimal128Type, Float64Type, Int64Type, Schema};
use arrow::error::ArrowError;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{WindowFrameBound, WindowFrameUnits};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::Literal;
use datafusion::physical_expr::window::{
    PlainAggregateWindowExpr, SlidingAggregateWindowExpr, StandardWindowExpr,
};
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_plan::WindowExpr;
use datafusion::physical_plan::windows::WindowUDFExpr;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// So many rows of a chunk may be copied into the next for `lag` and `lead`.
const OFFSET_MAX: i64 = 1024;

/// The error for a sum of integers that does not fit.
pub type Overflow = fn(i128) -> ArrowError;

/// How one function reads its rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Reading {
    pub ignores_nulls: bool,
    pub backwards: bool,
}

impl Reading {
    pub fn of(function: &WindowUDFExpr) -> Option<Self> {
        // Nothing else tells, and these are the last of its fields.
        let told = format!("{function:?}");
        let all = [(false, false), (true, false), (false, true), (true, true)];
        let (ignores_nulls, backwards) = all.into_iter().find(|(ignores_nulls, backwards)| {
            told.ends_with(&format!("is_reversed: {backwards}, ignore_nulls: {ignores_nulls} }}"))
        })?;
        Some(Self { ignores_nulls, backwards })
    }
}

impl fmt::Display for Reading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let order = if self.backwards { "backwards" } else { "forwards" };
        write!(f, "{order}{}", if self.ignores_nulls { " without NULLs" } else { "" })
    }
}

/// `None` for an aggregate.
pub fn window_function(call: &dyn WindowExpr) -> Option<&WindowUDFExpr> {
    call.as_any().downcast_ref::<StandardWindowExpr>()?.get_standard_func_expr().as_any().downcast_ref()
}

/// For `lead … IGNORE NULLS`, DataFusion searches a run of NULLs again for each of its rows.
pub fn skips_nulls_ahead(call: &dyn WindowExpr) -> bool {
    window_function(call).is_some_and(|function| {
        Reading::of(function).is_some_and(|reading| {
            reading.ignores_nulls && function.fun().name() == if reading.backwards { "lag" } else { "lead" }
        })
    })
}

/// Rows with the earlier and later ones that their values depend on.
pub struct Chunk<'a> {
    pub rows: &'a RecordBatch,
    /// Those that get their values now. Unless they are the stream's first, a row comes before them.
    pub due: Range<usize>,
    pub partition_starts: &'a BooleanBuffer,
    pub peer_starts: &'a BooleanBuffer,
}

/// Which rows differ from the one before in a key. The first does.
pub fn starts(keys: &[PhysicalExprRef], rows: &RecordBatch) -> Result<BooleanBuffer> {
    let pairs = rows.num_rows() - 1;
    let mut differs = BooleanBuffer::new_unset(pairs);
    for key in keys {
        let values = key.evaluate(rows)?.into_array(pairs + 1)?;
        differs = &differs | distinct(&values.slice(0, pairs), &values.slice(1, pairs))?.values();
    }
    Ok(BooleanBuffer::collect_bool(pairs + 1, |row| row == 0 || differs.value(row - 1)))
}

#[derive(Clone)]
pub enum Function {
    RowNumber {
        rows: u64,
    },
    Rank {
        rows: u64,
        rank: u64,
        is_dense: bool,
    },
    /// `lead`, or with a negative offset `lag`.
    Shift {
        value: PhysicalExprRef,
        offset: isize,
        default: ArrayRef,
    },
    /// From the partition's start to the row, or to its last peer.
    Running {
        value: PhysicalExprRef,
        total: Total,
        includes_peers: bool,
    },
    Frame(FrameAggregate),
    Sliding(SlidingAggregate),
}

#[derive(Clone)]
pub enum Total {
    Count(i64),
    Integers(Option<i128>, Overflow),
    Decimals(Option<i128>, DataType),
    Doubles(Option<f64>),
    /// A sum and a count.
    Mean((f64, f64)),
    Pick(Pick),
}

impl Function {
    pub fn of(call: &dyn WindowExpr, input: &Schema, overflow: Overflow) -> Option<Self> {
        let result = call.field().ok()?.data_type().clone();
        // Rows at the edge of a chunk are evaluated twice.
        let value = call.expressions().into_iter().next().filter(|value| !is_volatile(value));
        let value_type = value.as_ref().and_then(|value| value.data_type(input).ok());
        let frame = call.get_window_frame();
        let is_running = frame.start_bound.is_unbounded() && frame.end_bound == WindowFrameBound::CurrentRow;
        let includes_peers = frame.units != WindowFrameUnits::Rows;
        let gives_flat_value = is_flat(&result) && value_type.as_ref() == Some(&result);

        if let Some(sliding) = call.as_any().downcast_ref::<SlidingAggregateWindowExpr>() {
            let aggregate = sliding.get_aggregate_expr();
            let narrow = FrameAggregate::of(aggregate, frame).map(Self::Frame);
            return narrow
                .or_else(|| SlidingAggregate::of(call, aggregate, input, overflow).map(Self::Sliding));
        }
        if let Some(aggregate) = call.as_any().downcast_ref::<PlainAggregateWindowExpr>() {
            let aggregate = aggregate.get_aggregate_expr();
            if frame.end_bound.is_unbounded() {
                return FrameAggregate::of(aggregate, frame).map(Self::Frame);
            }
            if !is_running {
                return SlidingAggregate::of(call, aggregate, input, overflow).map(Self::Sliding);
            }

            let total = match (aggregate.fun().name(), value_type?, &result) {
                ("count", _, DataType::Int64) => Total::Count(0),
                ("sum", DataType::Int64, DataType::Int64) => Total::Integers(None, overflow),
                ("sum" | "spark_frame_sum", DataType::Float64, DataType::Float64) => Total::Doubles(None),
                ("avg" | "spark_frame_avg", DataType::Float64, DataType::Float64) => Total::Mean((0.0, 0.0)),
                (name @ ("min" | "max"), ..) if gives_flat_value && !result.is_floating() => {
                    Total::Pick(Pick::of(name, true)?)
                }
                // Ten digits more than its values have.
                ("sum", DataType::Decimal128(..), DataType::Decimal128(..38, _)) => {
                    Total::Decimals(None, result)
                }
                _ => return None,
            };

            return (!aggregate.is_distinct() && call.expressions().len() == 1).then_some(Self::Running {
                value: value?,
                total,
                includes_peers,
            });
        }
        let call = window_function(call)?;
        let reading = Reading::of(call)?;
        let constant = |at: usize, missing: ScalarValue| match call.args().get(at) {
            Some(given) => given.downcast_ref::<Literal>().map(|given| given.value().clone()),
            None => Some(missing),
        };
        match call.fun().name() {
            "row_number" => Some(Self::RowNumber { rows: 0 }),
            name @ ("rank" | "dense_rank") => {
                Some(Self::Rank { rows: 0, rank: 0, is_dense: name == "dense_rank" })
            }
            name @ ("first_value" | "last_value") if gives_flat_value && is_running => {
                let total = Total::Pick(Pick::of(name, reading.ignores_nulls)?);
                Some(Self::Running { value: value?, total, includes_peers })
            }
            "nth_value" if gives_flat_value && is_running && !reading.backwards => {
                let place =
                    constant(1, ScalarValue::Null)?.cast_to(&DataType::UInt64).ok()?.try_into().ok()?;
                Some(Self::Running {
                    value: value?,
                    total: Total::Pick(Pick::nth(place, reading.ignores_nulls)),
                    includes_peers,
                })
            }
            name @ ("lag" | "lead") if gives_flat_value && reading == Reading::default() => {
                let ScalarValue::Int64(Some(offset @ 0..=OFFSET_MAX)) = constant(1, 1i64.into())? else {
                    return None;
                };
                let default = constant(2, ScalarValue::Null)?.cast_to(&result).ok()?.to_array().ok()?;
                Some(Self::Shift {
                    value: value?,
                    offset: if name == "lag" { -offset } else { offset } as isize,
                    default,
                })
            }
            _ => None,
        }
    }

    /// To the first and the last of the rows around it that it reads.
    pub fn offsets(&self) -> [isize; 2] {
        match self {
            Self::Shift { offset, .. } => [*offset; 2],
            Self::Frame(frame) => frame.offsets.unwrap_or_default(),
            _ => [0; 2],
        }
    }

    pub fn includes_partition(&self) -> bool {
        matches!(self, Self::Frame(FrameAggregate { offsets: None, .. }) | Self::Sliding(_))
    }

    pub fn includes_peers(&self) -> bool {
        matches!(self, Self::Running { includes_peers: true, .. })
    }

    pub fn compares_peers(&self) -> bool {
        self.includes_peers() || matches!(self, Self::Rank { .. })
    }

    pub fn evaluate(&mut self, chunk: &Chunk<'_>) -> Result<ArrayRef> {
        let column = |value: &PhysicalExprRef| value.evaluate(chunk.rows)?.into_array(chunk.rows.num_rows());
        Ok(match self {
            Self::RowNumber { rows } => {
                Arc::new(UInt64Array::from(chunk.running(rows, false, |rows, _| rows + 1)))
            }
            Self::Rank { rows, rank, is_dense } => {
                let numbers = chunk.running(rows, false, |rows, _| rows + 1);
                let next = |rank, row| match chunk.peer_starts.value(row) {
                    false => rank,
                    true if *is_dense => rank + 1,
                    true => numbers[row - chunk.due.start],
                };
                Arc::new(UInt64Array::from(chunk.running(rank, false, next)))
            }
            Self::Shift { value, offset, default } => {
                interleave(&[&column(value)?, default], &chunk.shifted(*offset))?
            }
            Self::Frame(frame) => frame.evaluate(chunk)?,
            Self::Sliding(frame) => frame.evaluate(chunk)?,
            Self::Running { value, total, includes_peers } => {
                total.evaluate(chunk, &column(value)?, *includes_peers)?
            }
        })
    }
}

pub fn is_flat(data_type: &DataType) -> bool {
    use DataType::{Binary, BinaryView, Boolean, Utf8, Utf8View};
    data_type.is_primitive() || matches!(data_type, Boolean | Utf8 | Utf8View | Binary | BinaryView)
}

impl Total {
    fn evaluate(&mut self, chunk: &Chunk<'_>, values: &ArrayRef, includes_peers: bool) -> Result<ArrayRef> {
        Ok(match self {
            Self::Pick(pick) => pick.evaluate(chunk, values, includes_peers)?,
            Self::Count(count) => {
                let nulls = values.logical_nulls();
                let next =
                    |count, row| count + i64::from(nulls.as_ref().is_none_or(|nulls| nulls.is_valid(row)));
                Arc::new(Int64Array::from(chunk.running(count, includes_peers, next)))
            }
            Self::Integers(sum, overflow) => {
                let sums = chunk.running(sum, includes_peers, adding::<Int64Type, _>(values));
                let narrowed = |sum: i128| i64::try_from(sum).map_err(|_| overflow(sum));
                Arc::new(
                    sums.into_iter()
                        .map(|sum| sum.map(narrowed).transpose())
                        .collect::<Result<Int64Array, _>>()?,
                )
            }
            Self::Decimals(sum, data_type) => {
                let sums = chunk.running(sum, includes_peers, adding::<Decimal128Type, _>(values));
                Arc::new(PrimitiveArray::<Decimal128Type>::from(sums).with_data_type(data_type.clone()))
            }
            Self::Mean(state) => {
                let values = values.as_primitive::<Float64Type>();
                let next = |(sum, count), row| {
                    if values.is_null(row) { (sum, count) } else { (sum + values.value(row), count + 1.0) }
                };
                let means = chunk
                    .running(state, includes_peers, next)
                    .into_iter()
                    .map(|(sum, count)| (count > 0.0).then(|| sum / count));
                Arc::new(means.collect::<PrimitiveArray<Float64Type>>())
            }
            Self::Doubles(sum) => Arc::new(PrimitiveArray::<Float64Type>::from(chunk.running(
                sum,
                includes_peers,
                adding::<Float64Type, _>(values),
            ))),
        })
    }
}

/// A sum is NULL until its first value.
fn adding<T: ArrowPrimitiveType, S>(values: &ArrayRef) -> impl Fn(Option<S>, usize) -> Option<S>
where
    S: From<T::Native> + arrow::array::ArrowNativeTypeOp,
{
    let values = values.as_primitive::<T>();
    move |sum, row| {
        if values.is_null(row) {
            sum
        } else {
            Some(sum.unwrap_or(S::ZERO).add_wrapping(values.value(row).into()))
        }
    }
}

impl Chunk<'_> {
    /// The state after each row that is due, or after its last peer. Each partition begins with the default.
    pub fn running<S: Copy + Default>(
        &self,
        state: &mut S,
        includes_peers: bool,
        next: impl Fn(S, usize) -> S,
    ) -> Vec<S> {
        let step = |row| {
            *state = next(if self.partition_starts.value(row) { S::default() } else { *state }, row);
            *state
        };
        let mut states: Vec<S> = self.due.clone().map(step).collect();
        if includes_peers {
            for at in (1..states.len()).rev().filter(|at| !self.peer_starts.value(self.due.start + at)) {
                states[at - 1] = states[at];
            }
        }
        states
    }

    /// Of each row; they ascend by one.
    pub fn partition_numbers(&self) -> Vec<usize> {
        let mut count = 0;
        let counted = |starts| {
            count += usize::from(starts);
            count
        };
        self.partition_starts.iter().map(counted).collect()
    }

    /// For `interleave`: the other row of each, or the default where that is not in its partition.
    fn shifted(&self, offset: isize) -> Vec<(usize, usize)> {
        let partitions = self.partition_numbers();
        let other = |row: usize| {
            row.checked_add_signed(offset).filter(|other| partitions.get(*other) == Some(&partitions[row]))
        };
        self.due.clone().map(|row| other(row).map_or((1, 0), |other| (0, other))).collect()
    }
}
