//! `sum(decimal)` beside `count(DISTINCT …)`.
//!
//! DataFusion rewrites it as a sum of sums, which has ten digits more than the plan above it was typed for. So the result is cast back.

use datafusion::common::tree_node::Transformed;
use datafusion::common::{Column, DFSchema};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection, cast};
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};
use std::sync::Arc;

pub fn keeping_types(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    let schema = Arc::clone(plan.schema());
    match rule.rewrite(plan, config)? {
        rewritten if rewritten.transformed => rewritten.map_data(|plan| cast_to(plan, &schema)),
        unchanged => Ok(unchanged),
    }
}

fn cast_to(plan: LogicalPlan, schema: &DFSchema) -> Result<LogicalPlan> {
    let pairs = || plan.schema().iter().zip(schema.fields());
    if pairs().all(|((_, field), wanted)| field.data_type() == wanted.data_type()) {
        return Ok(plan);
    }
    let columns = pairs().map(|((table, field), wanted)| {
        let column = Expr::Column(Column::from((table, field)));
        match field.data_type() == wanted.data_type() {
            true => column,
            false => cast(column, wanted.data_type().clone()).alias_qualified(table.cloned(), field.name()),
        }
    });
    Projection::try_new(columns.collect(), Arc::new(plan)).map(LogicalPlan::Projection)
}
