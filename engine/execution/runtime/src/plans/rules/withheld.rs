//! DataFusion's own rules, kept from plans that they get wrong.

use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::execution::SessionStateBuilder;
use datafusion::logical_expr::{Aggregate, Expr, LogicalPlan};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
use std::sync::Arc;

pub fn with_rules_withheld(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    for rule in &mut builder.optimizer().get_or_insert_default().rules {
        let gets_wrong = match rule.name() {
            "push_down_filter" => is_above_total,
            "eliminate_duplicated_expr" => is_sort,
            _ => continue,
        };
        *rule = Arc::new(Withheld { rule: Arc::clone(rule), gets_wrong });
    }
    builder
}

#[derive(Debug)]
struct Withheld {
    rule: Arc<dyn OptimizerRule + Send + Sync>,
    gets_wrong: fn(&LogicalPlan) -> bool,
}

impl OptimizerRule for Withheld {
    fn name(&self) -> &str {
        self.rule.name()
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        self.rule.apply_order()
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        match (self.gets_wrong)(&plan) {
            true => Ok(Transformed::no(plan)),
            false => self.rule.rewrite(plan, config),
        }
    }
}

/// A total has a row even where there is nothing to add up. DataFusion moves conditions on a group's keys below the aggregate, and takes one
/// without columns (`(SELECT max(b) FROM u) > 5`, `NULL`) for such: below a total it would keep rows from being counted, not the count from
/// the result.
fn is_above_total(plan: &LogicalPlan) -> bool {
    let LogicalPlan::Filter(filter) = plan else { return false };
    match filter.input.as_ref() {
        LogicalPlan::Aggregate(Aggregate { group_expr, .. }) => {
            group_expr.iter().all(|key| matches!(key, Expr::GroupingSet(_)))
        }
        // The rule makes one of both.
        input => is_above_total(input),
    }
}

/// `ORDER BY k, id` loses its `id` where `k` was unique in a table that has been joined since, and the rows are grouped by both.
fn is_sort(plan: &LogicalPlan) -> bool {
    matches!(plan, LogicalPlan::Sort(_))
}
