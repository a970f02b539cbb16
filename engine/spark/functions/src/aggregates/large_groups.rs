//! Percentiles and `mode` without all values of a group in one state. Small inputs keep the [plain form](super::gathered), which is
//! exact and needs no sort. So do streams, whose checkpoints have it.

use super::{Built, quantiles, typed};
use crate::{Session, Typed, table};
use arrow::datatypes::DataType as Arrow;
use datafusion::common::DFSchema;
use datafusion::functions_aggregate::array_agg::array_agg_udaf;
use datafusion::logical_expr::expr::AggregateFunction;
use datafusion::logical_expr::{Expr, ExprSchemable, lit};
use firesteel_spark_tree::{Condition, DataType};
use std::sync::Arc;

/// In a call of a kernel, the first argument behind the result's type and the settings.
const FIRST: usize = crate::udf::HEADER_ARGUMENTS;

/// Adds columns to the input of an aggregate. Windows are partitioned by its keys.
pub trait GroupWindows {
    fn column(&mut self, value: Expr) -> Result<Typed, Condition>;

    /// The row's index from 0 in the column's order with NULLs last, and the number of values.
    fn index_and_count(&mut self, column: &Expr) -> Result<[Expr; 2], Condition>;

    /// How many rows have this row's value.
    fn frequency(&mut self, column: &Expr) -> Result<Expr, Condition>;

    /// The filter of an aggregate that reads these rows of the last column.
    fn only_rows(&mut self, is_needed: Expr) -> Expr {
        is_needed
    }
}

/// For `kernel(list_or_empty(array_agg(…)), …)`: the aggregate, and the kernel's other arguments.
fn gathering<'a>(call: &'a mut Expr, kernel: &str) -> Option<(&'a mut AggregateFunction, &'a [Expr])> {
    let Expr::ScalarFunction(call) = call else { return None };
    if call.name().strip_prefix("spark_") != Some(kernel) {
        return None;
    }
    let [Expr::ScalarFunction(list), others @ ..] = call.args.get_mut(FIRST..)? else { return None };
    let Expr::AggregateFunction(gather) = list.args.get_mut(FIRST)? else { return None };

    let is_plain =
        gather.func.name() == "array_agg" && !gather.params.distinct && gather.params.order_by.is_empty();
    is_plain.then_some((gather, others))
}

/// Lets a call of `percentile_approx` gather a sketch's evenly spaced values. Anything else stays.
pub fn with_sketches(mut call: Expr, input: &DFSchema) -> Expr {
    if let Some((gather, [_, accuracy])) = gathering(&mut call, "quantile_of")
        && gather.params.args[0].get_type(input).is_ok_and(|own| quantiles::has_sketch(&own))
    {
        gather.func = Arc::clone(&quantiles::FUNCTION);
        gather.params.args.push(accuracy.clone());
    }
    call
}

/// Lets windows, which spill, do the work of an exact percentile or of `mode`. Anything else stays.
pub fn with_ranked_values(
    mut call: Expr,
    input: &DFSchema,
    windows: &mut dyn GroupWindows,
    session: &Session,
) -> Result<Expr, Condition> {
    let type_of = |gather: &AggregateFunction| gather.params.args[0].get_type(input).unwrap_or(Arrow::Null);

    if let Some((gather, [descending])) = gathering(&mut call, "mode_of")
        && !type_of(gather).is_nested()
        && !type_of(gather).is_null()
    {
        let value = windows.column(counted_value(gather))?;
        let frequency = windows.frequency(&value.expr)?;
        let (function, frequency) =
            if *descending == lit(true) { ("max_by", frequency) } else { ("min_by", -frequency) };

        let key =
            table::scalar("struct", vec![typed(frequency, DataType::Long, false), value.clone()], session)?;
        let has_value = table::scalar("isnotnull", vec![value.clone()], session)?;
        return Ok(crate::aggregate(
            function,
            vec![value, key],
            false,
            Some(has_value),
            Vec::new(),
            None,
            session,
        )?
        .expr);
    }

    let Some((gather, [shares, ..])) = gathering(&mut call, "percentile_of") else { return Ok(call) };
    if type_of(gather) != Arrow::Float64 || shares.any_column_refs() {
        return Ok(call);
    }
    let value = windows.column(counted_value(gather))?;
    let [index, count] =
        windows.index_and_count(&value.expr)?.map(|column| typed(column, DataType::Long, false));
    let shares = typed(shares.clone(), DataType::Double, false);
    let frequency =
        table::call("percentile_frequency", vec![index, shares, count], (DataType::Long, true), session)?;

    let is_needed = windows.only_rows(frequency.expr.clone().is_not_null());
    let needed = list_of(table::scalar("struct", vec![value, frequency], session)?, Some(is_needed));
    if let Expr::ScalarFunction(kernel) = &mut call {
        kernel.args[FIRST] = needed.expr;
    }
    Ok(call)
}

/// NULL in the rows that the aggregate leaves out.
fn counted_value(gather: &AggregateFunction) -> Expr {
    let value = gather.params.args[0].clone();
    match &gather.params.filter {
        Some(filter) => firesteel_expressions::only_where(Expr::clone(filter), value),
        None => value,
    }
}

/// In any order. NULL for a group without rows.
fn list_of(value: Typed, filter: Option<Expr>) -> Typed {
    let call = AggregateFunction::new_udf(
        array_agg_udaf(),
        vec![value.expr],
        false,
        filter.map(Box::new),
        Vec::new(),
        None,
    );
    typed(
        Expr::AggregateFunction(call),
        DataType::Array { element: Box::new(value.data_type), contains_null: true },
        true,
    )
}

/// Spark's `PivotFirst`: an aggregate that gives an array with the `cell` of the row whose `key` is each of the constant `keys`.
pub fn pivot_cells(key: Typed, cell: Typed, keys: Typed, session: &Session) -> Built {
    let like = (DataType::Array { element: Box::new(cell.data_type.clone()), contains_null: true }, false);
    let entries = list_of(table::scalar("struct", vec![key, cell], session)?, None);
    table::call("pivot_cells", vec![entries, keys], like, session)
}
