//! `SELECT a + 1 AS a FROM (SELECT a + 1 AS a …)`.
//!
//! DataFusion keeps only one of two projections that are written alike (apache/datafusion#24686). That is wrong where they give a
//! name of their input another meaning. While its rule runs, such expressions have an inner alias that no other has.

use datafusion::common::tree_node::{Transformed, TreeNodeRecursion};
use datafusion::common::{Column, DFSchema};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan};
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};

const MARK: &str = "shadowing expression ";

pub fn keeping_both(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    let mut shadowing = 0;
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::Projection(projection) = node {
            shadowing +=
                usize::from(projection.expr.iter().any(|expr| shadows(expr, projection.input.schema())));
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    if shadowing < 2 {
        return rule.rewrite(plan, config);
    }

    let mut marks = 0;
    let marked = change_aliased(plan, |expr, input| {
        if shadows(expr, input)
            && let Expr::Alias(alias) = expr
        {
            marks += 1;
            *alias.expr = std::mem::take(&mut *alias.expr).alias(format!("{MARK}{marks}"));
        }
    })?;
    rule.rewrite(marked, config)?.map_data(|plan| change_aliased(plan, |expr, _| unmark(expr)))
}

fn shadows(expr: &Expr, input: &DFSchema) -> bool {
    let Expr::Alias(alias) = expr else { return false };
    let own = Column::new(alias.relation.clone(), &alias.name);
    alias.expr.try_as_col() != Some(&own)
        && input.iter().any(|(table, field)| table == own.relation.as_ref() && *field.name() == own.name)
}

fn unmark(expr: &mut Expr) {
    if let Expr::Alias(outer) = expr
        && let Expr::Alias(inner) = outer.expr.as_mut()
        && inner.name.starts_with(MARK)
    {
        *outer.expr = std::mem::take(&mut *inner.expr);
    }
}

/// `change` gets each expression of a projection and its input, and keeps name and type.
fn change_aliased(plan: LogicalPlan, mut change: impl FnMut(&mut Expr, &DFSchema)) -> Result<LogicalPlan> {
    let changed = plan.transform_up_with_subqueries(|node| {
        let LogicalPlan::Projection(mut projection) = node else { return Ok(Transformed::no(node)) };
        projection.expr.iter_mut().for_each(|expr| change(expr, projection.input.schema()));
        Ok(Transformed::yes(LogicalPlan::Projection(projection)))
    })?;
    Ok(changed.data)
}
