//! Which conditions DataFusion makes the right join of by itself.

use super::correlated::{fresh, has_subquery, outer_columns, own_outer_columns, subquery_of};
use super::domain::inlined;
use datafusion::common::tree_node::TreeNode;
use datafusion::error::Result;
use datafusion::logical_expr::expr::{InSubquery, SetComparison, SetQuantifier};
use datafusion::logical_expr::simplify::SimplifyContext;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{
    Aggregate, BinaryExpr, Expr, ExprSchemable, LogicalPlan, LogicalPlanBuilder, Operator, lit,
};
use datafusion::optimizer::simplify_expressions::ExprSimplifier;
use std::sync::Arc;

/// `= ANY` and `<> ALL` under their other names.
pub fn as_in(condition: Expr) -> Result<InSubquery, Expr> {
    match condition {
        Expr::InSubquery(condition) => Ok(condition),
        Expr::SetComparison(SetComparison {
            expr,
            subquery,
            op: Operator::Eq,
            quantifier: SetQuantifier::Any,
        }) => Ok(InSubquery { expr, subquery, negated: false }),
        Expr::SetComparison(SetComparison {
            expr,
            subquery,
            op: Operator::NotEq,
            quantifier: SetQuantifier::All,
        }) => Ok(InSubquery { expr, subquery, negated: true }),
        other => Err(other),
    }
}

/// DataFusion looks for the subquery's column by its table, and refuses `VALUES` or a UNION, which have none.
pub fn with_named_column(condition: InSubquery) -> Result<InSubquery> {
    let plan = &condition.subquery.subquery;
    // Below an OR it would find a column without a table twice.
    let is_alone = outer_columns(plan)?.is_empty();
    let is_found = !is_alone
        && match plan.head_output_expr()? {
            Some(Expr::Column(column)) => column.relation.is_some(),
            Some(_) => true,
            None => false,
        };
    let (false, Some(column)) = (is_found, plan.schema().columns().into_iter().next()) else {
        return Ok(condition);
    };
    let column = Expr::Column(column).alias(fresh("in"));
    let plan = LogicalPlanBuilder::from(LogicalPlan::clone(plan)).project([column])?;
    let plan = if is_alone { plan.alias(fresh("list"))? } else { plan }.build()?;
    Ok(InSubquery { subquery: condition.subquery.with_plan(Arc::new(plan)), ..condition })
}

pub fn may_be_null(condition: &InSubquery, rows: &LogicalPlan) -> Result<bool> {
    let keys = condition.subquery.subquery.schema();
    Ok(condition.expr.nullable(rows.schema().as_ref())? || keys.fields().iter().any(|key| key.is_nullable()))
}

/// Whether DataFusion can pull up what the subquery refers to: from filters with nothing but projections above.
pub fn is_simple(plan: &LogicalPlan) -> Result<bool> {
    Ok(match plan {
        LogicalPlan::Projection(projection) => {
            own_outer_columns(plan)?.is_empty() && is_simple(&projection.input)?
        }
        LogicalPlan::Sort(sort) => {
            sort.fetch.is_none() && own_outer_columns(plan)?.is_empty() && is_simple(&sort.input)?
        }
        LogicalPlan::Filter(filter) => {
            let refers_further = filter.predicate.exists(|part| {
                let Some(inner) = subquery_of(part) else { return Ok(false) };
                let outer = outer_columns(&inner.subquery)?;
                Ok(outer.iter().any(|column| !filter.input.schema().has_column(column)))
            })?;
            // A condition that is pulled up cannot take a subquery along.
            let is_mixed = |condition: &&Expr| condition.contains_outer() && has_subquery(condition);
            !refers_further
                && !split_conjunction(&filter.predicate).iter().any(is_mixed)
                && outer_columns(&filter.input)?.is_empty()
        }
        _ => false,
    })
}

/// The same for a value: an aggregate over rows that are equal to something outside.
///
/// Where no row is equal, a join gives NULL, and the subquery may not (the count bug). DataFusion makes up for that reliably for a bare
/// count only.
pub fn is_simple_value(plan: &LogicalPlan) -> Result<bool> {
    let Some(mut value) = plan.schema().columns().into_iter().next().map(Expr::Column) else {
        return Ok(false);
    };
    let (mut plan, mut names) = (plan, Vec::new());
    while let LogicalPlan::Projection(projection) = plan {
        names.extend(projection.schema.fields().iter().map(|field| field.name()));
        match inlined(value, &projection.schema, &projection.expr)? {
            Some(below) if own_outer_columns(plan)?.is_empty() => (value, plan) = (below, &projection.input),
            _ => return Ok(false),
        }
    }
    let LogicalPlan::Aggregate(aggregate) = plan else { return Ok(false) };
    let LogicalPlan::Filter(filter) = aggregate.input.as_ref() else { return Ok(false) };
    // DataFusion adds the key to each projection, where an alias of the same name would be ambiguous.
    let is_join_key =
        |c: &Expr| is_equality(c) && c.column_refs().iter().all(|key| !names.contains(&&key.name));
    Ok(aggregate.group_expr.is_empty()
        && own_outer_columns(plan)?.is_empty()
        && is_simple(&aggregate.input)?
        && split_conjunction(&filter.predicate).iter().all(|c| !c.contains_outer() || is_join_key(c))
        && (matches!(value, Expr::Column(_)) || is_null_without_rows(value, aggregate)?))
}

fn is_null_without_rows(value: Expr, aggregate: &Aggregate) -> Result<bool> {
    let mut defaults = Vec::new();
    for (call, field) in aggregate.aggr_expr.iter().zip(aggregate.schema.fields()) {
        let Expr::AggregateFunction(call) = call.clone().unalias_nested().data else { return Ok(false) };
        defaults.push(lit(call.func.default_value(field.data_type())?));
    }
    let Some(value) = inlined(value, &aggregate.schema, &defaults)? else { return Ok(false) };
    let value = ExprSimplifier::new(SimplifyContext::default()).simplify(value);
    Ok(matches!(value, Ok(Expr::Literal(value, _)) if value.is_null()))
}

/// A column of the subquery that is equal to something outside alone.
fn is_equality(condition: &Expr) -> bool {
    let Expr::BinaryExpr(BinaryExpr { left, op: Operator::Eq, right }) = condition else { return false };
    let is_column = |expr: &Expr| match expr {
        Expr::Cast(cast) => matches!(cast.expr.as_ref(), Expr::Column(_)),
        expr => matches!(expr, Expr::Column(_)),
    };
    (is_column(left) && !right.any_column_refs()) || (is_column(right) && !left.any_column_refs())
}
