//! Which mode a query runs in, and why.

use arrow::datatypes::DataType;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::{DataFusionError, Result};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use firesteel_proto::v1::task_failure::Kind;
use firesteel_runtime::error_text::KEPT_WAITING;
use firesteel_runtime::plans::scan::{FILES_PER_TASK, file_count, files, split_scan};
use firesteel_runtime::settings::Mode;
use firesteel_runtime::shuffle::find_shuffle_error;
use firesteel_runtime::tasks::{classify, may_be_of_one_host};
use firesteel_sources::SourceError;
use std::fmt;
use std::sync::Arc;

/// Rows in memory take so many times the bytes of the (compressed, columnar) files that they come from.
const EXPANSION: u64 = 3;
/// A sort or a hash table takes about so much for a row, however well its file has compressed it.
const ROW_BYTES_MIN: u64 = 100;
/// What one partition of a staged query shall hold. Larger ones wait for the memory more than they compute, or spill.
const HELD_BYTES_PER_PARTITION: u64 = 32 << 20;
/// A grouping by so many keys may have a group for each row, as `DISTINCT` may.
const MANY_KEYS: usize = 5;
/// Bytes of files that a core scans and works on in a second: what decides is the order of magnitude.
const BYTES_PER_CORE_SECOND: u64 = 50 << 20;
/// A query that runs longer than this is worth writing its exchanges to disk: losing an executor would cost more.
const LONG_SECONDS: u64 = 60;
const PIPELINED_FILES_MAX: usize = 10 * FILES_PER_TASK;
/// A UDF over less input than this is not worth a task of its own.
const UDF_BYTES_MIN: u64 = 1 << 20;
/// With one task for each slot, a preempted executor would lose all that it has done.
const SHORT_TASK_WAVES: u64 = 4;
/// A larger task would take minutes, which a lost executor costs again.
const SCAN_TASK_BYTES_MAX: u64 = 1 << 30;
/// The driver holds a fragment for each.
const SCAN_TASKS_MAX: u64 = 100_000;

/// How a query will run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Choice {
    pub mode: Mode,
    reason: String,
    has_short_tasks: bool,
    /// Of a pipelined query: it begins again in stages when others wait for its executors.
    pub gives_way: bool,
}

/// How the application stands beside others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Standing {
    pub is_preemptible: bool,
    /// It has all executors that the cluster has room for, and nobody waits.
    pub is_alone: bool,
}

/// What makes the restart of a whole query likely or costly, whatever the size of its files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Risk {
    pub has_udfs: bool,
    pub is_preemptible: bool,
    pub executors: usize,
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mode = match self.mode {
            Mode::Staged => "staged",
            Mode::Auto | Mode::Pipelined => "pipelined",
        };
        write!(f, "{mode} ({})", self.reason)
    }
}

impl Choice {
    fn new(mode: Mode, reason: impl Into<String>) -> Self {
        Self { mode, reason: reason.into(), has_short_tasks: false, gives_way: false }
    }

    /// Of `auto`. Bytes do not tell how long a UDF takes, and a preempted executor would take a whole pipelined query along.
    pub fn for_risk(risk: Risk, files: Files) -> Option<Self> {
        if risk.is_preemptible {
            let choice = Self::new(Mode::Staged, "auto: another queue may preempt executors");
            return Some(Self { has_short_tasks: risk.has_udfs, ..choice });
        }
        (risk.has_udfs && risk.executors > 1 && files.scanned >= UDF_BYTES_MIN)
            .then(|| Self::new(Mode::Staged, "auto: Python UDFs may take long"))
    }

    /// Bytes of files for each task of a staged query; `usual` is the setting's value.
    pub fn task_bytes(&self, usual: usize, scanned: u64, slots: usize) -> usize {
        let short = (scanned / (SHORT_TASK_WAVES * slots.max(1) as u64)).max(UDF_BYTES_MIN);
        // In whole waves no slot is idle while the last tasks run.
        let wave = (usual.max(1) as u64).saturating_mul(slots.max(1) as u64);
        let even = if scanned > wave {
            scanned.div_ceil(scanned.div_ceil(wave) * slots.max(1) as u64)
        } else {
            u64::MAX
        };
        usual.min(usize::try_from(if self.has_short_tasks { short.min(even) } else { even }).unwrap_or(usual))
    }

    /// `EXPLAIN ANALYZE` of a statement that writes: it runs once, and only in stages does every task report.
    pub fn for_measured_write() -> Self {
        Self::new(Mode::Staged, "a write that is measured")
    }

    /// Of `auto`, for a query that needs less at once than it needed.
    pub fn after_failure() -> Self {
        Self::new(Mode::Staged, "auto: it has failed while all stages ran at once")
    }

    /// Of `pipelined`, where an error does not tell on which host it has begun.
    pub fn to_find_a_host() -> Self {
        Self::new(Mode::Staged, "it has failed again for what a single host may lack")
    }

    pub fn after_missing_measurements() -> Self {
        Self::new(Mode::Staged, "a task of the pipelined run did not report")
    }

    pub fn for_kept_rows() -> Self {
        Self::new(Mode::Staged, "rows to be cached stay in files")
    }

    pub fn for_accumulators() -> Self {
        Self::new(Mode::Staged, "accumulators count one attempt of each task")
    }

    pub fn for_large_lists() -> Self {
        Self::new(Mode::Staged, "large lists travel in files alone")
    }

    /// A pipelined query would keep all its executors to its end.
    pub fn for_sharing() -> Self {
        Self::new(Mode::Staged, "auto: executors may have to be given back to others")
    }

    pub fn giving_way(self) -> Self {
        Self { gives_way: true, ..self }
    }

    pub fn for_sized_write() -> Self {
        Self::new(Mode::Staged, "auto: writers are chosen by the bytes that they get")
    }

    pub fn for_shared_rows() -> Self {
        Self::new(Mode::Staged, "rows that the query reads several times stay in files")
    }

    /// Of `auto` with dynamic allocation: executors can only join a query that runs in stages.
    pub fn for_growth(files: Files, cores: usize, backlog_timeout: std::time::Duration) -> Option<Self> {
        let reason =
            format!("auto: {} MiB of files take long enough for more executors to join", files.scanned >> 20);
        (files.seconds(cores) > backlog_timeout.as_secs()).then_some(Self::new(Mode::Staged, reason))
    }

    /// `cores` is how many work at once, `memory` what their operators may use together, if that is known yet.
    pub fn of(mode: Mode, files: Files, cores: usize, memory: Option<u64>) -> Self {
        if mode != Mode::Auto {
            return Self::new(mode, "firesteel.execution.mode says so");
        }
        let seconds = files.seconds(cores);
        let mib = files.scanned >> 20;
        match memory {
            Some(memory) if files.held.saturating_mul(EXPANSION) > memory => Self::new(
                Mode::Staged,
                format!(
                    "auto: what joins and sorts hold of {mib} MiB of files may need more than the {} MiB of memory for operators",
                    memory >> 20
                ),
            ),
            // All their names would be on the way at once.
            _ if files.count > PIPELINED_FILES_MAX => {
                Self::new(Mode::Staged, format!("auto: {} files", files.count))
            }
            _ if seconds > LONG_SECONDS => {
                Self::new(Mode::Staged, format!("auto: {mib} MiB of files will take long, about {seconds} s"))
            }
            _ => Self::new(
                Mode::Pipelined,
                format!("auto: {mib} MiB of files, short and small enough to start again if need be"),
            ),
        }
    }
}

pub fn has_udfs(plan: &Arc<dyn ExecutionPlan>) -> Result<bool> {
    plan.exists(|node| Ok(node.name() == firesteel_operators::USER_CODE))
}

/// Whether rows have a `LargeList`, as all lists are that Polars writes. The streams of a pipelined query would change them: arrow-flight
/// 59 announces offsets of 32 bits and sends those of 64.
pub fn has_large_lists(plan: &Arc<dyn ExecutionPlan>) -> Result<bool> {
    fn has(data_type: &DataType) -> bool {
        use DataType::*;
        match data_type {
            LargeList(_) => true,
            List(part)
            | FixedSizeList(part, _)
            | ListView(part)
            | LargeListView(part)
            | Map(part, _)
            | RunEndEncoded(_, part) => has(part.data_type()),
            Struct(parts) => parts.iter().any(|part| has(part.data_type())),
            Union(parts, _) => parts.iter().any(|(_, part)| has(part.data_type())),
            Dictionary(_, values) => has(values),
            _ => false,
        }
    }
    plan.exists(|node| Ok(node.schema().fields().iter().any(|field| has(field.data_type()))))
}

/// Bytes of the files that a query reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Files {
    /// All of each.
    pub scanned: u64,
    /// What has to be in memory at once when all stages run together: see [`held_bytes`].
    pub held: u64,
    /// The most of that for one operator. Stages that run one after the other do not hold their rows at once.
    pub held_max: u64,
    pub count: usize,
}

impl Files {
    fn seconds(self, cores: usize) -> u64 {
        self.scanned / (BYTES_PER_CORE_SECOND * cores.max(1) as u64)
    }

    /// How many tasks of so many partitions the stages behind shuffles are worth. Compressed files may have far more rows than bytes.
    pub fn shuffle_tasks(self, partitions: usize, slots: usize, most: usize) -> usize {
        stage_tasks(
            self.held_max.saturating_mul(EXPANSION),
            HELD_BYTES_PER_PARTITION * partitions as u64,
            slots,
            most,
        )
        .min(most.max(slots))
    }

    pub fn of(plan: &Arc<dyn ExecutionPlan>) -> Result<Self> {
        let mut count = 0;
        plan.apply(|node| {
            count += file_count(node);
            Ok(TreeNodeRecursion::Continue)
        })?;
        let held = held_bytes(plan)?;
        Ok(Self {
            scanned: scanned_bytes(plan)?,
            held: held.iter().copied().fold(0, u64::saturating_add),
            held_max: held.into_iter().max().unwrap_or(0),
            count,
        })
    }
}

/// For each operator, the bytes of files whose rows it holds until it has seen all of them: hash joins those of the side that they build from,
/// sorts what they sort. An aggregate holds its groups, of which there are mostly fewer. Both can spill, but smaller tasks are faster.
fn held_bytes(plan: &Arc<dyn ExecutionPlan>) -> Result<Vec<u64>> {
    let mut bytes = Vec::new();
    plan.apply(|node| {
        let sort = node.downcast_ref::<SortExec>().filter(|sort| sort.fetch().is_none());
        let held = node.downcast_ref::<HashJoinExec>().map(HashJoinExec::left).or(sort.map(SortExec::input));
        let has_many_groups = node.downcast_ref::<AggregateExec>().is_some_and(|groups| {
            groups.aggr_expr().is_empty() || groups.group_expr().expr().len() >= MANY_KEYS
        });
        // A filter on a build side mostly leaves few of its rows.
        let builds_all =
            node.is::<HashJoinExec>() && !node.children()[0].exists(|below| Ok(below.is::<FilterExec>()))?;
        let holds_rows = sort.is_some() || has_many_groups || builds_all;
        let rows = if holds_rows { scanned_rows(node.children()[0]).unwrap_or(0) } else { 0 };
        bytes.push(held.map_or(Ok(0), arriving_bytes)?.max(rows.saturating_mul(ROW_BYTES_MIN) / EXPANSION));
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(bytes)
}

/// The rows of the files below, if their footers tell and no join or aggregate is in between.
fn scanned_rows(plan: &Arc<dyn ExecutionPlan>) -> Option<u64> {
    match plan.children()[..] {
        [input] if !plan.is::<AggregateExec>() => scanned_rows(input),
        _ => files(plan)?.statistics().num_rows.get_value().map(|rows| *rows as u64),
    }
}

/// Bytes of the columns that come from files to this operator as rows.
fn arriving_bytes(plan: &Arc<dyn ExecutionPlan>) -> Result<u64> {
    let mut bytes = 0u64;
    plan.apply(|node| {
        if node.is::<AggregateExec>() {
            return Ok(TreeNodeRecursion::Jump);
        }
        if let Some(scan) = split_scan(node) {
            let (read, all) =
                (node.schema().fields().len().max(1) as u64, scan.stored_columns().unwrap_or(0) as u64);
            let whole = scan.bytes();
            bytes = bytes.saturating_add(if read < all { whole / all * read } else { whole });
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(bytes)
}

/// Bytes of the tables that the plan scans, with all their columns.
pub fn scanned_bytes(plan: &Arc<dyn ExecutionPlan>) -> Result<u64> {
    let mut bytes = 0u64;
    plan.apply(|node| {
        bytes = bytes.saturating_add(split_scan(node).map_or(0, |scan| scan.bytes()));
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(bytes)
}

/// How many tasks a stage may have when it runs in stages: what the scan is worth, in whole waves, so that no slot is idle
/// while the last tasks run.
pub fn stage_tasks(scanned_bytes: u64, task_bytes: u64, slots: usize, most: usize) -> usize {
    let slots = slots.max(1);
    let wanted = usize::try_from(scanned_bytes.div_ceil(task_bytes.max(1))).unwrap_or(usize::MAX);
    let waves = wanted.div_ceil(slots).saturating_mul(slots);
    let needed = scanned_bytes.div_ceil(task_bytes.max(SCAN_TASK_BYTES_MAX)).min(SCAN_TASKS_MAX) as usize;
    waves.clamp(slots, most.max(slots).max(needed))
}

/// How [`firesteel_runtime::shuffle::ShuffleError::Lost`] begins.
const LOST_OUTPUT: &str = "map output ";
/// How computations with the data fail, in the words of arrow.
const COMPUTATIONS: [&str; 5] =
    ["spark:{", "Divide by zero", "Cast error", "Arithmetic overflow", "Compute error"];

/// Whether a query that has failed with all stages at once may well pass stage by stage: an operator that cannot spill needed more
/// memory than there is, a part of it has been kept waiting for too long, or what went wrong [is retryable](is_retryable).
pub fn stages_would_help(error: &DataFusionError) -> bool {
    let out_of_memory = matches!(error.find_root(), DataFusionError::ResourcesExhausted(_));
    let was_kept_waiting = error.to_string().contains(KEPT_WAITING);
    find_shuffle_error(error).is_none() && (out_of_memory || was_kept_waiting || is_retryable(error))
}

/// Whether it may pass on other hosts than the one where it has failed.
pub fn may_be_lack_of_a_host(error: &DataFusionError) -> bool {
    is_retryable(error) && may_be_of_one_host(&error.to_string())
}

/// Whether a pipelined query may have failed because one host has not reached another.
pub fn is_of_a_connection(error: &DataFusionError) -> bool {
    let is_of_a_source = SourceError::find(error).is_some();
    !is_of_a_source && (is_retryable(error) || error.to_string().contains(LOST_OUTPUT))
}

/// Whether the same query may well not fail again: a store has not answered, or a connection between two executors broke.
pub fn is_retryable(error: &DataFusionError) -> bool {
    if let Some(error) = SourceError::find(error) {
        return error.is_retryable;
    }
    let text = error.to_string();
    // On its way through executors the error has become text. A query that waits for itself always does. An output that is lost is a
    // cached table's here, which only who has the statement can have made again.
    let always = [KEPT_WAITING, LOST_OUTPUT].into_iter().chain(COMPUTATIONS);
    classify(error).kind() == Kind::Retryable && !always.into_iter().any(|words| text.contains(words))
}
