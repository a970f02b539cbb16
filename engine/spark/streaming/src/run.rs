//! A query's thread: carries out what its timeline and its trigger decide.

use super::batch::{BatchContext, Parts, changed_plan};
use super::checkpoint::Checkpoint;
use super::metrics::PendingMetrics;
use super::monitor::Monitor;
use super::progress::{self, Report, Reporter};
use super::query::StreamingQuery;
use super::state::State;
use crate::Streams;
use crate::batch::{failed, totals};
use arrow::array::AsArray;
use arrow::datatypes::Int64Type;
use datafusion::functions_aggregate::count::count_all;
use firesteel_spark_plans::{MicroBatchScan, Resolved};
use firesteel_spark_session::connector::{Sink, Source, SourceDefinition, stream_options};
use firesteel_spark_session::errors::internal;
use firesteel_spark_session::work::{Work, spawn};
use firesteel_spark_session::{StatementContext, now_ms};
use firesteel_spark_tree::{Condition, SqlConf};
use firesteel_state::OutputMode;
use firesteel_stream::logs::CommitEntry;
use firesteel_stream::{Batch, Outcome, Timeline, Trigger, WatermarkPolicy};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A longer one may not fit a clock.
const DELAY_MAX: Duration = Duration::from_secs(100 * 365 * 86_400);

pub struct RunSettings {
    mode: OutputMode,
    pub trigger: Trigger,
    /// A batch that has left data is followed by the next at once, whatever the trigger says.
    catches_up: bool,
    policy: WatermarkPolicy,
    runs_without_data: bool,
    polling_delay_ms: i64,
    idle_event_interval_ms: i64,
    progress_max: usize,
}

impl RunSettings {
    pub fn is_endless(&self) -> bool {
        matches!(self.trigger, Trigger::ProcessingTime { .. })
    }

    pub fn catching_up(self) -> Self {
        Self { catches_up: true, ..self }
    }

    pub fn of(conf: &SqlConf, mode: OutputMode, trigger: Trigger) -> Result<Self, Condition> {
        let wrong = |key: &str, wanted: &str| {
            Condition::new("INVALID_CONF_VALUE", "22022", format!("{key} has to be {wanted}"))
        };
        let time = |key, default| {
            conf.get(key)
                .map_or(Some(default), stream_options::milliseconds)
                .ok_or_else(|| wrong(key, "a time such as 10ms"))
        };
        let policy = "spark.sql.streaming.multipleWatermarkPolicy";
        Ok(Self {
            mode,
            trigger,
            catches_up: false,
            policy: match conf.get(policy).map(str::to_lowercase).as_deref() {
                None | Some("min") => WatermarkPolicy::Min,
                Some("max") => WatermarkPolicy::Max,
                Some(_) => return Err(wrong(policy, "min or max")),
            },
            runs_without_data: conf.flag("spark.sql.streaming.noDataMicroBatches.enabled", true),
            polling_delay_ms: time("spark.sql.streaming.pollingDelay", 10)?,
            idle_event_interval_ms: time("spark.sql.streaming.noDataProgressEventInterval", 10_000)?,
            progress_max: conf
                .number("spark.sql.streaming.numRecentProgressUpdates", 100)
                .try_into()
                .unwrap_or(1),
        })
    }
}

pub struct Run {
    pub query: Arc<StreamingQuery>,
    /// By which the session keeps the query's DataFrame.
    pub relation_id: String,
    pub settings: RunSettings,
    pub checkpoint: Checkpoint,
    pub timeline: Timeline,
    pub sources: Vec<(Arc<SourceDefinition>, Box<dyn Source>)>,
    pub state: State,
    pub sink: Box<dyn Sink>,
    pub monitor: Monitor,
}

impl Run {
    /// Its batches have the settings that `starter` has.
    pub fn spawn(mut self, starter: &StatementContext<'_>) -> Result<(), Condition> {
        let session = starter.session.for_query();
        let (engine, conf) = (Arc::clone(&starter.engine), starter.functions.conf.clone());
        let (source_line, properties) = (starter.source_line.clone(), starter.properties.clone());
        let cancelled = self.query.cancelled.subscribe();
        let thread = move |work: &Work| {
            let (query, relation_id) = (Arc::clone(&self.query), self.relation_id.clone());
            let name = self.monitor.status.name.clone();
            let events = self.monitor.event_sender.clone();
            let cx = || {
                let label = format!("stream {name}");
                let mut cx = StatementContext::new(
                    &session,
                    Arc::clone(&engine).for_operation(&properties),
                    work,
                    label,
                )
                .with_conf(&conf);
                (cx.source_line, cx.properties) = (source_line.clone(), properties.clone());
                cx.stream_events = Some(events.clone());
                cx
            };
            let outcome = catch_unwind(AssertUnwindSafe(|| self.triggers(&cx)));
            let outcome = outcome
                .unwrap_or_else(|_| Err(internal("the server has failed at this query: its log says more")));
            let outcome = if *query.cancelled.borrow() { Ok(()) } else { outcome };
            self.monitor.end(outcome.as_ref().err());
            drop(self);
            session.forget([relation_id.as_str()]);
            if let Err(cause) = &outcome {
                engine.notify(format!("the streaming query {name} has failed: {cause}"));
            }
            Streams::of(&session).end(&query, outcome);
        };
        // A thread is started from within the runtime.
        starter.wait(async { spawn(cancelled, thread) })?
    }

    fn triggers<'p>(&mut self, new_planner: &dyn Fn() -> StatementContext<'p>) -> Result<(), Condition> {
        let RunSettings { trigger, polling_delay_ms, idle_event_interval_ms, progress_max, .. } =
            self.settings;
        let mut reporter = Reporter::new(idle_event_interval_ms, progress_max);
        if trigger == Trigger::AvailableNow {
            self.sources.iter_mut().try_for_each(|(_, source)| source.pin(&new_planner()))?;
        }
        let mut idle_times = 0u32;
        loop {
            let (cx, asked) = (new_planner(), self.query.status.borrow().asked);
            let mut report = Report::begin(self, now_ms());
            self.tell("Getting offsets", false, true);
            let outcome = match self.next_batch(&cx, &mut report)? {
                Some(batch) => {
                    self.tell("Processing new data", batch.starts != batch.entry.ends, true);
                    self.run_batch(cx.clone(), &batch, &mut report)?;
                    let status = report.status(self);
                    self.measure_lag(&cx);
                    self.monitor.batch_ended(status, self.sink.input_counts());
                    idle_times = 0;
                    Outcome::Ran
                }
                None => {
                    idle_times = idle_times.saturating_add(1);
                    Outcome::Idle(idle_times)
                }
            };
            let began_ms = report.began_ms;
            reporter.publish(self, &Streams::of(cx.session), report, outcome);
            let Some(next_ms) = trigger.next_ms(began_ms, outcome, polling_delay_ms) else { return Ok(()) };
            let polls = trigger == Trigger::ProcessingTime { interval_ms: 0 };
            self.tell(
                if polls { "Waiting for data to arrive" } else { "Waiting for next trigger" },
                false,
                false,
            );
            if outcome != Outcome::Ran {
                self.query.status.send_modify(|status| status.drained = asked);
            }
            let is_behind =
                self.settings.catches_up && self.sources.iter().any(|(_, source)| source.is_behind());
            let delay = Duration::from_millis((next_ms - now_ms()).try_into().unwrap_or(0));
            // Updates of accumulators reach the script only once their operation has ended.
            drop(cx);
            let cx = new_planner();

            let due = Instant::now() + if is_behind { Duration::ZERO } else { delay.min(DELAY_MAX) };
            while Instant::now() < due {
                self.measure_lag(&cx);
                let is_asked = self.query.until(|status| polls && status.asked > asked);
                let until = due.min(Instant::now() + Monitor::LAG_INTERVAL);
                if cx.wait(async { tokio::time::timeout_at(until.into(), is_asked).await.is_ok() })? {
                    break;
                }
            }
        }
    }

    fn measure_lag(&mut self, cx: &StatementContext<'_>) {
        let sources = self.sources.iter().zip(self.timeline.committed());
        let lags = sources.map(|((_, source), committed)| source.lag(cx, committed));
        self.monitor.measure_lag(|| Ok(lags.collect::<Result<Vec<_>, _>>()?.concat()));
    }

    fn tell(&self, message: &'static str, is_data_available: bool, is_trigger_active: bool) {
        self.query.status.send_modify(|status| {
            (status.message, status.is_data_available, status.is_trigger_active) =
                (message, is_data_available, is_trigger_active);
        });
    }

    /// The batch that is to run, once it is logged.
    fn next_batch(
        &mut self,
        cx: &StatementContext<'_>,
        report: &mut Report,
    ) -> Result<Option<Batch>, Condition> {
        // Not every source waits for something, and a stop has to be seen.
        cx.wait(async {})?;
        if let Some(batch) = self.timeline.unfinished() {
            return Ok(Some(batch));
        }
        let (began, is_capped) = (Instant::now(), self.settings.trigger != Trigger::Once);
        let sources = self.sources.iter_mut().zip(self.timeline.committed());
        let ends = sources
            .map(|((_, source), start)| self.monitor.retry(cx, || source.next_offset(cx, start, is_capped)))
            .collect::<Result<_, _>>()?;
        report.took("latestOffset", began);
        let (now_ms, needs_no_data) = (now_ms(), self.settings.runs_without_data);
        let batch = match self.timeline.plan(ends, now_ms, needs_no_data && self.state.evicts()) {
            Some(batch) => batch,
            None if needs_no_data && self.state.is_due(now_ms)? => self.timeline.plan_without_data(now_ms),
            None => return Ok(None),
        };
        let began = Instant::now();
        self.checkpoint.log(&batch)?;
        report.took("walCommit", began);
        Ok(Some(batch))
    }

    fn run_batch(
        &mut self,
        mut cx: StatementContext<'_>,
        batch: &Batch,
        report: &mut Report,
    ) -> Result<(), Condition> {
        cx.label = format!("{}, batch {}", cx.label, batch.id);
        cx.functions.now = batch.entry.timestamp_ms.saturating_mul(1000);
        let (began, mut parts) = (Instant::now(), Parts::default());
        let mut uncounted = Vec::new();
        report.ends.clone_from(&batch.entry.ends);
        for (at, (definition, source)) in self.sources.iter_mut().enumerate() {
            let read = || source.read(&cx, &batch.starts[at], &batch.entry.ends[at]);
            let (mut rows, count) = self.monitor.retry(&cx, read)?;
            if count.is_some() || self.sink.input_counts().is_some() {
                report.input_rows[at] = count.unwrap_or(0);
            } else if source.is_counted_while_read() {
                let metrics = PendingMetrics::new();
                let marker = MicroBatchScan { metrics: metrics.id() };
                uncounted.push((at, metrics, Resolved::from(rows.clone())));
                rows = marker.mark(rows).map_err(failed)?;
            } else {
                report.input_rows[at] = self.monitor.retry(&cx, || counted(&cx, &rows.clone().into()))?;
            }
            parts.sources.push((Arc::clone(definition), Some(rows)));
        }
        report.took("getBatch", began);

        let began = Instant::now();
        parts.operators = std::mem::take(&mut self.state.operators);
        let context = BatchContext::new(self.settings.mode, batch, parts);
        let output = context.resolve(&cx, &self.relation_id)?;
        let Parts { operators, event_times, operators_run, .. } = context.parts.into_inner();
        if operators_run != operators.len() {
            return Err(changed_plan());
        }
        self.state.operators = operators;
        let plan = output.plan()?;
        self.query.status.send_modify(|status| status.plan = Some(plan));

        let mut rows = output.rows.into_batch();
        if operators_run == 0 && self.sources.iter().any(|(_, source)| source.has_parse_mode()) {
            rows = rows.without_pruning().map_err(failed)?;
        }
        report.output_rows = self.sink.add_batch(&cx, batch.id, rows)?;
        if let Some(counts) = self.sink.input_counts() {
            report.input_rows.fill(counts.rows);
        }
        for (at, metrics, rows) in uncounted {
            let count = metrics.take(&cx)?.map_or_else(|| counted(&cx, &rows), |metrics| Ok(metrics.rows));
            // The sink has the batch, and may have moved its files.
            report.input_rows[at] = count.unwrap_or_else(|error| {
                cx.record_event(format!("a batch's input rows could not be counted: {}", error.message));
                0
            });
        }
        report.observed = progress::observed(&cx, &output.observed).unwrap_or_else(|error| {
            cx.record_event(format!("a batch's observed metrics could not be found: {}", error.message));
            Default::default()
        });
        report.took("addBatch", began);

        let began = Instant::now();
        let manifest = self.state.finish_batch(&cx, batch.id, self.settings.is_endless())?;
        report.state_commit = began.elapsed();
        let seen: Vec<_> = event_times
            .iter()
            .map(|times| times.map(|times| times.max_ms.saturating_sub(times.delay_ms)))
            .collect();
        let commit = self.timeline.finish(batch, &seen, self.settings.policy);
        self.checkpoint.commit(batch.id, CommitEntry { manifest, ..commit })?;
        self.state.collect_garbage(&self.checkpoint, batch.id);
        self.sources.iter_mut().zip(&batch.entry.ends).for_each(|((_, source), end)| source.commit(&cx, end));
        report.took("commitOffsets", began);
        report.event_times = event_times;
        Ok(())
    }
}

fn counted(cx: &StatementContext<'_>, rows: &Resolved) -> Result<u64, Condition> {
    let row = totals(cx, rows.plan()?, vec![count_all()])?;
    Ok(row.column(0).as_primitive_opt::<Int64Type>().map_or(0, |count| count.value(0).unsigned_abs()))
}
