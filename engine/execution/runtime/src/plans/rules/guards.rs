//! Conditions that keep others from rows that they would fail for: `b <> 0 AND 10 / b > 2`, a CASE, an aggregate's FILTER.
//!
//! DataFusion evaluates both sides of AND and OR for all rows of a batch, makes ANDs and ORs of a CASE that is a condition, and the
//! arguments of an aggregate before its FILTER. So what may fail becomes a branch of `CASE true WHEN …`, which it leaves as it is and
//! evaluates for the rows that get there.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::{merge_schema, split_binary_owned};
use datafusion::logical_expr::{
    BinaryExpr, Case, Cast, Expr, ExprSchemable, LogicalPlan, Operator, binary_expr, lit,
};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};

/// A guard in the condition of another one doubles the time of planning. Conditions around so many are left unguarded.
const NESTED_GUARDS_MAX: usize = 4;

#[derive(Debug)]
pub struct Guards;

impl OptimizerRule for Guards {
    fn name(&self) -> &str {
        "guards"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::BottomUp)
    }

    fn rewrite(&self, plan: LogicalPlan, _config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        // A scan looks at its files' statistics, and at directories' names, with conditions one by one.
        if matches!(plan, LogicalPlan::TableScan(_)) {
            return Ok(Transformed::no(plan));
        }
        let schema = merge_schema(&plan.inputs());
        let may_fail = |expr: &Expr| expr.exists(|part| Ok(fails(part, &schema))).unwrap_or(true);
        if !plan.expressions().iter().any(may_fail) {
            return Ok(Transformed::no(plan));
        }
        // A row passes where the condition is true: it does not matter whether another one would be false or NULL.
        let only_true = matches!(plan, LogicalPlan::Filter(_) | LogicalPlan::Join(_));
        let names = NamePreserver::new(&plan);
        plan.map_expressions(|expr| {
            let name = names.save(&expr);
            Ok(guarded(expr, &schema, only_true, only_true)?.update_data(|expr| name.restore(expr)))
        })
    }
}

/// Whether evaluating an expression may fail for some rows, but for what is behind a guard already.
fn may_fail(expr: &Expr, schema: &DFSchema) -> bool {
    let mut found = false;
    let looked = expr.apply(|part| {
        if matches!(part, Expr::Case(case) if is_guard(case)) {
            return Ok(TreeNodeRecursion::Jump);
        }
        found = fails(part, schema);
        Ok(if found { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    });
    found || looked.is_err()
}

/// Whether an operation by itself may fail.
pub(super) fn fails(expr: &Expr, schema: &DFSchema) -> bool {
    match expr {
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Divide | Operator::Modulo, right }) => {
            let is_float = left.get_type(schema).is_ok_and(|kind| kind.is_floating());
            let is_zero = |value: &ScalarValue| {
                ScalarValue::new_zero(&value.data_type()).is_ok_and(|zero| zero == *value)
            };
            !is_float && !matches!(right.as_ref(), Expr::Literal(value, _) if !is_zero(value))
        }
        Expr::Cast(Cast { expr, field }) => match expr.get_type(schema) {
            Ok(from) => !matches!(expr.as_ref(), Expr::Literal(..)) && cast_fails(&from, field.data_type()),
            Err(_) => false,
        },
        Expr::ScalarFunction(call) => {
            let name = call.name();
            name.starts_with("checked_")
                || name.starts_with("spark_")
                || name == "cast_value"
                || name.starts_with("to_timestamp")
                || matches!(name, "to_date" | "arrow_cast")
        }
        _ => false,
    }
}

fn cast_fails(from: &DataType, to: &DataType) -> bool {
    let width = |kind: &DataType| kind.primitive_width().unwrap_or(0);
    match (from, to) {
        (from, to) if from.is_string() => !to.is_string() && !to.is_binary() && !to.is_nested(),
        (from, to) if from.is_integer() && to.is_integer() => {
            width(to) < width(from)
                || (from.is_signed_integer() != to.is_signed_integer() && !to.is_signed_integer())
        }
        (from, to) => from.is_floating() && to.is_integer(),
    }
}

fn guarded(expr: Expr, schema: &DFSchema, only_true: bool, is_whole: bool) -> Result<Transformed<Expr>> {
    match expr {
        Expr::BinaryExpr(BinaryExpr { op: op @ (Operator::And | Operator::Or), .. }) => {
            if !may_fail(&expr, schema) {
                return inside(expr, schema);
            }
            // A part's own guards keep none of the rows from it that the other parts reject.
            let mut risky = Vec::new();
            let mut safe = Vec::new();
            for part in split_binary_owned(expr, op) {
                let kind = if may_fail(&part, schema) { &mut risky } else { &mut safe };
                kind.push(guarded(part, schema, only_true, false)?.data);
            }
            let safe = safe.into_iter().reduce(|all, part| binary_expr(all, op, part));
            if risky.is_empty() {
                return Ok(Transformed::yes(safe.unwrap_or_else(|| lit(op == Operator::And))));
            }

            let parts = Vec::from_iter(safe.iter().cloned().chain(risky));
            if parts.iter().any(|part| nested_guards(part) >= NESTED_GUARDS_MAX) {
                let all = parts.into_iter().reduce(|all, part| binary_expr(all, op, part));
                return Ok(Transformed::yes(all.unwrap_or_else(|| lit(op == Operator::And))));
            }

            let both = in_turn(parts, op, only_true);
            // By itself, too, it can be looked up in statistics.
            Ok(Transformed::yes(match safe {
                Some(safe) if is_whole && op == Operator::And => safe.and(both),
                _ => both,
            }))
        }
        expr => inside(expr, schema),
    }
}

fn inside(expr: Expr, schema: &DFSchema) -> Result<Transformed<Expr>> {
    let expr = match expr {
        Expr::AggregateFunction(mut call) => {
            if let Some(filter) = &call.params.filter {
                for argument in &mut call.params.args {
                    if may_fail(argument, schema) {
                        let value = guarded(argument.clone(), schema, false, false)?.data;
                        let filter = guarded(Expr::clone(filter), schema, true, false)?.data;
                        *argument = when_true(filter, value);
                    }
                }
            }
            Expr::AggregateFunction(call)
        }
        // It has been here before.
        Expr::Case(case) if is_guard(&case) => return Ok(Transformed::no(Expr::Case(case))),
        expr => expr,
    };
    expr.map_children(|part| guarded(part, schema, false, false))
}

/// All of them, or one of them: each for the rows that those before it have not decided. In one CASE, because DataFusion keeps each
/// twice, and so would keep the innermost of twenty a million times.
fn in_turn(mut parts: Vec<Expr>, op: Operator, only_true: bool) -> Expr {
    let decides: fn(Expr) -> Expr = match (op, only_true) {
        (Operator::And, true) => Expr::is_not_true,
        (Operator::And, false) => Expr::is_false,
        _ => Expr::is_true,
    };
    let Some(last) = parts.pop() else { return lit(op == Operator::And) };
    if parts.is_empty() {
        return last;
    }

    // A part that has not decided may still be NULL.
    let undecided = parts.iter().filter(|_| !only_true).cloned();
    let undecided = undecided.reduce(|all, part| binary_expr(all, op, part));
    let result = |value: Expr| match &undecided {
        Some(undecided) => Box::new(binary_expr(undecided.clone(), op, value)),
        None => Box::new(value),
    };

    let decided = lit(op != Operator::And);
    let mut branches =
        Vec::from_iter(parts.into_iter().map(|part| (Box::new(decides(part)), Box::new(decided.clone()))));

    // So `a OR (b AND (c OR …))` is one CASE, too.
    let otherwise = match last {
        Expr::Case(Case { expr: Some(operand), when_then_expr, else_expr: Some(otherwise) })
            if is_true(&operand) =>
        {
            branches.extend(when_then_expr.into_iter().map(|(when, then)| (when, result(*then))));
            *otherwise
        }
        last => last,
    };
    Expr::Case(Case::new(Some(Box::new(lit(true))), branches, Some(result(otherwise))))
}

fn when_true(condition: Expr, then: Expr) -> Expr {
    let branches = vec![(Box::new(lit(true)), Box::new(then))];
    Expr::Case(Case::new(Some(Box::new(condition)), branches, None))
}

fn nested_guards(expr: &Expr) -> usize {
    let mut deepest = 0;
    let _never_fails = expr.apply_children(|part| {
        deepest = deepest.max(nested_guards(part));
        Ok(TreeNodeRecursion::Continue)
    });
    deepest + usize::from(matches!(expr, Expr::Case(case) if is_guard(case)))
}

fn is_true(expr: &Expr) -> bool {
    matches!(expr, Expr::Literal(ScalarValue::Boolean(Some(true)), _))
}

fn is_guard(case: &Case) -> bool {
    case.expr.as_ref().is_some_and(|expr| {
        is_true(expr) || matches!(case.when_then_expr.as_slice(), [(when, _)] if is_true(when))
    })
}
