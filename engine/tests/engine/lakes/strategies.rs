//! Random values, types and damage.

use firesteel_lake::Datum;
use firesteel_spark_tree::{DataType, Field};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::{Value as Json, json};

/// Seeded values without shrinking, for async tests whose cases share a table.
pub fn samples<S: Strategy>(strategy: S, count: usize) -> Vec<S::Value> {
    vec(strategy, count).new_tree(&mut TestRunner::default()).unwrap().current()
}

/// Blanks are ignored.
pub fn hex(text: &str) -> Vec<u8> {
    let digits = text.replace(' ', "");
    (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap()).collect()
}

pub fn text(chars_max: usize) -> impl Strategy<Value = String> + Clone {
    vec(any::<char>(), 0..=chars_max).prop_map(String::from_iter)
}

/// Signed, of so many bits at most. Each length is as likely as another, and the extremes are frequent.
pub fn integer(bits: u32) -> impl Strategy<Value = i64> + Clone {
    let full = prop_oneof![4 => any::<i64>(), 1 => Just(i64::MIN), 1 => Just(i64::MAX)];
    let shift = prop_oneof![4 => 64 - bits..64, 1 => Just(64 - bits)];
    (full, shift).prop_map(|(number, shift)| number >> shift)
}

/// Those that all formats store as they are.
pub fn primitive_type() -> BoxedStrategy<DataType> {
    use DataType as T;
    let plain = vec![
        T::Boolean,
        T::Integer,
        T::Long,
        T::Float,
        T::Double,
        T::Date,
        T::Timestamp,
        T::TimestampNtz,
        T::String,
        T::Binary,
    ];
    let decimal = (1..=38u8, any::<u8>()).prop_map(|(precision, scale)| T::Decimal {
        precision,
        scale: (scale % (precision + 1)).cast_signed(),
    });
    prop_oneof![3 => select(plain), 1 => decimal].boxed()
}

/// Never NULL.
pub fn datum(data_type: &DataType) -> BoxedStrategy<Datum> {
    match data_type {
        DataType::Boolean => any::<bool>().prop_map(Datum::Boolean).boxed(),
        DataType::Integer | DataType::Date => integer(32).prop_map(Datum::Long).boxed(),
        DataType::Float => any::<u32>().prop_map(|bits| Datum::double(f32::from_bits(bits).into())).boxed(),
        DataType::Double => prop::num::f64::ANY.prop_map(Datum::double).boxed(),
        DataType::String => text(10).prop_map(Datum::Text).boxed(),
        DataType::Binary => vec(any::<u8>(), 0..20).prop_map(Datum::Bytes).boxed(),
        DataType::Decimal { precision, .. } => {
            let max = 10i128.pow((*precision).into()) - 1;
            prop_oneof![Just(-max), Just(max), -max..=max, -9..=9i128].prop_map(Datum::Decimal).boxed()
        }
        _ => integer(64).prop_map(Datum::Long).boxed(),
    }
}

/// A type, and one of its values or NULL.
pub fn typed_datum(types: impl Strategy<Value = DataType>) -> impl Strategy<Value = (DataType, Datum)> {
    types.prop_flat_map(|data_type| {
        let value = prop_oneof![5 => datum(&data_type), 1 => Just(Datum::Null)];
        (Just(data_type), value)
    })
}

fn fields(types: BoxedStrategy<DataType>) -> impl Strategy<Value = Vec<Field>> {
    vec((text(3), types, any::<bool>(), prop::option::of(text(5))), 1..4).prop_map(|parts| {
        let fields = parts.into_iter().enumerate().map(|(index, (name, data_type, nullable, comment))| {
            let field = Field::new(format!("{index}{name}"), data_type, nullable);
            comment.as_deref().into_iter().fold(field, Field::with_comment)
        });
        fields.collect()
    })
}

/// With any names, comments and nesting.
pub fn nested_columns() -> impl Strategy<Value = Vec<Field>> {
    let types = primitive_type().prop_recursive(3, 12, 3, |inner| {
        let part = inner.clone().prop_map(Box::new);
        let array = (part.clone(), any::<bool>())
            .prop_map(|(element, contains_null)| DataType::Array { element, contains_null });
        let map = (part.clone(), part, any::<bool>())
            .prop_map(|(key, value, value_contains_null)| DataType::Map { key, value, value_contains_null });
        prop_oneof![array, map, fields(inner).prop_map(DataType::Struct)]
    });
    fields(types.boxed())
}

#[derive(Debug, Clone)]
pub enum Damage {
    Cut(Index),
    FlipBit(Index, u8),
    /// In each encoding, bytes with all bits set make a huge length.
    Saturate(Index, usize),
}

impl Damage {
    pub fn apply(&self, bytes: &[u8]) -> Vec<u8> {
        let mut damaged = bytes.to_vec();
        match self {
            Self::Cut(at) => damaged.truncate(at.index(bytes.len())),
            Self::FlipBit(at, bit) => *at.get_mut(&mut damaged) ^= 1 << bit,
            Self::Saturate(at, count) => {
                let start = at.index(bytes.len());
                damaged[start..bytes.len().min(start + count)].fill(0xff);
            }
        }
        damaged
    }
}

pub fn damage() -> impl Strategy<Value = Damage> {
    prop_oneof![
        1 => any::<Index>().prop_map(Damage::Cut),
        3 => (any::<Index>(), 0..8u8).prop_map(|(at, bit)| Damage::FlipBit(at, bit)),
        1 => (any::<Index>(), 1..10usize).prop_map(|(at, count)| Damage::Saturate(at, count)),
    ]
}

/// Copies of a document, each with one value replaced by an extreme or by one of another type.
pub fn mutations(json: &Json) -> Vec<Json> {
    fn at<K: serde_json::value::Index>(json: &Json, key: K) -> Vec<Json> {
        let replaced = |part| {
            let mut copy = json.clone();
            copy[&key] = part;
            copy
        };
        mutations(&json[&key]).into_iter().map(replaced).collect()
    }

    let mut all = vec![Json::Null];
    match json {
        Json::Object(entries) => all.extend(entries.keys().flat_map(|key| at(json, key))),
        Json::Array(items) => all.extend((0..items.len()).flat_map(|index| at(json, index))),
        Json::Number(_) => all.extend([json!(i64::MIN), json!(i64::MAX), json!(i32::MAX)]),
        _ => all.push(json!("é")),
    }
    all
}
