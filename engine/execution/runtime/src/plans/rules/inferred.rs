//! DataFusion copies a condition on a join's key to the other side. One that may fail would get there without a guard that stands further
//! below: `(SELECT * FROM t WHERE b <> 0) t JOIN r ON t.b = r.k WHERE 10 / t.b > 5`. Such a key is hidden behind an alias meanwhile.

use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{Expr, Join, LogicalPlan};
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};
use firesteel_expressions::may_fail;

const HIDDEN: &str = "guarded key";

pub fn except_from_guarded_keys(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    let guarded = guarded_keys(&plan);
    if guarded.is_empty() {
        return rule.rewrite(plan, config);
    }

    let hide = |key: Expr| match key.try_as_col() {
        Some(column) if guarded.contains(column) => key.alias(HIDDEN),
        _ => key,
    };
    let reveal = |key: Expr| match key {
        Expr::Alias(alias) if alias.name == HIDDEN => *alias.expr,
        key => key,
    };
    rule.rewrite(with_keys(plan, &hide)?, config)?.map_data(|plan| with_keys(plan, &reveal))
}

/// Of a join, which may be below filters.
fn guarded_keys(mut plan: &LogicalPlan) -> Vec<Column> {
    let mut conditions = Vec::new();
    while let LogicalPlan::Filter(filter) = plan {
        conditions.push(&filter.predicate);
        plan = &filter.input;
    }
    let LogicalPlan::Join(Join { left, right, on, filter, .. }) = plan else { return Vec::new() };

    let mut guarded = Vec::new();
    for term in conditions.into_iter().chain(filter).flat_map(split_conjunction) {
        let columns = term.column_refs();
        for (key, side) in on.iter().flat_map(|(one, other)| [(one, left), (other, right)]) {
            let key = key.try_as_col().filter(|key| columns.contains(key));
            guarded
                .extend(key.filter(|key| may_fail(term, side.schema()) && is_filtered(side, key)).cloned());
        }
    }
    guarded
}

/// Whether a filter in the plan reads this column, perhaps under another name.
#[recursive::recursive]
fn is_filtered(plan: &LogicalPlan, column: &Column) -> bool {
    let Some(index) = plan.schema().maybe_index_of_column(column) else { return false };
    let at_same_place =
        |input: &LogicalPlan| is_filtered(input, &input.schema().qualified_field(index).into());

    match plan {
        LogicalPlan::Filter(filter) if filter.predicate.column_refs().contains(column) => true,
        LogicalPlan::Projection(projection) => {
            let sources = Vec::from_iter(projection.expr[index].column_refs());
            matches!(sources[..], [source] if is_filtered(&projection.input, source))
        }
        LogicalPlan::SubqueryAlias(_) | LogicalPlan::Union(_) => plan.inputs().into_iter().any(at_same_place),
        _ => plan.inputs().into_iter().any(|input| is_filtered(input, column)),
    }
}

fn with_keys(plan: LogicalPlan, change: &dyn Fn(Expr) -> Expr) -> Result<LogicalPlan> {
    match plan {
        LogicalPlan::Filter(_) => {
            Ok(plan.map_children(|input| with_keys(input, change).map(Transformed::yes))?.data)
        }
        LogicalPlan::Join(mut join) => {
            join.on = join.on.into_iter().map(|(left, right)| (change(left), change(right))).collect();
            Ok(LogicalPlan::Join(join))
        }
        plan => Ok(plan),
    }
}
