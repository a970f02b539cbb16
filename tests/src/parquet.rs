//! Parquet files of flat columns, each stored exactly as it is told.

use parquet::column::writer::{ColumnWriter, ColumnWriterImpl};
use parquet::data_type::{ByteArray, DataType};
use parquet::errors::Result;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::parser::parse_message_type;
use std::fs::File;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

pub enum Value {
    /// Also the digits of a decimal, a date's days, a timestamp's units, and 0 or 1 of a boolean. What is too large for a signed
    /// type is stored as its bits.
    Int(i128),
    Float(f64),
    Bytes(Vec<u8>),
}

impl Value {
    fn int(self) -> i128 {
        let Self::Int(number) = self else { panic!("the column holds whole numbers") };
        number
    }

    fn float(self) -> f64 {
        let Self::Float(number) = self else { panic!("the column holds floating-point numbers") };
        number
    }

    /// A number has `length` bytes, or the fewest that hold it.
    fn bytes(self, length: Option<usize>) -> ByteArray {
        if let Self::Bytes(bytes) = self {
            return bytes.into();
        }
        let number = self.int();
        let fewest = (128 - number.leading_zeros().max(number.leading_ones()) as usize) / 8 + 1;
        number.to_be_bytes()[16 - length.unwrap_or(fewest)..].to_vec().into()
    }
}

/// `fields` are lines of a schema, such as `optional int32 day (DATE)`. `groups` are the rows of each row group; `cell` is asked for a
/// column's number and a row's.
pub fn write(
    path: &Path,
    fields: &[String],
    properties: WriterProperties,
    groups: &[Range<usize>],
    cell: &dyn Fn(usize, usize) -> Option<Value>,
) -> Result<()> {
    let schema = parse_message_type(&format!("message rows {{ {}; }}", fields.join("; ")))?;
    let mut file = SerializedFileWriter::new(File::create(path)?, Arc::new(schema), Arc::new(properties))?;
    for rows in groups {
        let (mut group, mut column) = (file.next_row_group()?, 0);
        while let Some(mut chunk) = group.next_column()? {
            let cells = rows.clone().map(|row| cell(column, row)).collect();
            match chunk.untyped() {
                ColumnWriter::BoolColumnWriter(to) => fill(to, cells, |value| value.int() != 0),
                ColumnWriter::Int32ColumnWriter(to) => fill(to, cells, |value| value.int() as i32),
                ColumnWriter::Int64ColumnWriter(to) => fill(to, cells, |value| value.int() as i64),
                ColumnWriter::Int96ColumnWriter(to) => fill(to, cells, |micros| julian(micros.int()).into()),
                ColumnWriter::FloatColumnWriter(to) => fill(to, cells, |value| value.float() as f32),
                ColumnWriter::DoubleColumnWriter(to) => fill(to, cells, Value::float),
                ColumnWriter::ByteArrayColumnWriter(to) => fill(to, cells, |value| value.bytes(None)),
                ColumnWriter::FixedLenByteArrayColumnWriter(to) => {
                    let length = to.get_descriptor().type_length() as usize;
                    fill(to, cells, |value| value.bytes(Some(length)).into())
                }
            }?;
            chunk.close()?;
            column += 1;
        }
        group.close()?;
    }
    file.close().map(drop)
}

fn fill<T: DataType>(
    chunk: &mut ColumnWriterImpl<'_, T>,
    cells: Vec<Option<Value>>,
    stored: impl Fn(Value) -> T::T,
) -> Result<usize> {
    let levels: Vec<i16> = cells.iter().map(|cell| cell.is_some().into()).collect();
    let values: Vec<T::T> = cells.into_iter().flatten().map(stored).collect();
    let is_optional = chunk.get_descriptor().max_def_level() > 0;
    assert!(is_optional || values.len() == levels.len(), "{} is required", chunk.get_descriptor().name());
    chunk.write_batch(&values, is_optional.then_some(&levels), None)
}

/// A timestamp as Spark and Impala store it: nanoseconds of the day, then the Julian day.
fn julian(micros: i128) -> Vec<u32> {
    const DAY_MICROS: i128 = 86_400_000_000;
    const EPOCH_DAY: i128 = 2_440_588;
    let nanos = micros.rem_euclid(DAY_MICROS) * 1000;
    vec![nanos as u32, (nanos >> 32) as u32, (micros.div_euclid(DAY_MICROS) + EPOCH_DAY) as u32]
}
