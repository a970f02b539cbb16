//! From a database's values to Arrow's arrays. A value that its column's type cannot hold is an error, never a NULL or a cut value.

use crate::column::{Column, arrow_type};
use crate::error::{BAD_VALUE, Result, other};
use crate::time::{self, DAY};
use arrow::array::{ArrayData, ArrayRef, NullBufferBuilder, RecordBatch, RecordBatchOptions, make_array};
use arrow::buffer::{BooleanBuffer, Buffer, MutableBuffer};
use arrow::datatypes::SchemaRef;
use firesteel_sources::SourceError;
use firesteel_sources::columnar::Zone;
use firesteel_types::DataType;

const BATCH_ROWS: usize = 8192;
const BATCH_BYTES: usize = 8 << 20;

#[derive(Debug, Clone, Copy)]
pub enum Value<'a> {
    Null,
    Int(i64),
    Float(f64),
    /// In the scale of its column.
    Decimal(i128),
    Bytes(&'a [u8]),
    /// Microseconds since 1970 on a wall clock.
    Local(i64),
    Instant(i64),
}

pub struct ColumnBuilder {
    pub data_type: DataType,
    nulls: NullBufferBuilder,
    data: MutableBuffer,
    /// Of strings, binary values and arrays.
    offsets: Vec<i32>,
    pub elements: Option<Box<Self>>,
    /// Bytes of a value, if all have as many.
    width: usize,
    /// The first number that a decimal cannot hold.
    limit: u128,
    zone: Zone,
}

impl ColumnBuilder {
    fn new(data_type: &DataType, zone: Zone) -> Self {
        let (mut elements, mut limit) = (None, 0);
        let mut width = arrow_type(data_type).primitive_width().unwrap_or(0);
        match data_type {
            DataType::Array { element, .. } => elements = Some(Box::new(Self::new(element, zone))),
            DataType::Decimal { precision, .. } => limit = 10u128.saturating_pow(u32::from(*precision)),
            DataType::Boolean => width = 1,
            _ => {}
        }
        let (nulls, data) = (NullBufferBuilder::new(BATCH_ROWS), MutableBuffer::new(0));
        Self {
            data_type: data_type.clone().without_lengths(),
            nulls,
            data,
            offsets: vec![0],
            elements,
            width,
            limit,
            zone,
        }
    }

    /// `None` if the value does not fit.
    #[inline(always)]
    pub fn push(&mut self, value: Value<'_>) -> Option<()> {
        use {DataType as T, Value as V};
        match (&self.data_type, value) {
            (_, V::Null) => {
                self.data.extend_zeros(self.width);
                self.nulls.append_null();
                return self.end_of_value();
            }
            (T::String | T::Binary, V::Bytes(bytes)) => self.data.extend_from_slice(bytes),
            (T::Long, V::Int(number)) => self.data.push(number),
            (T::Integer, V::Int(number)) => self.data.push(i32::try_from(number).ok()?),
            (T::Decimal { .. }, V::Decimal(number)) => {
                self.data.push(Some(number).filter(|number| number.unsigned_abs() < self.limit)?);
            }
            (T::Date, V::Local(time)) => self.data.push(i32::try_from(time.div_euclid(DAY)).ok()?),
            (T::Double, V::Float(number)) => self.data.push(number),
            (T::Timestamp, V::Instant(time)) | (T::TimestampNtz, V::Local(time)) => self.data.push(time),
            _ => return self.push_converted(value),
        }
        self.nulls.append_non_null();
        self.end_of_value()
    }

    #[inline(never)]
    fn push_converted(&mut self, value: Value<'_>) -> Option<()> {
        use {DataType as T, Value as V};
        match (&self.data_type, value) {
            (T::Boolean, V::Int(number)) => self.data.push(u8::from(number != 0)),
            (T::Byte, V::Int(number)) => self.data.push(i8::try_from(number).ok()?),
            (T::Short, V::Int(number)) => self.data.push(i16::try_from(number).ok()?),
            (T::Float, V::Float(number)) => self.data.push(number as f32),
            (T::Time { .. }, V::Local(time @ 0..DAY)) => self.data.push(time * 1000),
            (T::Timestamp, V::Local(time)) => self.data.push(time::to_instant(time, &self.zone)),
            (T::Date | T::TimestampNtz, V::Instant(time)) => {
                return self.push(V::Local(time::to_local(time, &self.zone)));
            }
            // SQLite's JDBC driver stores milliseconds, its own functions seconds. Spark reads them as the driver does.
            (T::Date | T::Timestamp | T::TimestampNtz, V::Int(millis)) => {
                return self.push(V::Instant(millis.checked_mul(1000)?));
            }
            (T::Float | T::Double, V::Int(number)) => return self.push(V::Float(number as f64)),
            (T::Byte | T::Short | T::Integer | T::Long, V::Float(number))
                if number.abs() < 9e18 && number.fract() == 0.0 =>
            {
                return self.push(V::Int(number as i64));
            }
            (T::String | T::Binary | T::Decimal { .. }, V::Int(_) | V::Float(_) | V::Local(_)) => {
                return self.push(V::Bytes(shown(value).as_bytes()));
            }
            (_, V::Bytes(bytes)) => return self.push(self.parsed(std::str::from_utf8(bytes).ok()?.trim())?),
            _ => return None,
        }
        self.nulls.append_non_null();
        Some(())
    }

    fn parsed(&self, text: &str) -> Option<Value<'static>> {
        Some(match self.data_type {
            DataType::Decimal { scale, .. } => Value::Decimal(parse_decimal(text, scale)?),
            DataType::Date | DataType::Time { .. } | DataType::Timestamp | DataType::TimestampNtz => {
                match time::parse(text)? {
                    (local, None) => Value::Local(local),
                    (local, Some(offset)) => Value::Instant(local - offset),
                }
            }
            DataType::Boolean if let Ok(flag) = text.to_lowercase().parse::<bool>() => {
                Value::Int(flag.into())
            }
            _ => text.parse().map(Value::Int).or_else(|_| text.parse().map(Value::Float)).ok()?,
        })
    }

    /// After the elements of one array.
    pub fn end_array(&mut self) -> Option<()> {
        self.nulls.append_non_null();
        self.end_of_value()
    }

    #[inline]
    fn end_of_value(&mut self) -> Option<()> {
        if self.width == 0 {
            let end = self.elements.as_ref().map_or(self.data.len(), |elements| elements.nulls.len());
            self.offsets.push(i32::try_from(end).ok()?);
        }
        Some(())
    }

    fn finish(&mut self) -> Result<ArrayRef> {
        let (rows, capacity) = (self.nulls.len(), self.data.len());
        let data = Buffer::from(std::mem::replace(&mut self.data, MutableBuffer::new(capacity)));
        let offsets = Buffer::from_vec(std::mem::replace(&mut self.offsets, vec![0]));
        let array = ArrayData::builder(arrow_type(&self.data_type)).len(rows).nulls(self.nulls.finish());
        let array = match (&mut self.elements, &self.data_type) {
            (Some(elements), _) => array.add_buffer(offsets).add_child_data(elements.finish()?.to_data()),
            (_, DataType::Boolean) => {
                array.add_buffer(BooleanBuffer::collect_bool(rows, |at| data[at] != 0).into_inner())
            }
            _ if self.width == 0 => array.add_buffer(offsets).add_buffer(data),
            _ => array.add_buffer(data),
        };
        array.build().map(make_array).map_err(other)
    }

    fn bytes(&self) -> usize {
        self.data.len() + self.elements.as_ref().map_or(0, |elements| elements.bytes())
    }
}

/// Plain digits, rounded half up.
fn parse_decimal(text: &str, scale: i8) -> Option<i128> {
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    if digits.is_empty() || !whole.bytes().chain(fraction.bytes()).all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let scale = usize::try_from(scale).ok()?;
    let mut kept = whole.bytes().chain(fraction.bytes().chain(std::iter::repeat(b'0')).take(scale));
    let number =
        kept.try_fold(0i128, |sum, digit| sum.checked_mul(10)?.checked_add((digit - b'0').into()))?;
    let number = number.checked_add((fraction.as_bytes().get(scale) >= Some(&b'5')).into())?;
    Some(if text.starts_with('-') { -number } else { number })
}

fn shown(value: Value<'_>) -> String {
    match value {
        Value::Int(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        Value::Bytes(bytes) => String::from_utf8_lossy(bytes).chars().take(60).collect(),
        Value::Local(time) | Value::Instant(time) => time::timestamp_text(time).unwrap_or_default(),
        Value::Null | Value::Decimal(_) => String::new(),
    }
}

/// Rows, one value after the other.
pub struct BatchBuilder {
    pub columns: Vec<ColumnBuilder>,
    schema: SchemaRef,
    rows: usize,
}

impl BatchBuilder {
    pub fn new(columns: &[Column], schema: SchemaRef, zone: Zone) -> Self {
        let columns = columns.iter().map(|column| ColumnBuilder::new(&column.data_type, zone)).collect();
        Self { columns, schema, rows: 0 }
    }

    pub fn push(&mut self, at: usize, value: Value<'_>) -> Result<()> {
        self.columns[at].push(value).ok_or_else(|| self.misfit(at, &format!("the value {:?}", shown(value))))
    }

    pub fn name(&self, at: usize) -> &str {
        self.schema.field(at).name()
    }

    #[cold]
    pub fn misfit(&self, at: usize, value: &str) -> SourceError {
        let (name, data_type) = (self.name(at), self.columns[at].data_type.sql());
        let message = format!(
            "{value} of the column {name} does not fit {data_type}; read the column as another type with the option customSchema, \
             or convert it in a query"
        );
        SourceError::new(BAD_VALUE, message)
    }

    /// Returns whether the batch is full.
    pub fn end_row(&mut self) -> bool {
        self.rows += 1;
        self.rows >= BATCH_ROWS || self.columns.iter().map(ColumnBuilder::bytes).sum::<usize>() >= BATCH_BYTES
    }

    /// `None` without rows.
    pub fn finish(&mut self) -> Result<Option<RecordBatch>> {
        let rows = std::mem::take(&mut self.rows);
        if rows == 0 {
            return Ok(None);
        }
        let count = self.columns.len();
        let finish =
            |at: usize| self.columns[at].finish().map_err(|_| self.misfit(at, "a value that is no UTF-8"));
        let arrays = (0..count).map(finish).collect::<Result<_>>()?;
        let options = RecordBatchOptions::new().with_row_count(Some(rows));
        RecordBatch::try_new_with_options(self.schema.clone(), arrays, &options).map(Some).map_err(other)
    }
}
