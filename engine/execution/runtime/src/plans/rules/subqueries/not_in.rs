//! `NOT IN (subquery)` where there may be NULLs, as it can be spread over tasks.
//!
//! A NULL among the subquery's rows lets nothing pass, and one outside passes only if there are no rows. DataFusion has a join for that,
//! which has to see all rows in one task and holds those of the query in memory, not the subquery's. Here an ordinary anti join looks
//! for equal rows, and a value says whether there are any rows, and NULLs among them.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DFSchema};
use datafusion::error::Result;
use datafusion::logical_expr::expr::InSubquery;
use datafusion::logical_expr::{
    Aggregate, Distinct, Expr, ExprSchemable, LogicalPlan, LogicalPlanBuilder, not_exists, out_ref_col,
    scalar_subquery,
};
use firesteel_optimizer::{kind_of_rows, passing_kinds};
use std::sync::Arc;

/// What the subquery's rows are called.
const ROWS: &str = "__not_in";
const KEY: &str = "__key";
/// The subquery is read twice, so the plan doubles with each `NOT IN` inside another.
const COPIES_MAX: usize = 4;

/// What lets the same rows pass a filter as a `NOT IN` does; `None` if the subquery may have others when it runs a second time.
pub fn by_anti_join(condition: &InSubquery, schema: &DFSchema) -> Result<Option<Expr>> {
    let (value, rows) = (condition.expr.as_ref(), &condition.subquery.subquery);
    let Some(key) = rows.schema().columns().into_iter().next() else { return Ok(None) };
    if !is_plain(value)? || !is_the_same_each_time(rows)? || copies_in(rows)? > COPIES_MAX {
        return Ok(None);
    }
    let key = Expr::Column(key).alias(KEY);
    let keys = LogicalPlanBuilder::from(LogicalPlan::clone(rows)).project([key])?.alias(ROWS)?;
    let outside = Expr::clone(value).transform(|part| match &part {
        Expr::Column(column) => Ok(Transformed::yes(out_ref_col(part.get_type(schema)?, column.clone()))),
        _ => Ok(Transformed::no(part)),
    })?;
    let equal = keys.filter(outside.data.eq(Expr::Column(Column::new(Some(ROWS), KEY))))?.build()?;
    let passes_below = passing_kinds(Expr::clone(value))?;
    let kind = scalar_subquery(Arc::new(kind_of_rows(rows)?));
    Ok(Some(not_exists(Arc::new(equal)).and(kind.lt(passes_below))))
}

/// How many such anti joins it has.
fn copies_in(plan: &LogicalPlan) -> Result<usize> {
    let mut copies = 0;
    plan.apply_with_subqueries(|node| {
        copies += usize::from(matches!(node, LogicalPlan::SubqueryAlias(rows) if rows.alias.table() == ROWS));
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(copies)
}

/// Whether it follows from the columns of its row alone.
pub fn is_plain(value: &Expr) -> Result<bool> {
    let is_more = value.exists(|part| {
        let from_elsewhere = matches!(
            part,
            Expr::OuterReferenceColumn(..) | Expr::ScalarSubquery(_) | Expr::Exists(_) | Expr::InSubquery(_)
        );
        Ok(from_elsewhere || part.is_volatile_node())
    })?;
    Ok(!is_more)
}

/// Whether two runs of a subquery surely have the same rows. Groups and windows may depend on an order, limits do.
pub fn is_the_same_each_time(plan: &LogicalPlan) -> Result<bool> {
    let (mut same, mut computed_from) = (true, std::collections::HashSet::new());
    plan.apply_with_subqueries(|node| {
        let by_row = matches!(
            node,
            LogicalPlan::Projection(_)
                | LogicalPlan::Filter(_)
                | LogicalPlan::Join(_)
                | LogicalPlan::Union(_)
                | LogicalPlan::Distinct(Distinct::All(_))
                | LogicalPlan::SubqueryAlias(_)
                | LogicalPlan::Subquery(_)
                | LogicalPlan::TableScan(_)
                | LogicalPlan::Values(_)
                | LogicalPlan::Unnest(_)
                | LogicalPlan::RecursiveQuery(_)
                | LogicalPlan::EmptyRelation(_)
        );
        let by_row = match node {
            LogicalPlan::Window(window) => window.window_expr.iter().all(is_rank),
            LogicalPlan::Sort(sort) => sort.fetch.is_none(),
            LogicalPlan::Aggregate(aggregate) => has_one_result(aggregate),
            _ if firesteel_operators::step_of(node).is_some_and(|step| step.name() == "Expand") => true,
            // The numbers of rows may differ, which matters only if something above computes with them.
            LogicalPlan::Extension(_) => firesteel_operators::added_columns(node)
                .is_some_and(|added| added.iter().all(|field| !computed_from.contains(field.name()))),
            _ => by_row,
        };
        for expr in node.expressions().into_iter().filter(|expr| !matches!(expr, Expr::Column(_))) {
            computed_from.extend(expr.column_refs().into_iter().map(|column| column.name.clone()));
        }
        same = by_row && !node.expressions().iter().any(Expr::is_volatile);
        Ok(if same { TreeNodeRecursion::Continue } else { TreeNodeRecursion::Stop })
    })?;
    Ok(same)
}

/// Whether it does not matter in which order the rows come.
fn has_one_result(aggregate: &Aggregate) -> bool {
    let is_exact = |expr: &Expr| {
        let Expr::AggregateFunction(call) = expr.clone().unalias_nested().data else { return false };
        let kind = expr.get_type(aggregate.input.schema().as_ref());
        let is_float = kind.map_or(true, |kind| matches!(kind, DataType::Float32 | DataType::Float64));
        match call.func.name() {
            "count" | "min" | "max" | "bool_and" | "bool_or" | "single_value" => true,
            "sum" | "avg" => !is_float,
            _ => false,
        }
    };
    aggregate.aggr_expr.iter().all(is_exact)
}

/// Equal rows share it, in whatever order they come.
fn is_rank(function: &Expr) -> bool {
    let Expr::WindowFunction(call) = function.clone().unalias_nested().data else { return false };
    matches!(call.fun.name(), "rank" | "dense_rank" | "percent_rank" | "cume_dist")
}
