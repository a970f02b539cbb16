//! Plans that are deeper than their encoding can be read.
//!
//! Who reads Protobuf stops at a hundred messages within each other, which are fewer than fifty operators. So every now and then the part
//! of a plan below an operator travels as bytes, which are read by themselves.

use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{internal_err, not_impl_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::proto::ExecutionPlanEncodeCtx;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use datafusion_distributed::{DistributedCodec, NetworkBoundaryExt};
use datafusion_proto::physical_plan::{PhysicalPlanDecodeContext, PhysicalProtoConverterExtension};
use datafusion_proto::protobuf::PhysicalPlanNode;
use firesteel_operators::{one_input, same_rows};
use prost::Message;
use std::fmt;
use std::sync::Arc;

/// So many operators leave room for expressions that are as deep.
const DEPTH_MAX: usize = 16;

/// Each takes some of a thread's stack while a plan is read.
const OPERATORS_MAX: usize = 1200;

/// Folds what is deep in a plan whose stages are about to be sent.
pub fn folded(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let mut operators = 0;
    whole_depth(&plan, &mut operators);
    if operators > OPERATORS_MAX {
        return not_impl_err!(
            "{operators} operators within each other\nhint: executors take {OPERATORS_MAX}; CACHE TABLE keeps what an inner part gives"
        );
    }
    let plan = plan.transform_up(|node| {
        // These are nowhere looked for at the top of a stage, or below another operator.
        let may_be_hidden = node.is::<ProjectionExec>()
            || node.is::<FilterExec>()
            || node.is::<HashJoinExec>()
            || node.name() == "FenceExec";
        match may_be_hidden && (depth(&node) >= DEPTH_MAX || has_deep_expression(&node)) {
            true => Ok(Transformed::yes(Arc::new(FoldedExec { input: node }) as _)),
            false => Ok(Transformed::no(node)),
        }
    })?;
    Ok(plan.data)
}

/// The depth of a node in its stage; `most` is that of the deepest stage.
fn whole_depth(node: &Arc<dyn ExecutionPlan>, most: &mut usize) -> usize {
    let below = node.children().into_iter().map(|input| whole_depth(input, most)).max().unwrap_or_default();
    let depth = if node.is_network_boundary() { 0 } else { below + 1 };
    *most = depth.max(*most);
    depth
}

fn depth(node: &Arc<dyn ExecutionPlan>) -> usize {
    if node.is::<FoldedExec>() || node.is_network_boundary() {
        return 0;
    }
    1 + node.children().into_iter().map(depth).max().unwrap_or_default()
}

/// Whether the node has one, or a node below it that is encoded in the same message, such as a scan with a projection.
/// Folded, the expression may be nearly as deep as a message, however many operators are above it.
fn has_deep_expression(node: &Arc<dyn ExecutionPlan>) -> bool {
    fn is_deeper(expr: &Arc<dyn PhysicalExpr>, levels: usize) -> bool {
        levels == 0 || expr.children().into_iter().any(|child| is_deeper(child, levels - 1))
    }

    if node.is::<FoldedExec>() || node.is_network_boundary() {
        return false;
    }

    let mut is_deep = false;
    let _never_fails = node.apply_expressions(&mut |expr| {
        is_deep |= is_deeper(expr, DEPTH_MAX);
        Ok(TreeNodeRecursion::Continue)
    });
    is_deep || node.children().into_iter().any(has_deep_expression)
}

/// Hands on its rows; what is below it travels as bytes.
#[derive(Debug)]
pub struct FoldedExec {
    input: Arc<dyn ExecutionPlan>,
}

impl FoldedExec {
    /// From the bytes of a [`PackedExec`].
    pub fn unpack(
        plan: &[u8],
        context: &TaskContext,
        converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Self> {
        let plan =
            PhysicalPlanNode::decode(plan).map_err(|error| DataFusionError::External(Box::new(error)))?;
        let codec = DistributedCodec::new_combined_with_user(context.session_config());
        let context = PhysicalPlanDecodeContext::new(context, &codec);
        Ok(Self { input: converter.proto_to_execution_plan(&plan, &context)? })
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input })
    }
}

impl DisplayAs for FoldedExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FoldedExec")
    }
}

impl ExecutionPlan for FoldedExec {
    one_input!("FoldedExec");
    same_rows!();

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn try_to_proto(&self, context: &ExecutionPlanEncodeCtx<'_>) -> Result<Option<PhysicalPlanNode>> {
        let plan = context.encode_child(&self.input)?.encode_to_vec();
        let packed: Arc<dyn ExecutionPlan> =
            Arc::new(PackedExec { plan, properties: Arc::clone(self.input.properties()) });
        context.encode_child(&packed).map(Some)
    }
}

/// Stands for a [`FoldedExec`] in the encoding, and exists nowhere else.
#[derive(Debug)]
pub struct PackedExec {
    plan: Vec<u8>,
    properties: Arc<PlanProperties>,
}

impl PackedExec {
    pub fn plan(&self) -> &[u8] {
        &self.plan
    }
}

impl DisplayAs for PackedExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PackedExec")
    }
}

impl ExecutionPlan for PackedExec {
    fn name(&self) -> &str {
        "PackedExec"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        Vec::new()
    }

    fn apply_expressions(
        &self,
        _f: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn with_new_children(
        self: Arc<Self>,
        _children: Vec<Arc<dyn ExecutionPlan>>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(self)
    }

    fn execute(&self, _partition: usize, _context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        internal_err!("a packed plan is encoded, never run")
    }
}
