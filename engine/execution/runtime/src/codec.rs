//! Operators of ours on their way to executors (`proto/firesteel/v1/plan.proto`).

use crate::cached::CachedScanExec;
use crate::filters::{CollectKeysExec, FilterRowsExec, SelectiveScanExec};
use crate::plans::group_limits::WindowGroupLimitExec;
use crate::plans::rules::unsure::UnsureExec;
use crate::plans::tuned::TunedExec;
use crate::serde::{CarrierExec, KnownExec, PackedExec};
use datafusion::common::{internal_err, not_impl_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::recursive_query::RecursiveQueryExec;
use datafusion::physical_plan::work_table::WorkTableExec;
use datafusion_proto::physical_plan::{PhysicalExtensionCodec, PhysicalProtoConverterExtension};
use firesteel_proto::v1;
use firesteel_proto::v1::plan_node::Kind;
use prost::Message;
use std::sync::Arc;

pub(crate) type Converter<'a> = dyn PhysicalProtoConverterExtension + 'a;

/// An operator that says itself how it is sent, in the `codec.rs` of its folder.
pub(crate) trait ProtoCodec {
    type Message;

    fn to_proto(&self, converter: &Converter<'_>) -> Result<Self::Message>;

    fn from_proto(sent: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>>;
}

/// What an operator finds on an executor.
pub(crate) struct DecodeContext<'a> {
    pub inputs: &'a [Arc<dyn ExecutionPlan>],
    pub context: &'a TaskContext,
    pub converter: &'a Converter<'a>,
}

impl DecodeContext<'_> {
    pub fn input(&self) -> Result<Arc<dyn ExecutionPlan>> {
        match self.inputs {
            [input] => Ok(Arc::clone(input)),
            inputs => internal_err!("{} inputs of one operator", inputs.len()),
        }
    }
}

macro_rules! operators {
    ($($kind:ident: $operator:ty,)*) => {
        fn to_proto(node: &Arc<dyn ExecutionPlan>, converter: &Converter<'_>) -> Result<Kind> {
            $(if let Some(node) = node.downcast_ref::<$operator>() {
                return node.to_proto(converter).map(Kind::$kind);
            })*
            not_impl_err!("{} is not an operator of ours", node.name())
        }

        fn from_proto(kind: Option<Kind>, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
            match kind {
                $(Some(Kind::$kind(sent)) => <$operator>::from_proto(sent, at),)*
                None => not_impl_err!("an operator that this version does not know"),
            }
        }
    };
}

operators! {
    CachedScan: CachedScanExec,
    Carrier: CarrierExec,
    CollectKeys: CollectKeysExec,
    FilterRows: FilterRowsExec,
    Known: KnownExec,
    Packed: PackedExec,
    RecursiveQuery: RecursiveQueryExec,
    SelectiveScan: SelectiveScanExec,
    Tuned: TunedExec,
    Unsure: UnsureExec,
    WindowGroupLimit: WindowGroupLimitExec,
    WorkTable: WorkTableExec,
}

#[derive(Debug)]
pub struct PlanCodec;

pub(crate) fn indexes(columns: &[usize]) -> Vec<u32> {
    columns.iter().map(|column| *column as u32).collect()
}

pub(crate) fn columns(indexes: Vec<u32>) -> Vec<usize> {
    indexes.into_iter().map(|index| index as usize).collect()
}

impl PhysicalExtensionCodec for PlanCodec {
    fn try_decode(
        &self,
        buf: &[u8],
        inputs: &[Arc<dyn ExecutionPlan>],
        context: &TaskContext,
        converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let node = v1::PlanNode::decode(buf).map_err(|e| DataFusionError::External(Box::new(e)))?;
        from_proto(node.kind, &DecodeContext { inputs, context, converter })
    }

    fn try_encode(
        &self,
        node: Arc<dyn ExecutionPlan>,
        buf: &mut Vec<u8>,
        converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<()> {
        let kind = to_proto(&node, converter)?;
        v1::PlanNode { kind: Some(kind) }.encode(buf).map_err(|e| DataFusionError::External(Box::new(e)))
    }
}
