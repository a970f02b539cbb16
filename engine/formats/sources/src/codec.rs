//! Encodes this crate's operators for executors. Their writers and readers are decoded by their formats.

use crate::registry::Registry;
use crate::scan::{NumberedSplit, SplitScanExec};
use crate::write::{WriteExec, WriteRun};
use arrow::datatypes::SchemaRef;
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use datafusion::common::{internal_err, not_impl_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::physical_plan::ExecutionPlan;
use datafusion_proto::physical_plan::{PhysicalExtensionCodec, PhysicalProtoConverterExtension};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug)]
pub struct SourcesCodec;

/// Both ends are of one build, so JSON of our own types will do.
#[derive(Serialize, Deserialize)]
enum Node {
    Write { format: String, writer: Vec<u8>, schema: Vec<u8>, is_sorted: bool, run: Option<Box<WriteRun>> },
    Scan { format: String, reader: Vec<u8>, schema: Vec<u8>, partitions: Vec<Vec<NumberedSplit>> },
}

impl PhysicalExtensionCodec for SourcesCodec {
    fn try_decode(
        &self,
        buf: &[u8],
        inputs: &[Arc<dyn ExecutionPlan>],
        context: &TaskContext,
        _converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let registry = Registry::in_config(context.session_config());
        Ok(match (from_json(buf)?, inputs) {
            (Node::Write { format, writer, schema, is_sorted, run }, [input]) => {
                let run = run.map(|run| *run);
                let writer = registry.format(&format)?.decode_writer(&writer)?;
                Arc::new(WriteExec::decoded(
                    Arc::clone(input),
                    writer,
                    decode_schema(&schema)?,
                    is_sorted,
                    run,
                ))
            }
            (Node::Scan { format, reader, schema, partitions }, []) => {
                let reader = registry.format(&format)?.decode_reader(&reader)?;
                Arc::new(SplitScanExec::with_partitions(reader, decode_schema(&schema)?, partitions))
            }
            _ => return internal_err!("{} inputs of one operator", inputs.len()),
        })
    }

    fn try_encode(
        &self,
        node: Arc<dyn ExecutionPlan>,
        buf: &mut Vec<u8>,
        _converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<()> {
        let node = if let Some(write) = node.downcast_ref::<WriteExec>() {
            Node::Write {
                format: write.writer.format().to_owned(),
                writer: write.writer.encode()?,
                schema: encode_schema(&write.writer_schema)?,
                is_sorted: write.is_sorted,
                run: write.run.clone().map(Box::new),
            }
        } else if let Some(scan) = node.downcast_ref::<SplitScanExec>() {
            Node::Scan {
                format: scan.reader.format().to_owned(),
                reader: scan.reader.encode()?,
                schema: encode_schema(&scan.schema())?,
                partitions: scan.partitions.clone(),
            }
        } else {
            return not_impl_err!("{} is not an operator of ours", node.name());
        };
        buf.extend(to_json(&node)?);
        Ok(())
    }
}

/// For writers, readers, splits and commit messages.
pub fn to_json(value: &impl Serialize) -> Result<Vec<u8>> {
    serde_json::to_vec(value).map_err(|error| DataFusionError::External(Box::new(error)))
}

pub fn from_json<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    serde_json::from_slice(bytes).map_err(|error| DataFusionError::External(Box::new(error)))
}

/// As an Arrow IPC stream without batches.
pub fn encode_schema(schema: &SchemaRef) -> Result<Vec<u8>> {
    let mut stream = StreamWriter::try_new(Vec::new(), schema)?;
    stream.finish()?;
    Ok(stream.into_inner()?)
}

pub fn decode_schema(stream: &[u8]) -> Result<SchemaRef> {
    Ok(StreamReader::try_new(stream, None)?.schema())
}
