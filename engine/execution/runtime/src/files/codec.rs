//! The scan of text files on the way to executors.

use super::PackedTextScan;
use crate::codec::{Converter, DecodeContext, ProtoCodec};
use datafusion::error::{DataFusionError, Result};
use datafusion::physical_plan::ExecutionPlan;
use firesteel_proto::v1;
use std::sync::Arc;

impl ProtoCodec for PackedTextScan {
    type Message = v1::TextFiles;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        Ok(v1::TextFiles { reading: serde_json::to_string(self.format()).map_err(external)? })
    }

    fn from_proto(sent: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        Self::unpack(&at.input()?, serde_json::from_str(&sent.reading).map_err(external)?)
    }
}

fn external(error: serde_json::Error) -> DataFusionError {
    DataFusionError::External(Box::new(error))
}
