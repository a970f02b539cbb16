//! Aggregates, of groups and of windows.
//!
//! Most are DataFusion's, with functions of ours over them where Spark gives something else.
//! What needs all values of a group gathers them first (`array_agg`), unless the input is [large](large_groups).

mod accumulators;
mod basic;
mod cardinality;
mod folds;
pub(crate) mod frame_summary;
pub(crate) mod gathered;
pub(crate) mod large_groups;
mod moments;
mod pandas;
mod quantiles;
mod sets;
mod sketched;
mod windows;
pub(crate) mod zoned_frames;

pub(crate) use accumulators::fold_of;
pub(crate) use windows::window;

use crate::operators::logic;
use crate::signature::{argument, unexpected};
use crate::{Order, Over, Session, Typed, keys};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::logical_expr::expr::{
    AggregateFunction, NullTreatment, Sort, WindowFunction, WindowFunctionParams,
};
use datafusion::logical_expr::{AggregateUDF, Expr, Operator, WindowFrame, WindowFunctionDefinition};
use firesteel_expressions::{LazyKind, may_fail, only_where};
use firesteel_spark_tree::{Condition, DataType};
use std::sync::Arc;

type Built = Result<Typed, Condition>;

/// One call, and where it stands.
#[derive(Clone)]
pub(crate) struct Aggregation<'a> {
    pub name: &'a str,
    pub arguments: Vec<Typed>,
    pub distinct: bool,
    pub filter: Option<Typed>,
    pub order: Vec<Order>,
    pub ignore_nulls: Option<bool>,
    pub over: Option<Over>,
    pub session: &'a Session,
}

impl Aggregation<'_> {
    /// A function of DataFusion's over these arguments, at this place.
    fn call(&self, function: Arc<AggregateUDF>, mut args: Vec<Expr>) -> Expr {
        let mut filter = self.filter.as_ref().map(|filter| Box::new(filter.expr.clone()));
        // A window has no FILTER on executors, and our own aggregates skip rows whose first argument is NULL.
        if let Some(first) = args.first_mut()
            && let Some(kept) =
                filter.take_if(|_| self.over.is_some() && function.name().starts_with("spark_"))
        {
            *first = only_where(*kept, std::mem::take(first));
        }
        let nulls = self.ignore_nulls.map(|ignore| match ignore {
            true => NullTreatment::IgnoreNulls,
            false => NullTreatment::RespectNulls,
        });
        match &self.over {
            Some(over) => windowed(
                WindowFunctionDefinition::AggregateUDF(function),
                args,
                over,
                filter,
                nulls,
                self.distinct,
            ),
            None => {
                let order = self.order.iter().map(Order::sort).collect();
                let call = AggregateFunction::new_udf(function, args, self.distinct, filter, order, nulls);
                Expr::AggregateFunction(call)
            }
        }
    }

    /// A call at the same place with other arguments.
    fn of(&self, arguments: Vec<Typed>) -> Self {
        Self { arguments, ..self.clone() }
    }

    /// An argument as this type, if Spark converts it by itself.
    fn argument(&self, at: usize, wanted: &DataType) -> Built {
        argument(self.name, at, self.arguments[at].clone(), wanted, self.session)
    }

    /// An argument that is a constant truth value.
    fn flag(&self, at: usize) -> Result<bool, Condition> {
        match crate::known_value(&self.arguments[at]) {
            Some(ScalarValue::Boolean(Some(flag))) => Ok(flag),
            _ => Err(unexpected(self.name, at, "a constant \"BOOLEAN\"", &self.arguments[at].data_type)),
        }
    }

    /// The same call of fewer rows.
    fn only_where(&mut self, condition: Typed) -> Result<(), Condition> {
        let filter = match self.filter.take() {
            Some(filter) if implies_guard(&condition.expr, &filter.expr) => condition,
            Some(filter) => logic::connect(Operator::And, vec![filter, condition], self.session)?,
            None => condition,
        };
        self.filter = Some(filter);
        Ok(())
    }

    /// Evaluates arguments that may fail only for the rows that pass the `FILTER`. Many aggregates repeat an argument in
    /// a condition of their own, and DataFusion would then compute it once, for all rows.
    fn guard_arguments(&mut self) -> Result<(), Condition> {
        let Some(filter) = self.filter.as_ref().filter(|filter| !filter.expr.is_volatile()) else {
            return Ok(());
        };

        let sort_keys = self.order.iter_mut().map(|order| &mut order.value);
        for value in self.arguments.iter_mut().chain(sort_keys) {
            if value.expr.any_column_refs() && may_fail(&value.expr, &DFSchema::empty()) {
                *value = logic::when(vec![filter.clone(), value.clone()], self.session)?;
            }
        }
        Ok(())
    }

    fn count(&self, least: usize, most: usize) -> Result<(), Condition> {
        if (least..=most).contains(&self.arguments.len()) {
            return Ok(());
        }
        let expected = if least == most { least.to_string() } else { format!("[{least}, {most}]") };
        Err(crate::signature::wrong_count(self.name, &expected, self.arguments.len()))
    }
}

/// Whether the condition is `CASE WHEN guard THEN … END IS NOT NULL`.
fn implies_guard(condition: &Expr, guard: &Expr) -> bool {
    let Expr::IsNotNull(value) = condition else { return false };
    let Expr::ScalarFunction(call) = value.as_ref() else { return false };

    LazyKind::of(value) == Some(LazyKind::Case) && matches!(&call.args[..], [own, _] if own == guard)
}

impl Order {
    pub fn sort(&self) -> Sort {
        Sort::new(keys::sort_key(&self.value), !self.descending, self.nulls_first)
    }
}

fn windowed(
    fun: WindowFunctionDefinition,
    args: Vec<Expr>,
    over: &Over,
    filter: Option<Box<Expr>>,
    null_treatment: Option<NullTreatment>,
    distinct: bool,
) -> Expr {
    let ordered = (!over.order_by.is_empty()).then_some(false);
    let call = WindowFunction {
        fun,
        params: WindowFunctionParams {
            args,
            partition_by: over.partition_by.clone(),
            order_by: over.order_by.clone(),
            window_frame: over.frame.clone().unwrap_or_else(|| WindowFrame::new(ordered)),
            filter,
            null_treatment,
            distinct,
        },
    };
    Expr::WindowFunction(Box::new(match &over.zoned_bounds {
        Some(bounds) => zoned_frames::with_bounds(call, bounds),
        None => call,
    }))
}

type Build = fn(Aggregation<'_>) -> Built;

/// All aggregates by their names.
const TABLE: &[(&str, Build)] = &[
    ("count", basic::count),
    ("grouping", |a| basic::grouping(a, DataType::Byte)),
    ("grouping_id", |a| basic::grouping(a, DataType::Long)),
    ("count_if", basic::count_if),
    ("sum", |a| basic::sum(a, false)),
    ("try_sum", |a| basic::sum(a, true)),
    ("avg mean", |a| basic::avg(a, false)),
    ("try_avg", |a| basic::avg(a, true)),
    ("min", |a| basic::extreme(a, false)),
    ("max", |a| basic::extreme(a, true)),
    ("first first_value any_value", |a| basic::edge(a, true)),
    ("last last_value", |a| basic::edge(a, false)),
    ("stddev std stddev_samp", |a| moments::statistic(a, "stddev_samp")),
    ("stddev_pop", |a| moments::fold(a, "stddev_pop")),
    ("variance var_samp", |a| moments::statistic(a, "var_samp")),
    ("var_pop", |a| moments::fold(a, "var_pop")),
    ("skewness", |a| moments::statistic(a, "skewness")),
    ("kurtosis", |a| moments::statistic(a, "kurtosis")),
    ("product", |a| moments::fold(a, "product")),
    ("corr", |a| moments::statistic(a, "corr")),
    ("covar_samp", |a| moments::statistic(a, "covar_samp")),
    ("covar_pop", |a| moments::fold(a, "covar_pop")),
    ("regr_avgx", |a| moments::of_side(a, 1, |a| basic::avg(a, false))),
    ("regr_avgy", |a| moments::of_side(a, 0, |a| basic::avg(a, false))),
    ("regr_intercept", |a| moments::fold(a, "regr_intercept")),
    ("regr_r2", |a| moments::fold(a, "regr_r2")),
    ("regr_slope", |a| moments::fold(a, "regr_slope")),
    ("regr_sxx", |a| moments::of_side(a, 1, |a| moments::fold(a, "squared_deviations"))),
    ("regr_sxy", |a| moments::fold(a, "regr_sxy")),
    ("regr_syy", |a| moments::of_side(a, 0, |a| moments::fold(a, "squared_deviations"))),
    ("regr_count", basic::regr_count),
    ("bool_and every", |a| basic::truth(a, datafusion::functions_aggregate::bool_and_or::bool_and_udaf())),
    ("bool_or some any", |a| basic::truth(a, datafusion::functions_aggregate::bool_and_or::bool_or_udaf())),
    ("bit_and", |a| basic::same(a, datafusion::functions_aggregate::bit_and_or_xor::bit_and_udaf())),
    ("bit_or", |a| basic::same(a, datafusion::functions_aggregate::bit_and_or_xor::bit_or_udaf())),
    ("bit_xor", |a| basic::same(a, datafusion::functions_aggregate::bit_and_or_xor::bit_xor_udaf())),
    ("approx_count_distinct", cardinality::build),
    ("max_by", |a| basic::by(a, true)),
    ("min_by", |a| basic::by(a, false)),
    ("collect_list array_agg", gathered::list),
    ("collect_set", gathered::set),
    ("collect_union", gathered::union),
    ("schema_of_variant_agg", |a| gathered::of_all(a, "schema_of_variants")),
    ("vector_sum", |a| gathered::of_all(a, "sum_of_vectors")),
    ("vector_avg", |a| gathered::of_all(a, "mean_of_vectors")),
    ("histogram_numeric", gathered::histogram),
    ("median percentile percentile_cont percentile_disc", gathered::percentile),
    ("percentile_approx approx_percentile", gathered::quantile),
    ("mode", gathered::mode),
    ("pandas_var", |a| pandas::per_degree(a, "squared_deviations")),
    ("pandas_covar", |a| pandas::per_degree(a, "regr_sxy")),
    ("pandas_stddev", pandas::stddev),
    ("pandas_skew", |a| moments::fold(a, "pandas_skew")),
    ("pandas_kurt", |a| moments::fold(a, "pandas_kurt")),
    ("pandas_product", pandas::product),
    ("pandas_mode", pandas::mode),
    ("collect_top_k", pandas::top),
    ("null_index", pandas::null_index),
    ("ewm", pandas::ewm),
    ("listagg string_agg", gathered::listagg),
];

fn find(name: &str) -> Option<Build> {
    if sketched::names().any(|known| known == name) {
        return Some(sketched::build);
    }
    TABLE.iter().find(|(names, _)| names.split(' ').any(|known| known == name)).map(|(_, build)| *build)
}

pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    TABLE
        .iter()
        .flat_map(|(names, _)| names.split(' '))
        .chain(sketched::names())
        .chain(windows::NAMES.iter().copied())
}

/// Those that executors have to know by name.
pub(crate) fn functions() -> Vec<Arc<AggregateUDF>> {
    let own = sketched::FUNCTIONS.iter().chain(accumulators::FUNCTIONS.iter());
    own.chain([
        &*pandas::WHOLE_PRODUCT,
        &*cardinality::FUNCTION,
        &*quantiles::FUNCTION,
        &*sets::FUNCTION,
        &*frame_summary::FUNCTION,
    ])
    .cloned()
    .collect()
}

pub(crate) fn has(name: &str) -> bool {
    find(name).is_some()
}

pub(crate) fn has_window(name: &str) -> bool {
    windows::has(name)
}

/// An aggregate by the name that a user wrote, in lower case.
pub(crate) fn aggregate(mut call: Aggregation<'_>) -> Built {
    let build = find(call.name).ok_or_else(|| crate::unresolved(call.name))?;
    call.guard_arguments()?;
    if call.distinct {
        call.arguments = call.arguments.into_iter().map(keys::normalized).collect();
    }
    build(call)
}

fn typed(expr: Expr, data_type: DataType, nullable: bool) -> Typed {
    Typed { expr, data_type, nullable }
}
