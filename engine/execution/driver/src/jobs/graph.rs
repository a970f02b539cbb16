//! The stages of a distributed plan, as the scheduler needs them.

use crate::jobs::effects::{Effects, effects};
use crate::jobs::sizing::{Regrouping, Writers};
use crate::jobs::skew::probe_side;
use crate::regrouping::regrouping;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use datafusion_distributed::{
    BroadcastExec, DistributedLeafExec, NetworkBoundaryExt, NetworkBroadcastExec, NetworkCoalesceExec,
    NetworkShuffleExec, Stage,
};
use firesteel_engine_core::{Input, InputKind, JobId, JobSpec, StageId, StageSpec, WorkerKey};
use firesteel_runtime::cached::CachedScanExec;
use firesteel_runtime::filters::PlacedFilter;
use firesteel_runtime::repeatable::is_repeatable;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The stages of one query and which of them the driver reads.
#[derive(Debug, Clone, Default)]
pub struct Graph {
    pub stages: BTreeMap<u32, GraphStage>,
    pub results: Vec<u32>,
    /// The planner's name for the query.
    pub query: u128,
    /// What its run-time filters are known by; empty if it has none.
    pub filter_scope: String,
    /// So many of the results' first columns make their fingerprints.
    pub fingerprint_columns: u32,
}

#[derive(Debug, Clone)]
pub struct GraphStage {
    pub tasks: u32,
    pub inputs: Vec<u32>,
    /// Stages that make the run-time filters that this one applies.
    pub after: Vec<u32>,
    /// The run-time filters that it applies.
    pub filters: Vec<u64>,
    /// Partitions of each output, if every task of the consumer reads all of them.
    pub broadcast_partitions: Option<u32>,
    /// Of a shuffle whose readers take so many partitions each, in the order of their numbers. `None` if any may read any.
    pub partitions_per_reader: Option<u32>,
    /// The stage that the probe side of its joins reads, if a task of it may be shared out among several.
    pub probe: Option<u32>,
    pub regrouping: Option<Regrouping>,
    /// Running a task again puts the same rows into the same partitions, or nobody could tell.
    pub repeatable: bool,
    pub effects: Effects,
    /// The worker that has most of what each task reads of cached tables; empty if the stage reads none.
    pub near: Vec<Option<String>>,
}

/// Reads the graph from a plan whose stages have not been sent anywhere yet.
pub fn graph(plan: &Arc<dyn ExecutionPlan>) -> Result<Graph> {
    let mut graph = Graph::default();
    let mut results = Vec::new();
    collect(plan, &mut results, &mut graph, false)?;
    graph.results = results;
    Ok(graph)
}

/// Adds the stages below `plan`, a part of one stage, and notes in `inputs` which of them it reads itself. `shared`: its own output, or
/// one that is made from it, has several readers.
fn collect(
    plan: &Arc<dyn ExecutionPlan>,
    inputs: &mut Vec<u32>,
    graph: &mut Graph,
    shared: bool,
) -> Result<()> {
    let Some(boundary) = plan.as_network_boundary() else {
        let known = inputs.len();
        plan.children().into_iter().try_for_each(|child| collect(child, inputs, graph, shared))?;
        // A union may give each branch some of the tasks, and numbers these anew.
        if plan.name().contains("Union") {
            inputs[known..].iter().for_each(|input| graph.let_any_task_read(*input));
        }
        return Ok(());
    };
    let Stage::Local(stage) = boundary.input_stage() else {
        return datafusion::common::internal_err!("a stage has been sent before it was scheduled");
    };
    let id = stage.num as u32;
    graph.query = stage.query_id.as_u128();
    if !inputs.contains(&id) {
        inputs.push(id);
    }
    if graph.stages.contains_key(&id) {
        graph.let_any_task_read(id);
        return Ok(());
    }
    // Who takes an output as a whole sees one run of it. That matters only if others may read what it made, before it runs again itself.
    let shared = shared || !plan.is::<NetworkCoalesceExec>();
    let mut own = Vec::new();
    collect(&stage.plan, &mut own, graph, shared)?;
    let broadcast_partitions = match plan.is::<NetworkBroadcastExec>() {
        true => stage.plan.downcast_ref::<BroadcastExec>().map(|b| b.input_partition_count() as u32),
        false => None,
    };
    let repeatable = !shared || is_repeatable(&stage.plan)?;
    let tasks = stage.tasks as u32;
    let near = near(&stage.plan, stage.tasks)?;
    let (inputs, after, filters) = (own, Vec::new(), Vec::new());
    let probe = probe_side(&stage.plan);
    let partitions_per_reader =
        plan.is::<NetworkShuffleExec>().then(|| plan.properties().partitioning.partition_count() as u32);
    let shape = GraphStage {
        tasks,
        inputs,
        after,
        filters,
        broadcast_partitions,
        partitions_per_reader,
        probe,
        regrouping: regrouping(&stage.plan),
        repeatable,
        effects: effects(&stage.plan),
        near,
    };
    graph.stages.insert(id, shape);
    Ok(())
}

/// Where the tasks of a stage would like to be, by the largest cached table that it reads; empty if it reads none.
pub fn near(plan: &Arc<dyn ExecutionPlan>, tasks: usize) -> Result<Vec<Option<String>>> {
    let mut largest: Option<(u64, Vec<Option<String>>)> = None;
    plan.apply(|node| {
        if node.is_network_boundary() {
            return Ok(TreeNodeRecursion::Jump);
        }
        let shares = match node.downcast_ref::<DistributedLeafExec>() {
            Some(leaf) => leaf.variants(),
            None => std::slice::from_ref(node),
        };
        let shares: Option<Vec<&CachedScanExec>> = shares.iter().map(|share| share.downcast_ref()).collect();
        if let Some(shares) = shares.filter(|shares| shares.len() == tasks) {
            let bytes = shares.iter().map(|share| share.bytes()).sum();
            if largest.as_ref().is_none_or(|(most, _)| *most < bytes) {
                let near = shares.iter().map(|share| share.favourite().map(str::to_owned)).collect();
                largest = Some((bytes, near));
            }
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(largest.map(|(_, near)| near).unwrap_or_default())
}

impl Graph {
    fn let_any_task_read(&mut self, stage: u32) {
        self.stages.entry(stage).and_modify(|stage| stage.partitions_per_reader = None);
    }

    /// No task is shared out.
    pub fn keep_whole(&mut self) {
        self.stages.values_mut().for_each(|stage| stage.probe = None);
    }

    /// Every stage runs with the tasks that it was planned with.
    pub fn keep_as_planned(&mut self) {
        self.keep_whole();
        self.stages.values_mut().for_each(|stage| stage.regrouping = None);
    }

    /// The shuffle that tasks of the stage may read by its producers.
    pub fn split_input(stage: &GraphStage) -> Option<u32> {
        let is_write = stage.regrouping == Some(Regrouping::Writers(Writers::OfShuffle));
        stage.probe.or(stage.inputs.first().copied().filter(|_| is_write))
    }

    /// Notes the run-time filters that have been placed in the plan.
    pub fn filter(&mut self, scope: &str, filters: &[PlacedFilter]) {
        scope.clone_into(&mut self.filter_scope);
        for placed in filters {
            for stage in &placed.used_in {
                if let Some(stage) = self.stages.get_mut(&(*stage as u32)) {
                    stage.filters.push(placed.filter);
                    stage.after.push(placed.made_in as u32);
                }
            }
        }
        for stage in self.stages.values_mut() {
            stage.after.sort_unstable();
            stage.after.dedup();
        }
    }

    pub fn staged_job(&self, id: JobId, pool: &str) -> JobSpec {
        let stages = self.stages.iter().map(|(&stage, shape)| StageSpec {
            id: StageId(stage),
            tasks: shape.tasks,
            inputs: shape
                .inputs
                .iter()
                .map(|&input| {
                    let broadcast = self.stages.get(&input).is_some_and(|s| s.broadcast_partitions.is_some());
                    // A coalescing reader takes a group of the producers, but which depends on the unions around it: the
                    // scheduler takes it for one that reads of all.
                    let kind = if broadcast { InputKind::Broadcast } else { InputKind::Shuffle };
                    Input { stage: StageId(input), kind }
                })
                .collect(),
            after: shape.after.iter().map(|&earlier| StageId(earlier)).collect(),
            asks: (shape.probe.is_some() || shape.regrouping.is_some()) && !self.results.contains(&stage),
            repeatable: shape.repeatable,
            has_effects: shape.effects != Effects::None,
            near: shape.near.iter().map(|near| near.as_deref().map(WorkerKey::from)).collect(),
        });
        JobSpec {
            id,
            pool: pool.to_owned(),
            stages: stages.collect(),
            results: self.results.iter().map(|&stage| StageId(stage)).collect(),
        }
    }

    pub fn tasks(&self) -> usize {
        self.stages.values().map(|stage| stage.tasks as usize).sum()
    }
}
