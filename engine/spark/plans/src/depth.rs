//! Keeps the optimizer from merging a loop of `withColumn`s into one expression, which would take it time in the cube of their number.

use crate::faults::Result;
use crate::rows::Rows;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};
use firesteel_expressions::LEVELS_MAX;

impl Rows {
    /// The levels of an expression, once the optimizer has put those of computed columns into it.
    pub(crate) fn depth_of(&self, expr: &Expr) -> usize {
        let mut below = 0;
        let _never_fails = expr.apply_children(|part| {
            below = self.depth_of(part).max(below);
            Ok(TreeNodeRecursion::Continue)
        });

        match expr {
            Expr::Column(column) => self.depths.get(&column.name).copied().unwrap_or(0),
            Expr::Literal(..) | Expr::Alias(_) => below,
            // The engine balances chains of these.
            Expr::BinaryExpr(BinaryExpr { op: Operator::And | Operator::Or, .. }) => below,
            _ => below + 1,
        }
    }

    /// Has the columns so far computed first, if these expressions would get too deep with them.
    pub(crate) fn fence_for(&mut self, exprs: &[Expr]) -> Result<()> {
        if self.depths.is_empty() || exprs.iter().all(|expr| self.depth_of(expr) < LEVELS_MAX) {
            return Ok(());
        }

        let computed = std::mem::take(&mut self.depths).into_keys().collect();
        self.step(|plan| firesteel_operators::fence(plan, computed))
    }
}
