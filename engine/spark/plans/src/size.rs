//! Which queries are not worth a second task, and so give their rows in the same order each time, as they do on Spark.

use crate::Rows;
use crate::resolve::Resolver;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::datasource::{MemTable, source_as_provider};
use datafusion::logical_expr::{LogicalPlan, TableScan};
use firesteel_spark_tree::SqlConf;
use std::any::Any;

/// The default of `spark.sql.files.openCostInBytes`.
pub(crate) const FEW_BYTES: usize = 4 << 20;

/// From so many times a small input, a group or a sort may not fit into one task.
const LARGE_FACTOR: usize = 8;
const GUESSED_ROW_BYTES: usize = 32;

/// Spark reads so much in one partition, however many cores it has.
pub fn small_bytes(conf: &SqlConf) -> usize {
    let open_cost = conf.bytes("spark.sql.files.openCostInBytes", FEW_BYTES as u64);
    let bytes = open_cost.min(conf.bytes("spark.sql.files.maxPartitionBytes", 128 << 20));
    usize::try_from(bytes).unwrap_or(usize::MAX - 1)
}

/// The partitions of a range and of local rows, if the user has named a number. Spark takes that of its cores otherwise.
pub(crate) fn leaf_parallelism(conf: &SqlConf) -> Option<u32> {
    let keys = ["spark.sql.leafNodeDefaultParallelism", "spark.default.parallelism"];
    keys.iter().find_map(|key| conf.get(key)?.parse().ok().filter(|count| *count > 0))
}

/// Whether one task is to run the plan: it reads little, or hands rows on as they are, to a client that takes them no faster.
pub fn runs_in_order(plan: &LogicalPlan, conf: &SqlConf) -> bool {
    is_small(plan, conf) || only_reads(plan)
}

pub fn is_small(plan: &LogicalPlan, conf: &SqlConf) -> bool {
    input_bytes(plan).is_some_and(|bytes| bytes <= small_bytes(conf))
}

/// `None` if a table does not tell, or if a step is worth several tasks however little is read.
pub(crate) fn input_bytes(plan: &LogicalPlan) -> Option<usize> {
    let mut sum = Some(0usize);
    // The visitor itself never fails.
    let _ = plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            sum = sum.zip(bytes(scan)).map(|(sum, bytes)| sum.saturating_add(bytes));
        } else if firesteel_operators::is_worth_tasks(node) {
            sum = None;
        }
        Ok(if sum.is_none() { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    });
    sum
}

/// How many rows are read. Those of files may be a guess.
pub(crate) fn input_rows(plan: &LogicalPlan) -> Option<usize> {
    let LogicalPlan::TableScan(scan) = plan else {
        return plan
            .inputs()
            .into_iter()
            .try_fold(0, |sum: usize, input| sum.checked_add(input_rows(input)?));
    };
    if only_filters_a_database(plan) {
        return None;
    }

    let table = source_as_provider(&scan.source).ok()?;
    match (table.as_ref() as &dyn Any).downcast_ref::<MemTable>() {
        Some(memory) => Some(memory.batches.first()?.try_read().ok()?.first()?.num_rows()),
        None => table.statistics()?.num_rows.get_value().copied().or(Some(bytes(scan)? / GUESSED_ROW_BYTES)),
    }
}

/// `None` if a step may give more rows than it reads. So may what a cache was made of.
pub(crate) fn rows_max(plan: &LogicalPlan) -> Option<usize> {
    let multiplies = |node: &LogicalPlan| {
        Ok(match node {
            LogicalPlan::Join(_) | LogicalPlan::Unnest(_) | LogicalPlan::RecursiveQuery(_) => true,
            LogicalPlan::TableScan(scan) => bytes(scan) == Some(0),
            _ => firesteel_operators::step_of(node).is_some_and(|step| !step.keeps_rows()),
        })
    };
    input_rows(plan).filter(|_| matches!(plan.exists(multiplies), Ok(false)))
}

impl Resolver<'_> {
    pub fn is_small(&self, rows: &Rows) -> bool {
        is_small(&rows.plan, &self.session.conf)
    }

    /// Whether the rows are worth a plan of more steps that needs less memory. Those of an unknown size are.
    pub(crate) fn is_large(&self, rows: &Rows) -> bool {
        let least = small_bytes(&self.session.conf).saturating_mul(LARGE_FACTOR);
        rows.takes_any_step() && input_bytes(&rows.plan).is_none_or(|bytes| bytes > least)
    }
}

fn bytes(scan: &TableScan) -> Option<usize> {
    let table = source_as_provider(&scan.source).ok()?;
    match (table.as_ref() as &dyn Any).downcast_ref::<MemTable>() {
        Some(memory) => {
            let batches = memory.batches.first()?.try_read().ok()?;
            let batch = batches.first()?;
            // A plan is as small with the positions of its rows as without them.
            let columns = batch.schema_ref().fields().iter().zip(batch.columns());
            let columns = columns.filter(|(field, _)| field.name() != firesteel_operators::PARTITION_COLUMN);
            // The columns of a client's batch are slices of one buffer.
            columns
                .map(|(_, column)| column.to_data().get_slice_memory_size().ok())
                .sum::<Option<usize>>()
                .map(|sum| sum.max(1))
        }
        None => table.statistics()?.total_byte_size.get_value().copied(),
    }
}

/// What a scan of a database's table is called in a plan.
pub const DATABASE_SCAN: &str = "database";

/// Whether the rows are some of a database's.
pub(crate) fn only_filters_a_database(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::TableScan(scan) => scan.table_name.table() == DATABASE_SCAN,
        LogicalPlan::Filter(step) => only_filters_a_database(&step.input),
        LogicalPlan::Projection(step) => only_filters_a_database(&step.input),
        _ => false,
    }
}

pub(crate) fn only_reads(plan: &LogicalPlan) -> bool {
    let hands_on = match plan {
        LogicalPlan::Projection(projection) => !projection.expr.iter().any(crate::lower::has_subquery),
        LogicalPlan::TableScan(_)
        | LogicalPlan::Limit(_)
        | LogicalPlan::Union(_)
        | LogicalPlan::Unnest(_) => true,
        _ => firesteel_operators::step_as::<crate::ObservedRows>(plan).is_some(),
    };
    hands_on && plan.inputs().into_iter().all(only_reads)
}
