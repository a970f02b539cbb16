//! The scan of text files on the way to executors.

use super::CarriedScan;
use crate::codec::{Arrival, Converter, Travels};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_proto::v1;
use std::sync::Arc;

impl Travels for CarriedScan {
    type Message = v1::TextFiles;

    fn message(&self, _: &Converter<'_>) -> Result<Self::Message> {
        Ok(v1::TextFiles { reading: self.reading()? })
    }

    fn arrive(sent: Self::Message, at: &Arrival<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        Self::unpack(&at.input()?, &sent.reading)
    }
}
