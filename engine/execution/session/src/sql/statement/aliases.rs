//! Aliases that other columns and WHERE refer to: `SELECT a + b AS total, total / 2 AS half`, as in Spark and DuckDB.
//!
//! A column of a table comes first, so that they are looked for only where a column is missing.

use super::{key, marks, visit};
use datafusion::common::SchemaError;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::LogicalPlan;
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{Expr, Query, Select, SelectItem, VisitMut, VisitorMut};
use std::collections::BTreeMap;
use std::ops::ControlFlow;

pub fn may_be_meant(planned: &Result<LogicalPlan>) -> bool {
    let Err(error) = planned else { return false };
    let DataFusionError::SchemaError(error, _) = error.find_root() else { return false };
    matches!(error.as_ref(), SchemaError::FieldNotFound { field, .. } if field.relation.is_none())
}

/// Puts their expressions into their places.
pub fn write_out(statement: &mut Statement) {
    let _: ControlFlow<()> = visit(statement, &mut Selects);
}

struct Selects;

impl VisitorMut for Selects {
    type Break = ();

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        let mut aliases = Aliases::default();
        for item in &mut select.projection {
            let _: ControlFlow<()> = item.visit(&mut aliases);
            if let SelectItem::ExprWithAlias { expr, alias } = item {
                aliases.known.insert(key(alias), Expr::Nested(Box::new(expr.clone())));
            }
        }
        select.selection.visit(&mut aliases)
    }
}

#[derive(Default)]
struct Aliases {
    known: BTreeMap<String, Expr>,
    /// Of subqueries, which have columns of their own.
    depth: usize,
}

impl VisitorMut for Aliases {
    type Break = ();

    fn pre_visit_query(&mut self, _query: &mut Query) -> ControlFlow<()> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _query: &mut Query) -> ControlFlow<()> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        if let (0, Expr::Identifier(column)) = (self.depth, &*expr)
            && let Some(alias) = self.known.get(&key(column))
        {
            *expr = marks::or_else(Expr::Identifier(column.clone()), alias.clone());
        }
        ControlFlow::Continue(())
    }
}
