//! The write of a partitioned table on the way to executors.

use super::write::WritePartitionsExec;
use crate::codec::{Converter, DecodeContext, ProtoCodec};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_proto::v1;
use std::sync::Arc;

impl ProtoCodec for WritePartitionsExec {
    type Message = v1::WritePartitions;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        Ok(v1::WritePartitions {})
    }

    fn from_proto(_: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::new(at.input()?)))
    }
}
