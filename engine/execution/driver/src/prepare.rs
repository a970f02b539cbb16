//! A query as it is about to run on executors: in which mode, in which stages, with which run-time filters, writing where. `EXPLAIN`
//! shows the same.

use crate::fleet::Executor;
use crate::jobs::{Graph, Purpose, graph};
use crate::mode::{self, Choice, Standing};
use crate::planning::{PIPELINED_SCAN_BYTES, Planned};
use crate::regrouping::{has_sized_write, without_rebalancing};
use crate::stages::{
    StageShape, collect_commit_messages, keep_results_on_executors, keep_work_off_the_driver,
    merge_within_tasks, show_plan, stages,
};
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::{ExecutionPlan, Partitioning};
use datafusion_distributed::{
    CompressionType, DesiredTaskCountEvent, DesiredTaskCountEventResponse, DistributedExt,
};
use firesteel_operators::batches::{BATCH_BYTES, fixed_row_bytes, rows_per_batch};
use firesteel_runtime::filters::{self, CollectKeysExec, Run, SelectiveScanExec};
use firesteel_runtime::plans::group_limits::with_group_limits;
use firesteel_runtime::plans::optimized::with_rule_names;
use firesteel_runtime::plans::scan;
use firesteel_runtime::plans::tuned::{TunedExec, tuned};
use firesteel_runtime::serde::{folded, with_knowledge};
use firesteel_runtime::session::{operator_bytes, option_header, settings_of};
use firesteel_runtime::settings::{Compression, MIN_TARGET_PARTITIONS, Mode, Rule, Settings, is_on};
use firesteel_sources::directory::Directory;
use firesteel_sources::write::{CommitProtocol, WriteRun, with_run};
use std::sync::Arc;

/// What a query may count on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Room {
    pub executors: usize,
    /// Tasks that run at once.
    pub slots: usize,
}

impl Room {
    pub fn on(executors: &[Executor]) -> Self {
        let slots = executors.iter().map(|e| e.resources.cores.max(1) as usize).sum();
        Self { executors: executors.len(), slots }
    }
}

pub struct Prepared {
    pub choice: Choice,
    pub purpose: Purpose,
    /// The session's, with what tasks need to know.
    pub state: SessionState,
    pub plan: Arc<dyn ExecutionPlan>,
    pub stages: Vec<StageShape>,
    /// The stages as the scheduler needs them.
    pub graph: Graph,
    /// Run-time filters, which the driver hands on where all stages run at once.
    pub has_filters: bool,
    /// Of a query that writes: who commits it, and this run of it.
    pub write: Option<(CommitProtocol, WriteRun)>,
    /// Those that have changed the plan.
    pub rules: Vec<Rule>,
}

impl Prepared {
    /// The directory that it writes.
    pub fn directory(&self) -> Option<&Directory> {
        self.write.as_ref()?.1.directory.as_ref()
    }

    pub fn shown(&self) -> String {
        with_rule_names(show_plan(self.plan.as_ref()), &self.rules)
    }
}

/// A session on these executors: their cores and distance, and the options that tasks shall run with.
pub fn state_on(session: &SessionState, executors: &[Executor]) -> Result<SessionState> {
    let mut state = session.clone();
    let compression = match settings_of(session).compression {
        Compression::Lz4 => Some(CompressionType::LZ4_FRAME),
        Compression::Zstd => Some(CompressionType::ZSTD),
        Compression::None => None,
        Compression::Auto => {
            let one_machine = executors.windows(2).all(|pair| pair[0].host == pair[1].host);
            (!one_machine).then_some(CompressionType::LZ4_FRAME)
        }
    };
    let cores = executors.iter().map(|e| e.resources.cores as usize).max().unwrap_or(1);
    let config = state.config_mut();
    // Also where a program has gone on after a SET that was refused.
    let partitions = config.target_partitions().max(cores).max(MIN_TARGET_PARTITIONS);
    let is_in_order = config.get_extension::<firesteel_operators::InOrder>().is_some();
    config.options_mut().execution.target_partitions = if is_in_order { 1 } else { partitions };
    config.set_distributed_compression(compression)?;
    let headers = option_header::encode(config.options())?;
    config.set_distributed_passthrough_headers(headers)?;
    Ok(state)
}

/// The mode for a query on these executors; none of them are known while an application waits.
pub fn choose(
    settings: &Settings,
    planned: &Planned,
    executors: &[Executor],
    standing: Standing,
) -> Result<Choice> {
    if firesteel_operators::has_accumulators(&planned.query)? {
        return Ok(Choice::for_accumulators());
    }
    if mode::has_large_lists(&planned.plan)? {
        return Ok(Choice::for_large_lists());
    }
    let memory = executors.iter().map(|e| operator_bytes(settings, e.resources.memory_mib)).sum();
    let files = mode::Files::of(&planned.plan)?;
    let memory = (!executors.is_empty()).then_some(memory);
    let (slots, may_grow) =
        (Room::on(executors).slots, settings.allocation.filter(|rules| executors.len() < rules.max as usize));
    let risk = mode::Risk {
        has_udfs: mode::has_udfs(&planned.plan)?,
        is_preemptible: standing.is_preemptible,
        executors: executors.len(),
    };
    let has_grown =
        settings.allocation.is_some_and(|rules| executors.len() > rules.initial.max(rules.min) as usize);
    let has_sized_write = has_sized_write(&planned.plan)?;
    let for_allocation = has_grown
        .then(Choice::for_sharing)
        .or_else(|| Choice::for_growth(files, slots, may_grow?.backlog_timeout));
    // Nobody can join it, and nobody would notice if it began again.
    let leaves_traces = planned.commit.is_some() || risk.has_udfs || settings.result_buffer_bytes == 0;
    let may_give_way = standing.is_alone && !leaves_traces && files.scanned > 0;
    let by_size = Choice::of(settings.mode, files, slots, memory);
    if settings.mode != Mode::Auto {
        return Ok(by_size);
    }
    let staged = Choice::for_risk(risk, files).or_else(|| has_sized_write.then(Choice::for_sized_write));
    Ok(match (staged, for_allocation) {
        (None, None) => by_size,
        (None, Some(_)) if may_give_way => by_size.giving_way(),
        (Some(staged), _) | (None, Some(staged)) => staged,
    })
}

/// Spreads a plan over the tasks that there is room for. `state` is the [session's](state_on).
pub async fn prepare(
    mut state: SessionState,
    planned: &Planned,
    choice: Choice,
    room: Room,
    purpose: Purpose,
) -> Result<Prepared> {
    let settings = settings_of(&state);
    fit_batch_size(&mut state, &planned.plan)?;
    let by_stage = choice.mode == Mode::Staged;
    let tasks = match by_stage {
        true => stage_tasks(&settings, &mut state, &planned.plan, &choice, room.slots)?,
        false => {
            let bytes = settings.scan_bytes_per_partition.unwrap_or(PIPELINED_SCAN_BYTES);
            state.config_mut().set_distributed_file_scan_config_bytes_per_partition(bytes)?;
            room.executors
        }
    };
    if purpose == Purpose::Measure {
        state.config_mut().set_distributed_metrics_collection(true)?;
    }
    let sizes_stages = by_stage && purpose != Purpose::Measure;
    let mut planned = planned.clone();
    if !sizes_stages && mode::scanned_bytes(&planned.plan)? > settings.task_bytes as u64 {
        planned.plan = without_rebalancing(planned.plan)?;
    }
    let with_even_unions = match !by_stage && is_on(Rule::EvenUnions, state.config_options()) {
        true => planned.spread_with_even_unions(&mut state, tasks).await?,
        false => None,
    };
    planned.rules.extend(with_even_unions.is_some().then_some(Rule::EvenUnions));
    let plan = match with_even_unions {
        Some(plan) => plan,
        None => planned.spread(&mut state, tasks).await?,
    };
    let plan = if sizes_stages { collect_commit_messages(plan)? } else { plan };
    let write =
        planned.commit.clone().map(|protocol| protocol.new_run().map(|run| (protocol, run))).transpose()?;
    let plan = match &write {
        Some((_, run)) => with_run(plan, run)?,
        None => plan,
    };
    let plan = match purpose {
        Purpose::Keep => keep_results_on_executors(plan)?,
        Purpose::Deliver | Purpose::Measure => keep_work_off_the_driver(plan, purpose == Purpose::Measure)?,
    };
    let (plan, run) = match by_stage {
        true => (plan, Run::ByStage),
        false => (merge_within_tasks(plan)?, Run::Together),
    };
    let is_on = |rule| is_on(rule, state.config_options());
    let plan = if is_on(Rule::SelectiveScan) { filters::with_selective_scans(plan)? } else { plan };
    let scope = uuid::Uuid::new_v4().to_string();
    let (plan, filters) = match settings.runtime_filters && is_on(Rule::RuntimeFilters) {
        true => {
            let placed = filters::place(plan, &scope, run, is_on(Rule::KeysInScan))?;
            (placed.plan, placed.filters)
        }
        false => (plan, Vec::new()),
    };
    let plan = if is_on(Rule::FastWindows) { with_group_limits(plan)? } else { plan };
    let mut graph = graph(&plan)?;
    graph.filter(&scope, &filters);
    // A task that is measured reports once what its operators did.
    if purpose == Purpose::Measure {
        graph.keep_as_planned();
    } else if settings.skew_factor == 0.0 {
        graph.keep_whole();
    }
    let stages = stages(&plan)?;
    let plan = folded(tuned(with_knowledge(plan)?, state.config_options())?)?;
    let rules = with_physical_rules(&planned.rules, &plan)?;
    Ok(Prepared {
        choice,
        purpose,
        state,
        plan,
        stages,
        graph,
        has_filters: !filters.is_empty(),
        write,
        rules,
    })
}

/// Gives a query smaller batches if its schemas or its files' footers show large rows. Operators find the other cases themselves.
fn fit_batch_size(state: &mut SessionState, plan: &Arc<dyn ExecutionPlan>) -> Result<()> {
    let mut row_bytes = 0;
    plan.apply(|node| {
        row_bytes = row_bytes.max(fixed_row_bytes(&node.schema())).max(scanned_row_bytes(node).unwrap_or(0));
        Ok(TreeNodeRecursion::Continue)
    })?;

    let config = state.config_mut();
    let batch_size = rows_per_batch(row_bytes, config.batch_size());
    if batch_size < config.batch_size() / 2 {
        config.options_mut().set("datafusion.execution.batch_size", &batch_size.to_string())?;
        let headers = option_header::encode(config.options())?;
        config.set_distributed_passthrough_headers(headers)?;
    }
    Ok(())
}

fn scanned_row_bytes(node: &Arc<dyn ExecutionPlan>) -> Option<usize> {
    let files = scan::files(node)?;
    let statistics = files.statistics();
    let read = files.file_source().projection()?.column_indices();
    let bytes: usize =
        read.iter().filter_map(|at| statistics.column_statistics.get(*at)?.byte_size.get_value()).sum();

    // A few large rows, such as a model's, make no large batch.
    bytes.checked_div(*statistics.num_rows.get_value()?).filter(|_| bytes > 4 * BATCH_BYTES)
}

fn with_physical_rules(logical: &[Rule], plan: &Arc<dyn ExecutionPlan>) -> Result<Vec<Rule>> {
    let mut rules = logical.to_vec();
    plan.apply(|node| {
        if let Some(scan) = node.downcast_ref::<SelectiveScanExec>() {
            rules.push(Rule::SelectiveScan);
            rules.extend(scan.filters.first().map(|_| Rule::KeysInScan));
        }
        rules.extend(node.is::<CollectKeysExec>().then_some(Rule::RuntimeFilters));
        rules.extend(node.downcast_ref::<TunedExec>().into_iter().flat_map(TunedExec::rules));
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(Rule::ALL.iter().copied().filter(|rule| rules.contains(rule)).collect())
}

/// How many tasks a stage of `plan` may have when it runs in stages: what its input is worth, and at least one per slot. Sets how much
/// each scans.
fn stage_tasks(
    settings: &Settings,
    state: &mut SessionState,
    plan: &Arc<dyn ExecutionPlan>,
    choice: &Choice,
    slots: usize,
) -> Result<usize> {
    let files @ mode::Files { scanned, .. } = mode::Files::of(plan)?;
    let partitions = state.config().target_partitions().max(1);
    let partition_bytes = settings.scan_bytes_per_partition;
    let partition_bytes = partition_bytes
        .unwrap_or(choice.task_bytes(settings.task_bytes, scanned, slots).div_ceil(partitions))
        .max(1);
    state.config_mut().set_distributed_file_scan_config_bytes_per_partition(partition_bytes)?;
    // Readers times producers is what a shuffle costs: more readers than that do not pay.
    let readers = settings.shuffle_tasks_max.max(slots);
    state.config_mut().set_distributed_desired_task_count_handler(move |event: DesiredTaskCountEvent| {
        reads_shuffle(event.plan).then(|| Ok(DesiredTaskCountEventResponse::maximum(readers)))
    });
    let task_bytes = partition_bytes.saturating_mul(partitions) as u64;
    let scans = mode::stage_tasks(scanned, task_bytes, slots, settings.stage_tasks_max);
    let scans = scans.max(files.count.div_ceil(scan::FILES_PER_TASK).min(settings.stage_tasks_max));
    Ok(scans.max(files.shuffle_tasks(partitions, slots, readers.min(settings.stage_tasks_max))))
}

/// Whether a shuffle ends right below the operator.
fn reads_shuffle(plan: &Arc<dyn ExecutionPlan>) -> bool {
    plan.children().into_iter().any(|child| {
        child
            .downcast_ref::<RepartitionExec>()
            .is_some_and(|repartition| matches!(repartition.partitioning(), Partitioning::Hash(..)))
    })
}
