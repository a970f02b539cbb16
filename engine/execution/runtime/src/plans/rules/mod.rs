//! Rules for what SQL means where DataFusion plans something else: for every process that plans, be it one of a cluster or alone.
//!
//! `engine/src/rules.rs` puts them in order.

pub mod aggregates;
pub mod arithmetic;
pub mod balanced;
pub mod casts;
pub mod columns_first;
pub mod constant_keys;
pub mod distinct_sums;
pub mod empty_sets;
pub mod false_keys;
mod forward_only;
pub mod frames;
pub mod hidden_values;
pub mod in_lists;
pub mod inferred;
pub mod lambda_variables;
pub mod null_peers;
pub mod null_safe;
pub mod offsets;
pub mod ordered_scans;
pub mod orders;
pub mod own_aggregates;
pub mod projections;
pub mod repeated_keys;
pub mod safe_filters;
pub mod same_names;
pub mod set_operations;
pub mod shadows;
pub mod simplifier;
pub mod subqueries;
pub mod sum;
pub mod thresholds;
pub mod top_groups;
pub mod unsure;
pub mod wide;
pub mod withheld;
pub mod wrapped;

use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::execution::SessionStateBuilder;
use datafusion::optimizer::{Analyzer, AnalyzerRule};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use firesteel_expressions::LazyKind;
use std::sync::Arc;

pub type Rule = Arc<dyn PhysicalOptimizerRule + Send + Sync>;

/// The functions that these rules put into plans: for every process that runs them, too.
pub fn with_functions(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    own_aggregates::replace(builder.aggregate_functions().get_or_insert_default());
    builder.scalar_functions().get_or_insert_default().extend(
        arithmetic::functions()
            .chain(casts::functions())
            .chain([LazyKind::Case.function(), hidden_values::function()]),
    );
    builder
}

/// The rules that may not have seen a subplan yet when decorrelation materializes it.
pub fn rules_after_materializing(all: &Analyzer) -> Result<Analyzer> {
    let first = subqueries::conditions::Conditions.name();
    match all.rules.iter().position(|rule| rule.name() == first) {
        Some(at) => Ok(Analyzer::with_rules(all.rules[at..].to_vec())),
        None => internal_err!("this session lacks the analyzer rule {first}"),
    }
}
