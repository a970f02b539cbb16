//! Expressions that are deeper than executors read are cut into columns: a sum over 500 of them, a loop of `withColumn`s.

use crate::faults::Result;
use crate::rows::Rows;
use crate::scope::{by_id, new_id};
use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::logical_expr::{BinaryExpr, Expr, ExprSchemable, Operator, binary_expr, when};
use firesteel_spark_functions::depth::{
    DEPTH_MAX, depth_of, guard_and_value, is_lazy, may_be_repeated, own_depth,
};

/// Up to this depth an AND or an OR becomes one column, in which the optimizer may still put the cheap conditions first.
/// Executors read a little more.
const WHOLE_CONDITION_MAX: usize = 88;

impl Rows {
    pub(crate) fn depth_of(&self, expr: &Expr) -> usize {
        depth_of(expr, &|column| self.depths.get(column).copied().unwrap_or(0))
    }

    /// The same values, with what is too deep in them computed by the plan.
    pub(crate) fn shallow(&mut self, mut exprs: Vec<Expr>) -> Result<Vec<Expr>> {
        while exprs.iter().any(|expr| self.depth_of(expr) > DEPTH_MAX) {
            if self.depths.is_empty() {
                let mut parts = Vec::new();
                exprs = exprs
                    .into_iter()
                    .map(|expr| Ok(self.cut(expr, None, &mut parts)?.0))
                    .collect::<Result<_>>()?;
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
    /// With a `guard`, the parts are computed only for the rows where it is true.
    fn cut(
        &self,
        expr: Expr,
        guard: Option<&Expr>,
        parts: &mut Vec<(Expr, String)>,
    ) -> datafusion::error::Result<(Expr, Option<usize>)> {
        let own = own_depth(&expr);
        let (expr, depth) = if let Some((condition, value)) = guard_and_value(&expr)
            && guard.is_none()
        {
            let (condition, condition_depth) = self.cut(condition.clone(), None, parts)?;
            // The columns of a condition that was cut exist only in the next round.
            let (value, value_depth) = match condition_depth {
                Some(_) => self.cut(value.clone(), Some(&condition), parts)?,
                None => (value.clone(), None),
            };
            let below = condition_depth.zip(value_depth).map(|(condition, value)| condition.max(value));
            (when(condition, value).end()?, below.map(|below| below + own))
        } else if let Expr::BinaryExpr(condition) = &expr
            && matches!(condition.op, Operator::And | Operator::Or)
            && self.depth_of(&expr) > WHOLE_CONDITION_MAX
        {
            self.cut_condition(condition, guard, parts)?
        } else if is_lazy(&expr) {
            let depth = self.depth_of(&expr);
            (expr, Some(depth))
        } else {
            let mut below = Some(0);
            let expr = expr.map_children(|part| {
                let (part, depth) = self.cut(part, guard, parts)?;
                below = below.zip(depth).map(|(others, depth): (usize, usize)| others.max(depth));
                Ok(Transformed::yes(part))
            })?;
            (expr.data, below.map(|below| below + own))
        };
        if depth.is_none_or(|depth| depth < DEPTH_MAX) || matches!(expr, Expr::Lambda(_)) {
            return Ok((expr, depth));
        }

        let part = match guard {
            None => expr,
            // A guard would only make a lazy part deeper, and DataFusion turns one around a condition into an AND.
            Some(_) if is_lazy(&expr) || expr.get_type(self.plan.schema())? == DataType::Boolean => {
                return Ok((expr, depth));
            }
            Some(guard) => when(guard.clone(), expr).end()?,
        };
        let id = new_id("part");
        parts.push((part, id.clone()));
        Ok((by_id(&id), None))
    }

    /// Cuts both sides of an AND or an OR. The parts of the right side are computed only where the left side does not decide.
    fn cut_condition(
        &self,
        condition: &BinaryExpr,
        guard: Option<&Expr>,
        parts: &mut Vec<(Expr, String)>,
    ) -> datafusion::error::Result<(Expr, Option<usize>)> {
        let BinaryExpr { left, op, right } = condition.clone();
        let (left, left_depth) = self.cut(*left, guard, parts)?;
        let Some(left_depth) = left_depth else { return Ok((binary_expr(left, op, *right), None)) };

        let right_depth = self.depth_of(&right);
        let (right, right_depth) = if right_depth > WHOLE_CONDITION_MAX && may_be_repeated(&left) {
            let undecided = match op {
                Operator::And => left.clone().is_not_false(),
                _ => left.clone().is_not_true(),
            };
            // `NULL AND x` would still evaluate x.
            let guard = match guard {
                Some(outer) => outer.clone().is_true().and(undecided),
                None => undecided,
            };
            self.cut(*right, Some(&guard), parts)?
        } else {
            (*right, Some(right_depth))
        };

        Ok((binary_expr(left, op, right), right_depth.map(|depth| depth.max(left_depth))))
    }
}
