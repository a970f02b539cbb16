//! `when(x.isNotNull, udf(x))`: Spark calls a JVM function only for the rows that reach it, and a Python function for all.
//!
//! Here both are operators below the expression. So each condition on the way becomes a column, which the JVM gets as a guard.

use crate::expression::python::PythonCall;
use crate::faults::Result;
use crate::lower::has;
use crate::resolve::Resolver;
use crate::rows::Rows;
use crate::scope::by_id;
use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::logical_expr::utils::{conjunction, split_conjunction};
use datafusion::logical_expr::{Cast, Expr, LogicalPlan, ScalarUDF, TableProviderFilterPushDown, TryCast};
use firesteel_expressions::LazyKind;
use firesteel_operators::step_as;
use firesteel_spark_python::{Language, Work};
use firesteel_spark_tree::{DataType, JvmCall};

fn is_unguarded(expr: &Expr) -> bool {
    PythonCall::of(expr).is_some_and(|(call, _)| {
        !call.is_guarded && call.function.jvm.as_ref().is_some_and(|jvm| jvm.call == JvmCall::Scalar)
    })
}

/// `where(isNumber(s)).where(s.cast("int") > 0)`: the function of a filter is a guard itself, for the conditions behind it.
pub fn with_conditions_marked(condition: Expr) -> Result<Expr> {
    if !has(&condition, is_unguarded) {
        return Ok(condition);
    }

    let marked = condition.transform_up(|part| {
        let Some((call, arguments)) = PythonCall::of(&part).filter(|_| is_unguarded(&part)) else {
            return Ok(Transformed::no(part));
        };

        let mut call = call.clone();
        let columns = arguments.iter().flat_map(Expr::column_refs);
        call.checked_columns = Some(columns.map(|column| column.name.clone()).collect());
        Ok(Transformed::yes(ScalarUDF::new_from_impl(call).call(arguments.to_vec())))
    });
    Ok(marked?.data)
}

/// The columns that are not NULL where a comparison in `condition` is true.
fn compared_columns(condition: &Expr) -> Vec<&Column> {
    let (mut open, mut found) = (split_conjunction(condition), Vec::new());
    while let Some(part) = open.pop() {
        match part {
            Expr::Column(column) if !found.contains(&column) => found.push(column),
            Expr::BinaryExpr(both) if both.op.returns_null_on_null() => {
                open.extend([&*both.left, &*both.right])
            }
            Expr::Cast(Cast { expr, .. }) | Expr::TryCast(TryCast { expr, .. }) => open.push(expr),
            _ => {}
        }
    }
    found
}

/// Spark drops the NULLs that a join or a filter will drop before it calls a function, so many functions do not expect any.
pub fn drop_nulls_early(rows: &mut Rows, condition: &Expr) -> Result<()> {
    let is_jvm = |node: &LogicalPlan| {
        Ok(step_as::<Work>(node).is_some_and(|work| work.environment.language == Language::Jvm))
    };
    let is_own = |column: &&Column| rows.plan.schema().has_column(column);
    let columns = compared_columns(condition).into_iter().filter(is_own);
    match conjunction(columns.map(|column| Expr::Column(column.clone()).is_not_null())) {
        Some(checks)
            if has(condition, is_unguarded)
                || (condition.column_refs().len() > 1 && rows.plan.exists(is_jvm)?) =>
        {
            rows.keep_where(checks)
        }
        _ => Ok(()),
    }
}

/// The columns whose conditions have to wait for such a function: those that it checks, or all if it counts rows.
/// As in Spark, conditions on partition columns come first, unless the function is one of them.
pub(super) fn held_columns(input: &LogicalPlan, checked: &[String], has_accumulators: bool) -> Vec<String> {
    let checks_partitions = checked.iter().all(|name| is_partition_column(input, name));
    let is_held = |name: &&String| {
        if checked.contains(name) {
            checks_partitions || !is_partition_column(input, name)
        } else {
            has_accumulators && !is_partition_column(input, name)
        }
    };

    input.schema().fields().iter().map(|field| field.name()).filter(is_held).cloned().collect()
}

/// Whether each scan below decides conditions on this column by itself.
fn is_partition_column(plan: &LogicalPlan, name: &str) -> bool {
    let index_in = |plan: &LogicalPlan| plan.schema().fields().iter().position(|field| field.name() == name);
    let Some(index) = index_in(plan) else { return false };

    match plan {
        LogicalPlan::TableScan(scan) => {
            let condition = Expr::Column(Column::new_unqualified(name)).is_not_null();
            let support = scan.source.supports_filters_pushdown(&[&condition]);
            support.is_ok_and(|support| support == [TableProviderFilterPushDown::Exact])
        }
        LogicalPlan::Projection(projection) => {
            let source = match &projection.expr[index] {
                Expr::Alias(alias) => alias.expr.as_ref(),
                other => other,
            };
            source.try_as_col().is_some_and(|column| is_partition_column(&projection.input, &column.name))
        }
        LogicalPlan::Union(union) => {
            union.inputs.iter().all(|input| is_partition_column(input, input.schema().field(index).name()))
        }
        _ => plan.inputs().into_iter().any(|input| is_partition_column(input, name)),
    }
}

/// NULL for the other rows, where it might fail.
fn only_where(guard: Option<&Expr>, value: Expr) -> Expr {
    match guard.filter(|_| !matches!(value, Expr::Column(_) | Expr::Literal(..))) {
        Some(guard) => firesteel_expressions::only_where(guard.clone(), value),
        None => value,
    }
}

fn both(guard: Option<&Expr>, condition: Expr) -> Expr {
    guard.into_iter().fold(condition, |condition, guard| guard.clone().and(condition))
}

impl Resolver<'_> {
    /// `guard` is true for the rows that reach `expr`, and never NULL.
    pub(super) fn guard_jvm_calls(&self, rows: &mut Rows, expr: Expr, guard: Option<&Expr>) -> Result<Expr> {
        if !has(&expr, is_unguarded) {
            return Ok(expr);
        }
        // What reads an outer query cannot be a column here.
        let Some(kind) = LazyKind::of(&expr).filter(|_| !expr.contains_outer()) else {
            return self.guard_children(rows, expr, guard);
        };

        let mut operands = Vec::new();
        let emptied = expr.map_children(|operand| {
            operands.push(operand);
            Ok(Transformed::yes(Expr::default()))
        })?;
        self.guard_operands(rows, kind, &mut operands, guard)?;

        let mut operands = operands.into_iter();
        Ok(emptied.data.map_children(|empty| Ok(Transformed::yes(operands.next().unwrap_or(empty))))?.data)
    }

    fn guard_operands(
        &self,
        rows: &mut Rows,
        kind: LazyKind,
        operands: &mut [Expr],
        guard: Option<&Expr>,
    ) -> Result<()> {
        let count = operands.len();
        let last_call = operands.iter().rposition(|operand| has(operand, is_unguarded)).unwrap_or(0);

        let mut undecided = guard.cloned();
        let mut branch = None;
        for (index, operand) in operands.iter_mut().enumerate().take(last_call + 1) {
            if index == last_call || !kind.is_condition(index, count) {
                self.guard_part(rows, operand, branch.take().or(undecided.clone()).as_ref())?;
                continue;
            }

            let condition = self.make_column(rows, operand, undecided.as_ref())?;
            branch = (kind == LazyKind::Case).then(|| both(undecided.as_ref(), condition.clone().is_true()));
            undecided = Some(by_id(&self.id(rows, both(undecided.as_ref(), kind.undecided_by(condition)))?));
        }
        Ok(())
    }

    fn guard_part(&self, rows: &mut Rows, part: &mut Expr, guard: Option<&Expr>) -> Result<()> {
        *part = self.guard_jvm_calls(rows, std::mem::take(part), guard)?;
        Ok(())
    }

    /// Replaces `part`, so that a condition with chance in it is computed once.
    fn make_column(&self, rows: &mut Rows, part: &mut Expr, guard: Option<&Expr>) -> Result<Expr> {
        self.guard_part(rows, part, guard)?;
        let value = only_where(guard, std::mem::take(part));
        *part = by_id(&self.id(rows, value)?);
        Ok(part.clone())
    }

    fn guard_children(&self, rows: &mut Rows, expr: Expr, guard: Option<&Expr>) -> Result<Expr> {
        let mut outcome = Ok(());
        let mapped = expr.map_children(|mut child| {
            if outcome.is_ok() {
                outcome = self.guard_part(rows, &mut child, guard);
            }
            Ok(Transformed::yes(child))
        });
        outcome?;

        let expr = mapped?.data;
        let Some((call, arguments)) =
            PythonCall::of(&expr).filter(|_| guard.is_some() && is_unguarded(&expr))
        else {
            return Ok(expr);
        };
        let mut call = call.clone();
        call.is_guarded = true;
        call.types.push(DataType::Boolean);

        let arguments = arguments.iter().map(|argument| only_where(guard, argument.clone()));
        Ok(ScalarUDF::new_from_impl(call).call(arguments.chain(guard.cloned()).collect()))
    }
}
