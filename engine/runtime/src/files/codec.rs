//! The scan of text files on the way to executors.

use super::CarriedScan;
use crate::codec::{Converter, DecodeContext, ProtoCodec};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_proto::v1;
use std::sync::Arc;

impl ProtoCodec for CarriedScan {
    type Message = v1::TextFiles;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        Ok(v1::TextFiles { reading: self.reading()? })
    }

    fn from_proto(sent: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        Self::unpack(&at.input()?, &sent.reading)
    }
}
