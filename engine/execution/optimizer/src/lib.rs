//! Rules over logical plans that make queries faster and change no result. They run once, after DataFusion's, because they need what only
//! a planned scan knows of its files.

mod common_subplans;
mod cost;
mod estimate;
mod expressions;
mod group_keys;
mod grouping;
mod join_order;
mod sampled;
mod shared;
mod sides;
mod skew;
mod statistics;

pub use sampled::with_sampled_inputs_shared;
pub use shared::{Shared, SharedRows, materialized, materialized_parts};
pub use sides::SettledSides;
pub use skew::{Prelude, SkewPlanner, SplitsHotKeys, Splittable};

use datafusion::catalog::Session;
use datafusion::common::tree_node::{Transformed, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::{LogicalPlan, WriteOp};
use firesteel_common::settings::Rule;

/// A plan, and the rules that have changed it.
#[derive(Debug, Clone)]
pub struct Improved {
    pub plan: LogicalPlan,
    /// What has to run before it, in this order.
    pub shared: Vec<Shared>,
    pub rules: Vec<Rule>,
}

impl Improved {
    fn of(plan: LogicalPlan) -> Self {
        Self { plan, shared: Vec::new(), rules: Vec::new() }
    }

    fn after(
        mut self,
        rule: Rule,
        rewrite: impl FnOnce(LogicalPlan) -> Result<Transformed<LogicalPlan>>,
    ) -> Result<Self> {
        let rewritten = rewrite(self.plan)?;
        self.plan = rewritten.data;
        if rewritten.transformed {
            self.note(rule);
        }
        Ok(self)
    }

    fn note(&mut self, rule: Rule) {
        if !self.rules.contains(&rule) {
            self.rules.push(rule);
        }
    }
}

/// Applies the rules that are on to a plan that DataFusion has optimized. The result is for the physical planner, in a
/// session with the rule [`SettledSides`].
pub async fn improve(
    plan: LogicalPlan,
    session: &dyn Session,
    is_on: impl Fn(Rule) -> bool + Send,
) -> Result<Improved> {
    let options = session.config_options();
    let orders = is_on(Rule::JoinOrder) && options.optimizer.join_reordering;
    let moves_semi_joins = is_on(Rule::SemiJoinPlacement);
    let (groups_once, groups_early) = (is_on(Rule::GroupOnce), is_on(Rule::EagerAggregation));
    let shares = is_on(Rule::CommonSubplans);
    // One partition is for queries whose rows keep their order.
    if !(orders || groups_once || groups_early || shares)
        || options.execution.target_partitions == 1
        || !suits(&plan)?
    {
        return Ok(Improved::of(plan));
    }
    let mut improved = Improved::of(statistics::measured(plan, session).await?);
    let costs = cost::Costs::of(options);
    let sum = session.aggregate_functions().get("sum");
    let count = session.aggregate_functions().get("count");
    let functions = sum.zip(count).map(|(sum, count)| grouping::Functions { sum, count });
    let in_order = |improved: Improved| {
        let mut order = join_order::JoinOrder::new(costs, moves_semi_joins);
        let mut improved = improved.after(Rule::JoinOrder, |plan| order.rewrite(plan))?;
        if order.has_moved_semi_join {
            improved.note(Rule::SemiJoinPlacement);
        }
        Result::<_>::Ok(improved)
    };
    if let Some(functions) = functions.filter(|_| groups_once) {
        improved = improved.after(Rule::GroupOnce, |plan| grouping::once::rewrite(plan, functions, costs))?;
    }
    if orders {
        improved = in_order(improved)?;
    }
    if let Some(functions) = functions.filter(|_| groups_early) {
        improved = improved
            .after(Rule::EagerAggregation, |plan| grouping::eager::rewrite(plan, functions, costs))?;
    }
    // The joins above an early grouping have other sizes now.
    if orders && improved.rules.contains(&Rule::EagerAggregation) {
        improved = in_order(improved)?;
    }
    if shares {
        (improved.plan, improved.shared) = common_subplans::extract(improved.plan, costs)?;
        if !improved.shared.is_empty() {
            improved.note(Rule::CommonSubplans);
        }
    }
    if orders {
        for part in &mut improved.shared {
            part.plan = sides::settle(std::mem::take(&mut part.plan), costs)?.data;
        }
        improved = improved.after(Rule::JoinOrder, |plan| sides::settle(plan, costs))?;
        improved = improved.after(Rule::JoinOrder, group_keys::rewrite)?;
    }
    Ok(improved)
}

fn suits(plan: &LogicalPlan) -> Result<bool> {
    Ok(has(plan, |node| matches!(node, LogicalPlan::Join(_) | LogicalPlan::Union(_)))? && !is_special(plan)?)
}

/// Whether there is something whose planner looks for the plan's own scans.
fn is_special(plan: &LogicalPlan) -> Result<bool> {
    has(plan, |node| match node {
        LogicalPlan::Dml(statement) => !matches!(statement.op, WriteOp::Insert(_)),
        _ => matches!(node, LogicalPlan::RecursiveQuery(_)),
    })
}

fn has(plan: &LogicalPlan, is_it: fn(&LogicalPlan) -> bool) -> Result<bool> {
    use TreeNodeRecursion::{Continue, Stop};
    Ok(plan.apply_with_subqueries(|node| Ok(if is_it(node) { Stop } else { Continue }))? == Stop)
}
