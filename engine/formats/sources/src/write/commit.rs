//! The commit protocol: a write becomes visible atomically.

use crate::directory::{self, Directory, DirectoryTarget};
use crate::warehouse::file_access::has_entries;
use crate::write::{CatalogChange, CommitProgress, commit_with_catalog, with_run};
use arrow::array::{ArrayRef, AsArray, BinaryArray, RecordBatch, StringArray, UInt64Array};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef, UInt64Type};
use async_trait::async_trait;
use datafusion::common::{exec_err, internal_err};
use datafusion::error::Result;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::EquivalenceProperties;
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, Distribution, ExecutionPlan, InputDistributionRequirements, Partitioning,
    PlanProperties, collect,
};
use firesteel_operators::one_input;
use futures::future::BoxFuture;
use futures::stream;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

/// Begins and ends the runs of a write, in the driver. A query that starts again aborts its run and begins another.
#[async_trait]
pub trait Committer: fmt::Debug + Send + Sync {
    /// Before any task: fails now where the commit would.
    async fn begin(&self, run: &WriteRun, runtime: &RuntimeEnv) -> Result<()>;

    /// Makes what the messages name visible, all or nothing. Other attempts may have written more, which must never count. After an
    /// error nothing is aborted: only the committer knows whether the commit has happened.
    async fn commit(&self, run: &WriteRun, messages: &[CommitMessage], runtime: &RuntimeEnv) -> Result<()>;

    /// Removes what the run has written, as far as it can. A driver that is killed does not call it.
    async fn abort(&self, run: &WriteRun, runtime: &RuntimeEnv);

    /// Where tasks write, if that is on a file system which they have to share with the driver.
    fn shared_directory(&self) -> Option<PathBuf> {
        None
    }
}

/// Who commits a write.
#[derive(Debug, Clone)]
pub enum CommitProtocol {
    /// Tasks write into a [staging directory](super::Attempt::staging), whose files are moved into place. It is no `Committer`, because
    /// on a disk executors have to do that: the driver may not see the directory.
    Directory(DirectoryTarget),
    /// The same for a metastore's table.
    CatalogedDirectory(DirectoryTarget, Arc<dyn CatalogChange>),
    Committer(Arc<dyn Committer>),
    /// The one task that writes makes its result visible in one step: a single file.
    ByWriter,
}

pub const NOT_ON_THIS_WORKER: &str = "none on this worker";

/// One run of a write, as its tasks know it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct WriteRun {
    /// A UUID.
    pub id: String,
    pub directory: Option<Directory>,
    /// The nearest directory with entries at or above [`Committer::shared_directory`], as the driver sees it. On a host that lacks the
    /// mount, it is missing or empty.
    pub landmark: Option<PathBuf>,
    /// In a task of a staged query: the name of the attempt.
    pub attempt: Option<String>,
    /// In the driver: where a commit that takes long says how far it is.
    #[serde(skip)]
    pub progress: CommitProgress,
}

impl WriteRun {
    /// Fails in a task whose files would stay on its own disk. Another host may do better.
    pub(super) async fn check_mount(&self, runtime: &RuntimeEnv) -> Result<()> {
        if let Some(directory) = &self.directory {
            directory::check_prepared(runtime, directory).await?;
        }
        let Some(landmark) = self.landmark.clone() else { return Ok(()) };
        let shown = landmark.display().to_string();
        match tokio::task::spawn_blocking(move || has_entries(&landmark)).await {
            Ok(Some(false)) => exec_err!(
                "{shown} has files for the driver, but {NOT_ON_THIS_WORKER}\nhint: driver and workers need a shared mount or an object store"
            ),
            _ => Ok(()),
        }
    }
}

impl CommitProtocol {
    /// Names a new run; touches nothing.
    pub fn new_run(&self) -> Result<WriteRun> {
        let id = uuid::Uuid::new_v4().to_string();
        let directory = match self {
            Self::Directory(target) | Self::CatalogedDirectory(target, _) => {
                let mut target = target.clone();
                target.write.id.clone_from(&id);
                Some(Directory::for_target(&target)?)
            }
            Self::Committer(_) | Self::ByWriter => None,
        };
        let shared = self.committer().and_then(|committer| committer.shared_directory());
        let landmark = shared.and_then(|shared| {
            shared.ancestors().find(|path| has_entries(path) == Some(true)).map(PathBuf::from)
        });
        Ok(WriteRun { id, directory, landmark, attempt: None, progress: CommitProgress::default() })
    }

    pub fn catalog_change(&self) -> Option<&Arc<dyn CatalogChange>> {
        match self {
            Self::CatalogedDirectory(_, change) => Some(change),
            _ => None,
        }
    }

    pub fn committer(&self) -> Option<&Arc<dyn Committer>> {
        match self {
            Self::Committer(committer) => Some(committer),
            Self::Directory(_) | Self::CatalogedDirectory(..) | Self::ByWriter => None,
        }
    }
}

/// What a task has written.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CommitMessage {
    pub rows: u64,
    /// Whatever the format's committer needs, such as the names of files.
    pub payload: Vec<u8>,
    /// Filled in by [`WriteExec`](super::WriteExec).
    pub attempt: Option<String>,
}

impl CommitMessage {
    pub fn new(rows: u64, payload: Vec<u8>) -> Self {
        Self { rows, payload, attempt: None }
    }

    /// Messages reach the driver as the rows of the query.
    pub(super) fn schema() -> SchemaRef {
        Arc::new(Schema::new(vec![
            Field::new("count", DataType::UInt64, false),
            Field::new("payload", DataType::Binary, false),
            Field::new("attempt", DataType::Utf8, true),
        ]))
    }

    pub(super) fn into_batch(self) -> Result<RecordBatch> {
        let columns: Vec<ArrayRef> = vec![
            Arc::new(UInt64Array::from(vec![self.rows])),
            Arc::new(BinaryArray::from_vec(vec![&self.payload])),
            Arc::new(StringArray::from(vec![self.attempt])),
        ];
        Ok(RecordBatch::try_new(Self::schema(), columns)?)
    }

    pub fn in_batches(batches: &[RecordBatch]) -> Result<Vec<Self>> {
        let mut messages = Vec::new();
        for batch in batches {
            let [rows, payloads, attempts] = batch.columns() else {
                return internal_err!("a write has given rows that are no commit messages");
            };
            let (Some(rows), Some(payloads), Some(attempts)) = (
                rows.as_primitive_opt::<UInt64Type>(),
                payloads.as_binary_opt::<i32>(),
                attempts.as_string_opt::<i32>(),
            ) else {
                return internal_err!("a write has given commit messages of other types");
            };
            messages.extend(attempts.iter().enumerate().map(|(at, attempt)| Self {
                rows: rows.value(at),
                payload: payloads.value(at).to_vec(),
                attempt: attempt.map(str::to_owned),
            }));
        }
        Ok(messages)
    }

    /// The attempts that count, each once; `None` where tasks have no attempts.
    pub fn attempts(messages: &[Self]) -> Option<Vec<String>> {
        let mut attempts: Vec<String> =
            messages.iter().map(|message| message.attempt.clone()).collect::<Option<_>>()?;
        attempts.sort_unstable();
        attempts.dedup();
        Some(attempts)
    }

    /// The result of a statement that writes: one row, with the number of rows.
    pub fn count(messages: &[Self]) -> Result<RecordBatch> {
        let count = UInt64Array::from(vec![messages.iter().map(|message| message.rows).sum::<u64>()]);
        Ok(RecordBatch::try_new(count_schema(), vec![Arc::new(count)])?)
    }
}

fn count_schema() -> SchemaRef {
    Arc::new(Schema::new(vec![Field::new("count", DataType::UInt64, false)]))
}

/// The top of every plan that writes. A single process executes it; a driver takes it off and runs the protocol around its tasks.
#[derive(Debug)]
pub struct CommitExec {
    input: Arc<dyn ExecutionPlan>,
    protocol: CommitProtocol,
    properties: Arc<PlanProperties>,
}

impl CommitExec {
    pub(super) fn new(input: Arc<dyn ExecutionPlan>, protocol: CommitProtocol) -> Self {
        let properties = PlanProperties::new(
            EquivalenceProperties::new(count_schema()),
            Partitioning::UnknownPartitioning(1),
            EmissionType::Final,
            Boundedness::Bounded,
        );
        Self { input, protocol, properties: Arc::new(properties) }
    }

    /// The part of a plan that tasks run, and who commits what they write, if they do.
    pub fn take_off(plan: Arc<dyn ExecutionPlan>) -> (Arc<dyn ExecutionPlan>, Option<CommitProtocol>) {
        match plan.downcast_ref::<Self>() {
            Some(commit) => (Arc::clone(&commit.input), Some(commit.protocol.clone())),
            None => (plan, None),
        }
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self::new(input, self.protocol.clone()))
    }
}

async fn write_in_this_process(
    plan: Arc<dyn ExecutionPlan>,
    protocol: CommitProtocol,
    context: Arc<TaskContext>,
) -> Result<RecordBatch> {
    let (run, runtime) = (protocol.new_run()?, context.runtime_env());
    let mut cleanup = Cleanup::new(&protocol, &run, &runtime);
    let committed: Result<_> = async {
        if let Some(staged) = &run.directory {
            directory::prepare(&runtime, staged).await?;
        }
        if let Some(committer) = protocol.committer() {
            committer.begin(&run, &runtime).await?;
        }
        let messages = CommitMessage::in_batches(&collect(with_run(plan, &run)?, context).await?)?;
        match (&run.directory, protocol.catalog_change()) {
            (Some(staged), Some(change)) => {
                commit_with_catalog(&runtime, staged, &messages, change, None).await?
            }
            (Some(staged), None) => directory::commit(&runtime, staged, None).await?,
            (None, _) => {}
        }
        if let Some(committer) = protocol.committer() {
            cleanup.dismiss();
            committer.commit(&run, &messages, &runtime).await?;
        }
        Ok(messages)
    }
    .await;
    cleanup.run().await;
    CommitMessage::count(&committed?)
}

/// Removes what a run has left in this process's reach. Dropped, as with a cancelled query, it does so in the background.
pub struct Cleanup(Option<BoxFuture<'static, ()>>);

impl Cleanup {
    pub fn new(protocol: &CommitProtocol, run: &WriteRun, runtime: &Arc<RuntimeEnv>) -> Self {
        let (committer, run, runtime) = (protocol.committer().cloned(), run.clone(), Arc::clone(runtime));
        Self(Some(Box::pin(async move {
            if let Some(staged) = &run.directory {
                directory::abandon(&runtime, staged).await;
            }
            if let Some(committer) = committer {
                committer.abort(&run, &runtime).await;
            }
        })))
    }

    /// Before a committer commits: from then on the run must not be aborted.
    pub fn dismiss(&mut self) {
        self.0 = None;
    }

    pub async fn run(mut self) {
        if let Some(cleanup) = &mut self.0 {
            cleanup.await;
        }
        self.dismiss();
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        if let (Some(cleanup), Ok(tokio)) = (self.0.take(), tokio::runtime::Handle::try_current()) {
            tokio.spawn(cleanup);
        }
    }
}

impl DisplayAs for CommitExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CommitExec")
    }
}

impl ExecutionPlan for CommitExec {
    // It claims to keep the order, so that the write below it decides whether a sort stays.
    one_input!("CommitExec");

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn input_distribution_requirements(&self) -> InputDistributionRequirements {
        InputDistributionRequirements::new(vec![Distribution::SinglePartition])
    }

    fn execute(&self, _partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let count = write_in_this_process(Arc::clone(&self.input), self.protocol.clone(), context);
        Ok(Box::pin(RecordBatchStreamAdapter::new(count_schema(), stream::once(count))))
    }
}
