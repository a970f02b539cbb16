//! Plans with hundreds of columns. DataFusion looks each column up among all others whenever it rebuilds a node, which takes quadratic
//! time. For such plans the rules that do so most are replaced or left out; others keep DataFusion's.

mod coercion;
mod pruning;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, DFSchemaRef, TableReference};
use datafusion::error::Result;
use datafusion::logical_expr::LogicalPlan;
use datafusion::optimizer::{AnalyzerRule, OptimizerConfig, OptimizerRule};
use std::sync::Arc;

/// A node with more columns is wide.
const NARROW_MAX: usize = 256;

type QualifiedField = (Option<TableReference>, arrow::datatypes::FieldRef);

fn is_wide(node: &LogicalPlan) -> bool {
    node.schema().fields().len() > NARROW_MAX
}

fn has_wide_node(plan: &LogicalPlan) -> Result<bool> {
    plan.exists(|node| Ok(is_wide(node)))
}

fn fields_of(schema: &DFSchema) -> impl Iterator<Item = QualifiedField> {
    schema.iter().map(|(table, field)| (table.cloned(), Arc::clone(field)))
}

/// These fields with the metadata of `like`.
fn schema_of(fields: Vec<QualifiedField>, like: &DFSchema) -> Result<DFSchemaRef> {
    DFSchema::new_with_metadata(fields, like.metadata().clone()).map(Arc::new)
}

/// Wraps DataFusion's type coercion.
#[derive(Debug)]
pub struct WideCoercion(pub Arc<dyn AnalyzerRule + Send + Sync>);

impl AnalyzerRule for WideCoercion {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn analyze(&self, plan: LogicalPlan, config: &ConfigOptions) -> Result<LogicalPlan> {
        match has_wide_node(&plan)? {
            true => coercion::node_by_node(plan, &|part| self.0.analyze(part, config)),
            false => self.0.analyze(plan, config),
        }
    }
}

/// A rule without an order walks the plan itself.
fn meets_wide_node(rule: &dyn OptimizerRule, plan: &LogicalPlan) -> Result<bool> {
    if rule.apply_order().is_none() { has_wide_node(plan) } else { Ok(is_wide(plan)) }
}

pub fn skip_if_wide(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    if meets_wide_node(rule, &plan)? { Ok(Transformed::no(plan)) } else { rule.rewrite(plan, config) }
}

pub fn prune_if_wide(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    if !meets_wide_node(rule, &plan)? || !pruning::applies_to(&plan)? {
        return rule.rewrite(plan, config);
    }
    let plan = pruning::prune(plan)?;
    Ok(Transformed::yes(if has_wide_node(&plan)? { plan } else { rule.rewrite(plan, config)?.data }))
}
