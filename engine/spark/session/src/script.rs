//! Scripts in Spark's SQL: the same session and statements as a client's, without a client.

use crate::batches::Encoder;
use crate::catalog::ApplicationCatalog;
use crate::connector::Connectors;
use crate::context::StatementContext;
use crate::engine::Engine;
use crate::errors::of_engine;
use crate::session::Session;
use crate::work::{Work, ask};
use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use firesteel_spark_sql::{ScriptStatement, parse_script_with};
use firesteel_spark_tree::{Condition, Field, Node, Statement};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The rows of one result, as they are made.
pub type Batches<'a> = &'a mut dyn Iterator<Item = Result<RecordBatch, Condition>>;

pub(crate) enum Outcome<'a> {
    Rows(StatementResult<'a>),
    /// Of `SET key=value`, which needs no engine.
    Set {
        key: &'a str,
        value: &'a str,
    },
}

pub(crate) struct StatementResult<'a> {
    pub fields: Vec<Field>,
    pub batches: Batches<'a>,
    pub is_query: bool,
    pub time_zone: &'a str,
}

#[derive(Debug)]
pub struct ScriptFault {
    /// Where the statement begins. A fault of syntax names its place itself.
    pub line: Option<usize>,
    pub condition: Condition,
}

/// The views and settings of a script, or of a shell's many.
pub struct ScriptSession {
    session: Arc<Session>,
    engine: Arc<dyn Engine>,
    settings: BTreeMap<String, String>,
}

impl ScriptSession {
    pub fn new(engine: Arc<dyn Engine>, settings: BTreeMap<String, String>, connectors: Connectors) -> Self {
        let user = std::env::var("USER").unwrap_or_default();
        Self {
            session: Arc::new(Session::new(&user, ApplicationCatalog::new(connectors), &settings)),
            engine,
            settings,
        }
    }

    /// Runs the statements until one fails; `show` gets each result. Dropped, the script is cancelled.
    pub async fn run(
        &self,
        text: String,
        mut show: impl FnMut(SchemaRef, Batches<'_>) -> Result<(), Condition> + Send + 'static,
    ) -> Result<(), Box<ScriptFault>> {
        let encode = move |outcome: Outcome<'_>| {
            let Outcome::Rows(result) = outcome else { return Ok(()) };
            let encoder = Encoder::new(&result.fields, result.time_zone);
            show(encoder.schema(), &mut result.batches.map(|batch| encoder.convert(&batch?)))
        };
        self.run_each(text, encode).await
    }

    /// As [`Self::run`]; `print` gets the lines that `spark-sql` prints.
    pub async fn run_as_cli(
        &self,
        text: String,
        mut print: impl FnMut(&str) -> Result<(), Condition> + Send + 'static,
    ) -> Result<(), Box<ScriptFault>> {
        let session = Arc::clone(&self.session);
        self.run_each(text, move |outcome| crate::cli_output::print(outcome, &session, &mut print)).await
    }

    /// Fails if the statements have left a transaction with writes open.
    pub fn check_committed(&self) -> Result<(), Box<ScriptFault>> {
        let checked = self.session.shared.uncommitted.check_none();
        checked.map_err(|condition| Box::new(ScriptFault { line: None, condition }))
    }

    /// Runs a task whose jobs are shown with this label. Dropped, it is cancelled.
    pub async fn on_executors(
        &self,
        label: String,
        task: impl FnOnce(&StatementContext<'_>, &Arc<Session>) -> Result<(), Condition> + Send + 'static,
    ) -> Result<(), Condition> {
        let session = Arc::clone(&self.session);
        let engine = Arc::clone(&self.engine);

        ask(move |work| {
            let engine = work.wait(session.engine(engine.as_ref()))?.map_err(|error| of_engine(&error))?;
            task(
                &StatementContext::new(&session, Arc::clone(engine).for_operation(""), work, label),
                &session,
            )
        })
        .await
    }

    /// Runs a task that needs no executor.
    pub async fn in_driver<T: Send + 'static>(
        &self,
        task: impl FnOnce(&StatementContext<'_>) -> Result<T, Condition> + Send + 'static,
    ) -> Result<T, Condition> {
        let (session, engine) = (
            Arc::clone(&self.session),
            self.engine.in_driver(&self.settings).map_err(|error| of_engine(&error))?,
        );
        ask(move |work| task(&StatementContext::new(&session, Arc::new(engine), work, "source".to_owned())))
            .await
    }

    async fn run_each(
        &self,
        text: String,
        mut show: impl FnMut(Outcome<'_>) -> Result<(), Condition> + Send + 'static,
    ) -> Result<(), Box<ScriptFault>> {
        let (session, engine, settings) =
            (Arc::clone(&self.session), Arc::clone(&self.engine), self.settings.clone());
        let ran = ask(move |work| {
            for statement in parse_script_with(&text, settings)? {
                let (line, text) = (Some(statement.line), statement.text.clone());
                if let Err(condition) = run(statement, &session, engine.as_ref(), work, &mut show) {
                    return Ok(Some(ScriptFault { line, condition: condition.located_in(&text) }));
                }
            }
            Ok(None)
        });
        let fault = ran.await.unwrap_or_else(|condition| Some(ScriptFault { line: None, condition }));
        fault.map_or(Ok(()), |fault| Err(Box::new(fault)))
    }
}

fn run(
    ScriptStatement { statement, text, .. }: ScriptStatement,
    session: &Session,
    engine: &dyn Engine,
    work: &Work,
    show: &mut impl FnMut(Outcome<'_>) -> Result<(), Condition>,
) -> Result<(), Condition> {
    // Settings at the top of a script count for the engine's session, which begins after them.
    if let Statement::Set { key: Some(key), value: Some(value) } = &statement {
        session.set(key, value)?;
        return show(Outcome::Set { key, value });
    }
    let engine = work.wait(session.engine(engine))?.map_err(|error| of_engine(&error))?;
    let (cx, statement) = StatementContext::new(session, Arc::clone(engine).for_operation(""), work, text)
        .prepare(statement)?;
    let is_query =
        matches!(&statement, Statement::Query(query) if !matches!(query.node, Node::Catalog { .. }));
    let (fields, mut batches): (_, Box<dyn Iterator<Item = _>>) = match statement {
        Statement::Query(query) => {
            let query = cx.resolve(&query)?;
            (query.fields(), Box::new(cx.run(cx.query(query.plan()?))?))
        }
        statement => {
            let output = cx.execute(statement)?;
            (output.schema, Box::new(output.batches.into_iter().map(Ok)))
        }
    };
    if fields.is_empty() {
        return Ok(());
    }
    let time_zone = &cx.functions.time_zone;
    show(Outcome::Rows(StatementResult { fields, batches: &mut batches, is_query, time_zone }))
}
