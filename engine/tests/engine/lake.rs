//! What Iceberg and Paimon share.

use firesteel_lake::avro::{self, Value};
use firesteel_lake::{Datum, Location, Transform};
use serde_json::json;

/// The hashes are those of the appendix of Iceberg's specification.
#[test]
fn buckets_are_those_of_the_specification() {
    for (value, hash) in [
        (Datum::Long(34), 2_017_239_379i32),
        (Datum::Decimal(1420), -500_754_589),
        (Datum::Long(17_486), -653_330_422),
        (Datum::Text("iceberg".to_owned()), 1_210_000_089),
        (Datum::Bytes(vec![0, 1, 2, 3]), -188_683_207),
    ] {
        let bucket = Transform::Bucket(i32::MAX.unsigned_abs()).apply(value, false);
        assert_eq!(bucket, Some(Datum::Long((hash & i32::MAX).into())));
    }
}

#[test]
fn times_before_1970_round_down() {
    for transform in [Transform::Year, Transform::Month, Transform::Day, Transform::Hour] {
        assert_eq!(transform.apply(Datum::Long(-1), false), Some(Datum::Long(-1)), "{transform}");
    }
    assert_eq!(
        Transform::Month.apply(Datum::Long(-146_097 * 10 + 31), true),
        Some(Datum::Long(-4000 * 12 + 1))
    );
}

#[test]
fn decimals_take_the_fewest_bytes_and_come_back() {
    for (unscaled, length) in
        [(0, 1), (127, 1), (128, 2), (-128, 1), (-129, 2), (i128::MIN, 16), (i128::MAX, 16)]
    {
        let bytes = Datum::decimal_bytes(unscaled);
        assert_eq!((bytes.len(), Datum::decimal(&bytes)), (length, Some(Datum::Decimal(unscaled))));
    }
}

#[test]
fn a_cut_or_changed_avro_file_never_panics() {
    let schema = json!({ "type": "record", "name": "r", "fields": [
        { "name": "n", "type": "long" },
        { "name": "texts", "type": ["null", { "type": "array", "items": "string" }] },
    ] });
    let records = vec![
        Value::record([("n", i64::MIN.into()), ("texts", vec![Value::from("é"), "".into()].into())]),
        Value::record([("n", 300.into()), ("texts", Value::Null)]),
    ];
    let file = avro::write(&schema, &[("key", "value".to_owned())], records.clone()).unwrap();
    assert_eq!(avro::read(&file), Ok(records));
    for at in 0..file.len() {
        // The header alone is a file without records.
        assert!(!avro::read(&file[..at]).is_ok_and(|records| !records.is_empty()), "cut at {at}");
        for byte in [0, 0x7f, 0xff] {
            let _ = avro::read(&[&file[..at], &[byte], &file[at + 1..]].concat());
        }
    }
    assert!(avro::write(&schema, &[], [Value::record([])]).unwrap_err().starts_with("n: "));
}

#[test]
fn spellings_of_one_file_have_one_key() {
    let key = |address| Location::parse(address).unwrap().key();
    assert_eq!([key("file:/a/p=%2F"), key("file:///a//p=%2F/")], [key("/a/p=%2F"), key("/a/./p=%2F")]);
    assert_eq!(key("s3a://b/t"), key("s3://b/t"));
    assert_ne!(key("s3://b/t"), key("/b/t"));
    assert!(Location::parse("t").is_err() && Location::parse("/a/../b").is_err());
}
