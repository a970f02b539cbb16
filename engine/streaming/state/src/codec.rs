//! Rows as bytes that compare as their values do, in Arrow's row format. The bytes of some columns are a prefix of those of more.
//!
//! The format may change with Arrow, so it is never stored.

use arrow::array::{ArrayRef, RecordBatch, RecordBatchOptions};
use arrow::datatypes::{DataType, Field, Schema};
use arrow::row::{RowConverter, SortField};
use datafusion::error::Result;
use std::sync::Arc;

pub type Bytes = Box<[u8]>;

pub struct RowCodec {
    pub types: Vec<DataType>,
    converter: RowConverter,
}

impl RowCodec {
    pub fn new(types: Vec<DataType>) -> Result<Self> {
        let converter = RowConverter::new(types.iter().cloned().map(SortField::new).collect())?;
        Ok(Self { types, converter })
    }

    /// There may be no columns, so the number of rows is given.
    pub fn encode(&self, columns: &[ArrayRef], rows: usize) -> Result<Vec<Bytes>> {
        if self.types.is_empty() {
            return Ok(vec![Bytes::default(); rows]);
        }
        let rows = self.converter.convert_columns(&typed(columns, &self.types)?)?;
        Ok(rows.iter().map(|row| row.data().into()).collect())
    }

    pub fn decode<'r>(&self, rows: impl IntoIterator<Item = &'r [u8]>) -> Result<Vec<ArrayRef>> {
        if self.types.is_empty() {
            return Ok(Vec::new());
        }
        let parser = self.converter.parser();
        let rows: Vec<_> = rows.into_iter().map(|row| parser.parse(row)).collect();
        typed(&self.converter.convert_rows(rows)?, &self.types)
    }
}

pub fn typed(columns: &[ArrayRef], types: &[DataType]) -> Result<Vec<ArrayRef>> {
    columns.iter().zip(types).map(|(column, wanted)| Ok(arrow::compute::cast(column, wanted)?)).collect()
}

/// Columns are known by their positions.
pub fn schema_of<'t>(types: impl IntoIterator<Item = &'t DataType>) -> Schema {
    let field = |(at, data_type): (usize, &DataType)| Field::new(format!("c{at}"), data_type.clone(), true);
    Schema::new(types.into_iter().enumerate().map(field).collect::<Vec<_>>())
}

pub fn batch_of(columns: Vec<ArrayRef>, rows: usize) -> Result<RecordBatch> {
    let schema = Arc::new(schema_of(columns.iter().map(|column| column.data_type())));
    Ok(RecordBatch::try_new_with_options(
        schema,
        columns,
        &RecordBatchOptions::new().with_row_count(Some(rows)),
    )?)
}
