//! Expressions that are deeper than executors read are cut into columns: a sum over 500 of them, a loop of `withColumn`s.

use crate::faults::Result;
use crate::rows::Rows;
use crate::scope::{by_id, new_id};
use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result as DfResult;
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{Case, Expr, ExprSchemable, lit, when};
use firesteel_spark_functions::depth::{
    DEPTH_MAX, LazyKind, depth_of, guard_and_value, is_lazy, may_be_repeated, own_depth,
};

/// Up to this depth a lazy expression becomes one column, in which the optimizer may still put cheap conditions first.
/// Executors read a little more.
const WHOLE_LAZY_MAX: usize = 84;

/// The optimizer compares each term of an `AND` with all others, so more guards than this are tested by a `CASE`, which is deeper.
const AND_TERMS_MAX: usize = 8;

/// The new columns, with their ids.
type Parts = Vec<(Expr, String)>;

/// An expression and its depth, which is `None` above a cut.
type Cut = (Expr, Option<usize>);

/// Where in a larger expression a part stands.
#[derive(Default)]
struct Place {
    /// It is evaluated only for the rows where all of these are true, each of them where those before it are.
    guards: Vec<Expr>,
    /// Whether a lazy expression around it is too deep to stay whole.
    is_in_opened: bool,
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
                exprs = exprs
                    .into_iter()
                    .map(|expr| Ok(self.cut(expr, &Place::default(), &mut parts)?.0))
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

    /// Takes out the lowest parts that are as deep as may be.
    fn cut(&self, expr: Expr, place: &Place, parts: &mut Parts) -> DfResult<Cut> {
        let own = own_depth(&expr);
        let (expr, below) = if let Some(kind) = LazyKind::of(&expr)
            && (place.is_in_opened || self.depth_of(&expr) > WHOLE_LAZY_MAX)
        {
            self.cut_operands(expr, kind, place, parts)?
        } else if let Some((condition, value)) = guard_and_value(&expr)
            && place.guards.is_empty()
        {
            self.cut_guarded(condition, value, parts)?
        } else if is_lazy(&expr) {
            let below = self.depth_of(&expr) - own;
            (expr, Some(below))
        } else {
            let mut below = Some(0);
            let expr = expr.map_children(|part| {
                let (part, depth) = self.cut(part, place, parts)?;
                below = deeper(below, depth);
                Ok(Transformed::yes(part))
            })?;
            (expr.data, below)
        };

        let depth = below.map(|below| below + own);
        if depth.is_none_or(|depth| depth < DEPTH_MAX) || matches!(expr, Expr::Lambda(_)) {
            return Ok((expr, depth));
        }

        // A guard would only make a lazy part deeper, and DataFusion turns one around a condition into an AND.
        if !place.guards.is_empty()
            && (is_lazy(&expr) || expr.get_type(self.plan.schema())? == DataType::Boolean)
        {
            return Ok((expr, depth));
        }
        Ok((as_column(guarded(place.guards.clone(), expr)?, parts), None))
    }

    /// `CASE WHEN condition THEN value END`, with the depth of its operands.
    fn cut_guarded(&self, condition: &Expr, value: &Expr, parts: &mut Parts) -> DfResult<Cut> {
        let (condition, condition_depth) = self.cut(condition.clone(), &Place::default(), parts)?;

        // The columns of a condition that was cut exist only in the next round.
        let place = Place { guards: vec![condition.clone()], is_in_opened: false };
        let (value, value_depth) = match condition_depth {
            Some(_) => self.cut(value.clone(), &place, parts)?,
            None => (value.clone(), None),
        };
        Ok((when(condition, value).end()?, deeper(condition_depth, value_depth)))
    }

    /// A lazy expression, with the depth of its operands. Each is cut under the conditions that lead to it.
    fn cut_operands(&self, expr: Expr, kind: LazyKind, place: &Place, parts: &mut Parts) -> DfResult<Cut> {
        let mut operands = Vec::new();
        let emptied = expr.map_children(|operand| {
            operands.push(operand);
            Ok(Transformed::yes(Expr::default()))
        })?;

        let mut below = Some(0);
        for at in 0..operands.len() {
            let depth = self.depth_of(&operands[at]);
            if depth < DEPTH_MAX {
                below = deeper(below, Some(depth));
                continue;
            }

            let guards_of = |at| [place.guards.clone(), kind.guards_of(&operands, at)].concat();
            let guards = guards_of(at);
            let depth = if guards.iter().any(|guard| reads_any(guard, parts)) {
                // These columns exist only in the next round.
                None
            } else if let Some(once) =
                (0..at).find(|&at| kind.is_guard(at) && !may_be_repeated(&operands[at]))
            {
                // As a column, it can be a guard in the next round.
                let part = guarded(guards_of(once), operands[once].clone())?;
                operands[once] = as_column(part, parts);
                None
            } else {
                let inner = Place { guards, is_in_opened: true };
                let (operand, depth) = self.cut(std::mem::take(&mut operands[at]), &inner, parts)?;
                operands[at] = operand;
                depth
            };
            below = deeper(below, depth);
        }

        let mut operands = operands.into_iter();
        let expr =
            emptied.data.map_children(|empty| Ok(Transformed::yes(operands.next().unwrap_or(empty))))?;
        Ok((expr.data, below))
    }
}

fn deeper(one: Option<usize>, other: Option<usize>) -> Option<usize> {
    Some(one?.max(other?))
}

fn guarded(guards: Vec<Expr>, value: Expr) -> DfResult<Expr> {
    match all_true(guards) {
        Some(guard) => when(guard, value).end(),
        None => Ok(value),
    }
}

/// A condition that is true where all the guards are, or `None` if there are none.
fn all_true(guards: Vec<Expr>) -> Option<Expr> {
    if guards.len() <= AND_TERMS_MAX {
        return conjunction(guards);
    }

    let is_failed = |guard| match guard {
        Expr::IsNotTrue(condition) => condition,
        guard => Box::new(guard.is_not_true()),
    };

    // The values are numbers because the optimizer turns a CASE of booleans into ANDs.
    let branches = guards.into_iter().map(|guard| (is_failed(guard), Box::new(lit(1))));
    Some(Expr::Case(Case::new(None, branches.collect(), None)).is_null())
}

fn as_column(part: Expr, parts: &mut Parts) -> Expr {
    let id = new_id("part");
    parts.push((part, id.clone()));
    by_id(&id)
}

fn reads_any(expr: &Expr, parts: &Parts) -> bool {
    expr.column_refs().iter().any(|column| parts.iter().any(|(_, id)| *id == column.name))
}
