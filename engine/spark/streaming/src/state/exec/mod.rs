//! What executors run of a stateful operator, and its way there.

mod hash_keys;
mod state;

pub use hash_keys::HashKeys;
pub use state::{RangeReport, StateStep, TICKET, Work, state_tasks};

use crate::metrics::{CollectMetrics, CollectMetricsExec, CollectObserved, CollectObservedExec};
use arrow::datatypes::Schema;
use datafusion::common::{internal_datafusion_err, internal_err, not_impl_err};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_expr::EquivalenceProperties;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, Partitioning, PlanProperties};
use datafusion_proto::physical_plan::{PhysicalExtensionCodec, PhysicalProtoConverterExtension};
use firesteel_operators::PlansItself;
use hash_keys::HashKeysExec;
use serde::{Deserialize, Serialize};
use state::StateExec;
use std::sync::Arc;

fn properties(step: &dyn PlansItself, input: &Arc<dyn ExecutionPlan>) -> Arc<PlanProperties> {
    Arc::new(PlanProperties::new(
        EquivalenceProperties::new(Arc::new(Schema::new(step.makes()))),
        Partitioning::UnknownPartitioning(input.output_partitioning().partition_count().max(1)),
        input.pipeline_behavior(),
        input.boundedness(),
    ))
}

#[derive(Serialize, Deserialize)]
enum Encoded {
    HashKeys(Arc<HashKeys>),
    State(Arc<StateStep>),
    Metrics(CollectMetrics, u64),
    Observed(CollectObserved, u64),
}

#[derive(Debug)]
pub struct StateCodec;

impl PhysicalExtensionCodec for StateCodec {
    fn try_decode(
        &self,
        buf: &[u8],
        inputs: &[Arc<dyn ExecutionPlan>],
        _context: &TaskContext,
        _converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let [input] = inputs else { return internal_err!("{} inputs of a stateful operator", inputs.len()) };
        match serde_json::from_slice(buf).map_err(|error| internal_datafusion_err!("{error}"))? {
            Encoded::HashKeys(step) => step.operator(Arc::clone(input)),
            Encoded::State(step) => step.operator(Arc::clone(input)),
            Encoded::Observed(step, pass) => {
                Ok(Arc::new(CollectObservedExec { input: Arc::clone(input), step, pass }))
            }
            Encoded::Metrics(step, pass) => {
                Ok(Arc::new(CollectMetricsExec { input: Arc::clone(input), step, pass }))
            }
        }
    }

    fn try_encode(
        &self,
        node: Arc<dyn ExecutionPlan>,
        buf: &mut Vec<u8>,
        _converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<()> {
        let encoded = match (node.downcast_ref::<HashKeysExec>(), node.downcast_ref::<StateExec>()) {
            (Some(exec), _) => Encoded::HashKeys(Arc::clone(&exec.step)),
            (_, Some(exec)) => Encoded::State(Arc::clone(&exec.step)),
            _ if let Some(exec) = node.downcast_ref::<CollectMetricsExec>() => {
                Encoded::Metrics(exec.step.clone(), exec.pass)
            }
            _ if let Some(exec) = node.downcast_ref::<CollectObservedExec>() => {
                Encoded::Observed(exec.step.clone(), exec.pass)
            }
            _ => return not_impl_err!("{} is not an operator of streams", node.name()),
        };
        serde_json::to_writer(buf, &encoded).map_err(|error| internal_datafusion_err!("{error}"))
    }
}
