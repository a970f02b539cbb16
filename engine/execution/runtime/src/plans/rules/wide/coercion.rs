//! DataFusion's type coercion, given a few expressions of a wide node at a time, over only the columns that they read.

use super::{QualifiedField, fields_of, is_wide, pruning, schema_of};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchemaRef, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::logical_expr::{Aggregate, EmptyRelation, Expr, LogicalPlan, Projection};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

const CHUNK: usize = 16;

type Rule<'a> = &'a dyn Fn(LogicalPlan) -> Result<LogicalPlan>;

pub fn node_by_node(plan: LogicalPlan, rule: Rule<'_>) -> Result<LogicalPlan> {
    Ok(plan.transform_up(|node| coerce(node, rule).map(Transformed::yes))?.data)
}

fn coerce(node: LogicalPlan, rule: Rule<'_>) -> Result<LogicalPlan> {
    if !is_wide(&node) || pruning::has_subquery(&node)? {
        return alone(node, rule);
    }
    match node {
        LogicalPlan::Projection(Projection { expr, input, schema, .. }) => {
            let projection = |exprs, input| Projection::try_new(exprs, input).map(LogicalPlan::Projection);
            let (exprs, fields) = in_chunks(&expr, &input, projection, rule)?;
            Projection::try_new_with_schema(exprs, input, schema_of(fields, &schema)?)
                .map(LogicalPlan::Projection)
        }
        LogicalPlan::Aggregate(Aggregate { input, group_expr, aggr_expr, schema, .. })
            if !group_expr.iter().any(|key| matches!(key, Expr::GroupingSet(_))) =>
        {
            let keys =
                |exprs, input| Aggregate::try_new(input, exprs, Vec::new()).map(LogicalPlan::Aggregate);
            let values =
                |exprs, input| Aggregate::try_new(input, Vec::new(), exprs).map(LogicalPlan::Aggregate);
            let (keys, mut fields) = in_chunks(&group_expr, &input, keys, rule)?;
            let (values, more) = in_chunks(&aggr_expr, &input, values, rule)?;
            fields.extend(more);
            Aggregate::try_new_with_schema(input, keys, values, schema_of(fields, &schema)?)
                .map(LogicalPlan::Aggregate)
        }
        node => alone(node, rule),
    }
}

/// Applies the rule to a node without its inputs, which have had their turn.
fn alone(node: LogicalPlan, rule: Rule<'_>) -> Result<LogicalPlan> {
    let mut inputs = Vec::new();
    let node = node.map_children(|input| {
        let stand_in = empty(Arc::clone(input.schema()));
        inputs.push(input);
        Ok(Transformed::yes(stand_in))
    })?;
    let node = rule(node.data)?;
    if inputs.is_empty() {
        return Ok(node);
    }
    // The rule may have put projections in between.
    let mut inputs = inputs.into_iter();
    let whole = node.transform_up(|part| match part {
        LogicalPlan::EmptyRelation(_) => inputs
            .next()
            .map(Transformed::yes)
            .ok_or_else(|| internal_datafusion_err!("coercion has added an input")),
        part => Ok(Transformed::no(part)),
    });
    Ok(whole?.data)
}

/// The expressions after the rule, and their fields. `node` makes a node of some of them.
fn in_chunks(
    exprs: &[Expr],
    input: &LogicalPlan,
    node: impl Fn(Vec<Expr>, Arc<LogicalPlan>) -> Result<LogicalPlan>,
    rule: Rule<'_>,
) -> Result<(Vec<Expr>, Vec<QualifiedField>)> {
    let columns: Vec<_> = fields_of(input.schema()).collect();
    let mut by_name = HashMap::<&str, Vec<usize>>::new();
    for (index, (_, field)) in columns.iter().enumerate() {
        by_name.entry(field.name()).or_default().push(index);
    }
    let (mut coerced, mut fields) = (Vec::new(), Vec::new());
    for chunk in exprs.chunks(CHUNK) {
        let read = chunk.iter().flat_map(Expr::column_refs).filter_map(|column| by_name.get(column.name()));
        let read: BTreeSet<usize> = read.flatten().copied().collect();
        let schema =
            schema_of(read.into_iter().map(|index| columns[index].clone()).collect(), input.schema())?;
        let part = rule(node(chunk.to_vec(), Arc::new(empty(schema)))?)?;
        coerced.extend(part.expressions());
        fields.extend(fields_of(part.schema()));
    }
    Ok((coerced, fields))
}

fn empty(schema: DFSchemaRef) -> LogicalPlan {
    LogicalPlan::EmptyRelation(EmptyRelation { produce_one_row: false, schema })
}
