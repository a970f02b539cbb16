//! Paimon's `BinaryRow`.

use super::strategies::{damage, hex, primitive_type, typed_datum};
use firesteel_lake::Datum::{self, Boolean, Decimal, Long, Null, Text};
use firesteel_paimon::binary_row::{self, FieldType};
use firesteel_spark_tree::DataType as T;
use proptest::collection::vec;
use proptest::prelude::*;

type TypedValue = (FieldType, Datum);

fn field(data_type: T, value: Datum) -> TypedValue {
    (FieldType { data_type, has_only_millis: false }, value)
}

fn encode(row: &[TypedValue]) -> Vec<u8> {
    binary_row::encode(&Vec::from_iter(row.iter().map(|(own, value)| (value, own))))
}

fn decode(bytes: &[u8], row: &[TypedValue]) -> Vec<Option<Datum>> {
    binary_row::decode(bytes, &Vec::from_iter(row.iter().map(|(own, _)| own)))
}

fn values(row: &[TypedValue]) -> Vec<Option<Datum>> {
    row.iter().map(|(_, value)| Some(value.clone())).collect()
}

fn row(fields_max: usize) -> impl Strategy<Value = Vec<TypedValue>> {
    // Binary columns have no bounds and partition no table, so they are never decoded.
    let types = primitive_type().prop_map(|own| if own == T::Binary { T::String } else { own });
    vec(typed_datum(types).prop_map(|(own, value)| field(own, value)), 1..=fields_max)
}

/// `GenericRowSerializer` of pypaimon 2.1.0 has written these bytes.
#[test]
fn rows_have_the_bytes_of_another_implementation() {
    let millis = FieldType { data_type: T::TimestampNtz, has_only_millis: true };
    let text = |text: &str| field(T::String, Text(text.to_owned()));
    let decimal = |precision| field(T::Decimal { precision, scale: 2 }, Decimal(-1420));

    for (row, bytes) in [
        (vec![], "00000000 0000000000000000"),
        (
            vec![
                field(T::Boolean, Boolean(true)),
                field(T::Byte, Long(-2)),
                field(T::Short, Long(-3)),
                field(T::Integer, Long(-4)),
            ],
            "00000004 0000000000000000 0100000000000000 fe00000000000000 fdff000000000000 fcffffff00000000",
        ),
        (
            vec![field(T::Long, Long(-5)), field(T::Integer, Null), field(T::Date, Long(17_486))],
            "00000003 0002000000000000 fbffffffffffffff 0000000000000000 4e44000000000000",
        ),
        (
            vec![field(T::Float, Datum::double(1.5)), field(T::Double, Datum::double(-2.25))],
            "00000002 0000000000000000 0000c03f00000000 00000000000002c0",
        ),
        (
            vec![text(""), text("1234567"), text("12345678"), text("Zürich 8001")],
            "00000004 0000000000000000 0000000000000080 3132333435363787 0800000028000000 0c00000030000000 \
             3132333435363738 5ac3bc7269636820 3830303100000000",
        ),
        (
            vec![decimal(18), decimal(19)],
            "00000002 0000000000000000 74faffffffffffff 0200000018000000 fa74000000000000 0000000000000000",
        ),
        (
            vec![(millis, Long(-1000)), field(T::TimestampNtz, Long(-1))],
            "00000002 0000000000000000 ffffffffffffffff 583e0f0018000000 ffffffffffffffff",
        ),
    ] {
        assert_eq!(encode(&row), hex(bytes), "{row:?}");
        assert_eq!(decode(&hex(bytes), &row), values(&row));
    }
}

#[test]
fn the_null_bits_take_a_second_word_from_57_fields_on() {
    for (fields, bits) in [(56, "00ffffffffffffff"), (57, "00ffffffffffffff 0100000000000000")] {
        let bytes = encode(&vec![field(T::Long, Null); fields]);
        assert_eq!(bytes[4..], [hex(bits), vec![0; fields * 8]].concat());
    }
}

proptest! {
    #[test]
    fn rows_come_back(row in row(70)) {
        prop_assert_eq!(decode(&encode(&row), &row), values(&row));
    }

    #[test]
    fn a_cut_row_gives_no_wrong_value(row in row(4)) {
        let bytes = encode(&row);
        for end in 0..bytes.len() {
            for (found, expected) in decode(&bytes[..end], &row).into_iter().zip(values(&row)) {
                prop_assert!(found.is_none() || found == expected);
            }
        }
    }

    #[test]
    fn a_damaged_row_has_values_only_if_its_arity_fits(row in row(4), damage in damage()) {
        let bytes = encode(&row);
        let damaged = damage.apply(&bytes);
        let found = decode(&damaged, &row);

        prop_assert_eq!(found.len(), row.len());
        prop_assert!(damaged.starts_with(&bytes[..4]) || found.iter().all(Option::is_none));
    }
}
