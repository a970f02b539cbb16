//! Aggregation, deduplication and `limit` of a stream.

use super::checks::{check_input, refused, wrong_mode};
use super::input::sort_keys;
use super::state_output::StateOutputMarker;
use super::{Clock, StateInput, Stream, StreamContext, delay_ms};
use crate::expression::Value;
use crate::faults::{Fault, Result};
use crate::resolve::Resolver;
use crate::rows::{Rows, project, renamed};
use crate::scope::{Column, by_id, new_id};
use arrow::array::RecordBatch;
use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::{MemTable, provider_as_source};
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use firesteel_operators::PlansItself;
use firesteel_spark_functions::{equality_key, is_session_window, observes_order};
use firesteel_state::{Aggregate, Deduplicate, GlobalLimit, OutputMode, Retention, StatefulOperator};
use std::collections::HashSet;
use std::sync::Arc;

pub fn scan_of(rows: RecordBatch) -> datafusion::error::Result<LogicalPlan> {
    let table = MemTable::try_new(rows.schema(), vec![vec![rows]])?;
    LogicalPlanBuilder::scan("state", provider_as_source(Arc::new(table)), None)?.build()
}

pub(super) fn types_of(plan: &LogicalPlan) -> Vec<DataType> {
    plan.schema().fields().iter().map(|field| field.data_type().clone()).collect()
}

/// The one position whose metadata makes it an event time.
pub(super) fn event_time<'m>(
    metadata: impl IntoIterator<Item = &'m Option<String>>,
) -> Result<Option<usize>> {
    let mut times = metadata.into_iter().enumerate().filter(|(_, metadata)| delay_ms(metadata).is_some());
    match (times.next(), times.next()) {
        (_, Some(_)) => Err(refused("more than one event time column", "leave out all but one")),
        (first, None) => Ok(first.map(|(at, _)| at)),
    }
}

/// Each id once.
pub(super) fn distinct<'c>(columns: impl IntoIterator<Item = &'c Arc<Column>>) -> Vec<Arc<Column>> {
    let mut seen = HashSet::new();
    columns.into_iter().filter(|column| seen.insert(&column.id)).cloned().collect()
}

impl Resolver<'_> {
    /// The groups that this batch writes, and the column of each call. `ids` are those of `keys`.
    pub(crate) fn stream_aggregate(
        &self,
        query: &dyn StreamContext,
        rows: &mut Rows,
        (keys, ids): (&[Value], &[String]),
        calls: Vec<Expr>,
    ) -> Result<(LogicalPlan, Vec<Expr>)> {
        let mut seen = HashSet::new();
        let mut keys: Vec<(&Value, &String)> =
            keys.iter().zip(ids).filter(|(_, id)| seen.insert(*id)).collect();
        keys.sort_by_key(|(key, _)| is_session_window(&key.typed.expr));
        let has_sessions = keys.last().is_some_and(|(key, _)| is_session_window(&key.typed.expr));
        let (mode, event_time) =
            (query.output_mode(), event_time(keys.iter().map(|(key, _)| &key.metadata))?);
        if mode == OutputMode::Append && event_time.is_none() {
            let way_out =
                "use update or complete, or group by a window of the column that withWatermark names";
            return Err(wrong_mode(mode, "streaming aggregations without watermark", way_out));
        }
        if mode == OutputMode::Update && has_sessions {
            return Err(wrong_mode(mode, "session window streaming aggregations", "use append or complete"));
        }
        if has_sessions && event_time.is_some_and(|at| at + 1 != keys.len()) {
            return Err(refused("the event time as a key beside a session window", "leave that key out"));
        }
        check_input(query, rows.stream)?;

        // Executors compute the arguments. Functions need to see which of them are constants.
        let mut inputs: Vec<Expr> = keys.iter().map(|(_, id)| by_id(id)).collect();
        let mut over_columns = Vec::new();
        for call in &calls {
            if matches!(call, Expr::AggregateFunction(call) if !call.params.order_by.is_empty()) {
                return Err(refused("an aggregate with WITHIN GROUP", "sort the result of collect_list"));
            }
            let call = call.clone().map_children(|argument| {
                if matches!(argument, Expr::Literal(..)) {
                    return Ok(Transformed::no(argument));
                }
                let id = new_id("argument");
                inputs.push(argument.alias(&id));
                Ok(Transformed::yes(by_id(&id)))
            });
            over_columns.push(call?.data);
        }
        let is_ordered =
            |call: &Expr| matches!(call, Expr::AggregateFunction(call) if observes_order(&call.func));
        let input = match calls.iter().any(is_ordered) {
            true => StateInput::ordered(rows, inputs)?,
            false => StateInput::unordered(project(std::mem::take(&mut rows.plan), inputs)?),
        };

        let mut operator =
            Aggregate::new(input.plan.schema(), keys.len(), &over_columns, &query.session_state())?;
        operator.event_time = event_time;
        operator.has_sessions = has_sessions;

        let stream = rows.stream.unwrap_or_default();
        let clock = Clock::event_time_if(stream.has_watermark && mode != OutputMode::Complete);
        let equivalent = input.plan.clone();
        let output = query.stateful(&operator, vec![input], clock, stream.lag_micros)?.scan;
        let results: Vec<String> = calls.iter().map(|_| new_id("aggregate")).collect();
        let ids = keys.iter().map(|(_, id)| (*id).clone()).chain(results.clone());
        let mut output = renamed(output, ids)?;
        if stream.has_watermark {
            output = StateOutputMarker { equivalent }.above(output)?;
        }
        Ok((output, results.iter().map(|id| by_id(id)).collect()))
    }

    /// The rows of this batch whose keys are new. Without `keys`, all columns are.
    pub(crate) fn stream_deduplicate(
        &self,
        query: &dyn StreamContext,
        rows: Rows,
        keys: &[Arc<Column>],
        is_within_watermark: bool,
    ) -> Result<Rows> {
        let columns = distinct(&rows.scope.columns);
        let keys = if keys.is_empty() { columns.clone() } else { distinct(keys) };
        let time = event_time(columns.iter().map(|column| &column.metadata))?;
        let retention = match time.map(|at| &columns[at]) {
            Some(time) if is_within_watermark => {
                Retention::Within(delay_ms(&time.metadata).unwrap_or(0).saturating_mul(1000))
            }
            Some(time) if keys.iter().any(|key| key.id == time.id) => Retention::UntilEventTime,
            None if is_within_watermark => {
                return Err(refused(
                    "dropDuplicatesWithinWatermark without a watermark",
                    "call withWatermark before it",
                ));
            }
            _ => Retention::Forever,
        };
        check_input(query, rows.stream)?;

        let event_time = time.map(|at| keys.len() + at);
        let clock = Clock::event_time_if(rows.stream.is_some_and(|stream| stream.has_watermark));
        let operator = |keys, columns| Deduplicate { keys, columns, event_time, retention };
        self.passing_rows(query, rows, &keys, clock, operator)
    }

    /// The rows of this batch that are among the first `limit` of the whole stream.
    pub(crate) fn stream_limit(
        &self,
        query: &dyn StreamContext,
        mut rows: Rows,
        limit: usize,
    ) -> Result<Rows> {
        let mode = query.output_mode();
        if mode == OutputMode::Update {
            return Err(wrong_mode(mode, "a limit", "use append or complete"));
        }

        rows.limit(0, Some(limit), &self.session.conf)?;
        // Each batch then has all groups.
        if mode == OutputMode::Complete && rows.stream.is_some_and(|stream| stream.is_aggregated) {
            return Ok(rows);
        }
        self.passing_rows(query, rows, &[], Clock::None, |_, columns| GlobalLimit {
            columns,
            limit: limit as u64,
        })
    }

    /// The rows that an operator lets pass, in their order. It is made from the types of the keys and of the columns.
    fn passing_rows<O: StatefulOperator>(
        &self,
        query: &dyn StreamContext,
        mut rows: Rows,
        keys: &[Arc<Column>],
        clock: Clock,
        operator: impl FnOnce(Vec<DataType>, Vec<DataType>) -> O,
    ) -> Result<Rows> {
        let columns = distinct(&rows.scope.columns);
        // Tasks give the rows by their hashes. `last` and a Kafka sink need them as they came.
        let without_sort_keys = rows.clone();
        let order = sort_keys(&mut rows, &self.session.conf)?;
        let mut ids: Vec<String> = columns.iter().map(|column| column.id.clone()).collect();
        for key in &order {
            if !ids.contains(&key.id) {
                ids.push(key.id.clone());
            }
        }

        let inputs = keys.iter().map(|key| equality_key(&key.typed()).alias(new_id("key")));
        let inputs = Vec::from_iter(inputs.chain(ids.iter().map(|id| by_id(id))));
        let own_inputs = inputs[..keys.len() + columns.len()].to_vec();
        let input =
            StateInput::ordered(&rows, inputs)?.without_sort_keys_in_driver(without_sort_keys, own_inputs);

        let mut key_types = types_of(&input.plan);
        let types = key_types.split_off(keys.len());
        let stream: Stream = rows.stream.unwrap_or_default();
        let output = query.stateful(&operator(key_types, types), vec![input], clock, stream.lag_micros)?;
        rows.scope.close();

        let plan = renamed(output.scan, ids)?;
        if output.is_in_input_order {
            return Ok(Rows { scope: rows.scope, ..Rows::new(plan, Vec::new()) });
        }
        Ok(Rows { scope: rows.scope, order, is_sorted_within: true, ..Rows::new(plan, Vec::new()) })
    }

    pub(crate) fn check_within_watermark(rows: &Rows) -> Result<()> {
        let message = "dropDuplicatesWithinWatermark is for streaming DataFrames; use dropDuplicates";
        rows.stream.map(drop).ok_or_else(|| Fault::new("UNSUPPORTED_STREAMING_OPERATION", "42KDE", message))
    }
}
