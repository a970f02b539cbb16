//! A join with a grouping, by its keys and by one of its results: `price = (SELECT min(price) … WHERE part = p.part)`. The keys alone find
//! the one row. With the result among them, no run-time filter would pass the grouping, and its rows would be shuffled a second time.

use datafusion::common::NullEquality;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{Aggregate, Expr, ExprSchemable, Join, LogicalPlan};

/// Makes conditions of such results.
pub fn rewrite(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    plan.transform_up_with_subqueries(|node| {
        let LogicalPlan::Join(mut join) = node else { return Ok(Transformed::no(node)) };
        let results = results(&join, &join.left, |(left, _)| left)
            .or_else(|| results(&join, &join.right, |(_, right)| right));
        let Some(results) = results else { return Ok(Transformed::no(LogicalPlan::Join(join))) };
        let conditions: Vec<_> = join
            .on
            .extract_if(.., |pair| results.contains(pair))
            .map(|(left, right)| left.eq(right))
            .collect();
        join.filter = conjunction(conditions.into_iter().chain(join.filter));
        Ok(Transformed::yes(LogicalPlan::Join(join)))
    })
}

/// The pairs that are results of a grouping on this side, if the others are all of its keys.
fn results(
    join: &Join,
    side: &LogicalPlan,
    own: impl Fn(&(Expr, Expr)) -> &Expr,
) -> Option<Vec<(Expr, Expr)>> {
    if join.null_aware || join.null_equality != NullEquality::NullEqualsNothing {
        return None;
    }
    let (mut missing, mut results) = (None, Vec::new());
    for pair in &join.on {
        let (aggregate, at) = in_grouping(side, own(pair))?;
        let keys = aggregate.group_expr.len();
        missing.get_or_insert_with(|| Vec::from_iter(0..keys)).retain(|key| *key != at);
        let kind = own(pair).get_type(side.schema()).ok()?;
        // Hashes and `=` need not agree on those.
        let is_plain = !kind.is_floating() && !kind.is_nested();
        results.extend((at >= keys && is_plain).then(|| pair.clone()));
    }
    (missing?.is_empty() && (1..join.on.len()).contains(&results.len())).then_some(results)
}

/// The grouping whose column this is, and which one.
fn in_grouping<'a>(plan: &'a LogicalPlan, column: &Expr) -> Option<(&'a Aggregate, usize)> {
    let mut at = plan.schema().maybe_index_of_column(column.try_as_col()?)?;
    let mut plan = plan;
    loop {
        plan = match plan {
            LogicalPlan::SubqueryAlias(alias) => &alias.input,
            LogicalPlan::Filter(filter) => &filter.input,
            LogicalPlan::Projection(projection) => {
                at = projection
                    .input
                    .schema()
                    .maybe_index_of_column(projection.expr[at].clone().unalias().try_as_col()?)?;
                &projection.input
            }
            LogicalPlan::Aggregate(aggregate)
                if !matches!(aggregate.group_expr[..], [Expr::GroupingSet(_)]) =>
            {
                return Some((aggregate, at));
            }
            _ => return None,
        }
    }
}
