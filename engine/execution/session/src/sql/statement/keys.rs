//! What DataFusion's SQL planner concludes from keys that are none (`false_keys.rs` of the rules).

use super::visit;
use datafusion::error::Result;
use datafusion::logical_expr::planner::{
    PlannedRelation, RelationPlanner, RelationPlannerContext, RelationPlanning,
};
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{
    Expr, NamedWindowExpr, Select, TableFactor, VisitorMut, WindowFrame, WindowSpec, WindowType,
};
use firesteel_runtime::plans::rules::false_keys::with_true_keys;
use std::cell::Cell;
use std::ops::ControlFlow;

/// These have no frame.
const BY_POSITION: [&str; 8] =
    ["cume_dist", "dense_rank", "lag", "lead", "ntile", "percent_rank", "rank", "row_number"];

thread_local! {
    /// Set while [`TrueKeys`] hands a relation back to the planner, which asks it about that relation once more.
    static IS_HANDED_BACK: Cell<bool> = const { Cell::new(false) };
}

/// Corrects the keys of each relation in a `FROM`.
#[derive(Debug)]
pub struct TrueKeys;

impl RelationPlanner for TrueKeys {
    fn plan_relation(
        &self,
        relation: TableFactor,
        context: &mut dyn RelationPlannerContext,
    ) -> Result<RelationPlanning> {
        if IS_HANDED_BACK.take() {
            return Ok(RelationPlanning::Original(Box::new(relation)));
        }

        IS_HANDED_BACK.set(true);
        let plan = context.plan(relation);
        IS_HANDED_BACK.set(false);
        Ok(RelationPlanning::Planned(Box::new(PlannedRelation::new(with_true_keys(plan?)?, None))))
    }
}

/// Writes out the frame of each window that has an order. The planner would leave out a row's peers if it took that order for a key.
pub fn write_out_frames(statement: &mut Statement) {
    let _: ControlFlow<()> = visit(statement, &mut Frames);
}

struct Frames;

fn write_out(window: &mut WindowSpec) {
    if !window.order_by.is_empty() {
        window.window_frame.get_or_insert_with(WindowFrame::default);
    }
}

impl VisitorMut for Frames {
    type Break = ();

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        if let Expr::Function(call) = expr
            && let Some(WindowType::WindowSpec(window)) = &mut call.over
            && !BY_POSITION.contains(&call.name.to_string().to_lowercase().as_str())
        {
            write_out(window);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        for definition in &mut select.named_window {
            if let NamedWindowExpr::WindowSpec(window) = &mut definition.1 {
                write_out(window);
            }
        }
        ControlFlow::Continue(())
    }
}
