//! What the server knows of the engine that runs its plans.

use crate::client::JobProgress;
use datafusion::catalog::TableProvider;
use datafusion::error::DataFusionError;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use firesteel_operators::UpdateOwner;
use firesteel_sources::file_counts::CommittedFiles;
use firesteel_spark_python::{Environment, Language};
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Whatever runs plans.
pub trait Engine: Send + Sync + 'static {
    /// Begins a session, with tables and options of its own. Called when a client's session needs it for the first time, with what the
    /// client has set until then (`spark.executor.memory`): an engine may ask for executors here.
    fn session<'a>(
        &'a self,
        settings: &'a BTreeMap<String, String>,
    ) -> BoxFuture<'a, Result<Arc<dyn EngineSession>, DataFusionError>>;

    /// A session for the DataFrames that a script makes before its first action. It fixes nothing of the application.
    fn in_driver(&self, settings: &BTreeMap<String, String>) -> Result<crate::InDriver, DataFusionError>;
}

/// A plan that is to run.
#[derive(Debug, Clone)]
pub struct Query {
    pub plan: LogicalPlan,
    /// One task runs it, so that its rows come in the same order each time.
    pub in_order: bool,
}

/// The pickled function of `foreachBatch` or `foreach`, from a client that cannot be called back.
#[derive(serde::Serialize)]
pub struct StreamFunction {
    pub session_id: String,
    pub run_id: String,
    pub python_version: String,
    #[serde(skip)]
    pub command: Vec<u8>,
    #[serde(skip)]
    pub artifacts: Vec<crate::Artifact>,
}

/// One client's session on the engine. Dropped when the client has gone.
pub trait EngineSession: Send + Sync {
    /// The same session for one operation of its client, whose commits are shown with that operation's jobs. `properties` are the
    /// caller's local properties, encoded like a form: they may name a scheduler pool.
    fn for_operation(self: Arc<Self>, properties: &str) -> Arc<dyn EngineSession>;

    /// The same session, whose queries follow what the client has set since it began, as far as that may change.
    fn with_settings(self: Arc<Self>, settings: &BTreeMap<String, String>) -> Arc<dyn EngineSession>;

    /// Its runtime has the object stores.
    fn context(&self) -> &SessionContext;

    /// Tells the user something about a statement that succeeds all the same.
    fn notify(&self, notice: String);

    /// Shows how a streaming query is doing.
    fn stream_changed(&self, status: &crate::StreamStatus);

    /// Runs a Python that takes a query's callbacks, and says why it has ended. Dropped, it is killed.
    fn serve_callbacks(&self, _function: StreamFunction) -> BoxFuture<'static, String> {
        Box::pin(std::future::ready("this driver starts no Python".to_owned()))
    }

    /// The most bytes that a client may collect.
    fn result_max(&self) -> Option<u64>;

    /// Runs a plan: first its schema, then its rows as they are made. Dropped, the query is cancelled. `label` is shown for the job: the
    /// operation and the script's line. Several may run at once.
    fn run(
        &self,
        query: Query,
        label: &str,
        source_line: &str,
    ) -> BoxFuture<'static, Result<SendableRecordBatchStream, DataFusionError>>;

    /// The queries that follow are one job, until [`Self::end_loop`]. False if that is so already.
    fn begin_loop(&self) -> bool;

    /// So many iterations of at most so many have ended; `total` is 0 if nobody knows.
    fn iteration_ended(&self, done: usize, total: usize, loss: Option<f64>);

    fn end_loop(&self, error: Option<&str>);

    /// Shows a commit with the operation's last job. One that has changed files without a query gets a job of its own.
    fn committed(&self, files: CommittedFiles<'_>, label: &str, source_line: &str);

    /// Takes the application's jars to the executors, with those among `artifacts` and the `named` ones. Returns the name of each
    /// there, and its path here.
    fn bring_jars(
        &self,
        _artifacts: &[crate::Artifact],
        _named: &[std::path::PathBuf],
    ) -> Result<Vec<(String, std::path::PathBuf)>, DataFusionError> {
        Ok(Vec::new())
    }

    /// What Python functions find in executors, with these files of the client among it. It may write them to disk.
    fn environment(
        &self,
        artifacts: &[crate::Artifact],
        language: Language,
    ) -> Result<Environment, DataFusionError>;

    /// What tasks have added to accumulators, in the queries that have ended since the last call.
    fn accumulator_updates(&self, owner: UpdateOwner) -> BoxFuture<'_, Vec<Vec<u8>>>;

    /// How far the running jobs with this label are.
    fn progress(&self, label: &str) -> JobProgress;

    /// How a plan would run, as text.
    fn explain(&self, query: Query) -> BoxFuture<'_, Result<Explained, DataFusionError>>;

    /// Runs a plan without giving its rows, and returns it as text with what each operator has measured.
    fn analyze<'a>(
        &'a self,
        _query: Query,
        _label: &'a str,
        _by_task: bool,
    ) -> BoxFuture<'a, Result<String, DataFusionError>> {
        Box::pin(async { datafusion::common::not_impl_err!("EXPLAIN ANALYZE needs executors") })
    }

    /// Keeps a query's rows from the first time that they are read.
    fn cache(&self, name: &str, query: Query) -> Result<Arc<dyn Cache>, DataFusionError>;
}

/// Rows that the engine keeps until this is dropped.
pub trait Cache: Send + Sync {
    fn table(&self) -> Arc<dyn TableProvider>;

    /// How often the rows have been computed. Those that are lost with a worker are computed again.
    fn computations(&self) -> u32;

    /// For a checkpoint: its readers fail where lost rows come out with other values in their first `columns`.
    fn make_final(&self, columns: usize);
}

/// A query's plans, a node on each line.
#[derive(Debug, Clone, Default)]
pub struct Explained {
    pub logical: String,
    pub physical: String,
}
