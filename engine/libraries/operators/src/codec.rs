//! These operators on their way to executors.

use crate::expand::{Expand, ExpandExec};
use crate::fence::FenceExec;
use crate::hot_keys::{SplitHotKeys, SplitHotKeysExec};
use crate::in_turn::InTurnExec;
use crate::numbers::{NumberRowsExec, Numbering};
use crate::range::{RangeExec, RangeScan};
use crate::range_partitioning::{RangeNumberExec, RangeNumbers};
use crate::recursion::{RecursionExec, RecursionStep};
use crate::sample::{Sample, SampleExec};
use datafusion::common::{internal_err, not_impl_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::physical_plan::ExecutionPlan;
use datafusion_proto::physical_plan::{PhysicalExtensionCodec, PhysicalProtoConverterExtension};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug)]
pub struct OperatorCodec;

/// Both ends are of one build, so that JSON of our own types will do.
#[derive(Serialize, Deserialize)]
enum Node {
    Expand(Expand),
    Fence,
    InTurn,
    NumberRows(Numbering),
    Range(RangeScan),
    RangeNumber(RangeNumbers),
    Recursion(RecursionStep),
    Sample(Sample),
    SplitHotKeys(SplitHotKeys),
}

impl PhysicalExtensionCodec for OperatorCodec {
    fn try_decode(
        &self,
        buf: &[u8],
        inputs: &[Arc<dyn ExecutionPlan>],
        _context: &TaskContext,
        _converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let node = serde_json::from_slice(buf).map_err(|error| DataFusionError::External(Box::new(error)))?;
        Ok(match (node, inputs) {
            (Node::Expand(how), [input]) => Arc::new(ExpandExec::new(Arc::clone(input), how)?),
            (Node::RangeNumber(how), [input]) => Arc::new(RangeNumberExec::new(Arc::clone(input), how)),
            (Node::Fence, [input]) => Arc::new(FenceExec { input: Arc::clone(input) }),
            (Node::InTurn, [input]) => Arc::new(InTurnExec::new(Arc::clone(input))),
            (Node::NumberRows(how), [input]) => Arc::new(NumberRowsExec::new(Arc::clone(input), how)),
            (Node::Recursion(step), [input]) => Arc::new(RecursionExec { input: Arc::clone(input), step }),
            (Node::Sample(how), [input]) => Arc::new(SampleExec { input: Arc::clone(input), how }),
            (Node::SplitHotKeys(how), [input]) => Arc::new(SplitHotKeysExec::new(Arc::clone(input), how)),
            (Node::Range(scan), []) => Arc::new(RangeExec::new(scan)),
            _ => return internal_err!("{} inputs of one operator", inputs.len()),
        })
    }

    fn try_encode(
        &self,
        node: Arc<dyn ExecutionPlan>,
        buf: &mut Vec<u8>,
        _converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<()> {
        let node = if node.is::<FenceExec>() {
            Node::Fence
        } else if node.is::<InTurnExec>() {
            Node::InTurn
        } else if let Some(numbers) = node.downcast_ref::<NumberRowsExec>() {
            Node::NumberRows(numbers.numbering.clone())
        } else if let Some(expand) = node.downcast_ref::<ExpandExec>() {
            Node::Expand(expand.how.clone())
        } else if let Some(ranges) = node.downcast_ref::<RangeNumberExec>() {
            Node::RangeNumber(ranges.how.clone())
        } else if let Some(range) = node.downcast_ref::<RangeExec>() {
            Node::Range(range.scan.clone())
        } else if let Some(recursion) = node.downcast_ref::<RecursionExec>() {
            Node::Recursion(recursion.step.clone())
        } else if let Some(sample) = node.downcast_ref::<SampleExec>() {
            Node::Sample(sample.how)
        } else if let Some(split) = node.downcast_ref::<SplitHotKeysExec>() {
            Node::SplitHotKeys(split.how.clone())
        } else {
            return not_impl_err!("{} is not an operator of ours", node.name());
        };
        serde_json::to_writer(buf, &node).map_err(|error| DataFusionError::External(Box::new(error)))
    }
}
