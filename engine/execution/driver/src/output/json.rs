//! Values as JSON: the names of an object are all different, and a number that JSON has not is a text, as Spark writes it.

use arrow::array::{
    Array, ArrayRef, ArrowPrimitiveType, AsArray, MapArray, PrimitiveArray, RecordBatch, StringArray,
};
use arrow::datatypes::{DataType, FieldRef, Fields, Float16Type, Float32Type, Float64Type};
use arrow::error::ArrowError;
use arrow::json::writer::{Encoder, EncoderFactory, EncoderOptions, NullableEncoder, make_encoder};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, LazyLock};

static OPTIONS: LazyLock<EncoderOptions> = LazyLock::new(|| {
    EncoderOptions::default().with_explicit_nulls(true).with_encoder_factory(Arc::new(Exceptions))
});
static PLAIN: LazyLock<EncoderOptions> = LazyLock::new(EncoderOptions::default);

/// One object per row and line.
pub fn write_rows(batch: &RecordBatch, out: &mut Vec<u8>) -> Result<(), ArrowError> {
    let schema = batch.schema_ref();
    let mut rows = Object::new(schema.fields(), batch.columns(), &OPTIONS)?;
    for row in 0..batch.num_rows() {
        rows.encode(row, out);
        out.push(b'\n');
    }
    Ok(())
}

/// The values of a column, for a place that takes text alone.
pub fn values<'a>(field: &'a FieldRef, column: &'a ArrayRef) -> Result<NullableEncoder<'a>, ArrowError> {
    make_encoder(field, column, &OPTIONS)
}

/// A program that reads an object sees the last of two members of one name: so the first column keeps its name, others get `name_1`,
/// `name_2` and so on, as far as no column has that name.
pub fn distinct(fields: &Fields) -> Vec<String> {
    let mut taken: HashSet<String> = fields.iter().map(|field| field.name().clone()).collect();
    let mut copies: HashMap<&str, usize> = HashMap::new();
    let mut names = Vec::with_capacity(fields.len());
    for field in fields {
        let original = field.name().as_str();
        let copy = copies.entry(original).and_modify(|copy| *copy += 1).or_default();
        names.push(match *copy {
            0 => original.to_owned(),
            _ => loop {
                let name = format!("{original}_{copy}");
                if taken.insert(name.clone()) {
                    break name;
                }
                *copy += 1;
            },
        });
    }
    names
}

/// What is written otherwise than Arrow would.
#[derive(Debug)]
struct Exceptions;

impl EncoderFactory for Exceptions {
    fn make_default_encoder<'a>(
        &self,
        field: &'a FieldRef,
        array: &'a dyn Array,
        options: &'a EncoderOptions,
    ) -> Result<Option<NullableEncoder<'a>>, ArrowError> {
        let encoder: Box<dyn Encoder + 'a> = match array.data_type() {
            DataType::Struct(fields) => Box::new(Object::new(fields, array.as_struct().columns(), options)?),
            DataType::Map(..) => Box::new(Map::new(array.as_map(), options)?),
            // Arrow would show the items the list's field, which lacks their extension type.
            DataType::List(item) if !Arc::ptr_eq(item, field) => {
                return make_encoder(item, array, options).map(Some);
            }
            DataType::Utf8 if field.extension_type_name() == Some("arrow.json") => {
                Box::new(Embedded(array.as_string()))
            }
            DataType::Float16 => Box::new(Floats::<Float16Type>::new(field, array)?),
            DataType::Float32 => Box::new(Floats::<Float32Type>::new(field, array)?),
            DataType::Float64 => Box::new(Floats::<Float64Type>::new(field, array)?),
            _ => return Ok(None),
        };
        Ok(Some(NullableEncoder::new(encoder, array.nulls().cloned())))
    }
}

struct Object<'a> {
    /// With `"name":` before each.
    members: Vec<(Vec<u8>, NullableEncoder<'a>)>,
}

impl<'a> Object<'a> {
    fn new(
        fields: &'a Fields,
        columns: &'a [ArrayRef],
        options: &'a EncoderOptions,
    ) -> Result<Self, ArrowError> {
        let members = distinct(fields).into_iter().zip(fields).zip(columns).map(|((name, field), column)| {
            let mut key = serde_json::to_vec(&name).map_err(|e| ArrowError::JsonError(e.to_string()))?;
            key.push(b':');
            Ok((key, make_encoder(field, column, options)?))
        });
        Ok(Self { members: members.collect::<Result<_, ArrowError>>()? })
    }
}

impl Encoder for Object<'_> {
    fn encode(&mut self, row: usize, out: &mut Vec<u8>) {
        out.push(b'{');
        for (n, (key, values)) in self.members.iter_mut().enumerate() {
            if n > 0 {
                out.push(b',');
            }
            out.extend_from_slice(key);
            value_or_null(values, row, out);
        }
        out.push(b'}');
    }
}

/// An object. Keys of any type become its names.
struct Map<'a> {
    offsets: &'a [i32],
    keys: NullableEncoder<'a>,
    values: NullableEncoder<'a>,
}

impl<'a> Map<'a> {
    fn new(map: &'a MapArray, options: &'a EncoderOptions) -> Result<Self, ArrowError> {
        let fields = map.entries().fields();
        Ok(Self {
            offsets: map.value_offsets(),
            keys: make_encoder(&fields[0], map.keys(), options)?,
            values: make_encoder(&fields[1], map.values(), options)?,
        })
    }
}

impl Encoder for Map<'_> {
    fn encode(&mut self, row: usize, out: &mut Vec<u8>) {
        out.push(b'{');
        for (n, entry) in (self.offsets[row] as usize..self.offsets[row + 1] as usize).enumerate() {
            if n > 0 {
                out.push(b',');
            }

            let start = out.len();
            self.keys.encode(entry, out);
            if out.get(start) != Some(&b'"') {
                let name = serde_json::Value::from(String::from_utf8_lossy(&out.split_off(start)));
                out.extend_from_slice(name.to_string().as_bytes());
            }

            out.push(b':');
            value_or_null(&mut self.values, entry, out);
        }
        out.push(b'}');
    }
}

/// Texts that are JSON already.
struct Embedded<'a>(&'a StringArray);

impl Encoder for Embedded<'_> {
    fn encode(&mut self, row: usize, out: &mut Vec<u8>) {
        out.extend_from_slice(self.0.value(row).as_bytes());
    }
}

fn value_or_null(values: &mut NullableEncoder<'_>, row: usize, out: &mut Vec<u8>) {
    match values.is_null(row) {
        true => out.extend_from_slice(b"null"),
        false => values.encode(row, out),
    }
}

struct Floats<'a, T: ArrowPrimitiveType> {
    values: &'a PrimitiveArray<T>,
    finite: NullableEncoder<'a>,
}

impl<'a, T: ArrowPrimitiveType> Floats<'a, T> {
    fn new(field: &'a FieldRef, array: &'a dyn Array) -> Result<Self, ArrowError> {
        Ok(Self { values: array.as_primitive(), finite: make_encoder(field, array, &PLAIN)? })
    }
}

impl<T: ArrowPrimitiveType<Native: Into<f64>>> Encoder for Floats<'_, T> {
    fn encode(&mut self, row: usize, out: &mut Vec<u8>) {
        let value: f64 = self.values.value(row).into();
        match value {
            _ if value.is_finite() => self.finite.encode(row, out),
            f64::INFINITY => out.extend_from_slice(b"\"Infinity\""),
            f64::NEG_INFINITY => out.extend_from_slice(b"\"-Infinity\""),
            _ => out.extend_from_slice(b"\"NaN\""),
        }
    }
}
