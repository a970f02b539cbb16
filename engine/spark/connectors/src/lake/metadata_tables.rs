//! The metadata tables of lake tables: `t.snapshots`, `t.files`, `t.partitions`.

use super::with_timestamp;
use crate::output::output;
use arrow::array::{Array, ArrayRef, RecordBatch, StructArray, new_empty_array};
use arrow::datatypes::DataType as Arrow;
use datafusion::common::ScalarValue;
use firesteel_lake::{DataFile, DeleteKind, PartitionField};
use firesteel_spark_functions::arrow_type;
use firesteel_spark_lakes::lake::{LakeScanner, OpenTable};
use firesteel_spark_session::errors::{internal, of_engine};
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use serde_json::json;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

struct FileRow {
    /// As Iceberg counts: 0 data, 1 position deletes, 2 equality deletes.
    content: u8,
    path: String,
    partition: Vec<ScalarValue>,
    rows: Option<u64>,
    size: u64,
}

pub fn metadata_table(
    cx: &StatementContext<'_>,
    open: &OpenTable,
    name: &str,
    options: &Options,
) -> Result<Output, Condition> {
    let options = with_timestamp(cx, options)?;
    let table = cx.with_files(async |files| open.as_of(&files, &options).await)?.table;

    if !["partitions", "files", "data_files", "delete_files"].contains(&name) {
        let found = cx.wait(table.metadata_table(name))??.ok_or_else(|| {
            Condition::unsupported(format!("the metadata table {name} of this {} table", open.format.name()))
                .instead("files, partitions, and DESCRIBE HISTORY")
        })?;
        return output(found.columns, &found.rows);
    }

    let scanner =
        cx.with_files(async |files| LakeScanner::new(&files, &table, table.definition(), &Options::new()))?;
    let (partition, mut files) = lake_files(table.as_ref(), &scanner, &cx.wait(table.files())??)?;
    if name == "partitions" {
        return partitions(partition, files);
    }
    files.retain(|file| name == "files" || (file.content == 0) == (name == "data_files"));
    let row = |file: &FileRow| {
        let format = if file.path.ends_with(".puffin") { "PUFFIN" } else { "PARQUET" };
        json!({ "content": file.content, "file_path": file.path, "file_format": format, "record_count": file.rows, "file_size_in_bytes": file.size })
    };
    let columns =
        "content INT, file_path STRING, file_format STRING, record_count BIGINT, file_size_in_bytes BIGINT";
    with_partition(
        output(columns, &Vec::from_iter(files.iter().map(row)))?,
        3,
        partition,
        files.into_iter().map(|file| file.partition).collect(),
    )
}

/// With the partition fields of the table and of all its files.
fn lake_files(
    table: &dyn firesteel_lake::LakeTable,
    scanner: &LakeScanner,
    tasks: &[firesteel_lake::FileScanTask],
) -> Result<(Vec<Field>, Vec<FileRow>), Condition> {
    let deletes: BTreeMap<&str, _> = tasks
        .iter()
        .flat_map(|task| &task.deletes)
        .map(|delete| (delete.file.path.as_str(), delete))
        .collect();
    let deletes = deletes
        .into_values()
        .map(|delete| (1 + u8::from(matches!(delete.kind, DeleteKind::Equality(_))), delete.file.as_ref()));
    let all: Vec<(u8, &DataFile)> = tasks.iter().map(|task| (0, task.file.as_ref())).chain(deletes).collect();
    let is_same = |one: &PartitionField, other: &PartitionField| {
        (one.source_id, &one.transform) == (other.source_id, &other.transform)
    };
    let mut fields = Vec::<(&PartitionField, DataType)>::new();
    for field in
        all.iter().flat_map(|(_, file)| file.partitioning.iter()).chain(&table.definition().partitioning)
    {
        if !fields.iter().any(|(known, _)| is_same(known, field) || known.name == field.name) {
            let data_type = table
                .definition()
                .find(field.source_id)
                .and_then(|(_, source)| field.transform.result_type(&source.data_type));
            fields.extend(data_type.map(|data_type| (field, data_type)));
        }
    }
    let row = |(content, file): &(u8, &DataFile)| {
        let values = scanner.partition(file)?;
        let value = |(field, data_type): &(&PartitionField, DataType)| {
            let own = file.partitioning.iter().zip(&values).find(|(own, _)| is_same(own, field));
            own.and_then(|(_, value)| value.scalar(&arrow_type(data_type)))
                .map_or_else(|| ScalarValue::try_new_null(&arrow_type(data_type)), Ok)
        };
        let partition =
            fields.iter().map(value).collect::<Result<_, _>>().map_err(|error| of_engine(&error))?;
        Ok(FileRow {
            content: *content,
            path: file.path.clone(),
            partition,
            rows: file.live_rows(),
            size: file.size,
        })
    };
    let rows = all.iter().map(row).collect::<Result<_, Condition>>()?;
    Ok((
        fields.into_iter().map(|(field, data_type)| Field::new(&field.name, data_type, true)).collect(),
        rows,
    ))
}

fn partitions(fields: Vec<Field>, files: Vec<FileRow>) -> Result<Output, Condition> {
    #[allow(clippy::mutable_key_type)]
    let mut indexes = HashMap::new();
    let mut groups = Vec::<Vec<FileRow>>::new();
    for file in files {
        let at = *indexes.entry(file.partition.clone()).or_insert(groups.len());
        groups.resize_with(groups.len().max(at + 1), Vec::new);
        groups[at].push(file);
    }
    let row = |group: &Vec<FileRow>| {
        let of = |content: u8| group.iter().filter(move |file| file.content == content);
        let rows = |content: u8| of(content).try_fold(0u64, |sum, file| sum.checked_add(file.rows?));
        json!({
            "record_count": rows(0), "file_count": of(0).count(), "total_data_file_size_in_bytes": of(0).map(|file| file.size).fold(0, u64::saturating_add),
            "position_delete_record_count": rows(1), "position_delete_file_count": of(1).count(),
            "equality_delete_record_count": rows(2), "equality_delete_file_count": of(2).count(),
        })
    };
    let columns = "record_count BIGINT, file_count INT, total_data_file_size_in_bytes BIGINT, position_delete_record_count BIGINT, \
        position_delete_file_count INT, equality_delete_record_count BIGINT, equality_delete_file_count INT";
    let values = groups.iter().map(|group| group[0].partition.clone()).collect();
    with_partition(output(columns, &Vec::from_iter(groups.iter().map(row)))?, 0, fields, values)
}

/// With a column `partition` at this index, unless the table has no partition fields.
fn with_partition(
    mut rows: Output,
    at: usize,
    fields: Vec<Field>,
    values: Vec<Vec<ScalarValue>>,
) -> Result<Output, Condition> {
    let data_type = DataType::Struct(fields);
    let (Arrow::Struct(parts), [batch]) = (arrow_type(&data_type), &rows.batches[..]) else {
        return Err(internal("rows are one batch"));
    };
    if parts.is_empty() {
        return Ok(rows);
    }
    let part = |(at, field): (usize, &Arc<arrow::datatypes::Field>)| match values.is_empty() {
        true => Ok(new_empty_array(field.data_type())),
        false => ScalarValue::iter_to_array(values.iter().map(|partition| partition[at].clone())),
    };
    let build = || -> datafusion::error::Result<RecordBatch> {
        let partition = StructArray::try_new(
            parts.clone(),
            parts.iter().enumerate().map(part).collect::<Result<_, _>>()?,
            None,
        )?;
        let mut columns: Vec<(&str, ArrayRef)> = rows
            .schema
            .iter()
            .map(|field| field.name.as_str())
            .zip(batch.columns().iter().cloned())
            .collect();
        columns.insert(at, ("partition", Arc::new(partition) as Arc<dyn Array>));
        Ok(RecordBatch::try_from_iter_with_nullable(
            columns.into_iter().map(|(name, column)| (name, column, true)),
        )?)
    };
    rows.batches = vec![build().map_err(|error| of_engine(&error))?];
    rows.schema.insert(at, Field::new("partition", data_type, true));
    Ok(rows)
}
