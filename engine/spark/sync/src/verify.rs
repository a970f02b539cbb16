//! `VERIFY SYNC`: compares a table with its source, row by row and on executors, while both may be changing.
//!
//! Hashes from the server would be cheaper, but PostgreSQL and Spark print values differently, and a hash names no row.
//! The table is pinned after the committed position is taken, and before the source is read. So a key without a
//! message behind that position has to be the same in both.

use super::columns::TableColumns;
use super::messages::Messages;
use super::postgres::Database;
use super::sql::{MESSAGES, quoted, table_name};
use super::statements::{counts, define_view, execute, fresh, select};
use super::survey::Survey;
use super::{Target, prepare_topic, replication, table};
use firesteel_common::sync::{ColumnType, MessageFormat, SyncDefinition, SyncTask, UNAVAILABLE};
use firesteel_jdbc::error::condition;
use firesteel_kafka::offsets::Offsets;
use firesteel_spark_connectors::kafka::{GAPS, expired_unread, first_offsets};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::connector::part_of;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_streaming::committed_offsets;
use firesteel_spark_tree::{Condition, Node, Options};
use firesteel_stream::Offset;

const PINNED: &str = "__pinned__";
/// The verdict on a key whose last change is not committed.
const PENDING: &str = "pending";

/// What the table has to have.
struct Expectation {
    /// An expression over `__partition__`: the first offset that the table need not have yet.
    end: String,
    allows_missing: bool,
    allows_extra: bool,
}

pub fn verify(cx: &StatementContext<'_>, task: &SyncTask, options: Options) -> Result<(), Condition> {
    let (differences, way_out) = match Database::of(&options, &task.id)? {
        Some(database) => (of_database(cx, task, &database)?, "ALTER SYNC … COPY AGAIN copies it anew"),
        None => (of_topic(cx, task, options)?, "a sync into a new table reads the topic again"),
    };
    if differences.is_empty() {
        return Ok(());
    }
    Err(invalid_stream("SYNC_DIFFERS", format!("{}; {way_out}", differences.join("; "))))
}

fn load(cx: &StatementContext<'_>, task: &SyncTask, target: Target) -> Result<TableColumns, Condition> {
    TableColumns::load(cx, &task.id, table::find(cx, &target.sync)?, target)
}

fn committed(columns: &TableColumns) -> Result<Offset, Condition> {
    let none = || invalid_stream("SYNC_NOT_VERIFIABLE", "the sync has not committed yet; verify it later");
    committed_offsets(&columns.directory)?.pop().ok_or_else(none)
}

fn pin(cx: &StatementContext<'_>, table: &[String]) -> Result<Rows, Condition> {
    select(&fresh(cx), &format!("SELECT * FROM {}", table_name(table)))
}

fn of_database(
    cx: &StatementContext<'_>,
    task: &SyncTask,
    database: &Database,
) -> Result<Vec<String>, Condition> {
    let sync = &task.definition;
    let tables = database
        .targets(cx, sync)?
        .into_iter()
        .map(|target| load(cx, task, target))
        .collect::<Result<Vec<_>, _>>()?;
    let offset = committed(&tables[0])?;

    let compare_table = |index: usize, directory| {
        let mut server = cx.wait(database.0.connect())?.map_err(condition)?;
        cx.wait(server.use_copy_of_slot())?.map_err(condition)?;
        let columns = &tables[index];
        define_view(cx, PINNED, pin(cx, &columns.table.name)?)?;

        let (events, rows) =
            replication::rows_and_changes(cx, server, index, &columns.sync, &offset, directory)?;
        let expected = Expectation {
            end: rows.to_string(),
            allows_missing: sync.start_at == "latest",
            allows_extra: sync.into_existing,
        };
        compare_changes(cx, columns, &Messages::of(cx, events, "true")?, &expected)
    };

    // One that was killed has left its files.
    let all = tables[0].directory.below("verify");
    all.delete_all();
    let directory = all.below(uuid::Uuid::new_v4());

    let mut differences = Vec::new();
    for index in 0..tables.len() {
        let found = compare_table(index, &directory);
        directory.delete_all();
        differences.extend(found?);
    }
    Ok(differences)
}

fn offset_of(partition: &str, offsets: &Offsets) -> String {
    let cases: String =
        offsets.0.iter().map(|(own, offset)| format!(" WHEN {} THEN {offset}", own.partition)).collect();
    format!("CASE {partition} WHEN -1 THEN 0{cases} ELSE 0 END")
}

fn of_topic(
    cx: &StatementContext<'_>,
    task: &SyncTask,
    mut options: Options,
) -> Result<Vec<String>, Condition> {
    let sync = &task.definition;
    let columns = load(
        cx,
        task,
        Target { sync: SyncDefinition::clone(sync), mapping: Vec::new(), is_of_database: false },
    )?;
    let end = part_of(&committed(&columns)?, Offsets::from_json)?.unwrap_or_default();
    let source = columns.directory.below("sources").below(0);
    let first = first_offsets(&source)?;
    define_view(cx, PINNED, pin(cx, &columns.table.name)?)?;

    let registry = prepare_topic(sync, &mut options);
    options.insert("failondataloss".to_owned(), "false".to_owned());
    let mut differences = Vec::new();
    if let Some(gaps) = source.text(GAPS)? {
        differences.push(format!(
            "{} lacks messages: {} (deleting {} accepts that)",
            sync.table,
            Vec::from_iter(gaps.lines()).join(", "),
            source.below(GAPS).address()
        ));
    }
    let expired = expired_unread(cx, options.clone(), end.clone())?;
    differences.extend(expired.iter().map(|what| format!("{} will lack messages: {what}", sync.table)));

    let read = Node::Read {
        format: Some(firesteel_kafka::FORMAT.to_owned()),
        schema: None,
        options,
        paths: Vec::new(),
    };
    let mut messages = Messages::of(
        cx,
        cx.resolve(&read.into())?.rows,
        &format!("`offset` >= {}", offset_of("`partition`", &first)),
    )?;
    if let Some(mut registry) = registry {
        messages = messages.decoded(cx, &mut registry, sync.format)?.0;
    }

    // The table outlasts the topic's retention.
    let expected =
        Expectation { end: offset_of("__partition__", &end), allows_missing: false, allows_extra: true };
    let difference = match sync.format {
        MessageFormat::Json if sync.levels == 0 => compare_messages(cx, &columns, &messages, &expected)?,
        MessageFormat::Json => compare_messages(cx, &columns, &messages.split(cx)?, &expected)?,
        MessageFormat::Debezium => compare_changes(cx, &columns, &messages, &expected)?,
    };
    differences.extend(difference);
    Ok(differences)
}

/// Each good message has to have its rows, once.
fn compare_messages(
    cx: &StatementContext<'_>,
    columns: &TableColumns,
    messages: &Messages,
    expected: &Expectation,
) -> Result<Option<String>, Condition> {
    cx.engine.notify(format!(
        "{}: each message's rows are counted; their values are not compared",
        columns.sync.table
    ));
    messages.define_view(cx, columns.layout())?;
    let place = "__partition__, __offset__, __timestamp__";
    let query = format!(
        "SELECT format_string('partition %d, offset %d', __partition__, __offset__) AS place, \
         CASE WHEN t.n IS NULL OR t.n < s.n THEN 'missing' WHEN t.n > s.n THEN 'extra' END AS verdict \
         FROM (SELECT `partition`, `offset`, `timestamp`, count(*) FROM {MESSAGES} WHERE m.error IS NULL GROUP BY ALL) s ({place}, n) \
         LEFT JOIN (SELECT {place}, count(*) AS n FROM {PINNED} GROUP BY ALL) t USING ({place}) WHERE __offset__ < {}",
        expected.end
    );
    report(cx, columns, &query)
}

fn compare_changes(
    cx: &StatementContext<'_>,
    columns: &TableColumns,
    messages: &Messages,
    expected: &Expectation,
) -> Result<Option<String>, Condition> {
    let Expectation { end, allows_missing, allows_extra } = expected;
    messages.define_view(cx, columns.layout())?;
    let survey = Survey { has_moves: false, ..Survey::take(cx, &columns.keys())? };
    if columns.is_of_database && survey.counts.bad_rows > 0 {
        let message = format!("a row of the source does not fit {}: {}", columns.sync.table, survey.reason);
        return Err(invalid_stream("SYNC_NOT_VERIFIABLE", message));
    }
    if let Some(truncation) = &survey.truncation {
        let is_pending = format!(
            "SELECT int({} >= {end}) FROM (SELECT {} AS __partition__)",
            truncation.offset, truncation.partition
        );
        if counts(&execute(cx, &is_pending)?.concat()) == [1] {
            return Err(invalid_stream(
                "SYNC_NOT_VERIFIABLE",
                "the source has just been truncated; verify after the next commit",
            ));
        }
    }

    let is_same = columns.mapping.iter().map(|column| match (quoted(&column.name), column.data_type) {
        (name, ColumnType::String) => {
            format!("(__s__.{name} <=> __t__.{name} OR __s__.{name} <=> '{UNAVAILABLE}')")
        }
        (name, _) => format!("__s__.{name} <=> __t__.{name}"),
    });
    let batch = columns.change_batch(&survey);
    let keys = batch.key_list("");
    let query = format!(
        "SELECT to_json(struct({keys})) AS place, CASE \
         WHEN __s__.__pending__ THEN '{PENDING}' \
         WHEN __t__.__copies__ IS NULL THEN if(__s__.__op__ IN ('d', 'k') OR {allows_missing}, NULL, 'missing') \
         WHEN __s__.__op__ IS NULL THEN if({allows_extra}, NULL, 'extra') \
         WHEN __s__.__op__ IN ('d', 'k') OR __t__.__copies__ > 1 THEN 'extra' \
         WHEN array_contains(array({}), false) THEN 'different' END AS verdict \
         FROM (SELECT *, __offset__ >= {end} AS __pending__ FROM ({})) __s__ \
         FULL JOIN (SELECT *, count(*) OVER (PARTITION BY {keys}) AS __copies__ FROM {PINNED}) __t__ USING ({keys})",
        Vec::from_iter(is_same).join(", "),
        batch.last_changes(&batch.changes())
    );
    report(cx, columns, &query)
}

/// `verdicts` has a row for each `place`. Returns the differences in words.
fn report(
    cx: &StatementContext<'_>,
    columns: &TableColumns,
    verdicts: &str,
) -> Result<Option<String>, Condition> {
    let table = &columns.sync.table;
    let found = execute(
        cx,
        &format!("SELECT count(*), verdict, min(place) FROM ({verdicts}) GROUP BY verdict ORDER BY verdict"),
    )?;
    let (pending, found): (Vec<_>, Vec<_>) =
        found.into_iter().partition(|row| row[1].as_deref() == Some(PENDING));
    let [compared, pending] =
        [&found, &pending].map(|rows| rows.iter().flat_map(|row| counts::<1>(row)).sum::<u64>());

    let left_out = match pending {
        0 => String::new(),
        _ => format!(", and {pending} left out for changes that are not committed yet"),
    };
    cx.engine
        .notify(format!("{table}: {} compared{left_out}", firesteel_common::words::plural(compared, "row")));

    let differences = Vec::from_iter(found.iter().filter_map(|row| {
        let [Some(count), Some(verdict), Some(place)] = row.as_slice() else { return None };
        Some(format!("{count} {verdict} (such as {place})"))
    }));
    Ok((!differences.is_empty())
        .then(|| format!("{table} differs from its source: {}", differences.join(", "))))
}
