//! A script from the pages' console: it begins with the tables of its user's earlier scripts, and tells where its results are.

use super::DriverError;
use super::cluster::ClusterBackend;
use super::progress::ProgressBoard;
use crate::error::RunError;
use crate::output::{OutputError, ResultWriter, Results, json};
use crate::session::Session;
use crate::sql::run::{StatementError, run_job};
use crate::sql::script::{self, Parsed, ScriptStatement};
use arrow::array::RecordBatch;
use arrow::datatypes::{Schema, SchemaRef};
use datafusion::datasource::empty::EmptyTable;
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{ObjectName, Statement as Sql};
use firesteel_common::OutputFormat;
use firesteel_common::shell::{CONSOLE_SCRIPT, CONSOLE_TABLES};
use firesteel_proto::v1::{ColumnDescription, ResultPlace, TableDescription};
use std::io::{self, Write};
use std::sync::Arc;

/// The oldest tables are forgotten beyond this number.
const TABLES_MAX: usize = 200;
const STORED_COLUMNS_MAX: usize = 100;
const SCRIPT_BYTES_TOLD_MAX: usize = 64 << 10;
/// Statements that make earlier tables again are not shown.
const NO_JOB: u32 = u32::MAX;

/// The script as it was typed and the user's tables, if it comes from the console.
pub fn split(script: &str) -> Option<(&str, Vec<TableDescription>)> {
    let (typed, tables) = script.rsplit_once(CONSOLE_TABLES)?;
    Some((typed, serde_json::from_str(tables).ok()?))
}

/// Tells the console the script, which must hold no secret, and the user's tables.
pub fn begin(board: &ProgressBoard, shown: String, tables: Vec<TableDescription>) {
    let shown = Some(shown).filter(|shown| shown.len() <= SCRIPT_BYTES_TOLD_MAX).unwrap_or_default();
    board.console(|told| (told.script, told.tables) = (shown, tables));
}

/// For the list beside the editor.
pub async fn tell_stored_tables(board: &ProgressBoard, state: &datafusion::execution::SessionState) {
    let described = |(name, schema): (String, SchemaRef)| {
        let columns = columns(&schema).into_iter().take(STORED_COLUMNS_MAX).collect();
        TableDescription { name, columns, ..Default::default() }
    };
    let stored = Box::pin(crate::catalog::names::schemas(state)).await;
    board.console(|told| told.stored_tables = stored.into_iter().take(TABLES_MAX).map(described).collect());
}

/// From 1; 0 where it is not known.
pub fn mark_error(board: &ProgressBoard, line: u64, column: u64) {
    board.console(|told| (told.error_line, told.error_column) = (line as u32, column as u32));
}

pub(super) async fn run(
    session: &Session<ClusterBackend>,
    text: &str,
    mut tables: Vec<TableDescription>,
) -> Result<(), DriverError> {
    let board = &session.backend.board;
    begin(board, script::shown(text), tables.clone());
    let mark = |line, column| mark_error(board, line, column);
    let statements =
        script::parse(CONSOLE_SCRIPT, text).inspect_err(|error| mark(error.line, error.column))?;
    board.plan_jobs(statements.iter().map(|statement| statement.text.as_str()));
    let mut results = PlacedResults::new(board.clone());
    for (job, statement) in (0..).zip(statements) {
        let (line, definition, (made, dropped)) = (statement.line, statement.text.clone(), names(&statement));
        // A script that declares its tables can be run again: it replaces them.
        let earlier: Vec<_> = tables.iter().filter(|table| Some(&table.name) != made.as_ref()).collect();
        restore(session, &earlier, &definition, &dropped).await;
        results.job = job;
        if let Err(source) = run_job(session, statement, job, &mut results).await {
            let error = StatementError::new(CONSOLE_SCRIPT, line, source);
            mark(error.line, error.column);
            return Err(error.into());
        }
        tables.retain(|table| Some(&table.name) != made.as_ref() && !dropped.contains(&table.name));
        if let Some(name) = made
            && let Ok(table) = session.ctx.table_provider(name.as_str()).await
        {
            let directory = session.directory.as_ref().map(|directory| directory.display().to_string());
            tables.push(TableDescription { name, definition, directory, columns: columns(&table.schema()) });
            tables.drain(..tables.len().saturating_sub(TABLES_MAX));
        }
        board.console(|told| told.tables.clone_from(&tables));
    }

    tell_stored_tables(board, &session.ctx.state()).await;
    Ok(())
}

/// The table or view that a statement makes, and those that it drops.
fn names(statement: &ScriptStatement) -> (Option<String>, Vec<String>) {
    let known_as = |name: &ObjectName| {
        datafusion::common::TableReference::parse_str(&name.to_string()).to_quoted_string()
    };
    match &statement.parsed {
        Parsed::Sql(Statement::CreateExternalTable(table)) => (Some(known_as(&table.name)), Vec::new()),
        Parsed::Sql(Statement::Statement(sql)) => match &**sql {
            Sql::CreateView(view) => (Some(known_as(&view.name)), Vec::new()),
            Sql::Drop { names, .. } => (None, names.iter().map(known_as).collect()),
            _ => Default::default(),
        },
        _ => Default::default(),
    }
}

/// Makes the tables that a statement may mean, after those that they rest on. The others cost no look at their files.
async fn restore(
    session: &Session<ClusterBackend>,
    tables: &[&TableDescription],
    statement: &str,
    dropped: &[String],
) {
    let statement = statement.to_lowercase();
    let wants_all = statement.starts_with("show") || statement.contains("information_schema");
    let is_part = |c: char| c.is_alphanumeric() || c == '_';
    let is_named = |name: &str| {
        let mut places = statement.match_indices(name);
        places.any(|(at, _)| {
            !statement[..at].ends_with(is_part) && !statement[at + name.len()..].starts_with(is_part)
        })
    };
    for table in tables {
        let TableDescription { name, definition, .. } = table;
        if session.ctx.table_exist(name.as_str()).unwrap_or(false)
            || !(wants_all || is_named(&name.trim_matches('"').to_lowercase()))
        {
            continue;
        }
        let made = match dropped.contains(name) {
            true => stand_in(session, table),
            false => {
                let others: Vec<_> = tables.iter().copied().filter(|other| other.name != *name).collect();
                Box::pin(restore(session, &others, definition, &[])).await;
                define(&session.in_directory(table.directory.as_ref().map(Into::into)), definition).await
            }
        };
        if let Err(error) = made {
            session.backend.board.notice(format!("the earlier table {name} cannot be made again: {error}"));
        }
    }
}

/// A table's files may be gone: an empty one of its kind is enough to be dropped.
fn stand_in(session: &Session<ClusterBackend>, table: &TableDescription) -> Result<(), RunError> {
    let empty =
        match table.definition.split_whitespace().take(4).any(|word| word.eq_ignore_ascii_case("view")) {
            true => session.ctx.read_empty()?.into_view(),
            false => Arc::new(EmptyTable::new(Arc::new(Schema::empty()))),
        };
    Ok(session.ctx.register_table(table.name.as_str(), empty).map(drop)?)
}

async fn define(session: &Session<ClusterBackend>, definition: &str) -> Result<(), RunError> {
    let statements =
        script::parse(CONSOLE_SCRIPT, definition).map_err(|error| RunError::Unsupported(error.message))?;
    for statement in statements.into_iter().filter(|statement| names(statement).0.is_some()) {
        run_job(session, statement, NO_JOB, &mut ResultWriter::new(io::sink(), OutputFormat::Json)).await?;
    }
    Ok(())
}

fn columns(schema: &Schema) -> Vec<ColumnDescription> {
    let named = json::distinct(schema.fields()).into_iter().zip(schema.fields());
    named.map(|(name, field)| ColumnDescription { name, data_type: field.data_type().to_string() }).collect()
}

/// Writes results as JSON lines to standard output, and tells where each is.
pub struct PlacedResults {
    board: ProgressBoard,
    /// The number of the next result. It counts on by itself where nobody says the statement's.
    job: u32,
    offset: u64,
}

impl Results for PlacedResults {
    /// Rows so far.
    type Open = u64;

    fn begin(&mut self, schema: SchemaRef) -> Result<u64, OutputError> {
        let place = ResultPlace {
            job: self.job,
            columns: columns(&schema),
            offset: self.offset,
            ..Default::default()
        };
        self.board.console(|told| told.results.push(place));
        Ok(0)
    }

    fn write(&mut self, rows: &mut u64, batch: &RecordBatch) -> Result<(), OutputError> {
        let mut text = Vec::new();
        json::write_rows(batch, &mut text)?;
        io::stdout().write_all(&text)?;
        self.offset += text.len() as u64;
        *rows += batch.num_rows() as u64;
        self.tell(*rows, false);
        Ok(())
    }

    fn end(&mut self, rows: u64) -> Result<u64, OutputError> {
        self.tell(rows, true);
        self.job += 1;
        Ok(rows)
    }

    fn note(&mut self, _text: &str) -> Result<(), OutputError> {
        Ok(())
    }
}

impl PlacedResults {
    pub fn new(board: ProgressBoard) -> Self {
        Self { board, job: 0, offset: 0 }
    }

    fn tell(&self, rows: u64, is_complete: bool) {
        self.board.console(|told| {
            if let Some(place) = told.results.last_mut() {
                (place.bytes, place.rows, place.is_complete) =
                    (self.offset - place.offset, rows, is_complete);
            }
        });
    }
}
