//! What a task reads: the blocks that its description names, found by stage and task. The fragment's network boundaries
//! reach them as they would reach live producers.

use crate::shuffle::{Block, OutputReader, ShuffleError, Source};
use crate::tasks::compact::in_pieces;
use arrow::array::RecordBatch;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{internal_datafusion_err, internal_err, not_impl_err};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::metrics::ExecutionPlanMetricsSet;
use datafusion_distributed::{
    ChannelResolver, CoordinatorToWorkerMsg, ExecuteTaskRequest, GetWorkerInfoRequest, GetWorkerInfoResponse,
    NetworkBoundaryExt, NetworkBroadcastExec, NetworkCoalesceExec, NetworkShuffleExec, SetPlanRequest, Stage,
    WorkerChannel, WorkerToCoordinatorMsg,
};
use firesteel_common::shuffle::OutputId;
use firesteel_proto::v1;
use futures::stream::{self, BoxStream, StreamExt};
use http::HeaderMap;
use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;
use std::sync::Arc;
use url::Url;

/// Stands for all tasks of a stage.
const ALL_PRODUCERS: &str = "f://all";
/// A partition is read by at least so many streams, so that some fetch while another's rows are worked on.
const STREAMS_MIN: usize = 4;

/// Operators that give all rows of their input, unchanged.
const HANDING_ON: [&str; 5] =
    ["CarrierExec", "CoalescePartitionsExec", "CooperativeExec", "KnownExec", "UnsureExec"];

type Batches = BoxStream<'static, Result<RecordBatch>>;

/// Has each shuffle and broadcast of a fragment ask once for the rows of all producers. It would open a stream for each producer and
/// partition, also where there is no row.
pub fn with_producers_as_one(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let plan = plan.transform_up(|node| {
        let Some(boundary) = node.as_network_boundary().filter(|_| !node.is::<NetworkCoalesceExec>()) else {
            return Ok(Transformed::no(node));
        };
        let mut stage = boundary.input_stage().clone();
        if let Stage::Remote(remote) = &mut stage {
            remote.workers =
                vec![Url::parse(ALL_PRODUCERS).map_err(|error| internal_datafusion_err!("{error}"))?];
        }
        Ok(Transformed::yes(boundary.with_input_stage(stage)? as Arc<dyn ExecutionPlan>))
    })?;
    Ok(plan.data)
}

/// The outputs that one task may read.
#[derive(Clone)]
pub struct TaskInputs {
    reader: OutputReader,
    query: u128,
    /// By stage, each with its outputs in the order of `of`.
    stages: Arc<HashMap<usize, v1::StageInput>>,
    locations: Arc<Vec<Source>>,
    reads_all_producers: bool,
}

impl TaskInputs {
    /// `machine` is the boot id of this one.
    pub fn new(
        reader: OutputReader,
        query: u128,
        inputs: Vec<v1::StageInput>,
        locations: Vec<v1::Location>,
        machine: &str,
    ) -> Self {
        let source = |location: v1::Location| {
            let here = !location.dir.is_empty() && !machine.is_empty() && location.machine == machine;
            let dir = here.then(|| PathBuf::from(location.dir));
            Source::Worker { worker: location.worker_id, address: location.address, dir }
        };
        let by_stage = |mut input: v1::StageInput| {
            input.outputs.sort_by_key(|output| output.of);
            (input.stage as usize, input)
        };
        Self {
            reader,
            query,
            stages: Arc::new(inputs.into_iter().map(by_stage).collect()),
            locations: Arc::new(locations.into_iter().map(source).collect()),
            reads_all_producers: false,
        }
    }

    /// The batches of one partition, of which `partitions` are read side by side. Nothing is read before the stream is polled.
    fn read(&self, stage: usize, task: usize, partition: usize, partitions: usize) -> Result<Batches> {
        let not_an_input = || ShuffleError::NotAnInput { stage, task };
        let input = self
            .stages
            .get(&stage)
            .filter(|input| task < input.producers as usize)
            .ok_or_else(not_an_input)?;
        let stored = stored_partitions(input, partition).ok_or_else(not_an_input)?;
        if self.reads_all_producers {
            let blocks = input.outputs.iter().flat_map(|output| blocks_with_rows(input, output, &stored));
            return Ok(self.in_any_order(input.stage, blocks, partitions));
        }
        let first = input.outputs.partition_point(|output| (output.of as usize) < task);
        let shares = input.outputs[first..].iter().take_while(|output| output.of as usize == task);
        let streams = shares
            .flat_map(|output| blocks_with_rows(input, output, &stored))
            .map(|block| self.open(input.stage, &[block], input.outputs.len()));
        Ok(stream::iter(streams.collect::<Vec<_>>()).flatten().boxed())
    }

    fn in_any_order<'a>(
        &self,
        stage: u32,
        blocks: impl Iterator<Item = InputBlock<'a>>,
        partitions: usize,
    ) -> Batches {
        let (inline, in_files): (Vec<_>, Vec<_>) = blocks.partition(|block| block.output.is_inline);
        let mut by_worker = BTreeMap::<u32, Vec<InputBlock>>::new();
        for block in in_files {
            by_worker.entry(block.output.location).or_default().push(block);
        }

        let streams_per_worker = STREAMS_MIN.div_ceil(by_worker.len().max(1));
        let inputs = streams_per_worker * by_worker.len() * partitions;
        let groups =
            by_worker.values().flat_map(|blocks| blocks.chunks(blocks.len().div_ceil(streams_per_worker)));
        stream::select_all(groups.chain(inline.chunks(1)).map(|blocks| self.open(stage, blocks, inputs)))
            .boxed()
    }

    /// `blocks` are on one worker, or one that is inline.
    fn open(&self, stage: u32, blocks: &[InputBlock], inputs: usize) -> Batches {
        let source = match blocks.first() {
            Some(InputBlock { output, partition }) if output.is_inline => {
                let part = output.inline.iter().find(|part| part.partition as usize == *partition);
                Some(Source::Inline(part.map(|part| part.bytes.clone().into()).unwrap_or_default()))
            }
            block => block.and_then(|block| self.locations.get(block.output.location as usize)).cloned(),
        };
        // Without a location it is lost, which is found out when it is read.
        let source =
            source.unwrap_or(Source::Worker { worker: String::new(), address: String::new(), dir: None });

        let block = |&InputBlock { output, partition }: &InputBlock| Block {
            output: OutputId { query: self.query, stage, task: output.task, attempt: output.attempt },
            partition,
        };
        self.reader.read_blocks(blocks.iter().map(block).collect(), source, inputs)
    }

    /// Equal for all tasks that get the same rows from this part of their fragments; `None` unless it only reads a broadcast.
    pub fn broadcast_name(&self, mut part: &Arc<dyn ExecutionPlan>) -> Option<String> {
        while !part.is::<NetworkBroadcastExec>() {
            let hands_on = HANDING_ON.contains(&part.name()) && part.fetch().is_none();
            part = part.children().first().copied().filter(|_| hands_on)?;
        }
        let input = self.stages.get(&part.as_network_boundary()?.input_stage().num())?;
        // Another attempt of a producer may have other rows.
        let attempts = Vec::from_iter(input.outputs.iter().map(|output| (output.task, output.attempt)));
        Some(format!("{:032x}/{} {attempts:?}", self.query, input.stage))
    }

    /// `None` unless this part of the fragment has the rows of one shuffle.
    pub fn shuffle_bytes(&self, mut part: &Arc<dyn ExecutionPlan>) -> Option<u64> {
        while !part.is::<NetworkShuffleExec>() {
            let hands_on = HANDING_ON.contains(&part.name()) || part.name() == "ProjectionExec";
            part = part.children().first().copied().filter(|_| hands_on && part.fetch().is_none())?;
        }
        Some(self.stages.get(&part.as_network_boundary()?.input_stage().num())?.bytes)
    }
}

#[derive(Clone, Copy)]
struct InputBlock<'a> {
    output: &'a v1::InputOutput,
    partition: usize,
}

/// The partitions of the outputs whose rows the fragment gets as this one. `None` for one of which the driver has said nothing: that does
/// not mean that it is empty.
fn stored_partitions(input: &v1::StageInput, asked: usize) -> Option<Vec<usize>> {
    let told = input.first_partition as usize..(input.first_partition + input.partitions) as usize;
    if let Some(v1::Regrouping { planned, used }) = input.regrouping {
        let stream = asked.checked_rem(planned as usize)?;
        return Some(told.filter(|partition| partition.checked_rem(used as usize) == Some(stream)).collect());
    }
    let partition = asked.checked_rem(input.broadcast_partitions as usize).unwrap_or(asked);
    told.contains(&partition).then(|| vec![partition])
}

fn blocks_with_rows<'a>(
    input: &v1::StageInput,
    output: &'a v1::InputOutput,
    partitions: &[usize],
) -> impl Iterator<Item = InputBlock<'a>> {
    let has_rows = |partition: &&usize| {
        let bit = **partition - input.first_partition as usize;
        output.has_rows.get(bit / 8).is_some_and(|byte| byte >> (bit % 8) & 1 == 1)
    };
    partitions.iter().filter(has_rows).map(move |&partition| InputBlock { output, partition })
}

#[async_trait::async_trait]
impl ChannelResolver for TaskInputs {
    async fn get_worker_client_for_url(&self, virtual_url: &Url) -> Result<Box<dyn WorkerChannel>> {
        Ok(Box::new(Self { reads_all_producers: virtual_url.as_str() == ALL_PRODUCERS, ..self.clone() }))
    }
}

#[async_trait::async_trait]
impl WorkerChannel for TaskInputs {
    async fn coordinator_channel(
        &mut self,
        _headers: HeaderMap,
        _request: SetPlanRequest,
        _messages: BoxStream<'static, CoordinatorToWorkerMsg>,
        _metrics: ExecutionPlanMetricsSet,
        _context: &Arc<TaskContext>,
    ) -> Result<BoxStream<'static, Result<WorkerToCoordinatorMsg>>> {
        internal_err!("a task hands out no fragments")
    }

    async fn execute_task(
        &mut self,
        _headers: HeaderMap,
        request: ExecuteTaskRequest,
        _metrics: ExecutionPlanMetricsSet,
        context: &Arc<TaskContext>,
    ) -> Result<Vec<Batches>> {
        let key = request.task_key;
        let rows = context.session_config().batch_size();
        let partitions = request.target_partition_start..request.target_partition_end;
        let count = partitions.len();
        partitions
            .map(|partition| Ok(in_pieces(self.read(key.stage_id, key.task_number, partition, count)?, rows)))
            .collect()
    }

    async fn get_worker_info(&mut self, _request: GetWorkerInfoRequest) -> Result<GetWorkerInfoResponse> {
        not_impl_err!("map outputs have no worker information")
    }
}
