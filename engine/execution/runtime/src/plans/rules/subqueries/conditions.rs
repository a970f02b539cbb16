//! `IN`, `EXISTS`, `ANY` and `ALL` with subqueries, wherever an expression may stand, and with NULL as the third answer.
//!
//! DataFusion makes joins of them, in filters only, and of these three answers two: what is unknown counts as false, so that its opposite
//! counts as true. That is right where only true matters, and there it stays. Elsewhere the answer is a column of its own.

use super::answers::Rows;
use super::correlated::{fresh, has_subquery, named, outer_columns, subquery_of};
use super::forms::as_in;
use super::values::{hides_null, in_projection};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, JoinType, not_impl_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::{conjunction, split_conjunction_owned};
use datafusion::logical_expr::{
    Expr, Filter, Join, LogicalPlan, LogicalPlanBuilder, Operator, Projection, lit,
};
use datafusion::optimizer::AnalyzerRule;
use std::sync::Arc;

#[derive(Debug)]
pub struct Conditions;

impl AnalyzerRule for Conditions {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        // What is above a subquery that turns out to be nullable has to learn that.
        let mut is_stale = false;
        let plan = plan.transform_up_with_subqueries(|node| {
            let node = if is_stale { node.recompute_schema()? } else { node };
            node.apply_expressions(|expr| {
                is_stale |=
                    expr.exists(|part| Ok(matches!(part, Expr::ScalarSubquery(value) if hides_null(value))))?;
                Ok(TreeNodeRecursion::Continue)
            })?;
            in_plan(node)
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "conditions"
    }
}

fn in_plan(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    if !plan.expressions().iter().any(has_subquery) {
        return Ok(Transformed::no(plan));
    }
    match plan {
        LogicalPlan::Filter(filter) => in_filter(filter).map(Transformed::yes),
        LogicalPlan::Projection(projection) => in_columns(projection).map(Transformed::yes),
        LogicalPlan::Join(join) => in_join(join),
        // These get a projection below.
        plan => {
            let moved = in_projection(plan, |part| subquery_of(part).is_some())?;
            if !moved.transformed {
                return Ok(moved);
            }
            let answered = moved.data.transform_down(|node| match node {
                LogicalPlan::Projection(projection) if projection.expr.iter().any(has_subquery) => {
                    Ok(Transformed::new(in_columns(projection)?, true, TreeNodeRecursion::Stop))
                }
                node => Ok(Transformed::no(node)),
            })?;
            // The stop is not meant for the nodes above.
            Ok(Transformed::yes(answered.data))
        }
    }
}

fn in_filter(filter: Filter) -> Result<LogicalPlan> {
    let columns = filter.input.schema().columns();
    // DataFusion finds the keys of `FROM a, b, c` only in a filter right above the tables: below the joins that subqueries become.
    let (keys, conditions): (Vec<_>, Vec<_>) = split_conjunction_owned(filter.predicate)
        .into_iter()
        .partition(|condition| is_key(condition, &filter.input));
    let mut rows = Rows::new(match conjunction(keys) {
        Some(keys) => LogicalPlan::Filter(Filter::try_new(keys, filter.input)?),
        None => Arc::unwrap_or_clone(filter.input),
    })
    .asking_where(conjunction(conditions.iter().filter(|condition| compares_columns(condition)).cloned()))?;
    let conditions = conditions.into_iter().map(|condition| match condition.clone() {
        Expr::Not(inner) => match as_in(*inner) {
            Ok(inner) => rows.is_in(inner, false, true),
            Err(_) => rows.passes(condition, true),
        },
        inner => match as_in(inner) {
            Ok(inner) => rows.is_in(inner, true, true),
            Err(_) => rows.passes(condition, true),
        },
    });
    let predicate = conjunction(conditions.collect::<Result<Vec<_>>>()?).unwrap_or_else(|| lit(true));
    let filtered = LogicalPlanBuilder::from(rows.plan).filter(predicate)?;
    match rows.wider {
        true => filtered.project(columns)?.build(),
        false => filtered.build(),
    }
}

/// Whether it only compares columns and constants, and so cannot fail where a condition before it was to guard it.
fn compares_columns(condition: &Expr) -> bool {
    let is_more = condition.exists(|part| {
        Ok(match part {
            Expr::BinaryExpr(both) => !both.op.is_logic_operator() && both.op.negate().is_none(),
            Expr::Column(_) | Expr::Literal(..) | Expr::InList(_) | Expr::Between(_) => false,
            Expr::Not(_) | Expr::IsNull(_) | Expr::IsNotNull(_) => false,
            _ => true,
        })
    });
    !is_more.unwrap_or(true)
}

/// Whether it is an equality between several of the tables that the plan joins.
fn is_key(condition: &Expr, plan: &LogicalPlan) -> bool {
    let LogicalPlan::Join(Join { join_type: JoinType::Inner, left, right, .. }) = plan else { return false };
    let has_all =
        |side: &LogicalPlan| condition.column_refs().iter().all(|column| side.schema().has_column(column));
    match [left, right].into_iter().find(|side| has_all(side)) {
        Some(side) => is_key(condition, side),
        None => {
            matches!(condition, Expr::BinaryExpr(equal) if equal.op == Operator::Eq)
                && !(has_subquery(condition) || condition.contains_outer() || condition.is_volatile())
        }
    }
}

fn in_columns(projection: Projection) -> Result<LogicalPlan> {
    let names = NamePreserver::new_for_projection();
    let mut rows = Rows::new(Arc::unwrap_or_clone(projection.input));
    let columns = projection.expr.into_iter().map(|expr| {
        let name = names.save(&expr);
        Ok(name.restore(rows.answers(expr)?))
    });
    let columns = columns.collect::<Result<Vec<Expr>>>()?;
    LogicalPlanBuilder::from(rows.plan).project(columns)?.build()
}

/// The condition of an inner join is a filter of its rows; that of an outer one becomes a column of the side that it looks at.
fn in_join(mut join: Join) -> Result<Transformed<LogicalPlan>> {
    let Some(condition) = join.filter.take() else { return Ok(Transformed::no(LogicalPlan::Join(join))) };
    if join.join_type == JoinType::Inner {
        let joined = Arc::new(LogicalPlan::Join(join));
        return Ok(Transformed::yes(in_filter(Filter::try_new(condition, joined)?)?));
    }
    let columns = join.schema.columns();
    let mut sides = [&join.left, &join.right].map(|side| Rows::new(LogicalPlan::clone(side)));
    let condition = condition.transform_down(|part| {
        let Some(subquery) = subquery_of(&part) else { return Ok(Transformed::no(part)) };
        let mut used: Vec<Column> = part.column_refs().into_iter().cloned().collect();
        used.extend(outer_columns(&subquery.subquery)?);
        let side = sides.iter_mut().find(|side| used.iter().all(|c| side.plan.schema().has_column(c)));
        let Some(side) = side else {
            return not_impl_err!(
                "a subquery that looks at both sides of an outer join in its condition\nhint: join first, and compare in WHERE or in a CASE"
            );
        };
        let answer = side.answers(part)?;
        let name = fresh("answer");
        let all = side.plan.schema().columns().into_iter().map(Expr::Column);
        let all: Vec<Expr> = all.chain([answer.alias(&name)]).collect();
        side.plan = LogicalPlanBuilder::from(side.plan.clone()).project(all)?.build()?;
        Ok(Transformed::new(named(&name), true, TreeNodeRecursion::Jump))
    })?;
    let [left, right] = sides.map(|side| Arc::new(side.plan));
    let join = Join::try_new(
        left,
        right,
        join.on,
        Some(condition.data),
        join.join_type,
        join.join_constraint,
        join.null_equality,
        join.null_aware,
    )?;
    let joined = LogicalPlanBuilder::from(LogicalPlan::Join(join)).project(columns)?.build()?;
    Ok(Transformed::yes(joined))
}
