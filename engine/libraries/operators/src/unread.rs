//! Steps whose columns nobody reads do not run: `df.withColumn("x", slow(…)).count()`.

use crate::planner::{added_columns, step_of};
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection, lit};
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};
use std::collections::HashSet;
use std::sync::Arc;

#[derive(Debug)]
pub struct UnreadSteps;

fn may_go(node: &LogicalPlan) -> bool {
    step_of(node).is_some_and(|step| step.is_needless_unread())
}

/// The names of all columns that the plan gives or looks at.
fn read(plan: &LogicalPlan) -> Result<HashSet<String>> {
    let mut names: HashSet<String> =
        plan.schema().fields().iter().map(|field| field.name().clone()).collect();
    plan.apply_with_subqueries(|node| {
        node.apply_expressions(|expr| {
            names.extend(expr.column_refs().into_iter().map(|column| column.name.clone()));
            Ok(TreeNodeRecursion::Continue)
        })?;
        use LogicalPlan::{Aggregate, Filter, Join, Limit, Sort, Unnest, Window};
        let is_by_name = matches!(node, LogicalPlan::Projection(_) | Aggregate(_) | Filter(_) | Join(_))
            || matches!(node, Limit(_) | Sort(_) | Unnest(_) | Window(_))
            || step_of(node).is_some();
        // The others take columns by their places, or all of them.
        for input in node.inputs().into_iter().filter(|_| !is_by_name) {
            names.extend(input.schema().fields().iter().map(|field| field.name().clone()));
        }
        if let LogicalPlan::Subquery(inner) = node {
            let outer = inner.outer_ref_columns.iter().filter_map(|column| match column {
                Expr::OuterReferenceColumn(_, column) => Some(column.name.clone()),
                _ => None,
            });
            names.extend(outer);
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(names)
}

impl OptimizerRule for UnreadSteps {
    fn name(&self) -> &str {
        "unread_steps"
    }

    fn rewrite(&self, plan: LogicalPlan, _config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        if !plan.exists(|node| Ok(may_go(node)))? {
            return Ok(Transformed::no(plan));
        }
        let read = read(&plan)?;
        plan.transform_down(|node| {
            let made = added_columns(&node).filter(|_| may_go(&node));
            let (Some(made), [input]) = (made, &node.inputs()[..]) else { return Ok(Transformed::no(node)) };
            if made.iter().any(|field| read.contains(field.name())) {
                return Ok(Transformed::no(node));
            }
            // NULLs keep the schemas above as they are, until the next pass prunes them.
            let mut exprs: Vec<Expr> = input.schema().columns().into_iter().map(Expr::Column).collect();
            for field in made {
                exprs.push(lit(ScalarValue::try_from(field.data_type())?).alias(field.name()));
            }
            let nulls = Projection::try_new(exprs, Arc::new((*input).clone()))?;
            Ok(Transformed::yes(LogicalPlan::Projection(nulls)))
        })
    }
}
