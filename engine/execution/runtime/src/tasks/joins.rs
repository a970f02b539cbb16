//! Joins for a fragment that ran out of memory: by sorting, which spills, instead of by a hash table, which does not.

use datafusion::arrow::compute::SortOptions;
use datafusion::arrow::datatypes::{DataType, Schema};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{JoinSide, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::JoinType;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{LexOrdering, PhysicalExpr, PhysicalSortExpr};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::utils::JoinFilter;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode, SortMergeJoinExec};
use datafusion::physical_plan::projection::{ProjectionExec, ProjectionExpr};
use datafusion::physical_plan::sorts::sort::SortExec;
use firesteel_tuned::join::WordJoinExec;
use std::sync::Arc;

/// Replaces the hash joins that can be replaced: those whose sides are partitioned alike. One that collects a side has been
/// planned for a small side, and a null-aware one has no counterpart.
pub fn joins_by_sorting(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let plan = plan.transform_up(|node| {
        let join = node.downcast_ref().or(node.downcast_ref().map(WordJoinExec::planned));
        let Some(join) = join else { return Ok(Transformed::no(node)) };
        let replaceable = *join.partition_mode() == PartitionMode::Partitioned
            && !join.null_aware
            && join.fetch().is_none()
            && keys_compare(join)?;
        match replaceable.then(|| by_sorting(join)).transpose()?.flatten() {
            Some(replaced) => Ok(Transformed::yes(replaced)),
            None => Ok(Transformed::no(node)),
        }
    })?;
    Ok(plan.data)
}

fn by_sorting(join: &HashJoinExec) -> Result<Option<Arc<dyn ExecutionPlan>>> {
    let (left_keys, right_keys): (Vec<_>, Vec<_>) = join.on().iter().cloned().unzip();
    let (Some(left), Some(right)) = (sorted(join.left(), left_keys), sorted(join.right(), right_keys)) else {
        return Ok(None);
    };
    let filter = match join.filter().map(left_side_first).transpose()? {
        Some(None) => return Ok(None),
        filter => filter.flatten(),
    };
    let merged = SortMergeJoinExec::try_new(
        left,
        right,
        join.on().to_vec(),
        filter,
        *join.join_type(),
        vec![SortOptions::default(); join.on().len()],
        join.null_equality(),
    )?;
    let merged: Arc<dyn ExecutionPlan> = Arc::new(merged);
    let merged = with_columns_of(join, merged)?;
    // What stands above may rely on the order that the hash join keeps.
    Ok(Some(match join.properties().output_ordering() {
        Some(order) => Arc::new(SortExec::new(order.clone(), merged).with_preserve_partitioning(true)),
        None => merged,
    }))
}

/// The same condition over the columns in the order in which a merge join hands them over: all of the left side, then all of the right.
/// (A hash join whose sides have been exchanged lists them the other way round.) `None` where a merge join would not apply it: that
/// leaves out conditions without columns.
fn left_side_first(filter: &JoinFilter) -> Result<Option<JoinFilter>> {
    let columns = filter.column_indices();
    if columns.is_empty() || columns.iter().any(|column| column.side == JoinSide::None) {
        return Ok(None);
    }
    let mut order: Vec<usize> = (0..columns.len()).collect();
    order.sort_by_key(|&at| columns[at].side == JoinSide::Right);
    let mut places = vec![0; columns.len()];
    for (place, &at) in order.iter().enumerate() {
        places[at] = place;
    }
    let expression = Arc::clone(filter.expression()).transform(|part| {
        let Some(column) = part.downcast_ref::<Column>() else { return Ok(Transformed::no(part)) };
        let Some(&place) = places.get(column.index()) else {
            return internal_err!("{column} is no column of the join's condition");
        };
        Ok(Transformed::yes(Arc::new(Column::new(column.name(), place)) as Arc<dyn PhysicalExpr>))
    })?;
    let schema = filter.schema();
    let fields: Vec<_> = order.iter().map(|&at| Arc::clone(&schema.fields()[at])).collect();
    let schema = Schema::new_with_metadata(fields, schema.metadata().clone());
    let columns = order.iter().map(|&at| columns[at].clone()).collect();
    Ok(Some(JoinFilter::new(expression.data, columns, Arc::new(schema))))
}

/// Whether a merge can compare the keys, also across batches, where it knows fewer types; the order of floats is partial.
fn keys_compare(join: &HashJoinExec) -> Result<bool> {
    let schema = join.left().schema();
    for (key, _) in join.on() {
        let known = match key.data_type(&schema)? {
            DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View | DataType::Boolean => true,
            DataType::Binary
            | DataType::LargeBinary
            | DataType::BinaryView
            | DataType::FixedSizeBinary(_) => true,
            DataType::Date32 | DataType::Date64 | DataType::Timestamp(_, None) => true,
            // Semi, anti and mark joins compare in another way.
            DataType::Timestamp(_, Some(_)) => {
                matches!(
                    join.join_type(),
                    JoinType::Inner | JoinType::Left | JoinType::Right | JoinType::Full
                )
            }
            DataType::Decimal128(..) => true,
            integer => integer.is_integer(),
        };
        if !known {
            return Ok(false);
        }
    }
    Ok(true)
}

fn with_columns_of(join: &HashJoinExec, merged: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let Some(columns) = &join.projection else { return Ok(merged) };
    // A hash join may leave columns out by itself.
    let schema = merged.schema();
    let kept = columns.iter().map(|&at| {
        let name = schema.field(at).name();
        ProjectionExpr { expr: Arc::new(Column::new(name, at)) as Arc<dyn PhysicalExpr>, alias: name.clone() }
    });
    Ok(Arc::new(ProjectionExec::try_new(kept.collect::<Vec<_>>(), merged)?))
}

/// Each partition sorted by the keys, in the order that the merge expects.
fn sorted(
    input: &Arc<dyn ExecutionPlan>,
    keys: Vec<Arc<dyn PhysicalExpr>>,
) -> Option<Arc<dyn ExecutionPlan>> {
    let keys = keys.into_iter().map(|expr| PhysicalSortExpr { expr, options: SortOptions::default() });
    let sort = SortExec::new(LexOrdering::new(keys)?, Arc::clone(input)).with_preserve_partitioning(true);
    Some(Arc::new(sort))
}
