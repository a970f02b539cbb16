//! Physical plans that keep data work off the driver.
//!
//! The distributed planner leaves a *head stage* to whoever executes the plan. Here that is the driver, which must not
//! scan, join, sort or aggregate: a head that does more than merge or limit streams becomes a stage of one task, and a
//! plan without any stage becomes one task as a whole. Only plans over the session's own metadata stay local.

use crate::jobs::Regrouping;
use crate::metering::outline::{Step, outline};
use crate::regrouping::regrouping;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::limit::{GlobalLimitExec, LocalLimitExec};
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};
use datafusion_distributed::{
    DistributedExec, NetworkBoundary, NetworkBoundaryExt, NetworkCoalesceExec, Stage, display_plan_ascii,
};
use std::sync::Arc;

/// One stage of a distributed plan, for progress and pages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StageShape {
    /// The planner's number, unique within the query.
    pub id: usize,
    pub tasks: usize,
    /// What it does: "scan lineitem, aggregate".
    pub description: String,
    pub steps: Vec<Step>,
    /// The stages that it reads.
    pub inputs: Vec<usize>,
}

/// Rewrites a planned query so that the driver only receives results.
pub fn keep_work_off_the_driver(
    plan: Arc<dyn ExecutionPlan>,
    collect_metrics: bool,
) -> Result<Arc<dyn ExecutionPlan>> {
    if plan.is::<DistributedExec>() {
        let head = Arc::clone(plan.children()[0]);
        if only_forwards(&head) {
            return Ok(plan);
        }
        return ship_whole(head, collect_metrics);
    }
    ship_whole(plan, collect_metrics)
}

/// Has one task collect the commit messages of writers that will be sized: the driver reads a fixed number of results.
pub fn collect_commit_messages(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let head = plan.children().first().filter(|_| plan.is::<DistributedExec>()).map(|head| Arc::clone(head));
    let last = head.as_ref().and_then(without_merges).and_then(|boundary| boundary.as_network_boundary());
    let is_sized = last.is_some_and(|last| match last.input_stage() {
        Stage::Local(stage) => matches!(regrouping(&stage.plan), Some(Regrouping::Writers(_))),
        Stage::Remote(_) => false,
    });
    head.filter(|_| is_sized).map_or(Ok(plan), |head| ship_whole(head, false))
}

/// Where sorted rows of several tasks are merged, lets each task merge its own partitions before.
///
/// All partitions of a task come through one call with one buffer. Who merges them waits for a row of one while those of another
/// fill the buffer: for ever, in a query whose stages run together. (Map outputs are read each by itself, and merging them costs a task
/// memory that its sorts could use.)
pub fn merge_within_tasks(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let plan = plan.transform_up(|node| {
        let merge = node.downcast_ref::<SortPreservingMergeExec>();
        let boundary = merge.and_then(|merge| merge.input().downcast_ref::<NetworkCoalesceExec>());
        let (Some(merge), Some(boundary)) = (merge, boundary) else { return Ok(Transformed::no(node)) };
        let Stage::Local(stage) = boundary.input_stage() else { return Ok(Transformed::no(node)) };
        let partitions = stage.plan.output_partitioning().partition_count();
        let has_one_reader =
            merge.input().output_partitioning().partition_count() == partitions * stage.tasks;
        if partitions == 1 || !has_one_reader {
            return Ok(Transformed::no(node));
        }
        let merged = SortPreservingMergeExec::new(merge.expr().clone(), Arc::clone(&stage.plan));
        let merged =
            boundary_to(Arc::new(merged.with_fetch(merge.fetch())), stage.tasks, stage.query_id, stage.num)?;
        let all = SortPreservingMergeExec::new(merge.expr().clone(), merged).with_fetch(merge.fetch());
        Ok(Transformed::yes(Arc::new(all)))
    })?;
    Ok(plan.data)
}

/// Rewrites a planned query so that its rows stay where its last stages leave them, in whatever order and partitions.
pub fn keep_results_on_executors(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let head = match plan.is::<DistributedExec>() {
        true => Arc::clone(plan.children()[0]),
        false => plan,
    };
    let results = match without_merges(&head) {
        Some(boundary) => Arc::clone(boundary),
        None => ship(head)?,
    };
    Ok(Arc::new(DistributedExec::new(merge(results))))
}

/// `EXPLAIN` does not find a stage whose boundary is the head itself, so there is a merge also where there is nothing to merge.
fn merge(boundary: Arc<dyn ExecutionPlan>) -> Arc<dyn ExecutionPlan> {
    Arc::new(CoalescePartitionsExec::new(boundary))
}

/// The network boundary under merges that drop no rows.
fn without_merges(head: &Arc<dyn ExecutionPlan>) -> Option<&Arc<dyn ExecutionPlan>> {
    if head.is_network_boundary() {
        return Some(head);
    }
    let merges = head.is::<CoalescePartitionsExec>() || head.is::<SortPreservingMergeExec>();
    match head.children().as_slice() {
        [input] if merges && head.fetch().is_none() => without_merges(input),
        _ => None,
    }
}

/// Whether a head stage is nothing but merges and limits over network boundaries.
fn only_forwards(head: &Arc<dyn ExecutionPlan>) -> bool {
    if head.is_network_boundary() {
        return true;
    }
    let forwards = head.is::<CoalescePartitionsExec>()
        || head.is::<SortPreservingMergeExec>()
        || head.is::<GlobalLimitExec>()
        || head.is::<LocalLimitExec>();
    forwards && head.children().iter().all(|child| only_forwards(child))
}

/// Makes `head` a stage of one task and one partition.
fn ship_whole(head: Arc<dyn ExecutionPlan>, collect_metrics: bool) -> Result<Arc<dyn ExecutionPlan>> {
    let head = match head.output_partitioning().partition_count() {
        1 => head,
        _ => Arc::new(CoalescePartitionsExec::new(head)) as Arc<dyn ExecutionPlan>,
    };
    Ok(Arc::new(DistributedExec::new(merge(ship(head)?)).with_metrics_collection(collect_metrics)))
}

/// Makes `head` a stage of one task, with the identity and the next number of the query it heads.
fn ship(head: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let mut query_id = None;
    let mut last_stage = 0;
    head.apply(|node| {
        if let Some(boundary) = node.as_network_boundary() {
            query_id = Some(boundary.input_stage().query_id());
            last_stage = last_stage.max(boundary.input_stage().num());
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    boundary_to(head, 1, query_id.unwrap_or_else(uuid::Uuid::new_v4), last_stage + 1)
}

/// Makes `plan` the stage `number` of the query, with one task as its reader.
fn boundary_to(
    plan: Arc<dyn ExecutionPlan>,
    tasks: usize,
    query_id: uuid::Uuid,
    number: usize,
) -> Result<Arc<dyn ExecutionPlan>> {
    let boundary = NetworkCoalesceExec::try_new(plan, tasks, 1)?;
    let mut stage = boundary.input_stage().clone();
    if let Stage::Local(local) = &mut stage {
        local.query_id = query_id;
        local.num = number;
    }
    Ok(boundary.with_input_stage(stage)?)
}

/// The stages of a plan made by [`keep_work_off_the_driver`], producers first.
pub fn stages(plan: &Arc<dyn ExecutionPlan>) -> Result<Vec<StageShape>> {
    let mut stages = Vec::new();
    plan.apply(|node| {
        if let Some(boundary) = node.as_network_boundary()
            && let Stage::Local(local) = boundary.input_stage()
        {
            let ((description, steps), inputs) = (outline(&local.plan), inputs(&local.plan)?);
            stages.push(StageShape { id: local.num, tasks: local.tasks, description, steps, inputs });
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    stages.sort_by_key(|stage| stage.id);
    stages.dedup_by_key(|stage| stage.id);
    Ok(stages)
}

/// The stages that one stage reads itself.
fn inputs(plan: &Arc<dyn ExecutionPlan>) -> Result<Vec<usize>> {
    let mut inputs = Vec::new();
    plan.apply(|node| {
        let Some(boundary) = node.as_network_boundary() else { return Ok(TreeNodeRecursion::Continue) };
        inputs.push(boundary.input_stage().num());
        Ok(TreeNodeRecursion::Jump)
    })?;
    inputs.sort_unstable();
    inputs.dedup();
    Ok(inputs)
}

/// Shows a distributed plan stage by stage, anything else indented.
pub fn show_plan(physical: &dyn ExecutionPlan) -> String {
    display_plan_ascii(physical, false).trim_end().to_owned()
}
