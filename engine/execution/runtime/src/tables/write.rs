//! Writes CSV, JSON, Parquet and Arrow files for the default dialect. DataFusion's sinks encode them, built inside the task from the
//! statement's options.

use crate::files::TextFormatFactory;
use crate::store::deferred::DeferredStore;
use crate::tables::demux::Demux;
use crate::tables::spread::{self, Files};
use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use datafusion::common::internal_datafusion_err;
use datafusion::datasource::file_format::arrow::ArrowFormatFactory;
use datafusion::datasource::file_format::parquet::ParquetFormatFactory;
use datafusion::datasource::file_format::{FileFormat, FileFormatFactory};
use datafusion::datasource::listing::ListingTableUrl;
use datafusion::datasource::physical_plan::{FileGroup, FileOutputMode, FileSinkConfig};
use datafusion::datasource::sink::DataSinkExec;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::object_store::{DefaultObjectStoreRegistry, ObjectStoreRegistry, ObjectStoreUrl};
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::{SendableRecordBatchStream, SessionState, SessionStateBuilder, TaskContext};
use datafusion::logical_expr::dml::InsertOp;
use datafusion::physical_expr::LexOrdering;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use firesteel_sources::SourceError;
use firesteel_sources::codec::to_json;
use firesteel_sources::directory::{IF_EMPTY, WRITABLE};
use firesteel_sources::write::{Attempt, CommitMessage, DataWriter};
use futures::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::future::pending;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio_stream::wrappers::{ReceiverStream, UnboundedReceiverStream};
use url::Url;

/// The formats that DataFusion has sinks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileType {
    Csv,
    Json,
    Parquet,
    Arrow,
}

impl FileType {
    pub const ALL: [Self; 4] = [Self::Csv, Self::Json, Self::Parquet, Self::Arrow];

    /// As after `STORED AS`.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.name().eq_ignore_ascii_case(name))
    }

    pub fn name(self) -> &'static str {
        self.registry_name().trim_start_matches("datafusion.")
    }

    /// The plain names of the first three belong to Spark's readers, which read the same files otherwise.
    pub fn registry_name(self) -> &'static str {
        match self {
            Self::Csv => "datafusion.csv",
            Self::Json => "datafusion.json",
            Self::Parquet => "datafusion.parquet",
            Self::Arrow => "arrow",
        }
    }

    /// `options` are without their prefix `format.`.
    pub fn format(
        self,
        state: &SessionState,
        options: &BTreeMap<String, String>,
    ) -> Result<Arc<dyn FileFormat>> {
        let options = options.iter().map(|(key, value)| (format!("format.{key}"), value.clone())).collect();
        match self {
            Self::Csv => TextFormatFactory::csv().create(state, &options),
            Self::Json => TextFormatFactory::json().create(state, &options),
            Self::Parquet => ParquetFormatFactory::new().create(state, &options),
            Self::Arrow => ArrowFormatFactory::new().create(state, &options),
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SinkWriter {
    pub file_type: FileType,
    pub options: BTreeMap<String, String>,
    pub layout: Layout,
    /// See [`firesteel_sources::replacement`].
    pub tag: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Layout {
    SingleFile {
        store: String,
        path: String,
    },
    /// `keeps_schema`: a result without rows leaves a file, which says the columns.
    Directory {
        keeps_schema: bool,
    },
    Partitioned {
        by: Vec<String>,
        keeps_columns: bool,
    },
}

#[async_trait]
impl DataWriter for SinkWriter {
    fn is_seen_before_commit(&self) -> bool {
        matches!(self.layout, Layout::SingleFile { .. })
    }

    fn format(&self) -> &str {
        self.file_type.registry_name()
    }

    fn encode(&self) -> Result<Vec<u8>> {
        to_json(self)
    }

    async fn write(
        &self,
        attempt: &Attempt,
        rows: SendableRecordBatchStream,
        context: &Arc<TaskContext>,
    ) -> Result<CommitMessage> {
        let state = SessionStateBuilder::new()
            .with_config(context.session_config().clone())
            .with_runtime_env(context.runtime_env())
            .build();
        let format = self.file_type.format(&state, &self.options)?;
        let extension = extension(format.as_ref());
        let stem = format!("part-{:05}-{}", attempt.partition, attempt.run.id);
        let stem = self.tag.iter().fold(stem, |stem, tag| format!("{stem}-{tag}"));
        let store = match &self.layout {
            Layout::SingleFile { store, .. } => ObjectStoreUrl::parse(store)?,
            _ => attempt.staging()?.0,
        };
        let (schema, ordering) = (rows.schema(), attempt.ordering.clone());
        let mut sinks = Sinks { state, format, store, schema, ordering, context: Arc::clone(context) };
        let count = match &self.layout {
            Layout::SingleFile { path, .. } if sinks.store == ObjectStoreUrl::local_filesystem() => {
                sinks.replace_file(&Path::parse(path)?, attempt, rows).await?
            }
            Layout::SingleFile { path, .. } => sinks.replace_object(&Path::parse(path)?, rows).await?,
            Layout::Directory { keeps_schema } => {
                let (directory, partitions) = (attempt.staging()?.1, attempt.partitions);
                let path = |number: usize| directory.clone().join(format!("{stem}-c{number:03}.{extension}"));
                let count =
                    sinks.write_files(|files| in_turn(rows, files, path, partitions, context)).await?;
                if *keeps_schema && attempt.partition == 0 && count == 0 {
                    let path = directory.clone().join(IF_EMPTY).join(format!("{stem}.{extension}"));
                    let empty = stream::iter([Ok(RecordBatch::new_empty(Arc::clone(&sinks.schema)))]);
                    sinks.write_file(&path, empty).await?;
                }
                count
            }
            Layout::Partitioned { by, keeps_columns } => {
                let name = format!("{stem}.{extension}");
                let demux = Demux::new(attempt.staging()?.1, name, by, *keeps_columns, &rows.schema())?;
                sinks.ordering = attempt.ordering.as_ref().and_then(|order| demux.written_ordering(order));
                sinks.schema = demux.written_schema(&rows.schema())?;
                sinks.write_files(|files| spread::write(demux, rows, files, context)).await?
            }
        };
        Ok(CommitMessage::new(count, Vec::new()))
    }
}

/// Readers go by it.
fn extension(format: &dyn FileFormat) -> String {
    let with_compression = format.compression_type().and_then(|c| format.get_ext_with_compression(&c).ok());
    with_compression.unwrap_or_else(|| format.get_ext())
}

/// Deals batches to this partition's share of `minimum_parallel_output_files`, and begins a new file for one that is full.
async fn in_turn(
    mut rows: SendableRecordBatchStream,
    files: Files,
    path: impl Fn(usize) -> Path,
    partitions: usize,
    context: &Arc<TaskContext>,
) -> Result<()> {
    let options = &context.session_config().options().execution;
    let at_once = options.minimum_parallel_output_files.get().div_ceil(partitions.max(1));
    let at_once = at_once.min(spread::FILES_OPEN_MAX);
    let rows_max = options.soft_max_rows_per_output_file.get();
    let (mut open, mut opened) = (VecDeque::new(), 0);
    while let Some(batch) = rows.try_next().await? {
        if batch.num_rows() == 0 {
            continue;
        }
        let next = if open.len() < at_once { None } else { open.pop_front() };
        let (file, written) = match next.filter(|(_, written)| *written < rows_max) {
            Some(next) => next,
            None => {
                opened += 1;
                (files.open(path(opened - 1))?, 0)
            }
        };
        let written = written + batch.num_rows();
        spread::send(&file, batch).await;
        open.push_back((file, written));
    }
    Ok(())
}

/// Writes the files of one partition of the plan.
struct Sinks {
    state: SessionState,
    format: Arc<dyn FileFormat>,
    store: ObjectStoreUrl,
    /// Of the files.
    schema: SchemaRef,
    ordering: Option<LexOrdering>,
    context: Arc<TaskContext>,
}

impl Sinks {
    /// Writes all files that `fill` opens, at once. Returns how many rows they have.
    async fn write_files<F: Future<Output = Result<()>>>(
        &self,
        fill: impl FnOnce(Files) -> F,
    ) -> Result<u64> {
        let options = &self.context.session_config().options().execution;
        let (opened, files) = mpsc::unbounded_channel();
        let filled = fill(Files::new(opened, options.max_buffered_batches_per_output_file.get()));
        let write = |(path, rows): (Path, mpsc::Receiver<RecordBatch>)| async move {
            self.write_file(&path, ReceiverStream::new(rows).map(Ok)).await
        };
        let written = UnboundedReceiverStream::new(files).map(write).buffer_unordered(spread::FILES_OPEN_MAX);
        let written = written.try_fold(0, |sum, count| async move { Ok(sum + count) });
        Ok(futures::try_join!(written, filled)?.0)
    }

    /// Readers see the old object or the whole new one.
    async fn replace_object(&mut self, path: &Path, rows: SendableRecordBatchStream) -> Result<u64> {
        let runtime = self.context.runtime_env();
        let (store, stores) = (
            Arc::new(DeferredStore::new(runtime.object_store(&self.store)?)),
            DefaultObjectStoreRegistry::new(),
        );
        stores.register_store(self.store.as_ref(), Arc::clone(&store) as _);
        let runtime = RuntimeEnv { object_store_registry: Arc::new(stores), ..RuntimeEnv::clone(&runtime) };
        let context = TaskContext::default().with_session_config(self.context.session_config().clone());
        self.context = Arc::new(context.with_runtime(Arc::new(runtime)));
        let count = self.write_file(path, rows).await?;
        store.commit().await?;
        Ok(count)
    }

    /// Readers see the old file or the whole new one, also after a crash of the machine.
    async fn replace_file(
        &self,
        path: &Path,
        attempt: &Attempt,
        rows: SendableRecordBatchStream,
    ) -> Result<u64> {
        let temporary =
            path.parent().unwrap_or_default().join(format!(".firesteel-{}", attempt.unique_name()));
        let (from, to) = (TemporaryFile(format!("/{temporary}").into()), PathBuf::from(format!("/{path}")));
        let refused = |error: std::io::Error| {
            SourceError::new("58030", format!("/{path} cannot be written: {error}\nhint: {WRITABLE}"))
        };
        // Before the query's work, and in better words than the sink has.
        to.parent()
            .map_or(Ok(()), std::fs::create_dir_all)
            .and_then(|()| std::fs::write(&from.0, []))
            .map_err(refused)?;
        let count = self.write_file(&temporary, rows).await?;
        let rename = move || {
            std::fs::File::open(&from.0)?.sync_all()?;
            std::fs::rename(&from.0, &to)?;
            // A directory that may be written but not read cannot be synced.
            match to.parent().map(std::fs::File::open) {
                Some(Ok(directory)) => directory.sync_all(),
                _ => Ok(()),
            }
        };
        let renamed =
            tokio::task::spawn_blocking(rename).await.map_err(|e| DataFusionError::External(e.into()))?;
        renamed.map_err(refused)?;
        Ok(count)
    }

    async fn write_file(
        &self,
        path: &Path,
        rows: impl futures::Stream<Item = Result<RecordBatch>> + Send + 'static,
    ) -> Result<u64> {
        let input = Arc::new(EmptyExec::new(Arc::clone(&self.schema)));
        let (config, ordering) =
            (single_file(&self.store, path, &self.schema)?, self.ordering.clone().map(Into::into));
        let plan = self.format.create_writer_physical_plan(input, &self.state, config, ordering).await?;
        let sink = plan.downcast_ref::<DataSinkExec>().ok_or_else(|| internal_datafusion_err!("no sink"))?;
        // A sink takes a failed input for its end and completes the file. So it never sees the error, and is dropped instead.
        let (failed, mut failure) = mpsc::unbounded_channel();
        let rows = rows.then(move |batch| {
            let failed = failed.clone();
            async move {
                match batch {
                    Ok(batch) => Ok(batch),
                    Err(error) => {
                        let _ = failed.send(error);
                        pending().await
                    }
                }
            }
        });
        let rows = Box::pin(RecordBatchStreamAdapter::new(Arc::clone(&self.schema), rows));
        tokio::select! {
            count = sink.sink().write_all(rows, &self.context) => count,
            Some(error) = failure.recv() => Err(error),
        }
    }
}

/// Removed unless it has been renamed.
struct TemporaryFile(PathBuf);

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

/// Tells a sink to write one file.
pub(super) fn single_file(store: &ObjectStoreUrl, path: &Path, schema: &SchemaRef) -> Result<FileSinkConfig> {
    let mut url = Url::parse(store.as_str()).map_err(|error| DataFusionError::External(Box::new(error)))?;
    // Names as they are: a `#` or `%` in one is no syntax.
    url.path_segments_mut()
        .map_err(|()| internal_datafusion_err!("{store} has no paths"))?
        .pop_if_empty()
        .extend(path.as_ref().split('/'));
    Ok(FileSinkConfig {
        original_url: url.to_string(),
        object_store_url: store.clone(),
        table_paths: vec![ListingTableUrl::try_new(url, None)?],
        file_group: FileGroup::default(),
        output_schema: Arc::clone(schema),
        table_partition_cols: Vec::new(),
        insert_op: InsertOp::Append,
        keep_partition_by_columns: false,
        file_extension: String::new(),
        file_output_mode: FileOutputMode::SingleFile,
    })
}
