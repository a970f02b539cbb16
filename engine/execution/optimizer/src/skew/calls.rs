//! A window function over a whole partition, from its value within a piece and the [totals](super::totals) of the other rows.

use super::keys::is_flat;
use super::pieces::Reach;
use super::totals::{Merge, Scope, Total, Totals, Value};
use datafusion::arrow::datatypes::DataType;
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::functions_aggregate::count::count;
use datafusion::functions_aggregate::first_last::{first_value_udaf, last_value_udaf};
use datafusion::functions_window::row_number::row_number_udwf;
use datafusion::logical_expr::expr::{AggregateFunction, NullTreatment, WindowFunction};
use datafusion::logical_expr::{
    AggregateUDF, Expr, ExprSchemable, SortExpr, WindowFrameBound, WindowFrameUnits,
    WindowFunctionDefinition, cast, lit, when,
};
use firesteel_operators::UNSPLIT;
use std::sync::Arc;

/// Their value depends on the order of their rows.
const ORDERED_AGGREGATES: [&str; 6] =
    ["first_value", "last_value", "nth_value", "string_agg", "spark_last_run", "spark_decaying_mean"];

/// Gives the column with a function's value within the piece.
pub type Local<'a> = dyn FnMut(&WindowFunction) -> Expr + 'a;

pub struct Call {
    pub function: WindowFunction,
    data_type: DataType,
    kind: Kind,
}

enum Kind {
    /// The copies around the piece are all that it reads.
    Local,
    /// One value for the partition.
    Whole(Total),
    /// Its frame reaches to an end of the partition. Unless `check` is equal to `total`, the order of peers decides.
    Running {
        total: Total,
        merge: Merge,
        check: Option<Box<Total>>,
    },

    /// Counts rows, or groups of peers.
    Rank(Scope),
    PercentRank,
    CumeDist,
    Ntile(i64),
}

fn row_count(scope: Scope) -> Total {
    Total { aggregate: count(lit(1i64)), scope }
}

fn integer(argument: Option<&Expr>) -> Option<i64> {
    argument?.as_literal()?.cast_to(&DataType::Int64).ok()?.try_into().ok()
}

fn aggregate_of(
    window: &WindowFunction,
    function: &Arc<AggregateUDF>,
    order: Vec<SortExpr>,
    scope: Scope,
) -> Total {
    let params = &window.params;
    let call = AggregateFunction::new_udf(
        Arc::clone(function),
        params.args.clone(),
        false,
        None,
        order,
        params.null_treatment,
    );
    Total { aggregate: Expr::AggregateFunction(call), scope }
}

fn add_frame(function: &WindowFunction, [behind, ahead]: &mut [Reach; 2]) -> Option<()> {
    let frame = &function.params.window_frame;
    for bound in [&frame.start_bound, &frame.end_bound].into_iter().filter(|bound| !bound.is_unbounded()) {
        let (reach, offset) = match bound {
            WindowFrameBound::Preceding(offset) => (&mut *behind, offset),
            WindowFrameBound::Following(offset) => (&mut *ahead, offset),
            WindowFrameBound::CurrentRow => continue,
        };
        match (frame.units, offset) {
            (WindowFrameUnits::Rows, ScalarValue::UInt64(Some(rows))) => {
                reach.rows = reach.rows.max(*rows as usize)
            }
            // A month before a later time may be an earlier one.
            (_, ScalarValue::IntervalMonthDayNano(Some(interval))) if interval.months != 0 => return None,
            (WindowFrameUnits::Range, _) => reach.distances.push(offset.clone()),
            _ => return None,
        }
    }
    Some(())
}

impl Call {
    /// `None` for a function that has to see its whole partition. Widens `reach` by the rows around a piece that it reads.
    pub fn of(function: WindowFunction, input: &DFSchema, reach: &mut [Reach; 2]) -> Option<Self> {
        let params = &function.params;
        let data_type = Expr::from(function.clone()).get_type(input).ok()?;
        let is_open = [&params.window_frame.start_bound, &params.window_frame.end_bound]
            .map(WindowFrameBound::is_unbounded);
        let ignores_nulls = params.null_treatment == Some(NullTreatment::IgnoreNulls);
        let by_rows = params.window_frame.units == WindowFrameUnits::Rows;
        if params.distinct || params.filter.is_some() {
            return None;
        }
        add_frame(&function, reach)?;

        let kind = match (&function.fun, function.fun.name()) {
            (_, "row_number" | "rank") => Kind::Rank(Scope::Segment),
            (_, "dense_rank") => Kind::Rank(Scope::PeersOfSegment),
            (_, "percent_rank") => Kind::PercentRank,
            (_, "cume_dist") => Kind::CumeDist,
            (_, "ntile") => Kind::Ntile(integer(params.args.first()).filter(|tiles| *tiles > 0)?),
            (_, name @ ("lag" | "lead")) => {
                let offset = integer(params.args.get(1)).filter(|_| !ignores_nulls)?;
                let reach = &mut reach[usize::from((name == "lead") == (offset > 0))];
                reach.rows = reach.rows.max(offset.unsigned_abs() as usize);
                Kind::Local
            }
            _ if is_open == [false; 2] && by_rows => Kind::Local,
            _ if !is_flat(&data_type) => return None,
            (_, "first_value") => Self::edge(&function, &first_value_udaf(), Merge::First { ignores_nulls })?,
            (_, "last_value") => Self::edge(&function, &last_value_udaf(), Merge::Last { ignores_nulls })?,
            (WindowFunctionDefinition::WindowUDF(_), _) => return None,
            (_, name) if ORDERED_AGGREGATES.contains(&name) => return None,
            _ if is_open == [false; 2] => Kind::Local,
            // Added in another order, a running sum would not end at its total.
            _ if data_type.is_floating() && !params.order_by.is_empty() => return None,
            (WindowFunctionDefinition::AggregateUDF(of), _) if is_open == [true; 2] => {
                Kind::Whole(aggregate_of(&function, of, Vec::new(), Scope::Partition))
            }

            (WindowFunctionDefinition::AggregateUDF(of), name) => {
                let merge = match name {
                    "count" | "sum" => Merge::Add,
                    "min" | "bool_and" => Merge::Least,
                    "max" | "bool_or" => Merge::Greatest,
                    _ => return None,
                };
                Kind::Running {
                    total: aggregate_of(&function, of, Vec::new(), Scope::Segment),
                    merge,
                    check: None,
                }
            }
        };
        Some(Self { function, data_type, kind })
    }

    fn edge(function: &WindowFunction, aggregate: &Arc<AggregateUDF>, merge: Merge) -> Option<Kind> {
        let params = &function.params;
        let frame = &params.window_frame;
        let value = params.args.first()?;
        let total = |tie: Option<SortExpr>| {
            aggregate_of(
                function,
                aggregate,
                params.order_by.iter().cloned().chain(tie).collect(),
                Scope::Segment,
            )
        };
        if frame.units == WindowFrameUnits::Rows {
            return Some(Kind::Running { total: total(None), merge, check: None });
        }

        let has_offset =
            |bound: &WindowFrameBound| !bound.is_unbounded() && *bound != WindowFrameBound::CurrentRow;
        let [total, check] = [true, false].map(|ascends| total(Some(value.clone().sort(ascends, ascends))));
        (!has_offset(&frame.start_bound) && !has_offset(&frame.end_bound)).then(|| Kind::Running {
            total,
            merge,
            check: Some(Box::new(check)),
        })
    }

    pub fn needs_order(&self) -> bool {
        !matches!(self.kind, Kind::Whole(_))
    }

    pub fn totals(&self) -> Vec<Total> {
        match &self.kind {
            Kind::Local => Vec::new(),
            Kind::Whole(total) => vec![total.clone()],
            Kind::Running { total, check, .. } => {
                [total].into_iter().chain(check.as_deref()).cloned().collect()
            }

            Kind::Rank(scope) => vec![row_count(*scope)],
            Kind::PercentRank | Kind::CumeDist | Kind::Ntile(_) => vec![row_count(Scope::Segment)],
        }
    }

    /// Whether two pieces might take different peers for the first or the last.
    pub fn is_ambiguous(&self, totals: &Totals<'_>) -> bool {
        matches!(&self.kind, Kind::Running { total, check: Some(check), .. } if totals.values[total] != totals.values[check])
    }

    /// No analyzer will see the expression, so the types of all operands agree.
    pub fn value(&self, totals: &Totals<'_>, local: &mut Local<'_>) -> Result<Expr> {
        let counted = |scope| {
            let rows = totals.folded(&row_count(scope), Merge::Add)?;
            let lookup = |values| totals.lookup(values, 0i64.into());
            Result::<_>::Ok([lookup(&rows.before)?, lookup(&rows.through)?, lookup(&rows.all)?])
        };
        let whole = |value| cast(value, DataType::Int64);
        let double = |value| cast(value, DataType::Float64);

        let of_hot = match &self.kind {
            Kind::Local => return Ok(local(&self.function)),
            Kind::Running { total, merge, .. } => {
                return self.running(total, *merge, totals, local(&self.function));
            }
            Kind::Rank(scope) => {
                let [before, ..] = counted(*scope)?;
                return Ok(cast(whole(local(&self.function)) + before, self.data_type.clone()));
            }
            Kind::Whole(total) => totals.lookup(&totals.of_partitions(total), self.null()?)?,
            // The piece's share gives the count of rows back that it was made of.
            Kind::PercentRank | Kind::CumeDist => {
                let [before, through, all] = counted(Scope::Segment)?;
                let less = lit(i64::from(matches!(self.kind, Kind::PercentRank)));
                let within =
                    whole(local(&self.function) * double(through - before.clone() - less.clone()) + lit(0.5));
                double(before + within) / double(all - less)
            }
            Kind::Ntile(tiles) => {
                let [before, _, all] = counted(Scope::Segment)?;
                let mut number = WindowFunction { fun: row_number_udwf().into(), ..self.function.clone() };
                number.params.args.clear();
                cast(tile(before + whole(local(&number)) - lit(1i64), all, *tiles)?, self.data_type.clone())
            }
        };

        if self.function.params.partition_by.is_empty() {
            return Ok(of_hot);
        }
        when(totals.piece.clone().eq(lit(UNSPLIT)), local(&self.function)).otherwise(of_hot)
    }

    fn null(&self) -> Result<ScalarValue> {
        ScalarValue::try_from(&self.data_type)
    }

    fn running(&self, total: &Total, merge: Merge, totals: &Totals<'_>, mut value: Expr) -> Result<Expr> {
        let frame = &self.function.params.window_frame;
        let folded = totals.folded(total, merge)?;

        for (bound, carried, is_earlier) in
            [(&frame.start_bound, folded.before, true), (&frame.end_bound, folded.after, false)]
        {
            if !bound.is_unbounded() {
                continue;
            }
            let has_rows: Vec<Value> = carried.iter().map(|value| Some(value.is_some().into())).collect();
            let has_rows = totals.lookup(&has_rows, false.into())?;
            let carried = totals.lookup(&carried, self.null()?)?;

            let is_null = value.clone().is_null();
            let merged = match merge {
                Merge::Add => when(is_null, carried.clone())
                    .otherwise(cast(carried + value.clone(), self.data_type.clone()))?,
                Merge::Least => when(value.clone().lt(carried.clone()), value.clone()).otherwise(carried)?,
                Merge::Greatest => {
                    when(value.clone().gt(carried.clone()), value.clone()).otherwise(carried)?
                }
                _ if matches!(merge, Merge::First { .. }) == is_earlier => carried,
                _ if merge.ignores_nulls() => when(is_null, carried).otherwise(value.clone())?,
                // The piece sees the frame's other end.
                _ => continue,
            };
            value = when(has_rows, merged).otherwise(value)?;
        }
        Ok(value)
    }
}

/// Of the row with this index from 0. The first tiles have one row more.
fn tile(index: Expr, rows: Expr, tiles: i64) -> Result<Expr> {
    let size = rows.clone() / lit(tiles);
    let larger = rows % lit(tiles);
    let among_larger = index.clone() / (size.clone() + lit(1i64));

    Ok(when(among_larger.clone().lt(larger.clone()), among_larger).otherwise((index - larger) / size)?
        + lit(1i64))
}
