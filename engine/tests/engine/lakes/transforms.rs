//! Partition transforms, and the values and paths that they lead to.

use super::strategies::{integer, primitive_type, text, typed_datum};
use chrono::{DateTime, Datelike};
use firesteel_lake::{Datum, Location, PartitionField, PathStyle, Transform};
use firesteel_spark_functions::arrow_type;
use firesteel_spark_tree::DataType;
use proptest::prelude::*;

/// The hashes are those of the appendix of Iceberg's specification.
#[test]
fn buckets_are_those_of_the_specification() {
    for (value, hash) in [
        (Datum::Long(34), 2_017_239_379i32),
        (Datum::Decimal(1420), -500_754_589),
        (Datum::Long(17_486), -653_330_422),
        (Datum::Long(1_510_871_468_000_000), -2_047_944_441),
        (Datum::Long(1_510_871_468_000_001), -1_207_196_810),
        (Datum::Text("iceberg".to_owned()), 1_210_000_089),
        (Datum::Bytes(vec![0, 1, 2, 3]), -188_683_207),
    ] {
        for count in [1, 10, i32::MAX] {
            let bucket = Transform::Bucket(count.unsigned_abs()).apply(value.clone(), false);
            assert_eq!(bucket, Some(Datum::Long(((hash & i32::MAX) % count).into())));
        }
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
fn transforms_have_the_names_of_the_specification() {
    for (name, transform) in [
        ("identity", Transform::Identity),
        ("bucket[16]", Transform::Bucket(16)),
        ("truncate[20]", Transform::Truncate(20)),
        ("year", Transform::Year),
        ("month", Transform::Month),
        ("day", Transform::Day),
        ("hour", Transform::Hour),
        ("void", Transform::Void),
    ] {
        assert_eq!(Transform::from(name.to_owned()), transform);
        assert_eq!(transform.to_string(), name);
        assert_eq!(transform.apply(Datum::Null, false), Some(Datum::Null));
    }

    for name in ["", "zorder", "bucket[0]", "truncate[0]", "bucket[-1]", "bucket[9999999999]", "bucket[1"] {
        let unknown = Transform::from(name.to_owned());
        assert_eq!(unknown.to_string(), name);
        assert_eq!(unknown.apply(Datum::Long(1), false), None);
    }
}

#[test]
fn decimals_take_the_fewest_bytes_and_come_back() {
    for length in 1..=16 {
        let max = i128::MAX >> (128 - 8 * length);
        let beyond_shorter = (max >> 8) + 1;
        for unscaled in [max, !max, beyond_shorter, !beyond_shorter] {
            let bytes = Datum::decimal_bytes(unscaled);
            assert_eq!(bytes.len(), length);
            assert_eq!(Datum::decimal(&bytes), Some(Datum::Decimal(unscaled)));
        }
    }

    assert_eq!(Datum::decimal_bytes(0), [0]);
    assert_eq!(Datum::decimal(&[]), None);
    assert_eq!(Datum::decimal(&[1; 17]), None);
}

#[test]
fn spellings_of_one_file_have_one_key() {
    let key = |address| Location::parse(address).unwrap().key();
    assert_eq!([key("file:/a/p=%2F"), key("file:///a//p=%2F/")], [key("/a/p=%2F"), key("/a/./p=%2F")]);
    assert_eq!(key("s3a://b/t"), key("s3://b/t"));
    assert_ne!(key("s3://b/t"), key("/b/t"));
    assert!(Location::parse("t").is_err() && Location::parse("/a/../b").is_err());
}

proptest! {
    #[test]
    fn times_are_counted_as_the_calendar_does(micros in integer(63)) {
        let time = DateTime::from_timestamp_micros(micros).unwrap();
        let years = i64::from(time.year() - 1970);
        let months = years * 12 + i64::from(time.month0());
        let days = (time.date_naive() - DateTime::UNIX_EPOCH.date_naive()).num_days();

        let counts = [(Transform::Year, years), (Transform::Month, months), (Transform::Day, days)];
        for (transform, count) in counts {
            prop_assert_eq!(transform.apply(Datum::Long(micros), false), Some(Datum::Long(count)));
            prop_assert_eq!(transform.apply(Datum::Long(days), true), Some(Datum::Long(count)));
        }
    }

    #[test]
    fn numbers_are_truncated_by_the_formula_of_the_specification(value in integer(63), width in 1..999u32) {
        let truncate = |value| Transform::Truncate(width).apply(value, false).unwrap();
        let width = i64::from(width);
        let remainder = value % width;
        let expected = value - (remainder + width) % width;

        prop_assert_eq!(truncate(Datum::Long(value)), Datum::Long(expected));
        prop_assert_eq!(truncate(Datum::Decimal(value.into())), Datum::Decimal(expected.into()));
    }

    #[test]
    fn strings_are_truncated_by_code_points(head in "[aé€😀]{3}", tail in text(3)) {
        let truncated = Transform::Truncate(3).apply(Datum::Text(format!("{head}{tail}")), false);
        prop_assert_eq!(truncated, Some(Datum::Text(head)));
    }

    #[test]
    fn values_come_back_from_arrow_and_from_a_commit_message((own, value) in typed_datum(primitive_type())) {
        let array = value.scalar(&arrow_type(&own)).unwrap().to_array().unwrap();
        let message = serde_json::to_string(&value).unwrap();

        prop_assert_eq!(&Datum::of(&array, 0).unwrap(), &value);
        prop_assert_eq!(&serde_json::from_str::<Datum>(&message).unwrap(), &value);
    }

    #[test]
    fn each_iceberg_partition_is_one_valid_directory((source, value) in typed_datum(primitive_type())) {
        for name in ["identity", "bucket[7]", "truncate[7]", "year", "month", "day", "hour"] {
            let transform = Transform::from(name.to_owned());
            let Some(result_type) = transform.result_type(&source) else { continue };
            let result = transform.apply(value.clone(), source == DataType::Date).unwrap();

            let field = PartitionField { source_id: 1, transform, name: "a/b".to_owned() };
            let directory = PathStyle::Iceberg.directory(&field, &result, &result_type).unwrap();
            let location = Location::parse(&format!("/{directory}")).unwrap();
            prop_assert_eq!(location.path.filename(), Some(directory.as_str()));
        }
    }
}
