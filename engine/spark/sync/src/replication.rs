//! The changes of a PostgreSQL table, for a sync. They have the columns of Kafka's messages.
//!
//! The driver writes a batch's events into the checkpoint before it logs the batch. So executors share the work, and a batch that runs again
//! has the same rows, also that of a snapshot.

use firesteel_common::sync::{DriverTask, SyncDefinition};
use firesteel_jdbc::error::{CONFLICT, NO_COLUMN, Result as JdbcResult, condition};
use firesteel_jdbc::replication::{
    CommitMark, EventWriter, Identity, NUMBER_DIGITS, ReplicatedTable, Replication, ReplicationOptions,
};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::connector::{
    Connector, Source, SourceDefinition, SourceFormat, SourceRequest, as_relation, part_of,
};
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::{internal, invalid_stream};
use firesteel_spark_session::{PartitionLag, StatementContext, now_ms};
use firesteel_spark_tree::{Condition, Options};
use firesteel_stream::Offset;
use serde_json::{Value, json};
use std::cell::Cell;

pub const FORMAT: &str = "postgresql changes";
/// The option with the script of the sync.
pub const TASK: &str = "task";
/// The file with the offset after which changes were lost. It outlives a run that ends between a new slot and its snapshot.
const LOST: &str = "lost";
const LOG_IS_LOST: &str = "has lost its replication slot or its publication, or was restored";
/// A batch's files are in `events/NUMBER/ID`, by the number of its first event.
const EVENTS: &str = "events";
const EVENTS_VIEW: &str = "__events__";
/// A batch ends with the transaction that reaches this.
const BATCH_MESSAGES: u32 = 1_000_000;

#[derive(Clone)]
struct Postgres {
    options: ReplicationOptions,
    sync: SyncDefinition,
}

#[derive(Default)]
struct Position {
    lsn: u64,
    /// How many there have been.
    events: u64,
    /// Of the table's columns.
    fingerprint: String,
    /// That of the batch's events.
    directory: String,
    /// Release 0.3 has written neither of these.
    identity: Option<Identity>,
    last_commit: Option<CommitMark>,
}

impl Position {
    fn of(offset: &Offset) -> Result<Option<Self>, Condition> {
        part_of(offset, |json| {
            let text = |name: &str| json[name].as_str().map(str::to_owned);
            Some(Self {
                lsn: json["lsn"].as_u64()?,
                events: json["events"].as_u64()?,
                fingerprint: text("fingerprint")?,
                directory: text("directory")?,
                identity: serde_json::from_value(json["identity"].clone()).ok()?,
                last_commit: serde_json::from_value(json["lastCommit"].clone()).ok()?,
            })
        })
    }

    fn to_json(&self) -> Value {
        json!({
            "version": 1,
            "lsn": self.lsn,
            "events": self.events,
            "fingerprint": self.fingerprint,
            "directory": self.directory,
            "identity": self.identity,
            "lastCommit": self.last_commit,
        })
    }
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
    let Some(Ok(DriverTask::Sync { id, definition })) =
        options.text(TASK).as_deref().map(DriverTask::of_script)
    else {
        return Err(only_syncs());
    };
    let options = ReplicationOptions::of(&options.0, &id).map_err(condition)?.ok_or_else(only_syncs)?;
    SourceDefinition::like_rows(messages(cx, None)?, Postgres { options, sync: *definition })
}

/// `lines` are those of [`EventWriter`].
fn messages(cx: &StatementContext<'_>, lines: Option<Rows>) -> Result<Rows, Condition> {
    let from = match lines {
        Some(lines) => {
            as_relation(cx, lines, |relation| {
                cx.register_view(EVENTS_VIEW, cx.bind(relation)?, false, true)
            })?;
            EVENTS_VIEW
        }
        None => "(SELECT CAST(NULL AS STRING) AS value LIMIT 0)",
    };
    let query = format!(
        "SELECT CAST(NULL AS BINARY) AS `key`, CAST(substr(line, 2 * {NUMBER_DIGITS} + 1) AS BINARY) AS `value`, 0 AS `partition`, \
         bigint(substr(line, 1, {NUMBER_DIGITS})) AS `offset`, \
         timestamp_micros(bigint(substr(line, {NUMBER_DIGITS} + 1, {NUMBER_DIGITS}))) AS `timestamp` FROM {from} AS lines (line)"
    );
    Ok(cx.resolve(&cx.parse_query(&query)?)?.rows)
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
            is_behind: false,
        }))
    }
}

struct PostgresSource {
    format: Postgres,
    directory: Directory,
    connection: Cell<Option<Replication>>,
    /// Those that the table had when this run began.
    keys: Option<Vec<String>>,
    is_behind: bool,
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

    fn note_loss(&self, start: &Position) -> Result<(), Condition> {
        let Postgres { options, sync } = &self.format;
        if sync.stops_on_loss {
            let message = format!(
                "changes of {options} are lost: the replication slot {} or its publication is gone or invalid, or the server \
                 was restored or replaced; drop the sync and its table, and create the sync again",
                options.slot
            );
            return Err(invalid_stream("SYNC_CHANGES_LOST", message));
        }
        self.directory.overwrite(LOST, start.directory.clone().into_bytes())
    }

    /// Subscribes anew unless the slot has all changes since `start`. Returns the catalog after that.
    fn stay_subscribed(
        &self,
        cx: &StatementContext<'_>,
        table: &ReplicatedTable,
        start: Option<&mut Position>,
    ) -> Result<Identity, Condition> {
        let before = start.as_ref().and_then(|start| start.identity.clone());
        let identify = || {
            self.ask(cx, async |server| {
                server.identify(table, &self.format.sync.except, before.as_ref()).await
            })
        };
        let identity = identify()?;
        let mut is_intact = self.ask(cx, async |server| server.is_intact(table).await)?
            && before.as_ref().is_none_or(|before| before.log == identity.log);

        if let Some(start) = start {
            is_intact = is_intact
                && self.ask(cx, async |server| {
                    if before.is_none() {
                        start.last_commit = server.last_commit_before(table, start.lsn).await?;
                    }
                    server.continues(table, start.lsn, start.last_commit).await
                })?;
            if !is_intact {
                self.note_loss(start)?;
            }
        }
        if is_intact {
            return Ok(identity);
        }
        self.ask(cx, async |server| server.subscribe(table).await)?;
        identify()
    }

    /// Why the lake table may have other rows than the database, whatever the slot holds.
    fn staleness(
        &self,
        cx: &StatementContext<'_>,
        table: &ReplicatedTable,
        start: &Position,
        now: &Identity,
    ) -> Result<Option<&'static str>, Condition> {
        if self.directory.text(LOST)?.as_ref() == Some(&start.directory) {
            return Ok(Some(LOG_IS_LOST));
        }
        match &start.identity {
            Some(before) => self.ask(cx, async |server| server.silent_change(table, before, now).await),
            None => Ok((start.fingerprint != table.fingerprint).then_some("has other columns now")),
        }
    }
}

/// A column has gone since the table was described. The next run describes it again.
fn retry_after_ddl(error: Condition) -> Condition {
    if error.state == NO_COLUMN {
        Condition::new("SYNC_COLUMNS_CHANGED", CONFLICT, error.message)
    } else {
        error
    }
}

/// Events may name a column that is left out otherwise than the catalog does now. So only known names are kept.
fn kept_columns(table: &ReplicatedTable, identities: [&Identity; 2]) -> Vec<String> {
    let excluded: Vec<&String> = identities.into_iter().flat_map(Identity::excluded_names).collect();
    table
        .fields
        .iter()
        .flat_map(|(path, _)| &path.0)
        .filter(|name| !excluded.contains(name))
        .cloned()
        .collect()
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
        let (mut start, table) =
            (Position::of(offset)?, self.ask(cx, async |server| server.describe().await)?);
        let Postgres { options, sync } = &self.format;
        if *self.keys.get_or_insert_with(|| table.keys.clone()) != table.keys {
            return Err(Condition::new(
                "SYNC_KEY_CHANGED",
                "40001",
                format!("{options} has another key now, which the next run takes"),
            ));
        }
        let mut identity = self.stay_subscribed(cx, &table, start.as_mut())?;
        let staleness =
            start.as_ref().map(|start| self.staleness(cx, &table, start, &identity)).transpose()?.flatten();
        let begins = start.is_none() || staleness.is_some();
        let (copies, start) = (begins && sync.start_at == "earliest", start.unwrap_or_default());
        if let Some(why) = staleness {
            let then = if copies { "so it is copied again" } else { "so older rows may be stale" };
            cx.engine.notify(format!("{options} {why}, {then}"));
        }
        // A driver that is cut off and still runs must not write into the next one's batch.
        let directory = uuid::Uuid::new_v4().to_string();
        let location = self.directory.below(EVENTS).below(start.events).below(&directory).location;
        let known = start.identity.as_ref().unwrap_or(&identity);
        let kept = (!sync.except.is_empty()).then(|| kept_columns(&table, [known, &identity]));
        let mut writer = EventWriter::new(location.store, location.root, start.events, kept);
        let (changes, events) = self
            .ask(cx, async |server| {
                // After a crash of either side the slot may be behind. A new one may be of another server, with other positions.
                if staleness != Some(LOG_IS_LOST) {
                    server.confirm(start.lsn).await?;
                }
                let changes =
                    server.changes(&table, known, (!copies).then_some(BATCH_MESSAGES), &mut writer).await?;
                if copies {
                    server.snapshot(&table, staleness.is_some() && !sync.into_existing, &mut writer).await?;
                }
                Ok((changes, writer.finish().await?))
            })
            .map_err(retry_after_ddl)?;
        // A snapshot waits for writers, which may add and fill a column that it does not select.
        let is_unexplained = match copies {
            true => self.ask(cx, async |server| server.describe().await)?.fingerprint != table.fingerprint,
            false => changes.are_unexplained && !begins,
        };
        if is_unexplained {
            identity.mark_unexplained();
        }

        let lsn = changes.end;
        let identity = Some(identity);
        // A snapshot may have changes that the slot still holds.
        self.is_behind = changes.has_more || is_unexplained || copies;
        if events == start.events && !begins && identity == start.identity {
            // Other tables' log must not pile up behind one that is quiet.
            return self.ask(cx, async |server| server.confirm(lsn).await).map(|()| None);
        }
        // The commits of a lost log say nothing of the new one.
        let earlier = start.last_commit.filter(|_| staleness != Some(LOG_IS_LOST));
        let last_commit = changes.last_commit.or(earlier);
        Ok(Some(
            Position { lsn, events, fingerprint: table.fingerprint, directory, identity, last_commit }
                .to_json(),
        ))
    }

    fn read(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        end: &Offset,
    ) -> Result<(Rows, Option<u64>), Condition> {
        let (start, end) = (Position::of(start)?.unwrap_or_default(), Position::of(end)?.unwrap_or_default());
        let count = end.events.saturating_sub(start.events);
        let lines = (count > 0).then(|| {
            let files = self.directory.below(EVENTS).below(start.events).below(&end.directory).address();
            let scan = cx.read(Some("text"), None, &Options::new(), &[files])?;
            Rows::of(scan.with_files, &scan.schema)
        });
        Ok((messages(cx, lines.transpose()?)?, Some(count)))
    }

    fn commit(&mut self, cx: &StatementContext<'_>, end: &Offset) {
        let (Ok(Some(end)), events) = (Position::of(end), self.directory.below(EVENTS)) else { return };
        events
            .numbers()
            .into_iter()
            .flatten()
            .filter(|first| *first < end.events)
            .for_each(|first| events.below(first).delete_all());
        // The next batch confirms it again, and decides about an error.
        let _ = self.ask(cx, async |server| server.confirm(end.lsn).await);
    }

    fn is_behind(&self) -> bool {
        self.is_behind
    }

    fn lag(&self, cx: &StatementContext<'_>, _: &Offset) -> Result<Vec<PartitionLag>, Condition> {
        let (messages, oldest) = self.ask(cx, async |server| {
            let table = server.describe().await?;
            server.backlog(&table).await
        })?;
        let ms = oldest.map_or(0, |micros| (now_ms() - micros / 1000).max(0).unsigned_abs());
        Ok(vec![PartitionLag { partition: self.format.options.slot.clone(), messages, ms }])
    }
}
