//! A sync: a streaming query from a Kafka topic or a PostgreSQL table, whose sink spreads messages into the columns of a lake table.
//!
//! Its checkpoint lies in the (first) table's directory, so both are made and dropped together. A commit cannot hold the offsets themselves, since
//! the three formats have no place for them in common; it holds its batch's number, as that of any streaming sink does.

mod columns;
mod deletes;
mod instance;
mod merge;
mod messages;
mod postgres;
mod replication;
mod restores;
mod retype;
mod sample;
mod sink;
mod sql;
mod statements;
mod survey;
mod table;
mod upkeep;
mod verify;

pub use replication::ReplicationConnector;
pub use sample::{Sample, SampledField, sample};
pub use verify::verify;

use firesteel_common::sync::{
    ColumnMapping, DriverTask, MessageFormat, SyncDefinition, SyncTask, quoted_text,
};
use firesteel_kafka::SchemaRegistry;
use firesteel_spark_connectors::kafka::{CAPS_BY_TIME, CHECKS_TOPIC_ID};
use firesteel_spark_session::catalog::CachedRelation;
use firesteel_spark_session::constants::text_of;
use firesteel_spark_session::{Session, StatementContext};
use firesteel_spark_streaming::{Launch, RunSettings, first_pass};
use firesteel_spark_tree::{Condition, Node, Options};
use firesteel_state::OutputMode;
use firesteel_stream::Trigger;
use postgres::Database;
use statements::{execute, fresh};
use std::sync::Arc;

/// About ten seconds of work.
const BATCH_MESSAGES_PER_CORE: u64 = 2_000_000;

/// What a sync does for one lake table.
struct Target {
    sync: SyncDefinition,
    /// That which a new table begins with.
    mapping: Vec<ColumnMapping>,
    is_of_database: bool,
}

/// Drops what the source's server keeps for a sync.
pub fn release(cx: &StatementContext<'_>, id: &str, options: &Options) -> Result<(), Condition> {
    Database::of(options, id)?.map_or(Ok(()), |database| database.release(cx))
}

/// Leaves the options with which a topic's messages are read.
fn prepare_topic(sync: &SyncDefinition, options: &mut Options) -> Option<SchemaRegistry> {
    options.entry("kafka.isolation.level".to_owned()).or_insert("read_committed".to_owned());
    options.insert("includeheaders".to_owned(), (sync.format == MessageFormat::Debezium).to_string());
    SchemaRegistry::take(options)
}

/// Runs until it fails. `options` are those of its source.
pub fn run(
    cx: &StatementContext<'_>,
    session: &Arc<Session>,
    task: &SyncTask,
    mut options: Options,
) -> Result<(), Condition> {
    let SyncTask { id, definition: sync, .. } = task;

    // The chain of a row's keys in a batch always ends.
    for limit in ["spark.sql.cteRecursionLevelLimit", "spark.sql.cteRecursionRowLimit"] {
        execute(cx, &format!("SET {limit} = -1"))?;
    }

    // A wrong login or name is found before a table is made.
    let database = Database::of(&options, id)?;
    let targets = match &database {
        Some(database) => database.targets(cx, sync)?,
        None => {
            let fields = sample::NewestMessages::read(cx, options.clone())?.fields(sync.format, sync.levels);
            let mapping = sync.mapping(fields.into_iter().map(|field| (field.path, field.data_type)));
            vec![Target { sync: SyncDefinition::clone(sync), mapping, is_of_database: false }]
        }
    };
    let open = |target: Target| {
        columns::TableColumns::load(cx, id, table::open(cx, id, &target.sync, &target.mapping)?, target)
    };
    let tables = targets.into_iter().map(open).collect::<Result<Vec<_>, _>>()?;
    restores::check_at_start(cx, task, &tables)?;

    let names = Vec::from_iter(tables.iter().map(|table| table.table.name.clone()));

    let (format, registry) = if database.is_some() {
        options.insert(replication::INSTANCES.to_owned(), instance::instances(&tables)?.join(","));
        options.insert(replication::TASK.to_owned(), DriverTask::Sync(task.clone()).script());
        (replication::FORMAT, None)
    } else {
        options.extend(read_options(cx, sync)?.map(|(name, value)| (name.to_owned(), value)));
        (firesteel_kafka::FORMAT, prepare_topic(sync, &mut options))
    };
    let read = Node::Read { format: Some(format.to_owned()), schema: None, options, paths: Vec::new() };
    session.keep(id, CachedRelation::DataFrame(cx.bind(Node::Stream(Box::new(read)).into())?.query));

    let trigger = Trigger::ProcessingTime { interval_ms: sync.every_ms.cast_signed() };
    let launch = Launch {
        relation_id: id.to_owned(),
        name: Some(sync.name.clone()),
        settings: RunSettings::of(&cx.functions.conf, OutputMode::Append, trigger)?.catching_up(),
        parts: first_pass(cx, id, OutputMode::Append)?.0,
        directory: tables[0].directory.clone(),
        callbacks: None,
    };
    let query = launch.start(cx, session, |query_id, _, timeline| {
        Ok(Box::new(sink::SyncSink::open(cx, tables, database, registry, query_id, timeline, task.copies)?))
    })?;
    cx.wait(query.ended())?;
    let cause = query.status.borrow().cause.clone();
    cause.map_or(Ok(()), |cause| Err(instance::dropped_table(cx, &names).unwrap_or(cause)))
}

fn read_options(
    cx: &StatementContext<'_>,
    sync: &SyncDefinition,
) -> Result<[(&'static str, String); 6], Condition> {
    let start = match sync.start_at.as_str() {
        end @ ("earliest" | "latest") => ("startingoffsets", end.to_owned()),
        time => {
            let ms = cx.value_of(&cx.parse_sql(&format!(
                "greatest(0, unix_millis(CAST({} AS TIMESTAMP)))",
                quoted_text(time)
            ))?)?;
            ("startingtimestamp", text_of(ms, &cx.functions)?.unwrap_or_default())
        }
    };
    Ok([
        start,
        ("startingoffsetsbytimestampstrategy", "latest".to_owned()),
        (CHECKS_TOPIC_ID, "true".to_owned()),
        (CAPS_BY_TIME, (sync.format == MessageFormat::Debezium).to_string()),
        ("failondataloss", sync.stops_on_loss.to_string()),
        ("maxoffsetspertrigger", (BATCH_MESSAGES_PER_CORE * u64::from(sync.cores)).to_string()),
    ])
}
