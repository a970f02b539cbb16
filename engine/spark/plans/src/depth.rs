//! Keeps the optimizer from merging a loop of `withColumn`s into one expression. That would take it time in the cube of their number,
//! and the expression doubles with each step that reads its column twice.

use crate::faults::Result;
use crate::rows::Rows;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};
use firesteel_expressions::LEVELS_MAX;

const INLINED_NODES_MAX: usize = 1000;

/// Of an expression, once the optimizer has put those of computed columns into it.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct InlinedSize {
    pub levels: usize,
    nodes: usize,
    /// Those of the nodes that come from computed columns.
    inlined_nodes: usize,
}

impl Rows {
    pub(crate) fn inlined_size(&self, expr: &Expr) -> InlinedSize {
        let mut size = InlinedSize { nodes: 1, ..InlinedSize::default() };
        let _never_fails = expr.apply_children(|part| {
            let part = self.inlined_size(part);
            size.levels = size.levels.max(part.levels);
            size.nodes = size.nodes.saturating_add(part.nodes);
            size.inlined_nodes = size.inlined_nodes.saturating_add(part.inlined_nodes);
            Ok(TreeNodeRecursion::Continue)
        });

        match expr {
            Expr::Column(column) => {
                let computed = self.computed.get(&column.name);
                computed.map_or(size, |own| InlinedSize { inlined_nodes: own.nodes, ..*own })
            }
            Expr::Literal(..) | Expr::Alias(_) => size,
            // The engine balances chains of these.
            Expr::BinaryExpr(BinaryExpr { op: Operator::And | Operator::Or, .. }) => size,
            _ => InlinedSize { levels: size.levels + 1, ..size },
        }
    }

    /// Has the columns so far computed first, if these expressions would get too deep or too large with them.
    pub(crate) fn fence_for(&mut self, exprs: &[Expr]) -> Result<()> {
        let fits = |size: InlinedSize| size.levels < LEVELS_MAX && size.inlined_nodes < INLINED_NODES_MAX;
        if self.computed.is_empty() || exprs.iter().all(|expr| fits(self.inlined_size(expr))) {
            return Ok(());
        }

        let computed = std::mem::take(&mut self.computed).into_keys().collect();
        self.step(|plan| firesteel_operators::fence(plan, computed))
    }
}
