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

/// For serde: types as an Arrow IPC schema in Base64. What Arrow prints of a type changes with its releases.
pub mod stored_types {
    use arrow::datatypes::DataType;
    use arrow::ipc::reader::StreamReader;
    use arrow::ipc::writer::StreamWriter;
    use base64::prelude::{BASE64_STANDARD, Engine};
    use serde::{Deserialize, Deserializer, Serializer, de, ser};

    pub fn serialize<S: Serializer>(types: &[DataType], to: S) -> Result<S::Ok, S::Error> {
        let stream =
            StreamWriter::try_new(Vec::new(), &super::schema_of(types)).and_then(StreamWriter::into_inner);
        to.serialize_str(&BASE64_STANDARD.encode(stream.map_err(ser::Error::custom)?))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<DataType>, D::Error> {
        let stream = BASE64_STANDARD.decode(String::deserialize(from)?).map_err(de::Error::custom)?;
        let reader = StreamReader::try_new(stream.as_slice(), None).map_err(de::Error::custom)?;
        Ok(super::types_of(&reader.schema()))
    }
}

pub fn types_of(schema: &Schema) -> Vec<DataType> {
    schema.fields().iter().map(|field| field.data_type().clone()).collect()
}
