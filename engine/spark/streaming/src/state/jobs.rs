//! Jobs that work on state: input → partial aggregation → exchange by ranges → sort by hash → `StateExec`.
//!
//! Their rows are the operator's output, and for each range one with its report in the last column.

use super::exec::{HashKeys, RangeReport, StateStep, TICKET, Work};
use super::files::FilesAddress;
use super::operator::{Collected, OperatorBatch};
use crate::batch::{all_rows, failed, typed_rows};
use arrow::array::{AsArray, RecordBatch};
use arrow::compute::{concat_batches, filter_record_batch, is_null};
use datafusion::common::Column;
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, union};
use firesteel_operators::PlansItself;
use firesteel_operators::batches::used_bytes;
use firesteel_spark_plans::is_small;
use firesteel_spark_session::errors::{internal, is_retryable};
use firesteel_spark_session::{Cache, Query, StatementContext};
use firesteel_spark_tree::Condition;
use firesteel_state::{Changes, EncodedOperator, HashRanges, InputColumns, InputLayout, StoreManifest};
use serde::de::DeserializeOwned;
use std::ops::Range;
use std::sync::Arc;

/// What the driver needs for a row beside its bytes, while an operator works on it.
const ROW_OVERHEAD: usize = 128;

pub struct Job {
    pub plan: LogicalPlan,
    pub ranges: HashRanges,
}

/// All inputs as one. If `encoded` is an aggregation that sees no order, it gets a partial one below it.
pub fn hashed_inputs(
    batch: &OperatorBatch<'_>,
    ranges: HashRanges,
    encoded: Option<&mut EncodedOperator>,
) -> Result<(LogicalPlan, InputLayout), Condition> {
    let store = batch.operator.stores().remove(0);
    let inputs = batch.inputs.iter().map(|input| input.with_sort_keys(&batch.cx.functions.conf));
    let (plans, mut inputs): (Vec<_>, Vec<_>) = inputs.collect::<Result<_, _>>()?;

    let mut partial = None;
    if let (Some(encoded), [input]) = (encoded, &mut inputs[..])
        && input.order.is_empty()
        && encoded.expect_partial_states()
    {
        input.types = [store.keys, store.values].concat();
        partial = Some(encoded.clone());
    }

    let layout = InputLayout { ranges, hashed_keys: store.hashed_keys, inputs };
    let hashed = plans
        .into_iter()
        .enumerate()
        .map(|(number, plan)| HashKeys::new(&plan, number, layout.clone(), partial.clone()).above(plan));
    let all = hashed
        .reduce(|one, other| union(one?, other?))
        .ok_or_else(|| internal("a stateful operator has no input"))?;
    Ok((all.map_err(failed)?, layout))
}

impl Job {
    pub fn of_batch(
        batch: &OperatorBatch<'_>,
        mut encoded: EncodedOperator,
        stores: &[StoreManifest],
        files: FilesAddress,
        ranges: HashRanges,
    ) -> Result<Self, Condition> {
        let (input, layout) = hashed_inputs(batch, ranges, Some(&mut encoded))?;
        let work = Work::Batch(Box::new(encoded), batch.epoch);
        Self::new(
            input,
            StateStep { work, layout, stores: stores.to_vec(), files, output: batch.operator.output_types() },
        )
    }

    pub fn of_compaction(
        store: &StoreManifest,
        runs: Range<usize>,
        files: FilesAddress,
        ranges: HashRanges,
    ) -> Result<Self, Condition> {
        let inputs = vec![InputColumns { types: Vec::new(), order: Vec::new() }];
        let layout = InputLayout { ranges, hashed_keys: 0, inputs };
        let no_rows = LogicalPlanBuilder::empty(false).build().map_err(failed)?;
        let markers = HashKeys::new(&no_rows, 0, layout.clone(), None).above(no_rows).map_err(failed)?;

        Self::new(
            markers,
            StateStep {
                work: Work::Compaction(runs),
                layout,
                stores: vec![store.clone()],
                files,
                output: Vec::new(),
            },
        )
    }

    fn new(mut input: LogicalPlan, step: StateStep) -> Result<Self, Condition> {
        let ranges = step.layout.ranges;
        if ranges != HashRanges(1) {
            let range = input.schema().field(InputLayout::RANGE).name().clone();
            input = firesteel_spark_python::deal(input, Some((range, TICKET.to_owned()))).map_err(failed)?;
        }
        Ok(Self { plan: step.above(input).map_err(failed)?, ranges })
    }

    /// `None` if the output is larger, or was cut off.
    pub fn collect(self, cx: &StatementContext<'_>, bytes_max: u64) -> Result<Option<Collected>, Condition> {
        let query = Query { in_order: is_small(&self.plan, &cx.functions.conf), plan: self.plan };
        let Some(batches) = collect_up_to(cx, query, bytes_max)? else { return Ok(None) };
        let changes = reports(&batches, self.ranges)?;

        let mut all = concat_batches(batches[0].schema_ref(), &batches).map_err(failed)?;
        let is_output = is_null(&all.remove_column(all.num_columns() - 1)).map_err(failed)?;
        Ok(Some(Collected { rows: filter_record_batch(&all, &is_output).map_err(failed)?, changes }))
    }

    /// Runs it, and leaves its rows on the workers.
    pub fn keep(self, cx: &StatementContext<'_>) -> Result<KeptOutput, Condition> {
        let name = format!("state output of {}", cx.label);
        let cache = cx.engine.cache(&name, Query { plan: self.plan, in_order: false }).map_err(failed)?;
        let scan =
            LogicalPlanBuilder::scan("state", provider_as_source(cache.table()), None).map_err(failed)?;

        let first = scan.clone().limit(0, Some(1)).and_then(LogicalPlanBuilder::build).map_err(failed)?;
        all_rows(cx, Query { plan: first, in_order: true })?;

        let mut output = scan.schema().columns();
        let report = output.pop().ok_or_else(|| internal("a job on state has no columns"))?.into();
        Ok(KeptOutput { scan, output, report, ranges: self.ranges, _cache: cache })
    }
}

pub struct KeptOutput {
    scan: LogicalPlanBuilder,
    output: Vec<Column>,
    report: Expr,
    ranges: HashRanges,
    _cache: Arc<dyn Cache>,
}

impl KeptOutput {
    pub fn rows(&self) -> Result<LogicalPlan, Condition> {
        let rows = self.scan.clone().filter(self.report.clone().is_null());
        rows.and_then(|rows| rows.project(self.output.iter().cloned().map(Expr::Column))?.build())
            .map_err(failed)
    }

    pub fn changes(self, cx: &StatementContext<'_>) -> Result<Vec<Changes>, Condition> {
        let rows = self.scan.filter(self.report.clone().is_not_null());
        let plan = rows.and_then(|rows| rows.project([self.report])?.build()).map_err(failed)?;
        reports(&[all_rows(cx, Query { plan, in_order: false })?], self.ranges)
    }
}

/// In the order of their ranges. A range that was left out, or ran in two tasks, would give wrong rows.
pub fn reports<T: DeserializeOwned>(
    batches: &[RecordBatch],
    ranges: HashRanges,
) -> Result<Vec<T>, Condition> {
    let columns = batches.iter().filter_map(|rows| rows.columns().last()?.as_binary_opt::<i32>());
    let reports: Result<Vec<RangeReport<T>>, _> =
        columns.flatten().flatten().map(serde_json::from_slice).collect();
    let mut reports = reports.map_err(|error| internal(error.to_string()))?;

    reports.sort_by_key(|report| report.range);
    if reports.iter().map(|report| report.range).ne(0..ranges.0) {
        return Err(internal(format!(
            "{} tasks have reported for {} ranges of the state",
            reports.len(),
            ranges.0
        )));
    }
    Ok(reports.into_iter().map(|report| report.result).collect())
}

/// `None` if there is more, or if a passing fault has cut the rows off: the engine retries only before the first.
pub fn collect_up_to(
    cx: &StatementContext<'_>,
    query: Query,
    bytes_max: u64,
) -> Result<Option<Vec<RecordBatch>>, Condition> {
    let mut batches = Vec::new();
    let mut bytes = 0;
    for rows in typed_rows(cx, query)?.1 {
        let rows = match rows {
            Err(error) if !batches.is_empty() && is_retryable(&error) => return Ok(None),
            rows => rows?,
        };

        bytes += (used_bytes(&rows) + ROW_OVERHEAD * rows.num_rows()) as u64;
        if bytes > bytes_max {
            return Ok(None);
        }
        batches.push(rows);
    }
    Ok(Some(batches))
}
