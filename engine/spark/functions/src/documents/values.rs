//! A column that is about to be written as JSON, CSV or XML.

use super::options::DocumentOptions;
use crate::call::Call;
use crate::error::Result;
use crate::text::{Cells, Spelling, Style};
use crate::time::interval::Units;
use crate::time::pattern::Pattern;
use arrow::array::{Array, AsArray};
use arrow::buffer::NullBuffer;
use arrow::datatypes::{DataType, Date32Type, TimestampMicrosecondType};
use std::ops::Range;

pub(super) struct Values<'a> {
    pub array: &'a dyn Array,
    pub shape: Shape<'a>,
    pub data_type: &'a DataType,
    nulls: Option<NullBuffer>,
    writer: &'a Writer,
}

pub(super) enum Shape<'a> {
    Scalar(Cells<'a>),
    List(Box<Values<'a>>),
    Map(Box<[Values<'a>; 2]>),
    Struct(Vec<(&'a str, Values<'a>)>),
}

/// How scalars are written.
pub(super) struct Writer {
    pub options: DocumentOptions,
    patterns: [Pattern; 3],
    spelling: Spelling,
}

impl Writer {
    pub fn of(call: &Call<'_>) -> Result<Self> {
        let options = DocumentOptions::of(call)?;
        Ok(Self { patterns: options.write_patterns()?, options, spelling: Spelling::of(call) })
    }

    pub fn values<'a>(&'a self, array: &'a dyn Array) -> Result<Values<'a>> {
        self.with_units(array, &mut self.options.units.iter().copied())
    }

    fn with_units<'a>(
        &'a self,
        array: &'a dyn Array,
        units: &mut dyn Iterator<Item = Units>,
    ) -> Result<Values<'a>> {
        let shape = match array.data_type() {
            DataType::List(_) => {
                Shape::List(Box::new(self.with_units(array.as_list::<i32>().values().as_ref(), units)?))
            }
            DataType::Map(..) => {
                let keys = self.with_units(array.as_map().keys().as_ref(), units)?;
                Shape::Map(Box::new([keys, self.with_units(array.as_map().values().as_ref(), units)?]))
            }
            DataType::Struct(fields) if !crate::variant::is_variant(array.data_type()) => {
                let mut parts = Vec::with_capacity(fields.len());
                for (field, column) in fields.iter().zip(array.as_struct().columns()) {
                    parts.push((field.name().as_str(), self.with_units(column.as_ref(), units)?));
                }
                Shape::Struct(parts)
            }
            data_type => {
                let style = if *data_type == DataType::Binary { Style::Shown } else { Style::LegacyCast };
                Shape::Scalar(Cells::new(array, style, &self.options.zone, units)?.spelled(self.spelling))
            }
        };
        Ok(Values { array, shape, data_type: array.data_type(), nulls: array.logical_nulls(), writer: self })
    }
}

impl Values<'_> {
    pub fn is_null(&self, row: usize) -> bool {
        self.nulls.as_ref().is_some_and(|nulls| nulls.is_null(row))
    }

    /// Where the elements of a list or the entries of a map are.
    pub fn range(&self, row: usize) -> Range<usize> {
        let offsets = match self.array.as_list_opt::<i32>() {
            Some(lists) => lists.value_offsets(),
            None => self.array.as_map().value_offsets(),
        };
        offsets[row] as usize..offsets[row + 1] as usize
    }

    /// The text of a scalar.
    pub fn text(&self, row: usize) -> String {
        let mut text = String::new();
        self.write(row, &mut text);
        text
    }

    pub fn write(&self, row: usize, out: &mut String) {
        let ([date, timestamp, ntz], options) = (&self.writer.patterns, &self.writer.options);
        let micros = || self.array.as_primitive::<TimestampMicrosecondType>().value(row);
        match (self.data_type, &self.shape) {
            (DataType::Date32, _) => date.write_date(self.array.as_primitive::<Date32Type>().value(row), out),
            (DataType::Timestamp(_, Some(_)), _) => {
                timestamp.write(micros(), &options.zone, &options.zone_id, out)
            }
            (DataType::Timestamp(_, None), _) => ntz.write_local(micros(), out),
            (_, Shape::Scalar(cells)) => cells.write(row, out),
            _ => {}
        }
    }
}
