//! Text that a query only groups by. It stays [views](super::views) of Parquet's pages until the rows are grouped, so that one value is
//! copied for each group instead of one for each row.

use super::table::retyped_scan;
use arrow::datatypes::DataType;
use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::{Aggregate, Expr, LogicalPlan, Projection, cast};
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};
use std::sync::Arc;

/// The plan below is rebuilt for each key, which would take long for a `DISTINCT` over thousands of columns.
const KEYS_MAX: usize = 64;

/// Follows each key of a grouping through projections and filters to its scan.
#[derive(Debug)]
pub struct KeysAsViews;

impl OptimizerRule for KeysAsViews {
    fn name(&self) -> &str {
        "keys_as_views"
    }

    fn rewrite(&self, plan: LogicalPlan, _: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        plan.transform_down_with_subqueries(|node| match node {
            // A join's keys would not reach the scan through the cast above the grouping, which costs more than the copies.
            LogicalPlan::Join(_) => Ok(Transformed::new(node, false, TreeNodeRecursion::Jump)),
            _ => with_keys_as_views(node),
        })
    }
}

fn with_keys_as_views(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    let grouping = match &plan {
        LogicalPlan::Aggregate(grouping) if grouping.group_expr.len() <= KEYS_MAX => grouping,
        _ => return Ok(Transformed::no(plan)),
    };
    let (mut input, mut views) = (None, Vec::new());
    for (at, key) in grouping.group_expr.iter().enumerate() {
        if let Some(column) = key.try_as_col()
            && uses(grouping.group_expr.iter().chain(&grouping.aggr_expr), column) == 1
            && let Some(changed) = with_view(input.as_ref().unwrap_or(&*grouping.input), column)?
        {
            input = Some(changed);
            views.push(at);
        }
    }
    let Some(input) = input else { return Ok(Transformed::no(plan)) };
    let grouped =
        Aggregate::try_new(Arc::new(input), grouping.group_expr.clone(), grouping.aggr_expr.clone())?;
    let as_before = |(at, column): (usize, Column)| match views.contains(&at) {
        true => cast(column.clone().into(), DataType::Utf8).alias_qualified(column.relation, column.name),
        false => column.into(),
    };
    let columns = grouped.schema.columns().into_iter().enumerate().map(as_before).collect();
    let grouped = Arc::new(LogicalPlan::Aggregate(grouped));
    Ok(Transformed::yes(LogicalPlan::Projection(Projection::try_new(columns, grouped)?)))
}

/// How many of the expressions may look at the column. By its name alone, since a scan's filters are not always qualified.
fn uses<'a>(exprs: impl IntoIterator<Item = &'a Expr>, column: &Column) -> usize {
    let is_it = |part: &Expr| match part {
        Expr::Column(other) => Ok(other.name == column.name),
        // The columns that a subquery takes from its query are not among its parts.
        Expr::ScalarSubquery(_) | Expr::InSubquery(_) | Expr::Exists(_) | Expr::SetComparison(_) => Ok(true),
        _ => Ok(false),
    };
    exprs.into_iter().filter(|expr| expr.exists(is_it).unwrap_or(true)).count()
}

/// The same plan with this column as views, if it comes from Parquet files and nothing looks at it on its way.
fn with_view(plan: &LogicalPlan, column: &Column) -> Result<Option<LogicalPlan>> {
    let Some(at) = plan.schema().maybe_index_of_column(column) else { return Ok(None) };
    let (input, source) = match plan {
        LogicalPlan::TableScan(scan)
            if uses(&scan.filters, column) == 0 && *plan.schema().field(at).data_type() == DataType::Utf8 =>
        {
            return Ok(retyped_scan(scan, &column.name, &DataType::Utf8View)?.map(LogicalPlan::TableScan));
        }
        LogicalPlan::Filter(filter) if uses([&filter.predicate], column) == 0 => {
            (&filter.input, column.clone())
        }
        LogicalPlan::SubqueryAlias(named) => (&named.input, named.input.schema().qualified_field(at).into()),
        LogicalPlan::Projection(projection) => match projection.expr[at].clone().unalias() {
            Expr::Column(source) if uses(&projection.expr, &source) == 1 => (&projection.input, source),
            _ => return Ok(None),
        },
        _ => return Ok(None),
    };
    with_view(input, &source)?.map(|input| plan.with_new_exprs(plan.expressions(), vec![input])).transpose()
}
