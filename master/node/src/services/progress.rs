//! What a driver tells of its work, within bounds: a program's numbers are its own affair, the pages that add them up are everybody's.

use firesteel_common::redacted_code;
use firesteel_proto::v1::{
    AttemptProgress, CommitPhase, FileCounts, Forecast, JobProgress, OperatorWork, PartitionLag, Progress,
    Scanned, StageProgress, StageWork, StreamBatch, StreamProgress, StreamTotals, TaskProgress,
};

/// Clocks differ, but not by more.
const AHEAD_MAX_MS: u64 = 24 * 3600 * 1000;
/// A larger integer is another one for whoever reads JSON as JavaScript does; a thousand of these still add up in 64 bits.
const COUNT_MAX: u64 = (1 << 53) - 1;
/// All are on one page.
const NOTICES_MAX: usize = 20;
const TABLES_MAX: usize = 1000;
const LOSSES_MAX: usize = 1000;
const STREAMS_MAX: usize = 100;

/// Cuts times and counts to what can be. Fields are named one by one, so that a new one is not forgotten.
pub fn bound(progress: &mut Progress, now_ms: u64) {
    let latest_ms = now_ms.saturating_add(AHEAD_MAX_MS);
    let Progress { jobs, at_ms, notices, cached, console, shuffle_bytes, storage_bytes, streams } = progress;
    streams.truncate(STREAMS_MAX);
    streams.iter_mut().for_each(|stream| bound_stream(stream, latest_ms));
    cut(COUNT_MAX, [shuffle_bytes, storage_bytes]);
    cut(latest_ms, [at_ms]);
    notices.truncate(NOTICES_MAX);
    cached.truncate(TABLES_MAX);
    cached.iter_mut().for_each(|table| cut(COUNT_MAX, table.bytes.values_mut().chain([&mut table.rows])));
    if let Some(console) = console {
        console.stored_tables.truncate(TABLES_MAX);
    }
    for job in jobs {
        let JobProgress {
            id: _,
            description: _,
            state: _,
            started_ms,
            ended_ms,
            stages,
            rows,
            error: _,
            restarts: _,
            mode: _,
            statement: _,
            plan: _,
            forecast,
            restart_cause: _,
            written_rows,
            source_line: _,
            files,
            commit,
            iterations,
        } = job;
        cut(latest_ms, [started_ms, ended_ms]);
        cut(COUNT_MAX, written_rows.iter_mut().chain([rows]));
        files.truncate(TABLES_MAX);
        for FileCounts { table: _, read, skipped, added, removed, version: _ } in files {
            cut(COUNT_MAX, [read, skipped, added, removed]);
        }
        if let Some(Forecast { permille, bytes_per_second, rows_per_second, least_ms, most_ms }) = forecast {
            *permille = 1000.min(*permille);
            cut(COUNT_MAX, [bytes_per_second, rows_per_second, least_ms, most_ms]);
        }
        if let Some(CommitPhase { phase: _, permille, left_ms }) = commit {
            *permille = 1000.min(*permille);
            cut(COUNT_MAX, [left_ms]);
        }
        if let Some(iterations) = iterations {
            iterations.losses.retain(|loss| loss.is_finite());
            iterations.losses.truncate(LOSSES_MAX);
        }
        stages.iter_mut().for_each(|stage| bound_stage(stage, latest_ms));
    }
}

/// An error may quote the line that has a password, and history records are kept for months.
pub fn redact(progress: &mut Progress) {
    let redact = |text: &mut String| *text = redacted_code(text);
    for job in progress.jobs.iter_mut().filter(|job| !job.error.is_empty()) {
        [&mut job.error, &mut job.description, &mut job.statement, &mut job.source_line]
            .into_iter()
            .for_each(redact);
    }

    let tasks = progress.jobs.iter_mut().flat_map(|job| &mut job.stages).flat_map(|stage| &mut stage.tasks);
    tasks.flat_map(|task| &mut task.chain).map(|attempt| &mut attempt.error).for_each(redact);
    for stream in &mut progress.streams {
        stream.events.iter_mut().map(|event| &mut event.text).chain([&mut stream.problem]).for_each(redact);
    }
}

fn bound_stream(stream: &mut StreamProgress, latest_ms: u64) {
    let StreamProgress {
        run_id: _,
        name: _,
        sources: _,
        sink: _,
        is_active: _,
        problem: _,
        batches,
        rows,
        bad_rows,
        recent,
        lag,
        totals,
        events,
    } = stream;
    if let Some(StreamTotals { batches, rows, bad_rows, rescued_rows }) = totals {
        cut(COUNT_MAX, [batches, rows, bad_rows, rescued_rows]);
    }
    events.truncate(NOTICES_MAX);
    cut(latest_ms, events.iter_mut().map(|event| &mut event.at_ms));
    cut(COUNT_MAX, [batches, rows, bad_rows]);
    recent.truncate(TABLES_MAX);
    for StreamBatch { id, started_ms, duration_ms, rows, lag, watermark_ms, state_rows, state_bytes } in
        recent
    {
        cut(latest_ms, [started_ms]);
        cut(COUNT_MAX, [id, duration_ms, rows, lag, watermark_ms, state_rows, state_bytes]);
    }
    lag.truncate(TABLES_MAX);
    for PartitionLag { partition: _, messages, ms } in lag {
        cut(COUNT_MAX, [messages, ms]);
    }
}

fn bound_stage(stage: &mut StageProgress, latest_ms: u64) {
    let StageProgress {
        id: _,
        description: _,
        tasks,
        task_count: _,
        attempts: _,
        again: _,
        output_rows,
        output_bytes,
        spilled_bytes,
        inputs: _,
        succeeded: _,
        running: _,
        work,
        started_ms,
        ended_ms,
    } = stage;
    cut(latest_ms, [started_ms, ended_ms]);
    cut(COUNT_MAX, [output_rows, output_bytes, spilled_bytes]);
    if let Some(StageWork {
        scanned,
        received_rows,
        max_task_received_rows,
        frequent_key: _,
        frequent_key_rows,
        compute_ms,
        waited_ms,
        permille,
        operators,
    }) = work
    {
        *permille = 1000.min(*permille);
        cut(COUNT_MAX, [received_rows, max_task_received_rows, frequent_key_rows, compute_ms, waited_ms]);
        if let Some(Scanned { rows, total_rows, bytes, total_bytes }) = scanned {
            cut(COUNT_MAX, [rows, total_rows, bytes, total_bytes]);
        }
        for OperatorWork {
            name: _,
            details: _,
            depth: _,
            rows,
            compute_ms,
            spilled_bytes,
            peak_memory_bytes,
        } in operators
        {
            cut(COUNT_MAX, [rows, compute_ms, spilled_bytes, peak_memory_bytes]);
        }
    }
    for task in tasks {
        let TaskProgress {
            index: _,
            state: _,
            executor: _,
            started_ms,
            ended_ms,
            attempts: _,
            rows,
            bytes,
            spilled_bytes,
            chain,
        } = task;
        cut(latest_ms, [started_ms, ended_ms]);
        cut(COUNT_MAX, [rows, bytes, spilled_bytes]);
        for attempt in chain {
            let AttemptProgress { state: _, executor: _, started_ms, ended_ms, error: _, is_speculative: _ } =
                attempt;
            cut(latest_ms, [started_ms, ended_ms]);
        }
    }
}

fn cut<'a>(most: u64, numbers: impl IntoIterator<Item = &'a mut u64>) {
    for number in numbers {
        *number = most.min(*number);
    }
}
