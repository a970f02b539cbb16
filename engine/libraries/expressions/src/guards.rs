//! Conditions that keep others from rows that they would fail for: `b <> 0 AND 10 / b > 2`, a `CASE`, an aggregate's `FILTER`.

use crate::failure::{may_fail, operation_may_fail};
use crate::lazy::{LazyKind, children, eager_parts, only_where};
use crate::nodes::{has, rewrite_expressions};
use datafusion::arrow::datatypes::DataType;
use datafusion::common::DFSchema;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::{BinaryExpr, Case, Expr, ExprSchemable, LogicalPlan, Operator, binary_expr};
use datafusion::optimizer::{AnalyzerRule, ApplyOrder, OptimizerConfig, OptimizerRule};
use std::collections::HashSet;

/// Each `CASE` of DataFusion's in another one doubles the time of planning.
const NESTED_CASES_MAX: usize = 3;

/// About three of Spark's operators, with their constant arguments.
const REPEATED_NODES_MAX: usize = 20;

/// Makes each conditional a lazy call before the optimizer sees it, and has a `FILTER` guard its aggregate's arguments.
#[derive(Debug)]
pub struct LazyConditionals;

impl AnalyzerRule for LazyConditionals {
    fn name(&self) -> &str {
        "lazy_conditionals"
    }

    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        let is_affected = |expr: &Expr| {
            has(expr, |part| match part {
                Expr::AggregateFunction(call) => call.params.filter.is_some(),
                Expr::ScalarFunction(call) if call.name() == "nvl2" => true,
                Expr::Case(_) => true,
                part => chooses_a_value(part) && LazyKind::of_call(part).is_none(),
            })
        };

        let plan = plan.transform_up_with_subqueries(|node| {
            rewrite_expressions(node, is_affected, |expr, schema| {
                expr.transform_up(|part| {
                    without_subject(part, schema)
                        .transform_data(|part| Ok(as_lazy_call(part)))?
                        .transform_data(|part| guard_arguments(part, schema))
                })
            })
        })?;
        Ok(plan.data)
    }
}

fn chooses_a_value(expr: &Expr) -> bool {
    matches!(LazyKind::of(expr), Some(LazyKind::Case | LazyKind::Coalesce))
}

/// `CASE a WHEN b` as `CASE WHEN a = b`, if it has something to guard.
fn without_subject(mut expr: Expr, schema: &DFSchema) -> Transformed<Expr> {
    let is_guard = matches!(&expr, Expr::Case(Case { expr: Some(subject), .. }) if is_cheap_to_repeat(subject))
        && children(&expr).into_iter().skip(2).any(|operand| may_fail(operand, schema));
    if let Expr::Case(case) = &mut expr
        && let Some(subject) = case.expr.take_if(|_| is_guard)
    {
        for (value, _) in &mut case.when_then_expr {
            **value = Expr::clone(&subject).eq(std::mem::take(value));
        }
    }
    Transformed::new_transformed(expr, is_guard)
}

fn as_lazy_call(mut expr: Expr) -> Transformed<Expr> {
    if let Expr::ScalarFunction(call) = &mut expr
        && let ("nvl2", [tested, _, _]) = (call.func.name(), &mut call.args[..])
    {
        *tested = std::mem::take(tested).is_not_null();
        return Transformed::yes(LazyKind::Case.call(std::mem::take(&mut call.args)));
    }
    if !chooses_a_value(&expr) || LazyKind::of_call(&expr).is_some() {
        return Transformed::no(expr);
    }

    Transformed::yes(match expr {
        Expr::Case(Case { when_then_expr, else_expr, .. }) => {
            let branches = when_then_expr.into_iter().flat_map(|(condition, value)| [*condition, *value]);
            LazyKind::Case.call(branches.chain(else_expr.map(|value| *value)).collect())
        }
        Expr::ScalarFunction(call) => LazyKind::Coalesce.call(call.args),
        other => other,
    })
}

/// DataFusion evaluates the arguments of an aggregate before its `FILTER`.
fn guard_arguments(expr: Expr, schema: &DFSchema) -> Result<Transformed<Expr>> {
    let Expr::AggregateFunction(mut call) = expr else { return Ok(Transformed::no(expr)) };
    let Some(filter) = call.params.filter.as_deref().filter(|filter| !filter.is_volatile()) else {
        return Ok(Transformed::no(Expr::AggregateFunction(call)));
    };

    let sort_keys = call.params.order_by.iter_mut().map(|key| &mut key.expr);
    for value in call.params.args.iter_mut().chain(sort_keys) {
        let is_guarded = LazyKind::of(value) == Some(LazyKind::Case)
            && matches!(children(value)[..], [condition, _] if condition == filter);
        let is_evaluated_anyway = eager_parts(filter).contains(&*value);

        if value.any_column_refs() && !is_guarded && !is_evaluated_anyway && may_fail(value, schema) {
            *value = only_where(filter.clone(), std::mem::take(value));
        }
    }
    Ok(Transformed::yes(Expr::AggregateFunction(call)))
}

/// Makes `AND` and `OR` lazy where a part may fail, and gives DataFusion the conditionals that its rewrites cannot harm.
#[derive(Debug)]
pub struct Guards;

impl OptimizerRule for Guards {
    fn name(&self) -> &str {
        "guards"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::BottomUp)
    }

    fn rewrite(&self, node: LogicalPlan, _config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let is_join = matches!(node, LogicalPlan::Join(_));
        let is_filter = matches!(node, LogicalPlan::Filter(_));
        // A scan looks at its files' statistics, and at directories' names, with conditions one by one.
        let is_scan = matches!(node, LogicalPlan::TableScan(_));
        let keys = match &node {
            LogicalPlan::Join(join) => join.on.iter().cloned().flat_map(<[Expr; 2]>::from).collect(),
            _ => Vec::new(),
        };

        let is_affected = |expr: &Expr| has(expr, |part| LazyKind::of(part).is_some());
        rewrite_expressions(node, is_affected, |expr, schema| {
            let is_predicate = is_filter || (is_join && !keys.contains(&expr));
            let expr = expr.transform_up(|part| Ok(in_best_form(part, schema, is_join)))?;
            match (is_scan, is_predicate) {
                (true, _) => Ok(expr),
                (_, true) => expr.transform_data(|expr| guard(expr, schema, Place::Predicate)),
                (_, false) => expr.transform_data(|expr| guard(expr, schema, Place::Value)),
            }
        })
    }
}

/// A conditional as DataFusion's `CASE` if that is harmless, else as a lazy call.
fn in_best_form(expr: Expr, schema: &DFSchema, is_in_join: bool) -> Transformed<Expr> {
    if !chooses_a_value(&expr) {
        return Transformed::no(expr);
    }
    if !may_be_a_case(&expr, schema, is_in_join) {
        return as_lazy_call(expr);
    }

    let kind = LazyKind::of_call(&expr);
    let (Some(kind), Expr::ScalarFunction(call)) = (kind, &expr) else { return Transformed::no(expr) };
    let mut operands = call.args.clone();
    let otherwise = operands.pop_if(|_| kind == LazyKind::Coalesce || call.args.len() % 2 == 1);

    let mut branches = Vec::new();
    let mut operands = operands.into_iter();
    while let Some(first) = operands.next() {
        let (condition, value) = match kind {
            LazyKind::Case => (first, operands.next().unwrap_or_default()),
            _ => (first.clone().is_not_null(), first),
        };
        branches.push((Box::new(condition), Box::new(value)));
    }

    Transformed::yes(match otherwise {
        Some(value) if branches.is_empty() => value,
        otherwise => Expr::Case(Case::new(None, branches, otherwise.map(Box::new))),
    })
}

fn may_be_a_case(expr: &Expr, schema: &DFSchema, is_in_join: bool) -> bool {
    let is_coalesce = LazyKind::of(expr) == Some(LazyKind::Coalesce);
    let operands = children(expr);
    let is_condition = |index| !is_coalesce && LazyKind::Case.is_condition(index, operands.len());

    // The CASE of a `coalesce` has all but the last value twice.
    let is_repeated_at_a_cost = is_coalesce && !operands.iter().rev().skip(1).all(|value| is_plain(value));
    if is_repeated_at_a_cost || nested_cases(expr) > NESTED_CASES_MAX {
        return false;
    }

    // The simplifier makes AND and OR of the conditions, and of values that are truth values. A join computes in its inputs
    // whatever needs one side only.
    let values_are_lifted =
        || is_in_join || expr.get_type(schema).is_ok_and(|kind| kind == DataType::Boolean);
    let mut failing = (1..operands.len()).filter(|index| may_fail(operands[*index], schema)).peekable();
    failing.peek().is_none() || !(failing.any(is_condition) || values_are_lifted())
}

/// The second operand of an operator that gives NULL for NULL. If it may fail, it is evaluated only where the first is not NULL, as
/// far as that can be asked at no cost.
pub fn unless_null(first: &Expr, second: Expr, schema: &DFSchema) -> Expr {
    let is_needed =
        is_plain(first) && first.any_column_refs() && second.any_column_refs() && may_fail(&second, schema);
    if is_needed { only_where(first.clone().is_not_null(), second) } else { second }
}

/// Whether an expression is small, and has the same value and no further effect when it is written twice.
pub fn is_cheap_to_repeat(expr: &Expr) -> bool {
    let mut nodes = 0;
    let is_costly = |part: &Expr| {
        nodes += 1;
        let is_known = matches!(
            part,
            Expr::Column(_)
                | Expr::Literal(..)
                | Expr::Cast(_)
                | Expr::Negative(_)
                | Expr::BinaryExpr(_)
                | Expr::ScalarFunction(_)
        );
        Ok(nodes > REPEATED_NODES_MAX || !is_known || part.is_volatile_node())
    };
    !expr.exists(is_costly).unwrap_or(true)
}

/// Undoes [`unless_null`].
pub fn without_null_guard(first: &Expr, mut second: Expr) -> Expr {
    if LazyKind::of_call(&second) == Some(LazyKind::Case)
        && let Expr::ScalarFunction(call) = &mut second
        && let [Expr::IsNotNull(tested), value] = &mut call.args[..]
        && **tested == *first
    {
        return std::mem::take(value);
    }
    second
}

fn is_plain(value: &Expr) -> bool {
    match value {
        Expr::Column(_) | Expr::Literal(..) => true,
        Expr::Cast(cast) => is_plain(&cast.expr),
        _ => false,
    }
}

#[recursive::recursive]
fn nested_cases(expr: &Expr) -> usize {
    let below = children(expr).into_iter().map(nested_cases).max().unwrap_or(0);
    below + usize::from(chooses_a_value(expr) || matches!(expr, Expr::Case(_)))
}

/// What is made of a truth value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    /// It is the whole condition of a filter or a join.
    Predicate,
    /// It is a part of one, so NULL counts as false.
    InPredicate,
    Value,
}

/// The operator of an `AND` or `OR` in either form.
fn connective(expr: &Expr) -> Option<Operator> {
    match LazyKind::of(expr)? {
        LazyKind::And | LazyKind::AllTrue => Some(Operator::And),
        LazyKind::Or => Some(Operator::Or),
        LazyKind::Case | LazyKind::Coalesce => None,
    }
}

/// An operand of a chain of `AND`s or of `OR`s.
struct Term {
    expr: Expr,
    /// Whether it comes from a lazy call, which an earlier pass has made.
    was_guarded: bool,
}

#[recursive::recursive]
fn split_terms(expr: Expr, operator: Operator, was_guarded: bool, terms: &mut Vec<Term>) {
    match (connective(&expr) == Some(operator), expr) {
        (true, Expr::BinaryExpr(BinaryExpr { left, right, .. })) => {
            split_terms(*left, operator, was_guarded, terms);
            split_terms(*right, operator, was_guarded, terms);
        }
        (true, Expr::ScalarFunction(call)) => {
            call.args.into_iter().for_each(|operand| split_terms(operand, operator, true, terms));
        }
        (_, expr) => terms.push(Term { expr, was_guarded }),
    }
}

/// For an expression outside a plan, such as all conditions on a table's partitions.
pub(crate) fn guarded(expr: Expr, schema: &DFSchema) -> Result<Expr> {
    Ok(guard(expr, schema, Place::Value)?.data)
}

/// The terms that cannot fail come first. Then each of the others is evaluated for the rows that are undecided.
#[recursive::recursive]
fn guard(expr: Expr, schema: &DFSchema, place: Place) -> Result<Transformed<Expr>> {
    let Some(operator) = connective(&expr) else {
        return expr.map_children(|part| guard(part, schema, Place::Value));
    };
    if !may_fail(&expr, schema) {
        return Ok(Transformed::no(expr));
    }

    // A common part of a filter has become a column.
    let is_from_a_filter = place == Place::Value && LazyKind::of(&expr) == Some(LazyKind::AllTrue);
    let place = if is_from_a_filter { Place::InPredicate } else { place };

    let mut terms = Vec::new();
    split_terms(expr, operator, false, &mut terms);
    let inner_place = if place == Place::Value { Place::Value } else { Place::InPredicate };

    let mut seen = HashSet::new();
    let mut prunable = Vec::new();
    let mut safe = Vec::new();
    let mut risky = Vec::new();
    for Term { expr, was_guarded } in terms {
        if may_fail(&expr, schema) {
            risky.push(guard(expr, schema, inner_place)?.data);
        } else if seen.insert(expr.clone()) {
            prunable.extend((!was_guarded).then(|| expr.clone()));
            safe.push(expr);
        }
    }

    let operands = Vec::from_iter(connected(safe, operator).into_iter().chain(risky));
    if !needs_order(&operands, schema) {
        return Ok(Transformed::yes(connected(operands, operator).unwrap_or_default()));
    }

    let kind = match (operator, place) {
        (Operator::And, Place::Value) => LazyKind::And,
        (Operator::And, _) => LazyKind::AllTrue,
        _ => LazyKind::Or,
    };
    // Outside the call, too, they can be looked up in statistics.
    prunable.retain(|_| place == Place::Predicate && operator == Operator::And);
    prunable.push(kind.call(operands));
    Ok(Transformed::yes(connected(prunable, operator).unwrap_or_default()))
}

/// A balanced tree, in their order.
fn connected(mut terms: Vec<Expr>, operator: Operator) -> Option<Expr> {
    if terms.len() < 2 {
        return terms.pop();
    }
    let right = terms.split_off(terms.len().div_ceil(2));
    Some(binary_expr(connected(terms, operator)?, operator, connected(right, operator)?))
}

/// Whether a later operand may fail in a way that the first does not. Both halves of `f(a) BETWEEN 1 AND 5` fail alike.
fn needs_order(operands: &[Expr], schema: &DFSchema) -> bool {
    let Some((first, later)) = operands.split_first() else { return false };
    let evaluated = eager_parts(first);

    later.iter().any(|operand| {
        let search = operand.apply(|part| match part {
            _ if evaluated.contains(part) => Ok(TreeNodeRecursion::Jump),
            _ if operation_may_fail(part, schema) => Ok(TreeNodeRecursion::Stop),
            _ => Ok(TreeNodeRecursion::Continue),
        });
        search.map_or(true, |end| end == TreeNodeRecursion::Stop)
    })
}
