//! Rows as JSON, one object a line.

use super::values::{Formatter, formatter, type_at};
use crate::Files;
use crate::options::{flag, line_separator};
use crate::patterns::{self, Clock, Patterns};
use arrow::array::{Array, ArrayRef, AsArray, StructArray};
use arrow::buffer::NullBuffer;
use arrow::datatypes::DataType as Arrow;
use arrow::record_batch::RecordBatch;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use datafusion::error::Result;
use firesteel_sources::columnar::evolve;
use firesteel_spark_functions::formats::variant;
use firesteel_spark_functions::json::{as_ascii, quote, quote_unless_finite, quoted};
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Writing {
    /// Fields that are NULL are left out.
    ignores_nulls: bool,
    line_end: String,
    patterns: Patterns,
    /// Other characters are escaped.
    #[serde(default)]
    is_ascii: bool,
    #[serde(default)]
    is_pretty: bool,
    #[serde(default)]
    sorts_keys: bool,
}

impl Writing {
    pub fn of(options: &Options, files: &Files<'_>) -> Result<Self, Condition> {
        let ignores_nulls = files.flag("spark.sql.jsonGenerator.ignoreNullFields", true);
        Ok(Self {
            ignores_nulls: flag(options, "ignorenullfields", ignores_nulls)?,
            line_end: line_separator(options)?.unwrap_or_else(|| "\n".to_owned()),
            patterns: patterns::given(options, files)?,
            is_ascii: flag(options, "writenonasciicharacterascodepoint", false)?,
            is_pretty: flag(options, "pretty", false)?,
            sorts_keys: flag(options, "sortkeys", false)?,
        })
    }

    pub fn rows(&self, rows: &RecordBatch, columns: &[Field], out: &mut String) -> Result<()> {
        let (clock, rows) = (self.patterns.clock(), StructArray::from(rows.clone()));
        let objects = self.column(&rows, &DataType::Struct(columns.to_vec()), &clock)?;
        let mut writer = Writer { options: self, clock: &clock, depth: 0, out };
        for row in 0..rows.len() {
            let start = writer.out.len();
            writer.value(&objects, row)?;
            if self.is_ascii {
                let escaped = as_ascii(&writer.out[start..]);
                writer.out.replace_range(start.., &escaped);
            }
            writer.out.push_str(&self.line_end);
        }
        Ok(())
    }

    /// A member's name with its colon.
    fn label(&self, name: &str) -> String {
        let mut label = String::new();
        quote(name, &mut label);
        label + if self.is_pretty { " : " } else { ":" }
    }

    fn column<'a>(&self, array: &'a dyn Array, data_type: &DataType, clock: &'a Clock) -> Result<Column<'a>> {
        let (fields, inner) = match data_type {
            DataType::Struct(fields) => (fields.as_slice(), &DataType::Null),
            DataType::Array { element: inner, .. } | DataType::Map { value: inner, .. } => {
                (&[][..], inner.as_ref())
            }
            _ => (&[][..], &DataType::Null),
        };
        let shape = match array.data_type() {
            _ if *data_type == DataType::Variant => Shape::Variant(array),
            Arrow::Struct(own) => {
                let mut order: Vec<usize> = (0..own.len()).collect();
                if self.sorts_keys {
                    order.sort_by_key(|at| own[*at].name());
                }
                let member = |at: usize| {
                    Ok((
                        self.label(own[at].name()),
                        self.column(array.as_struct().column(at), type_at(fields, at), clock)?,
                    ))
                };
                Shape::Struct(order.into_iter().map(member).collect::<Result<_>>()?)
            }
            Arrow::List(_) => {
                let lists = array.as_list::<i32>();
                Shape::List(lists.offsets(), Box::new(self.column(lists.values(), inner, clock)?))
            }
            Arrow::Map(..) => {
                let (maps, keys) = (array.as_map(), array.as_map().keys());
                // Spark writes the numbers that it holds for dates and times.
                let keys = match keys.data_type() {
                    Arrow::Date32 | Arrow::Interval(_) => evolve(keys, &Arrow::Int32, true)?,
                    Arrow::Timestamp(..) | Arrow::Duration(_) => evolve(keys, &Arrow::Int64, true)?,
                    _ => Arc::clone(keys),
                };
                Shape::Map(maps.offsets(), keys, Box::new(self.column(maps.values(), inner, clock)?))
            }
            Arrow::Binary => Shape::Quoted(Box::new(move |row, out| {
                STANDARD.encode_string(array.as_binary::<i32>().value(row), out)
            })),
            Arrow::BinaryView => Shape::Quoted(Box::new(move |row, out| {
                STANDARD.encode_string(array.as_binary_view().value(row), out)
            })),
            own if own.is_numeric() || *own == Arrow::Boolean => {
                Shape::Bare(formatter(array, data_type, clock)?)
            }
            _ => Shape::Quoted(formatter(array, data_type, clock)?),
        };
        Ok(Column { nulls: array.logical_nulls(), shape })
    }
}

struct Column<'a> {
    nulls: Option<NullBuffer>,
    shape: Shape<'a>,
}

enum Shape<'a> {
    Bare(Formatter<'a>),
    Quoted(Formatter<'a>),
    Variant(&'a dyn Array),
    /// Each member with its label.
    Struct(Vec<(String, Column<'a>)>),
    /// Offsets and elements.
    List(&'a [i32], Box<Column<'a>>),
    /// Offsets, keys and values.
    Map(&'a [i32], ArrayRef, Box<Column<'a>>),
}

impl Column<'_> {
    #[inline]
    fn is_null(&self, row: usize) -> bool {
        self.nulls.as_ref().is_some_and(|nulls| nulls.is_null(row))
    }
}

struct Writer<'a> {
    options: &'a Writing,
    clock: &'a Clock,
    /// How many objects are open.
    depth: usize,
    out: &'a mut String,
}

impl Writer<'_> {
    /// Each member is a label, and a column with the row of its value.
    fn object<'c>(
        &mut self,
        members: impl Iterator<Item = (impl AsRef<str>, &'c Column<'c>, usize)>,
    ) -> Result<()> {
        let mut before = '{';
        self.depth += 1;
        for (label, column, row) in members {
            self.out.push(std::mem::replace(&mut before, ','));
            self.new_line();
            self.out.push_str(label.as_ref());
            self.value(column, row)?;
        }
        self.depth -= 1;
        match before {
            '{' => self.out.push_str(if self.options.is_pretty { "{ " } else { "{" }),
            _ => self.new_line(),
        }
        self.out.push('}');
        Ok(())
    }

    #[inline]
    fn new_line(&mut self) {
        if self.options.is_pretty {
            self.out.push('\n');
            self.out.extend(std::iter::repeat_n("  ", self.depth));
        }
    }

    fn value(&mut self, column: &Column<'_>, row: usize) -> Result<()> {
        let (options, start) = (self.options, self.out.len());
        let elements = |offsets: &[i32]| offsets[row] as usize..offsets[row + 1] as usize;
        match &column.shape {
            _ if column.is_null(row) => self.out.push_str("null"),
            Shape::Bare(write) => {
                write(row, self.out);
                quote_unless_finite(start, self.out);
            }
            Shape::Quoted(write) => quoted(self.out, |out| write(row, out)),
            Shape::Variant(array) => self.out.push_str(&variant::json_text(*array, row, &self.clock.zone)?),
            Shape::Struct(members) => {
                let members =
                    members.iter().filter(|(_, member)| !(options.ignores_nulls && member.is_null(row)));
                self.object(members.map(|(label, member)| (label, member, row)))?;
            }
            Shape::List(offsets, values) => {
                let space = options.is_pretty.then_some(' ');
                self.out.push('[');
                for (index, at) in elements(offsets).enumerate() {
                    self.out.extend((index > 0).then_some(',').into_iter().chain(space));
                    self.value(values, at)?;
                }
                self.out.extend(space.into_iter().chain([']']));
            }
            Shape::Map(offsets, keys, values) => {
                let write = formatter(keys, &DataType::Null, self.clock)?;
                let mut names: Vec<_> = elements(offsets).map(|at| (String::new(), at)).collect();
                names.iter_mut().for_each(|(name, at)| write(*at, name));
                if options.sorts_keys {
                    names.sort();
                }
                self.object(names.iter().map(|(name, at)| (options.label(name), &**values, *at)))?;
            }
        }
        Ok(())
    }
}
