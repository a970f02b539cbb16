//! Moves the conditions that cannot fail below a step that holds back all others, so that they still prune a scan.
//!
//! DataFusion's own rule asks a step only about columns. It takes these conditions further down in its next pass.

use super::guards::fails;
use datafusion::common::DFSchema;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::utils::{conjunction, split_conjunction};
use datafusion::logical_expr::{Expr, Filter, LogicalPlan};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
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
        let LogicalPlan::Filter(Filter { predicate, input: step, .. }) = &plan else {
            return Ok(Transformed::no(plan));
        };
        if !step_of(step).is_some_and(PlansItself::lets_safe_filter_pass) {
            return Ok(Transformed::no(plan));
        }
        let [below] = step.inputs()[..] else { return Ok(Transformed::no(plan)) };

        let conditions = split_conjunction(predicate).into_iter().cloned();
        let (safe, held): (Vec<_>, Vec<_>) =
            conditions.partition(|condition| is_safe(condition, below.schema()));
        if safe.is_empty() {
            return Ok(Transformed::no(plan));
        }

        let step = step.with_new_exprs(step.expressions(), vec![filtered(below.clone(), safe)?])?;
        filtered(step, held).map(Transformed::yes)
    }
}

fn is_safe(condition: &Expr, schema: &DFSchema) -> bool {
    let has_its_columns = condition.column_refs().into_iter().all(|column| schema.has_column(column));
    has_its_columns
        && !condition.is_volatile()
        && condition.exists(|part| Ok(fails(part, schema))).is_ok_and(|may_fail| !may_fail)
}

fn filtered(input: LogicalPlan, conditions: Vec<Expr>) -> Result<LogicalPlan> {
    match conjunction(conditions) {
        Some(predicate) => Filter::try_new(predicate, Arc::new(input)).map(LogicalPlan::Filter),
        None => Ok(input),
    }
}
