//! Every rule of planning in the order in which it runs, DataFusion's own included. A test fails when DataFusion's lists change.
//!
//! A wrapper repairs the rule inside it, and its module says what goes wrong without it. Between the logical and the physical rules
//! come those that go by estimates (`firesteel_optimizer::improve`), and then `firesteel_expressions::lowered`.

use datafusion::execution::SessionStateBuilder;
use datafusion::optimizer::AnalyzerRule;
use datafusion::optimizer::analyzer::resolve_grouping_function::ResolveGroupingFunction;
use datafusion::optimizer::analyzer::type_coercion::TypeCoercion;
use datafusion::{optimizer as logical, physical_optimizer as physical};
use firesteel_expressions::{FoldDeepExpressions, Guards, LazyConditionals};
use firesteel_runtime::plans::physical::LocalPlanner;
use firesteel_runtime::plans::rules::wrapped::{LogicalRule, wrapped};
use firesteel_runtime::plans::rules::{
    Rule as PhysicalRule, aggregates, arithmetic, balanced, casts, columns_first, constant_keys,
    distinct_sums, empty_sets, false_keys, hidden_values, in_lists, inferred, lambda_variables, null_peers,
    null_safe, offsets, ordered_scans, orders, own_aggregates, projections, repeated_keys, safe_filters,
    same_names, set_operations, shadows, simplifier, subqueries, thresholds, top_groups, unsure, wide,
    withheld,
};
use firesteel_runtime::plans::{limits, nested_keys, optimized, partitions};
use firesteel_runtime::serde;
use firesteel_sources::PlanTarget;
use std::sync::Arc;

/// DataFusion's rules that are in no list, so that no setting turns them on.
pub const LEFT_OUT: [&str; 3] = [
    // On its way down, `r.field` would pass by a projection that gives another column's name a new value.
    "extract_leaf_expressions",
    "push_down_leaf_projections",
    // It panics for a window that is ordered by its partition's key, and for a rank below 1.
    "WindowTopN",
];

pub fn with_rules(builder: SessionStateBuilder, target: PlanTarget) -> SessionStateBuilder {
    let builder = match target {
        PlanTarget::ThisProcess => builder.with_query_planner(Arc::new(LocalPlanner)),
        PlanTarget::Executors => builder,
    };
    builder
        .with_analyzer_rules(analyzer_rules(target))
        .with_optimizer_rules(optimizer_rules())
        .with_physical_optimizer_rules(physical_rules(target))
}

/// These run once, and settle what a query means.
pub fn analyzer_rules(target: PlanTarget) -> Vec<Arc<dyn AnalyzerRule + Send + Sync>> {
    let mut rules: Vec<Arc<dyn AnalyzerRule + Send + Sync>> = vec![
        // Before all others, which would take long.
        Arc::new(balanced::BalancedConditions),
        Arc::new(FoldDeepExpressions),
        Arc::new(ResolveGroupingFunction::new()),
        Arc::new(wide::WideCoercion(Arc::new(TypeCoercion::new()))),
        Arc::new(firesteel_jdbc::read::CollatedSubqueries),
        Arc::new(empty_sets::EmptySets),
        Arc::new(hidden_values::HiddenValues),
        Arc::new(own_aggregates::OwnAggregates),
        Arc::new(set_operations::CountedSets),
        Arc::new(subqueries::lateral::LateralJoins),
        // From here on they run again for each subplan that this rule materializes.
        Arc::new(subqueries::conditions::Conditions),
        Arc::new(arithmetic::NoWrapAround),
        Arc::new(casts::LossyCasts),
        Arc::new(null_safe::NullSafeKeys),
        Arc::new(in_lists::ComputedInLists),
    ];
    if target == PlanTarget::Executors {
        rules.push(Arc::new(subqueries::values::ValueSubqueries));
        rules.push(Arc::new(serde::FilterOfWindows));
    }
    rules.push(Arc::new(LazyConditionals));
    rules
}

/// These run in several passes, until the plan stays as it is.
pub fn optimizer_rules() -> Vec<LogicalRule> {
    vec![
        Arc::new(logical::rewrite_set_comparison::RewriteSetComparison::new()),
        Arc::new(logical::optimize_unions::OptimizeUnions::new()),
        Arc::new(logical::unions_to_filter::UnionsToFilter::new()),
        wrapped(
            logical::simplify_expressions::SimplifyExpressions::new(),
            &[simplifier::simplify_with_masks, constant_keys::into_the_filter],
        ),
        wrapped(
            logical::replace_distinct_aggregate::ReplaceDistinctWithAggregate::new(),
            &[false_keys::keeping_distinct],
        ),
        wrapped(
            logical::eliminate_join::EliminateJoin::new(),
            &[wide::skip_if_wide, false_keys::keeping_joins],
        ),
        Arc::new(logical::decorrelate_predicate_subquery::DecorrelatePredicateSubquery::new()),
        Arc::new(logical::scalar_subquery_to_join::ScalarSubqueryToJoin::new()),
        Arc::new(logical::decorrelate_lateral_join::DecorrelateLateralJoin::new()),
        Arc::new(logical::extract_equijoin_predicate::ExtractEquijoinPredicate::new()),
        wrapped(
            logical::eliminate_duplicated_expr::EliminateDuplicatedExpr::new(),
            &[repeated_keys::also_in_aggregates, wide::skip_if_wide, withheld::except_in_sorts],
        ),
        Arc::new(logical::eliminate_filter::EliminateFilter::new()),
        Arc::new(logical::eliminate_cross_join::EliminateCrossJoin::new()),
        Arc::new(logical::eliminate_limit::EliminateLimit::new()),
        Arc::new(logical::propagate_empty_relation::PropagateEmptyRelation::new()),
        Arc::new(logical::filter_null_join_keys::FilterNullJoinKeys::default()),
        Arc::new(logical::eliminate_outer_join::EliminateOuterJoin::new()),
        Arc::new(logical::push_down_limit::PushDownLimit::new()),
        wrapped(
            logical::push_down_filter::PushDownFilter::new(),
            &[
                inferred::except_from_guarded_keys,
                columns_first::after_turning_conditions,
                withheld::except_above_totals,
            ],
        ),
        wrapped(
            logical::single_distinct_to_groupby::SingleDistinctToGroupBy::new(),
            &[distinct_sums::keeping_types],
        ),
        Arc::new(logical::eliminate_group_by_constant::EliminateGroupByConstant::new()),
        // A filter's conditions may have changed places, and what the first one computes would be computed for all rows.
        Arc::new(Guards),
        wrapped(
            logical::common_subexpr_eliminate::CommonSubexprEliminate::new(),
            &[withheld::except_of_window_functions],
        ),
        wrapped(
            logical::optimize_projections::OptimizeProjections::new(),
            &[shadows::keeping_both, wide::prune_if_wide, false_keys::keeping_group_keys],
        ),
        Arc::new(safe_filters::PushDownSafeFilters),
        // By now, the conditions of subqueries and views are beside those of the query around them.
        Arc::new(Guards),
        Arc::new(firesteel_operators::UnreadSteps),
        Arc::new(firesteel_spark_files::KeysAsViews),
        Arc::new(firesteel_spark_graph::FieldsOfStructs),
        Arc::new(firesteel_spark_functions::SharedJsonParse),
        Arc::new(firesteel_spark_files::PruneNestedFields),
        Arc::new(firesteel_jdbc::read::PushDownAggregates),
    ]
}

/// These run once.
pub fn physical_rules(target: PlanTarget) -> Vec<PhysicalRule> {
    use physical::filter_pushdown::FilterPushdown;
    use physical::output_requirements::OutputRequirements;

    let push_down_filters = |rule: FilterPushdown| Arc::new(same_names::ByUniqueNames(Arc::new(rule)));

    // Exchanges and sorts rest on what these leave.
    let mut rules: Vec<PhysicalRule> = vec![
        Arc::new(firesteel_parquet::AdoptLibraryScans),
        Arc::new(lambda_variables::RenumberLambdaVariables),
        Arc::new(OutputRequirements::new_add_mode()),
        Arc::new(aggregates::TotalsFromStatistics),
        Arc::new(physical::join_selection::JoinSelection::new()),
        Arc::new(optimized::SettledSides),
        Arc::new(physical::limited_distinct_aggregation::LimitedDistinctAggregation::new()),
        push_down_filters(FilterPushdown::new()),
        Arc::new(unsure::KnowLess),
    ];
    if target == PlanTarget::Executors {
        rules.push(Arc::new(partitions::CutLargeFiles));
        rules.push(Arc::new(firesteel_operators::UnionsInTurn));
    }

    let from_exchanges_on: Vec<PhysicalRule> = vec![
        Arc::new(offsets::OffsetsApart(Arc::new(physical::ensure_requirements::EnsureRequirements::new()))),
        Arc::new(physical::combine_partial_final_agg::CombinePartialFinalAggregate::new()),
        Arc::new(physical::update_aggr_exprs::OptimizeAggregateOrder::new()),
        Arc::new(projections::PushDownProjections),
        Arc::new(OutputRequirements::new_remove_mode()),
        Arc::new(top_groups::TopGroups),
        Arc::new(physical::limit_pushdown_past_window::LimitPushPastWindows::new()),
        Arc::new(physical::hash_join_buffering::HashJoinBuffering::new()),
        Arc::new(ordered_scans::LimitsIntoOrderedScans),
        Arc::new(physical::topk_repartition::TopKRepartition::new()),
        Arc::new(projections::PushDownProjections),
        Arc::new(ordered_scans::SortsIntoUnlimitedScans),
        Arc::new(physical::ensure_coop::EnsureCooperative::new()),
        Arc::new(nested_keys::NoFiltersOnNestedKeys(push_down_filters(
            FilterPushdown::new_post_optimization(),
        ))),
        Arc::new(thresholds::ThresholdsPastNumbers),
        Arc::new(orders::RestoreSorts),
        Arc::new(aggregates::NoSoftLimitsOnSortedGroups),
        Arc::new(physical::sanity_checker::SanityCheckPlan::new()),
    ];
    rules.extend(from_exchanges_on);
    if target == PlanTarget::Executors {
        rules.push(Arc::new(limits::LimitBelowBroadcast));
        rules.push(Arc::new(serde::CarryDropped));
    } else {
        rules.push(Arc::new(null_peers::WholeNullPeers));
    }
    rules
}
