//! Moves the conditions that cannot fail below a step that holds back the others on their columns, so that they still prune a scan.
//!
//! DataFusion's own rule asks a step only about columns. It takes these conditions further down in its next pass.

use datafusion::common::DFSchema;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::utils::{conjunction, split_conjunction};
use datafusion::logical_expr::{Expr, Filter, LogicalPlan};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
use firesteel_expressions::may_fail;
use firesteel_operators::{PlansItself, step_of};
use std::sync::Arc;

#[derive(Debug)]
pub struct PushDownSafeFilters;

impl OptimizerRule for PushDownSafeFilters {
    fn name(&self) -> &str {
        "push_down_safe_filters"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::TopDown)
    }

    fn rewrite(&self, plan: LogicalPlan, _config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let LogicalPlan::Filter(Filter { predicate, input, .. }) = &plan else {
            return Ok(Transformed::no(plan));
        };

        let mut held = Vec::new();
        let mut below = LogicalPlan::clone(input);
        let conditions = split_conjunction(predicate);
        for condition in &conditions {
            match pushed(condition, &below)? {
                Some(changed) => below = changed,
                None => held.push(Expr::clone(condition)),
            }
        }

        if held.len() == conditions.len() {
            return Ok(Transformed::no(plan));
        }
        filtered(below, held).map(Transformed::yes)
    }
}

/// `plan` with the condition below its last such step. `None` if the condition comes to none, or may fail.
#[recursive::recursive]
fn pushed(condition: &Expr, plan: &LogicalPlan) -> Result<Option<LogicalPlan>> {
    let is_step = step_of(plan).is_some_and(PlansItself::lets_safe_filter_pass);
    let keeps_values = match plan {
        LogicalPlan::Projection(projection) => {
            projection.expr.iter().all(|expr| matches!(expr, Expr::Column(_)))
        }
        LogicalPlan::Filter(_) => true,
        _ => is_step,
    };
    let [input] = plan.inputs()[..] else { return Ok(None) };
    if !keeps_values || !is_safe(condition, input.schema()) {
        return Ok(None);
    }

    let input = match pushed(condition, input)? {
        Some(changed) => changed,
        None if is_step => filtered(input.clone(), vec![condition.clone()])?,
        None => return Ok(None),
    };
    plan.with_new_exprs(plan.expressions(), vec![input]).map(Some)
}

fn is_safe(condition: &Expr, schema: &DFSchema) -> bool {
    let has_its_columns = condition.column_refs().into_iter().all(|column| schema.has_column(column));
    has_its_columns && !condition.is_volatile() && !may_fail(condition, schema)
}

fn filtered(input: LogicalPlan, conditions: Vec<Expr>) -> Result<LogicalPlan> {
    match conjunction(conditions) {
        Some(predicate) => Filter::try_new(predicate, Arc::new(input)).map(LogicalPlan::Filter),
        None => Ok(input),
    }
}
