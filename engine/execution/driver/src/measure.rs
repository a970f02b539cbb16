//! `EXPLAIN ANALYZE` on executors: runs a query for what its operators measure.

use crate::commit::RunCommit;
use crate::error::RunError;
use crate::jobs::Purpose;
use crate::mode::Choice;
use crate::planning::Planned;
use crate::prepare::{Room, choose, prepare, state_on};
use crate::runs::{NO_ANSWER, Query, commit_messages};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::execute_stream;
use datafusion_distributed::{DistributedMetricsFormat, explain_analyze};
use firesteel_runtime::plans::optimized::with_rule_names;
use firesteel_runtime::plans::optimized::{Improved, Sharing};
use firesteel_runtime::settings::Mode;
use futures::TryStreamExt;
use std::sync::Arc;
use std::time::Duration;

/// Measurements follow the last row at once; those of an executor that died never come.
const METRICS_TIMEOUT: Duration = Duration::from_secs(20);

impl Query<'_> {
    /// The plan with what was measured.
    pub async fn measure(self, format: DistributedMetricsFormat) -> Result<String, RunError> {
        let writes = matches!(self.query, LogicalPlan::Dml(_));
        let mut measured = self.measure_once(format, writes.then(Choice::for_measured_write)).await?;
        // A pipelined task that was never asked for rows never reports, as beside the empty side of a join.
        if measured.is_none() && !writes {
            measured = self.measure_once(format, Some(Choice::after_missing_measurements())).await?;
        }
        measured
            .ok_or_else(|| RunError::Unsupported("an executor did not report what it measured".to_owned()))
    }

    /// `None` if a task's report is missing.
    async fn measure_once(
        self,
        format: DistributedMetricsFormat,
        choice: Option<Choice>,
    ) -> Result<Option<String>, RunError> {
        let cluster = self.cluster;
        let (executors, _pin) = cluster.reach.pinned().await?;
        let state = state_on(self.session, &executors)?;
        let Improved { plan, rules, .. } = self.optimized(&state, Sharing::Off).await?;
        let planned = Planned::of_optimized(&state, plan, rules).await?;
        let choice = match choice {
            Some(choice) => choice,
            None => choose(self.settings, &planned, &executors, self.cluster.reach.standing())?,
        };
        cluster.board.mode_chosen(self.job, choice.to_string());
        let mut run = prepare(state, &planned, choice, Room::on(&executors), Purpose::Measure).await?;
        let write = RunCommit::begin(cluster, &run, &executors).await?;
        let write = write.ok_or_else(|| RunError::NoExecutors(NO_ANSWER.to_owned()))?;
        let (mut stages, mut filters, mut _ends_with_us) = (None, None, None);
        if run.choice.mode == Mode::Staged {
            let staged = cluster.use_stages(&mut run, self.job, Purpose::Measure);
            _ends_with_us = Some(staged.guard());
            stages = Some(staged);
        } else {
            filters = cluster.exchange_filters(&run, &executors).await;
            cluster.use_executors(&mut run, self.job, &executors)?;
        }
        cluster.board.stages_planned(self.job, &run.shown(), &run.stages, 0);
        let drained = async {
            let (plan, context) = (Arc::clone(&run.plan), run.state.task_ctx());
            if run.write.is_none() {
                let mut batches = execute_stream(plan, context)?;
                while batches.try_next().await?.is_some() {}
                return Ok(None);
            }
            let messages = commit_messages(plan, context).await?;
            if let Some(stages) = &stages {
                stages.belongs_together().await?;
            }
            Ok(Some(messages))
        };
        let outcome = tokio::select! {
            outcome = drained => outcome,
            starved = cluster.reach.starved() => Err(starved),
        };
        drop(filters);
        if let Some(stages) = stages {
            stages.conclude().await;
        }
        match &outcome {
            Ok(Some(messages)) => write.commit(self.job, messages).await?,
            Ok(None) | Err(_) => write.abort().await,
        }
        outcome?;
        // A lost report must not hang the statement.
        match tokio::time::timeout(METRICS_TIMEOUT, explain_analyze(run.plan, format)).await {
            Ok(measured) => Ok(Some(with_rule_names(
                format!("mode: {}\n{}", run.choice, measured?.trim_end()),
                &run.rules,
            ))),
            Err(_) => Ok(None),
        }
    }
}
