//! Operators of ours on their way to executors, which register this beside their own.

use crate::text::PackedScan;
use crate::write::FileWriter;
use datafusion::common::{internal_err, not_impl_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::object_store::path::Path;
use datafusion::physical_plan::ExecutionPlan;
use datafusion_proto::physical_plan::{PhysicalExtensionCodec, PhysicalProtoConverterExtension};
use firesteel_operators::{Place, WriteExec};
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::sync::Arc;

#[derive(Debug)]
pub struct FilesCodec;

/// Both ends are of one build, so that JSON of our own types will do.
#[derive(Serialize, Deserialize)]
enum Node {
    TextFiles(crate::text::Format),
    Write { store: String, directory: String, writer: Box<FileWriter> },
}

impl PhysicalExtensionCodec for FilesCodec {
    fn try_decode(
        &self,
        buf: &[u8],
        inputs: &[Arc<dyn ExecutionPlan>],
        _context: &TaskContext,
        _converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let [input] = inputs else { return internal_err!("{} inputs of one operator", inputs.len()) };
        match serde_json::from_slice(buf).map_err(|error| DataFusionError::External(Box::new(error)))? {
            Node::TextFiles(format) => PackedScan::unpack(input, format),
            Node::Write { store, directory, writer } => {
                let directory =
                    Path::parse(directory).map_err(|error| DataFusionError::External(Box::new(error)))?;
                let place = Place { store: ObjectStoreUrl::parse(store)?, directory };
                // Rows come in their order already.
                Ok(Arc::new(WriteExec::new(Arc::clone(input), place, Arc::new(*writer), Default::default())))
            }
        }
    }

    fn try_encode(
        &self,
        node: Arc<dyn ExecutionPlan>,
        buf: &mut Vec<u8>,
        _converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<()> {
        let write = node.downcast_ref::<WriteExec>();
        let writer = write.and_then(|write| (write.writer() as &dyn Any).downcast_ref::<FileWriter>());
        let node = match (node.downcast_ref::<PackedScan>(), write.zip(writer)) {
            (Some(scan), _) => Node::TextFiles(scan.format().clone()),
            (_, Some((write, writer))) => Node::Write {
                store: write.place().store.as_str().to_owned(),
                directory: write.place().directory.to_string(),
                writer: Box::new(writer.clone()),
            },
            _ => return not_impl_err!("{} does nothing with files", node.name()),
        };
        serde_json::to_writer(buf, &node).map_err(|error| DataFusionError::External(Box::new(error)))
    }
}
