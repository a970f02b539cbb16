//! Checkpoints: all actions of a snapshot as the rows of a Parquet file. They go through JSON, so that one definition of the actions
//! serves commits and checkpoints. Pure.

use crate::actions::{self, Action};
use crate::{DeltaError, Result};
use arrow::datatypes::{DataType, Field, Schema};
use arrow::json::writer::LineDelimited;
use arrow::json::{ReaderBuilder, WriterBuilder};
use bytes::Bytes;
use parquet::arrow::arrow_reader::{ArrowReaderOptions, ParquetRecordBatchReaderBuilder};
use parquet::arrow::{ArrowWriter, ProjectionMask};
use parquet::basic::Compression;
use parquet::file::metadata::ColumnChunkMetaData;
use parquet::file::properties::WriterProperties;
use std::error::Error;
use std::panic::catch_unwind;
use std::sync::Arc;

const BATCH_ROWS: usize = 8192;

pub fn read(file: Bytes, name: impl std::fmt::Display) -> Result<Vec<Action>> {
    let as_json = || -> Result<Vec<u8>, Box<dyn Error>> {
        // The reader panics at a damaged Arrow schema in the footer, and at a negative range.
        let options = ArrowReaderOptions::new().with_skip_arrow_metadata(true);
        let reader = ParquetRecordBatchReaderBuilder::try_new_with_options(file, options)?;
        if reader.metadata().row_groups().iter().flat_map(|group| group.columns()).any(has_negative_range) {
            return Err("a column has a negative offset or size".into());
        }

        // `stats_parsed` and `partitionValues_parsed` repeat other fields, in the table's types.
        let is_read = |at: &usize| {
            let column = reader.parquet_schema().column(*at);
            column.path().parts().get(1).is_none_or(|field| !field.ends_with("_parsed"))
        };
        let leaves = (0..reader.parquet_schema().num_columns()).filter(is_read);
        let mask = ProjectionMask::leaves(reader.parquet_schema(), leaves);
        // By default a map would lose its keys with NULL, such as that of a NULL partition.
        let mut lines = WriterBuilder::new().with_explicit_nulls(true).build::<_, LineDelimited>(Vec::new());
        for batch in reader.with_projection(mask).with_batch_size(BATCH_ROWS).build()? {
            lines.write(&batch?)?;
        }
        Ok(lines.into_inner())
    };

    // A last resort for damaged pages: a panic also fails the queries that run beside this one.
    let lines = catch_unwind(as_json).unwrap_or_else(|_| Err("it cannot be decoded".into()));
    actions::parse(&lines.map_err(|error| DeltaError::damaged(&name, error))?, name)
}

fn has_negative_range(chunk: &ColumnChunkMetaData) -> bool {
    chunk.dictionary_page_offset().unwrap_or(chunk.data_page_offset()) < 0 || chunk.compressed_size() < 0
}

/// The file, and how many actions it has.
pub fn write(
    mut actions: impl Iterator<Item = Action>,
) -> Result<(Bytes, usize), Box<dyn Error + Send + Sync>> {
    let schema = Arc::new(schema());
    let properties = WriterProperties::builder().set_compression(Compression::SNAPPY).build();
    let mut writer = ArrowWriter::try_new(Vec::new(), Arc::clone(&schema), Some(properties))?;
    let (mut decoder, mut count) = (ReaderBuilder::new(schema).build_decoder()?, 0);
    loop {
        decoder.serialize(&actions.by_ref().take(BATCH_ROWS).collect::<Vec<_>>())?;
        let Some(batch) = decoder.flush()? else { return Ok((writer.into_inner()?.into(), count)) };
        count += batch.num_rows();
        writer.write(&batch)?;
    }
}

fn schema() -> Schema {
    let of = |data_type: DataType| move |name: &str| Field::new(name, data_type.clone(), true);
    let (text, int, long, flag) =
        (of(DataType::Utf8), of(DataType::Int32), of(DataType::Int64), of(DataType::Boolean));
    let list = |name: &str| Field::new_list(name, text("element"), true);
    let map = |name: &str| {
        Field::new_map(name, "key_value", text("key").with_nullable(false), text("value"), false, true)
    };
    let group = |name: &str, fields: Vec<Field>| Field::new_struct(name, fields, true);
    let vector = group(
        "deletionVector",
        vec![
            text("storageType"),
            text("pathOrInlineDv"),
            int("offset"),
            int("sizeInBytes"),
            long("cardinality"),
        ],
    );
    let file = [text("path"), map("partitionValues"), long("size"), flag("dataChange"), vector];
    let add = [long("modificationTime"), text("stats"), map("tags"), text("clusteringProvider")];
    let remove = [long("deletionTimestamp"), flag("extendedFileMetadata")];
    let metadata = vec![
        text("id"),
        text("name"),
        text("description"),
        group("format", vec![text("provider"), map("options")]),
        text("schemaString"),
        list("partitionColumns"),
        map("configuration"),
        long("createdTime"),
    ];
    let protocol = vec![
        int("minReaderVersion"),
        int("minWriterVersion"),
        list("readerFeatures"),
        list("writerFeatures"),
    ];
    Schema::new(vec![
        group("txn", vec![text("appId"), long("version"), long("lastUpdated")]),
        group("add", [&file[..], &add].concat()),
        group("remove", [&file[..], &remove].concat()),
        group("metaData", metadata),
        group("protocol", protocol),
        group("domainMetadata", vec![text("domain"), text("configuration"), flag("removed")]),
    ])
}
