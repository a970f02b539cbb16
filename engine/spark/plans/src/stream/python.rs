//! Python functions with state. The driver looks up the states, and sends those of a batch's keys to executors along with the rows.

use super::checks::{check_input, refused, wrong_mode};
use super::operators::{event_time, scan_of, types_of};
use super::{Clock, StateInput, Stream, StreamContext, delay_ms, with_delay};
use crate::expression::{Value, null};
use crate::faults::{Fault, Result, illegal};
use crate::relation::Calls;
use crate::resolve::Resolver;
use crate::rows::{Key, Rows, project, renamed};
use crate::scope::{Column, by_id, new_id, same_name};
use arrow::array::{AsArray, RecordBatch};
use arrow::compute::{filter_record_batch, is_null};
use arrow::datatypes::TimestampMicrosecondType;
use datafusion::error::DataFusionError;
use firesteel_spark_functions::arrow_type;
use firesteel_spark_tree::{Condition, DataType, Expression, Field, PythonFunction};
use firesteel_state::{FlatMapGroups, OutputMode};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::cell::RefCell;
use std::sync::Arc;

/// How many executors' cores one batch can keep busy.
const PARTS_MAX: usize = 64;

/// What a function with state has in its notes.
#[derive(Serialize, Deserialize)]
pub struct StateNotes {
    pub output_mode: String,
    /// `timeoutConf` or `timeMode`.
    pub clock: String,
    /// Of `applyInPandasWithState`, as JSON. A processor declares its variables when it runs.
    pub state_schema: Option<String>,
    pub event_time_column: Option<String>,
}

impl StateNotes {
    fn name(&self) -> &'static str {
        if self.state_schema.is_some() { "applyInPandasWithState" } else { "transformWithState" }
    }

    fn clock(&self) -> Result<Clock> {
        match (self.clock.to_lowercase().as_str(), self.state_schema.is_some()) {
            ("notimeout", true) | ("none", false) => Ok(Clock::None),
            ("eventtimetimeout", true) | ("eventtime", false) => Ok(Clock::EventTime),
            ("processingtimetimeout", true) | ("processingtime", false) => Ok(Clock::ProcessingTime),
            (_, true) => Err(illegal(format!(
                "there is no timeoutConf {}; use NoTimeout, EventTimeTimeout or ProcessingTimeTimeout",
                self.clock
            ))),
            (_, false) => Err(illegal(format!(
                "there is no timeMode {}; use None, EventTime or ProcessingTime",
                self.clock
            ))),
        }
    }

    /// Whether a later row of its output may replace an earlier one.
    fn updates(&self) -> Result<bool> {
        match self.output_mode.to_lowercase().as_str() {
            "append" => Ok(false),
            "update" => Ok(true),
            other => {
                Err(illegal(format!("{} has no output mode {other}; use append or update", self.name())))
            }
        }
    }

    /// The names of a state's fields may change between runs. Its times mean nothing by another clock.
    fn signature(&self) -> Result<String> {
        let name = format!("{} with {}", self.name(), self.clock.to_lowercase());
        Ok(match self.state_schema.as_deref().map(DataType::from_json).transpose()? {
            Some(DataType::Struct(fields)) => {
                let types: Vec<_> = fields.iter().map(|field| field.data_type.simple_string()).collect();
                format!("{name} ({})", types.join(", "))
            }
            _ => name,
        })
    }
}

/// A stream, or its initial states.
struct Input {
    /// Has the keys, and then the columns.
    rows: StateInput,
    keys: Vec<Field>,
    columns: Vec<Field>,
}

impl Resolver<'_> {
    /// `initial` has the initial states of `transformWithState`, with their keys.
    pub(crate) fn python_with_state(
        &mut self,
        (rows, keys): (Rows, &[Expression]),
        initial: Option<(Rows, &[Expression])>,
        function: &PythonFunction,
    ) -> Result<Rows> {
        let notes: StateNotes =
            serde_json::from_str(&function.notes).map_err(|error| illegal(error.to_string()))?;
        let (name, clock, updates) = (notes.name(), notes.clock()?, notes.updates()?);
        let Some(stream) = rows.stream else {
            let what = format!("{name} on a DataFrame that is no stream");
            return Err(Condition::unsupported(what).instead("applyInPandas").into());
        };
        let (columns, output_time) = self.output_columns(function, &notes, clock, &rows)?;
        let Some(query) = self.running(&rows) else {
            self.group_keys(keys, &rows)?;
            let nulls = columns.iter().map(|column| Ok(null(&column.data_type)?.expr.alias(&column.id)));
            return Ok(Rows::new(project(rows.plan, nulls.collect::<Result<_>>()?)?, columns));
        };
        let time = event_time(rows.scope.columns.iter().map(|column| &column.metadata))?;
        if notes.state_schema.is_some() {
            if clock == Clock::EventTime && time.is_none() {
                let way_out = "call withWatermark before it, and keep that column";
                return Err(refused("EventTimeTimeout without a watermark", way_out));
            }
            if stream.is_aggregated {
                return Err(refused(&format!("{name} after an aggregation"), "aggregate in the function"));
            }
            if updates && query.output_mode() != OutputMode::Update {
                return Err(wrong_mode(query.output_mode(), &format!("{name} in update mode"), "use update"));
            }
        }
        check_input(query, Some(stream))?;
        if stream.lag_micros > 0 && clock == Clock::EventTime {
            let what = "a Python function on event time after a join of streams over a range of time";
            return Err(super::checks::refused(
                what,
                "write the join to a table, and read that in a second query",
            ));
        }
        if initial.as_ref().is_some_and(|(rows, _)| rows.stream.is_some()) {
            return Err(refused("a stream as the initial state", "read that with spark.read"));
        }
        let input = self.grouped(rows, keys)?;
        let initial = initial.map(|(rows, keys)| self.grouped(rows, keys)).transpose()?;
        let key_types = |input: &Input| Vec::from_iter(input.keys.iter().map(|key| key.data_type.sql()));
        if let Some(other) = initial.as_ref().map(key_types).filter(|other| *other != key_types(&input)) {
            let (own, other) = (key_types(&input).join(", "), other.join(", "));
            return Err(illegal(format!(
                "the stream's keys are ({own}), and those of the initial state ({other})"
            )));
        }

        let batch = query.times();
        let own = [DataType::Long, DataType::Long, DataType::Byte, DataType::Binary, DataType::Long];
        let sends = own.into_iter().map(|data_type| Field::new("own", data_type, true));
        let initial_columns = initial.iter().flat_map(|initial| &initial.columns);
        let sends: Vec<_> =
            sends.chain(input.keys.iter().chain(&input.columns).chain(initial_columns).cloned()).collect();
        let how = json!({
            "keys": input.keys.len(), "columns": input.columns.len(), "clock": clock, "has_watermark": time.is_some(),
            "timestamp_ms": batch.timestamp_ms, "watermark_ms": batch.watermark_ms,
        });
        // The store's errors cannot carry a traceback.
        let failure = RefCell::new(None);
        let call = |rows| {
            let answer = self
                .call_with_state(query, (rows, &sends), function, how.clone(), &columns)
                .and_then(|answer| {
                    let output = filter_record_batch(&answer, &is_null(answer.column(0))?)?;
                    let output = output.project(&Vec::from_iter(
                        answer.num_columns() - columns.len()..answer.num_columns(),
                    ))?;
                    check_not_null(&output, &columns, name)?;
                    if let Some(at) = output_time {
                        check_not_late(&output, at, batch.late_watermark_ms)?;
                    }
                    Ok(answer)
                });
            answer.map_err(|fault| {
                failure.replace(Some(fault));
                DataFusionError::Execution("the function has failed".to_owned())
            })
        };
        let mut keys = types_of(&input.rows.plan);
        let types = keys.split_off(input.keys.len());
        let initial_types =
            initial.as_ref().map(|initial| types_of(&initial.rows.plan).split_off(keys.len()));
        let operator = FlatMapGroups {
            name: match function.eval_type {
                211 | 212 => "transformWithStateInPandasExec",
                213 | 214 => "transformWithStateInPySparkExec",
                _ => name,
            },
            signature: notes.signature()?,
            event_time: time.filter(|_| clock == Clock::EventTime).map(|at| keys.len() + at),
            keys,
            inputs: [types, initial_types.unwrap_or_default()],
            output: columns.iter().map(|column| arrow_type(&column.data_type)).collect(),
            now_ms: match clock {
                Clock::None => None,
                Clock::EventTime => Some(batch.watermark_ms),
                Clock::ProcessingTime => Some(batch.timestamp_ms),
            },
            parts_max: PARTS_MAX,
            function: &call,
        };
        let initial = initial.filter(|_| batch.is_first).map(|initial| initial.rows);
        let output = query.stateful(&operator, [input.rows].into_iter().chain(initial).collect(), clock, 0);
        let output = output.map_err(|error| failure.take().unwrap_or_else(|| error.into()))?;
        let plan = renamed(output.scan, columns.iter().map(|column| column.id.clone()))?;
        let is_aggregated = updates && notes.state_schema.is_some();
        Ok(Rows { stream: Some(Stream { is_aggregated, ..stream }), ..Rows::new(plan, columns) })
    }

    /// With the position of the one that `eventTimeColumnName` names.
    fn output_columns(
        &self,
        function: &PythonFunction,
        notes: &StateNotes,
        clock: Clock,
        input: &Rows,
    ) -> Result<(Vec<Arc<Column>>, Option<usize>)> {
        let Some(DataType::Struct(mut fields)) = function.returns.clone().map(DataType::without_lengths)
        else {
            return Err(illegal(format!("the output schema of {} has to be a struct", notes.name())));
        };
        let time = notes.event_time_column.as_ref().map(|name| {
            let is_it = |field: &Field| {
                same_name(&field.name, name, self.session) && field.data_type == DataType::Timestamp
            };
            fields.iter().position(is_it).filter(|_| clock == Clock::EventTime).ok_or_else(|| {
                illegal(format!(
                    "eventTimeColumnName needs the timeMode EventTime, and a TIMESTAMP `{name}` in the output"
                ))
            })
        });
        let (time, delay) =
            (time.transpose()?, input.scope.columns.iter().find_map(|column| delay_ms(&column.metadata)));
        for (at, field) in fields.iter_mut().enumerate() {
            field.metadata = with_delay(field.metadata.take(), delay.filter(|_| Some(at) == time));
        }
        Ok((fields.into_iter().map(|field| Arc::new(Column::new(field))).collect(), time))
    }

    fn grouped(&mut self, mut rows: Rows, keys: &[Expression]) -> Result<Input> {
        let (keys, columns) = (self.group_keys(keys, &rows)?, rows.scope.columns.clone());
        let field = |name: &str, data_type: &DataType| Field::new(name, data_type.clone(), true);
        let ids = self.ids(&mut rows, keys.iter().map(|key| key.typed.expr.clone()).collect())?;
        let ids = ids.iter().chain(columns.iter().map(|column| &column.id));
        Ok(Input {
            rows: StateInput::ordered(&rows, ids.map(|id| by_id(id).alias(new_id("input"))).collect())?,
            keys: keys.iter().map(|key| field(key.name(), &key.typed.data_type)).collect(),
            columns: columns.iter().map(|column| field(&column.name, &column.data_type)).collect(),
        })
    }

    /// A [`firesteel_state::GroupFunction`].
    fn call_with_state(
        &self,
        query: &dyn StreamContext,
        (rows, fields): (RecordBatch, &[Field]),
        function: &PythonFunction,
        how: serde_json::Value,
        output: &[Arc<Column>],
    ) -> Result<RecordBatch> {
        let columns: Vec<_> = fields.iter().map(|field| Arc::new(Column::new(field.clone()))).collect();
        let (place, count) = (new_id("place"), rows.num_rows() as i64);
        let places = Arc::new(arrow::array::Int64Array::from_iter_values(0..count)) as _;
        let arrays = rows.columns().iter().cloned().chain([places]).enumerate();
        let rows = RecordBatch::try_from_iter(arrays.map(|(at, array)| (format!("c{at}"), array)))?;
        let plan =
            renamed(scan_of(rows)?, columns.iter().map(|column| column.id.clone()).chain([place.clone()]))?;
        let (part, values) = (columns[0].id.clone(), columns[1..].iter().map(Value::of).collect());
        let rows = Rows { order: vec![Key::ascending(place)], ..Rows::new(plan, columns) };

        let own = [DataType::Long, DataType::Binary, DataType::Long].map(|own| Field::new("own", own, true));
        let output = output.iter().map(|column| Field::new(&column.name, column.data_type.clone(), true));
        let returns = Some(DataType::Struct(own.into_iter().chain(output).collect()));
        let function = PythonFunction { returns, ..function.clone() };
        let answers = self.python_rows(rows, &function, how, values, Calls::Groups(vec![part]))?;
        Ok(query.all_rows_of(answers.output(&[])?)?)
    }
}

fn check_not_null(output: &RecordBatch, columns: &[Arc<Column>], name: &str) -> Result<()> {
    match columns
        .iter()
        .zip(output.columns())
        .find(|(column, values)| !column.nullable && values.null_count() > 0)
    {
        Some((column, _)) => Err(illegal(format!(
            "`{}` is NOT NULL in the output of {name}, and the function has given NULL",
            column.name
        ))),
        None => Ok(()),
    }
}

/// Later operators would drop such a row without a word.
fn check_not_late(output: &RecordBatch, column: usize, watermark_ms: i64) -> Result<()> {
    let oldest =
        output.column(column).as_primitive_opt::<TimestampMicrosecondType>().and_then(arrow::compute::min);
    match oldest.filter(|oldest| *oldest <= watermark_ms.saturating_mul(1000)) {
        None => Ok(()),
        Some(oldest) => {
            let message = format!(
                "transformWithState has given a row of the event time {} ms, and the watermark is at {watermark_ms} ms already; give later times",
                oldest.div_euclid(1000)
            );
            Err(Fault::new("EMITTING_ROWS_OLDER_THAN_WATERMARK_NOT_ALLOWED", "42815", message))
        }
    }
}
