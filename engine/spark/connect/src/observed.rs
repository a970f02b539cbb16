//! What a client gets beside the rows: progress, the metrics of `df.observe`, and updates of accumulators.

use crate::convert::to_wire;
use crate::operation::Answering;
use crate::protocol::ExecutePlanResponse;
use crate::protocol::execute_plan_response::execution_progress::StageInfo;
use crate::protocol::execute_plan_response::{ExecutionProgress, ObservedMetrics, ResponseType};
use crate::protocol::expression::Literal;
use crate::protocol::expression::literal::{Array, Decimal, LiteralType, Map, Struct};
use arrow::array::{ArrayRef, AsArray};
use datafusion::common::ScalarValue;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::UpdateOwner;
use firesteel_spark_session::client::{Client, JobProgress, MetricsRow, StageProgress};
use firesteel_spark_session::errors::of_engine;
use firesteel_spark_tree::{Condition, DataType};

/// Our package takes this metric out (`firesteel/rdd/sessions.py`).
const ACCUMULATORS: &str = "firesteel.accumulators";

impl Client for Answering<'_> {
    fn send_progress(&self, progress: JobProgress) -> Result<(), Condition> {
        let stage = |stage: &StageProgress| StageInfo {
            stage_id: stage.id,
            num_tasks: stage.tasks,
            num_completed_tasks: stage.completed_tasks,
            input_bytes_read: stage.input_bytes,
            done: stage.completed_tasks == stage.tasks,
        };
        self.send(ResponseType::ExecutionProgress(ExecutionProgress {
            stages: progress.stages.iter().map(stage).collect(),
            num_inflight_tasks: progress.running_tasks,
            page: progress.page,
            permille: progress.permille,
            waiting_reason: progress.waiting_reason,
        }))
    }

    fn send_metrics(&self, metrics: &[MetricsRow]) -> Result<(), Condition> {
        let mut observed_metrics = Vec::new();
        for MetricsRow { name, plan_id, fields, columns } in metrics {
            let values =
                columns.iter().zip(fields).map(|(column, field)| literal(column, 0, &field.data_type));
            observed_metrics.push(ObservedMetrics {
                name: name.clone(),
                plan_id: *plan_id,
                keys: fields.iter().map(|field| field.name.clone()).collect(),
                values: values.collect::<Result<_, _>>()?,
                ..ObservedMetrics::default()
            });
        }
        self.send(ExecutePlanResponse { observed_metrics, ..ExecutePlanResponse::default() })
    }
}

pub fn report_accumulators(cx: &StatementContext<'_>, answers: &Answering<'_>) -> Result<(), Condition> {
    for update in cx.wait(cx.engine.accumulator_updates(UpdateOwner::Script))? {
        let value = Literal { literal_type: Some(LiteralType::Binary(update.into())), data_type: None };
        let metrics =
            ObservedMetrics { name: ACCUMULATORS.to_owned(), values: vec![value], ..Default::default() };
        answers.send(ExecutePlanResponse { observed_metrics: vec![metrics], ..Default::default() })?;
    }
    Ok(())
}

fn literals(column: &ArrayRef, data_type: &DataType) -> Result<Vec<Literal>, Condition> {
    (0..column.len()).map(|row| literal(column, row, data_type)).collect()
}

fn literal(column: &ArrayRef, row: usize, data_type: &DataType) -> Result<Literal, Condition> {
    let value = ScalarValue::try_from_array(column, row).map_err(|error| of_engine(&error))?;
    let kind = match (value, data_type) {
        (value, _) if value.is_null() => LiteralType::Null(to_wire(data_type)),
        (ScalarValue::Boolean(Some(value)), _) => LiteralType::Boolean(value),
        (ScalarValue::Int8(Some(value)), _) => LiteralType::Byte(value.into()),
        (ScalarValue::Int16(Some(value)), _) => LiteralType::Short(value.into()),
        (ScalarValue::Int32(Some(value)), _) => LiteralType::Integer(value),
        (ScalarValue::Int64(Some(value)), _) => LiteralType::Long(value),
        (ScalarValue::Float32(Some(value)), _) => LiteralType::Float(value),
        (ScalarValue::Float64(Some(value)), _) => LiteralType::Double(value),
        (ScalarValue::Utf8(Some(value)) | ScalarValue::Utf8View(Some(value)), _) => {
            LiteralType::String(value)
        }
        (ScalarValue::Binary(Some(value)) | ScalarValue::BinaryView(Some(value)), _) => {
            LiteralType::Binary(value.into())
        }
        (ScalarValue::DurationMicrosecond(Some(value)), _) => LiteralType::DayTimeInterval(value),
        (ScalarValue::Date32(Some(value)), _) => LiteralType::Date(value),
        (ScalarValue::TimestampMicrosecond(Some(value), Some(_)), _) => LiteralType::Timestamp(value),
        (ScalarValue::TimestampMicrosecond(Some(value), None), _) => LiteralType::TimestampNtz(value),
        (ScalarValue::Decimal128(_, precision, scale), _) => LiteralType::Decimal(Decimal {
            value: column.as_primitive::<arrow::datatypes::Decimal128Type>().value_as_string(row),
            precision: Some(precision.into()),
            scale: Some(scale.into()),
        }),
        (ScalarValue::List(list), DataType::Array { element, .. }) => {
            let elements = literals(&list.value(0), element)?;
            LiteralType::Array(Array { element_type: Some(to_wire(element)), elements })
        }
        (ScalarValue::Map(map), DataType::Map { key, value, .. }) => {
            let entries = map.value(0);
            LiteralType::Map(Map {
                key_type: Some(to_wire(key)),
                value_type: Some(to_wire(value)),
                keys: literals(entries.column(0), key)?,
                values: literals(entries.column(1), value)?,
            })
        }
        (ScalarValue::Struct(parts), DataType::Struct(fields)) => {
            let elements =
                parts.columns().iter().zip(fields).map(|(part, field)| literal(part, 0, &field.data_type));
            let elements = elements.collect::<Result<_, _>>()?;
            LiteralType::Struct(Struct { struct_type: Some(to_wire(data_type)), elements })
        }
        _ => {
            return Err(Condition::unsupported(format!("a metric of the type {}", data_type.sql()))
                .instead("to_json"));
        }
    };
    Ok(Literal { literal_type: Some(kind), data_type: None })
}
