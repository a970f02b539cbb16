//! Runs attempts: decodes the fragment, connects its inputs, executes it, writes its output.

use crate::cached::CachedReader;
use crate::filters::{FilterHub, TaskKeys};
use crate::memory::free_ended;
use crate::metering::Meters;
use crate::plans::tuned::with_bounded_memory;
use crate::session::{self, option_header};
use crate::settings::{Rule, Settings, is_on};
use crate::shuffle::{OutputDirectory, OutputReader, OutputWriter};
use crate::tasks::compact::compact_scans;
use crate::tasks::failure::classify;
use crate::tasks::head::Head;
use crate::tasks::inputs::{TaskInputs, with_producers_as_one};
use crate::tasks::metrics;
use crate::transport::ApplicationChannels;
use arrow::ipc::CompressionType;
use arrow::ipc::writer::IpcWriteOptions;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::{SessionStateBuilder, TaskContext};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::prelude::SessionConfig;
use datafusion_distributed::{
    DistributedCodec, DistributedConfig, DistributedExt, DistributedTaskContext, Worker,
};
use datafusion_proto::bytes::physical_plan_from_bytes_with_proto_converter;
use datafusion_proto::physical_plan::DeduplicatingProtoConverter;
use firesteel_common::ExecutorLaunch;
use firesteel_common::shuffle::OutputId;
use firesteel_operators::AccumulatorUpdates;
use firesteel_proto::v1;
use firesteel_sources::write::into_attempt;
use firesteel_tuned::bounded::with_counted_repartitioning;
use firesteel_tuned::join::{BroadcastCache, TaskBroadcasts, TaskShuffles};
use http::{HeaderMap, HeaderName, HeaderValue};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// A session and the headers that it was made from.
type Session = (BTreeMap<String, String>, Arc<TaskContext>);

/// How long a task that is alone waits for memory that others still hold, and how often it looks.
const MEMORY_PATIENCE: Duration = Duration::from_secs(10);
const MEMORY_LOOK: Duration = Duration::from_millis(20);

/// What all tasks of an executor share.
pub struct TaskRunner {
    runtime: Arc<RuntimeEnv>,
    directory: Arc<OutputDirectory>,
    pub(super) reader: OutputReader,
    cached: Arc<CachedReader>,
    broadcasts: BroadcastCache,
    filters: FilterHub,
    pub(super) meters: Meters,
    /// Who runs the tasks of pipelined queries here.
    pipelined: Worker,
    /// Which machine this is ([`machine`]).
    machine: String,
    extend: session::TaskSetup,
    memory_bytes: u64,
    slots: usize,
    /// Tasks read, one that must run alone writes.
    turns: tokio::sync::RwLock<()>,
    /// The session of the last task: building one costs more than a small task.
    session: Mutex<Option<Session>>,
}

impl TaskRunner {
    pub fn new(
        launch: &ExecutorLaunch,
        (settings, extend): (&Settings, session::TaskSetup),
        runtime: Arc<RuntimeEnv>,
        channels: ApplicationChannels,
        cached: Arc<CachedReader>,
        (filters, meters): (FilterHub, Meters),
        pipelined: Worker,
    ) -> Result<Self> {
        let here = (launch.shuffle.worker.to_string(), launch.shuffle.dir.clone());
        Ok(Self {
            runtime,
            directory: Arc::new(OutputDirectory::new(&launch.shuffle, &launch.executor)),
            reader: OutputReader::new(launch.executor.application.clone(), channels, Some(here)),
            cached,
            broadcasts: BroadcastCache::default(),
            filters,
            meters,
            pipelined,
            machine: machine(),
            extend,
            memory_bytes: session::operator_bytes(settings, launch.memory_mib),
            slots: launch.cores.max(1) as usize,
            turns: tokio::sync::RwLock::default(),
            session: Mutex::new(None),
        })
    }

    pub fn runtime(&self) -> &RuntimeEnv {
        &self.runtime
    }

    /// Runs one attempt to its end, whatever that is.
    pub async fn run(self: Arc<Self>, request: v1::RunTask) -> v1::TaskEnd {
        let (_among_others, _alone) = match request.alone {
            false => (Some(self.turns.read().await), None),
            true => (None, Some(self.turns.write().await)),
        };
        free_ended(&self.pipelined, false);
        if request.alone {
            self.wait_for_memory().await;
        }
        let output = request.output.clone();
        let kind = match self.attempt(request).await {
            Ok(success) => v1::task_end::Kind::Success(success),
            Err(error) => {
                let failure = classify(&error);
                tracing::warn!("task {output} failed: {}", failure.message);
                v1::task_end::Kind::Failure(failure)
            }
        };
        v1::TaskEnd { kind: Some(kind) }
    }

    /// Not only tasks take memory: `auto` may have tried the query in one piece.
    async fn wait_for_memory(&self) {
        let deadline = Instant::now() + MEMORY_PATIENCE;
        let taken = || self.runtime.memory_pool.reserved() > self.cached.memory().bytes();
        while taken() && Instant::now() < deadline {
            tokio::time::sleep(MEMORY_LOOK).await;
            free_ended(&self.pipelined, true);
        }
    }

    async fn attempt(&self, request: v1::RunTask) -> Result<v1::TaskSuccess> {
        let output: OutputId = request.output.parse().map_err(|e| DataFusionError::External(Box::new(e)))?;
        let inputs = TaskInputs::new(
            self.reader.clone(),
            output.query,
            request.inputs,
            request.locations,
            &self.machine,
        );
        let session = self.session(&request.headers)?;
        let position = DistributedTaskContext {
            task_index: request.task_index as usize,
            task_count: request.task_count as usize,
        };
        let (keys, updates) = (Arc::new(TaskKeys::default()), Arc::new(AccumulatorUpdates::default()));
        let found = (Arc::clone(&keys), Arc::clone(&updates));
        // A task that is measured, or has little memory, reads for itself.
        let broadcasts =
            (!request.collect_metrics && !request.frugal).then(|| self.broadcasts(&inputs, &session));
        let context =
            Arc::new(task_context(&session, &output, position, inputs, broadcasts, found, request.frugal));
        let attempt = format!("attempt-{}-{}-{}", output.stage, output.task, output.attempt);
        let fragment = with_producers_as_one(decode(&request.plan, &context)?)?;
        let planned = with_bounded_memory(into_attempt(fragment, &attempt)?)?;
        let plan = match request.frugal {
            true => compact_scans(Arc::clone(&planned))?,
            false => Arc::clone(&planned),
        };
        let mut head = Head::take(plan);
        if !request.collect_metrics {
            head.plan = with_counted_repartitioning(head.plan)?;
        }
        head.plan = self.meters.metered(&output, Arc::clone(&head.plan), head.keys());
        let mut writer = OutputWriter::new(
            output,
            Arc::clone(&self.directory),
            head.plan.schema(),
            head.partitions(),
            IpcWriteOptions::default().try_with_compression(compression(&request.compression)?)?,
            request.inline_bytes_max,
            context.memory_pool(),
        );
        let fingerprint = head.run(&context, &mut writer, request.fingerprint_columns as usize).await?;
        let written = writer.finish().await?;
        let spilled = spilled_bytes(&head.plan);
        let metrics = match (request.collect_metrics, request.frugal) {
            (false, _) => Vec::new(),
            (true, false) => metrics::encode(&planned)?,
            (true, true) => metrics::encode_nothing(&planned)?,
        };
        Ok(v1::TaskSuccess {
            partition_bytes: written.partition_bytes,
            rows: written.rows,
            is_inline: written.inline.is_some(),
            inline: written
                .inline
                .into_iter()
                .flatten()
                .map(|(partition, bytes)| v1::InlinePartition { partition: partition as u32, bytes })
                .collect(),
            metrics,
            spilled_bytes: spilled,
            filter_parts: keys.take().iter().map(v1::FilterPart::from).collect(),
            accumulator_updates: updates.take(),
            fingerprint: fingerprint.0,
            dir: self.directory.path().display().to_string(),
            machine: self.machine.clone(),
        })
    }

    fn broadcasts(&self, inputs: &TaskInputs, session: &TaskContext) -> TaskBroadcasts {
        let inputs = inputs.clone();
        TaskBroadcasts {
            cache: self.broadcasts.clone(),
            name_of: Box::new(move |part| inputs.broadcast_name(part)),
            may_use_words: is_on(Rule::FastJoins, session.session_config().options()),
        }
    }

    /// The session that the driver planned with, as far as it travels.
    fn session(&self, headers: &BTreeMap<String, String>) -> Result<Arc<TaskContext>> {
        let mut last = self.session.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((known, context)) = &*last
            && known == headers
        {
            return Ok(Arc::clone(context));
        }
        let map = header_map(headers)?;
        let mut config = SessionConfig::default()
            .with_distributed_option_extension_from_headers::<DistributedConfig>(&map)?
            .with_extension(Arc::clone(&self.cached))
            .with_extension(Arc::new(self.filters.clone()));
        option_header::apply(&map, config.options_mut())?;
        session::fit_to_memory(config.options_mut(), self.memory_bytes, self.slots)?;
        let builder = SessionStateBuilder::new()
            .with_default_features()
            .with_config(config)
            .with_runtime_env(Arc::clone(&self.runtime));
        let context = (self.extend)(builder).build().task_ctx();
        *last = Some((headers.clone(), Arc::clone(&context)));
        Ok(context)
    }
}

/// The boot id of this machine: who has the same can reach the same files. Without one no other worker's files are taken for
/// local.
pub fn machine() -> String {
    firesteel_os::boot_id().unwrap_or_default()
}

fn compression(name: &str) -> Result<Option<CompressionType>> {
    match name {
        "" | "none" => Ok(None),
        "lz4" => Ok(Some(CompressionType::LZ4_FRAME)),
        "zstd" => Ok(Some(CompressionType::ZSTD)),
        other => Err(DataFusionError::Configuration(format!("unknown compression {other:?}"))),
    }
}

fn header_map(headers: &BTreeMap<String, String>) -> Result<HeaderMap> {
    let invalid =
        |name: &str| DataFusionError::Configuration(format!("the task's header {name} is not valid"));
    headers
        .iter()
        .map(|(name, value)| {
            let key = HeaderName::try_from(name).map_err(|_| invalid(name))?;
            Ok((key, HeaderValue::try_from(value).map_err(|_| invalid(name))?))
        })
        .collect()
}

/// A merge holds two batches of each of its inputs, whatever others leave it: a task that ran out of memory has smaller ones when
/// it is tried again.
const FRUGAL_BATCH_DIVISOR: usize = 8;

/// The shared session, with what belongs to this task alone.
fn task_context(
    session: &TaskContext,
    output: &OutputId,
    position: DistributedTaskContext,
    inputs: TaskInputs,
    broadcasts: Option<TaskBroadcasts>,
    (keys, updates): (Arc<TaskKeys>, Arc<AccumulatorUpdates>),
    frugal: bool,
) -> TaskContext {
    let mut config = session.session_config().clone();
    if let Some(broadcasts) = broadcasts {
        config.set_extension(Arc::new(broadcasts));
    }
    if is_on(Rule::DynamicJoinSelection, config.options()) {
        let inputs = inputs.clone();
        let shuffles = TaskShuffles {
            bytes_of: Box::new(move |part| inputs.shuffle_bytes(part)),
            build_bytes_min: config.options().optimizer.repartition_file_min_size as u64,
            may_use_words: is_on(Rule::FastJoins, config.options()),
        };
        config.set_extension(Arc::new(shuffles));
    }
    let rows = config.batch_size();
    let config = config
        .with_batch_size(if frugal { (rows / FRUGAL_BATCH_DIVISOR).max(1) } else { rows })
        .with_extension(Arc::new(position))
        .with_extension(keys)
        .with_extension(updates)
        .with_distributed_channel_resolver(inputs);
    TaskContext::new(
        Some(output.to_string()),
        session.session_id(),
        config,
        session.scalar_functions().clone(),
        session.higher_order_functions().clone(),
        session.aggregate_functions().clone(),
        session.window_functions().clone(),
        session.runtime_env(),
    )
}

fn decode(plan: &[u8], context: &TaskContext) -> Result<Arc<dyn ExecutionPlan>> {
    let codec = DistributedCodec::new_combined_with_user(context.session_config());
    let converter = DeduplicatingProtoConverter::default();
    physical_plan_from_bytes_with_proto_converter(plan, context, &codec, &converter)
}

/// What the fragment's operators wrote to disk because memory ran short.
fn spilled_bytes(plan: &Arc<dyn ExecutionPlan>) -> u64 {
    let own = plan.metrics().and_then(|m| m.spilled_bytes()).unwrap_or(0) as u64;
    own + plan.children().into_iter().map(spilled_bytes).sum::<u64>()
}
