//! One of DataFusion's optimizer rules, called through a function of ours. It keeps its name and its place.

use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::execution::SessionStateBuilder;
use datafusion::logical_expr::LogicalPlan;
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
use std::sync::Arc;

/// Gets the rule that it wraps, and may leave it out.
pub type Rewrite =
    fn(&dyn OptimizerRule, LogicalPlan, &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>>;

/// Wraps the rules of these names. A later wrapper stands around an earlier one.
pub fn wrap_rules(mut builder: SessionStateBuilder, wrappers: &[(&str, Rewrite)]) -> SessionStateBuilder {
    for rule in &mut builder.optimizer().get_or_insert_default().rules {
        if let Some(&(_, rewrite)) = wrappers.iter().find(|(name, _)| *name == rule.name()) {
            *rule = Arc::new(Wrapped { rule: Arc::clone(rule), rewrite });
        }
    }
    builder
}

#[derive(Debug)]
struct Wrapped {
    rule: Arc<dyn OptimizerRule + Send + Sync>,
    rewrite: Rewrite,
}

impl OptimizerRule for Wrapped {
    fn name(&self) -> &str {
        self.rule.name()
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        self.rule.apply_order()
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        (self.rewrite)(self.rule.as_ref(), plan, config)
    }
}
