//! `5 = a` as `a = 5`, before conditions are moved to their tables.
//!
//! There DataFusion merges those on one column. It takes `a = 5` and `5 = a` for two values, and so leaves no row; of `a >= 5` and `5 < a` it
//! keeps the wrong one. Such pairs arise from joins and from `IN` with a constant.

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::{BinaryExpr, Expr, LogicalPlan};
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};

pub fn after_turning_conditions(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    let plan = match plan {
        LogicalPlan::Filter(mut filter) => {
            filter.predicate = turned(filter.predicate)?;
            LogicalPlan::Filter(filter)
        }
        LogicalPlan::Join(mut join) => {
            join.filter = join.filter.map(turned).transpose()?;
            LogicalPlan::Join(join)
        }
        plan => plan,
    };
    rule.rewrite(plan, config)
}

fn turned(condition: Expr) -> Result<Expr> {
    let condition = condition.transform_up(|part| match part {
        Expr::BinaryExpr(BinaryExpr { left, op, right })
            if matches!(*left, Expr::Literal(..)) && !matches!(*right, Expr::Literal(..)) =>
        {
            Ok(match op.swap() {
                Some(op) => Transformed::yes(Expr::BinaryExpr(BinaryExpr { left: right, op, right: left })),
                None => Transformed::no(Expr::BinaryExpr(BinaryExpr { left, op, right })),
            })
        }
        part => Ok(Transformed::no(part)),
    })?;
    Ok(condition.data)
}
