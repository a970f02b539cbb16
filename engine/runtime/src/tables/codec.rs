//! The write of a partitioned table on the way to executors.

use super::write::WritePartitionsExec;
use crate::codec::{Arrival, Converter, Travels};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_proto::v1;
use std::sync::Arc;

impl Travels for WritePartitionsExec {
    type Message = v1::WritePartitions;

    fn message(&self, _: &Converter<'_>) -> Result<Self::Message> {
        Ok(v1::WritePartitions {})
    }

    fn arrive(_: Self::Message, at: &Arrival<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::new(at.input()?)))
    }
}
