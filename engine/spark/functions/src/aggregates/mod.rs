//! Aggregates, of groups and of windows.
//!
//! Most are DataFusion's, with functions of ours over them where Spark gives something else.
//! What needs all values of a group gathers them first (`array_agg`).

mod basic;
mod gathered;
pub(crate) mod moments;
pub(crate) mod sketched;
mod windows;

pub(crate) use windows::window;

use crate::operators::logic;
use crate::{Order, Over, Session, Typed};
use datafusion::logical_expr::expr::{
    AggregateFunction, NullTreatment, Sort, WindowFunction, WindowFunctionParams,
};
use datafusion::logical_expr::{AggregateUDF, Expr, Operator, WindowFrame, WindowFunctionDefinition};
use firesteel_spark_tree::{Condition, DataType};
use std::sync::Arc;

type Built = Result<Typed, Condition>;

/// One call, and where it stands.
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
    fn call(&self, function: Arc<AggregateUDF>, args: Vec<Expr>) -> Expr {
        let filter = self.filter.as_ref().map(|filter| Box::new(filter.expr.clone()));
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

    /// The same call of fewer rows.
    fn only_where(&mut self, condition: Typed) -> Result<(), Condition> {
        let filter = match self.filter.take() {
            Some(filter) => logic::connect(Operator::And, vec![filter, condition], self.session)?,
            None => condition,
        };
        self.filter = Some(filter);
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

impl Order {
    pub fn sort(&self) -> Sort {
        Sort::new(self.value.expr.clone(), !self.descending, self.nulls_first)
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
    Expr::WindowFunction(Box::new(WindowFunction {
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
    ("stddev std stddev_samp", |a| basic::doubles(a, datafusion::functions_aggregate::stddev::stddev_udaf())),
    ("stddev_pop", |a| basic::doubles(a, datafusion::functions_aggregate::stddev::stddev_pop_udaf())),
    ("variance var_samp", |a| basic::doubles(a, datafusion::functions_aggregate::variance::var_samp_udaf())),
    ("var_pop", |a| basic::doubles(a, datafusion::functions_aggregate::variance::var_pop_udaf())),
    ("corr", |a| basic::pairs(a, datafusion::functions_aggregate::correlation::corr_udaf())),
    ("covar_samp", |a| basic::pairs(a, datafusion::functions_aggregate::covariance::covar_samp_udaf())),
    ("covar_pop", |a| basic::pairs(a, datafusion::functions_aggregate::covariance::covar_pop_udaf())),
    ("regr_avgx", |a| basic::pairs(a, datafusion::functions_aggregate::regr::regr_avgx_udaf())),
    ("regr_avgy", |a| basic::pairs(a, datafusion::functions_aggregate::regr::regr_avgy_udaf())),
    ("regr_intercept", |a| basic::pairs(a, datafusion::functions_aggregate::regr::regr_intercept_udaf())),
    ("regr_r2", |a| basic::pairs(a, datafusion::functions_aggregate::regr::regr_r2_udaf())),
    ("regr_slope", |a| basic::pairs(a, datafusion::functions_aggregate::regr::regr_slope_udaf())),
    ("regr_sxx", |a| basic::pairs(a, datafusion::functions_aggregate::regr::regr_sxx_udaf())),
    ("regr_sxy", |a| basic::pairs(a, datafusion::functions_aggregate::regr::regr_sxy_udaf())),
    ("regr_syy", |a| basic::pairs(a, datafusion::functions_aggregate::regr::regr_syy_udaf())),
    ("regr_count", basic::regr_count),
    ("bool_and every", |a| basic::truth(a, datafusion::functions_aggregate::bool_and_or::bool_and_udaf())),
    ("bool_or some any", |a| basic::truth(a, datafusion::functions_aggregate::bool_and_or::bool_or_udaf())),
    ("bit_and", |a| basic::same(a, datafusion::functions_aggregate::bit_and_or_xor::bit_and_udaf())),
    ("bit_or", |a| basic::same(a, datafusion::functions_aggregate::bit_and_or_xor::bit_or_udaf())),
    ("bit_xor", |a| basic::same(a, datafusion::functions_aggregate::bit_and_or_xor::bit_xor_udaf())),
    ("approx_count_distinct", basic::approx_count_distinct),
    ("max_by", |a| basic::by(a, true)),
    ("min_by", |a| basic::by(a, false)),
    ("collect_list array_agg", gathered::list),
    ("collect_set", gathered::set),
    ("collect_union", gathered::union),
    ("schema_of_variant_agg", |a| gathered::of_all(a, "schema_of_variants")),
    ("vector_sum", |a| gathered::of_all(a, "sum_of_vectors")),
    ("vector_avg", |a| gathered::of_all(a, "mean_of_vectors")),
    ("histogram_numeric", gathered::histogram),
    ("median", |a| gathered::percentile(a, true)),
    ("percentile percentile_cont", |a| gathered::percentile(a, false)),
    ("percentile_approx approx_percentile percentile_disc", gathered::quantile),
    ("mode", |a| gathered::one_of_all(a, "mode_of")),
    ("skewness", |a| gathered::number(a, "skewness_of")),
    ("kurtosis", |a| gathered::number(a, "kurtosis_of")),
    ("product", |a| gathered::number(a, "product_of")),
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

pub(crate) fn has(name: &str) -> bool {
    find(name).is_some()
}

pub(crate) fn has_window(name: &str) -> bool {
    windows::has(name)
}

/// An aggregate by the name that a user wrote, in lower case.
pub(crate) fn aggregate(call: Aggregation<'_>) -> Built {
    let build = find(call.name).ok_or_else(|| crate::unresolved(call.name))?;
    moments::build(&call).unwrap_or_else(|| build(call))
}

fn typed(expr: Expr, data_type: DataType, nullable: bool) -> Typed {
    Typed { expr, data_type, nullable }
}
