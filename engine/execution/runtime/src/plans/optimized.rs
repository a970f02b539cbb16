//! From a query to the plans that one process would run.

pub use firesteel_optimizer::{
    Improved, Prelude, SettledSides, Shared, SideRunner, SkewPlanner, SplitsHotKeys, Splittable,
};

use super::rules::rules_after_materializing;
use crate::settings::{Rule, is_on};
use datafusion::common::not_impl_err;
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::logical_expr::LogicalPlan;
use firesteel_optimizer::{SHARING_RULES, materialized_parts, with_sampled_inputs_shared};
use std::sync::Arc;

/// Which [shared](Shared) parts of a query its runner computes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sharing {
    On,
    /// Only those that the result depends on.
    Required,
    Off,
}

/// After DataFusion's rules and ours. Whoever only looks at the plan has no `runner`.
pub async fn optimized(
    state: &SessionState,
    query: &LogicalPlan,
    sharing: Sharing,
    runner: Option<&dyn SideRunner>,
) -> Result<Improved> {
    let applies = |rule: &Rule| {
        is_on(*rule, state.config_options()) && (!SHARING_RULES.contains(rule) || sharing == Sharing::On)
    };
    let rules = Rule::ALL.iter().copied().filter(applies).collect();
    let (plan, mut shared) = (state.optimize(query)?, Vec::new());
    add_materialized(state, &plan, &mut shared)?;
    let improved = match sharing {
        _ if shared.is_empty() => firesteel_optimizer::improve(plan, state, rules, runner).await,
        Sharing::Off => not_impl_err!(
            "EXPLAIN ANALYZE of a correlated subquery on non-deterministic values\nhint: keep them first: CACHE TABLE name AS SELECT …"
        ),
        // Our rules need the statistics of each table, and these have no rows yet.
        Sharing::On | Sharing::Required => Ok(Improved { plan, shared, rules: Vec::new() }),
    }?;
    if sharing == Sharing::Off { Ok(improved) } else { with_sampled_inputs_shared(improved) }
}

/// Adds the materialized parts of `plan`, optimized, each after those that it reads.
fn add_materialized(state: &SessionState, plan: &LogicalPlan, shared: &mut Vec<Shared>) -> Result<()> {
    for Shared { plan, rows } in materialized_parts(plan)? {
        if shared.iter().any(|known| Arc::ptr_eq(&known.rows, &rows)) {
            continue;
        }
        let analyzer = rules_after_materializing(state.analyzer())?;
        let plan = analyzer.execute_and_check(plan, state.config_options(), |_, _| {})?;
        let plan = state.optimizer().optimize(plan, state, |_, _| {})?;
        add_materialized(state, &plan, shared)?;
        shared.push(Shared { plan, rows });
    }
    Ok(())
}

/// The text of a query's plan, after those of its shared parts.
pub fn after_shared(shared: &[Shared], parts: Vec<String>, plan: &str) -> String {
    let parts =
        shared.iter().zip(parts).map(|(part, text)| format!("{}:\n{}\n", part.rows.name, text.trim_end()));
    let parts: String = parts.collect();
    if parts.is_empty() { plan.to_owned() } else { format!("{parts}query:\n{plan}") }
}

pub fn logical_text(query: &Improved) -> String {
    let parts = query.shared.iter().map(|part| part.plan.display_indent().to_string());
    after_shared(&query.shared, parts.collect(), &query.plan.display_indent().to_string())
}

/// The text of a plan, with a last line that names the rules which have changed it.
pub fn with_rule_names(plan: String, rules: &[Rule]) -> String {
    let names: Vec<_> = rules.iter().map(|rule| rule.name()).collect();
    if names.is_empty() { plan } else { format!("{}\nrules: {}", plan.trim_end(), names.join(", ")) }
}
