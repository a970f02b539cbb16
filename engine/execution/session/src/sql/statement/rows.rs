//! `(a, b) IN (SELECT x, y …)`, which DataFusion refuses, for it compares one column.
//!
//! Each row of the subquery gives an answer instead, of all columns together: `true IN (SELECT a = x AND b = y …)`. Where only true matters, a
//! row is looked for that is equal: that makes a join of it.

use super::{binary, take, visit, wrap};
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, Expr, Ident, Query, Select, SelectItem, SetExpr, Value, Visit, Visitor, VisitorMut,
};
use std::ops::ControlFlow;

/// `is_aggregate` knows functions by their names: what they say of the rows outside, they would say of the subquery's.
pub fn compare_columns(statement: &mut Statement, is_aggregate: impl Fn(&str) -> bool) {
    let _: ControlFlow<()> = visit(statement, &mut Rows { is_aggregate });
}

struct Rows<F> {
    is_aggregate: F,
}

impl<F: Fn(&str) -> bool> VisitorMut for Rows<F> {
    type Break = ();

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        select.selection.iter_mut().for_each(|condition| self.in_conjunction(condition));
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        if let Expr::InSubquery { expr: row, subquery, .. } = expr
            && let Some(values) = self.values(row)
        {
            compare(subquery, values, |equal, select| {
                select.projection = vec![SelectItem::UnnamedExpr(equal)]
            });
            **row = Expr::value(Value::Boolean(true));
        }
        ControlFlow::Continue(())
    }
}

impl<F: Fn(&str) -> bool> Rows<F> {
    fn in_conjunction(&self, condition: &mut Expr) {
        match condition {
            Expr::BinaryOp { left, op: BinaryOperator::And, right } => {
                self.in_conjunction(left);
                self.in_conjunction(right);
            }
            Expr::Nested(inner) => self.in_conjunction(inner),
            Expr::InSubquery { expr, subquery, negated: false } => {
                let Some(values) = self.values(expr) else { return };
                compare(subquery, values, |equal, select| select.selection = Some(equal));
                if let Expr::InSubquery { subquery, .. } = take(condition) {
                    *condition = Expr::Exists { subquery, negated: false };
                }
            }
            _ => {}
        }
    }

    /// Those of a row that can be compared within a subquery.
    fn values(&self, row: &mut Expr) -> Option<Vec<Expr>> {
        let Expr::Tuple(values) = row else { return None };
        let has_aggregate = values.visit(&mut Aggregates(&self.is_aggregate)).is_break();
        (!has_aggregate).then(|| std::mem::take(values))
    }
}

struct Aggregates<'a, F>(&'a F);

impl<F: Fn(&str) -> bool> Visitor for Aggregates<'_, F> {
    type Break = ();

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
        match expr {
            Expr::Function(call) if (self.0)(&call.name.to_string().to_lowercase()) => ControlFlow::Break(()),
            _ => ControlFlow::Continue(()),
        }
    }
}

/// Makes a SELECT over the query of it, and gives that whether a row is equal to the values.
fn compare(query: &mut Query, values: Vec<Expr>, put: impl FnOnce(Expr, &mut Select)) {
    let columns: Vec<Ident> = (0..values.len()).map(|nth| Ident::new(format!("__column_{nth}"))).collect();
    let names: Vec<&str> = columns.iter().map(|column| column.value.as_str()).collect();
    wrap(query, &format!("SELECT 1 FROM (SELECT 1) AS __rows ({})", names.join(", ")));
    let equal = values.into_iter().zip(columns);
    let equal = equal.map(|(value, column)| binary(value, BinaryOperator::Eq, Expr::Identifier(column)));
    let all = equal.reduce(|all, equal| binary(all, BinaryOperator::And, equal));
    if let (SetExpr::Select(select), Some(all)) = (query.body.as_mut(), all) {
        put(all, select);
    }
}
