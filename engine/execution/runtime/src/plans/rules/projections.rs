//! Moves projections towards the scans, as DataFusion's `ProjectionPushdown` does, but for two faults.
//!
//! - It moves a projection that has fewer columns than its input below a filter or a limit. There it is computed for rows that the
//!   query has left out, and may fail for them.
//! - It moves the parts of a nested-loop join's condition that need one side only into that side. It neither renumbers the parameters
//!   of a lambda there, nor sees that a part of a lambda's body needs them.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::ExpressionPlacement;
use datafusion::physical_expr::expressions::LambdaExpr;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::projection_pushdown::ProjectionPushdown;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::execution_plan::replace_children_if_necessary;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::NestedLoopJoinExec;
use datafusion::physical_plan::limit::{GlobalLimitExec, LocalLimitExec};
use datafusion::physical_plan::projection::{
    ProjectionExec, remove_unnecessary_projections, try_embed_projection,
};
use std::sync::Arc;

type Plan = Arc<dyn ExecutionPlan>;

/// Takes the place of DataFusion's rule.
#[derive(Debug)]
pub struct PushDownProjections;

impl PhysicalOptimizerRule for PushDownProjections {
    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        let plan = plan.transform_up(|node| split_join_condition(node, config))?;
        plan.data.transform_down(push_down).data()
    }

    fn name(&self) -> &str {
        "ProjectionPushdown"
    }

    fn schema_check(&self) -> bool {
        true
    }
}

/// Asks DataFusion's rule about the join alone.
fn split_join_condition(node: Plan, config: &ConfigOptions) -> Result<Transformed<Plan>> {
    let Some(condition) = node.downcast_ref::<NestedLoopJoinExec>().and_then(|join| join.filter()) else {
        return Ok(Transformed::no(node));
    };
    if condition.expression().exists(|part| Ok(part.is::<LambdaExpr>()))? {
        return Ok(Transformed::no(node));
    }

    let mut inputs = Vec::from_iter(node.children().into_iter().cloned()).into_iter();
    let without_rows = |input: Plan| Ok(Transformed::yes(Arc::new(EmptyExec::new(input.schema())) as Plan));
    let alone = ProjectionPushdown::new().optimize(node.map_children(without_rows)?.data, config)?;

    alone.transform_up(|part| match part.is::<EmptyExec>().then(|| inputs.next()).flatten() {
        Some(input) => Ok(Transformed::yes(input)),
        None => Ok(Transformed::no(part)),
    })
}

fn push_down(node: Plan) -> Result<Transformed<Plan>> {
    merge_projections(node)?.transform_data(swap_with_input)
}

/// Asks DataFusion's rule about two projections alone, for it would move the merged one on without our checks.
fn merge_projections(node: Plan) -> Result<Transformed<Plan>> {
    let mut merged = Transformed::no(node);
    while let Some(inner) = input_of_projection(&merged.data)
        && let Some(source) = input_of_projection(inner)
    {
        let inner = with_input(inner, Arc::new(EmptyExec::new(source.schema())))?;
        let alone = remove_unnecessary_projections(with_input(&merged.data, inner)?)?.data;
        merged = Transformed::yes(match input_of_projection(&alone) {
            None => Arc::clone(source),
            Some(input) if input.is::<EmptyExec>() => with_input(&alone, Arc::clone(source))?,
            Some(_) => break,
        });
    }
    Ok(merged)
}

fn input_of_projection(node: &Plan) -> Option<&Plan> {
    node.downcast_ref::<ProjectionExec>().map(ProjectionExec::input)
}

fn with_input(projection: &Plan, input: Plan) -> Result<Plan> {
    replace_children_if_necessary(Arc::clone(projection), vec![input])
}

fn swap_with_input(node: Plan) -> Result<Transformed<Plan>> {
    let Some(projection) = node.downcast_ref::<ProjectionExec>() else { return Ok(Transformed::no(node)) };
    if projection.input().is::<ProjectionExec>() {
        return Ok(Transformed::no(node));
    }
    if !computes(projection) {
        return remove_unnecessary_projections(node);
    }

    let input = projection.input();
    if let Some(filter) = input.downcast_ref::<FilterExec>() {
        // The filter copies only the columns that are needed.
        return Ok(try_embed_projection(projection, filter)?.map_or(Transformed::no(node), Transformed::yes));
    }
    if input.fetch().is_some() || input.is::<GlobalLimitExec>() || input.is::<LocalLimitExec>() {
        return Ok(Transformed::no(node));
    }
    remove_unnecessary_projections(node)
}

pub(super) fn computes(projection: &ProjectionExec) -> bool {
    projection.expr().iter().any(|column| column.expr.placement() == ExpressionPlacement::KeepInPlace)
}
