//! Lake formats in the registry, from which executors decode their writers.

use super::SparkFormat;
use super::delete_writer::DeleteWriter;
use super::writer::{EncodedWriter, LakeWriter};
use datafusion::error::Result;
use firesteel_sources::TableFormat;
use firesteel_sources::codec::from_json;
use firesteel_sources::write::DataWriter;
use std::sync::Arc;

#[derive(Debug)]
pub struct RegisteredFormat(pub &'static dyn SparkFormat);

impl TableFormat for RegisteredFormat {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn decode_writer(&self, bytes: &[u8]) -> Result<Arc<dyn DataWriter>> {
        Ok(match from_json::<EncodedWriter<LakeWriter, DeleteWriter>>(bytes)? {
            EncodedWriter::Rows(writer) => Arc::new(writer),
            EncodedWriter::Deletes(writer) => Arc::new(writer),
        })
    }
}
