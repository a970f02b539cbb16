//! Columns that grow value by value.

use super::variant;
use crate::json::Json;
use crate::time::interval::{self, Units};
use arrow::array::{
    Array, ArrayRef, BinaryBuilder, BooleanBuilder, Date32Builder, Decimal128Builder,
    DurationMicrosecondBuilder, Float32Builder, Float64Builder, Int8Builder, Int16Builder, Int32Builder,
    Int64Builder, IntervalMonthDayNanoBuilder, IntervalYearMonthBuilder, ListArray, MapArray, NullArray,
    StringBuilder, StructArray, Time64NanosecondBuilder, TimestampMicrosecondBuilder,
};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::datatypes::{DataType, FieldRef, Fields, IntervalUnit, TimeUnit};
use arrow::error::ArrowError;
use datafusion::common::HashMap;
use datafusion::common::not_impl_err;
use datafusion::error::Result;
use firesteel_spark_tree::DataType as SparkType;
use std::sync::Arc;

pub enum Column {
    Nothing(usize),
    Boolean(BooleanBuilder),
    Byte(Int8Builder),
    Short(Int16Builder),
    Integer(Int32Builder),
    Long(Int64Builder),
    Float(Float32Builder),
    Double(Float64Builder),
    Decimal {
        values: Decimal128Builder,
        precision: u8,
        scale: i8,
    },
    Text(StringBuilder),
    Binary(BinaryBuilder),
    Date(Date32Builder),
    Time(Time64NanosecondBuilder),
    /// An instant, or what a clock without a zone shows.
    Timestamp {
        values: TimestampMicrosecondBuilder,
        is_instant: bool,
    },
    Months(IntervalYearMonthBuilder, Units),
    Micros(DurationMicrosecondBuilder, Units),
    Calendar(IntervalMonthDayNanoBuilder),
    List(List),
    Map(List),
    Struct(Struct),
}

/// Values that have a number of elements. Those of a map are structs of two.
pub struct List {
    pub elements: Box<Column>,
    field: FieldRef,
    ends: Vec<i32>,
    are_there: Vec<bool>,
}

pub struct Struct {
    pub fields: Named,
    pub is_variant: bool,
    are_there: Vec<bool>,
}

/// Columns that are found by their names.
pub struct Named {
    pub columns: Vec<Column>,
    pub places: HashMap<String, usize>,
    /// For the reader of JSON: where each column's value is in the object that it reads.
    pub(super) found: Vec<Option<usize>>,
    pub(super) kinds: Fields,
}

impl Named {
    pub fn new(fields: &Fields) -> Result<Self> {
        Ok(Self {
            columns: fields.iter().map(|field| Column::new(field.data_type())).collect::<Result<_>>()?,
            found: vec![None; fields.len()],
            kinds: fields.clone(),
            places: fields.iter().enumerate().map(|(at, field)| (field.name().clone(), at)).collect(),
        })
    }

    /// Adds NULL to each column but `skipped`.
    pub fn nulls(&mut self, skipped: Option<usize>) -> Result<()> {
        let mut columns = self.columns.iter_mut().enumerate().filter(|(at, _)| Some(*at) != skipped);
        columns.try_for_each(|(_, column)| column.null())
    }

    /// Arrow's types do not have the units of intervals. `declared` is a struct.
    pub fn set_units(&mut self, declared: &SparkType) {
        let SparkType::Struct(fields) = declared else { return };
        for field in fields {
            if let Some(at) = self.places.get(&field.name) {
                self.columns[*at].set_units(&field.data_type);
            }
        }
    }
}

impl List {
    fn new(field: &FieldRef) -> Result<Self> {
        Ok(Self {
            elements: Box::new(Column::new(field.data_type())?),
            field: Arc::clone(field),
            ends: vec![0],
            are_there: Vec::new(),
        })
    }

    /// The elements since the last call are one value.
    pub fn close(&mut self, is_there: bool) -> Result<()> {
        let end = i32::try_from(self.elements.len())
            .map_err(|_| ArrowError::OffsetOverflowError(self.elements.len()))?;
        self.ends.push(end);
        self.are_there.push(is_there);
        Ok(())
    }

    fn take(&mut self) -> (FieldRef, OffsetBuffer<i32>, ArrayRef, Option<NullBuffer>) {
        let ends = std::mem::replace(&mut self.ends, vec![0]);
        let elements = self.elements.finish();
        (Arc::clone(&self.field), OffsetBuffer::new(ends.into()), elements, nulls(&mut self.are_there))
    }
}

impl Struct {
    pub fn add_variant(&mut self, json: &Json) -> Result<()> {
        for (part, bytes) in self.fields.columns.iter_mut().zip(variant::encoded(json)?) {
            if let Column::Binary(values) = part {
                values.append_value(bytes);
            }
        }
        self.close(true);
        Ok(())
    }

    /// The last values of all columns are one value.
    pub fn close(&mut self, is_there: bool) {
        self.are_there.push(is_there);
    }
}

fn nulls(are_there: &mut Vec<bool>) -> Option<NullBuffer> {
    let nulls = NullBuffer::from(std::mem::take(are_there));
    (nulls.null_count() > 0).then_some(nulls)
}

impl Column {
    pub fn new(data_type: &DataType) -> Result<Self> {
        Ok(match data_type {
            DataType::Null => Self::Nothing(0),
            DataType::Boolean => Self::Boolean(BooleanBuilder::new()),
            DataType::Int8 => Self::Byte(Int8Builder::new()),
            DataType::Int16 => Self::Short(Int16Builder::new()),
            DataType::Int32 => Self::Integer(Int32Builder::new()),
            DataType::Int64 => Self::Long(Int64Builder::new()),
            DataType::Float32 => Self::Float(Float32Builder::new()),
            DataType::Float64 => Self::Double(Float64Builder::new()),
            DataType::Decimal128(precision, scale) => Self::Decimal {
                values: Decimal128Builder::new().with_data_type(data_type.clone()),
                precision: *precision,
                scale: *scale,
            },
            DataType::Utf8 => Self::Text(StringBuilder::new()),
            DataType::Binary => Self::Binary(BinaryBuilder::new()),
            DataType::Date32 => Self::Date(Date32Builder::new()),
            DataType::Time64(TimeUnit::Nanosecond) => Self::Time(Time64NanosecondBuilder::new()),
            DataType::Timestamp(TimeUnit::Microsecond, zone) => Self::Timestamp {
                values: TimestampMicrosecondBuilder::new().with_data_type(data_type.clone()),
                is_instant: zone.is_some(),
            },
            DataType::Interval(IntervalUnit::YearMonth) => {
                Self::Months(IntervalYearMonthBuilder::new(), Units::YEAR_TO_MONTH)
            }
            DataType::Duration(TimeUnit::Microsecond) => {
                Self::Micros(DurationMicrosecondBuilder::new(), Units::DAY_TO_SECOND)
            }
            DataType::Interval(IntervalUnit::MonthDayNano) => {
                Self::Calendar(IntervalMonthDayNanoBuilder::new())
            }
            DataType::List(field) => Self::List(List::new(field)?),
            DataType::Map(field, false) => Self::Map(List::new(field)?),
            DataType::Struct(fields) => Self::Struct(Struct {
                fields: Named::new(fields)?,
                is_variant: variant::is_variant(data_type),
                are_there: Vec::new(),
            }),
            other => return not_impl_err!("columns of {other} in text files"),
        })
    }

    fn set_units(&mut self, declared: &SparkType) {
        match (self, declared) {
            (Self::Months(_, units), &SparkType::YearMonthInterval { from, to })
            | (Self::Micros(_, units), &SparkType::DayTimeInterval { from, to }) => {
                *units = Units { from, to }
            }
            (Self::Struct(row), _) => row.fields.set_units(declared),
            (Self::List(list), SparkType::Array { element, .. }) => list.elements.set_units(element),
            (Self::Map(list), SparkType::Map { value, .. }) => {
                if let Self::Struct(entries) = list.elements.as_mut() {
                    entries.fields.columns.iter_mut().for_each(|part| part.set_units(value));
                }
            }
            _ => {}
        }
    }

    /// Gives the columns of intervals these units, in their order.
    pub(crate) fn take_units(&mut self, all: &mut dyn Iterator<Item = Units>) {
        match self {
            Self::Months(_, units) | Self::Micros(_, units) => *units = all.next().unwrap_or(*units),
            Self::Struct(row) => row.fields.columns.iter_mut().for_each(|column| column.take_units(all)),
            Self::List(list) | Self::Map(list) => list.elements.take_units(all),
            _ => {}
        }
    }

    /// Adds the interval or the time of day of a text, if this is a column of such values and the text is one.
    pub fn add_interval(&mut self, text: &str) -> bool {
        match self {
            Self::Time(values) => {
                crate::kernels::times::parse_time(text).map(|nanos| values.append_value(nanos)).is_some()
            }
            Self::Calendar(values) => {
                values.append_option(interval::parse_calendar(text));
                true
            }
            Self::Months(values, units) => {
                let months = interval::parse(text, *units).and_then(|months| i32::try_from(months).ok());
                months.map(|months| values.append_value(months)).is_some()
            }
            Self::Micros(values, units) => {
                interval::parse(text, *units).map(|micros| values.append_value(micros)).is_some()
            }
            _ => false,
        }
    }

    fn len(&self) -> usize {
        use arrow::array::ArrayBuilder;
        match self {
            Self::Nothing(length) => *length,
            Self::Boolean(values) => values.len(),
            Self::Byte(values) => values.len(),
            Self::Short(values) => values.len(),
            Self::Integer(values) => values.len(),
            Self::Long(values) => values.len(),
            Self::Float(values) => values.len(),
            Self::Double(values) => values.len(),
            Self::Decimal { values, .. } => values.len(),
            Self::Text(values) => values.len(),
            Self::Binary(values) => values.len(),
            Self::Date(values) => values.len(),
            Self::Time(values) => values.len(),
            Self::Calendar(values) => values.len(),
            Self::Months(values, _) => values.len(),
            Self::Micros(values, _) => values.len(),
            Self::Timestamp { values, .. } => values.len(),
            Self::List(list) | Self::Map(list) => list.are_there.len(),
            Self::Struct(row) => row.are_there.len(),
        }
    }

    #[inline]
    pub fn null(&mut self) -> Result<()> {
        match self {
            Self::Nothing(length) => *length += 1,
            Self::Boolean(values) => values.append_null(),
            Self::Byte(values) => values.append_null(),
            Self::Short(values) => values.append_null(),
            Self::Integer(values) => values.append_null(),
            Self::Long(values) => values.append_null(),
            Self::Float(values) => values.append_null(),
            Self::Double(values) => values.append_null(),
            Self::Decimal { values, .. } => values.append_null(),
            Self::Text(values) => values.append_null(),
            Self::Binary(values) => values.append_null(),
            Self::Date(values) => values.append_null(),
            Self::Time(values) => values.append_null(),
            Self::Calendar(values) => values.append_null(),
            Self::Months(values, _) => values.append_null(),
            Self::Micros(values, _) => values.append_null(),
            Self::Timestamp { values, .. } => values.append_null(),
            Self::List(list) | Self::Map(list) => list.close(false)?,
            Self::Struct(row) => {
                row.fields.columns.iter_mut().try_for_each(Self::null)?;
                row.close(false);
            }
        }
        Ok(())
    }

    /// What it has so far; it goes on empty.
    pub fn finish(&mut self) -> ArrayRef {
        match self {
            Self::Nothing(length) => Arc::new(NullArray::new(std::mem::take(length))),
            Self::Boolean(values) => Arc::new(values.finish()),
            Self::Byte(values) => Arc::new(values.finish()),
            Self::Short(values) => Arc::new(values.finish()),
            Self::Integer(values) => Arc::new(values.finish()),
            Self::Long(values) => Arc::new(values.finish()),
            Self::Float(values) => Arc::new(values.finish()),
            Self::Double(values) => Arc::new(values.finish()),
            Self::Decimal { values, .. } => Arc::new(values.finish()),
            Self::Text(values) => Arc::new(values.finish()),
            Self::Binary(values) => Arc::new(values.finish()),
            Self::Date(values) => Arc::new(values.finish()),
            Self::Time(values) => Arc::new(values.finish()),
            Self::Calendar(values) => Arc::new(values.finish()),
            Self::Months(values, _) => Arc::new(values.finish()),
            Self::Micros(values, _) => Arc::new(values.finish()),
            Self::Timestamp { values, .. } => Arc::new(values.finish()),
            Self::List(list) => {
                let (field, ends, elements, nulls) = list.take();
                Arc::new(ListArray::new(field, ends, elements, nulls))
            }
            Self::Map(list) => {
                let (field, ends, elements, nulls) = list.take();
                let entries = elements.as_any().downcast_ref::<StructArray>().cloned();
                let entries = entries.unwrap_or_else(|| StructArray::new_empty_fields(elements.len(), None));
                Arc::new(MapArray::new(field, ends, entries, nulls, false))
            }
            Self::Struct(row) => {
                let columns = row.fields.columns.iter_mut().map(Self::finish).collect();
                let (length, nulls) = (row.are_there.len(), nulls(&mut row.are_there));
                match row.fields.kinds.is_empty() {
                    true => Arc::new(StructArray::new_empty_fields(length, nulls)),
                    false => Arc::new(StructArray::new(row.fields.kinds.clone(), columns, nulls)),
                }
            }
        }
    }
}
