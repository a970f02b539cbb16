//! The Avro of manifests, against bytes that are put together here by the rules of its specification.

use super::strategies::{damage, hex, integer, text};
use firesteel_lake::avro::{self, Value};
use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::{Value as Json, json};
use std::io::Read;

const MARKER: [u8; 16] = [7; 16];

/// Zigzag, and then digits to the base 128.
fn long(number: i64) -> Vec<u8> {
    let zigzag = u128::from(number.unsigned_abs()) * 2 - u128::from(number < 0);
    let last = zigzag.max(1).ilog(128);
    (0..=last).map(|at| (zigzag / 128u128.pow(at) % 128) as u8 + if at < last { 128 } else { 0 }).collect()
}

fn sized(bytes: &[u8]) -> Vec<u8> {
    [&long(bytes.len() as i64), bytes].concat()
}

/// A file of one block.
fn container(schema: &Json, codec: &str, count: i64, block: &[u8]) -> Vec<u8> {
    let header = ["avro.codec", codec, "avro.schema", &schema.to_string()].map(|text| sized(text.as_bytes()));
    [&b"Obj\x01\x04"[..], &header.concat(), &[0], &MARKER, &long(count), &sized(block), &MARKER].concat()
}

fn snappy(block: &[u8]) -> Vec<u8> {
    let packed = snap::raw::Encoder::new().compress_vec(block).unwrap();
    [&packed[..], &crc32fast::hash(block).to_be_bytes()].concat()
}

/// The bytes that our writer makes of one short value.
fn encoded(schema: &Json, value: Value) -> Vec<u8> {
    let header = avro::write(schema, &[], []).unwrap().len();
    let file = avro::write(schema, &[], [value]).unwrap();

    let mut block = Vec::new();
    flate2::read::DeflateDecoder::new(&file[header + 2..]).read_to_end(&mut block).unwrap();
    block
}

pub fn record_schema(name: &str, fields: &[(&str, Json)]) -> Json {
    let fields = fields.iter().map(|(name, schema)| json!({ "name": name, "type": schema }));
    json!({ "type": "record", "name": name, "fields": Vec::from_iter(fields) })
}

fn array_schema(items: impl Into<Json>) -> Json {
    json!({ "type": "array", "items": items.into() })
}

#[derive(Debug, Clone)]
struct Example {
    schema: Json,
    value: Value,
    bytes: Vec<u8>,
}

fn example() -> impl Strategy<Value = Example> {
    fn of(schema: impl Into<Json>, value: impl Into<Value>, bytes: impl Into<Vec<u8>>) -> Example {
        Example { schema: schema.into(), value: value.into(), bytes: bytes.into() }
    }

    let leaf = prop_oneof![
        any::<bool>().prop_map(|on| of("boolean", on, [u8::from(on)])),
        integer(64).prop_map(|number| of("long", number, long(number))),
        any::<f32>().prop_map(|number| of("float", Value::Double(number.into()), number.to_le_bytes())),
        any::<f64>().prop_map(|number| of("double", Value::Double(number), number.to_le_bytes())),
        text(70).prop_map(|text| of("string", text.as_str(), sized(text.as_bytes()))),
        vec(any::<u8>(), 0..70).prop_map(|bytes| of("bytes", bytes.clone(), sized(&bytes))),
    ];
    leaf.prop_recursive(4, 16, 2, |inner| {
        let array = (inner.clone(), 0..4usize).prop_map(|(item, count)| {
            let mut bytes = [long(count as i64), item.bytes.repeat(count)].concat();
            bytes.extend((count > 0).then_some(0));
            of(array_schema(item.schema), vec![item.value; count], bytes)
        });
        let record = (inner.clone(), inner, any::<bool>()).prop_map(|(a, b, has_b)| {
            let schema = record_schema("r", &[("a", a.schema), ("b", json!(["null", b.schema]))]);
            let value = Value::record([("a", a.value), ("b", has_b.then_some(b.value).into())]);
            of(schema, value, [a.bytes, long(has_b.into()), b.bytes.repeat(has_b.into())].concat())
        });
        prop_oneof![array, record]
    })
}

proptest! {
    #[test]
    fn values_of_any_schema_are_read_and_come_back(Example { schema, value, bytes } in example()) {
        let records = vec![value; 2];
        let ours = avro::write(&schema, &[("key", "value".to_owned())], records.clone()).unwrap();
        let theirs = container(&schema, "null", 2, &bytes.repeat(2));

        prop_assert_eq!(&avro::read(&ours).unwrap(), &records);
        prop_assert_eq!(&avro::read(&theirs).unwrap(), &records);
    }

    #[test]
    fn a_damaged_block_gives_an_error_or_as_many_records(example in example(), damage in damage()) {
        let file = container(&example.schema, "null", 3, &damage.apply(&example.bytes.repeat(3)));
        if let Ok(records) = avro::read(&file) {
            prop_assert_eq!(records.len(), 3);
        }
    }

    #[test]
    fn a_damaged_snappy_block_never_gives_other_values(example in example(), damage in damage()) {
        let file = container(&example.schema, "snappy", 1, &damage.apply(&snappy(&example.bytes)));
        if let Ok(records) = avro::read(&file) {
            prop_assert_eq!(records, [example.value]);
        }
    }
}

#[test]
fn the_examples_of_the_specification_are_read_and_written() {
    let record = record_schema("test", &[("a", json!("long")), ("b", json!("string"))]);
    for (schema, value, bytes) in [
        (json!("long"), Value::Long(0), "00"),
        (json!("long"), Value::Long(-1), "01"),
        (json!("int"), Value::Long(-64), "7f"),
        (json!("int"), Value::Long(64), "80 01"),
        (record, Value::record([("a", 27.into()), ("b", "foo".into())]), "36 06 66 6f 6f"),
        (array_schema("long"), Value::List(vec![3.into(), 27.into()]), "04 06 36 00"),
        (json!(["null", "string"]), Value::Null, "00"),
        (json!(["null", "string"]), "a".into(), "02 02 61"),
    ] {
        assert_eq!(encoded(&schema, value.clone()), hex(bytes));
        assert_eq!(avro::read(&container(&schema, "null", 1, &hex(bytes))), Ok(vec![value]));
    }
}

#[test]
fn what_only_other_writers_use_is_read() {
    let fixed = json!({ "type": "fixed", "name": "one", "namespace": "x", "size": 1 });
    let named = record_schema("r", &[("a", fixed), ("b", json!("x.one"))]);
    for (schema, bytes, value) in [
        // Two blocks, of which the first has its size.
        (array_schema("long"), "01 02 06  02 36  00", Value::List(vec![3.into(), 27.into()])),
        (json!({ "type": "map", "values": "int" }), "02 02 61 06 00", Value::record([("a", 3.into())])),
        (json!(["string", "null"]), "02", Value::Null),
        (named, "08 09", Value::record([("a", vec![8u8].into()), ("b", vec![9u8].into())])),
    ] {
        assert_eq!(avro::read(&container(&schema, "null", 1, &hex(bytes))), Ok(vec![value]));
    }
}

#[test]
fn each_codec_is_read_or_named() {
    // Zeros compress as well as anything can.
    let zeros = vec![0; 1 << 20];
    let block = sized(&zeros);
    let read = |codec, packed: &[u8]| avro::read(&container(&json!("bytes"), codec, 1, packed));

    let expected = Ok(vec![Value::Bytes(zeros)]);
    assert!(read("snappy", &snappy(&block)) == expected);
    assert!(read("zstandard", &zstd::encode_all(&block[..], 1).unwrap()) == expected);
    assert!(read("xz", &[]).unwrap_err().contains("xz is not supported"));
}

#[test]
fn records_of_several_blocks_keep_their_order() {
    let records = Vec::from_iter((0..3).map(|byte| Value::Bytes(vec![byte; 600_000])));
    let file = avro::write(&json!("bytes"), &[], records.clone()).unwrap();
    assert!(avro::read(&file) == Ok(records));
}

#[test]
fn a_value_that_does_not_fit_names_its_field() {
    let schema = record_schema("r", &[("n", json!("long"))]);
    for record in [Value::record([]), Value::record([("n", "1".into())])] {
        assert!(avro::write(&schema, &[], [record]).unwrap_err().starts_with("n: "));
    }
}

#[test]
fn a_cut_or_changed_file_never_gives_a_part_of_its_records() {
    let schema =
        record_schema("r", &[("n", json!("long")), ("texts", json!(["null", array_schema("string")]))]);
    let records = [
        Value::record([("n", i64::MIN.into()), ("texts", vec![Value::from("é"), "".into()].into())]),
        Value::record([("n", 300.into()), ("texts", Value::Null)]),
    ];
    let header = avro::write(&schema, &[], []).unwrap().len();
    let file = avro::write(&schema, &[], records).unwrap();

    for at in 0..file.len() {
        // The header alone is a file without records.
        assert_eq!(avro::read(&file[..at]).is_ok(), at == header, "cut at {at}");
        for byte in [0, 2, 0x7f, 0xff] {
            if let Ok(records) = avro::read(&[&file[..at], &[byte], &file[at + 1..]].concat()) {
                assert_eq!(records.len(), 2, "{byte} at {at}");
            }
        }
    }
}

#[test]
fn huge_lengths_are_refused_before_anything_is_allocated() {
    let huge = long(1 << 60);
    for schema in [json!("bytes"), array_schema("long"), json!({ "type": "fixed", "size": 1u64 << 60 })] {
        assert!(avro::read(&container(&schema, "null", 1, &huge)).is_err(), "{schema}");
    }
    assert!(avro::read(&container(&json!("null"), "null", i64::MAX, &[])).is_err());

    let four_gigabytes = hex("ff ff ff ff 0f  00 00  00 00 00 00");
    let error = avro::read(&container(&json!("long"), "snappy", 1, &four_gigabytes)).unwrap_err();
    assert!(error.contains("more bytes than it can hold"), "{error}");
}

#[test]
fn a_small_file_does_not_expand_into_many_values() {
    // Each block counts as many NULLs as bytes are left, which grows with the square of the file.
    let blocks = Vec::from_iter((0..500).rev().flat_map(long));
    assert!(avro::read(&container(&array_schema("null"), "null", 1, &blocks)).is_err());
}

#[test]
fn named_types_do_not_make_a_schema_huge_or_deep() {
    for (levels, fields) in [(18, 2), (100, 1)] {
        let mut types = vec![record_schema("r0", &[])];
        for level in 1..=levels {
            let below = ("f", json!(format!("r{}", level - 1)));
            types.push(record_schema(&format!("r{level}"), &vec![below; fields]));
        }
        assert!(avro::read(&container(&json!(types), "null", 1, &long(levels))).is_err(), "{levels}");
    }
}
