//! `first_value(x ORDER BY a, a DESC)`, which `DISTINCT ON` also makes: DataFusion's operator drops the second key, and its
//! accumulator panics without it.

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{Expr, LogicalPlan};
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};

pub fn also_in_aggregates(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    if !matches!(plan, LogicalPlan::Aggregate(_)) {
        return rule.rewrite(plan, config);
    }

    let names = NamePreserver::new(&plan);
    let plan = plan.map_expressions(|expr| {
        if !expr.exists(|part| Ok(repeated_key(part).is_some()))? {
            return Ok(Transformed::no(expr));
        }
        let name = names.save(&expr);
        Ok(expr.transform_up(|part| Ok(without_repeated_keys(part)))?.update_data(|expr| name.restore(expr)))
    })?;
    plan.transform_data(|plan| rule.rewrite(plan, config))
}

/// The index of a sort key that an aggregate has had before.
fn repeated_key(expr: &Expr) -> Option<usize> {
    let Expr::AggregateFunction(call) = expr else { return None };
    let keys = &call.params.order_by;
    (1..keys.len()).find(|at| keys[..*at].iter().any(|earlier| earlier.expr == keys[*at].expr))
}

fn without_repeated_keys(mut expr: Expr) -> Transformed<Expr> {
    let mut is_changed = false;
    while let (Some(at), Expr::AggregateFunction(call)) = (repeated_key(&expr), &mut expr) {
        call.params.order_by.remove(at);
        is_changed = true;
    }
    Transformed::new_transformed(expr, is_changed)
}
