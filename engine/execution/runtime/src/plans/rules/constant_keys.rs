//! A join's key may simplify to a constant, as `a IS NULL` does for a column without NULLs. DataFusion drops such a key when it joins
//! the tables anew, and with it the condition. So it goes back into the join's filter.

use datafusion::common::NullEquality;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{LogicalPlan, Operator, binary_expr};
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};

pub fn into_the_filter(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    rule.rewrite(plan, config)?.transform_data(|plan| {
        let mut join = match plan {
            LogicalPlan::Join(join) if !join.null_aware => join,
            plan => return Ok(Transformed::no(plan)),
        };
        let equals = match join.null_equality {
            NullEquality::NullEqualsNothing => Operator::Eq,
            NullEquality::NullEqualsNull => Operator::IsNotDistinctFrom,
        };

        let constant =
            join.on.extract_if(.., |(left, right)| !left.any_column_refs() || !right.any_column_refs());
        let moved = Vec::from_iter(
            constant.map(|(left, right)| binary_expr(left.unalias(), equals, right.unalias())),
        );
        let is_changed = !moved.is_empty();
        join.filter = conjunction(moved.into_iter().chain(join.filter));
        Ok(Transformed::new_transformed(LogicalPlan::Join(join), is_changed))
    })
}
