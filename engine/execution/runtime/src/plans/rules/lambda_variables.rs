//! Gives the variables of lambdas indexes that no column has.
//!
//! DataFusion 55 numbers them from the width of the input, and keeps the numbers when it moves a projection or a filter to a wider one.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::LambdaVariable;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::filter::{FilterExec, FilterExecBuilder};
use datafusion::physical_plan::projection::ProjectionExec;
use std::sync::Arc;

/// More than any input has columns.
const STRIDE: usize = 1 << 17;

#[derive(Debug)]
pub struct RenumberLambdaVariables;

fn has_variables(expr: &PhysicalExprRef) -> bool {
    expr.exists(|part| Ok(part.is::<LambdaVariable>())).unwrap_or(false)
}

fn shifted(expr: &PhysicalExprRef, offset: usize) -> Result<PhysicalExprRef> {
    let shift = |part: PhysicalExprRef| {
        let Some(variable) = part.downcast_ref::<LambdaVariable>() else { return Ok(Transformed::no(part)) };
        Ok(Transformed::yes(Arc::new(LambdaVariable::new(
            variable.index() + offset,
            Arc::clone(variable.field()),
        )) as _))
    };
    Arc::clone(expr).transform_up(shift).data()
}

impl PhysicalOptimizerRule for RenumberLambdaVariables {
    fn optimize(&self, plan: Arc<dyn ExecutionPlan>, _: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
        // A lower operator's lambda may end up inside an upper one's, so it gets the greater indexes.
        let mut offset = 0;
        plan.transform_down(|node| {
            if let Some(projection) = node.downcast_ref::<ProjectionExec>()
                && projection.expr().iter().any(|column| has_variables(&column.expr))
            {
                offset += STRIDE;
                let mut columns = projection.expr().to_vec();
                for column in &mut columns {
                    column.expr = shifted(&column.expr, offset)?;
                }
                return Ok(Transformed::yes(Arc::new(ProjectionExec::try_new(
                    columns,
                    Arc::clone(projection.input()),
                )?) as _));
            }

            let Some(filter) =
                node.downcast_ref::<FilterExec>().filter(|filter| has_variables(filter.predicate()))
            else {
                return Ok(Transformed::no(node));
            };
            offset += STRIDE;
            let filter = FilterExecBuilder::from(filter).with_predicate(shifted(filter.predicate(), offset)?);
            Ok(Transformed::yes(Arc::new(filter.build()?) as _))
        })
        .data()
    }

    fn name(&self) -> &str {
        "RenumberLambdaVariables"
    }

    fn schema_check(&self) -> bool {
        true
    }
}
