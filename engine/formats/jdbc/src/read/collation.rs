//! Filters that compare a string of a database with a scalar subquery.
//!
//! A constant goes to the server, whose collation finds `PAID` for `paid`. A subquery's value is known only
//! to the engine, which compares bytes. So such a comparison fails for a row on which the two disagree.

use super::JdbcTable;
use crate::error::{in_task, unsupported};
use arrow::array::{AsArray, Int8Array};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::utils::take_function_args;
use datafusion::common::{Column, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::{
    BinaryExpr, ColumnarValue, Expr, LogicalPlan, Operator, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl,
    Signature, Volatility, binary_expr, lit,
};
use datafusion::optimizer::AnalyzerRule;
use std::sync::Arc;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

#[derive(Debug)]
pub struct CollatedSubqueries;

impl AnalyzerRule for CollatedSubqueries {
    fn analyze(&self, plan: LogicalPlan, _: &ConfigOptions) -> Result<LogicalPlan> {
        let rewrite = |plan: LogicalPlan| {
            let LogicalPlan::Filter(filter) = &plan else { return Ok(Transformed::no(plan)) };
            if !has_value_subquery(&filter.predicate) {
                return Ok(Transformed::no(plan));
            }

            let input = Arc::clone(&filter.input);
            plan.map_expressions(|predicate| {
                predicate.transform_down(|part| match checked(&part, &input) {
                    Some(checked) => Ok(Transformed::yes(checked)),
                    None => Ok(Transformed::no(part)),
                })
            })
        };
        Ok(plan.transform_up_with_subqueries(rewrite)?.data)
    }

    fn name(&self) -> &str {
        "collated_subqueries"
    }
}

fn has_value_subquery(expr: &Expr) -> bool {
    let is_one =
        |part: &Expr| matches!(part, Expr::ScalarSubquery(query) if query.outer_ref_columns.is_empty());
    expr.exists(|part| Ok(is_one(part))).unwrap_or(false)
}

/// The same comparison through [`ByteOrder`], if it is one of such a column with such a value.
fn checked(comparison: &Expr, input: &LogicalPlan) -> Option<Expr> {
    let Expr::BinaryExpr(BinaryExpr { left, op, right }) = comparison else { return None };
    let needs_order = match op {
        Operator::Eq | Operator::NotEq => false,
        Operator::Lt | Operator::LtEq | Operator::Gt | Operator::GtEq => true,
        _ => return None,
    };

    let name = [(left, right), (right, left)].into_iter().find_map(|(column, value)| {
        let column = text_column(column)?;
        (!value.any_column_refs() && has_value_subquery(value)).then(|| loose_origin(input, column))?
    })?;
    let arguments = vec![Expr::clone(left), Expr::clone(right), lit(needs_order), lit(name)];
    Some(binary_expr(byte_order().call(arguments), *op, lit(0_i8)))
}

fn text_column(expr: &Expr) -> Option<&Column> {
    match expr {
        Expr::Alias(alias) => text_column(&alias.expr),
        Expr::Cast(cast) if cast.field.data_type().is_string() => text_column(&cast.expr),
        _ => expr.try_as_col(),
    }
}

/// The name that this column of a plan has in its database, if that ignores case in it.
fn loose_origin(mut plan: &LogicalPlan, column: &Column) -> Option<String> {
    let mut column = column.clone();
    loop {
        let index = plan.schema().maybe_index_of_column(&column)?;
        let same_place = |input: &LogicalPlan| Column::from(input.schema().qualified_field(index));
        (plan, column) = match plan {
            LogicalPlan::TableScan(scan) => {
                return JdbcTable::of(scan)?.ignores_case_in(&column.name).then_some(column.name);
            }
            LogicalPlan::Projection(step) => (&*step.input, text_column(&step.expr[index])?.clone()),
            LogicalPlan::SubqueryAlias(step) => (&*step.input, same_place(&step.input)),
            LogicalPlan::Union(union) => {
                return union.inputs.iter().find_map(|input| loose_origin(input, &same_place(input)));
            }
            _ => (plan.inputs().into_iter().find(|input| input.schema().has_column(&column))?, column),
        };
    }
}

/// The function that [`CollatedSubqueries`] puts into plans, for executors.
pub fn byte_order() -> Arc<ScalarUDF> {
    Arc::new(ScalarUDF::from(ByteOrder(Signature::any(4, Volatility::Immutable))))
}

/// -1, 0 or 1 for two strings. Further arguments say whether the sign counts, and name the column.
#[derive(Debug, PartialEq, Eq, Hash)]
struct ByteOrder(Signature);

impl ScalarUDFImpl for ByteOrder {
    fn name(&self) -> &str {
        "byte order"
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Int8)
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [left, right, needs_order, column] = take_function_args(self.name(), &args.args)?;
        let needs_order = matches!(needs_order, ColumnarValue::Scalar(ScalarValue::Boolean(Some(true))));
        let left = cast(&left.to_array(args.number_rows)?, &DataType::Utf8View)?;
        let right = cast(&right.to_array(args.number_rows)?, &DataType::Utf8View)?;

        let order = |(left, right): (Option<&str>, Option<&str>)| {
            let Some((left, right)) = left.zip(right) else { return Ok(None) };
            let by_bytes = left.cmp(right);
            let by_letters = if by_bytes.is_eq() { by_bytes } else { letters(left).cmp(letters(right)) };
            match by_bytes == by_letters || !needs_order && by_letters.is_ne() {
                true => Ok(Some(by_bytes as i8)),
                false => Err(disagreement(column)),
            }
        };
        let orders = left.as_string_view().iter().zip(right.as_string_view()).map(order);
        Ok(ColumnarValue::Array(Arc::new(orders.collect::<Result<Int8Array>>()?)))
    }
}

/// What MySQL's usual collations compare: no case, no accents, and no spaces at the end.
fn letters(text: &str) -> impl Iterator<Item = char> {
    text.trim_end_matches(' ').nfd().filter(|letter| !is_combining_mark(*letter)).flat_map(char::to_lowercase)
}

fn disagreement(column: &ColumnarValue) -> datafusion::error::DataFusionError {
    let name = match column {
        ColumnarValue::Scalar(name) => name.to_string(),
        ColumnarValue::Array(_) => "a column".to_owned(),
    };
    in_task(unsupported(
        format!("comparing {name} with a subquery where its collation and its bytes give different rows"),
        &format!("compare lower({name}), or CAST({name} AS BINARY), or pass the value as a constant"),
    ))
}
