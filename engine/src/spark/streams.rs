//! What streaming queries and samples tell the masters, and the driver of a sync.

use crate::driver::DriverError;
use crate::driver::progress::ProgressBoard;
use firesteel_common::sync::{DriverTask, NOT_RETRYABLE, SourceDefinition};
use firesteel_common::{DriverLaunch, redacted, with_hint};
use firesteel_proto::v1;
use firesteel_spark_session::errors::is_retryable;
use firesteel_spark_session::{
    BatchStatus, PartitionLag, ScriptSession, StreamEvent, StreamHistory, StreamStatus,
};
use firesteel_spark_streaming::Streams;
use firesteel_spark_sync::{self as sync, Sample, SampledField};

pub async fn run(
    launch: &DriverLaunch,
    script: &str,
    session: &ScriptSession,
    board: &ProgressBoard,
) -> Result<(), DriverError> {
    let task = DriverTask::of_script(script)
        .map_err(|error| DriverError::Failed(with_hint(error, NOT_RETRYABLE)))?;
    let options = SourceDefinition::options_in(&launch.conf);
    match task {
        DriverTask::Verify(task) => session
            .on_executors(format!("verify {}", task.definition.name), move |cx, _| {
                sync::verify(cx, &task, options)
            })
            .await
            .map_err(|error| DriverError::Failed(redacted(&error.message).into_owned())),
        DriverTask::Sync(task) => {
            let running =
                session.on_executors(format!("sync {}", task.definition.name), move |cx, session| {
                    sync::run(cx, session, &task, options).inspect_err(|_| Streams::of(session).cancel_all())
                });
            running.await.map_err(|error| {
                let message = redacted(&error.message);
                DriverError::Failed(if is_retryable(&error) {
                    message.into_owned()
                } else {
                    with_hint(message, NOT_RETRYABLE)
                })
            })
        }
        DriverTask::Release { id } => session
            .in_driver(move |cx| sync::release(cx, &id, &options))
            .await
            .map_err(|error| DriverError::Failed(redacted(&error.message).into_owned())),
        DriverTask::Sample => {
            let sampled = session
                .in_driver(move |cx| sync::sample(cx, options))
                .await
                .map_err(|error| DriverError::Failed(redacted(&error.message).into_owned()))?;
            board.console(|told| told.sample = Some(sample(sampled)));
            Ok(())
        }
    }
}

fn sample(Sample { count, messages, fields }: Sample) -> v1::SourceSample {
    let field = |SampledField { format, levels, path, data_type, example }| v1::SampledField {
        format: format.as_str().to_owned(),
        levels: levels.into(),
        path: path.to_string(),
        data_type: data_type.to_string(),
        example,
    };
    v1::SourceSample { count, messages, fields: fields.into_iter().map(field).collect() }
}

pub fn progress(status: &StreamStatus) -> v1::StreamProgress {
    let StreamStatus {
        run_id,
        name,
        sources,
        sink,
        is_active,
        problem,
        batches,
        rows,
        bad_rows,
        history: StreamHistory { totals, recent, events },
        lag,
    } = status.clone();
    let batch =
        |BatchStatus { id, started_ms, duration_ms, rows, lag, watermark_ms, state_rows, state_bytes }| {
            v1::StreamBatch { id, started_ms, duration_ms, rows, lag, watermark_ms, state_rows, state_bytes }
        };
    let shown = |text: String| redacted(&text).into_owned();
    v1::StreamProgress {
        run_id,
        name,
        sources: sources.into_iter().map(shown).collect(),
        sink: shown(sink),
        is_active,
        problem: shown(problem),
        batches,
        rows,
        bad_rows,
        totals: Some(v1::StreamTotals {
            batches: totals.batches,
            rows: totals.rows,
            bad_rows: totals.bad_rows,
            rescued_rows: totals.rescued_rows,
        }),
        events: events
            .into_iter()
            .map(|StreamEvent { at_ms, text }| v1::StreamEvent { at_ms, text })
            .collect(),
        recent: recent.into_iter().map(batch).collect(),
        lag: lag
            .into_iter()
            .map(|PartitionLag { partition, messages, ms }| v1::PartitionLag { partition, messages, ms })
            .collect(),
    }
}
