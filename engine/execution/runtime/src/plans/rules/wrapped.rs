//! One of DataFusion's optimizer rules, called through a function of ours. It keeps its name.

use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::LogicalPlan;
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
use std::sync::Arc;

/// Gets the rule that it wraps, and may leave it out.
pub type Rewrite =
    fn(&dyn OptimizerRule, LogicalPlan, &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>>;

pub type LogicalRule = Arc<dyn OptimizerRule + Send + Sync>;

/// A later wrapper stands around an earlier one.
pub fn wrapped(rule: impl OptimizerRule + Send + Sync + 'static, wrappers: &[Rewrite]) -> LogicalRule {
    let wrap = |rule, &rewrite: &Rewrite| Arc::new(Wrapped { rule, rewrite }) as LogicalRule;
    wrappers.iter().fold(Arc::new(rule) as LogicalRule, wrap)
}

#[derive(Debug)]
struct Wrapped {
    rule: LogicalRule,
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
