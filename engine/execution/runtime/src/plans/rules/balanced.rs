//! Long chains of AND and OR become trees of equal depth on both sides.
//!
//! DataFusion asks each AND for its type, and that one asks all below it: for a chain of a thousand conditions, half a million questions,
//! each of which looks through all columns.

use datafusion::common::config::ConfigOptions;
use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::utils::{split_binary, split_binary_owned};
use datafusion::logical_expr::{BinaryExpr, Expr, LogicalPlan, Operator, binary_expr};
use datafusion::optimizer::AnalyzerRule;

/// Shorter ones stay as they were written.
const LONG: usize = 16;

#[derive(Debug)]
pub struct BalancedConditions;

impl AnalyzerRule for BalancedConditions {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        let plan = plan.transform_up_with_subqueries(|node| match node {
            LogicalPlan::Filter(_) | LogicalPlan::Join(_) => {
                node.map_expressions(|expr| expr.transform_down(balanced))
            }
            node => Ok(Transformed::no(node)),
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "balanced_conditions"
    }
}

fn balanced(expr: Expr) -> Result<Transformed<Expr>> {
    let Expr::BinaryExpr(BinaryExpr { op: op @ (Operator::And | Operator::Or), .. }) = expr else {
        return Ok(Transformed::no(expr));
    };
    if split_binary(&expr, op).len() < LONG {
        return Ok(Transformed::no(expr));
    }
    match joined(split_binary_owned(expr, op), op) {
        Some(joined) => Ok(Transformed::yes(joined)),
        None => internal_err!("{op} of nothing"),
    }
}

/// In their order.
fn joined(mut parts: Vec<Expr>, op: Operator) -> Option<Expr> {
    if parts.len() < 2 {
        return parts.pop();
    }
    let rest = parts.split_off(parts.len() / 2);
    Some(binary_expr(joined(parts, op)?, op, joined(rest, op)?))
}
