//! What DataFusion takes for known about an operator's rows, and is not so.
//!
//! - Where a side of an outer join has one value in all rows (`LEFT JOIN (SELECT … WHERE kind = 5)`), it takes the column for constant above
//!   the join, too, though rows without a partner have NULL there.
//! - So it does above ROLLUP, CUBE and GROUPING SETS, and takes their keys for sorted if they were below: totals have NULL there.
//! - It takes running and moving aggregates for sorted that are not: NULLs come first, and a count begins anew in each partition.
//! - Where each side of a UNION has its own constant, a sort with a limit leaves that key out, and yet shares its threshold between sides.
//! - It misplaces what it knows of unique columns, and then takes rows for sorted by any further key.
//! - A window relies on constant and equal columns that later rules and executors no longer know of.
//!
//! Then sorts are dropped, windows run together, and groups come twice. So an operator stands there that knows less.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::JoinType;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_expr::{EquivalenceProperties, LexOrdering, PhysicalExpr};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::filter_pushdown::{
    ChildPushdownResult, FilterDescription, FilterPushdownPhase, FilterPushdownPropagation,
};
use datafusion::physical_plan::joins::{HashJoinExec, NestedLoopJoinExec, SortMergeJoinExec};
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::union::UnionExec;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowAggExec};
use datafusion::physical_plan::{
    ChildrenPropertiesMode, DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties,
    PlanProperties, ReplaceChildrenOptions,
};
use firesteel_operators::{one_input, same_rows};
use std::fmt;
use std::sync::Arc;

/// Hands on its rows, of which less is known above: no constants, no equal columns, and no order by some columns.
#[derive(Debug)]
pub struct UnsureExec {
    input: Arc<dyn ExecutionPlan>,
    /// Those whose order is not known.
    unsorted: Vec<usize>,
    properties: Arc<PlanProperties>,
}

impl UnsureExec {
    pub fn new(input: Arc<dyn ExecutionPlan>, unsorted: Vec<usize>) -> Self {
        let is_unsorted = |expr: &Arc<dyn PhysicalExpr>| {
            collect_columns(expr).iter().any(|column| unsorted.contains(&column.index()))
        };
        let sure = |order: &LexOrdering| {
            order.iter().take_while(|key| !is_unsorted(&key.expr)).cloned().collect::<Vec<_>>()
        };
        let orders: Vec<_> = input.equivalence_properties().oeq_class().iter().map(sure).collect();
        let known = EquivalenceProperties::new_with_orderings(input.schema(), orders);
        let partitioning = input.output_partitioning().clone();
        let properties =
            PlanProperties::new(known, partitioning, input.pipeline_behavior(), input.boundedness());
        Self { input, unsorted, properties: Arc::new(properties) }
    }

    pub fn unsorted(&self) -> &[usize] {
        &self.unsorted
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self::new(input, self.unsorted.clone()))
    }
}

impl DisplayAs for UnsureExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "UnsureExec")
    }
}

impl ExecutionPlan for UnsureExec {
    // A sort that moved below would be one that is not needed there.
    one_input!("UnsureExec", false);
    same_rows!();

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn gather_filters_for_pushdown(
        &self,
        _phase: FilterPushdownPhase,
        filters: Vec<Arc<dyn PhysicalExpr>>,
        _config: &ConfigOptions,
    ) -> Result<FilterDescription> {
        FilterDescription::from_children(filters, &self.children())
    }

    fn handle_child_pushdown_result(
        &self,
        _phase: FilterPushdownPhase,
        result: ChildPushdownResult,
        _config: &ConfigOptions,
    ) -> Result<FilterPushdownPropagation<Arc<dyn ExecutionPlan>>> {
        Ok(FilterPushdownPropagation::if_all(result))
    }
}

/// Puts an [`UnsureExec`] wherever too much is taken for known; before sorts and exchanges are planned.
#[derive(Debug)]
pub struct KnowLess;

impl PhysicalOptimizerRule for KnowLess {
    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        _config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let plan = plan.transform_up(|node| {
            if node.is::<WindowAggExec>() || node.is::<BoundedWindowAggExec>() {
                let functions =
                    (node.children()[0].schema().fields().len()..node.schema().fields().len()).collect();
                // The planner takes an order by `a` for one by `CAST(a …)`, and the operator does not.
                let needed = node
                    .required_input_ordering()
                    .into_iter()
                    .flatten()
                    .flat_map(|order| order.into_single());
                let computed =
                    needed.filter(|key| !key.expr.is::<Column>()).flat_map(|key| collect_columns(&key.expr));
                let unsorted: Vec<usize> = computed.map(|column| column.index()).collect();
                let window = node.map_children(|input| {
                    Ok(Transformed::yes(Arc::new(UnsureExec::new(input, unsorted.clone())) as _))
                })?;
                return Ok(Transformed::yes(Arc::new(UnsureExec::new(window.data, functions)) as _));
            }
            if node.is::<UnionExec>() {
                return unsure_if(!node.equivalence_properties().constants().is_empty(), node);
            }
            if node.is::<SortExec>() {
                return node.map_children(|input| unsure_if(has_unique_order(&input), input));
            }
            let inputs = node.children();
            let unsure: Vec<Option<Vec<usize>>> = match (join_type(&node), has_grouping_sets(&node)) {
                (Some(JoinType::Left), _) => vec![None, Some(vec![])],
                (Some(JoinType::Right), _) => vec![Some(vec![]), None],
                (Some(JoinType::Full), _) => vec![Some(vec![]); 2],
                (_, true) => vec![Some((0..inputs[0].schema().fields().len()).collect())],
                _ => return Ok(Transformed::no(node)),
            };
            let mut changed = false;
            let inputs = inputs.into_iter().zip(unsure).map(|(input, unsorted)| match unsorted {
                Some(unsorted) if knows_too_much(input, &unsorted) => {
                    changed = true;
                    Arc::new(UnsureExec::new(Arc::clone(input), unsorted)) as Arc<dyn ExecutionPlan>
                }
                _ => Arc::clone(input),
            });
            let inputs = inputs.collect();
            if !changed {
                return Ok(Transformed::no(node));
            }
            let options = ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute);
            Ok(Transformed::yes(node.replace_children(inputs, options)?))
        })?;
        Ok(plan.data.transform_up(forget_order_of_sets)?.data)
    }

    fn name(&self) -> &str {
        "know_less"
    }

    fn schema_check(&self) -> bool {
        true
    }
}

/// The sort that a window or an ordered aggregate needs is planned later, and the keys of grouping sets above it would pass for sorted.
fn forget_order_of_sets(node: Arc<dyn ExecutionPlan>) -> Result<Transformed<Arc<dyn ExecutionPlan>>> {
    let needs_sort =
        |below: &Arc<dyn ExecutionPlan>| Ok(below.required_input_ordering().iter().any(Option::is_some));
    if !has_grouping_sets(&node) || !node.exists(needs_sort)? {
        return Ok(Transformed::no(node));
    }

    let columns = (0..node.schema().fields().len()).collect();
    Ok(Transformed::yes(Arc::new(UnsureExec::new(node, columns))))
}

/// `unsorted` is empty for a side of a join: of that, columns which are equal are so above, too, for all of them are padded.
fn knows_too_much(input: &Arc<dyn ExecutionPlan>, unsorted: &[usize]) -> bool {
    let known = input.equivalence_properties();
    if !unsorted.is_empty() {
        return !known.eq_group().is_empty() || !known.oeq_class().is_empty();
    }
    let mut equal = known.eq_group().iter().flat_map(|class| class.iter());
    !known.constants().is_empty() || equal.any(|expr| !expr.is::<Column>())
}

fn join_type(node: &Arc<dyn ExecutionPlan>) -> Option<JoinType> {
    let hash = node.downcast_ref::<HashJoinExec>().map(|join| *join.join_type());
    let loops = || node.downcast_ref::<NestedLoopJoinExec>().map(|join| *join.join_type());
    let merge = || node.downcast_ref::<SortMergeJoinExec>().map(SortMergeJoinExec::join_type);
    hash.or_else(loops).or_else(merge)
}

fn has_grouping_sets(node: &Arc<dyn ExecutionPlan>) -> bool {
    node.downcast_ref::<AggregateExec>().is_some_and(|aggregate| aggregate.group_expr().has_grouping_set())
}

fn unsure_if(is_needed: bool, plan: Arc<dyn ExecutionPlan>) -> Result<Transformed<Arc<dyn ExecutionPlan>>> {
    Ok(if is_needed {
        Transformed::yes(Arc::new(UnsureExec::new(plan, Vec::new())))
    } else {
        Transformed::no(plan)
    })
}

fn has_unique_order(plan: &Arc<dyn ExecutionPlan>) -> bool {
    let known = plan.equivalence_properties();
    !known.constraints().is_empty() && !known.oeq_class().is_empty()
}
