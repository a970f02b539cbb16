//! Expressions that are deeper than executors read are cut into columns: a sum over 500 of them, a loop of `withColumn`s.

use crate::faults::Result;
use crate::rows::Rows;
use crate::scope::{by_id, new_id};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::logical_expr::Expr;
use firesteel_spark_functions::depth::{DEPTH_MAX, depth_of, own_depth};

/// Whether it evaluates its parts for some rows only. Computed beforehand, they could fail for the others.
fn is_lazy(expr: &Expr) -> bool {
    expr.short_circuits() || matches!(expr, Expr::Lambda(_))
}

impl Rows {
    pub(crate) fn depth_of(&self, expr: &Expr) -> usize {
        depth_of(expr, &|column| self.depths.get(column).copied().unwrap_or(0))
    }

    /// The same values, with what is too deep in them computed by the plan.
    pub(crate) fn shallow(&mut self, mut exprs: Vec<Expr>) -> Result<Vec<Expr>> {
        while exprs.iter().any(|expr| self.depth_of(expr) > DEPTH_MAX) {
            if self.depths.is_empty() {
                let mut parts = Vec::new();
                exprs =
                    exprs.into_iter().map(|expr| Ok(self.cut(expr, &mut parts)?.0)).collect::<Result<_>>()?;
                if parts.is_empty() {
                    break;
                }
                self.extend(parts)?;
            }
            let computed = std::mem::take(&mut self.depths).into_keys().collect();
            self.step(|plan| firesteel_operators::fence(plan, computed))?;
        }
        Ok(exprs)
    }

    /// Takes out the lowest parts that are as deep as may be. The depth that comes back is `None` above such a cut.
    fn cut(
        &self,
        expr: Expr,
        parts: &mut Vec<(Expr, String)>,
    ) -> datafusion::error::Result<(Expr, Option<usize>)> {
        let (expr, depth) = if is_lazy(&expr) {
            let depth = self.depth_of(&expr);
            (expr, Some(depth))
        } else {
            let (own, mut below) = (own_depth(&expr), Some(0));
            let expr = expr.map_children(|part| {
                let (part, depth) = self.cut(part, parts)?;
                below = below.zip(depth).map(|(others, depth): (usize, usize)| others.max(depth));
                Ok(Transformed::yes(part))
            })?;
            (expr.data, below.map(|below| below + own))
        };
        if depth.is_none_or(|depth| depth < DEPTH_MAX) || matches!(expr, Expr::Lambda(_)) {
            return Ok((expr, depth));
        }
        let id = new_id("part");
        parts.push((expr, id.clone()));
        Ok((by_id(&id), None))
    }
}
