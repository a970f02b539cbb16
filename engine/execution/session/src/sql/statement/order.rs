//! `ORDER BY` what the query does not select.
//!
//! DataFusion adds the columns that are missing to those that are selected. It overlooks what a subquery refers to, and takes `t.s` for a second
//! `s` beside `upper(t.s) AS s`. So such a key is selected under a name of its own, and left out again around it.

use super::{key, visit, wrap};
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{
    Expr, Ident, OrderByKind, Query, SelectItem, SetExpr, Visit, Visitor, VisitorMut,
};
use std::ops::ControlFlow;

/// Selects the keys that `is_it` says.
pub fn select_keys(statement: &mut Statement, is_it: fn(&Expr) -> bool) {
    let _: ControlFlow<()> = visit(statement, &mut Queries { is_it });
}

pub fn has_subquery(key: &Expr) -> bool {
    has(key, |part| matches!(part, Expr::Subquery(_) | Expr::Exists { .. } | Expr::InSubquery { .. }))
}

/// Whether a column is named with its table, which the names in the result never mean.
pub fn has_column_of_table(key: &Expr) -> bool {
    has(key, |part| matches!(part, Expr::CompoundIdentifier(_)))
}

fn has(expr: &Expr, is_it: impl Fn(&Expr) -> bool) -> bool {
    struct Search<F>(F);

    impl<F: Fn(&Expr) -> bool> Visitor for Search<F> {
        type Break = ();

        fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
            if (self.0)(expr) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        }
    }

    expr.visit(&mut Search(is_it)).is_break()
}

struct Queries {
    is_it: fn(&Expr) -> bool,
}

impl VisitorMut for Queries {
    type Break = ();

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<()> {
        self.select_keys(query);
        ControlFlow::Continue(())
    }
}

impl Queries {
    fn select_keys(&self, query: &mut Query) {
        let (SetExpr::Select(select), Some(order)) = (query.body.as_mut(), &mut query.order_by) else {
            return;
        };
        let OrderByKind::Expressions(keys) = &mut order.kind else { return };
        // Those of DISTINCT are selected already, or it is an error.
        if select.distinct.is_some() {
            return;
        }
        let aliases: Vec<String> = select.projection.iter().filter_map(alias).collect();
        let is_alias = |part: &Expr| matches!(part, Expr::Identifier(name) if aliases.contains(&key(name)));
        if !keys.iter().any(|key| (self.is_it)(&key.expr) && !has(&key.expr, is_alias)) {
            return;
        }
        let mut names = Vec::new();
        for key in keys.iter_mut() {
            // A number is a column's place.
            if matches!(key.expr, Expr::Value(_)) || has(&key.expr, is_alias) {
                continue;
            }
            let name = Ident::new(format!("__order_{}", names.len()));
            let expr = std::mem::replace(&mut key.expr, Expr::Identifier(name.clone()));
            select.projection.push(SelectItem::ExprWithAlias { expr, alias: name.clone() });
            names.push(name.value);
        }
        // In brackets an order means nothing.
        let (order, limit) = (query.order_by.take(), query.limit_clause.take());
        wrap(query, &format!("SELECT * EXCLUDE ({}) FROM (SELECT 1)", names.join(", ")));
        (query.order_by, query.limit_clause) = (order, limit);
    }
}

fn alias(item: &SelectItem) -> Option<String> {
    match item {
        SelectItem::ExprWithAlias { alias, .. } => Some(key(alias)),
        _ => None,
    }
}
