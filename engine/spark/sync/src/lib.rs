//! A sync: a streaming query from a Kafka topic or a PostgreSQL table, whose sink spreads messages into the columns of a lake table.
//!
//! Its checkpoint lies in the table's directory, so both are made and dropped together. A commit cannot hold the offsets themselves, since
//! the three formats have no place for them in common; it holds its batch's number, as that of any streaming sink does.

mod postgres;
mod replication;
mod sink;
mod sql;
mod table;
mod upkeep;

pub use replication::ReplicationConnector;

use arrow::array::AsArray;
use arrow::datatypes::DataType;
use firesteel_common::sync::{
    ColumnMapping, ColumnType, DriverTask, JsonPath, LEVELS_MAX, MessageFormat, SyncDefinition, add_columns,
    quoted_text,
};
use firesteel_spark_connectors::kafka::{CHECKS_TOPIC_ID, Topics, ask_kafka};
use firesteel_spark_functions::message_fields;
use firesteel_spark_session::catalog::{CachedRelation, Locals};
use firesteel_spark_session::constants::text_of;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::of_engine;
use firesteel_spark_session::{Session, StatementContext};
use firesteel_spark_streaming::{Launch, RunSettings, first_pass};
use firesteel_spark_tree::{Condition, Node, Options};
use firesteel_state::OutputMode;
use firesteel_stream::Trigger;
use postgres::Database;
use std::collections::BTreeMap;
use std::sync::Arc;

const SAMPLE_MESSAGES: u64 = 1000;
const MESSAGES_SHOWN: usize = 10;
/// About ten seconds of work.
const BATCH_MESSAGES_PER_CORE: u64 = 2_000_000;

/// What the newest messages of a source are like.
pub struct Sample {
    pub count: u64,
    /// The beginnings of a few.
    pub messages: Vec<String>,
    pub fields: Vec<SampledField>,
}

/// It would be a column of a sync with this format and these levels.
pub struct SampledField {
    pub format: MessageFormat,
    pub levels: u8,
    pub path: JsonPath,
    pub data_type: ColumnType,
    pub example: String,
}

fn beginning(text: &str, chars: usize) -> String {
    let end = text.char_indices().nth(chars).map(|(end, _)| end);
    end.map_or_else(|| text.to_owned(), |end| format!("{}…", &text[..end]))
}

fn newest_messages(cx: &StatementContext<'_>, options: Options) -> Result<Vec<Vec<u8>>, Condition> {
    let options = Topics::new(cx, None, options, false)?.options;
    ask_kafka(cx, move || options.sample(SAMPLE_MESSAGES))
}

fn sampled_fields(messages: &[Vec<u8>], format: MessageFormat, levels: u8) -> Vec<SampledField> {
    let (mut examples, mut typed) = (BTreeMap::new(), Vec::new());
    for (path, data_type, text) in messages.iter().flat_map(|message| message_fields(message, format, levels))
    {
        let (_, types) = examples.entry(path.clone()).or_insert_with(|| (beginning(&text, 80), Vec::new()));
        if !types.contains(&data_type) {
            types.push(data_type);
            typed.push((path, data_type));
        }
    }
    let mut columns = Vec::new();
    add_columns(&mut columns, typed);
    let mut field = |path: JsonPath, data_type| SampledField {
        example: examples.remove(&path).unwrap_or_default().0,
        format,
        levels,
        path,
        data_type,
    };
    columns.into_iter().map(|column| field(column.path, column.data_type)).collect()
}

pub fn sample(cx: &StatementContext<'_>, mut options: Options) -> Result<Sample, Condition> {
    if let Some(database) = Database::of(&options, "")? {
        return database.sample(cx);
    }
    // Somebody waits for it.
    options.entry("kafka.default.api.timeout.ms".to_owned()).or_insert("5000".to_owned());
    let messages = newest_messages(cx, options)?;
    let layouts =
        MessageFormat::ALL.iter().flat_map(|format| (1..=LEVELS_MAX).map(move |levels| (*format, levels)));
    Ok(Sample {
        count: messages.len() as u64,
        messages: messages
            .iter()
            .rev()
            .take(MESSAGES_SHOWN)
            .map(|bytes| beginning(&String::from_utf8_lossy(bytes), 2000))
            .collect(),
        fields: layouts.flat_map(|(format, levels)| sampled_fields(&messages, format, levels)).collect(),
    })
}

/// Drops what the source's server keeps for a sync.
pub fn release(cx: &StatementContext<'_>, id: &str, options: &Options) -> Result<(), Condition> {
    Database::of(options, id)?.map_or(Ok(()), |database| database.release(cx))
}

/// Completes the options of a topic, and returns the sync's first mapping.
fn prepare_topic(
    cx: &StatementContext<'_>,
    sync: &SyncDefinition,
    options: &mut Options,
) -> Result<Vec<ColumnMapping>, Condition> {
    let sampled = sampled_fields(&newest_messages(cx, options.clone())?, sync.format, sync.levels);
    options.extend(read_options(cx, sync)?.map(|(name, value)| (name.to_owned(), value)));
    options.entry("kafka.isolation.level".to_owned()).or_insert("read_committed".to_owned());
    Ok(sync.mapping(sampled.into_iter().map(|field| (field.path, field.data_type))))
}

/// Runs until it fails. `options` are those of its source.
pub fn run(
    cx: &StatementContext<'_>,
    session: &Arc<Session>,
    id: &str,
    mut sync: SyncDefinition,
    mut options: Options,
) -> Result<(), Condition> {
    // A wrong login or name is found before a table is made.
    let database = Database::of(&options, id)?;
    let (format, mapping) = match &database {
        Some(database) => {
            let task = DriverTask::Sync { id: id.to_owned(), definition: Box::new(sync.clone()) };
            options.insert(replication::TASK.to_owned(), task.script());
            (replication::FORMAT, database.prepare(cx, &mut sync)?)
        }
        None => (firesteel_kafka::FORMAT, prepare_topic(cx, &sync, &mut options)?),
    };
    let table = table::open(cx, id, &sync, &mapping)?;
    let checkpoint = Directory::open(cx, &table.location)?.below(firesteel_lake::SYNC_DIRECTORY).below(id);
    let read = Node::Read { format: Some(format.to_owned()), schema: None, options, paths: Vec::new() };
    session.keep(id, CachedRelation::DataFrame(cx.bind(Node::Stream(Box::new(read)).into())?.query));
    let trigger = Trigger::ProcessingTime { interval_ms: sync.every_ms.cast_signed() };
    let launch = Launch {
        relation_id: id.to_owned(),
        name: Some(sync.name.clone()),
        settings: RunSettings::of(&cx.functions.conf, OutputMode::Append, trigger)?.catching_up(),
        parts: first_pass(cx, id, OutputMode::Append)?.0,
        directory: checkpoint.clone(),
        callbacks: None,
    };
    let query = launch.start(cx, session, |query_id, _, _| {
        Ok(Box::new(sink::SyncSink::open(cx, sync, database, table, mapping, checkpoint, query_id)?))
    })?;
    cx.wait(query.ended())?;
    query.status.borrow().cause.clone().map_or(Ok(()), Err)
}

fn read_options(
    cx: &StatementContext<'_>,
    sync: &SyncDefinition,
) -> Result<[(&'static str, String); 5], Condition> {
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
        ("failondataloss", sync.stops_on_loss.to_string()),
        ("maxoffsetspertrigger", (BATCH_MESSAGES_PER_CORE * u64::from(sync.cores)).to_string()),
    ])
}

/// For the next statement, which has to see what the last one has committed.
fn fresh<'a>(cx: &StatementContext<'a>) -> StatementContext<'a> {
    cx.renewed(Locals::default())
}

/// A statement's rows, as texts.
fn execute(cx: &StatementContext<'_>, statement: &str) -> Result<Vec<Vec<Option<String>>>, Condition> {
    let mut rows = Vec::new();
    for batch in fresh(cx).execute(firesteel_spark_sql::parse_statement(statement)?)?.batches {
        // `OPTIMIZE` gives a struct, which nobody reads.
        let columns = batch.columns().iter().filter(|column| !column.data_type().is_nested());
        let columns = columns.map(|column| arrow::compute::cast(column, &DataType::Utf8));
        let columns = columns.collect::<Result<Vec<_>, _>>().map_err(|error| of_engine(&error.into()))?;
        let mut texts: Vec<_> = columns.iter().map(|column| column.as_string::<i32>().iter()).collect();
        rows.extend(
            (0..batch.num_rows())
                .map(|_| texts.iter_mut().map(|texts| texts.next()?.map(str::to_owned)).collect()),
        );
    }
    Ok(rows)
}
