//! `test_log`: a table format for tests, and the smallest example of one. It is there only with `firesteel.test.functions=true`.
//!
//! Tasks write Arrow files into `data/`, under new names. A commit creates `log/<number>` if absent, which names the files that it adds.
//! It waits while the table has a file `hold`, and reports the phase and the fraction that this holds as a JSON pair.
//!
//! The [`TableFormat`] reads and writes. The [`Connector`] at the end adds the other statements.

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use async_trait::async_trait;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::ScalarValue;
use datafusion::common::{not_impl_err, project_schema};
use datafusion::datasource::listing::ListingTableUrl;
use datafusion::error::Result;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::{SendableRecordBatchStream, SessionState, TaskContext};
use datafusion::logical_expr::{Expr, TableType};
use datafusion::logical_expr::{LogicalPlanBuilder, lit};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use firesteel_macros::outline_futures;
use firesteel_sources::codec::{decode_schema, encode_schema, from_json, to_json};
use firesteel_sources::scan::{Split, SplitReader, SplitScanExec};
use firesteel_sources::write::{
    Attempt, CommitMessage, CommitProtocol, Committer, DataWriter, WritePlan, WriteRun,
};
use firesteel_sources::{LoadedTable, SaveMode, SourceError, TableFormat, TableSpec};
use firesteel_spark_connectors::FileConnector;
use firesteel_spark_connectors::row_level::{self, FileStats, RowLevelWrite, Target, TargetFiles, trees};
use firesteel_spark_files::{FILE_NUMBER, Scan};
use firesteel_spark_lakes::lake::FileKind;
use firesteel_spark_plans::{Resolved, Rows};
use firesteel_spark_session::catalog::{Names, Table};
use firesteel_spark_session::connector::{Connector, ReadRequest, SparkTable, WriteMode, WriteRequest};
use firesteel_spark_session::errors::of_engine;
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_tree::{
    self as tree, Condition, DataType, Field, Options, Relation, RowChange, TableChange, TableDefinition,
};
use futures::{TryStreamExt, stream};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutMode};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

const NAME: &str = "test_log";

#[derive(Debug)]
pub struct TestLog;

#[async_trait]
#[outline_futures]
impl TableFormat for TestLog {
    fn name(&self) -> &str {
        NAME
    }

    async fn read(&self, table: &TableSpec, state: &SessionState) -> Result<LoadedTable> {
        let location = Location::of(table)?;
        let (mut schema, mut splits) = (table.schema.clone(), Vec::new());
        for commit in location.commits(state.runtime_env()).await? {
            if commit.replaces {
                splits.clear();
            }
            schema = Some(decode_schema(&commit.schema)?);
            splits.extend(commit.files);
        }
        let schema = schema
            .ok_or_else(|| SourceError::new("42K03", format!("there is no table at {}", location.0)))?;
        Ok(LoadedTable {
            provider: Arc::new(Snapshot { location, schema, splits }),
            partition_by: Vec::new(),
        })
    }

    async fn write(
        &self,
        table: &TableSpec,
        mode: &SaveMode,
        state: &SessionState,
    ) -> Result<Option<WritePlan>> {
        let (location, mut schema) = (Location::of(table)?, Arc::clone(table.write_schema()?));
        match (mode, location.commits(state.runtime_env()).await?.last()) {
            (SaveMode::Ignore, Some(_)) => return Ok(None),
            (SaveMode::ErrorIfExists, Some(_)) => {
                return Err(SourceError::new("42K04", format!("{} exists", location.0)).into());
            }
            (SaveMode::Append, Some(last)) => schema = decode_schema(&last.schema)?,
            _ => {}
        }
        let commit = LogCommitter {
            location: location.clone(),
            schema: Arc::clone(&schema),
            replaces: *mode == SaveMode::Overwrite,
        };
        let commit = CommitProtocol::Committer(Arc::new(commit));
        Ok(Some(WritePlan { schema, writer: Arc::new(location), commit, arrangement: Default::default() }))
    }

    fn decode_writer(&self, bytes: &[u8]) -> Result<Arc<dyn DataWriter>> {
        Ok(Arc::new(from_json::<Location>(bytes)?))
    }

    fn decode_reader(&self, bytes: &[u8]) -> Result<Arc<dyn SplitReader>> {
        Ok(Arc::new(from_json::<Location>(bytes)?))
    }
}

/// A file of the log.
#[derive(Serialize, Deserialize)]
struct Commit {
    schema: Vec<u8>,
    replaces: bool,
    files: Vec<Split>,
}

/// The table's directory: all that its writer and its reader have to know.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Location(String);

impl Location {
    fn of(table: &TableSpec) -> Result<Self> {
        if !table.partition_by.is_empty() || !table.options.is_empty() {
            return not_impl_err!("{NAME} has no partitions and no options");
        }
        Ok(Self(table.path()?.to_owned()))
    }

    fn directory(&self, name: &str, runtime: &RuntimeEnv) -> Result<(Arc<dyn ObjectStore>, Path)> {
        let url = ListingTableUrl::parse(&self.0)?;
        Ok((runtime.object_store(&url)?, url.prefix().clone().join(name)))
    }

    async fn commits(&self, runtime: &RuntimeEnv) -> Result<Vec<Commit>> {
        let ((store, log), mut commits) = (self.directory("log", runtime)?, Vec::new());
        loop {
            match store.get(&log.clone().join(commits.len().to_string())).await {
                Ok(found) => commits.push(from_json(&found.bytes().await?)?),
                Err(object_store::Error::NotFound { .. }) => return Ok(commits),
                Err(error) => return Err(error.into()),
            }
        }
    }
}

#[async_trait]
impl DataWriter for Location {
    fn format(&self) -> &str {
        NAME
    }

    fn encode(&self) -> Result<Vec<u8>> {
        to_json(self)
    }

    async fn write(
        &self,
        attempt: &Attempt,
        mut rows: SendableRecordBatchStream,
        context: &Arc<TaskContext>,
    ) -> Result<CommitMessage> {
        let (mut file, mut count) = (StreamWriter::try_new(Vec::new(), &rows.schema())?, 0);
        while let Some(batch) = rows.try_next().await? {
            count += batch.num_rows() as u64;
            file.write(&batch)?;
        }
        let (bytes, (store, data)) = (file.into_inner()?, self.directory("data", &context.runtime_env())?);
        let split = Split { bytes: bytes.len() as u64, address: attempt.unique_name() };
        store.put(&data.join(split.address.as_str()), bytes.into()).await?;
        Ok(CommitMessage::new(count, to_json(&split)?))
    }
}

#[derive(Debug)]
struct LogCommitter {
    location: Location,
    schema: SchemaRef,
    replaces: bool,
}

#[async_trait]
impl Committer for LogCommitter {
    async fn begin(&self, _run: &WriteRun, _runtime: &RuntimeEnv) -> Result<()> {
        Ok(())
    }

    async fn commit(&self, run: &WriteRun, messages: &[CommitMessage], runtime: &RuntimeEnv) -> Result<()> {
        let (store, hold) = self.location.directory("hold", runtime)?;
        while let Ok(found) = store.get(&hold).await {
            let (phase, fraction): (String, _) = from_json(&found.bytes().await?)?;
            run.progress.report(&phase, fraction);
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        let files = messages.iter().map(|message| from_json(&message.payload)).collect::<Result<_>>()?;
        let commit =
            to_json(&Commit { schema: encode_schema(&self.schema)?, replaces: self.replaces, files })?;
        let (store, log) = self.location.directory("log", runtime)?;
        loop {
            let next = log.clone().join(self.location.commits(runtime).await?.len().to_string());
            match store.put_opts(&next, commit.clone().into(), PutMode::Create.into()).await {
                Err(object_store::Error::AlreadyExists { .. }) => {}
                other => return Ok(other.map(drop)?),
            }
        }
    }

    async fn abort(&self, run: &WriteRun, runtime: &RuntimeEnv) {
        let Ok((store, data)) = self.location.directory("data", runtime) else { return };
        let files: Vec<_> = store.list(Some(&data)).try_collect().await.unwrap_or_default();
        for file in files.iter().filter(|file| file.location.as_ref().contains(&run.id)) {
            // What stays is in no commit, and harms nobody.
            let _ = store.delete(&file.location).await;
        }
    }
}

#[derive(Debug)]
struct Snapshot {
    location: Location,
    schema: SchemaRef,
    splits: Vec<Split>,
}

#[async_trait]
#[outline_futures]
impl TableProvider for Snapshot {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        _filters: &[Expr],
        _limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let (reader, schema) = (Arc::new(self.location.clone()), project_schema(&self.schema, projection)?);
        Ok(Arc::new(SplitScanExec::new(
            reader,
            schema,
            self.splits.clone(),
            session.config().target_partitions(),
        )))
    }
}

#[async_trait]
impl SplitReader for Location {
    fn format(&self) -> &str {
        NAME
    }

    fn encode(&self) -> Result<Vec<u8>> {
        to_json(self)
    }

    fn table_name(&self) -> String {
        self.0.trim_end_matches('/').rsplit('/').next().unwrap_or(NAME).to_owned()
    }

    fn is_repeatable(&self) -> bool {
        true
    }

    async fn read(
        &self,
        split: &Split,
        schema: &SchemaRef,
        context: &Arc<TaskContext>,
    ) -> Result<SendableRecordBatchStream> {
        let (store, data) = self.directory("data", &context.runtime_env())?;
        let bytes = store.get(&data.join(split.address.as_str())).await?.bytes().await?;
        let file = StreamReader::try_new(std::io::Cursor::new(bytes), None)?;
        let columns = schema.fields().iter().map(|field| file.schema().index_of(field.name()));
        let columns = columns.collect::<Result<Vec<_>, _>>()?;
        let batches = file.map(move |batch| Ok(RecordBatch::project(&batch?, &columns)?));
        Ok(Box::pin(RecordBatchStreamAdapter::new(Arc::clone(schema), stream::iter(batches))))
    }
}

/// [`FileConnector`] reads, writes and creates the tables of any registered format.
impl Connector for TestLog {
    fn name(&self) -> &'static str {
        NAME
    }

    fn read(&self, names: &Names<'_>, request: &ReadRequest<'_>) -> Result<Rows, Condition> {
        FileConnector.read(names, request)
    }

    fn save(
        &self,
        cx: &StatementContext<'_>,
        _: &str,
        path: Option<&str>,
        request: WriteRequest,
    ) -> Result<(), Condition> {
        FileConnector.save(cx, NAME, path, request)
    }

    fn create(
        &self,
        cx: &StatementContext<'_>,
        new: TableDefinition,
        saved: Option<tree::SaveMode>,
    ) -> Result<(), Condition> {
        FileConnector.create(cx, new, saved)
    }

    fn open(&self, table: Table) -> Box<dyn SparkTable> {
        Box::new(LogTable(FileConnector.open(table)))
    }
}

struct LogTable(Box<dyn SparkTable>);

impl SparkTable for LogTable {
    fn entry(&self) -> &Table {
        self.0.entry()
    }

    fn scan(&self, names: &Names<'_>, options: &Options) -> Result<Rows, Condition> {
        self.0.scan(names, options)
    }

    fn write(&self, cx: &StatementContext<'_>, request: WriteRequest) -> Result<(), Condition> {
        self.0.write(cx, request)
    }

    /// Its reader needs each column in each file, so new columns rewrite the rows.
    fn alter(&self, cx: &StatementContext<'_>, change: TableChange) -> Result<(), Condition> {
        self.0.alter(cx, change.clone())?;
        let TableChange::AddColumns(added) = change else { return Ok(()) };

        let mut rows = self.scan(&Names::of(cx), &Options::new())?.as_table();
        for new in added {
            rows = trees::with_column(rows, &new.field.name, cx.column_default(&new.field)?);
        }
        save(cx, self.entry(), rows, WriteMode::Overwrite)
    }

    fn change_rows(&self, cx: &StatementContext<'_>, change: RowChange) -> Result<Output, Condition> {
        row_level::change_rows(cx, &change, || {
            let transaction = LogRewrite { table: self.entry().clone(), mode: WriteMode::Append, rows: None };
            Ok(Target::new(self.entry(), transaction))
        })
    }
}

fn save(cx: &StatementContext<'_>, table: &Table, rows: Relation, mode: WriteMode) -> Result<(), Condition> {
    TestLog.save(
        cx,
        NAME,
        Some(table.location()),
        WriteRequest::saved(rows, mode, Vec::new(), Options::new()),
    )
}

/// Copy on write, with the whole table as one file. It looks for no concurrent commits.
struct LogRewrite {
    table: Table,
    mode: WriteMode,
    rows: Option<Relation>,
}

impl RowLevelWrite for LogRewrite {
    fn target_files(&mut self, cx: &StatementContext<'_>) -> Result<Box<dyn TargetFiles>, Condition> {
        let schema = DataType::Struct(self.table.schema.clone());
        let paths = [self.table.location().to_owned()];
        Ok(Box::new(WholeTable(cx.read(Some(NAME), Some(&schema), &Options::new(), &paths)?)))
    }

    fn remove(&mut self, files: &[usize]) {
        if !files.is_empty() {
            self.mode = WriteMode::Overwrite;
        }
    }

    fn write(&mut self, cx: &StatementContext<'_>, rows: Resolved, _: FileKind) -> Result<u64, Condition> {
        self.rows = Some(rows.rows.as_table());
        cx.run(cx.query(rows.plan()?))?.map(|batch| Ok(batch?.num_rows() as u64)).sum()
    }

    fn file_counts(&self) -> (u64, u64) {
        (self.rows.is_some().into(), (self.mode == WriteMode::Overwrite).into())
    }

    fn commit_now(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        let rows = self.rows.take().unwrap_or_else(|| trees::without_rows(self.table.schema.clone()));
        save(cx, &self.table, rows, self.mode.clone())
    }

    /// Nothing is written before the commit.
    fn abort_now(&self, _: &StatementContext<'_>) {}
}

struct WholeTable(Scan);

impl TargetFiles for WholeTable {
    fn columns(&self) -> Vec<Field> {
        self.0.schema.clone()
    }

    fn facts(&self) -> Vec<FileStats> {
        vec![FileStats { deleted_share: 0.0, rows: None, size: 0, has_deletes: false }]
    }

    fn partition(&self, _: usize) -> Result<Vec<ScalarValue>, Condition> {
        Ok(Vec::new())
    }

    fn scan(&self, files: &[(usize, usize)], _: bool) -> Result<Scan, Condition> {
        let columns = self.0.plan.schema().columns().into_iter().map(Expr::Column);
        let plan = LogicalPlanBuilder::from(self.0.plan.clone())
            .filter(lit(!files.is_empty()))
            .and_then(|rows| rows.project(columns.chain([lit(0_i64).alias(FILE_NUMBER)]))?.build())
            .map_err(|error| of_engine(&error))?;

        let mut schema = self.columns();
        schema.push(Field::new(FILE_NUMBER, DataType::Long, false));
        Ok(Scan { with_files: plan.clone(), plan, schema, partition_by: Vec::new(), has_files: true })
    }
}
