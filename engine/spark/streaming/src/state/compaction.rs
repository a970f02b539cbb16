//! Small merges are a part of the batch. A large one is a job beside the query, whose run a later batch takes.

use super::jobs::{Job, reports};
use super::operator::{OperatorState, Sharing};
use super::placement::Limits;
use crate::batch::failed;
use datafusion::common::runtime::SpawnedTask;
use firesteel_spark_session::errors::{internal, is_retryable};
use firesteel_spark_session::{Query, StatementContext};
use firesteel_spark_tree::Condition;
use firesteel_state::{HashRanges, Run, RunFile, Sizes, compact, runs_to_compact};
use futures::{FutureExt, TryStreamExt};
use std::ops::Range;
use std::sync::Arc;

/// With more runs, batches wait for compaction.
const RUNS_MAX: usize = 40;

/// Dropped, its job is cancelled.
pub struct Compaction {
    /// The batch that its files are named after.
    pub batch: u64,
    runs: Range<usize>,
    job: SpawnedTask<Result<Vec<RunFile>, Condition>>,
}

impl OperatorState {
    /// A query that is going to end waits for its jobs, or else it might never finish one.
    pub(super) fn compact(&mut self, cx: &StatementContext<'_>, is_endless: bool) -> Result<(), Condition> {
        let limits = Limits::of(&cx.functions.conf);
        for number in 0..self.stores.len() {
            self.take_merged_run(cx, number, self.stores[number].runs.len() > RUNS_MAX)?;

            let store = &mut self.stores[number];
            let running = self.compactions.get(&number);
            let Some(runs) = runs_to_compact(store, running.map_or(0, |running| running.runs.end)) else {
                continue;
            };
            let bytes: u64 = store.runs[runs.clone()].iter().map(Run::bytes).sum();

            if bytes < limits.driver_bytes / 2 || self.sharing != Sharing::Shared {
                let merged = compact(store, runs.clone(), HashRanges::ALL, &self.files, Sizes::default())
                    .map_err(failed)?;
                store.replace_runs(runs, merged);
            } else if running.is_none() {
                let job =
                    Job::of_compaction(store, runs.clone(), self.files.address()?, limits.ranges_for(bytes))?;
                self.compactions
                    .insert(number, Compaction { batch: self.files.batch, runs, job: spawn(cx, job)? });
                self.take_merged_run(cx, number, !is_endless)?;
            }
        }
        Ok(())
    }

    fn take_merged_run(
        &mut self,
        cx: &StatementContext<'_>,
        store: usize,
        waits: bool,
    ) -> Result<(), Condition> {
        let Some(Compaction { job, runs, .. }) = self.compactions.get_mut(&store) else { return Ok(()) };
        let ended = if waits { Some(cx.wait(job)?) } else { job.now_or_never() };
        let Some(ended) = ended else { return Ok(()) };
        let runs = runs.clone();
        self.compactions.remove(&store);

        match ended.map_err(|error| internal(error.to_string()))? {
            Ok(merged) => self.stores[store].replace_runs(runs, merged),
            Err(error) if self.stop_sharing(&error) => {}
            Err(error) if is_retryable(&error) && self.stores[store].runs.len() <= RUNS_MAX => {
                cx.engine.notify(format!(
                    "{}: a compaction of the state has failed, and is tried again: {error}",
                    cx.label
                ));
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

fn spawn(
    cx: &StatementContext<'_>,
    job: Job,
) -> Result<SpawnedTask<Result<Vec<RunFile>, Condition>>, Condition> {
    let label = format!("{}: compaction", cx.label);
    let query = Query { plan: job.plan, in_order: false };
    let rows = Arc::clone(&cx.engine).for_operation(&cx.properties).run(query, &label, &cx.source_line);
    let merged = async move {
        let batches: Vec<_> = rows.await.map_err(failed)?.try_collect().await.map_err(failed)?;
        Ok(reports::<Vec<RunFile>>(&batches, job.ranges)?.concat())
    };

    // A task is started from within the runtime.
    cx.wait(futures::future::lazy(|_| SpawnedTask::spawn(merged)))
}
