//! A column that no file has: each row's position in its file, by which deletion vectors name it.

use arrow::datatypes::Schema;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::common::{internal_datafusion_err, internal_err};
use datafusion::datasource::physical_plan::{FileSource, ParquetSource};
use datafusion::error::Result;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_expr::{PhysicalExprRef, ScalarFunctionExpr};
use std::sync::Arc;

/// A BIGINT among a table's columns. DataFusion's own virtual columns do not survive a plan's encoding.
pub const ROW_INDEX: &str = "index of the row in its file";

pub(super) fn is_in(expr: &PhysicalExprRef) -> bool {
    collect_columns(expr).iter().any(|column| column.name() == ROW_INDEX)
}

/// Its place among the table's columns, if the scan gives it.
pub(super) fn column_of(source: &ParquetSource) -> Result<Option<usize>> {
    let Some((index, _)) = source.table_schema().file_schema().column_with_name(ROW_INDEX) else {
        return Ok(None);
    };
    if source.filter().iter().flat_map(collect_columns).any(|column| column.index() == index) {
        return internal_err!("a scan filters by the {ROW_INDEX}");
    }
    Ok(source
        .projection()
        .is_some_and(|projection| projection.column_indices().contains(&index))
        .then_some(index))
}

/// The same scan with the library's `file_row_index()` in the place of that column.
pub(super) fn for_library(source: &ParquetSource, index: usize) -> Result<ParquetSource> {
    let function = datafusion::functions::core::file_row_index();
    let call: PhysicalExprRef =
        Arc::new(ScalarFunctionExpr::try_new(function, Vec::new(), &Schema::empty(), Arc::default())?);
    let replace = |expr: PhysicalExprRef| match expr.downcast_ref::<Column>() {
        Some(column) if column.index() == index => Ok(Transformed::yes(Arc::clone(&call))),
        _ => Ok(Transformed::no(expr)),
    };
    let refused = || internal_datafusion_err!("the library gives no {ROW_INDEX}");
    let projection = source
        .projection()
        .cloned()
        .ok_or_else(refused)?
        .try_map_exprs(|expr| expr.transform_up(replace).data())?;

    let mut unprojected = ParquetSource::new(source.table_schema().clone())
        .with_table_parquet_options(source.table_parquet_options().clone());
    if let Some(filter) = source.filter() {
        unprojected = unprojected.with_predicate(filter);
    }
    let projected = unprojected.try_pushdown_projection(&projection)?;
    projected.and_then(|projected| projected.downcast_ref::<ParquetSource>().cloned()).ok_or_else(refused)
}
