//! Steps that only mark a place in a plan, and may have to move up in it.

use crate::scope::by_id;
use datafusion::error::Result;
use datafusion::logical_expr::LogicalPlan;
use datafusion::logical_expr::builder::unnest_with_options;

/// `plan` without a marker that lies below a chain of steps with one input. The chain hands on the `carried` columns from there.
pub(crate) fn without_marker(
    plan: &LogicalPlan,
    marker: &LogicalPlan,
    carried: &[String],
) -> Result<LogicalPlan> {
    with_marker_replaced(plan, marker, marker.inputs()[0], carried)
}

/// The same with `replacement` in the place of the marker and all below it.
pub(crate) fn with_marker_replaced(
    plan: &LogicalPlan,
    marker: &LogicalPlan,
    replacement: &LogicalPlan,
    carried: &[String],
) -> Result<LogicalPlan> {
    let [input] = plan.inputs()[..] else { return Ok(plan.clone()) };
    if std::ptr::eq(plan, marker) {
        return Ok(replacement.clone());
    }

    let input = with_marker_replaced(input, marker, replacement, carried)?;
    if let LogicalPlan::Unnest(unnest) = plan {
        return unnest_with_options(input, unnest.exec_columns.clone(), unnest.options.clone());
    }

    let mut exprs = plan.expressions();
    if let LogicalPlan::Projection(_) = plan {
        let missing = carried.iter().filter(|id| !plan.schema().has_column_with_unqualified_name(id));
        exprs.extend(missing.map(|id| by_id(id)));
    }
    plan.with_new_exprs(exprs, vec![input])
}
