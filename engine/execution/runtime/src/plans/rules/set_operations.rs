//! `INTERSECT ALL` and `EXCEPT ALL`, which count how often a row is there.
//!
//! DataFusion plans a semi or anti join, as without ALL: one equal row on the other side stands for all of them. Here equal rows are
//! numbered on both sides, and the numbers are joined, too: the third of its kind only finds the other side's third.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{JoinType, NullEquality};
use datafusion::error::Result;
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::{
    Distinct, Expr, ExprFunctionExt, Join, JoinConstraint, LogicalPlan, LogicalPlanBuilder, col,
};
use datafusion::optimizer::AnalyzerRule;
use firesteel_operators::few_partition_keys;
use std::sync::Arc;

const LEFT_NUMBER: &str = "__nth_on_the_left";
const RIGHT_NUMBER: &str = "__nth_on_the_right";

#[derive(Debug)]
pub struct CountedSets;

impl AnalyzerRule for CountedSets {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        Ok(plan.transform_up_with_subqueries(by_number)?.data)
    }

    fn name(&self) -> &str {
        "counted_sets"
    }
}

/// The planner leaves no other mark of ALL than that the left side may have a row twice. (If it cannot, both mean the same.) Joins of other
/// origin do not take NULLs for equal.
fn is_counted(join: &Join) -> bool {
    matches!(join.join_type, JoinType::LeftSemi | JoinType::LeftAnti)
        && join.null_equality == NullEquality::NullEqualsNull
        && join.filter.is_none()
        && join.on.len() == join.left.schema().fields().len()
        && !matches!(join.left.as_ref(), LogicalPlan::Distinct(Distinct::All(_)))
}

fn by_number(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    let LogicalPlan::Join(join) = plan else { return Ok(Transformed::no(plan)) };
    if !is_counted(&join) {
        return Ok(Transformed::no(LogicalPlan::Join(join)));
    }
    let columns = join.left.schema().columns();
    let (left_keys, right_keys): (Vec<Expr>, Vec<Expr>) = join.on.iter().cloned().unzip();
    let left = numbered(&join.left, left_keys, LEFT_NUMBER)?;
    let right = numbered(&join.right, right_keys, RIGHT_NUMBER)?;
    let mut on = join.on;
    on.push((col(LEFT_NUMBER), col(RIGHT_NUMBER)));
    let join = Join::try_new(
        Arc::new(left),
        Arc::new(right),
        on,
        None,
        join.join_type,
        JoinConstraint::On,
        NullEquality::NullEqualsNull,
        false,
    )?;
    let rows = LogicalPlanBuilder::from(LogicalPlan::Join(join)).project(columns)?.build()?;
    Ok(Transformed::yes(rows))
}

/// The rows, each with its number among those that have the same keys.
fn numbered(rows: &LogicalPlan, keys: Vec<Expr>, name: &str) -> Result<LogicalPlan> {
    let number = row_number().partition_by(few_partition_keys(keys)).build()?.alias(name);
    LogicalPlanBuilder::from(LogicalPlan::clone(rows)).window([number])?.build()
}
