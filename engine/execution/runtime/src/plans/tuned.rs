//! Says which operators an executor replaces by those of `engine/execution/tuned`. The driver decides, so that `EXPLAIN` shows it.

use crate::codec::{Converter, DecodeContext, ProtoCodec};
use crate::plans::rules::sum::too_large;
use crate::serde::CarrierExec;
use crate::serde::windows::readings;
use crate::settings::{Rule, is_on};
use arrow::datatypes::DataType;
use arrow::error::ArrowError;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::config::ConfigOptions;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode};
use datafusion::physical_plan::execution_plan::replace_children_if_necessary;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::projection::{ProjectionExec, ProjectionExpr};
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use datafusion_distributed::NetworkBoundaryExt;
use firesteel_operators::{one_input, same_rows};
use firesteel_proto::v1;
use firesteel_tuned::aggregate::WordAggregateExec;
use firesteel_tuned::decimals::narrow;
use firesteel_tuned::join::SpillingJoinExec;
use firesteel_tuned::sort::WordSortExec;
use firesteel_tuned::window::SortedWindowExec;
use std::fmt;
use std::sync::Arc;

/// Hands on the rows of the operator that is replaced.
#[derive(Debug)]
pub struct TunedExec {
    input: Arc<dyn ExecutionPlan>,
    how: v1::Tuned,
    /// As planned: a stand-in may know less.
    properties: Arc<PlanProperties>,
}

impl TunedExec {
    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input, how: self.how, properties: Arc::clone(&self.properties) })
    }

    pub fn rules(&self) -> impl Iterator<Item = Rule> {
        let all = [
            (Rule::FastAggregation, self.how.aggregation),
            (Rule::FastRollup, self.how.aggregation && has_grouping_sets(&self.input)),
            (Rule::NarrowDecimals, self.how.decimals),
            (Rule::FastWindows, self.how.windows),
            (Rule::FastSort, self.how.sort),
            (Rule::FastJoins, self.how.join),
        ];
        all.into_iter().filter_map(|(rule, applies)| applies.then_some(rule))
    }
}

pub fn tuned(plan: Arc<dyn ExecutionPlan>, options: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
    plan.transform_up(|node| {
        let has_decimals = |exprs: Vec<PhysicalExprRef>| {
            let schema = node.children()[0].schema();
            is_on(Rule::NarrowDecimals, options)
                && exprs.iter().any(|expr| matches!(narrow(expr, &schema), Ok(Some(_))))
        };
        let mut how = v1::Tuned::default();
        if let Some(projection) = node.downcast_ref::<ProjectionExec>() {
            how.decimals =
                has_decimals(projection.expr().iter().map(|column| Arc::clone(&column.expr)).collect());
        } else if let Some(aggregate) = node.downcast_ref::<AggregateExec>() {
            how.aggregation = is_on(Rule::FastAggregation, options)
                && (!has_grouping_sets(&node) || is_on(Rule::FastRollup, options))
                && WordAggregateExec::can_replace(aggregate);
            how.decimals = how.aggregation
                && *aggregate.mode() == AggregateMode::Partial
                && has_decimals(aggregate.aggr_expr().iter().flat_map(|call| call.expressions()).collect());
        } else if let Some(sort) = node.downcast_ref() {
            how.sort = is_on(Rule::FastSort, options) && WordSortExec::replacing(sort).is_some();
        } else if let Some(join) = node.downcast_ref() {
            how.join = is_on(Rule::FastJoins, options)
                && SpillingJoinExec::suits_words(join)
                && !filters_by_partition(join);
        } else {
            how.windows = is_on(Rule::FastWindows, options) && sorted_window(&node).is_some();
        }
        Ok(match how == v1::Tuned::default() {
            true => Transformed::no(node),
            false => Transformed::yes(Arc::new(TunedExec {
                properties: Arc::clone(node.properties()),
                input: node,
                how,
            }) as _),
        })
    })
    .data()
}

fn has_grouping_sets(node: &Arc<dyn ExecutionPlan>) -> bool {
    node.downcast_ref::<AggregateExec>().is_some_and(|aggregate| aggregate.group_expr().has_grouping_set())
}

/// Whether a partitioned join's dynamic filter may reach a scan of its own stage. Only DataFusion's join fills that in.
fn filters_by_partition(join: &HashJoinExec) -> bool {
    fn has_scan(node: &Arc<dyn ExecutionPlan>) -> bool {
        !node.is_network_boundary()
            && (node.children().is_empty() || node.children().into_iter().any(has_scan))
    }
    *join.partition_mode() == PartitionMode::Partitioned
        && !join.dynamic_expressions_produced().is_empty()
        && has_scan(join.right())
}

/// `FilterOfWindows` has moved each `FILTER` into its function's argument. A window that ignores NULLs is replaced with its carrier.
fn sorted_window(node: &Arc<dyn ExecutionPlan>) -> Option<Arc<dyn ExecutionPlan>> {
    let planned = if node.is::<CarrierExec>() { node.children()[0] } else { node };
    let stand_in = || Some(Arc::new(SortedWindowExec::replacing(planned, overflow)?) as _);
    match readings(planned).ok()? {
        None => stand_in(),
        Some(all) if node.is::<CarrierExec>() && all.iter().all(|reading| !reading.backwards) => {
            replace_children_if_necessary(Arc::clone(node), vec![stand_in()?]).ok()
        }
        Some(_) => None,
    }
}

fn overflow(sum: i128) -> ArrowError {
    too_large(Some(sum), &DataType::Int64)
}

/// For a task's plan on its executor.
pub fn with_bounded_memory(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    firesteel_tuned::bounded::with_bounded_memory(plan, overflow)
}

fn stand_in(node: Arc<dyn ExecutionPlan>, how: v1::Tuned) -> Result<Arc<dyn ExecutionPlan>> {
    if let Some(sort) = node.downcast_ref().and_then(WordSortExec::replacing) {
        return Ok(Arc::new(sort));
    }
    if let Some(join) = node.downcast_ref().filter(|join| SpillingJoinExec::suits_words(join)) {
        return Ok(Arc::new(SpillingJoinExec::new(join, true)?));
    }
    if let Some(window) = sorted_window(&node) {
        return Ok(window);
    }
    if let Some(aggregate) = node.downcast_ref().filter(|aggregate| WordAggregateExec::can_replace(aggregate))
    {
        return Ok(Arc::new(WordAggregateExec::new(aggregate, how.decimals)?));
    }
    let Some(projection) = node.downcast_ref::<ProjectionExec>() else { return Ok(node) };
    let schema = projection.input().schema();
    let column = |ProjectionExpr { expr, alias }: &ProjectionExpr| {
        Ok(ProjectionExpr::new(narrow(expr, &schema)?.unwrap_or_else(|| Arc::clone(expr)), alias))
    };
    let columns = projection.expr().iter().map(column).collect::<Result<Vec<_>>>()?;
    let narrowed = ProjectionExec::try_new(columns, Arc::clone(projection.input()))?;
    Ok(if narrowed.schema() == node.schema() { Arc::new(narrowed) } else { node })
}

impl ProtoCodec for TunedExec {
    type Message = v1::Tuned;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        Ok(self.how)
    }

    fn from_proto(how: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        let planned = at.input()?;
        Ok(Arc::new(Self {
            properties: Arc::clone(planned.properties()),
            input: stand_in(planned, how)?,
            how,
        }))
    }
}

impl DisplayAs for TunedExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TunedExec: {}", self.rules().map(Rule::name).collect::<Vec<_>>().join(", "))
    }
}

impl ExecutionPlan for TunedExec {
    one_input!("TunedExec");
    same_rows!();

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }
}
