//! Column pruning and the merging of projections, with hash tables. Columns go by their names alone, so one too many may stay.

use super::{fields_of, schema_of};
use datafusion::common::DFSchema;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::{Aggregate, Distinct, Expr, LogicalPlan, Projection, TableScan};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

type Names = HashSet<String>;

pub fn has_subquery(node: &LogicalPlan) -> Result<bool> {
    let found = node.apply_subqueries(|_| Ok(TreeNodeRecursion::Stop))?;
    Ok(found == TreeNodeRecursion::Stop)
}

/// Whether [`prune`] knows all of its nodes.
pub fn applies_to(plan: &LogicalPlan) -> Result<bool> {
    let is_unknown = |node: &LogicalPlan| {
        let is_known = matches!(
            node,
            LogicalPlan::Projection(_)
                | LogicalPlan::Aggregate(_)
                | LogicalPlan::Distinct(Distinct::All(_))
                | LogicalPlan::TableScan(_)
                | LogicalPlan::Filter(_)
                | LogicalPlan::Sort(_)
                | LogicalPlan::Limit(_)
                | LogicalPlan::Join(_)
                | LogicalPlan::Window(_)
                | LogicalPlan::Extension(_)
                | LogicalPlan::Dml(_)
                | LogicalPlan::Copy(_)
                | LogicalPlan::EmptyRelation(_)
        );
        Ok(!is_known || node.inputs().len() > 2 || has_subquery(node)?)
    };
    Ok(!plan.exists(is_unknown)?)
}

pub fn prune(plan: LogicalPlan) -> Result<LogicalPlan> {
    let all = names_of(plan.schema());
    keep(plan, all)
}

fn names_of(schema: &DFSchema) -> Names {
    schema.fields().iter().map(|field| field.name().clone()).collect()
}

fn read_by<'e>(exprs: impl IntoIterator<Item = &'e Expr>) -> Names {
    exprs.into_iter().flat_map(Expr::column_refs).map(|column| column.name.clone()).collect()
}

/// The plan with at least the `required` ones of its columns.
#[recursive::recursive]
fn keep(plan: LogicalPlan, mut required: Names) -> Result<LogicalPlan> {
    match plan {
        LogicalPlan::Projection(Projection { expr, input, schema, .. }) => {
            let kept = expr
                .into_iter()
                .zip(fields_of(&schema))
                .filter(|(_, (_, field))| required.contains(field.name()));
            let (exprs, fields): (Vec<_>, Vec<_>) = kept.unzip();
            let input = keep(Arc::unwrap_or_clone(input), read_by(&exprs))?;
            merged(Projection::try_new_with_schema(exprs, Arc::new(input), schema_of(fields, &schema)?)?)
        }
        LogicalPlan::Aggregate(Aggregate { input, group_expr, aggr_expr, schema, .. }) => {
            let mut fields: Vec<_> = fields_of(&schema).collect();
            let of_values = fields.split_off(fields.len() - aggr_expr.len());
            // An aggregate needs some expression.
            if group_expr.is_empty() && !of_values.iter().any(|(_, field)| required.contains(field.name())) {
                required.extend(of_values.first().map(|(_, field)| field.name().clone()));
            }
            let kept = aggr_expr
                .into_iter()
                .zip(of_values)
                .filter(|(_, (_, field))| required.contains(field.name()));
            let (values, of_values): (Vec<_>, Vec<_>) = kept.unzip();
            fields.extend(of_values);
            let input =
                Arc::new(keep(Arc::unwrap_or_clone(input), read_by(group_expr.iter().chain(&values)))?);
            Aggregate::try_new_with_schema(input, group_expr, values, schema_of(fields, &schema)?)
                .map(LogicalPlan::Aggregate)
        }
        LogicalPlan::TableScan(scan) => {
            let indices = scan
                .projection
                .clone()
                .unwrap_or_else(|| (0..scan.projected_schema.fields().len()).collect());
            let all = indices.into_iter().zip(fields_of(&scan.projected_schema));
            let (indices, fields) = all.filter(|(_, (_, field))| required.contains(field.name())).unzip();
            let projected_schema = schema_of(fields, &scan.projected_schema)?;
            Ok(LogicalPlan::TableScan(TableScan { projection: Some(indices), projected_schema, ..scan }))
        }
        node => {
            let mut of_inputs = required_of_inputs(&node, required).into_iter();
            let node = node.map_children(|input| {
                let required = of_inputs.next().unwrap_or_else(|| names_of(input.schema()));
                keep(input, required).map(Transformed::yes)
            })?;
            match node.data {
                // The others have their input's schema, or have been rebuilt.
                node @ (LogicalPlan::Join(_) | LogicalPlan::Window(_)) => node.recompute_schema(),
                node => Ok(node),
            }
        }
    }
}

/// What a node needs of each input. Nothing if it needs all.
fn required_of_inputs(node: &LogicalPlan, mut required: Names) -> Vec<Names> {
    let (own, inputs) = (read_by(&node.expressions()), node.inputs());
    match node {
        LogicalPlan::Extension(extension) => {
            let fields = node.schema().fields().iter().enumerate();
            let output: Vec<_> =
                fields.filter(|(_, field)| required.contains(field.name())).map(|(index, _)| index).collect();
            let names = |(indices, input): (Vec<usize>, &LogicalPlan)| {
                let passed = indices.into_iter().map(|index| input.schema().field(index).name().clone());
                passed.chain(own.iter().cloned()).collect()
            };
            extension
                .node
                .necessary_children_exprs(&output)
                .into_iter()
                .flatten()
                .zip(inputs)
                .map(names)
                .collect()
        }
        LogicalPlan::Distinct(_) | LogicalPlan::Dml(_) | LogicalPlan::Copy(_) => Vec::new(),
        _ => {
            required.extend(own);
            vec![required; inputs.len()]
        }
    }
}

/// The projection without the one below it where that computes nothing twice, and without itself where it changes nothing.
fn merged(mut outer: Projection) -> Result<LogicalPlan> {
    if let LogicalPlan::Projection(inner) = outer.input.as_ref()
        && let Some(exprs) = inlined(&outer, inner)?
    {
        outer = Projection::try_new_with_schema(exprs, Arc::clone(&inner.input), outer.schema)?;
    }
    let input = outer.input.schema();
    let is_same = outer.expr.len() == input.fields().len()
        && outer.expr.iter().zip(input.columns()).all(|(expr, column)| expr.try_as_col() == Some(&column));
    Ok(if is_same { Arc::unwrap_or_clone(outer.input) } else { LogicalPlan::Projection(outer) })
}

fn inlined(outer: &Projection, inner: &Projection) -> Result<Option<Vec<Expr>>> {
    let mut values = HashMap::new();
    for (expr, field) in inner.expr.iter().zip(inner.schema.fields()) {
        let value = match expr {
            Expr::Alias(alias) if alias.metadata.is_some() => return Ok(None),
            Expr::Alias(alias) => alias.expr.as_ref(),
            expr => expr,
        };
        if values.insert(field.name().as_str(), value).is_some() {
            return Ok(None);
        }
    }
    let mut counts = Default::default();
    outer.expr.iter().for_each(|expr| expr.add_column_ref_counts(&mut counts));
    let is_cheap = |name: &str| matches!(values.get(name), Some(Expr::Column(_) | Expr::Literal(..)));
    if counts.iter().any(|(column, count)| *count > 1 && !is_cheap(column.name())) {
        return Ok(None);
    }
    let inline = |(expr, column): (&Expr, datafusion::common::Column)| {
        let value = expr.clone().transform_up(|part| {
            let value = part.try_as_col().and_then(|column| values.get(column.name()));
            Ok(value.map_or_else(|| Transformed::no(part), |value| Transformed::yes(Expr::clone(value))))
        });
        Ok(match value?.data {
            Expr::Column(same) if same == column => Expr::Column(same),
            value @ Expr::Alias(_) => value,
            value => value.alias_qualified(column.relation, column.name),
        })
    };
    outer.expr.iter().zip(outer.schema.columns()).map(inline).collect::<Result<_>>().map(Some)
}
