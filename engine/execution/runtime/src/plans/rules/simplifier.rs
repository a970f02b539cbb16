//! Forms that DataFusion's simplifier rewrites to another value. While it runs, they are inside a function that it cannot see through.
//!
//! - It intersects and subtracts two `IN` lists of one value by how their items are written, and forgets NULL (apache/datafusion#24246).
//! - It takes `-a` for the bitwise `NOT a`, and `a ^ a` for 0 where `a` is NULL.
//! - It takes `a % 1` for 0 where `a` is a decimal.
//! - It takes `array_has` of a written array for `IN`, which is NULL where the array has a NULL.

use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::utils::take_function_args;
use datafusion::common::{Column, ScalarValue, internal_datafusion_err, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{
    BinaryExpr, ColumnarValue, Expr, LogicalPlan, Operator, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF,
    ScalarUDFImpl, Signature, Volatility,
};
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};
use std::collections::HashMap;
use std::sync::Arc;

/// The simplifier makes a list of two equalities, so it takes four to make two lists.
const EQUALITIES_OF_A_LIST: usize = 2;

pub fn simplify_with_masks(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    let names = NamePreserver::new(&plan);
    let masked = plan.map_expressions(|expr| {
        let columns = columns_with_two_lists(&expr)?;
        if columns.is_empty() && !expr.exists(|part| Ok(is_misread(part)))? {
            return Ok(Transformed::no(expr));
        }

        let name = names.save(&expr);
        let expr = mask_misread(mask_lists(expr, &columns)?.data)?;
        Ok(Transformed::yes(name.restore(expr)))
    })?;
    if !masked.transformed {
        return rule.rewrite(masked.data, config);
    }

    let was_aggregate = matches!(masked.data, LogicalPlan::Aggregate(_));
    rule.rewrite(masked.data, config)?.map_data(|plan| match unmask(plan)?.data {
        // The rule has put a projection above it.
        plan @ LogicalPlan::Projection(_) if was_aggregate => Ok(plan.map_children(unmask)?.data),
        plan => Ok(plan),
    })
}

/// How many equalities the simplifier may make of a condition, as far as that matters. `None` for other expressions.
fn equalities(expr: &Expr) -> Option<usize> {
    match expr {
        Expr::InList(_) => Some(EQUALITIES_OF_A_LIST),
        Expr::Between(_) | Expr::Like(_) => Some(1),
        Expr::Not(condition) => equalities(condition),
        Expr::BinaryExpr(BinaryExpr { op, .. }) => match op {
            Operator::Eq | Operator::NotEq => Some(1),
            Operator::RegexMatch | Operator::RegexNotMatch => Some(EQUALITIES_OF_A_LIST),
            // Masked as a whole, so that it still becomes one list.
            Operator::Or if is_list(expr) => Some(EQUALITIES_OF_A_LIST),
            _ => None,
        },
        _ => None,
    }
}

/// Whether it is `=`, `IN`, or an `OR` of these.
#[recursive::recursive]
fn is_list(expr: &Expr) -> bool {
    match expr {
        Expr::InList(list) => !list.negated,
        Expr::BinaryExpr(BinaryExpr { op: Operator::Eq, .. }) => true,
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Or, right }) => is_list(right) && is_list(left),
        _ => false,
    }
}

fn columns_with_two_lists(expr: &Expr) -> Result<Vec<Column>> {
    let mut counts: HashMap<&Column, usize> = HashMap::new();
    expr.apply(|part| {
        // The parts of an OR and of a NOT count by themselves.
        if !matches!(part, Expr::Not(_) | Expr::BinaryExpr(BinaryExpr { op: Operator::Or, .. }))
            && let Some(count) = equalities(part)
        {
            for column in part.column_refs() {
                *counts.entry(column).or_default() += count;
            }
        }
        Ok(TreeNodeRecursion::Continue)
    })?;

    counts.retain(|_, count| *count >= 2 * EQUALITIES_OF_A_LIST);
    Ok(counts.into_keys().cloned().collect())
}

#[recursive::recursive]
fn mask_lists(expr: Expr, columns: &[Column]) -> Result<Transformed<Expr>> {
    if equalities(&expr).is_none() || !expr.column_refs().into_iter().any(|column| columns.contains(column)) {
        return expr.map_children(|part| mask_lists(part, columns));
    }

    let expr = mask_lists_in_operands(expr, columns)?.data;
    Ok(Transformed::yes(Mask::of_condition().call(vec![expr])))
}

/// The values that a masked condition compares may hold conditions of their own.
#[recursive::recursive]
fn mask_lists_in_operands(condition: Expr, columns: &[Column]) -> Result<Transformed<Expr>> {
    match condition {
        Expr::Not(_) | Expr::BinaryExpr(BinaryExpr { op: Operator::Or, .. }) => {
            condition.map_children(|part| mask_lists_in_operands(part, columns))
        }
        _ => condition.map_children(|operand| mask_lists(operand, columns)),
    }
}

fn is_misread(expr: &Expr) -> bool {
    if let Expr::ScalarFunction(call) = expr {
        return call.name() == "array_has" && call.args.first().is_some_and(may_be_written_with_null);
    }

    let Expr::BinaryExpr(BinaryExpr { op, right, .. }) = expr else { return false };
    match op {
        Operator::BitwiseAnd | Operator::BitwiseOr | Operator::BitwiseXor => true,
        Operator::Modulo => {
            let is_integer = right.as_literal().is_some_and(|value| value.data_type().is_integer());
            !is_integer && !right.any_column_refs()
        }
        _ => false,
    }
}

fn may_be_written_with_null(array: &Expr) -> bool {
    match array {
        Expr::Column(_) => false,
        Expr::Cast(cast) => may_be_written_with_null(&cast.expr),
        Expr::Literal(ScalarValue::List(list), _) => list.values().logical_null_count() > 0,
        Expr::ScalarFunction(call) if call.name() == "make_array" => {
            call.args.iter().any(|item| item.as_literal().is_none_or(ScalarValue::is_null))
        }
        _ => true,
    }
}

/// Masks the left operand, so that it equals no other, and the result, so that a minus sign stays above it.
fn mask_misread(expr: Expr) -> Result<Expr> {
    let mut masks = 0;
    let mut mask = |value: Expr| {
        masks += 1;
        Mask::of_number(masks).call(vec![value])
    };

    let masked = expr.transform_up(|part| match (is_misread(&part), part) {
        (true, Expr::BinaryExpr(BinaryExpr { left, op, right })) => {
            let operation = BinaryExpr::new(Box::new(mask(*left)), op, right);
            Ok(Transformed::yes(mask(Expr::BinaryExpr(operation))))
        }
        (true, Expr::ScalarFunction(mut call)) => {
            call.args[0] = mask(std::mem::take(&mut call.args[0]));
            Ok(Transformed::yes(Expr::ScalarFunction(call)))
        }
        (_, part) => Ok(Transformed::no(part)),
    })?;
    Ok(masked.data)
}

fn unmask(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    plan.map_expressions(|expr| {
        expr.transform_up(|part| match part {
            Expr::ScalarFunction(call) if call.func.inner().is::<Mask>() => {
                let [value] = take_function_args(Mask::NAME, call.args)?;
                Ok(Transformed::yes(value))
            }
            part => Ok(Transformed::no(part)),
        })
    })
}

/// Gives its argument.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Mask {
    /// Masks of numbers differ from each other. Those of conditions do not, so that a common one still leaves an `OR`.
    number: Option<usize>,
    signature: Signature,
}

impl Mask {
    const NAME: &str = "mask";

    fn of_condition() -> ScalarUDF {
        Self { number: None, signature: Signature::any(1, Volatility::Immutable) }.into()
    }

    fn of_number(number: usize) -> ScalarUDF {
        Self { number: Some(number), signature: Signature::any(1, Volatility::Immutable) }.into()
    }
}

impl ScalarUDFImpl for Mask {
    fn name(&self) -> &str {
        Self::NAME
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        let [value] = take_function_args(Self::NAME, arguments)?;
        Ok(value.schema_name().to_string())
    }

    fn return_type(&self, _arguments: &[DataType]) -> Result<DataType> {
        Err(internal_datafusion_err!("a mask has the field of its argument"))
    }

    /// The simplifier leaves a remainder alone that may be NULL.
    fn return_field_from_args(&self, call: ReturnFieldArgs) -> Result<FieldRef> {
        let [field] = take_function_args(Self::NAME, call.arg_fields)?;
        let is_nullable = field.is_nullable() || self.number.is_some();
        Ok(Arc::new(field.as_ref().clone().with_nullable(is_nullable)))
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        // A constant would take its mask off.
        internal_err!("{} is evaluated for {} rows", Self::NAME, call.number_rows)
    }
}
