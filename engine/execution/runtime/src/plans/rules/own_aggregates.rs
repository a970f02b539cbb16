//! Aggregates in plans that were not made from SQL. A program may call DataFusion's own `sum`; executors find ours by that name, and its
//! state has another type.

use super::forward_only::{forward_only, stable_correlation};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::functions_aggregate::all_default_aggregate_functions;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{AggregateUDF, Expr, LogicalPlan, WindowFunctionDefinition};
use datafusion::optimizer::AnalyzerRule;
use std::sync::{Arc, LazyLock};

/// Each of DataFusion's that executors know otherwise, and what they know.
static REPLACED: LazyLock<Vec<[Arc<AggregateUDF>; 2]>> = LazyLock::new(|| {
    let mut ours = all_default_aggregate_functions();
    replace(&mut ours);
    let pair = |theirs: Arc<AggregateUDF>| {
        let own = ours.iter().rfind(|own| own.name() == theirs.name())?;
        (*own != theirs).then(|| [theirs, Arc::clone(own)])
    };
    all_default_aggregate_functions().into_iter().filter_map(pair).collect()
});

/// Of two functions with one name a session takes the last.
pub fn replace(aggregates: &mut Vec<Arc<AggregateUDF>>) {
    for function in aggregates.iter_mut().filter(|function| function.name() == "corr") {
        *function = stable_correlation();
    }
    super::frames::let_move(aggregates);
    aggregates.push(Arc::new(super::sum::checked_sum()));
}

#[derive(Debug)]
pub struct OwnAggregates;

impl AnalyzerRule for OwnAggregates {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        let plan = plan.transform_up_with_subqueries(|node| match node {
            LogicalPlan::Aggregate(_) | LogicalPlan::Window(_) => {
                let names = NamePreserver::new(&node);
                node.map_expressions(|expr| {
                    let name = names.save(&expr);
                    let expr = expr.transform_up(|part| without_order(part).transform_data(own))?;
                    Ok(expr.update_data(|expr| name.restore(expr)))
                })
            }
            node => Ok(Transformed::no(node)),
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "own_aggregates"
    }
}

/// `count(a ORDER BY b)` would get `b` as an argument.
fn without_order(mut expr: Expr) -> Transformed<Expr> {
    match &mut expr {
        Expr::AggregateFunction(call)
            if matches!(call.func.name(), "count" | "avg") && !call.params.order_by.is_empty() =>
        {
            call.params.order_by.clear();
            Transformed::yes(expr)
        }
        _ => Transformed::no(expr),
    }
}

fn own(mut expr: Expr) -> Result<Transformed<Expr>> {
    let is_window = matches!(expr, Expr::WindowFunction(_));
    let is_distinct = matches!(&expr, Expr::AggregateFunction(call) if call.params.distinct);
    let function = match &mut expr {
        Expr::AggregateFunction(call) => &mut call.func,
        Expr::WindowFunction(call) => match &mut call.fun {
            WindowFunctionDefinition::AggregateUDF(function) => function,
            WindowFunctionDefinition::WindowUDF(_) => return Ok(Transformed::no(expr)),
        },
        _ => return Ok(Transformed::no(expr)),
    };

    let own = REPLACED.iter().find(|[theirs, _]| theirs == function).map(|[_, own]| Arc::clone(own));
    let forward = forward_only(own.as_ref().unwrap_or(function)).filter(|_| is_window || is_distinct);
    let Some(replacement) = forward.or(own) else {
        return Ok(Transformed::no(expr));
    };

    *function = replacement;
    Ok(Transformed::yes(expr))
}
