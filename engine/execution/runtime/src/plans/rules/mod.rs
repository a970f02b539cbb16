//! Rules for what SQL means where DataFusion plans something else: for every process that plans, be it one of a cluster or alone.

pub mod arithmetic;
pub mod balanced;
pub mod casts;
pub mod columns_first;
mod distinct_sums;
mod empty_sets;
mod false_keys;
mod forward_only;
pub mod frames;
pub mod guards;
mod in_lists;
mod join_lambdas;
mod lambda_variables;
pub mod null_safe;
pub mod offsets;
pub mod orders;
pub mod own_aggregates;
pub mod same_names;
pub mod set_operations;
pub mod subqueries;
pub mod sum;

mod promised;
mod safe_filters;
mod simplifier;
mod top_groups;
pub mod unsure;
mod wide;
pub mod withheld;
mod wrapped;

use crate::session::before_exchanges;
use datafusion::execution::SessionStateBuilder;
use datafusion::optimizer::{Analyzer, AnalyzerRule};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use std::sync::Arc;

type Rule = Arc<dyn PhysicalOptimizerRule + Send + Sync>;

/// The functions that plans of [`with_rules`] call: for every process that runs them, too.
pub fn with_functions(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    promised::replace(builder.scalar_functions().get_or_insert_default());
    own_aggregates::replace(builder.aggregate_functions().get_or_insert_default());
    builder
        .scalar_functions()
        .get_or_insert_default()
        .extend(arithmetic::functions().chain(casts::functions()));
    builder
}

/// For a builder that has all of DataFusion's own rules.
pub fn with_rules(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    let physical = &mut builder.physical_optimizers().get_or_insert_default().rules;
    *physical = offsets::apart(join_lambdas::guarded(same_names::guarded(std::mem::take(physical))));
    *physical = top_groups::replaced(std::mem::take(physical));
    physical.insert(0, Arc::new(lambda_variables::RenumberLambdaVariables));
    let check = physical.iter().position(|rule| rule.name() == "SanityCheckPlan").unwrap_or(physical.len());
    physical.insert(check, Arc::new(orders::RestoreSorts));
    physical.insert(0, Arc::new(crate::files::limited::WholeBelowLimits));
    // Before all others, which would take long.
    builder.analyzer().get_or_insert_default().rules.insert(0, Arc::new(balanced::BalancedConditions));
    let builder = distinct_sums::with_types_kept(builder);
    let builder =
        withheld::with_rules_withheld(columns_first::with_columns_first(wide::with_wide_plans(builder)));
    let builder = false_keys::with_false_keys_hidden(builder);
    let builder = wrapped::wrap_rules(builder, &[("simplify_expressions", simplifier::simplify_with_masks)]);
    before_exchanges(firesteel_optimizer::with_settled_sides(builder), Arc::new(unsure::KnowLess))
        .with_analyzer_rule(Arc::new(empty_sets::EmptySets))
        .with_analyzer_rule(Arc::new(own_aggregates::OwnAggregates))
        .with_analyzer_rule(Arc::new(set_operations::CountedSets))
        .with_analyzer_rule(Arc::new(subqueries::lateral::LateralJoins))
        .with_analyzer_rule(Arc::new(subqueries::conditions::Conditions))
        .with_analyzer_rule(Arc::new(arithmetic::NoWrapAround))
        .with_analyzer_rule(Arc::new(casts::LossyCasts))
        .with_analyzer_rule(Arc::new(null_safe::NullSafeKeys))
        .with_analyzer_rule(Arc::new(in_lists::ComputedInLists))
        .with_optimizer_rule(Arc::new(safe_filters::PushDownSafeFilters))
        .with_optimizer_rule(Arc::new(guards::Guards))
}

/// The rules that may not have seen a subplan yet when decorrelation materializes it.
pub fn rules_after_materializing(all: &Analyzer) -> Analyzer {
    let first = subqueries::conditions::Conditions.name();
    Analyzer::with_rules(all.rules.iter().skip_while(|rule| rule.name() != first).cloned().collect())
}
