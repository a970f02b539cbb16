//! Runs the statements of a script in order: what changes the session happens here, what reads or writes data goes to
//! the [`Session`]'s backend.

use crate::catalog::{self, ddl::NewTable};
use crate::error::RunError;
use crate::output::Results;
use crate::session::Session;
use crate::session::backend::{Backend, Plans};
use crate::session::rows::Output;
use crate::sql::script::{Parsed, ScriptStatement};
use crate::sql::set;
use arrow::array::{RecordBatch, StringArray, UInt64Array};
use arrow::datatypes::SchemaRef;
use datafusion::datasource::listing::ListingTableUrl;
use datafusion::error::DataFusionError;
use datafusion::logical_expr::{
    DdlStatement, DropTable, DropView, ExplainFormat, LogicalPlan, Statement as PlanStatement,
};
use datafusion::prelude::SessionContext;
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::Statement as Sql;
use firesteel_runtime::settings::{MIN_TARGET_PARTITIONS, TOO_FEW_PARTITIONS};
use firesteel_runtime::tables::undeclared;
use futures::TryStreamExt;
use std::sync::Arc;

/// A statement that failed: where it stands and why.
#[derive(Debug, thiserror::Error)]
#[error("{file}:{line}: {source}")]
pub struct StatementError {
    pub file: String,
    pub line: u64,
    /// 0 where it is not known.
    pub column: u64,
    pub source: RunError,
}

impl StatementError {
    /// `line` is where the statement begins.
    pub fn new(file: &str, line: u64, source: RunError) -> Self {
        let (line, column) = source.place().unwrap_or((line, 0));
        Self { file: file.to_owned(), line, column, source }
    }
}

/// Runs all statements; the first failure ends the script.
pub async fn run_script<B: Backend, R: Results>(
    session: &Session<B>,
    file: &str,
    statements: Vec<ScriptStatement>,
    writer: &mut R,
) -> Result<(), StatementError> {
    for statement in &statements {
        let wrong = |source| StatementError::new(file, statement.line, source);
        set::check(statement).map_err(wrong)?;
    }
    for (job, statement) in (0..).zip(statements) {
        let line = statement.line;
        run_job(session, statement, job, writer)
            .await
            .map_err(|source| StatementError::new(file, line, source))?;
    }
    Ok(())
}

/// Runs one statement as job number `job`.
pub async fn run_job<B: Backend, R: Results>(
    session: &Session<B>,
    statement: ScriptStatement,
    job: u32,
    writer: &mut R,
) -> Result<(), RunError> {
    session.backend.job_started(job);
    match run_statement(session, statement, job, writer).await {
        Ok(rows) => session.backend.job_ended(job, rows, None),
        Err(error) => {
            session.backend.job_ended(job, 0, Some(&error.to_string()));
            return Err(error);
        }
    }
    Ok(())
}

async fn run_statement<B: Backend, R: Results>(
    session: &Session<B>,
    statement: ScriptStatement,
    job: u32,
    writer: &mut R,
) -> Result<u64, RunError> {
    let (ctx, cached) = (&session.ctx, &session.cached);
    // DataFusion's plan leaves the word out.
    let purges = matches!(&statement.parsed, Parsed::Sql(Statement::Statement(sql)) if matches!(**sql, Sql::Drop { purge: true, .. }));
    let advised = async |error: RunError| {
        let message = error.to_string();
        let tables = match super::advice::needs_names(&message) {
            true => session.tables().await.into_keys().collect(),
            false => Vec::new(),
        };
        let files = || session.directory.as_deref().map(undeclared::candidates).unwrap_or_default();
        match super::advice::for_plan(&message, &statement.text, || (tables, files())) {
            Some(advice) => RunError::Advised { advice, error: Box::new(error) },
            None => error,
        }
    };
    let parsed = match statement.parsed {
        Parsed::Sql(parsed) => parsed,
        Parsed::Cache(cache) => {
            session.look_again();
            let (note, rows) = cached.run(&*session.backend, ctx, cache, &statement.text, job).await?;
            writer.note(&note)?;
            return Ok(rows);
        }
    };
    let logical = match session.plan(parsed).await {
        Ok(logical) => logical,
        Err(error) => return Err(advised(error).await),
    };
    super::spark_differences::tell(ctx, &logical, &statement.text);
    match &logical {
        LogicalPlan::Ddl(DdlStatement::CreateMemoryTable(create)) => {
            let Some(table) = NewTable::plan(&ctx.state(), create).await? else { return Ok(0) };
            table.announce().await?;
            let written = match &table.write {
                Some(write) => match run_write(session, write, job).await {
                    Ok(rows) => Some(rows),
                    Err(_) if table.has_lost_its_name().await => return Ok(table.exists().map(|()| 0)?),
                    Err(error) => return Err(error),
                },
                None => None,
            };
            table.store().await?;
            written.map_or(Ok(0), |rows| note_written(writer, rows))
        }
        LogicalPlan::Ddl(ddl) => {
            if !statement.is_session_only && catalog::ddl::run(&ctx.state(), ddl, purges).await? {
                return Ok(0);
            }
            if let DdlStatement::DropTable(DropTable { name, .. })
            | DdlStatement::DropView(DropView { name, .. }) = ddl
                && catalog::names::is_stored(&ctx.state(), name).await
            {
                writer.note(&format!("the warehouse's {name} stays, because this script declares its own; DROP without IF EXISTS drops it"))?;
            }
            if let DdlStatement::CreateExternalTable(table) = ddl
                && !table.file_type.eq_ignore_ascii_case("jdbc")
            {
                check_locations(ctx, &table.locations)?;
            }
            let outcome = ctx.execute_logical_plan(logical).await;
            cached.follow_catalog(ctx).await;
            match outcome {
                Ok(done) => Ok(done.collect().await.map(|_| 0)?),
                Err(error) => Err(advised(error.into()).await),
            }
        }
        // They would plan and run beside all that queries go through here.
        LogicalPlan::Statement(PlanStatement::Prepare(_) | PlanStatement::Execute(_)) => {
            Err(RunError::Unsupported(
                "PREPARE and EXECUTE are not supported\nhint: write the statement itself".to_owned(),
            ))
        }
        LogicalPlan::Statement(_) => {
            ctx.execute_logical_plan(logical).await?.collect().await?;
            if ctx.copied_config().target_partitions() < MIN_TARGET_PARTITIONS {
                return Err(RunError::Unsupported(TOO_FEW_PARTITIONS.to_owned()));
            }
            Ok(0)
        }
        LogicalPlan::Explain(e) if e.explain_format == ExplainFormat::Indent && !e.verbose => {
            let Plans { logical, physical } = session.explain(&e.plan).await?;
            let schema = Arc::new(e.schema.as_arrow().clone());
            write_plans(writer, schema, &[("logical_plan", logical), ("physical_plan", physical)])
        }
        LogicalPlan::Analyze(a) => {
            let rows = match session.analyze(&a.input, job, a.verbose).await? {
                Some(measured) => {
                    let schema = Arc::new(a.schema.as_arrow().clone());
                    write_plans(writer, schema, &[("Plan with Metrics", measured)])?
                }
                None => run_query(session, &logical, job, writer).await?,
            };
            Ok(rows)
        }
        LogicalPlan::Copy(_) | LogicalPlan::Dml(_) => match run_write(session, &logical, job).await {
            Ok(rows) => note_written(writer, rows),
            Err(error) if error.to_string().contains("not implemented") => Err(advised(error).await),
            Err(error) => Err(error),
        },
        _ => run_query(session, &logical, job, writer).await,
    }
}

/// Returns how many rows it has written.
async fn run_write<B: Backend>(session: &Session<B>, write: &LogicalPlan, job: u32) -> Result<u64, RunError> {
    let (mut written, mut outputs) = (0, session.query(write, job));
    while let Some(output) = outputs.try_next().await? {
        if let Output::Batch(batch) = output {
            written += written_rows(&batch);
        }
    }
    Ok(written)
}

fn note_written<R: Results>(writer: &mut R, rows: u64) -> Result<u64, RunError> {
    writer.note(&format!("{rows} row{} written", if rows == 1 { "" } else { "s" }))?;
    Ok(rows)
}

/// Runs a query and writes its rows.
async fn run_query<B: Backend, R: Results>(
    session: &Session<B>,
    query: &LogicalPlan,
    job: u32,
    writer: &mut R,
) -> Result<u64, RunError> {
    let (mut result, mut outputs) = (None, session.query(query, job));
    while let Some(output) = outputs.try_next().await? {
        // Writing may block (a slow terminal, a full pipe): the other tasks of this thread must go on.
        tokio::task::block_in_place(|| match (output, &mut result) {
            (Output::Schema(schema), _) => writer.begin(schema).map(|begun| result = Some(begun)),
            (Output::Batch(batch), Some(result)) => writer.write(result, &batch),
            (Output::Batch(_), None) => Ok(()),
        })?;
    }
    drop(outputs);
    match result {
        Some(result) => Ok(writer.end(result)?),
        None => Ok(0),
    }
}

/// The two-column result of `EXPLAIN`.
fn write_plans<R: Results>(
    writer: &mut R,
    schema: SchemaRef,
    plans: &[(&str, String)],
) -> Result<u64, RunError> {
    let kinds = StringArray::from_iter_values(plans.iter().map(|(kind, _)| kind));
    let texts = StringArray::from_iter_values(plans.iter().map(|(_, plan)| plan));
    let batch = RecordBatch::try_new(schema, vec![Arc::new(kinds), Arc::new(texts)])
        .map_err(DataFusionError::from)?;
    let mut result = writer.begin(batch.schema())?;
    writer.write(&mut result, &batch)?;
    Ok(writer.end(result)?)
}

/// The count that a writing plan returns as its only value.
fn written_rows(batch: &RecordBatch) -> u64 {
    batch
        .columns()
        .first()
        .and_then(|column| column.as_any().downcast_ref::<UInt64Array>())
        .map_or(0, |counts| counts.iter().flatten().sum())
}

/// The store's own errors (no credentials, unknown scheme) are better than "no files".
fn check_locations(ctx: &SessionContext, locations: &[String]) -> Result<(), RunError> {
    for location in locations {
        ctx.runtime_env().object_store(&ListingTableUrl::parse(location)?)?;
    }
    Ok(())
}
