//! Forms that DataFusion's simplifier rewrites to another value. While it runs, they are inside a function that it cannot see through.
//!
//! - It intersects and subtracts two `IN` lists of one value by how their items are written, and forgets NULL (apache/datafusion#24246).
//! - It takes `-a` for the bitwise `NOT a`, and `a ^ a` for 0 where `a` is NULL.
//! - It takes `a % 1` for 0 where `a` is a decimal.
//! - It takes `s ~ '.*'` for `s IS NOT NULL`, and cancels `power` against `log` whatever the base.
//! - It fails for a cast of a constant that another constant keeps from being evaluated.
//! - It compares the argument of `floor` or of a year with two bounds: also a random one, and also with bounds that no timestamp has.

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
use firesteel_expressions::LazyKind;
use std::collections::HashMap;
use std::ops::RangeInclusive;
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
        let lists = Lists::of(&expr)?;
        if !lists.may_meet() && !expr.exists(|part| Ok(is_misread(part)))? {
            return Ok(Transformed::no(expr));
        }

        let name = names.save(&expr);
        let expr = mask_misread(mask_lists(expr, &lists)?.data)?;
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

/// The lists that the simplifier may find in an expression.
struct Lists {
    /// Whatever they test may turn out to be one value: a constant, a lambda's variable, a subquery.
    written: usize,
    /// These have two lists once their equalities count, too.
    columns: Vec<Column>,
}

impl Lists {
    fn of(expr: &Expr) -> Result<Self> {
        let mut written = 0;
        let mut counts: HashMap<&Column, usize> = HashMap::new();
        expr.apply(|part| {
            written += usize::from(matches!(part, Expr::InList(_)));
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
        Ok(Self { written, columns: counts.into_keys().cloned().collect() })
    }

    fn may_meet(&self) -> bool {
        self.written > 1 || !self.columns.is_empty()
    }

    fn needs_a_mask(&self, expr: &Expr) -> bool {
        let has_list = || expr.exists(|part| Ok(matches!(part, Expr::InList(_)))).unwrap_or(true);
        let has_column = || expr.column_refs().into_iter().any(|column| self.columns.contains(column));
        equalities(expr).is_some() && (self.written > 1 && has_list() || has_column())
    }
}

#[recursive::recursive]
fn mask_lists(expr: Expr, lists: &Lists) -> Result<Transformed<Expr>> {
    if !lists.needs_a_mask(&expr) {
        return expr.map_children(|part| mask_lists(part, lists));
    }

    let expr = mask_lists_in_operands(expr, lists)?.data;
    Ok(Transformed::yes(Mask::of_condition().call(vec![expr])))
}

/// The values that a masked condition compares may hold conditions of their own.
#[recursive::recursive]
fn mask_lists_in_operands(condition: Expr, lists: &Lists) -> Result<Transformed<Expr>> {
    match condition {
        Expr::Not(_) | Expr::BinaryExpr(BinaryExpr { op: Operator::Or, .. }) => {
            condition.map_children(|part| mask_lists_in_operands(part, lists))
        }
        _ => condition.map_children(|operand| mask_lists(operand, lists)),
    }
}

/// Those in which every timestamp of nanoseconds fits.
const NEAR_YEARS: RangeInclusive<i64> = 1678..=2261;

fn without_casts(mut expr: &Expr) -> &Expr {
    while let Expr::Cast(cast) = expr {
        expr = &cast.expr;
    }
    expr
}

fn name_of_call(expr: &Expr) -> &str {
    if let Expr::ScalarFunction(call) = without_casts(expr) { call.name() } else { "" }
}

fn text_of(expr: &Expr) -> Option<&str> {
    without_casts(expr).as_literal()?.try_as_str()?
}

fn is_year(expr: &Expr) -> bool {
    matches!(without_casts(expr), Expr::ScalarFunction(call)
        if call.name() == "date_part" && call.args.first().and_then(text_of).is_none_or(|part| part.starts_with(['y', 'Y'])))
}

fn is_far_year(expr: &Expr) -> bool {
    let year = without_casts(expr).as_literal().and_then(|year| year.cast_to(&DataType::Int64).ok());
    !expr.any_column_refs()
        && !matches!(year, Some(ScalarValue::Int64(Some(year))) if NEAR_YEARS.contains(&year))
}

/// Whether the simplifier would draw a wrong conclusion from this operand of `expr`.
fn misleads(operand: &Expr, expr: &Expr) -> bool {
    let has_far_year = || {
        let found = expr.apply_children(|other| {
            Ok(if is_far_year(other) { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
        });
        found.is_ok_and(|end| end == TreeNodeRecursion::Stop)
    };
    let is_bounded = || {
        matches!(name_of_call(operand), "floor" | "ceil" | "date_part") && operand.is_volatile()
            || is_year(operand) && has_far_year()
    };

    match expr {
        Expr::ScalarFunction(call) => match call.name() {
            "regexp_like" => text_of(operand) == Some(".*"),
            "power" | "log" => matches!(name_of_call(operand), "power" | "log"),
            _ => false,
        },
        Expr::BinaryExpr(BinaryExpr { op: Operator::RegexMatch | Operator::RegexIMatch, .. }) => {
            text_of(operand) == Some(".*")
        }
        Expr::BinaryExpr(BinaryExpr { op, .. }) => op.negate().is_some() && is_bounded(),
        Expr::Between(_) | Expr::InList(_) => is_bounded(),
        _ => false,
    }
}

/// For each operand, whether it misleads.
fn misleading_operands(expr: &Expr) -> Vec<bool> {
    let mut operands = Vec::new();
    let _never_fails = expr.apply_children(|operand| {
        operands.push(misleads(operand, expr));
        Ok(TreeNodeRecursion::Continue)
    });
    operands
}

/// `'' <> '' AND id = CAST('' AS INT)`, as a template leaves it.
fn guards_a_failing_constant(expr: &Expr) -> bool {
    if LazyKind::of(expr).is_none() {
        return false;
    }

    let mut has_constant_guard = false;
    let _never_fails = expr.apply_children(|first| {
        has_constant_guard = has_constant_condition(first);
        Ok(TreeNodeRecursion::Stop)
    });
    has_constant_guard && expr.exists(|part| Ok(is_failing_cast(part))).unwrap_or(false)
}

/// One constant may decide a whole chain of `AND` or `OR`, wherever it stands in it.
#[recursive::recursive]
fn has_constant_condition(guard: &Expr) -> bool {
    match guard {
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::And | Operator::Or, right }) => {
            has_constant_condition(right) || has_constant_condition(left)
        }
        Expr::Not(condition) => has_constant_condition(condition),
        _ => !guard.exists(|part| Ok(part.try_as_col().is_some() || is_failing_cast(part))).unwrap_or(true),
    }
}

fn is_failing_cast(expr: &Expr) -> bool {
    matches!(expr, Expr::Cast(cast) if cast.expr.as_literal().is_some_and(|value| value.cast_to(cast.field.data_type()).is_err()))
}

fn is_misread(expr: &Expr) -> bool {
    is_misread_operator(expr) || guards_a_failing_constant(expr) || misleading_operands(expr).contains(&true)
}

fn is_misread_operator(expr: &Expr) -> bool {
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

/// Of an operator it masks the left operand, so that it equals no other, and the result, so that a minus sign stays above it.
fn mask_misread(expr: Expr) -> Result<Expr> {
    let mut masks = 0;
    let mut mask = |value: Expr| {
        masks += 1;
        Mask::of_number(masks).call(vec![value])
    };

    let masked = expr.transform_up(|part| match (is_misread_operator(&part), part) {
        (true, Expr::BinaryExpr(BinaryExpr { left, op, right })) => {
            let operation = BinaryExpr::new(Box::new(mask(*left)), op, right);
            Ok(Transformed::yes(mask(Expr::BinaryExpr(operation))))
        }
        (_, part) if guards_a_failing_constant(&part) => {
            part.transform_up(|cast| match is_failing_cast(&cast) {
                true => cast.map_children(|constant| Ok(Transformed::yes(mask(constant)))),
                false => Ok(Transformed::no(cast)),
            })
        }
        (_, part) => {
            let mut misleading = misleading_operands(&part).into_iter();
            part.map_children(|operand| match misleading.next() {
                Some(true) => Ok(Transformed::yes(mask(operand))),
                _ => Ok(Transformed::no(operand)),
            })
        }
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
