//! Lets the search for a watermark's filters see across stateful operators.
//!
//! An operator has run when the steps above it are resolved. Spark pushes their filters below an aggregation or a join
//! all the same, so a marker above its output keeps the plan that the output stands for.

use crate::scope::by_id;
use arrow::datatypes::FieldRef;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder};
use datafusion::physical_plan::ExecutionPlan;
use firesteel_operators::{PlansItself, step_as};
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct StateOutputMarker {
    /// Has those columns of the output on which a filter may move below the operator.
    pub equivalent: LogicalPlan,
}

impl PlansItself for StateOutputMarker {
    fn name(&self) -> &str {
        "StateOutput"
    }

    fn lets_filter_pass(&self, _column: &str) -> bool {
        true
    }

    fn is_narrow(&self) -> bool {
        true
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(input)
    }
}

/// Stands for the columns that an operator computes from all others. It is never run.
#[derive(Debug)]
pub(super) struct ComputedColumns {
    reads: Vec<String>,
    makes: Vec<FieldRef>,
}

impl PlansItself for ComputedColumns {
    fn name(&self) -> &str {
        "ComputedColumns"
    }

    fn reads(&self) -> Vec<String> {
        self.reads.clone()
    }

    fn makes(&self) -> Vec<FieldRef> {
        self.makes.clone()
    }

    fn is_needless_unread(&self) -> bool {
        true
    }

    fn lets_filter_pass(&self, _column: &str) -> bool {
        true
    }

    fn operator(&self, _input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        datafusion::common::internal_err!("the stand-in for a stateful operator cannot run")
    }
}

/// Whether a step that may drop rows lies above an operator's output.
pub(super) fn has_filtered_output(plan: &LogicalPlan) -> Result<bool> {
    plan.exists(|node| match node {
        LogicalPlan::Filter(_) | LogicalPlan::Join(_) | LogicalPlan::Unnest(_) => {
            node.exists(|below| Ok(step_as::<StateOutputMarker>(below).is_some()))
        }
        _ => Ok(false),
    })
}

/// The plan as Spark's optimizer sees it, with each marked output replaced by what it stands for.
pub(super) fn across_operators(plan: LogicalPlan) -> Result<LogicalPlan> {
    let plan = plan.transform_down(|node| {
        let Some(marker) = step_as::<StateOutputMarker>(&node) else { return Ok(Transformed::no(node)) };
        let (wanted, given) = (node.schema().fields(), marker.equivalent.schema());

        let missing = wanted.iter().filter(|field| !given.has_column_with_unqualified_name(field.name()));
        let reads = given.fields().iter().map(|field| field.name().clone()).collect();
        let whole =
            ComputedColumns { reads, makes: missing.cloned().collect() }.above(marker.equivalent.clone())?;
        let columns = wanted.iter().map(|field| by_id(field.name()));
        Ok(Transformed::yes(LogicalPlanBuilder::from(whole).project(columns)?.build()?))
    })?;
    Ok(plan.data)
}
