//! The format `jdbc` in the registry, from which executors decode its readers and writers.

use crate::FORMAT;
use crate::driver::DriverReader;
use crate::read::JdbcReader;
use crate::write::Loader;
use datafusion::error::Result;
use firesteel_sources::TableFormat;
use firesteel_sources::codec::from_json;
use firesteel_sources::scan::SplitReader;
use firesteel_sources::write::DataWriter;
use std::sync::Arc;

#[derive(Debug)]
pub struct JdbcFormat;

impl TableFormat for JdbcFormat {
    fn name(&self) -> &str {
        FORMAT
    }

    fn decode_writer(&self, bytes: &[u8]) -> Result<Arc<dyn DataWriter>> {
        Ok(Arc::new(from_json::<Loader>(bytes)?))
    }

    fn decode_reader(&self, bytes: &[u8]) -> Result<Arc<dyn SplitReader>> {
        Ok(match bytes.strip_prefix(DriverReader::MARK) {
            Some(json) => Arc::new(from_json::<DriverReader>(json)?),
            None => Arc::new(from_json::<JdbcReader>(bytes)?),
        })
    }
}
