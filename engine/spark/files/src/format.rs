//! The file formats in the registry, from which executors decode their writers.

use crate::scan::Kind;
use crate::write::FileWriter;
use datafusion::error::Result;
use firesteel_sources::TableFormat;
use firesteel_sources::codec::from_json;
use firesteel_sources::write::DataWriter;
use std::sync::Arc;

#[derive(Debug, Clone, Copy)]
pub struct FileFormat(Kind);

impl FileFormat {
    pub fn all() -> impl Iterator<Item = Self> {
        Kind::ALL.into_iter().map(Self)
    }
}

impl TableFormat for FileFormat {
    fn name(&self) -> &str {
        self.0.registry_name()
    }

    fn decode_writer(&self, bytes: &[u8]) -> Result<Arc<dyn DataWriter>> {
        Ok(Arc::new(from_json::<FileWriter>(bytes)?))
    }
}
