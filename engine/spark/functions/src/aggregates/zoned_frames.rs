//! `RANGE` frames of days or months in a time zone, where a day may have 23 hours.
//!
//! DataFusion moves a frame by a fixed distance. So each function has a twin that gets the bounds of each row's frame
//! as arguments, and goes through the partition by itself. As in Spark, neither end of the frame ever moves back.

use arrow::array::{Array, ArrayRef, AsArray};
use arrow::compute::{cast, filter};
use arrow::datatypes::{DataType, FieldRef, Int64Type, Schema};
use datafusion::common::{ScalarValue, exec_err};
use datafusion::error::Result;
use datafusion::functions_window::nth_value::{first_value_udwf, last_value_udwf, nth_value_udwf};
use datafusion::logical_expr::expr::{NullTreatment, WindowFunction};
use datafusion::logical_expr::function::{PartitionEvaluatorArgs, WindowUDFFieldArgs};
use datafusion::logical_expr::type_coercion::functions::fields_with_udf;
use datafusion::logical_expr::{
    Expr, PartitionEvaluator, Signature, Volatility, WindowFrame, WindowFunctionDefinition, WindowUDF,
    WindowUDFImpl, lit,
};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::aggregate::{AggregateExprBuilder, AggregateFunctionExpr};
use datafusion::physical_expr::expressions::{Column, Literal};
use std::ops::Range;
use std::sync::{Arc, LazyLock};

/// Before the function's own arguments: the flags, the time, its two bounds, and the `FILTER`.
const OWN_ARGUMENTS: usize = 5;

const DESCENDING: i64 = 1;
const NULLS_FIRST: i64 = 2;
const OPEN_START: i64 = 4;
const OPEN_END: i64 = 8;
const DISTINCT: i64 = 16;
const IGNORES_NULLS: i64 = 32;

static TWINS: LazyLock<Vec<Arc<WindowUDF>>> = LazyLock::new(|| {
    let aggregates = datafusion::functions_aggregate::all_default_aggregate_functions().into_iter();
    let aggregates = aggregates.chain(super::functions()).map(WindowFunctionDefinition::AggregateUDF);
    let others =
        [first_value_udwf(), last_value_udwf(), nth_value_udwf()].map(WindowFunctionDefinition::WindowUDF);
    let twin = |inner| {
        let signature = Signature::user_defined(Volatility::Immutable);
        Arc::new(WindowUDF::from(ZonedFrame { name: twin_name(&inner), inner, signature }))
    };
    aggregates.chain(others).map(twin).collect()
});

pub(crate) fn functions() -> impl Iterator<Item = Arc<WindowUDF>> {
    TWINS.iter().cloned()
}

fn twin_name(inner: &WindowFunctionDefinition) -> String {
    let kind =
        if matches!(inner, WindowFunctionDefinition::AggregateUDF(_)) { "aggregate" } else { "window" };
    format!("spark_zoned_{kind}_{}", inner.name())
}

/// The same call with these bounds. A function that has no frame stays as it is.
pub(super) fn with_bounds(mut call: WindowFunction, bounds: &[Expr; 2]) -> WindowFunction {
    let name = twin_name(&call.fun);
    let params = &mut call.params;
    let (Some(twin), [key]) = (TWINS.iter().find(|twin| twin.name() == name), &params.order_by[..]) else {
        return call;
    };

    let flags = [
        (DESCENDING, !key.asc),
        (NULLS_FIRST, key.nulls_first),
        (OPEN_START, params.window_frame.start_bound.is_unbounded()),
        (OPEN_END, params.window_frame.end_bound.is_unbounded()),
        (DISTINCT, std::mem::take(&mut params.distinct)),
        (IGNORES_NULLS, params.null_treatment.take() == Some(NullTreatment::IgnoreNulls)),
    ];
    let flags: i64 = flags.iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| flag).sum();
    let kept = params.filter.take().map_or_else(|| lit(true), |filter| *filter);
    params.args.splice(..0, [lit(flags), key.expr.clone(), bounds[0].clone(), bounds[1].clone(), kept]);
    params.window_frame = WindowFrame::new(Some(false));
    WindowFunction { fun: WindowFunctionDefinition::WindowUDF(Arc::clone(twin)), ..call }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct ZonedFrame {
    name: String,
    inner: WindowFunctionDefinition,
    signature: Signature,
}

fn inner_part<T>(arguments: &[T]) -> &[T] {
    arguments.get(OWN_ARGUMENTS..).unwrap_or_default()
}

impl WindowUDFImpl for ZonedFrame {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        let field =
            |data_type: &DataType| Arc::new(arrow::datatypes::Field::new("", data_type.clone(), true));
        let given = Vec::from_iter(inner_part(types).iter().map(field));
        let taken = match &self.inner {
            WindowFunctionDefinition::AggregateUDF(function) => fields_with_udf(&given, function.as_ref())?,
            WindowFunctionDefinition::WindowUDF(function) => fields_with_udf(&given, function.as_ref())?,
        };
        let own = types.iter().take(OWN_ARGUMENTS);
        Ok(own.chain(taken.iter().map(|field| field.data_type())).cloned().collect())
    }

    fn field(&self, call: WindowUDFFieldArgs) -> Result<FieldRef> {
        let field = self.inner.return_field(inner_part(call.input_fields()), call.name())?;
        Ok(Arc::new(field.as_ref().clone().with_name(call.name())))
    }

    fn partition_evaluator(&self, call: PartitionEvaluatorArgs) -> Result<Box<dyn PartitionEvaluator>> {
        let first = call.input_exprs().first().and_then(|flags| flags.downcast_ref::<Literal>());
        let Some(&ScalarValue::Int64(Some(flags))) = first.map(Literal::value) else {
            return exec_err!("{} takes its flags first", self.name);
        };

        let (arguments, fields) = (inner_part(call.input_exprs()), inner_part(call.input_fields()));
        let inner = match &self.inner {
            WindowFunctionDefinition::WindowUDF(function) => {
                let call = PartitionEvaluatorArgs::new(arguments, fields, false, flags & IGNORES_NULLS != 0);
                Inner::Window(function.partition_evaluator_factory(call)?)
            }
            WindowFunctionDefinition::AggregateUDF(function) => {
                let argument = |(at, given): (usize, &PhysicalExprRef)| match given.is::<Literal>() {
                    true => Arc::clone(given),
                    false => Arc::new(Column::new(fields[at].name(), at)) as PhysicalExprRef,
                };
                let arguments = arguments.iter().enumerate().map(argument).collect();
                let aggregate = AggregateExprBuilder::new(Arc::clone(function), arguments)
                    .schema(Arc::new(Schema::new(fields.to_vec())))
                    .alias(&self.name)
                    .with_distinct(flags & DISTINCT != 0)
                    .with_ignore_nulls(flags & IGNORES_NULLS != 0);
                Inner::Aggregate(Box::new(aggregate.build()?))
            }
        };
        Ok(Box::new(Evaluator { flags, inner }))
    }
}

#[derive(Debug)]
enum Inner {
    Aggregate(Box<AggregateFunctionExpr>),
    Window(Box<dyn PartitionEvaluator>),
}

#[derive(Debug)]
struct Evaluator {
    flags: i64,
    inner: Inner,
}

impl Evaluator {
    /// Numbers that ascend as the times are sorted.
    fn positions(&self, times: &ArrayRef) -> Result<Vec<i128>> {
        let sign = if self.flags & DESCENDING == 0 { 1 } else { -1 };
        let null = if self.flags & NULLS_FIRST == 0 { i128::MAX } else { i128::MIN };
        let micros = cast(times, &DataType::Int64)?;
        Ok(micros
            .as_primitive::<Int64Type>()
            .iter()
            .map(|time| time.map_or(null, |time| sign * i128::from(time)))
            .collect())
    }

    fn frames(&self, [times, lower, upper]: [&ArrayRef; 3]) -> Result<Vec<Range<usize>>> {
        let times = self.positions(times)?;
        let mut frame = 0..if self.flags & OPEN_END == 0 { 0 } else { times.len() };
        let moved = |(lower, upper): (i128, i128)| {
            frame.end += times[frame.end..].iter().take_while(|time| **time <= upper).count();
            if self.flags & OPEN_START == 0 {
                frame.start += times[frame.clone()].iter().take_while(|time| **time < lower).count();
            }
            frame.clone()
        };
        Ok(self.positions(lower)?.into_iter().zip(self.positions(upper)?).map(moved).collect())
    }
}

impl PartitionEvaluator for Evaluator {
    fn evaluate_all(&mut self, values: &[ArrayRef], _: usize) -> Result<ArrayRef> {
        let [_, times, lower, upper, kept, arguments @ ..] = values else {
            return exec_err!("a frame in a time zone lacks its bounds");
        };
        let frames = self.frames([times, lower, upper])?;
        let aggregate = match &mut self.inner {
            Inner::Aggregate(aggregate) => aggregate,
            Inner::Window(function) => {
                let results = frames.iter().map(|frame| function.evaluate(arguments, frame));
                return ScalarValue::iter_to_array(results.collect::<Result<Vec<_>>>()?);
            }
        };

        let is_filtered = kept.as_boolean().true_count() < kept.len();
        let part = |rows: Range<usize>| {
            let sliced = |array: &ArrayRef| array.slice(rows.start, rows.len());
            let read = |array| match is_filtered {
                true => filter(&sliced(array), sliced(kept).as_boolean()),
                false => Ok(sliced(array)),
            };
            arguments.iter().map(read).collect::<Result<Vec<_>, _>>()
        };
        let mut accumulator = match self.flags & OPEN_START {
            0 => aggregate.create_sliding_accumulator()?,
            _ => aggregate.create_accumulator()?,
        };

        let (mut results, mut last) = (Vec::with_capacity(frames.len()), 0..0);
        for frame in frames {
            if last.end < frame.end {
                accumulator.update_batch(&part(last.end..frame.end)?)?;
            }
            if last.start < frame.start {
                accumulator.retract_batch(&part(last.start..frame.start)?)?;
            }
            results.push(match frame.is_empty() {
                true => aggregate.default_value(aggregate.field().data_type())?,
                false => accumulator.evaluate()?,
            });
            last = frame;
        }
        ScalarValue::iter_to_array(results)
    }
}
