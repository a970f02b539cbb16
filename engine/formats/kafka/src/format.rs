//! The format `kafka` in the registry, from which executors decode its readers and writers.

use crate::read::KafkaReader;
use crate::{FORMAT, KafkaWriter};
use async_trait::async_trait;
use datafusion::error::{DataFusionError, Result};
use firesteel_macros::outline_futures;
use firesteel_sources::codec::from_json;
use firesteel_sources::scan::SplitReader;
use firesteel_sources::write::{DataWriter, WritePlan};
use firesteel_sources::{Context, LoadedTable, SaveMode, SourceError, TableFormat, TableSpec};
use std::sync::Arc;

#[derive(Debug)]
pub struct KafkaFormat;

fn no_table() -> DataFusionError {
    let message = "a table of the format kafka is not supported; in PySpark, use format(\"kafka\") without a path or a table's name";
    SourceError::new("0A000", message).into()
}

#[async_trait]
#[outline_futures]
impl TableFormat for KafkaFormat {
    fn name(&self) -> &str {
        FORMAT
    }

    async fn read(&self, _: &TableSpec, _: &Context<'_>) -> Result<LoadedTable> {
        Err(no_table())
    }

    async fn write(&self, _: &TableSpec, _: &SaveMode, _: &Context<'_>) -> Result<Option<WritePlan>> {
        Err(no_table())
    }

    fn decode_writer(&self, bytes: &[u8]) -> Result<Arc<dyn DataWriter>> {
        Ok(Arc::new(from_json::<KafkaWriter>(bytes)?))
    }

    fn decode_reader(&self, bytes: &[u8]) -> Result<Arc<dyn SplitReader>> {
        Ok(Arc::new(from_json::<KafkaReader>(bytes)?))
    }
}
