//! The format `jdbc` in the registry: for the default dialect, and for executors.

use crate::driver::DriverReader;
use crate::error::unsupported;
use crate::read::{JdbcReader, JdbcTable};
use crate::write::{JdbcCommitter, JdbcWrite, Loader, Mode, Planned, WriteIds};
use crate::{ADDRESS, FORMAT, JdbcOptions};
use arrow::datatypes::{DataType as Arrow, SchemaRef};
use async_trait::async_trait;
use datafusion::catalog::Session;
use datafusion::error::Result;
use firesteel_macros::outline_futures;
use firesteel_sources::codec::from_json;
use firesteel_sources::scan::SplitReader;
use firesteel_sources::write::{DataWriter, WritePlan};
use firesteel_sources::{Context, LoadedTable, SaveMode, SourceError, TableFormat, TableSpec};
use firesteel_types::{Condition, DataType, Field};
use std::sync::Arc;

#[derive(Debug)]
pub struct JdbcFormat {
    spark_type: fn(&Arrow) -> Result<DataType, Condition>,
    notify: fn(&dyn Session, &str),
    ids: WriteIds,
}

impl JdbcFormat {
    /// Both are of crates above this one.
    pub fn new(
        spark_type: fn(&Arrow) -> Result<DataType, Condition>,
        notify: fn(&dyn Session, &str),
    ) -> Self {
        Self { spark_type, notify, ids: WriteIds::default() }
    }

    fn fields(&self, schema: &SchemaRef) -> Result<Vec<Field>, SourceError> {
        let field = |field: &Arc<arrow::datatypes::Field>| {
            let data_type = (self.spark_type)(field.data_type())
                .map_err(|error| SourceError::new(error.state, error.message))?;
            Ok(Field::new(field.name(), data_type, true))
        };
        schema.fields().iter().map(field).collect()
    }
}

/// A `LOCATION`, or the target of a `COPY`, is the URL.
fn options(table: &TableSpec, cx: &Context<'_>) -> Result<JdbcOptions, SourceError> {
    let mut options = table.options.clone();
    match table.paths.as_slice() {
        // A table of a catalog has its options.
        [address] if address.starts_with(ADDRESS) => {}
        [url] if url.starts_with("jdbc:") => drop(options.insert("url".to_owned(), url.clone())),
        [name] if let Some(name) = name.strip_prefix("connection:") => {
            drop(options.insert("connection".to_owned(), name.to_owned()))
        }
        _ => return Err(unsupported("a path for jdbc", "write 'jdbc:…' or 'connection:NAME' in its place")),
    }
    JdbcOptions::parse(&options, cx.settings)
}

#[async_trait]
#[outline_futures]
impl TableFormat for JdbcFormat {
    fn name(&self) -> &str {
        FORMAT
    }

    async fn read(&self, table: &TableSpec, cx: &Context<'_>) -> Result<LoadedTable> {
        let declared = table.schema.as_ref().map(|schema| self.fields(schema)).transpose()?;
        let options = options(table, cx)?;
        options.check_not_recorded()?;
        let provider = Arc::new(JdbcTable::open(options, declared.as_deref()).await?);
        provider.notices.iter().for_each(|notice| (self.notify)(cx.state, notice));
        Ok(LoadedTable { provider, partition_by: Vec::new() })
    }

    async fn write(&self, table: &TableSpec, mode: &SaveMode, cx: &Context<'_>) -> Result<Option<WritePlan>> {
        let mode = match mode {
            SaveMode::Append => Mode::Append,
            SaveMode::Overwrite => Mode::Overwrite,
            SaveMode::ErrorIfExists => Mode::ErrorIfExists,
            SaveMode::Ignore => Mode::Ignore,
            SaveMode::OverwriteWhere(_) | SaveMode::OverwritePartitions => {
                return Err(unsupported(
                    "overwriting partitions of a database's table",
                    "use MERGE in Spark's dialect",
                )
                .into());
            }
        };
        let (schema, mut options) = (table.write_schema()?, options(table, cx)?);
        // `INSERT OVERWRITE` replaces a table's rows, and never its definition.
        options.write.truncate |= !table.options.contains_key("truncate");
        let planned = JdbcWrite::plan(
            &options,
            self.fields(schema)?,
            mode,
            &table.partition_by,
            (cx.settings, &self.ids),
        )
        .await?;
        let Planned { write, notices } = planned;
        notices.iter().for_each(|notice| (self.notify)(cx.state, notice));
        Ok(Some(match write {
            Some(write) => JdbcCommitter::of_write(write, false)?.0,
            None => JdbcCommitter::of_transaction(Vec::new(), Arc::clone(schema)).0,
        }))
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
