//! A batch of a sync: survey its messages, add the columns of new fields, commit the bad messages, and then the others.

use super::postgres::Database;
use super::sql::{self, MESSAGES, Truncation, table_name};
use super::table::SyncedTable;
use super::upkeep::Schedule;
use super::{execute, fresh};
use datafusion::logical_expr::{Expr, LogicalPlanBuilder};
use firesteel_common::sync::{
    ColumnMapping, ColumnType, JsonPath, MessageFormat, SyncDefinition, add_columns,
};
use firesteel_spark_connectors::LakeSink;
use firesteel_spark_functions::{MessageLayout, Typed, message_columns};
use firesteel_spark_plans::{Resolved, Rows};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::connector::{InputCounts, Sink, as_relation};
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::{internal, of_engine};
use firesteel_spark_tree::{Condition, DataType, Field};

/// The file of the checkpoint that has the mapping, with the columns that were added.
const MAPPING: &str = "columns";

/// Of so many messages or more, at most a tenth may be bad.
const JUDGED_MESSAGES_MIN: u64 = 1000;

pub struct SyncSink {
    sync: SyncDefinition,
    /// The source, if it declares its columns.
    database: Option<Database>,
    table: SyncedTable,
    mapping: Vec<ColumnMapping>,
    checkpoint: Directory,
    query_id: String,
    counts: InputCounts,
    upkeep: Schedule,
}

impl SyncSink {
    /// `first` is the mapping of a sync that has none yet.
    pub fn open(
        cx: &StatementContext<'_>,
        sync: SyncDefinition,
        database: Option<Database>,
        table: SyncedTable,
        first: Vec<ColumnMapping>,
        checkpoint: Directory,
        query_id: &str,
    ) -> Result<Self, Condition> {
        let stored = checkpoint
            .text(MAPPING)?
            .map(|text| serde_json::from_str::<Vec<_>>(text.strip_prefix("v1\n").unwrap_or_default()));
        let stored = stored.transpose().map_err(|error| checkpoint.unusable(error))?;
        let known = stored.as_ref().map_or(sync.columns.len(), Vec::len);
        let (sync, mapping) = (SyncDefinition { using: table.format, ..sync }, stored.unwrap_or(first));
        let upkeep = Schedule::load(cx, &table, checkpoint.clone())?;
        let (query_id, counts) = (query_id.to_owned(), InputCounts::default());
        let mut sink = Self { sync, database, table, mapping, checkpoint, query_id, counts, upkeep };
        sink.extend_table(cx, known).map(|()| sink)
    }

    /// Stores the mapping, and gives the table the columns that it lacks. Those from `known` on take the types that the table has.
    fn extend_table(&mut self, cx: &StatementContext<'_>, known: usize) -> Result<(), Condition> {
        let table = fresh(cx).table(&self.table.name)?;
        let find =
            |name: &str| table.schema.iter().find(|field| field.name.to_lowercase() == name.to_lowercase());
        for column in &mut self.mapping[known..] {
            column.data_type = find(&column.name)
                .and_then(|field| field.data_type.sql().parse().ok())
                .unwrap_or(column.data_type);
        }
        self.checkpoint
            .overwrite(MAPPING, format!("v1\n{}", serde_json::json!(self.mapping)).into_bytes())?;
        let lacking = sql::declared(
            sql::columns(&self.sync, &self.mapping, "m").iter().filter(|column| find(&column.name).is_none()),
        );
        if !lacking.is_empty() {
            tracing::info!(table = self.sync.table, columns = lacking, "new columns");
            execute(cx, &format!("ALTER TABLE {} ADD COLUMNS ({lacking})", table_name(&self.table.name)))?;
        }
        Ok(())
    }

    /// New columns of a database get the types that it declares, not those of their first values.
    fn follow_database(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        let Some(database) = &self.database else { return Ok(()) };
        let (mut fields, known) = (database.describe(cx)?.fields, self.mapping.len());
        fields.retain(|(path, _)| {
            !self.sync.except.contains(path) && !self.sync.columns.iter().any(|own| own.path == *path)
        });
        for ColumnMapping { name, data_type, path } in
            self.mapping.iter().filter(|own| own.data_type != ColumnType::String)
        {
            if let Some((_, declared)) =
                fields.iter().find(|(own, declared)| own == path && declared != data_type)
            {
                cx.engine.notify(format!("{name} is {declared} in the source and {data_type} in {}: its values are rounded or rescued", self.sync.table));
            }
        }
        add_columns(&mut self.mapping, fields);
        if self.mapping.len() > known { self.extend_table(cx, known) } else { Ok(()) }
    }

    fn keys(&self) -> Vec<usize> {
        let at = |key: &String| self.mapping.iter().position(|column| column.name.eq_ignore_ascii_case(key));
        self.sync.keys.iter().filter_map(at).collect()
    }

    /// Calls `with` while the view [`MESSAGES`] has these.
    fn spread<T>(
        &self,
        cx: &StatementContext<'_>,
        messages: &Rows,
        is_survey: bool,
        with: impl FnOnce() -> Result<T, Condition>,
    ) -> Result<T, Condition> {
        let (plan, mut fields) = (Resolved::from(messages.clone()).plan()?, messages.fields());
        let mut values: Vec<Expr> = plan.schema().columns().into_iter().map(Expr::Column).collect();
        let value = fields
            .iter()
            .position(|field| field.name == "value")
            .ok_or_else(|| internal("messages have no value"))?;
        let value = Typed { expr: values[value].clone(), data_type: DataType::Binary, nullable: true };
        let SyncDefinition { format, levels, except, .. } = self.sync.clone();
        let layout = MessageLayout {
            format,
            levels,
            columns: self.mapping.clone(),
            except,
            keys: self.keys(),
            reads_before: false,
            is_survey,
        };
        let before = (format == MessageFormat::Debezium)
            .then(|| ("b", MessageLayout { reads_before: true, is_survey: true, ..layout.clone() }));
        for (name, layout) in [("m", layout)].into_iter().chain(before) {
            let spread = message_columns(value.clone(), &layout, &cx.functions)?;
            values.push(spread.expr.alias(name));
            fields.push(Field::new(name, spread.data_type, true));
        }
        let plan = LogicalPlanBuilder::from(plan).project(values).and_then(LogicalPlanBuilder::build);
        as_relation(cx, Rows::of(plan.map_err(|error| of_engine(&error))?, &fields)?, |relation| {
            cx.register_view(MESSAGES, cx.bind(relation)?, false, true)?;
            with()
        })
    }

    fn append(
        &self,
        cx: &StatementContext<'_>,
        table: &[String],
        id: u64,
        query: &str,
    ) -> Result<(), Condition> {
        let cx = fresh(cx);
        let rows = cx.resolve(&cx.parse_query(query)?)?.rows;
        LakeSink::appending(&cx, table, &self.query_id)?.add_batch(&cx, id, rows).map(drop)
    }

    fn survey(&self, cx: &StatementContext<'_>) -> Result<Survey, Condition> {
        let number = |row: &[Option<String>], at: usize| {
            row.get(at).and_then(|text| text.as_ref()?.parse::<i64>().ok()).unwrap_or(0)
        };
        let totals = execute(cx, sql::SURVEY)?.pop().unwrap_or_default();
        let [rows, bad_rows, with_new_fields, truncations] =
            [0, 1, 2, 3].map(|at| number(&totals, at).unsigned_abs());
        if rows >= JUDGED_MESSAGES_MIN && bad_rows > rows / 10 {
            let reason = totals.last().cloned().flatten().unwrap_or_default();
            let message = format!(
                "{bad_rows} of {rows} messages are bad, such as one because {reason}; check the sync's FORMAT, or keep the messages whole \
                 with LEVELS 0"
            );
            return Err(Condition::new("SYNC_TOO_MANY_BAD_MESSAGES", "22000", message));
        }
        let rows_of = |count: u64, query: &str| if count > 0 { execute(cx, query) } else { Ok(Vec::new()) };
        let lists = rows_of(with_new_fields, sql::NEW_FIELDS)?.into_iter().flatten().flatten();
        let new_fields =
            lists.filter_map(|list| serde_json::from_str::<Vec<_>>(&list).ok()).flatten().collect();
        let truncation = rows_of(truncations, sql::LAST_TRUNCATION)?.pop();
        let truncation = truncation.map(|mut row| Truncation {
            partition: number(&row, 0),
            offset: number(&row, 1),
            position: row.pop().flatten(),
        });
        Ok(Survey { counts: InputCounts { rows, bad_rows }, new_fields, truncation })
    }
}

struct Survey {
    counts: InputCounts,
    new_fields: Vec<(JsonPath, ColumnType)>,
    truncation: Option<Truncation>,
}

impl Sink for SyncSink {
    fn description(&self) -> String {
        self.sync.table.clone()
    }

    fn input_counts(&self) -> Option<InputCounts> {
        Some(self.counts)
    }

    fn add_batch(
        &mut self,
        cx: &StatementContext<'_>,
        id: u64,
        messages: Rows,
    ) -> Result<Option<u64>, Condition> {
        self.follow_database(cx)?;
        let Survey { counts, new_fields, truncation } =
            self.spread(cx, &messages, true, || self.survey(cx))?;
        self.counts = counts;
        let known = self.mapping.len();
        add_columns(&mut self.mapping, new_fields);
        if self.mapping.len() > known {
            self.extend_table(cx, known)?;
        }
        self.spread(cx, &messages, false, || {
            if counts.bad_rows > 0 {
                self.append(cx, &self.table.errors(cx, &self.sync)?, id, sql::ERRORS)?;
            }
            let (sync, table, mapping) = (&self.sync, &self.table.name, &self.mapping);
            match sync.format {
                _ if counts.rows == counts.bad_rows => Ok(()),
                MessageFormat::Json => {
                    self.append(cx, table, id, &sql::rows(sync, mapping, counts.bad_rows > 0))
                }
                MessageFormat::Debezium => {
                    execute(cx, &sql::merge(sync, table, mapping, &self.keys(), truncation.as_ref()))
                        .map(drop)
                }
            }
        })?;
        self.upkeep.after_batch(cx, &self.table);
        Ok(Some(counts.rows - counts.bad_rows))
    }
}
