//! What the resolver keeps of the queries that it is inside of.

use crate::expression::Value;
use crate::relation::join_hints::NamedHints;
use datafusion::logical_expr::Expr;
use firesteel_spark_tree::Expression;

#[derive(Default)]
pub struct Nesting {
    pub select: SelectState,
    pub join_hints: NamedHints,
    /// How many names of `WITH` were defined before the innermost definition or subquery expression began.
    pub enclosing_tables: usize,
    /// Whether the query runs once for each level of a recursion.
    pub is_recursive_term: bool,
    /// Tells apart the branches of the `CASE`s around an expression. It is 0 where each row evaluates it.
    pub branch: i32,
}

/// Of the `SELECT` whose expressions are being resolved.
#[derive(Default)]
pub struct SelectState {
    /// Its subqueries so far, if it has groups: one that is written twice is one value, so that it is found among the keys.
    pub subqueries: Option<Vec<(Expression, bool, Value)>>,
    /// What its subqueries read of its groups, and the id by which they do.
    pub outer_values: Vec<(Expr, String)>,
}
