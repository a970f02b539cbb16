//! The directories of partitions, and which rows belong into which.

use crate::tables::partitions;
use datafusion::arrow::array::{Array, ArrayRef, AsArray, RecordBatch, UInt64Array};
use datafusion::arrow::compute::{CastOptions, cast_with_options, take_record_batch};
use datafusion::arrow::datatypes::{DataType, SchemaRef};
use datafusion::arrow::row::{OwnedRow, Row, RowConverter, Rows, SortField};
use datafusion::common::exec_datafusion_err;
use datafusion::error::Result;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{LexOrdering, PhysicalSortExpr};
use object_store::path::Path;
use std::collections::HashMap;
use std::sync::Arc;

/// The partition columns among those that are written, and where files go.
pub struct Demux {
    directory: Path,
    file_name: String,
    /// Name and place.
    pub by: Vec<(String, usize)>,
    /// Places of the columns that are in the files.
    kept: Vec<usize>,
    converter: RowConverter,
}

/// Rows of one partition, as they are written.
pub struct Part {
    pub key: OwnedRow,
    pub rows: RecordBatch,
}

impl Demux {
    /// `keeps_columns`: the partition columns are in the files, too.
    pub fn new(
        directory: Path,
        file_name: String,
        by: &[String],
        keeps_columns: bool,
        schema: &SchemaRef,
    ) -> Result<Self> {
        let by =
            by.iter().map(|name| Ok((name.clone(), schema.index_of(name)?))).collect::<Result<Vec<_>>>()?;
        let is_kept = |at: &usize| keeps_columns || !by.iter().any(|(_, index)| index == at);
        let kept: Vec<usize> = (0..schema.fields().len()).filter(is_kept).collect();
        let keys = by.iter().map(|(_, at)| SortField::new(schema.field(*at).data_type().clone()));
        Ok(Self { directory, file_name, converter: RowConverter::new(keys.collect())?, by, kept })
    }

    pub fn written_schema(&self, schema: &SchemaRef) -> Result<SchemaRef> {
        Ok(Arc::new(schema.project(&self.kept)?))
    }

    /// The order within each file, for rows that come in this one.
    pub fn written_ordering(&self, ordering: &LexOrdering) -> Option<LexOrdering> {
        let columns =
            ordering.iter().map_while(|key| Some((key.expr.downcast_ref::<Column>()?, key.options)));
        LexOrdering::new(columns.filter_map(|(column, options)| {
            let at = self.kept.iter().position(|kept| *kept == column.index())?;
            Some(PhysicalSortExpr::new(Arc::new(Column::new(column.name(), at)), options))
        }))
    }

    /// The partition of each row.
    pub fn keys(&self, batch: &RecordBatch) -> Result<Rows> {
        let keys: Vec<ArrayRef> = self.by.iter().map(|(_, at)| Arc::clone(batch.column(*at))).collect();
        Ok(self.converter.convert_columns(&keys)?)
    }

    /// Some of a batch's rows, as they are written.
    pub fn written(&self, batch: &RecordBatch, rows: Vec<u64>) -> Result<RecordBatch> {
        let written = batch.project(&self.kept)?;
        match (rows.first(), rows.last()) {
            (Some(first), Some(last)) if last - first + 1 == rows.len() as u64 => {
                Ok(written.slice(*first as usize, rows.len()))
            }
            _ => Ok(take_record_batch(&written, &UInt64Array::from(rows))?),
        }
    }

    pub fn parts(&self, batch: &RecordBatch) -> Result<Vec<Part>> {
        let keys = self.keys(batch)?;
        let part =
            |(key, rows): (Row<'_>, _)| Ok(Part { key: key.owned(), rows: self.written(batch, rows)? });
        by_key(&keys).into_iter().map(part).collect()
    }

    /// The file of a partition.
    pub fn path(&self, key: &OwnedRow) -> Result<Path> {
        let mut path = self.directory.as_ref().to_owned();
        let values = self.converter.convert_rows([key.row()])?;
        for ((column, _), value) in self.by.iter().zip(&values) {
            let name = partitions::directory(column, text(value)?.as_deref())?;
            path = format!("{path}/{name}");
        }
        // As it is: what a path cannot have in it is escaped.
        let path = format!("{path}/{}", self.file_name);
        Path::parse(path.trim_start_matches('/')).map_err(|error| exec_datafusion_err!("{error}"))
    }
}

/// The rows of each partition, in the order in which these come first.
pub fn by_key(keys: &Rows) -> Vec<(Row<'_>, Vec<u64>)> {
    let (mut parts, mut known) = (Vec::<(Row<'_>, Vec<u64>)>::new(), HashMap::new());
    let mut last: Option<(Row<'_>, usize)> = None;
    for (at, key) in keys.iter().enumerate() {
        let part = match last {
            Some((last, part)) if last == key => part,
            _ => *known.entry(key).or_insert_with(|| {
                parts.push((key, Vec::new()));
                parts.len() - 1
            }),
        };
        last = Some((key, part));
        parts[part].1.push(at as u64);
    }
    parts
}

/// Of the only value; `None` for NULL.
fn text(value: &ArrayRef) -> Result<Option<String>> {
    if value.logical_null_count() > 0 {
        return Ok(None);
    }
    let exact = CastOptions { safe: false, ..CastOptions::default() };
    let text = cast_with_options(value, &DataType::Utf8, &exact)?;
    let text = text.as_string::<i32>().value(0).to_owned();
    Ok(Some(match value.data_type() {
        // As Spark writes it.
        DataType::Timestamp(..) => text.replacen('T', " ", 1),
        _ => text,
    }))
}
