//! What the client of a statement is told while that runs: progress, and the metrics of `df.observe`.

use crate::StatementContext;
use crate::errors::internal;
use crate::extensions::lock;
use crate::session::Session;
use arrow::array::ArrayRef;
use firesteel_operators::UpdateOwner;
use firesteel_spark_plans::Observed;
use firesteel_spark_tree::{Condition, Field};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// A client hears something at least this often: proxies close streams that are silent.
pub const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// The plan ids of the `Observation`s that have their values. Later actions do not collect them again.
#[derive(Default)]
struct FinishedObservations(Mutex<BTreeSet<i64>>);

impl Session {
    /// Takes the ids that `binding.py` releases for observations, and ignores others.
    pub(crate) fn release_observation(&self, id: &str) {
        if let Some(Ok(plan_id)) = id.strip_prefix("observation-").map(str::parse) {
            lock(&self.extensions.get::<FinishedObservations>().0).insert(plan_id);
        }
    }

    pub(crate) fn has_observed(&self, plan_id: i64) -> bool {
        lock(&self.extensions.get::<FinishedObservations>().0).contains(&plan_id)
    }
}

pub trait Client {
    fn send_progress(&self, progress: JobProgress) -> Result<(), Condition>;

    fn send_metrics(&self, metrics: &[MetricsRow]) -> Result<(), Condition>;
}

#[derive(Debug, Default)]
pub struct JobProgress {
    pub stages: Vec<StageProgress>,
    pub running_tasks: i64,
    /// The job's address in the web UI.
    pub page: String,
    pub permille: u32,
    pub waiting_reason: String,
}

#[derive(Debug)]
pub struct StageProgress {
    pub id: i64,
    pub tasks: i64,
    pub completed_tasks: i64,
    pub input_bytes: i64,
}

/// The result of one `df.observe`.
pub struct MetricsRow {
    pub name: String,
    pub plan_id: i64,
    pub fields: Vec<Field>,
    /// Of one row.
    pub columns: Vec<ArrayRef>,
}

/// The observations of one statement.
#[derive(Default)]
struct Observations {
    /// By their names and plan ids: a statement may resolve its query several times.
    ids: Mutex<BTreeMap<(String, i64), Arc<String>>>,
    to_report: Mutex<Vec<PendingMetrics>>,
}

struct PendingMetrics {
    observed: Observed,
    /// The result of a query of their own.
    columns: Option<Vec<ArrayRef>>,
}

impl StatementContext<'_> {
    pub(crate) fn observation(&self, name: &str, plan_id: i64) -> Option<Arc<String>> {
        if self.analysis.is_some() || (self.batch.is_none() && self.session.has_observed(plan_id)) {
            return None;
        }

        let observations = self.extensions.get::<Observations>();
        let mut ids = lock(&observations.ids);
        let id =
            ids.entry((name.to_owned(), plan_id)).or_insert_with(|| uuid::Uuid::new_v4().to_string().into());
        Some(Arc::clone(id))
    }

    /// The client gets these metrics when the statement has succeeded. Those that need a query of their own get it now:
    /// a write may replace the files that they are of.
    pub fn report_at_end(&self, observed: &[Observed]) -> Result<(), Condition> {
        let observations = self.extensions.get::<Observations>();
        for observed in observed {
            let is_known =
                lock(&observations.to_report).iter().any(|known| known.observed.name == observed.name);
            if is_known || self.client.is_none() || self.session.has_observed(observed.plan_id) {
                continue;
            }

            let columns = observed.in_plan.is_none().then(|| self.metrics_of(observed)).transpose()?;
            lock(&observations.to_report).push(PendingMetrics { observed: observed.clone(), columns });
        }
        Ok(())
    }

    pub fn send_observed_metrics(&self) -> Result<(), Condition> {
        let to_report = std::mem::take(&mut *lock(&self.extensions.get::<Observations>().to_report));
        let Some(client) = self.client.filter(|_| !to_report.is_empty()) else { return Ok(()) };

        let mut rows = Vec::new();
        for PendingMetrics { observed, columns } in to_report {
            let after_success = |error: Condition| Condition {
                message: format!(
                    "the statement has succeeded, but the observed metrics {} have failed: {}",
                    observed.name, error.message
                ),
                ..error
            };
            let columns = columns.map_or_else(|| self.metrics_of(&observed).map_err(after_success), Ok)?;
            let fields = observed.metrics.fields();
            rows.push(MetricsRow { name: observed.name, plan_id: observed.plan_id, fields, columns });
        }
        client.send_metrics(&rows)
    }

    /// A column of one row for each metric, once the jobs that read the observed rows have ended.
    pub fn metrics_of(&self, observed: &Observed) -> Result<Vec<ArrayRef>, Condition> {
        if let Some(in_plan) = &observed.in_plan {
            let updates =
                self.wait(self.engine.accumulator_updates(UpdateOwner::Metrics(in_plan.id.to_string())))?;
            let merged = StatesUpdate::of_complete_pass(&updates)
                .map(|states| in_plan.merged(&states, self.engine.context()));
            match merged {
                Some(Ok(columns)) => return Ok(columns),
                // Such as a Python function of an aggregate. If it is a fault of the user's, the query says so.
                Some(Err(error)) => tracing::debug!("the metrics {} need a query: {error}", observed.name),
                None => {}
            }
        }

        let row = self.collect(&observed.metrics)?.into_iter().find(|batch| batch.num_rows() > 0);
        row.map(|row| row.columns().to_vec()).ok_or_else(|| internal("an aggregate has given no row"))
    }
}

/// What a partition says of its observed rows: one update when it begins, and one with its states at its end.
pub struct StatesUpdate<'a> {
    /// Tells the times apart that the rows are read.
    pub pass: u64,
    pub rows: u64,
    /// Empty at the beginning.
    pub states: &'a [u8],
}

impl<'a> StatesUpdate<'a> {
    pub fn encode(&self) -> Vec<u8> {
        [&self.pass.to_le_bytes(), &self.rows.to_le_bytes(), self.states].concat()
    }

    fn decode(bytes: &'a [u8]) -> Option<Self> {
        let (pass, rest) = bytes.split_first_chunk()?;
        let (rows, states) = rest.split_first_chunk()?;
        Some(Self { pass: u64::from_le_bytes(*pass), rows: u64::from_le_bytes(*rows), states })
    }

    /// The states of a pass in which each partition that has begun has ended; of several, the one with most rows.
    fn of_complete_pass(updates: &'a [Vec<u8>]) -> Option<Vec<Vec<u8>>> {
        let mut passes = BTreeMap::<u64, Vec<Self>>::new();
        for update in updates.iter().filter_map(|bytes| Self::decode(bytes)) {
            passes.entry(update.pass).or_default().push(update);
        }

        let ends = passes.into_values().filter_map(|updates| {
            let (beginnings, ends): (Vec<_>, Vec<_>) =
                updates.into_iter().partition(|update| update.states.is_empty());
            (beginnings.len() == ends.len()).then_some(ends)
        });
        let longest = ends.max_by_key(|ends| ends.iter().map(|end| end.rows).sum::<u64>())?;
        Some(longest.into_iter().map(|end| end.states.to_vec()).collect())
    }
}
