//! From a query to the plans that one process would run.

pub use firesteel_optimizer::{Improved, Shared};

use crate::settings::{Rule, is_on};
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::logical_expr::LogicalPlan;

/// Whether who runs a query computes its [shared](Shared) parts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sharing {
    On,
    Off,
}

/// After DataFusion's rules and ours.
pub async fn optimized(state: &SessionState, query: &LogicalPlan, sharing: Sharing) -> Result<Improved> {
    let applies = |rule| {
        is_on(rule, state.config_options()) && (rule != Rule::CommonSubplans || sharing == Sharing::On)
    };
    firesteel_optimizer::improve(state.optimize(query)?, state, applies).await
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
