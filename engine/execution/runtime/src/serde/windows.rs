//! How window functions read their rows.
//!
//! To save a sort DataFusion has a function run backwards over rows that are sorted the other way, and says so only to the function.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{internal_err, not_impl_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::{NullTreatment, WindowFunction};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{Expr, LogicalPlan, ReversedUDWF, WindowFunctionDefinition, when};
use datafusion::optimizer::AnalyzerRule;
use datafusion::physical_expr::aggregate::{AggregateExprBuilder, AggregateFunctionExpr};
use datafusion::physical_expr::window::{
    PlainAggregateWindowExpr, SlidingAggregateWindowExpr, StandardWindowExpr,
};
use datafusion::physical_plan::windows::{
    BoundedWindowAggExec, WindowAggExec, WindowUDFExpr, create_udwf_window_expr,
};
use datafusion::physical_plan::{ExecutionPlan, WindowExpr};
pub use firesteel_tuned::window::Reading;
use firesteel_tuned::window::window_function;
use std::sync::Arc;

/// Of each function of a window operator; `None` where the encoding loses nothing.
pub(crate) fn readings(plan: &Arc<dyn ExecutionPlan>) -> Result<Option<Vec<Reading>>> {
    let functions = match (plan.downcast_ref::<BoundedWindowAggExec>(), plan.downcast_ref::<WindowAggExec>())
    {
        (Some(bounded), _) => bounded.window_expr(),
        (_, Some(window)) => window.window_expr(),
        _ => return Ok(None),
    };
    let readings = functions.iter().map(reading).collect::<Result<Vec<_>>>()?;
    Ok(readings.iter().any(|reading| *reading != Reading::default()).then_some(readings))
}

fn reading(function: &Arc<dyn WindowExpr>) -> Result<Reading> {
    if let Some(aggregate) = aggregate(function) {
        // Whether it ignores NULLs arrives.
        return Ok(Reading { ignores_nulls: false, backwards: aggregate.is_reversed() });
    }
    let Some(function) = window_function(function.as_ref()) else {
        return not_impl_err!("{} cannot run on executors", function.name());
    };
    Reading::of(function)
        .map_or_else(|| internal_err!("{} does not say how it reads its rows", function.fun().name()), Ok)
}

fn aggregate(function: &Arc<dyn WindowExpr>) -> Option<&AggregateFunctionExpr> {
    let function = function.as_any();
    let plain = function.downcast_ref::<PlainAggregateWindowExpr>().map(|f| f.get_aggregate_expr());
    plain.or_else(|| function.downcast_ref::<SlidingAggregateWindowExpr>().map(|f| f.get_aggregate_expr()))
}

/// The same window operator, whose functions read their rows like this.
pub(super) fn with_readings(
    plan: &Arc<dyn ExecutionPlan>,
    readings: &[Reading],
) -> Result<Arc<dyn ExecutionPlan>> {
    let read = |functions: &[Arc<dyn WindowExpr>], input: &Arc<dyn ExecutionPlan>| {
        if functions.len() != readings.len() {
            return internal_err!("{} readings of {} window functions", readings.len(), functions.len());
        }
        functions
            .iter()
            .zip(readings)
            .map(|(function, reading)| with_reading(function, *reading, input))
            .collect()
    };
    if let Some(window) = plan.downcast_ref::<BoundedWindowAggExec>() {
        let (input, keys) = (Arc::clone(window.input()), window.partition_keys());
        let functions: Vec<_> = read(window.window_expr(), &input)?;
        let mode = window.input_order_mode.clone();
        return Ok(Arc::new(BoundedWindowAggExec::try_new(functions, input, mode, !keys.is_empty())?));
    }
    let Some(window) = plan.downcast_ref::<WindowAggExec>() else {
        return internal_err!("{} has no window functions", plan.name());
    };
    let (input, keys) = (Arc::clone(window.input()), window.partition_keys());
    let functions: Vec<_> = read(window.window_expr(), &input)?;
    Ok(Arc::new(WindowAggExec::try_new(functions, input, !keys.is_empty())?))
}

fn with_reading(
    function: &Arc<dyn WindowExpr>,
    reading: Reading,
    input: &Arc<dyn ExecutionPlan>,
) -> Result<Arc<dyn WindowExpr>> {
    if reading == Reading::default() {
        return Ok(Arc::clone(function));
    }
    let (partitions, order) = (function.partition_by(), function.order_by());
    let frame = Arc::clone(function.get_window_frame());
    if let Some(aggregate) = aggregate(function) {
        let backwards = AggregateExprBuilder::new(Arc::new(aggregate.fun().clone()), aggregate.expressions())
            .schema(input.schema())
            .alias(aggregate.name())
            .with_ignore_nulls(aggregate.ignore_nulls())
            .with_distinct(aggregate.is_distinct())
            .with_reversed(reading.backwards)
            .build()?;
        let backwards = Arc::new(backwards);
        return Ok(match frame.is_ever_expanding() {
            true => Arc::new(PlainAggregateWindowExpr::new(backwards, partitions, order, frame, None)),
            false => Arc::new(SlidingAggregateWindowExpr::new(backwards, partitions, order, frame, None)),
        });
    }
    let Some(known) = window_function(function.as_ref()) else {
        return internal_err!("{} is no window function", function.name());
    };
    let schema = input.schema();
    let made = |fun: &Arc<_>| {
        create_udwf_window_expr(fun, known.args(), &schema, function.name().to_owned(), reading.ignores_nulls)
    };
    let read = match reading.backwards {
        false => made(known.fun())?,
        // Only a function that has been turned round reads backwards: so the one that this was made from is.
        true => match known.fun().reverse_expr() {
            ReversedUDWF::Reversed(origin) => match made(&origin)?.reverse_expr() {
                Some(turned) => turned,
                None => return internal_err!("{} cannot be turned round", origin.name()),
            },
            _ => return internal_err!("{} has not been turned round", known.fun().name()),
        },
    };
    let same = read.as_any().downcast_ref::<WindowUDFExpr>().is_some_and(|read| read.fun() == known.fun());
    if !same {
        return internal_err!("{} is another function when it is turned round twice", known.fun().name());
    }
    Ok(Arc::new(StandardWindowExpr::new(read, partitions, order, frame)))
}

/// `sum(x) FILTER (WHERE c) OVER …` becomes `sum(CASE WHEN c THEN x END) OVER …`: the encoding drops the condition, and no operator
/// tells it.
#[derive(Debug)]
pub struct FilterOfWindows;

/// Aggregates that pass by rows whose first argument is NULL, whatever they are told.
const PASS_BY_NULLS: &[&str] = &[
    "approx_distinct",
    "approx_median",
    "approx_percentile_cont",
    "avg",
    "bit_and",
    "bit_or",
    "bit_xor",
    "bool_and",
    "bool_or",
    "corr",
    "count",
    "covar_pop",
    "covar_samp",
    "max",
    "median",
    "min",
    "percentile_cont",
    "regr_avgx",
    "regr_avgy",
    "regr_count",
    "regr_intercept",
    "regr_r2",
    "regr_slope",
    "regr_sxx",
    "regr_sxy",
    "regr_syy",
    "stddev",
    "stddev_pop",
    "string_agg",
    "sum",
    "var",
    "var_pop",
];

impl AnalyzerRule for FilterOfWindows {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        let plan = plan.transform_up_with_subqueries(|plan| {
            if !matches!(plan, LogicalPlan::Window(_)) {
                return Ok(Transformed::no(plan));
            }
            let names = NamePreserver::new(&plan);
            let plan = plan.map_expressions(|function| {
                let name = names.save(&function);
                Ok(function.transform_up(without_filter)?.update_data(|function| name.restore(function)))
            })?;
            plan.map_data(LogicalPlan::recompute_schema)
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "filter_of_windows"
    }
}

fn without_filter(function: Expr) -> Result<Transformed<Expr>> {
    let Expr::WindowFunction(mut window) = function else { return Ok(Transformed::no(function)) };
    let Some(condition) = window.params.filter.take() else {
        return Ok(Transformed::no(Expr::WindowFunction(window)));
    };
    let WindowFunction { fun, params } = window.as_mut();
    let passes_by_nulls = params.null_treatment == Some(NullTreatment::IgnoreNulls)
        || matches!(fun, WindowFunctionDefinition::AggregateUDF(f) if PASS_BY_NULLS.contains(&f.name()));
    let Some(value) = params.args.first_mut().filter(|_| passes_by_nulls) else {
        return not_impl_err!(
            "{} with FILTER and OVER\nhint: filter in a subquery, or add IGNORE NULLS if no value is NULL",
            fun.name()
        );
    };
    *value = when(*condition, value.clone()).end()?;
    Ok(Transformed::yes(Expr::WindowFunction(window)))
}
