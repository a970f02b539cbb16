//! The changes of PostgreSQL's tables, for a sync. They have the columns of Kafka's messages.
//!
//! The driver writes a batch's events into the checkpoint before it logs the batch. So executors share the work, and a batch that runs again
//! has the same rows, also that of a snapshot.

mod events;
mod position;

pub use events::rows_and_changes;

use firesteel_common::sync::{DriverTask, SyncTask, UNAVAILABLE};
use firesteel_jdbc::error::{CONFLICT, NO_COLUMN, Result as JdbcResult, SYNTAX, condition};
use firesteel_jdbc::replication::{Identity, ReplicatedTable, Replication, ReplicationOptions};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::connector::{Connector, Source, SourceDefinition, SourceFormat, SourceRequest};
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::{internal, invalid_stream};
use firesteel_spark_session::{PartitionLag, StatementContext, now_ms};
use firesteel_spark_tree::Condition;
use firesteel_stream::Offset;
use position::{Position, TablePosition};
use serde_json::json;
use std::cell::Cell;
use std::time::{Duration, Instant};

pub const FORMAT: &str = "postgresql changes";
/// The option with the script of the sync.
pub const TASK: &str = "task";
/// The option with the `instance` of each lake table, with commas between them.
pub const INSTANCES: &str = "instances";
/// The file with the offset after which changes were lost. It outlives a run that ends between a new slot and its snapshot.
const LOST: &str = "lost";
/// How far the slot was confirmed without a batch, and after which offset.
const CONFIRMED: &str = "confirmed";
const LOG_IS_LOST: &str = "has lost its replication slot or its publication, or was restored";
/// A batch's files are in `events/NUMBER/ID`, by the count of earlier events. Further tables have `ID-INDEX`.
const EVENTS: &str = "events";
const IS_ASKED: &str = "was asked for by COPY AGAIN";
/// On average the server decodes so much of its log to count the lag.
const LAG_BYTES_PER_SECOND: u64 = 256 << 10;
/// A batch ends with the transaction that reaches this.
const BATCH_MESSAGES: u32 = 1_000_000;

#[derive(Clone)]
struct Postgres {
    options: ReplicationOptions,
    task: SyncTask,
    instances: Vec<String>,
}

/// The source of a sync from PostgreSQL.
pub struct ReplicationConnector;

impl Connector for ReplicationConnector {
    fn name(&self) -> &'static str {
        FORMAT
    }

    fn stream_source(
        &self,
        cx: &StatementContext<'_>,
        request: SourceRequest<'_>,
    ) -> Result<SourceDefinition, Condition> {
        define(cx, request.options)
    }
}

fn define(cx: &StatementContext<'_>, mut options: StreamOptions) -> Result<SourceDefinition, Condition> {
    let only_syncs = || internal("only a sync reads the changes of a database");
    let Some(Ok(DriverTask::Sync(task))) = options.text(TASK).as_deref().map(DriverTask::of_script) else {
        return Err(only_syncs());
    };
    let instances = options.text(INSTANCES).unwrap_or_default().split(',').map(str::to_owned).collect();
    let options = ReplicationOptions::of(&options.0, &task.id).map_err(condition)?.ok_or_else(only_syncs)?;
    SourceDefinition::like_rows(events::messages(cx, &[])?, Postgres { options, task, instances })
}

impl SourceFormat for Postgres {
    fn name(&self) -> String {
        self.options.to_string()
    }

    fn open(&self, _: &StatementContext<'_>, directory: Directory) -> Result<Box<dyn Source>, Condition> {
        Ok(Box::new(PostgresSource {
            format: self.clone(),
            directory,
            connection: Cell::new(None),
            keys: None,
            told: Vec::new(),
            backlog: Cell::new(None),
            idle_lsn: None,
            is_behind: false,
        }))
    }
}

struct PostgresSource {
    format: Postgres,
    directory: Directory,
    connection: Cell<Option<Replication>>,
    /// Those that the tables had when this run began.
    keys: Option<Vec<Vec<String>>>,
    /// The tables' notices at the last look. A run gives each once.
    told: Vec<String>,
    backlog: Cell<Option<Backlog>>,
    /// What this run has written to [`CONFIRMED`].
    idle_lsn: Option<u64>,
    is_behind: bool,
}

#[derive(Clone, Copy)]
struct Backlog {
    messages: u64,
    oldest_micros: Option<i64>,
    valid_until: Instant,
}

/// What a batch does for one table.
struct TablePlan {
    table: ReplicatedTable,
    identity: Identity,
    /// The lake table is new, or may be stale.
    begins: bool,
    copies: bool,
    /// The copy also deletes the rows that it does not have.
    replaces: bool,
}

impl PostgresSource {
    /// A connection that has failed is not used again.
    fn ask<T>(
        &self,
        cx: &StatementContext<'_>,
        question: impl AsyncFnOnce(&mut Replication) -> JdbcResult<T>,
    ) -> Result<T, Condition> {
        let asking = async {
            let mut connection = match self.connection.take() {
                Some(connection) => connection,
                None => self.format.options.connect().await?,
            };
            let answer = question(&mut connection).await?;
            self.connection.set(Some(connection));
            Ok(answer)
        };
        cx.wait(asking)?.map_err(condition)
    }

    fn describe_with_same_keys(
        &mut self,
        cx: &StatementContext<'_>,
    ) -> Result<Vec<ReplicatedTable>, Condition> {
        let tables = self.ask(cx, async |server| server.describe().await)?;
        let keys = Vec::from_iter(tables.iter().map(|table| table.keys.clone()));
        if *self.keys.get_or_insert_with(|| keys.clone()) != keys {
            let message = format!("{} has another key now, which the next run takes", self.format.options);
            return Err(Condition::new("SYNC_KEY_CHANGED", CONFLICT, message));
        }

        let notices = Vec::from_iter(tables.iter().flat_map(|table| table.notices.iter().cloned()));
        for notice in notices.iter().filter(|notice| !self.told.contains(notice)) {
            cx.record_event(notice.clone());
        }
        self.told = notices;
        Ok(tables)
    }

    fn note_loss(&self, start: &Position) -> Result<(), Condition> {
        let Postgres { options, task, .. } = &self.format;
        if task.definition.stops_on_loss && task.copies <= start.copies {
            let message = format!(
                "changes of {options} are lost: the replication slot {} or its publication is gone or invalid, or the server \
                 or the lake table was restored or replaced; ALTER SYNC … COPY AGAIN copies it anew",
                options.slot
            );
            return Err(invalid_stream("SYNC_CHANGES_LOST", message));
        }
        self.directory.overwrite(LOST, start.directory.clone().into_bytes())
    }

    /// Notes a loss unless the slot has all changes since `start`, and replaces a slot that cannot go on. Returns the
    /// catalog after that.
    fn stay_subscribed(
        &mut self,
        cx: &StatementContext<'_>,
        tables: &[ReplicatedTable],
        mut start: Option<&mut Position>,
    ) -> Result<Vec<Identity>, Condition> {
        let identities = self.identify(cx, tables, start.as_deref())?;
        let mut is_intact = self.ask(cx, async |server| server.is_intact(tables).await)?;

        if let Some(start) = &mut start {
            let has_same_log = |(index, now): (usize, &Identity)| {
                start.identity(index).is_none_or(|before| before.log == now.log)
            };
            is_intact = is_intact
                && identities.iter().enumerate().all(has_same_log)
                && self.ask(cx, async |server| {
                    if start.first.identity.is_none() {
                        start.last_commit = server.last_commit_before(tables, start.lsn).await?;
                    }
                    server.continues(tables, start.lsn, start.last_commit).await
                })?;
            // A slot that is only ahead stays, with the changes that it still has.
            if !is_intact || self.is_slot_ahead(cx, start)? {
                self.note_loss(start)?;
            }
        }
        if is_intact {
            return Ok(identities);
        }

        // The new log may count from lower positions.
        self.directory.delete(CONFIRMED);
        self.idle_lsn = None;
        self.ask(cx, async |server| server.subscribe(tables).await)?;
        self.identify(cx, tables, start.as_deref())
    }

    /// The checkpoint is an older one, as after `UNDROP TABLE` or from a backup, and the slot has dropped changes since.
    fn is_slot_ahead(&self, cx: &StatementContext<'_>, start: &Position) -> Result<bool, Condition> {
        let confirmed = self.ask(cx, async |server| server.confirmed_lsn().await)?;
        // Release 0.3 has recorded neither an identity nor how far it has confirmed.
        if confirmed <= start.lsn || Some(confirmed) <= self.idle_lsn || start.first.identity.is_none() {
            return Ok(false);
        }

        // A run that was idle during a restore has written into an older checkpoint.
        let text = self.directory.text(CONFIRMED)?.unwrap_or_default();
        let (lsn, offset) = text.split_once(' ').unwrap_or((&text, &start.directory));
        Ok(offset != start.directory || Some(confirmed) > lsn.parse::<u64>().ok())
    }

    fn identify(
        &self,
        cx: &StatementContext<'_>,
        tables: &[ReplicatedTable],
        start: Option<&Position>,
    ) -> Result<Vec<Identity>, Condition> {
        let identify = |(index, table): (usize, &ReplicatedTable)| {
            let except = self.format.task.definition.for_table(&table.name.name).except;
            self.ask(cx, async |server| {
                server.identify(table, &except, start.and_then(|start| start.identity(index))).await
            })
        };
        tables.iter().enumerate().map(identify).collect()
    }

    fn is_lost(&self, start: &Position) -> Result<bool, Condition> {
        Ok(self.directory.text(LOST)?.as_ref() == Some(&start.directory))
    }

    fn plan(
        &self,
        cx: &StatementContext<'_>,
        index: usize,
        table: ReplicatedTable,
        identity: Identity,
        start: Option<&Position>,
    ) -> Result<TablePlan, Condition> {
        let Postgres { task, instances, .. } = &self.format;

        // Why the lake table may have other rows than the database, whatever the slot holds.
        let staleness = match start.and_then(|start| Some((start, start.tables().nth(index)?))) {
            None => None,
            Some((start, _)) if start.copies < task.copies => Some(IS_ASKED),
            Some((start, _)) if self.is_lost(start)? => Some(LOG_IS_LOST),
            Some((Position { declared: Some(old), .. }, _)) if *old != task.definition.columns => {
                Some("has another column list")
            }
            Some((_, TablePosition { instance: Some(old), .. })) if Some(old) != instances.get(index) => {
                Some("has a new or restored lake table")
            }
            Some((_, TablePosition { identity: Some(before), .. })) => {
                self.ask(cx, async |server| server.silent_change(&table, before, &identity).await)?
            }
            Some((_, before)) => (before.fingerprint != table.fingerprint).then_some("has other columns now"),
        };

        let begins = start.is_none() || staleness.is_some();
        let is_asked = start.map_or(0, |start| start.copies) < task.copies;
        let copies = is_asked || (begins && task.definition.start_at == "earliest");
        if let Some(why) = staleness {
            let then = if copies { "so it is copied again" } else { "so older rows may be stale" };
            cx.record_event(format!("{} {why}, {then}", table.name));
        }

        // The checkpoint goes with the first lake table, and the others may stay.
        let replaces = (start.is_some() || index > 0) && !task.definition.into_existing;
        Ok(TablePlan { table, identity, begins, copies, replaces })
    }

    fn events_directory(&self, start: &Position, id: &str, index: usize) -> Directory {
        let name = if index == 0 { id.to_owned() } else { format!("{id}-{index}") };
        self.directory.below(EVENTS).below(start.events()).below(name)
    }

    /// Writes the events behind `start`. Returns their end, and whether the next batch is due at once.
    async fn write_events(
        &self,
        cx: &StatementContext<'_>,
        server: &mut Replication,
        start: &Position,
        plans: &[TablePlan],
    ) -> JdbcResult<(Position, bool)> {
        let Postgres { task, instances, .. } = &self.format;
        // A driver that is cut off and still runs must not write into the next one's batch.
        let directory = uuid::Uuid::new_v4().to_string();
        let mut readers =
            Vec::from_iter(plans.iter().enumerate().map(|(index, TablePlan { table, identity, .. })| {
                let identities = [start.identity(index).unwrap_or(identity), identity];
                let files = self.events_directory(start, &directory, index);
                events::reader(
                    table,
                    &task.definition.for_table(&table.name.name),
                    identities,
                    files,
                    start.events_of(index),
                )
            }));

        let copies = plans.iter().any(|plan| plan.copies);
        let changes = server.changes(&mut readers, (!copies).then_some(BATCH_MESSAGES)).await?;
        // A snapshot may have changes that the slot still holds.
        let mut is_behind = changes.has_more || copies;

        let mut tables = Vec::new();
        for (index, (plan, mut reader)) in plans.iter().zip(readers).enumerate() {
            let mut is_unexplained = reader.has_unexplained_events && !plan.begins;
            if plan.copies {
                let copied = server.snapshot(&plan.table, plan.replaces, &mut reader.events).await?;
                // A snapshot waits for writers, which may add and fill a column that it does not select.
                is_unexplained = copied.fingerprint != plan.table.fingerprint;
            }

            for column in &reader.events.columns_with_placeholder {
                cx.record_event(format!(
                    "{}.{column} has the text {UNAVAILABLE}, which stands for a value that has not changed, so the lake \
                     table keeps its old value or has NULL; store another text",
                    plan.table.name
                ));
            }

            let mut identity = plan.identity.clone();
            if is_unexplained {
                identity.mark_unexplained();
                is_behind = true;
            }
            tables.push(TablePosition {
                events: reader.events.finish().await?,
                fingerprint: plan.table.fingerprint.clone(),
                identity: Some(identity),
                instance: instances.get(index).cloned(),
            });
        }

        let last_commit = changes.last_commit.or(start.last_commit);
        let first = tables.remove(0);
        let end = Position {
            version: 1,
            lsn: changes.end,
            directory,
            last_commit,
            copies: task.copies,
            declared: Some(task.definition.columns.clone()),
            first,
            others: tables,
        };
        Ok((end, is_behind))
    }
}

/// A column has gone since the table was described. The next run describes it again.
fn retry_after_ddl(error: Condition) -> Condition {
    if error.state == NO_COLUMN || error.state == SYNTAX {
        Condition::new("SYNC_COLUMNS_CHANGED", CONFLICT, error.message)
    } else {
        error
    }
}

impl Source for PostgresSource {
    fn pin(&mut self, _: &StatementContext<'_>) -> Result<(), Condition> {
        Err(internal("a sync has no end"))
    }

    fn next_offset(
        &mut self,
        cx: &StatementContext<'_>,
        offset: &Offset,
        _: bool,
    ) -> Result<Offset, Condition> {
        self.backlog.set(None);
        let mut start = Position::of(offset)?;
        let tables = self.describe_with_same_keys(cx)?;

        let identities = self.stay_subscribed(cx, &tables, start.as_mut())?;
        let plans = tables
            .into_iter()
            .zip(identities)
            .enumerate()
            .map(|(index, (table, identity))| self.plan(cx, index, table, identity, start.as_ref()));
        let plans = plans.collect::<Result<Vec<_>, _>>()?;

        let mut start = start.unwrap_or_default();
        if self.is_lost(&start)? {
            // The positions and commits of a lost log say nothing of the new one.
            start.last_commit = None;
        } else {
            // After a crash of either side the slot may be behind.
            self.ask(cx, async |server| server.confirm(start.lsn).await)?;
        }

        let (end, is_behind) = self
            .ask(cx, async |server| self.write_events(cx, server, &start, &plans).await)
            .map_err(retry_after_ddl)?;
        self.is_behind = is_behind;
        if end.tables().eq(start.tables()) && !plans.iter().any(|plan| plan.begins) {
            // Other tables' log must not pile up behind one that is quiet.
            if self.idle_lsn != Some(end.lsn) {
                let text = format!("{} {}", end.lsn, start.directory);
                self.directory.overwrite(CONFIRMED, text.into_bytes())?;
                self.idle_lsn = Some(end.lsn);
            }
            return self.ask(cx, async |server| server.confirm(end.lsn).await).map(|()| None);
        }

        // Events of a key that has changed meanwhile would not fit this run.
        self.describe_with_same_keys(cx)?;
        Ok(Some(json!(end)))
    }

    fn read(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        end: &Offset,
    ) -> Result<(Rows, Option<u64>), Condition> {
        let (start, end) = (Position::of(start)?.unwrap_or_default(), Position::of(end)?.unwrap_or_default());
        let changed =
            (0..end.tables().count()).filter(|index| end.events_of(*index) > start.events_of(*index));
        let directories = Vec::from_iter(
            changed.map(|index| (index, self.events_directory(&start, &end.directory, index))),
        );
        Ok((events::messages(cx, &directories)?, Some(end.events().saturating_sub(start.events()))))
    }

    fn commit(&mut self, cx: &StatementContext<'_>, end: &Offset) {
        let (Ok(Some(end)), events) = (Position::of(end), self.directory.below(EVENTS)) else { return };
        events
            .numbers()
            .into_iter()
            .flatten()
            .filter(|first| *first < end.events())
            .for_each(|first| events.below(first).delete_all());
        // The next batch confirms it again, and decides about an error.
        let _ = self.ask(cx, async |server| server.confirm(end.lsn).await);
    }

    fn is_behind(&self) -> bool {
        self.is_behind
    }

    fn lag(&self, cx: &StatementContext<'_>, _: &Offset) -> Result<Vec<PartitionLag>, Condition> {
        let count = async |server: &mut Replication| {
            let tables = server.describe().await?;
            let pause = Duration::from_secs(server.retained_bytes().await? / LAG_BYTES_PER_SECOND);
            let (messages, oldest_micros) = server.backlog(&tables).await?;
            Ok(Backlog { messages, oldest_micros, valid_until: Instant::now() + pause })
        };
        let counted = self.backlog.get().filter(|backlog| Instant::now() < backlog.valid_until);
        let backlog @ Backlog { messages, oldest_micros, .. } =
            counted.map_or_else(|| self.ask(cx, count), Ok)?;
        self.backlog.set(Some(backlog));

        let ms = oldest_micros.map_or(0, |micros| (now_ms() - micros / 1000).max(0).unsigned_abs());
        Ok(vec![PartitionLag { partition: self.format.options.slot.clone(), messages, ms }])
    }
}
