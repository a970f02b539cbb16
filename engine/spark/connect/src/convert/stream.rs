//! `writeStream.start()`

use crate::protocol::PythonUdf;
use crate::protocol::WriteStreamOperationStart;
use crate::protocol::write_stream_operation_start::{SinkDestination, Trigger as WireTrigger};
use firesteel_spark_functions::time::interval;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_sql::parse_name;
use firesteel_spark_streaming::WriteStream;
use firesteel_spark_tree::Condition;
use firesteel_state::OutputMode;
use firesteel_stream::Trigger;

const ILLEGAL: &str = "java.lang.IllegalArgumentException";

pub fn pickled_function(start: &WriteStreamOperationStart) -> Option<&PythonUdf> {
    start.foreach_batch.as_ref().or(start.foreach_writer.as_ref())?.python_function.as_ref()
}

pub fn write_stream(
    cx: &StatementContext<'_>,
    start: WriteStreamOperationStart,
) -> Result<WriteStream, Condition> {
    if !start.clustering_column_names.is_empty() {
        return Err(Condition::unsupported("clusterBy for a stream")
            .instead("toTable into a table that was created with CLUSTER BY"));
    }
    if start
        .foreach_batch
        .iter()
        .chain(&start.foreach_writer)
        .any(|function| function.scala_function.is_some())
    {
        return Err(Condition::unsupported("foreachBatch or foreach of a stream in Scala or Java")
            .instead("a built-in sink, or PySpark"));
    }
    let has_pickled_function = pickled_function(&start).is_some();

    let (path, table) = match start.sink_destination {
        Some(SinkDestination::Path(path)) => (Some(path), None),
        Some(SinkDestination::TableName(name)) => (None, Some(parse_name(&name)?)),
        None => (None, None),
    };
    let options = super::options(&start.options);
    super::check_one_path(path.as_slice(), &options, "_LEGACY_ERROR_TEMP_1188")?;

    Ok(WriteStream {
        query_name: Some(start.query_name).filter(|name| !name.is_empty()),
        mode: output_mode(&start.output_mode)?,
        trigger: trigger(cx, start.trigger.as_ref())?,
        format: Some(start.format).filter(|format| !format.is_empty()),
        path,
        table,
        partition_by: start.partitioning_column_names,
        options: StreamOptions(options),
        has_foreach_batch: start.foreach_batch.is_some() || start.foreach_writer.is_some(),
        has_pickled_function,
    })
}

fn trigger(cx: &StatementContext<'_>, trigger: Option<&WireTrigger>) -> Result<Trigger, Condition> {
    let interval = |text: &str| {
        let message = format!("{text:?} is no interval of a trigger; write it like \"10 seconds\"");
        interval::milliseconds(text)
            .filter(|ms| *ms >= 0)
            .ok_or(invalid_stream("INVALID_INTERVAL_FORMAT", message).raised_as(ILLEGAL))
    };
    Ok(match trigger {
        None => Trigger::ProcessingTime { interval_ms: 0 },
        Some(WireTrigger::ProcessingTimeInterval(text)) => {
            Trigger::ProcessingTime { interval_ms: interval(text)? }
        }
        Some(WireTrigger::AvailableNow(_)) => Trigger::AvailableNow,
        Some(WireTrigger::Once(_)) => Trigger::Once,
        Some(WireTrigger::ContinuousCheckpointInterval(text) | WireTrigger::RealTimeBatchDuration(text)) => {
            interval(text)?;
            cx.engine.notify(
                "a continuous or real-time trigger runs one micro-batch after another, and checkpoints each"
                    .to_owned(),
            );
            Trigger::ProcessingTime { interval_ms: 0 }
        }
    })
}

fn output_mode(name: &str) -> Result<OutputMode, Condition> {
    match name.to_lowercase().as_str() {
        "" | "append" => Ok(OutputMode::Append),
        "update" => Ok(OutputMode::Update),
        "complete" => Ok(OutputMode::Complete),
        _ => {
            let message = format!("there is no output mode {name}; use append, update or complete");
            Err(invalid_stream("STREAMING_OUTPUT_MODE.INVALID", message).raised_as(ILLEGAL))
        }
    }
}
