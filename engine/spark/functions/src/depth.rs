//! How deep an expression is when it is sent to an executor, in nested messages of the encoding.

use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::logical_expr::{BinaryExpr, Case, Expr, Operator};

/// The reader stops at 100, and the operators above an expression take up to 40.
pub const DEPTH_MAX: usize = 40;

/// Without its children.
pub fn own_depth(expr: &Expr) -> usize {
    match expr {
        Expr::Column(_) | Expr::Literal(..) | Expr::Alias(_) => 0,
        // The engine balances chains of these.
        Expr::BinaryExpr(BinaryExpr { op: Operator::And | Operator::Or, .. }) => 0,
        Expr::Case(_) => 3,
        _ => 2,
    }
}

/// `column_depth` is the depth of the expression that the optimizer may put in a column's place.
pub fn depth_of(expr: &Expr, column_depth: &dyn Fn(&str) -> usize) -> usize {
    if let Expr::Column(column) = expr {
        return column_depth(&column.name);
    }

    let mut below = 0;
    let _never_fails = expr.apply_children(|part| {
        below = depth_of(part, column_depth).max(below);
        Ok(TreeNodeRecursion::Continue)
    });
    own_depth(expr) + below
}

/// Whether it evaluates its parts for some rows only. Computed beforehand, they could fail for the others.
pub fn is_lazy(expr: &Expr) -> bool {
    expr.short_circuits() || matches!(expr, Expr::Lambda(_))
}

/// The lazy expressions of which it is known for which rows they evaluate each operand.
#[derive(Debug, Clone, Copy)]
pub enum LazyKind {
    And,
    Or,
    Coalesce,
    /// Its operands are a condition and a value for each `WHEN`, and then the `ELSE`.
    SearchedCase,
}

impl LazyKind {
    pub fn of(expr: &Expr) -> Option<Self> {
        match expr {
            Expr::BinaryExpr(BinaryExpr { op: Operator::And, .. }) => Some(Self::And),
            Expr::BinaryExpr(BinaryExpr { op: Operator::Or, .. }) => Some(Self::Or),
            Expr::ScalarFunction(call) if call.name() == "coalesce" => Some(Self::Coalesce),
            Expr::Case(Case { expr: None, .. }) => Some(Self::SearchedCase),
            _ => None,
        }
    }

    /// Whether this operand decides which rows get to later ones.
    pub fn is_guard(self, at: usize) -> bool {
        !matches!(self, Self::SearchedCase) || at.is_multiple_of(2)
    }

    /// The conditions that hold for the rows which get to an operand. None of them is ever NULL.
    pub fn guards_of(self, operands: &[Expr], at: usize) -> Vec<Expr> {
        let guard = |(earlier_at, earlier): (usize, &Expr)| {
            let test = match self {
                Self::And => Expr::is_not_false,
                Self::Or => Expr::is_not_true,
                Self::Coalesce => Expr::is_null,
                Self::SearchedCase if earlier_at + 1 == at => Expr::is_true,
                Self::SearchedCase => Expr::is_not_true,
            };
            self.is_guard(earlier_at).then(|| test(earlier.clone()))
        };

        operands[..at].iter().enumerate().filter_map(guard).collect()
    }
}

/// The two parts of `CASE WHEN condition THEN value END`, if the condition may be evaluated again.
pub fn guard_and_value(expr: &Expr) -> Option<(&Expr, &Expr)> {
    let Expr::Case(Case { expr: None, when_then_expr, else_expr: None }) = expr else { return None };
    let [(condition, value)] = when_then_expr.as_slice() else { return None };

    may_be_repeated(condition).then_some((condition, value))
}

/// Whether a second evaluation gives the same value, and runs no subquery again.
pub fn may_be_repeated(condition: &Expr) -> bool {
    let is_subquery =
        |part: &Expr| Ok(matches!(part, Expr::ScalarSubquery(_) | Expr::Exists(_) | Expr::InSubquery(_)));

    !condition.is_volatile() && !condition.exists(is_subquery).unwrap_or(true)
}

/// Whether executors can read `CASE WHEN guard THEN value END` if they can read the value.
pub(crate) fn has_room_for_guard(value: &Expr, guard: &Expr) -> bool {
    if may_be_repeated(guard) { !is_near_the_limit(value) } else { depth_of(value, &|_| 0) <= DEPTH_MAX }
}

/// Whether a part that cannot be cut into columns is so deep that one more level could be too much for executors.
fn is_near_the_limit(expr: &Expr) -> bool {
    const UNCUT_DEPTH_MAX: usize = 70;

    let is_deep = |part: &Expr| Ok(is_lazy(part) && depth_of(part, &|_| 0) > UNCUT_DEPTH_MAX);
    expr.exists(is_deep).unwrap_or(false)
}
