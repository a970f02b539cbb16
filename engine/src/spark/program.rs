//! The session of a Rust program: statements in Spark's SQL, and DataFusion plans of its own.

use super::executors::{Executors, POOL_PROPERTY};
use crate::driver::backend::Plans;
use crate::driver::error::ClientError;
use crate::driver::link::MasterView;
use crate::driver::output::{OutputError, Results};
use crate::driver::{Attached, DriverSession, QueryRows, wait_for_stop};
use crate::registry::{CONNECTORS, registry};
use arrow::array::RecordBatch;
use arrow::datatypes::{Schema, SchemaRef};
use datafusion::common::utils::memory::RecordBatchMemoryCounter;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use firesteel_common::{MemorySize, ProgramLaunch, redacted};
use firesteel_runtime::panics::lock;
use firesteel_runtime::session::settings_of;
use firesteel_spark_session::ScriptSession;
use firesteel_spark_tree::Condition;
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use tokio::sync::watch;

/// Queries on the application's executors. Temporary views and settings stay until it is dropped.
pub struct Session {
    plans: DriverSession,
    statements: ScriptSession,
    application: Arc<SharedApplication>,
}

/// What the sessions of a program have in common.
struct SharedApplication {
    executors: Arc<Executors>,
    settings: BTreeMap<String, String>,
    view: watch::Receiver<MasterView>,
}

impl Session {
    pub(crate) fn begin(launch: ProgramLaunch, attached: Attached) -> Result<Self, ClientError> {
        let plans = DriverSession::on_executors(&launch, &attached, registry(&launch.conf))?;
        let (settings, view) = (super::initial_settings(&launch), attached.view.clone());
        let executors =
            Arc::new(Executors::new(launch, attached, settings.clone()).begun_with(plans.clone()));
        let statements = ScriptSession::new(Arc::clone(&executors) as _, settings.clone(), CONNECTORS);
        Ok(Self { plans, statements, application: Arc::new(SharedApplication { executors, settings, view }) })
    }

    /// Another session on the same executors, with views and settings of its own: those that the application was
    /// submitted with, and `conf`.
    ///
    /// # Errors
    /// A setting that does not exist, has no such value, or belongs to the whole application.
    pub fn new_session(&self, conf: &BTreeMap<String, String>) -> Result<Self, ClientError> {
        let plans = self.plans.new_session(conf)?;
        let mut settings = self.application.settings.clone();
        settings.extend(conf.clone());
        let statements =
            ScriptSession::new(Arc::clone(&self.application.executors) as _, settings, CONNECTORS);
        Ok(Self { plans, statements, application: Arc::clone(&self.application) })
    }

    /// What the program builds plans with, for [`Self::query`]. Statements see its tables through
    /// [`Self::create_view`]. A `DataFrame` that is collected runs in this process.
    pub fn context(&self) -> &SessionContext {
        self.plans.context()
    }

    /// The plan of a query in Spark's SQL.
    pub fn plan<'a>(&'a self, query: &'a str) -> BoxFuture<'a, Result<LogicalPlan, ClientError>> {
        Box::pin(async { self.statements.plan(query.to_owned()).await.map_err(failed) })
    }

    /// Makes the rows of a plan a temporary view for the session's statements.
    pub fn create_view<'a>(
        &'a self,
        name: &'a str,
        plan: LogicalPlan,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async { self.statements.create_view(name.to_owned(), plan).await.map_err(failed) })
    }

    /// Runs a plan on executors. Returns when its first rows are there; the others come as they are made. Several may
    /// run at once, but each has to be read or dropped: one that is not read holds up the others once it has many rows.
    pub fn query(&self, plan: LogicalPlan) -> BoxFuture<'static, Result<QueryRows, ClientError>> {
        let title = redacted(&plan.display().to_string()).into_owned();
        self.query_as(plan, &title)
    }

    /// As [`Self::query`]; the pages call it `title`.
    pub fn query_as(
        &self,
        plan: LogicalPlan,
        title: &str,
    ) -> BoxFuture<'static, Result<QueryRows, ClientError>> {
        self.plans.query_from(plan, title, "").1
    }

    /// The plans of a query as it would run.
    pub fn explain<'a>(&'a self, plan: &'a LogicalPlan) -> BoxFuture<'a, Result<Plans, ClientError>> {
        self.plans.explain(plan)
    }

    /// Runs one statement in Spark's SQL, and returns its rows. Several may run at once.
    ///
    /// # Errors
    /// Also when the rows take more than `firesteel.result.maxSize`.
    pub fn sql<'a>(&'a self, statement: &'a str) -> BoxFuture<'a, Result<Rows, ClientError>> {
        Box::pin(self.run(self.statements.clone(), statement))
    }

    /// As [`Self::sql`], in this pool instead of `firesteel.scheduler.pool`'s.
    pub fn sql_in_pool<'a>(
        &'a self,
        pool: &str,
        statement: &'a str,
    ) -> BoxFuture<'a, Result<Rows, ClientError>> {
        let properties =
            url::form_urlencoded::Serializer::new(String::new()).append_pair(POOL_PROPERTY, pool).finish();
        Box::pin(self.run(self.statements.with_properties(properties), statement))
    }

    /// Removes what cancelled queries have written, as far as there is time. For a program that is about to end.
    pub fn clear_up(&self) -> BoxFuture<'_, ()> {
        self.plans.clear_up()
    }

    async fn run(&self, session: ScriptSession, statement: &str) -> Result<Rows, ClientError> {
        let settings = self.application.settings.clone();
        let count = firesteel_spark_sql::parse_script_with(statement, settings).map_err(failed)?.len();
        if count != 1 {
            return Err(ClientError::NotOneStatement(count));
        }

        let rows = Arc::new(Mutex::new(Rows::default()));
        let bytes_max = settings_of(&self.context().state()).result_max;
        let collected = Collected { rows: Arc::clone(&rows), bytes_max };
        let reason = tokio::select! {
            ran = session.run(statement.to_owned(), super::sql::write_to(collected)) => {
                ran.map_err(|fault| failed(fault.condition))?;
                return Ok(std::mem::take(&mut *lock(&rows)));
            }
            reason = wait_for_stop(self.application.view.clone()) => reason,
        };
        self.clear_up().await;
        Err(ClientError::Ended(reason))
    }
}

fn failed(condition: Condition) -> ClientError {
    ClientError::Sql(Box::new(condition))
}

/// The result of a statement.
#[derive(Debug, Clone)]
pub struct Rows {
    /// Empty for a statement without a result.
    pub schema: SchemaRef,
    pub batches: Vec<RecordBatch>,
}

impl Default for Rows {
    fn default() -> Self {
        Self { schema: Arc::new(Schema::empty()), batches: Vec::new() }
    }
}

impl Rows {
    pub fn num_rows(&self) -> usize {
        self.batches.iter().map(RecordBatch::num_rows).sum()
    }
}

/// Rows on their way into the program's memory.
struct Collected {
    rows: Arc<Mutex<Rows>>,
    bytes_max: Option<MemorySize>,
}

impl Results for Collected {
    type Open = RecordBatchMemoryCounter;

    fn begin(&mut self, schema: SchemaRef) -> Result<Self::Open, OutputError> {
        *lock(&self.rows) = Rows { schema, batches: Vec::new() };
        Ok(RecordBatchMemoryCounter::default())
    }

    fn write(&mut self, memory: &mut Self::Open, batch: &RecordBatch) -> Result<(), OutputError> {
        memory.count_batch(batch);
        if let Some(most) = self.bytes_max.filter(|most| memory.memory_usage() as u64 > most.bytes()) {
            return Err(OutputError::TooLarge(most));
        }
        lock(&self.rows).batches.push(batch.clone());
        Ok(())
    }

    fn end(&mut self, _: Self::Open) -> Result<u64, OutputError> {
        Ok(lock(&self.rows).num_rows() as u64)
    }
}
