//! The format `kafka` in the registry, from which executors decode its readers and writers.

use crate::read::KafkaReader;
use crate::{FORMAT, KafkaWriter};
use datafusion::error::Result;
use firesteel_sources::TableFormat;
use firesteel_sources::codec::from_json;
use firesteel_sources::scan::SplitReader;
use firesteel_sources::write::DataWriter;
use std::sync::Arc;

#[derive(Debug)]
pub struct KafkaFormat;

impl TableFormat for KafkaFormat {
    fn name(&self) -> &str {
        FORMAT
    }

    fn decode_writer(&self, bytes: &[u8]) -> Result<Arc<dyn DataWriter>> {
        Ok(Arc::new(from_json::<KafkaWriter>(bytes)?))
    }

    fn decode_reader(&self, bytes: &[u8]) -> Result<Arc<dyn SplitReader>> {
        Ok(Arc::new(from_json::<KafkaReader>(bytes)?))
    }
}
