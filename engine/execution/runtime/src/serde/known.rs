//! What the planner knew about rows that a fragment reads.
//!
//! Who reads another stage arrives on an executor as an operator that knows nothing of its rows: what is the same in all of them, which
//! columns are equal, how they are sorted. But windows and aggregates were planned with that, and ask for it again there.

use datafusion::common::Constraints;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::{DataFusionError, Result};
use datafusion::physical_expr::equivalence::EquivalenceClass;
use datafusion::physical_expr::expressions::Literal;
use datafusion::physical_expr::{
    AcrossPartitions, ConstExpr, EquivalenceProperties, LexOrdering, PhysicalExpr, PhysicalSortExpr,
};
use datafusion::physical_plan::execution_plan::replace_children_if_necessary;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties,
};
use datafusion_distributed::{NetworkBoundaryExt, NetworkCoalesceExec};
use datafusion_proto::physical_plan::from_proto::parse_physical_sort_exprs;
use datafusion_proto::physical_plan::to_proto::serialize_physical_sort_exprs;
use datafusion_proto::physical_plan::{
    PhysicalExtensionCodec, PhysicalPlanDecodeContext, PhysicalProtoConverterExtension,
};
use datafusion_proto::protobuf::PhysicalSortExprNodeCollection;
use firesteel_operators::{one_input, same_rows};
use firesteel_proto::v1;
use prost::Message;
use std::fmt;
use std::sync::Arc;

/// Hands on its rows, about which it knows what the planner did.
#[derive(Debug)]
pub struct KnownExec {
    input: Arc<dyn ExecutionPlan>,
    properties: Arc<PlanProperties>,
}

impl KnownExec {
    pub fn new(input: Arc<dyn ExecutionPlan>, known: EquivalenceProperties) -> Self {
        let partitioning = input.output_partitioning().clone();
        let properties =
            PlanProperties::new(known, partitioning, input.pipeline_behavior(), input.boundedness());
        Self { input, properties: Arc::new(properties) }
    }

    pub fn encode(
        &self,
        codec: &dyn PhysicalExtensionCodec,
        converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<v1::Known> {
        let keys = |keys: Vec<PhysicalSortExpr>| -> Result<Vec<u8>> {
            let keys = serialize_physical_sort_exprs(keys, codec, converter)?;
            Ok(PhysicalSortExprNodeCollection { physical_sort_expr_nodes: keys }.encode_to_vec())
        };
        let values = |values: Vec<Arc<dyn PhysicalExpr>>| {
            keys(values.into_iter().map(PhysicalSortExpr::new_default).collect())
        };
        let known = &self.properties.eq_properties;
        let constants = known.constants();
        let class = |class: &EquivalenceClass| -> Result<v1::KnownValues> {
            let across = constants.iter().find(|constant| class.contains(&constant.expr));
            let (constant, value) = match across.map(|constant| &constant.across_partitions) {
                None => (v1::Constant::No, None),
                Some(AcrossPartitions::Heterogeneous) => (v1::Constant::InPartition, None),
                Some(AcrossPartitions::Uniform(value)) => (v1::Constant::Everywhere, value.clone()),
            };
            let value = value.map(|value| Arc::new(Literal::new(value)) as Arc<dyn PhysicalExpr>);
            let value = value.map(|value| values(vec![value])).transpose()?;
            let equal = values(class.iter().cloned().collect())?;
            Ok(v1::KnownValues { equal, constant: constant.into(), value })
        };
        let order = |order: &LexOrdering| keys(order.iter().cloned().collect());
        Ok(v1::Known {
            values: known.eq_group().iter().map(class).collect::<Result<_>>()?,
            orders: known.oeq_class().iter().map(order).collect::<Result<_>>()?,
        })
    }

    pub fn decode(
        input: Arc<dyn ExecutionPlan>,
        sent: &v1::Known,
        context: &PhysicalPlanDecodeContext<'_>,
        converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Self> {
        let schema = input.schema();
        let keys = |bytes: &[u8]| {
            let keys = PhysicalSortExprNodeCollection::decode(bytes)
                .map_err(|error| DataFusionError::External(Box::new(error)))?;
            parse_physical_sort_exprs(&keys.physical_sort_expr_nodes, context, &schema, converter)
        };
        let values = |bytes: &[u8]| -> Result<Vec<Arc<dyn PhysicalExpr>>> {
            Ok(keys(bytes)?.into_iter().map(|key| key.expr).collect())
        };
        let mut known = EquivalenceProperties::new(Arc::clone(&schema));
        for class in &sent.values {
            let equal = values(&class.equal)?;
            let Some(first) = equal.first().cloned() else { continue };
            let value = class.value.as_deref().map(values).transpose()?.unwrap_or_default();
            let value = value.first().and_then(|value| value.downcast_ref::<Literal>());
            let across = match class.constant() {
                v1::Constant::No => None,
                v1::Constant::InPartition => Some(AcrossPartitions::Heterogeneous),
                v1::Constant::Everywhere => {
                    Some(AcrossPartitions::Uniform(value.map(|value| value.value().clone())))
                }
            };
            for other in equal.into_iter().skip(1) {
                known.add_equal_conditions(Arc::clone(&first), other)?;
            }
            known.add_constants(across.map(|across| ConstExpr::new(first, across)))?;
        }
        known.add_orderings(sent.orders.iter().map(|order| keys(order)).collect::<Result<Vec<_>>>()?);
        Ok(Self::new(input, known))
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self::new(input, self.properties.eq_properties.clone()))
    }
}

impl DisplayAs for KnownExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KnownExec: {}", self.properties.eq_properties)
    }
}

impl ExecutionPlan for KnownExec {
    one_input!("KnownExec");
    same_rows!();

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }
}

/// Puts a [`KnownExec`] above whatever reads another stage and has something to forget; for a plan that is about to run.
pub fn with_knowledge(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    // The last part of a plan does not travel: so this looks into the stages that are read.
    let plan = plan.transform_up(|reader| {
        let Some(boundary) = reader.as_network_boundary() else { return Ok(Transformed::no(reader)) };
        let Some(stage) = boundary.input_stage().local_plan() else { return Ok(Transformed::no(reader)) };
        let stage = Arc::clone(stage).transform_down(|node| {
            if !node.is_network_boundary() {
                return Ok(Transformed::no(node));
            }
            let transformed = match what_holds(&node) {
                Some(known) => {
                    Transformed::yes(Arc::new(KnownExec::new(node, known)) as Arc<dyn ExecutionPlan>)
                }
                None => Transformed::no(node),
            };
            // Other stages have been looked at.
            Ok(Transformed { tnr: TreeNodeRecursion::Jump, ..transformed })
        })?;
        match stage.transformed {
            true => Ok(Transformed::yes(replace_children_if_necessary(reader, vec![stage.data])?)),
            false => Ok(Transformed::no(reader)),
        }
    })?;
    Ok(plan.data)
}

/// What is known of the rows that come from all tasks of another stage; `None` if that is nothing.
fn what_holds(reader: &Arc<dyn ExecutionPlan>) -> Option<EquivalenceProperties> {
    let mut known = reader.equivalence_properties().clone().with_constraints(Constraints::default());
    // Elsewhere what several tasks have for a partition comes in any order.
    let tasks = reader.as_network_boundary()?.input_stage().task_count();
    if tasks > 1 && !reader.is::<NetworkCoalesceExec>() {
        known.clear_orderings();
        known.clear_per_partition_constants();
    }
    (!known.eq_group().is_empty() || !known.oeq_class().is_empty()).then_some(known)
}
