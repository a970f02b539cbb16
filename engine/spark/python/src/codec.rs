//! These operators on their way to executors: JSON, a line break, and the pickled function.

use crate::deal::{Deal, DealExec};
use crate::exec::PythonExec;
use crate::work::Work;
use datafusion::common::{internal_err, not_impl_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::physical_plan::ExecutionPlan;
use datafusion_proto::physical_plan::{PhysicalExtensionCodec, PhysicalProtoConverterExtension};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::sync::Arc;

#[derive(Debug)]
pub struct PythonCodec;

#[derive(Serialize, Deserialize)]
enum Node<'a> {
    Deal(Deal),
    Python(Box<Cow<'a, Work>>),
}

fn external(error: serde_json::Error) -> DataFusionError {
    DataFusionError::External(Box::new(error))
}

impl PhysicalExtensionCodec for PythonCodec {
    fn try_decode(
        &self,
        buf: &[u8],
        inputs: &[Arc<dyn ExecutionPlan>],
        _context: &TaskContext,
        _converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let mut parts = buf.splitn(2, |byte| *byte == b'\n');
        let node = serde_json::from_slice(parts.next().unwrap_or_default()).map_err(external)?;
        match (node, inputs) {
            (Node::Deal(deal), [input]) => Ok(Arc::new(DealExec::new(Arc::clone(input), deal))),
            (Node::Python(work), [input]) => {
                let work = Work { command: parts.next().unwrap_or_default().into(), ..work.into_owned() };
                Ok(Arc::new(PythonExec::new(Arc::clone(input), Arc::new(work))?))
            }
            _ => internal_err!("{} inputs of one operator", inputs.len()),
        }
    }

    fn try_encode(
        &self,
        node: Arc<dyn ExecutionPlan>,
        buf: &mut Vec<u8>,
        _converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<()> {
        let (described, command) = if let Some(deal) = node.downcast_ref::<DealExec>() {
            (Node::Deal(deal.deal.clone()), &[][..])
        } else if let Some(python) = node.downcast_ref::<PythonExec>() {
            (Node::Python(Box::new(Cow::Borrowed(&python.work))), &*python.work.command)
        } else {
            return not_impl_err!("{} is not an operator of ours", node.name());
        };
        serde_json::to_writer(&mut *buf, &described).map_err(external)?;
        buf.push(b'\n');
        buf.extend_from_slice(command);
        Ok(())
    }
}
