//! Scripts in Spark's SQL: the same session and statements as a client's, without a client.

use crate::batches::{Encoder, printable};
use crate::catalog::ApplicationCatalog;
use crate::connector::Connectors;
use crate::context::StatementContext;
use crate::engine::Engine;
use crate::errors::of_engine;
use crate::session::Session;
use crate::table_listing::{TableColumns, stored_tables};
use crate::work::{Work, ask};
use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan, LogicalPlanBuilder};
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_functions::{arrow_type, spark_type};
use firesteel_spark_plans::Rows;
use firesteel_spark_sql::{ScriptStatement, parse_script_with, parse_statement_with};
use firesteel_spark_tree::{Condition, Field, Node, Statement};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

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

/// The views and settings of a script, or of a shell's many. A clone is the same session.
#[derive(Clone)]
pub struct ScriptSession {
    session: Arc<Session>,
    engine: Arc<dyn Engine>,
    settings: BTreeMap<String, String>,
    /// See [`crate::EngineSession::for_operation`].
    properties: String,
}

impl ScriptSession {
    pub fn new(engine: Arc<dyn Engine>, settings: BTreeMap<String, String>, connectors: Connectors) -> Self {
        let user = std::env::var("USER").unwrap_or_default();
        Self {
            session: Arc::new(Session::new(&user, ApplicationCatalog::new(connectors), &settings)),
            engine,
            settings,
            properties: String::new(),
        }
    }

    /// The same session, whose statements have these local properties.
    pub fn with_properties(&self, properties: String) -> Self {
        Self { properties, ..self.clone() }
    }

    /// Runs the statements until one fails; `show` gets each result. Returns how long each statement took. Dropped, the
    /// script is cancelled.
    pub async fn run(
        &self,
        text: String,
        mut show: impl FnMut(SchemaRef, Batches<'_>) -> Result<(), Condition> + Send + 'static,
    ) -> Result<Vec<Duration>, Box<ScriptFault>> {
        let encode = move |outcome: Outcome<'_>| {
            let Outcome::Rows(result) = outcome else { return Ok(()) };
            let encoder = Encoder::new(&result.fields, result.time_zone);
            show(encoder.schema(), &mut result.batches.map(|batch| encoder.convert(&batch?)))
        };
        self.run_each(text, encode).await
    }

    /// As [`Self::run`], for a printer: variants and intervals come as Spark's text.
    pub async fn run_printable(
        &self,
        text: String,
        mut show: impl FnMut(SchemaRef, Batches<'_>) -> Result<(), Condition> + Send + 'static,
    ) -> Result<Vec<Duration>, Box<ScriptFault>> {
        let encode = move |outcome: Outcome<'_>| {
            let Outcome::Rows(result) = outcome else { return Ok(()) };
            let encoder = Encoder::new(&result.fields, result.time_zone);
            let zone = Zone::parse(result.time_zone)?;
            let convert = |batch: &RecordBatch| printable(&encoder.convert(batch)?, &result.fields, &zone);

            let schema = convert(&RecordBatch::new_empty(encoder.schema()))?.schema();
            show(schema, &mut result.batches.map(|batch| convert(&batch?)))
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
        self.run_each(text, move |outcome| crate::cli_output::print(outcome, &session, &mut print))
            .await
            .map(drop)
    }

    /// Fails if the statements have left a transaction with writes open.
    pub fn check_committed(&self) -> Result<(), Box<ScriptFault>> {
        let checked = self.session.shared.uncommitted.check_none();
        checked.map_err(|condition| Box::new(ScriptFault { line: None, condition }))
    }

    /// Runs a task whose jobs are shown with this label. Dropped, it is cancelled.
    pub async fn on_executors<T: Send + 'static>(
        &self,
        label: String,
        task: impl FnOnce(&StatementContext<'_>, &Arc<Session>) -> Result<T, Condition> + Send + 'static,
    ) -> Result<T, Condition> {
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

    /// The plan of a query, whose columns have the names that the query gives them. A repeated name gets a number.
    pub async fn plan(&self, text: String) -> Result<LogicalPlan, Condition> {
        self.on_executors(text.clone(), move |cx, _| {
            let (cx, statement) =
                cx.prepare(parse_statement_with(&text, &cx.functions.conf.clone().into())?)?;
            let Statement::Query(query) = statement else {
                return Err(Condition::unsupported("the plan of a statement that is no query"));
            };

            let query = cx.resolve(&query).map_err(|condition| condition.located_in(&text))?;
            let mut names = Vec::from_iter(query.fields().into_iter().map(|field| field.name));
            for at in 0..names.len() {
                if names[..at].contains(&names[at]) {
                    let mut numbered = (1..).map(|number| format!("{}_{number}", names[at]));
                    names[at] = numbered.find(|name| !names.contains(name)).unwrap_or_default();
                }
            }

            let plan = query.rows.plan_as_asked()?;
            let columns = plan.schema().columns().into_iter().zip(names);
            let named = Vec::from_iter(columns.map(|(column, name)| Expr::Column(column).alias(name)));
            LogicalPlanBuilder::from(plan)
                .project(named)
                .and_then(LogicalPlanBuilder::build)
                .map_err(|error| of_engine(&error))
        })
        .await
    }

    /// Makes the rows of a plan a temporary view, which replaces one of the same name.
    pub async fn create_view(&self, name: String, plan: LogicalPlan) -> Result<(), Condition> {
        self.on_executors(name.clone(), move |cx, _| {
            let (mut fields, mut columns) = (Vec::new(), Vec::new());
            for (column, field) in plan.schema().columns().into_iter().zip(plan.schema().fields()) {
                let data_type = spark_type(field.data_type())?;
                let column = Expr::Column(column).cast_to(&arrow_type(&data_type), plan.schema());
                columns.push(column.map_err(|error| of_engine(&error))?);
                fields.push(Field::new(field.name(), data_type, field.is_nullable()));
            }

            let plan = LogicalPlanBuilder::from(plan).project(columns).and_then(LogicalPlanBuilder::build);
            let rows = Rows::of(plan.map_err(|error| of_engine(&error))?, &fields)?;
            cx.register_view(&name, cx.bind(rows.as_table())?, false, true)
        })
        .await
    }

    /// The session's temporary views.
    pub fn temporary_views(&self) -> Vec<TableColumns> {
        self.session.views().iter().map(|view| (view.name.clone(), view.schema.clone())).collect()
    }

    /// The warehouse's tables and views. A copy of the session lists them, so that a later `SET` can still choose another.
    pub async fn stored_tables(&self) -> Vec<TableColumns> {
        let session = self.session.fork();
        let Some(engine) = session.in_driver(self.engine.as_ref()) else { return Vec::new() };
        let listed =
            ask(move |work| stored_tables(&StatementContext::new(&session, engine, work, String::new())));
        listed.await.unwrap_or_default()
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
    ) -> Result<Vec<Duration>, Box<ScriptFault>> {
        let script = self.clone();
        let ran = ask(move |work| {
            let statements = parse_script_with(&text, script.settings.clone())?;
            if let Err(fault) = check_engine_settings(&statements, &script.session) {
                return Ok(Err(fault));
            }

            let mut durations = Vec::new();
            for statement in statements {
                let (line, text, started) = (Some(statement.line), statement.text.clone(), Instant::now());
                if let Err(condition) = run(statement, &script, work, &mut show) {
                    return Ok(Err(Box::new(ScriptFault { line, condition: condition.located_in(&text) })));
                }
                durations.push(started.elapsed());
            }
            Ok(Ok(durations))
        });
        ran.await.unwrap_or_else(|condition| Err(Box::new(ScriptFault { line: None, condition })))
    }
}

/// A mistyped setting fails the script at once, not after the statements before it, which may take long.
fn check_engine_settings(statements: &[ScriptStatement], session: &Session) -> Result<(), Box<ScriptFault>> {
    for ScriptStatement { statement, line, .. } in statements {
        if let Statement::Set { key: Some(key), value: Some(value) } = statement
            && ["firesteel.", "datafusion.", "distributed."].iter().any(|prefix| key.starts_with(prefix))
        {
            let checked = session.fork().set(key, value);
            checked.map_err(|condition| Box::new(ScriptFault { line: Some(*line), condition }))?;
        }
    }
    Ok(())
}

fn run(
    ScriptStatement { statement, text, .. }: ScriptStatement,
    ScriptSession { session, engine, properties, .. }: &ScriptSession,
    work: &Work,
    show: &mut impl FnMut(Outcome<'_>) -> Result<(), Condition>,
) -> Result<(), Condition> {
    // Settings at the top of a script count for the engine's session, which begins after them.
    if let Statement::Set { key: Some(key), value: Some(value) } = &statement {
        session.set(key, value)?;
        return show(Outcome::Set { key, value });
    }
    let engine = work.wait(session.engine(engine.as_ref()))?.map_err(|error| of_engine(&error))?;
    let (cx, statement) =
        StatementContext::new(session, Arc::clone(engine).for_operation(properties), work, text)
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
