//! A batch of a sync: survey its messages, fit the columns to them, commit the bad messages, and then the others.

use super::columns::TableColumns;
use super::deletes;
use super::instance;
use super::merge::ChangeBatch;
use super::messages::Messages;
use super::postgres::{Database, generated_columns};
use super::restores;
use super::sql;
use super::statements::{counts, define_view, execute, fresh, select};
use super::survey::Survey;
use super::upkeep::Schedule;
use firesteel_common::sync::MessageFormat;
use firesteel_kafka::SchemaRegistry;
use firesteel_spark_connectors::LakeSink;
use firesteel_spark_functions::MessageLayout;
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::connector::{InputCounts, Sink};
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_tree::Condition;
use firesteel_stream::Timeline;

/// Of so many messages or more, at most a tenth may be bad.
const JUDGED_MESSAGES_MIN: u64 = 1000;
/// The file of the checkpoint with the last batch that has failed for its bad messages. Of a database, the task's
/// `copies` follows.
const BAD_BATCH: &str = "bad-batch";

/// The file with the position of the last truncation in a topic.
const TRUNCATED: &str = "truncated";

/// The file with the `txnAppId` of the table of bad messages, where that is not the query's id.
const ERRORS_ID: &str = "errors-id";

const CHANGES: &str = "__changes__";

pub struct SyncSink {
    tables: Vec<TableSink>,
    database: Option<Database>,
    registry: Option<SchemaRegistry>,
    counts: InputCounts,
}

impl SyncSink {
    pub fn open(
        cx: &StatementContext<'_>,
        tables: Vec<TableColumns>,
        database: Option<Database>,
        registry: Option<SchemaRegistry>,
        query_id: &str,
        timeline: &Timeline,
        copies: u32,
    ) -> Result<Self, Condition> {
        let open = |mut columns: TableColumns| {
            let rows = LakeSink::of_table(&columns.table.name, query_id);
            rows.check_not_ahead(&fresh(cx), timeline)?;

            let upkeep = Schedule::load(cx, &columns.table, columns.directory.clone())?;
            columns.follow_definition(cx)?;
            Ok(TableSink {
                last_batch: instance::last_batch(&columns)?,
                truncated_at: columns.directory.text(TRUNCATED)?,
                errors: errors_sink(cx, &columns, query_id, timeline)?,
                rows,
                columns,
                upkeep,
                copies,
            })
        };
        let tables = tables.into_iter().map(open).collect::<Result<_, Condition>>()?;
        Ok(Self { tables, database, registry, counts: InputCounts::default() })
    }
}

/// Writes the table of bad messages.
struct ErrorsSink {
    sink: LakeSink,
    /// The table has messages that this run reads again.
    is_ahead: bool,
}

/// That table lies apart, so a restore of the sync's own leaves it ahead of the checkpoint. It would skip new batches.
fn errors_sink(
    cx: &StatementContext<'_>,
    columns: &TableColumns,
    query_id: &str,
    timeline: &Timeline,
) -> Result<ErrorsSink, Condition> {
    let name = columns.table.errors_name();
    let id = columns.directory.text(ERRORS_ID)?;
    let sink = LakeSink::of_table(&name, id.as_deref().unwrap_or(query_id));
    if !sink.is_ahead(&fresh(cx), timeline)? {
        return Ok(ErrorsSink { sink, is_ahead: false });
    }

    let new_id = uuid::Uuid::new_v4().to_string();
    columns.directory.overwrite(ERRORS_ID, new_id.clone().into_bytes())?;
    Ok(ErrorsSink { sink: LakeSink::of_table(&name, &new_id), is_ahead: true })
}

impl Sink for SyncSink {
    fn description(&self) -> String {
        sql::listed(&self.tables, |table| table.columns.sync.table.clone())
    }

    fn input_counts(&self) -> Option<InputCounts> {
        Some(self.counts)
    }

    fn add_batch(
        &mut self,
        cx: &StatementContext<'_>,
        id: u64,
        rows: Rows,
    ) -> Result<Option<u64>, Condition> {
        let described = self.database.as_ref().map(|database| database.describe(cx)).transpose()?;
        self.counts = InputCounts::default();

        for (index, table) in self.tables.iter_mut().enumerate() {
            let columns = &mut table.columns;
            restores::check_before_batch(cx, columns)?;

            let mut messages = match &described {
                Some(described) => {
                    columns.follow_source(cx, described[index].fields.clone())?;
                    columns.check_new_key(cx)?;
                    for (name, why) in generated_columns(&columns.sync, &described[index]) {
                        columns.fail_once(&format!("generated {name}"), &why)?;
                    }
                    Messages::of(cx, rows.clone(), &format!("table_index = {index}"))?
                }
                None => Messages::of(cx, rows.clone(), "true")?,
            };
            if let Some(registry) = &mut self.registry {
                let (decoded, decoder) = messages.decoded(cx, registry, columns.sync.format)?;
                columns.follow_source(cx, decoder.fields(columns.sync.format, columns.sync.levels))?;
                messages = decoded;
            }

            let counts = table.add_batch(cx, id, messages)?;
            if index > 0 {
                instance::record_batch(&table.columns, table.last_batch, id)?;
                table.last_batch = Some(id);
            }

            self.counts.rows += counts.rows;
            self.counts.bad_rows += counts.bad_rows;
            self.counts.rescued_rows += counts.rescued_rows;
        }

        Ok(Some(self.counts.rows.saturating_sub(self.counts.bad_rows)))
    }
}

struct TableSink {
    last_batch: Option<u64>,
    columns: TableColumns,
    upkeep: Schedule,
    truncated_at: Option<String>,
    rows: LakeSink,
    errors: ErrorsSink,
    /// Grows with each `COPY AGAIN`.
    copies: u32,
}

impl TableSink {
    fn add_batch(
        &mut self,
        cx: &StatementContext<'_>,
        id: u64,
        mut messages: Messages,
    ) -> Result<InputCounts, Condition> {
        if id == 0 {
            self.columns.note_spellings(cx);
        }

        let mut survey = self.survey(cx, &messages)?;
        if survey.has_several_documents && self.columns.sync.format == MessageFormat::Json {
            messages = messages.split(cx)?;
            survey = self.survey(cx, &messages)?;
        }
        // The events before a copy may have another key, and other types.
        let rows = survey.counts.rows;
        if let Some(truncation) = survey.truncation.as_ref().filter(|_| self.columns.is_of_database) {
            messages = messages.since(cx, truncation.offset)?;
            survey = self.survey(cx, &messages)?;
        }
        // Types only get wider, and the columns have a limit, so this ends.
        while self.columns.follow_hints(cx, &survey.hints)?
            | self.columns.add(cx, std::mem::take(&mut survey.new_fields))?
        {
            survey = self.survey(cx, &messages)?;
        }
        self.check_bad_messages(id, &survey)?;

        messages.define_view(cx, self.columns.layout())?;
        self.write(cx, id, &survey)?;
        self.note_truncation(&survey)?;
        self.upkeep.after_batch(cx, &self.columns.table);
        let appends = self.columns.sync.format == MessageFormat::Json && !self.columns.is_of_database;
        restores::record(cx, &self.columns, self.copies, appends.then(|| self.rows.app_id()))?;
        Ok(InputCounts { rows, ..survey.counts })
    }

    fn survey(&self, cx: &StatementContext<'_>, messages: &Messages) -> Result<Survey, Condition> {
        messages.define_view(cx, MessageLayout { is_survey: true, ..self.columns.layout() })?;
        Survey::take(cx, &self.columns.keys())
    }

    fn note_truncation(&mut self, survey: &Survey) -> Result<(), Condition> {
        let position = survey.truncation.as_ref().and_then(|truncation| truncation.position.clone());
        // Without its time, it would hide all changes of a new server.
        if let Some(position) = position.filter(|own| own.contains('@') && !self.columns.is_of_database) {
            self.columns.directory.overwrite(TRUNCATED, position.clone().into_bytes())?;
            self.truncated_at = Some(position);
        }
        Ok(())
    }

    /// A batch fails for them once. Only a person starts the sync again, and has then read why.
    fn check_bad_messages(&self, id: u64, survey: &Survey) -> Result<(), Condition> {
        let Survey { counts: InputCounts { rows, bad_rows, .. }, reason, .. } = survey;
        let TableColumns { sync, directory, .. } = &self.columns;
        let table = &sync.table;
        if self.columns.is_of_database && *bad_rows > 0 {
            let copies = self.copies;
            let noted = directory.text(BAD_BATCH)?.unwrap_or_default();
            let before = noted.strip_prefix(&format!("{id} ")).and_then(|text| text.parse::<u32>().ok());
            if before.is_some_and(|before| before < copies) {
                return Ok(());
            }

            directory.overwrite(BAD_BATCH, format!("{id} {copies}").into_bytes())?;
            let message = format!(
                "a row does not fit {table}: {reason}; give that column another type with ALTER SYNC, \
                 or after a change of the key use ALTER SYNC … COPY AGAIN"
            );
            return Err(invalid_stream("INVALID_SYNC_COLUMN", message));
        }
        if *rows < JUDGED_MESSAGES_MIN
            || *bad_rows <= rows / 10
            || directory.text(BAD_BATCH)? == Some(id.to_string())
        {
            return Ok(());
        }

        directory.overwrite(BAD_BATCH, id.to_string().into_bytes())?;
        let message = format!(
            "{bad_rows} of {rows} messages are bad, such as one because {reason}; check the sync's FORMAT. \
             START SYNC puts them into {table}__errors, and goes on"
        );
        Err(Condition::new("SYNC_TOO_MANY_BAD_MESSAGES", "22000", message))
    }

    fn write(&self, cx: &StatementContext<'_>, id: u64, survey: &Survey) -> Result<(), Condition> {
        let TableColumns { sync, table, mapping, .. } = &self.columns;
        let InputCounts { rows, bad_rows, rescued_rows } = survey.counts;
        let name = &sync.table;
        if bad_rows > 0 {
            table.create_errors(cx, sync)?;
            append(cx, &self.errors.sink, id, &sql::errors(sync))?;
            if self.errors.is_ahead {
                cx.record_event(format!(
                    "the checkpoint is older than {name}__errors, which gets some bad messages a second time; \
                     SELECT DISTINCT reads each once"
                ));
            }
            cx.record_event(format!(
                "bad messages are in {name}__errors, such as one because {}",
                survey.reason
            ));
        }
        if rescued_rows > 0 {
            cx.record_event(format!("values that do not fit their columns are in __rescued__ of {name}"));
        }
        // Only `COPY AGAIN` gets such a copy this far, so another follows.
        let is_broken_copy = self.columns.is_of_database
            && bad_rows > 0
            && survey.truncation.as_ref().is_some_and(|truncation| truncation.position.is_none());
        if rows == bad_rows || is_broken_copy {
            return Ok(());
        }
        if sync.format == MessageFormat::Json {
            return append(cx, &self.rows, id, &sql::rows(sync, mapping, bad_rows > 0));
        }

        let mut changes = self.columns.change_batch(survey);
        changes.earlier_truncation = self.truncated_at.as_deref();
        if self.columns.is_of_database && survey.truncation.is_some() {
            changes.replaces_duplicates = !execute(cx, &changes.duplicates())?.is_empty();
        }
        self.check_complete(cx, id, survey, &changes)?;
        self.check_order(cx, survey, &changes)?;

        // A `MERGE` names its source in many queries, each of which would resolve it again.
        let checkpoint = &self.columns.directory;
        define_view(cx, CHANGES, select(&fresh(cx), &deletes::source(checkpoint, &changes)?)?)?;
        // PostgreSQL's own slot sends whole batches again, and never a part of one.
        if !self.columns.is_of_database && (survey.has_deletes || survey.has_new_keys) {
            deletes::record(cx, checkpoint, &changes, CHANGES)?;
        }
        execute(cx, &changes.merge(CHANGES)).map(drop)
    }

    /// Without a position in the database's log, only the clocks of Kafka's clients order two partitions.
    fn check_order(
        &self,
        cx: &StatementContext<'_>,
        survey: &Survey,
        changes: &ChangeBatch<'_>,
    ) -> Result<(), Condition> {
        let TableColumns { sync, is_of_database, .. } = &self.columns;
        if *is_of_database || !survey.lacks_positions || execute(cx, &changes.unordered_keys())?.is_empty() {
            return Ok(());
        }

        let why = format!(
            "a key of {} has changes in two partitions, and without a position in the database's log only \
             the messages' timestamps order them; check that the producers' clocks agree",
            sync.table
        );
        self.columns.fail_once("order", &why)
    }

    fn check_complete(
        &self,
        cx: &StatementContext<'_>,
        id: u64,
        survey: &Survey,
        changes: &ChangeBatch<'_>,
    ) -> Result<(), Condition> {
        let TableColumns { sync, is_of_database, .. } = &self.columns;
        let Some(column) = &survey.incomplete_column else { return Ok(()) };
        // After a copy, the table has the earlier values of each row that keeps its key.
        let has_all_rows = *is_of_database && sync.start_at == "earliest" && !survey.has_moves;
        if has_all_rows || counts(&execute(cx, &changes.incomplete_rows())?.concat()) == [0] {
            return Ok(());
        }

        let repair = if *is_of_database { ", and ALTER SYNC … COPY AGAIN fills them in" } else { "" };
        let why = format!(
            "rows that are new to {} or have a new key lack long values that no event has, such as of \
             {column}, which would be NULL; REPLICA IDENTITY FULL prevents that{repair}",
            sync.table
        );
        self.columns.fail_once(&format!("values {id}"), &why)
    }
}

fn append(cx: &StatementContext<'_>, sink: &LakeSink, id: u64, query: &str) -> Result<(), Condition> {
    let cx = fresh(cx);
    sink.write(&cx, id, select(&cx, query)?)
}
