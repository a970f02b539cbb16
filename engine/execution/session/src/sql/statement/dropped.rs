//! Clauses that the parser reads and DataFusion then passes over. They would change the rows, so they are refused.

use super::{key, visit};
use datafusion::common::plan_err;
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{Expr, GroupByExpr, Select, SelectItem, TableFactor, VisitorMut};
use std::ops::ControlFlow;

/// A clause, and what to write instead.
type Found = ControlFlow<(&'static str, &'static str)>;

/// After [`super::forms::as_known`], which has put what it can in other ways.
pub fn refuse(state: &SessionState, statement: &mut Statement) -> Result<()> {
    match visit(statement, &mut Dropped(state)) {
        ControlFlow::Break((clause, instead)) => plan_err!("{clause} is not supported\nhint: {instead}"),
        ControlFlow::Continue(()) => Ok(()),
    }
}

struct Dropped<'a>(&'a SessionState);

impl VisitorMut for Dropped<'_> {
    type Break = (&'static str, &'static str);

    fn pre_visit_table_factor(&mut self, table: &mut TableFactor) -> Found {
        use TableFactor::{Derived, Function, Table};
        ControlFlow::Break(match table {
            Table { sample: Some(_), .. } | Derived { sample: Some(_), .. } => {
                ("TABLESAMPLE", "WHERE random() < 0.1 keeps about a tenth of the rows")
            }
            Table { with_ordinality: true, .. } | Function { with_ordinality: true, .. } => {
                ("WITH ORDINALITY", "row_number() OVER (ORDER BY …) numbers rows")
            }
            Table { partitions, .. } if !partitions.is_empty() => {
                ("PARTITION after a table", "WHERE chooses partitions by their columns")
            }
            _ => return ControlFlow::Continue(()),
        })
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> Found {
        let (GroupByExpr::All(modifiers) | GroupByExpr::Expressions(_, modifiers)) = &select.group_by;
        let has_pattern = |item: &SelectItem| matches!(item, SelectItem::Wildcard(star) | SelectItem::QualifiedWildcard(_, star) if star.opt_ilike.is_some());
        ControlFlow::Break(if select.prewhere.is_some() {
            ("PREWHERE", "write WHERE")
        } else if !select.connect_by.is_empty() {
            ("CONNECT BY", "write WITH RECURSIVE")
        } else if !modifiers.is_empty() {
            ("This form of GROUP BY", "write GROUP BY ROLLUP (…), CUBE (…) or GROUPING SETS (…)")
        } else if select.projection.iter().any(has_pattern) {
            ("* ILIKE", "name the columns, or write * EXCLUDE (…)")
        } else {
            return ControlFlow::Continue(());
        })
    }

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> Found {
        let is_scalar = |name: String| {
            self.0.scalar_functions().contains_key(&name)
                && !self.0.aggregate_functions().contains_key(&name)
                && !self.0.window_functions().contains_key(&name)
        };
        match expr {
            Expr::Function(call)
                if (call.filter.is_some() || call.over.is_some())
                    && call
                        .name
                        .0
                        .last()
                        .and_then(|name| name.as_ident())
                        .map(key)
                        .is_some_and(is_scalar) =>
            {
                let instead = "it belongs right after the aggregate: round(sum(a) OVER (), 2)";
                ControlFlow::Break(("FILTER or OVER after a function of single rows", instead))
            }
            _ => ControlFlow::Continue(()),
        }
    }
}
