//! Keeps the conditions of nested-loop joins whole where they have lambdas.
//!
//! DataFusion 55 moves each part of such a condition that needs only one side below the join. It neither renumbers the parameters of a
//! lambda there, nor sees that a part of a lambda's body needs them.

use crate::plans::rules::Rule;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::expressions::LambdaExpr;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::NestedLoopJoinExec;
use datafusion::physical_plan::projection::remove_unnecessary_projections;
use std::sync::Arc;

/// Wraps the rule that pushes projections down.
#[derive(Debug)]
pub struct WholeLambdas(pub Rule);

fn joins_by_lambda(node: &Arc<dyn ExecutionPlan>) -> Result<bool> {
    match node.downcast_ref::<NestedLoopJoinExec>().and_then(|join| join.filter()) {
        Some(filter) => filter.expression().exists(|part| Ok(part.is::<LambdaExpr>())),
        None => Ok(false),
    }
}

impl PhysicalOptimizerRule for WholeLambdas {
    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        match plan.exists(joins_by_lambda)? {
            // The rule's other half.
            true => plan.transform_down(remove_unnecessary_projections).data(),
            false => self.0.optimize(plan, config),
        }
    }

    fn name(&self) -> &str {
        self.0.name()
    }

    fn schema_check(&self) -> bool {
        self.0.schema_check()
    }
}
