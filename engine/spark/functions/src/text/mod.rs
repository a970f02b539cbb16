//! The text of values, as `CAST(… AS STRING)` and `show()` write them.

pub(crate) mod hive;
pub mod number;
pub(crate) mod printable;

use crate::error::{Result, engine};
use crate::time::interval::{self, Units};
use crate::time::{write, zone::Zone};
use arrow::array::*;
use arrow::datatypes::*;
use firesteel_spark_tree::DataType as Spark;
use number::whole;

/// Where texts differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Style {
    Cast,
    /// Before ANSI mode, decimals had exponents.
    LegacyCast,
    /// `show()`: `NULL` inside, too, and bytes as `[61 62]`.
    Shown,
}

/// `spark.sql.binaryOutputStyle`: how `show()` and `to_csv` write bytes.
#[derive(Debug, Clone, Copy, Default)]
enum BinaryStyle {
    #[default]
    HexDiscrete,
    Hex,
    Base64,
    Basic,
    Utf8,
}

/// What settings change in the text of values.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Spelling {
    binary: BinaryStyle,
    /// Casts write maps and structs in square brackets, and leave NULLs in them out.
    is_legacy: bool,
}

impl Spelling {
    pub fn of(call: &crate::call::Call<'_>) -> Self {
        let binary = match call.setting("spark.sql.binaryOutputStyle") {
            Some("hex") => BinaryStyle::Hex,
            Some("base64") => BinaryStyle::Base64,
            Some("basic") => BinaryStyle::Basic,
            Some("utf-8" | "utf8") => BinaryStyle::Utf8,
            _ => BinaryStyle::HexDiscrete,
        };
        Self { binary, is_legacy: call.is_on("spark.sql.legacy.castComplexTypesToString.enabled") }
    }

    fn bytes(self, bytes: &[u8]) -> String {
        let each = |text: fn(&u8) -> String, separator| {
            format!("[{}]", bytes.iter().map(text).collect::<Vec<_>>().join(separator))
        };
        match self.binary {
            BinaryStyle::HexDiscrete => each(|byte| format!("{byte:02X}"), " "),
            BinaryStyle::Basic => each(|byte| byte.cast_signed().to_string(), ", "),
            BinaryStyle::Hex => data_encoding::HEXUPPER.encode(bytes),
            BinaryStyle::Base64 => data_encoding::BASE64_NOPAD.encode(bytes),
            BinaryStyle::Utf8 => String::from_utf8_lossy(bytes).into_owned(),
        }
    }
}

/// An array as text, row by row.
pub(crate) struct Cells<'a> {
    column: Kind<'a>,
    nulls: Option<&'a arrow::buffer::NullBuffer>,
    style: Style,
    spelling: Spelling,
}

enum Kind<'a> {
    Null,
    Boolean(&'a BooleanArray),
    Byte(&'a Int8Array),
    Short(&'a Int16Array),
    Integer(&'a Int32Array),
    Long(&'a Int64Array),
    Float(&'a Float32Array),
    Double(&'a Float64Array),
    Decimal(&'a Decimal128Array, i8),
    Text(&'a StringArray),
    Binary(&'a BinaryArray),
    Date(&'a Date32Array),
    Time(&'a Time64NanosecondArray),
    Instant(&'a TimestampMicrosecondArray, Zone),
    Months(&'a IntervalYearMonthArray, Units),
    Micros(&'a DurationMicrosecondArray, Units),
    Calendar(&'a IntervalMonthDayNanoArray),
    List(&'a ListArray, Box<Cells<'a>>),
    Map(&'a MapArray, Box<Cells<'a>>, Box<Cells<'a>>),
    Struct(Vec<Cells<'a>>),
    /// Of `pyspark.ml`: whether it is dense, and a sparse one's size and indices, and the values.
    Vector(&'a Int8Array, Vec<Cells<'a>>),
    /// Variants, as JSON.
    Written(Vec<String>),
}

impl<'a> Cells<'a> {
    /// `units` are those of the intervals in the type, in their order there ([`interval_units`]).
    pub fn new(
        array: &'a dyn Array,
        style: Style,
        zone: &Zone,
        units: &mut dyn Iterator<Item = Units>,
    ) -> Result<Self> {
        let mut inner = |array: &'a ArrayRef| Self::new(array.as_ref(), style, zone, units);
        let column = match array.data_type() {
            DataType::Null => Kind::Null,
            DataType::Boolean => Kind::Boolean(array.as_boolean()),
            DataType::Int8 => Kind::Byte(array.as_primitive()),
            DataType::Int16 => Kind::Short(array.as_primitive()),
            DataType::Int32 => Kind::Integer(array.as_primitive()),
            DataType::Int64 => Kind::Long(array.as_primitive()),
            DataType::Float32 => Kind::Float(array.as_primitive()),
            DataType::Float64 => Kind::Double(array.as_primitive()),
            DataType::Decimal128(_, scale) => Kind::Decimal(array.as_primitive(), *scale),
            DataType::Utf8 => Kind::Text(array.as_string()),
            DataType::Binary => Kind::Binary(array.as_binary()),
            DataType::Date32 => Kind::Date(array.as_primitive()),
            DataType::Time64(TimeUnit::Nanosecond) => Kind::Time(array.as_primitive()),
            DataType::Timestamp(TimeUnit::Microsecond, at) => {
                Kind::Instant(array.as_primitive(), if at.is_some() { *zone } else { Zone::UTC })
            }
            DataType::Interval(IntervalUnit::YearMonth) => {
                Kind::Months(array.as_primitive(), units.next().unwrap_or(Units::YEAR_TO_MONTH))
            }
            DataType::Duration(TimeUnit::Microsecond) => {
                Kind::Micros(array.as_primitive(), units.next().unwrap_or(Units::DAY_TO_SECOND))
            }
            DataType::Interval(IntervalUnit::MonthDayNano) => Kind::Calendar(array.as_primitive()),
            DataType::List(_) => {
                let list = array.as_list::<i32>();
                Kind::List(list, Box::new(inner(list.values())?))
            }
            DataType::Map(..) => {
                let map = array.as_map();
                Kind::Map(map, Box::new(inner(map.keys())?), Box::new(inner(map.values())?))
            }
            kind if crate::variant::is_variant(kind) => {
                let json = |row| {
                    crate::variant::read(array, row)?.map_or(Ok(String::new()), |value| value.json(zone))
                };
                Kind::Written((0..array.len()).map(json).collect::<Result<_>>()?)
            }
            DataType::Struct(fields) if is_vector(fields) => {
                let parts = array.as_struct().columns();
                Kind::Vector(parts[0].as_primitive(), parts[1..].iter().map(inner).collect::<Result<_>>()?)
            }
            DataType::Struct(_) => {
                Kind::Struct(array.as_struct().columns().iter().map(inner).collect::<Result<_>>()?)
            }
            other => return Err(engine(format!("no text of {other}"))),
        };
        Ok(Self { column, nulls: array.nulls(), style, spelling: Spelling::default() })
    }

    pub fn spelled(mut self, spelling: Spelling) -> Self {
        self.set_spelling(Spelling {
            is_legacy: spelling.is_legacy && self.style != Style::Shown,
            ..spelling
        });
        self
    }

    fn set_spelling(&mut self, spelling: Spelling) {
        self.spelling = spelling;
        match &mut self.column {
            Kind::List(_, items) => items.set_spelling(spelling),
            Kind::Map(_, keys, values) => {
                [keys, values].into_iter().for_each(|cells| cells.set_spelling(spelling))
            }
            Kind::Struct(fields) => fields.iter_mut().for_each(|cells| cells.set_spelling(spelling)),
            _ => {}
        }
    }

    /// Writes a part of a list, a map or a struct, behind `gap`.
    fn write_part(&self, row: usize, gap: &str, out: &mut String) {
        if !(self.spelling.is_legacy && self.is_null(row)) {
            out.push_str(gap);
            self.write(row, out);
        }
    }

    pub fn is_null(&self, row: usize) -> bool {
        matches!(self.column, Kind::Null) || self.nulls.is_some_and(|nulls| nulls.is_null(row))
    }

    /// Writes a value; `null` where there is none.
    pub fn write(&self, row: usize, out: &mut String) {
        if self.is_null(row) {
            out.push_str(if self.style == Style::Shown { "NULL" } else { "null" });
            return;
        }
        let braces = if self.spelling.is_legacy { ('[', ']') } else { ('{', '}') };
        match &self.column {
            Kind::Null => {}
            Kind::Written(texts) => out.push_str(&texts[row]),
            Kind::Boolean(a) => out.push_str(if a.value(row) { "true" } else { "false" }),
            Kind::Byte(a) => whole(a.value(row), out),
            Kind::Short(a) => whole(a.value(row), out),
            Kind::Integer(a) => whole(a.value(row), out),
            Kind::Long(a) => whole(a.value(row), out),
            Kind::Float(a) => number::float(a.value(row), out),
            Kind::Double(a) => number::double(a.value(row), out),
            Kind::Decimal(a, scale) if self.style == Style::LegacyCast => {
                number::decimal_with_exponent(a.value(row), *scale, out);
            }
            Kind::Decimal(a, scale) => number::decimal(a.value(row), *scale, out),
            Kind::Text(a) => out.push_str(a.value(row)),
            Kind::Binary(a) if self.style == Style::Shown => out.push_str(&self.spelling.bytes(a.value(row))),
            Kind::Binary(a) => out.push_str(&crate::formats::bytes::lossy(a.value(row))),
            Kind::Date(a) => write::date(i64::from(a.value(row)), out),
            Kind::Time(a) => write::time(a.value(row) / 1_000, out),
            Kind::Instant(a, zone) => write::timestamp(zone.local(a.value(row)), out),
            Kind::Months(a, units) => interval::write_months(a.value(row), *units, out),
            Kind::Micros(a, units) => interval::write_micros(a.value(row), *units, out),
            Kind::Calendar(a) => interval::write_calendar(a.value(row), out),
            Kind::List(a, items) => {
                let offsets = a.value_offsets();
                let items = (offsets[row] as usize..offsets[row + 1] as usize).map(|at| (items.as_ref(), at));
                list(items, ('[', ']'), out);
            }
            Kind::Map(a, keys, values) => {
                let offsets = a.value_offsets();
                out.push(braces.0);
                for (index, at) in (offsets[row] as usize..offsets[row + 1] as usize).enumerate() {
                    out.push_str(if index == 0 { "" } else { ", " });
                    keys.write(at, out);
                    out.push_str(" ->");
                    values.write_part(at, " ", out);
                }
                out.push(braces.1);
            }
            Kind::Vector(is_dense, parts) => {
                let mut text = String::new();
                match is_dense.value(row) {
                    1 => parts[2].write(row, &mut text),
                    _ => list(parts.iter().map(|part| (part, row)), ('(', ')'), &mut text),
                }
                out.extend(text.split(' '));
            }
            Kind::Struct(columns) => list(columns.iter().map(|column| (column, row)), braces, out),
        }
    }
}

const VECTOR_FIELDS: [&str; 4] = ["type", "size", "indices", "values"];

/// The type with other names in those structs that only look like vectors, if it has any. Texts of structs have no names.
pub(crate) fn unlike_vectors(data_type: &Spark) -> Option<Spark> {
    fn rename(data_type: &mut Spark) {
        match data_type {
            Spark::Array { element, .. } => rename(element),
            Spark::Map { key, value, .. } => [key, value].into_iter().for_each(|part| rename(part)),
            Spark::Struct(fields) => {
                if fields.iter().map(|field| &field.name).eq(VECTOR_FIELDS) {
                    "kind".clone_into(&mut fields[0].name);
                }
                fields.iter_mut().for_each(|field| rename(&mut field.data_type));
            }
            _ => {}
        }
    }
    let mut renamed = data_type.clone();
    rename(&mut renamed);
    (renamed != *data_type).then_some(renamed)
}

/// Arrow's types do not say what Python makes of a struct: see [`unlike_vectors`].
fn is_vector(fields: &Fields) -> bool {
    fields.iter().map(|field| field.name()).eq(VECTOR_FIELDS)
        && *fields[0].data_type() == DataType::Int8
        && matches!(fields[3].data_type(), DataType::List(item) if *item.data_type() == DataType::Float64)
}

fn list<'a, 'b: 'a>(
    cells: impl Iterator<Item = (&'a Cells<'b>, usize)>,
    (open, close): (char, char),
    out: &mut String,
) {
    out.push(open);
    for (index, (cells, row)) in cells.enumerate() {
        out.push_str(if index == 0 { "" } else { "," });
        cells.write_part(row, if index == 0 { "" } else { " " }, out);
    }
    out.push(close);
}

/// The units of the intervals in a type, as text that travels: Arrow's types do not tell them.
pub(crate) fn interval_units(data_type: &Spark) -> String {
    fn collect(data_type: &Spark, found: &mut Vec<String>) {
        match data_type {
            Spark::YearMonthInterval { from, to } | Spark::DayTimeInterval { from, to } => {
                found.push(format!("{}-{}", from.name(), to.name()));
            }
            Spark::Array { element, .. } => collect(element, found),
            Spark::Map { key, value, .. } => {
                collect(key, found);
                collect(value, found);
            }
            Spark::Struct(fields) => fields.iter().for_each(|field| collect(&field.data_type, found)),
            Spark::UserDefined(own) => collect(&own.stored, found),
            _ => {}
        }
    }
    let mut found = Vec::new();
    collect(data_type, &mut found);
    found.join(",")
}

/// The units that [`interval_units`] wrote.
pub(crate) fn read_units(text: &str) -> impl Iterator<Item = Units> + '_ {
    text.split(',').filter_map(|units| {
        let (from, to) = units.split_once('-')?;
        Some(Units { from: interval::unit(from)?, to: interval::unit(to)? })
    })
}
