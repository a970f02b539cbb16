//! `OVER (w ORDER BY v)`: DataFusion's planner passes over the name (apache/datafusion#26400), so what it stands for is written out.

use super::{key, visit};
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{
    Expr, NamedWindowDefinition, NamedWindowExpr, Query, Select, VisitorMut, WindowSpec, WindowType,
};
use std::ops::ControlFlow;

pub fn write_out_names(statement: &mut Statement) {
    let _: ControlFlow<()> = visit(statement, &mut Windows(Vec::new()));
}

/// The definitions of each query and `SELECT` around, the innermost last.
struct Windows(Vec<Vec<NamedWindowDefinition>>);

/// False if it names a window that is not defined.
fn complete(window: &mut WindowSpec, definitions: &[NamedWindowDefinition]) -> bool {
    // No chain is longer, unless it is a circle.
    for _ in definitions {
        let Some(name) = &window.window_name else { break };
        match definitions
            .iter()
            .find(|definition| key(&definition.0) == key(name))
            .map(|found| found.1.clone())
        {
            None => break,
            Some(NamedWindowExpr::NamedWindow(other)) => window.window_name = Some(other),
            Some(NamedWindowExpr::WindowSpec(base)) => {
                window.window_name = base.window_name;
                window.window_frame = window.window_frame.take().or(base.window_frame);
                if window.partition_by.is_empty() {
                    window.partition_by = base.partition_by;
                }
                if window.order_by.is_empty() {
                    window.order_by = base.order_by;
                }
            }
        }
    }
    window.window_name.is_none()
}

impl VisitorMut for Windows {
    type Break = ();

    /// Its `ORDER BY` may name them, too.
    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<()> {
        self.0.push(query.body.as_select().map(|select| select.named_window.clone()).unwrap_or_default());
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _query: &mut Query) -> ControlFlow<()> {
        self.0.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        let definitions = select.named_window.clone();
        for definition in &mut select.named_window {
            if let NamedWindowExpr::WindowSpec(window) = &mut definition.1
                && !complete(window, &definitions)
                && let Some(unknown) = window.window_name.take()
            {
                definition.1 = NamedWindowExpr::NamedWindow(unknown);
            }
        }
        self.0.push(definitions);
        ControlFlow::Continue(())
    }

    fn post_visit_select(&mut self, _select: &mut Select) -> ControlFlow<()> {
        self.0.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        if let Expr::Function(call) = expr
            && let Some(WindowType::WindowSpec(window)) = &mut call.over
            && !complete(window, self.0.last().map_or(&[], Vec::as_slice))
        {
            // In this form the planner says that it does not know the name.
            call.over = window.window_name.take().map(WindowType::NamedWindow);
        }
        ControlFlow::Continue(())
    }
}
