//! A percentile, a mode or a set over a window. As kernels above `array_agg`, they would get a copy of the frame's values for
//! each row. Here the kernels run inside the accumulator, so once for a whole partition.

use super::gathered::observes_order;
use crate::udf::HEADER_ARGUMENTS;
use arrow::array::ArrayRef;
use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::config::ConfigOptions;
use datafusion::common::{ScalarValue, plan_datafusion_err};
use datafusion::error::Result;
use datafusion::functions_aggregate::array_agg::{ArrayAggAccumulator, DistinctArrayAggAccumulator};
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, ColumnarValue, Expr, ScalarFunctionArgs, ScalarUDF,
    Signature, Volatility, WindowFrameBound, WindowFunctionDefinition, lit,
};
use datafusion::physical_expr::expressions::Literal;
use std::sync::{Arc, LazyLock};

/// Its arguments are the value and a NULL of the result's type. Then each kernel has its name, a count, and so many constants.
pub(super) static FUNCTION: LazyLock<Arc<AggregateUDF>> =
    LazyLock::new(|| Arc::new(FrameSummary(Signature::variadic_any(Volatility::Immutable)).into()));

/// Kernels read their settings from their arguments.
static NO_OPTIONS: LazyLock<Arc<ConfigOptions>> = LazyLock::new(Arc::default);

/// They are part of an aggregate or cannot fail, so they may run for rows that a `CASE` skips.
const KERNELS: [&str; 10] = [
    "list_or_empty",
    "array_distinct",
    "sort_array",
    "in_hash_order",
    "size_of",
    "array_size",
    "percentile_of",
    "quantile_of",
    "mode_of",
    "histogram_of",
];

/// For a kernel over a window's list: one window function that gives the same.
pub fn inside_window(call: &Expr) -> Option<Expr> {
    let Expr::ScalarFunction(call) = call else { return None };
    let name = call.name().strip_prefix("spark_").filter(|name| KERNELS.contains(name))?;
    let [result, settings, Expr::WindowFunction(window), others @ ..] = &call.args[..] else { return None };
    let WindowFunctionDefinition::AggregateUDF(gather) = &window.fun else { return None };

    // DataFusion gives NULL for an empty frame without asking the accumulator. Few frames besides these are large.
    let frame = &window.params.window_frame;
    let reaches_row = !matches!(frame.end_bound, WindowFrameBound::Preceding(_));
    if !frame.start_bound.is_unbounded() || !reaches_row {
        return None;
    }

    let mut window = window.clone();
    let arguments = &mut window.params.args;
    if *gather == *FUNCTION {
        arguments[1] = result.clone();
    } else if gather.name() == "array_agg" && !observes_order(gather) && !window.params.distinct {
        arguments.push(result.clone());
    } else {
        return None;
    }

    arguments.extend([
        lit(name),
        lit((HEADER_ARGUMENTS + others.len()) as u32),
        result.clone(),
        settings.clone(),
    ]);
    for other in others {
        let constant = Some(other).filter(|other| !other.any_column_refs() && !other.is_volatile())?;
        arguments.push(lit(crate::evaluate(constant).ok()?));
    }
    window.fun = WindowFunctionDefinition::AggregateUDF(Arc::clone(&FUNCTION));
    Some(Expr::WindowFunction(window))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct FrameSummary(Signature);

impl AggregateUDFImpl for FrameSummary {
    fn name(&self) -> &str {
        "spark_frame_percentile_or_set"
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        types.get(1).cloned().ok_or_else(|| plan_datafusion_err!("{} takes its type", self.name()))
    }

    /// The total of a hot key is an aggregate.
    fn state_fields(&self, call: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        let values = DataType::new_list(call.input_fields[0].data_type().clone(), true);
        Ok(vec![Arc::new(Field::new(format!("{}[values]", call.name), values, true))])
    }

    fn accumulator(&self, call: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        let steps = steps(&call).ok_or_else(|| plan_datafusion_err!("{} takes constants", self.name()))?;
        let value_type = call.expr_fields[0].data_type();
        let is_set = steps.get(1).is_some_and(|step| step.kernel.name() == "spark_array_distinct");

        let values: Box<dyn Accumulator> = if is_set && !value_type.is_nested() && !value_type.is_null() {
            Box::new(DistinctArrayAggAccumulator::try_new(value_type, None, call.ignore_nulls)?)
        } else {
            Box::new(ArrayAggAccumulator::try_new(value_type, call.ignore_nulls)?)
        };
        Ok(Box::new(Summary { values, steps, result: None }))
    }
}

#[derive(Debug)]
struct Step {
    kernel: Arc<ScalarUDF>,
    /// All arguments but the list.
    constants: Vec<ColumnarValue>,
    result: FieldRef,
}

fn steps(call: &AccumulatorArgs<'_>) -> Option<Vec<Step>> {
    let mut literals = call.exprs.iter().skip(2).map(|expr| expr.downcast_ref().map(Literal::value));
    let mut steps = Vec::new();
    while let Some(name) = literals.next() {
        let kernel = crate::lookup::own(name?.try_as_str()??).ok()?;
        let count = u32::try_from(literals.next()??.clone()).ok()?;
        let constants =
            literals.by_ref().take(count as usize).map(|value| value.cloned().map(ColumnarValue::Scalar));
        let constants: Vec<_> = constants.collect::<Option<_>>()?;

        let result = Arc::new(Field::new("", constants.get(..HEADER_ARGUMENTS)?[0].data_type(), true));
        steps.push(Step { kernel, constants, result });
    }
    Some(steps)
}

#[derive(Debug)]
struct Summary {
    values: Box<dyn Accumulator>,
    steps: Vec<Step>,
    /// Peers have the same frame.
    result: Option<ScalarValue>,
}

impl Accumulator for Summary {
    fn update_batch(&mut self, arguments: &[ArrayRef]) -> Result<()> {
        self.result = None;
        self.values.update_batch(&arguments[..1])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        if let Some(result) = &self.result {
            return Ok(result.clone());
        }

        let mut value = ColumnarValue::Array(self.values.evaluate()?.to_array()?);
        for step in &self.steps {
            let mut args = step.constants.clone();
            args.insert(HEADER_ARGUMENTS, value);
            value = step.kernel.invoke_with_args(ScalarFunctionArgs {
                args,
                arg_fields: Vec::new(),
                number_rows: 1,
                return_field: Arc::clone(&step.result),
                config_options: Arc::clone(&NO_OPTIONS),
            })?;
        }
        Ok(self.result.insert(ScalarValue::try_from_array(&value.into_array(1)?, 0)?).clone())
    }

    fn size(&self) -> usize {
        self.values.size()
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        self.values.state()
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.result = None;
        self.values.merge_batch(states)
    }
}
