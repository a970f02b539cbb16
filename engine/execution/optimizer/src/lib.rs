//! Rules over logical plans that make queries faster and change no result. They run once, after DataFusion's, because they need what only
//! a planned scan knows of its files.

mod collected;
mod common_subplans;
mod cost;
mod estimate;
mod expressions;
mod fusion;
mod group_keys;
mod grouping;
mod join_order;
mod null_checks;
mod offset_keys;
mod paths;
mod pruning;
mod sampled;
mod shared;
mod sides;
mod skew;
mod statistics;

pub use null_checks::{kind_of_rows, passing_kinds};
pub use pruning::SideRunner;
pub use sampled::with_sampled_inputs_shared;
pub use shared::{Shared, SharedRows, materialized, materialized_parts};
pub use sides::SettledSides;
pub use skew::{Prelude, SkewPlanner, SplitsHotKeys, Splittable};

use datafusion::common::tree_node::{Transformed, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::logical_expr::{LogicalPlan, WriteOp};
use firesteel_common::settings::{Rule, Rules};
use futures::future::BoxFuture;
use pruning::Pruning;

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

/// The rules that keep rows on the workers before the rest of the query runs.
pub const SHARING_RULES: [Rule; 2] = [Rule::CommonSubplans, Rule::SubplanFusion];

/// Applies the rules that are on to a plan that DataFusion has optimized. The result is for the physical planner, in a
/// session with the rule [`SettledSides`]. Without a `runner`, no join prunes the files of another table.
pub async fn improve(
    plan: LogicalPlan,
    session: &SessionState,
    rules: Rules,
    runner: Option<&dyn SideRunner>,
) -> Result<Improved> {
    Improver { session, rules, runner, costs: cost::Costs::of(session.config_options()) }.improve(plan).await
}

#[derive(Clone, Copy)]
struct Improver<'a> {
    session: &'a SessionState,
    /// Those that are on.
    rules: Rules,
    runner: Option<&'a dyn SideRunner>,
    costs: cost::Costs,
}

impl<'a> Improver<'a> {
    fn without_sharing(self) -> Self {
        let stays = |rule: &Rule| self.rules.contains(*rule) && !SHARING_RULES.contains(rule);
        Self { rules: Rule::ALL.iter().copied().filter(stays).collect(), ..self }
    }

    fn orders_joins(self) -> bool {
        self.rules.contains(Rule::JoinOrder) && self.session.config_options().optimizer.join_reordering
    }

    fn has_work(self, plan: &LogicalPlan) -> Result<bool> {
        let others = [Rule::GroupOnce, Rule::EagerAggregation, Rule::DynamicPartitionPruning];
        let has_rules = self.orders_joins()
            || others.into_iter().chain(SHARING_RULES).any(|rule| self.rules.contains(rule));
        // One partition is for queries whose rows keep their order.
        Ok(has_rules && self.session.config().target_partitions() > 1 && suits(plan)?)
    }

    /// Boxed, because the side of a join that runs first is improved, too.
    fn improve(self, plan: LogicalPlan) -> BoxFuture<'a, Result<Improved>> {
        Box::pin(async move {
            if !self.has_work(&plan)? {
                return Ok(Improved::of(plan));
            }
            let mut improved = self.pruned(plan).await?;
            if self.orders_joins() {
                improved = improved.after(Rule::JoinOrder, null_checks::rewrite)?;
            }
            if self.rules.contains(Rule::SubplanFusion) {
                (improved.plan, improved.shared) = fusion::extract(improved.plan, self).await?;
                if !improved.shared.is_empty() {
                    improved.note(Rule::SubplanFusion);
                }
            }

            let reordered = self.reordered(std::mem::take(&mut improved.plan))?;
            improved.plan = reordered.plan;
            reordered.rules.into_iter().for_each(|rule| improved.note(rule));
            if self.rules.contains(Rule::CommonSubplans) {
                let (plan, shared) =
                    common_subplans::extract(std::mem::take(&mut improved.plan), self.costs)?;
                if !shared.is_empty() {
                    improved.note(Rule::CommonSubplans);
                }
                improved.plan = plan;
                improved.shared.extend(shared);
            }
            self.with_sides(improved)
        })
    }

    /// Its scans are measured.
    async fn pruned(self, plan: LogicalPlan) -> Result<Improved> {
        let pruning = match self.rules.contains(Rule::DynamicPartitionPruning) {
            true => pruning::prune(&plan, self).await?,
            false => Pruning::NothingToPrune,
        };
        let applies = !matches!(pruning, Pruning::NothingToPrune);
        let mut improved = Improved::of(match pruning {
            Pruning::Pruned(pruned) => pruned,
            Pruning::NothingToPrune | Pruning::NotRun => statistics::measured(plan, self.session).await?,
        });
        if applies {
            improved.note(Rule::DynamicPartitionPruning);
        }
        Ok(improved)
    }

    /// With joins and groupings in their cheapest order. Pure.
    fn reordered(self, plan: LogicalPlan) -> Result<Improved> {
        let costs = self.costs;
        let sum = self.session.aggregate_functions().get("sum");
        let count = self.session.aggregate_functions().get("count");
        let functions = sum.zip(count).map(|(sum, count)| grouping::Functions { sum, count });

        let mut improved = Improved::of(plan);
        if let Some(functions) = functions.filter(|_| self.rules.contains(Rule::GroupOnce)) {
            improved =
                improved.after(Rule::GroupOnce, |plan| grouping::once::rewrite(plan, functions, costs))?;
        }
        improved = self.with_joins_ordered(improved)?;
        if let Some(functions) = functions.filter(|_| self.rules.contains(Rule::EagerAggregation)) {
            improved = improved
                .after(Rule::EagerAggregation, |plan| grouping::eager::rewrite(plan, functions, costs))?;
        }
        // The joins above an early grouping have other sizes now.
        if improved.rules.contains(&Rule::EagerAggregation) {
            improved = self.with_joins_ordered(improved)?;
        }
        Ok(improved)
    }

    fn with_joins_ordered(self, improved: Improved) -> Result<Improved> {
        if !self.orders_joins() {
            return Ok(improved);
        }
        let mut order = join_order::JoinOrder::new(self.costs, self.rules.contains(Rule::SemiJoinPlacement));
        let mut improved = improved.after(Rule::JoinOrder, |plan| order.rewrite(plan))?;
        if order.has_moved_semi_join {
            improved.note(Rule::SemiJoinPlacement);
        }
        Ok(improved)
    }

    fn with_sides(self, mut improved: Improved) -> Result<Improved> {
        if !self.orders_joins() {
            return Ok(improved);
        }
        for part in &mut improved.shared {
            part.plan = sides::settle(std::mem::take(&mut part.plan), self.costs)?.data;
        }
        improved = improved.after(Rule::JoinOrder, offset_keys::rewrite)?;
        improved = improved.after(Rule::JoinOrder, |plan| sides::settle(plan, self.costs))?;
        improved.after(Rule::JoinOrder, group_keys::rewrite)
    }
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
