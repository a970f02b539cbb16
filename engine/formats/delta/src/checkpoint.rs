//! Checkpoints: all actions of a snapshot as the rows of a Parquet file. They go through JSON, so that one definition of the actions
//! serves commits and checkpoints. Pure.

use crate::actions::{self, Action};
use crate::{DeltaError, Result};
use arrow::array::{Array, AsArray, RecordBatch};
use arrow::datatypes::{DataType, Field, Schema};
use arrow::error::ArrowError;
use arrow::json::writer::{EncoderOptions, LineDelimited, make_encoder};
use arrow::json::{ReaderBuilder, WriterBuilder};
use bytes::Bytes;
use parquet::arrow::arrow_reader::{ArrowReaderOptions, ParquetRecordBatchReaderBuilder};
use parquet::arrow::{ArrowWriter, ProjectionMask};
use parquet::basic::{Compression, ConvertedType, Type};
use parquet::file::metadata::ColumnChunkMetaData;
use parquet::file::properties::WriterProperties;
use parquet::schema::types::ColumnDescriptor;
use std::error::Error;
use std::panic::catch_unwind;
use std::sync::Arc;

const STATS_PARSED: &str = "stats_parsed";
const BATCH_ROWS: usize = 8192;

struct JsonRows {
    lines: Vec<u8>,
    /// For each line its `stats_parsed`, where it lacks `stats`.
    statistics: Vec<Option<String>>,
}

pub fn read(file: Bytes, name: impl std::fmt::Display) -> Result<Vec<Action>> {
    let as_json = || -> Result<JsonRows, Box<dyn Error>> {
        // The reader panics at a damaged Arrow schema in the footer, and at a negative range.
        let options = ArrowReaderOptions::new().with_skip_arrow_metadata(true);
        let reader = ParquetRecordBatchReaderBuilder::try_new_with_options(file, options)?;
        if reader.metadata().row_groups().iter().flat_map(|group| group.columns()).any(has_negative_range) {
            return Err("a column has a negative offset or size".into());
        }

        let is_read = |at: &usize| {
            let column = reader.parquet_schema().column(*at);
            match column.path().parts().get(1).map(String::as_str) {
                Some(STATS_PARSED) => has_json_form(&column),
                field => field != Some("partitionValues_parsed"),
            }
        };
        let leaves = (0..reader.parquet_schema().num_columns()).filter(is_read);
        let mask = ProjectionMask::leaves(reader.parquet_schema(), leaves);
        // By default a map would lose its keys with NULL, such as that of a NULL partition.
        let mut lines = WriterBuilder::new().with_explicit_nulls(true).build::<_, LineDelimited>(Vec::new());
        let mut statistics = Vec::new();
        for batch in reader.with_projection(mask).with_batch_size(BATCH_ROWS).build()? {
            let batch = batch?;
            lines.write(&batch)?;
            statistics.extend(struct_statistics(&batch)?);
        }
        Ok(JsonRows { lines: lines.into_inner(), statistics })
    };

    // A last resort for damaged pages: a panic also fails the queries that run beside this one.
    let rows = catch_unwind(as_json).unwrap_or_else(|_| Err("it cannot be decoded".into()));
    let rows = rows.map_err(|error| DeltaError::damaged(&name, error))?;

    let mut actions = actions::parse(&rows.lines, name)?;
    for (action, statistics) in actions.iter_mut().zip(rows.statistics) {
        if let Some(add) = action.add.as_mut().filter(|add| add.stats.is_none()) {
            Arc::make_mut(add).stats = statistics;
        }
    }
    Ok(actions)
}

/// A bound of another type is left out: printed wrongly, it would make readers skip files.
fn has_json_form(column: &ColumnDescriptor) -> bool {
    match column.physical_type() {
        Type::INT96 => false,
        Type::BYTE_ARRAY => column.converted_type() != ConvertedType::NONE,
        _ => true,
    }
}

/// With `delta.checkpoint.writeStatsAsJson=false` a checkpoint has statistics only as structs.
fn struct_statistics(batch: &RecordBatch) -> Result<Vec<Option<String>>, ArrowError> {
    let of_add = |name| batch.column_by_name("add")?.as_struct_opt()?.column_by_name(name);
    let Some(parsed) = of_add(STATS_PARSED) else { return Ok(vec![None; batch.num_rows()]) };

    let field = Arc::new(Field::new(STATS_PARSED, parsed.data_type().clone(), true));
    let options = EncoderOptions::default();
    let mut encoder = make_encoder(&field, parsed, &options)?;
    let texts = of_add("stats");
    let json = |row: usize| {
        if parsed.is_null(row) || texts.is_some_and(|texts| texts.is_valid(row)) {
            return None;
        }
        let mut json = Vec::new();
        encoder.encode(row, &mut json);
        String::from_utf8(json).ok()
    };
    Ok((0..batch.num_rows()).map(json).collect())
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
    let file = [
        text("path"),
        map("partitionValues"),
        long("size"),
        flag("dataChange"),
        vector,
        long("baseRowId"),
        long("defaultRowCommitVersion"),
    ];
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
