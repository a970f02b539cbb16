//! From a Parquet footer to data skipping: a bound may be missing or wide, but no row is outside of it.

use super::strategies::{datum, mutations, primitive_type};
use arrow::array::{ArrayRef, RecordBatch};
use arrow::datatypes::{Field, Schema};
use datafusion::common::pruning::PruningStatistics;
use datafusion::common::{Column, ScalarValue};
use firesteel_delta::{AddFile, statistics as delta};
use firesteel_lake::{DataFile, Datum, PartitionField, Transform, statistics as lake};
use firesteel_spark_functions::arrow_type;
use firesteel_spark_tree::DataType;
use parquet::arrow::{ArrowWriter, PARQUET_FIELD_ID_META_KEY};
use parquet::file::metadata::ParquetMetaData;
use parquet::file::properties::WriterProperties;
use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::{Value as Json, json};
use std::sync::Arc;

/// What data skipping knows of the column `c` in one file.
#[derive(Debug, PartialEq)]
struct KnownStats {
    min: Option<Datum>,
    max: Option<Datum>,
    nulls: Option<ScalarValue>,
}

impl KnownStats {
    fn of(statistics: &dyn PruningStatistics) -> Self {
        let column = Column::from_name("c");
        let bound = |all: ArrayRef| Datum::of(&all, 0).filter(|bound| *bound != Datum::Null);
        Self {
            min: statistics.min_values(&column).and_then(bound),
            max: statistics.max_values(&column).and_then(bound),
            nulls: statistics.null_counts(&column).map(|all| ScalarValue::try_from_array(&all, 0).unwrap()),
        }
    }

    fn of_delta(json: String, data_type: &DataType) -> Self {
        let file = AddFile { stats: Some(json), ..AddFile::default() };
        let file = DataFile { entry: Some(Arc::new(file)), ..DataFile::default() };
        Self::of(&lake::DataSkipping::new(vec![&file], &schema(data_type), &[("c".to_owned(), 0)].into()))
    }

    fn admits(&self, value: &Datum) -> bool {
        self.min.iter().all(|min| min <= value) && self.max.iter().all(|max| value <= max)
    }

    fn check(&self, data_type: &DataType, rows: &[Datum]) {
        let values = Vec::from_iter(rows.iter().filter(|value| **value != Datum::Null));
        assert!(values.iter().all(|value| self.admits(value)), "{self:?}");
        assert_eq!(self.nulls, Some(((rows.len() - values.len()) as u64).into()));

        match data_type {
            DataType::Float | DataType::Double => assert_eq!(self.max, None),
            DataType::Integer | DataType::Long | DataType::Decimal { precision: ..=15, .. } => {
                assert_eq!(self.min.as_ref(), values.iter().copied().min());
                assert_eq!(self.max.as_ref(), values.iter().copied().max());
            }
            _ => {}
        }
    }
}

fn schema(data_type: &DataType) -> Schema {
    let id = [(PARQUET_FIELD_ID_META_KEY.to_owned(), "1".to_owned())];
    Schema::new(vec![Field::new("c", arrow_type(data_type), true).with_metadata(id.into())])
}

/// Of a file with several row groups.
fn footer(data_type: &DataType, rows: &[Datum]) -> ParquetMetaData {
    let scalars = rows.iter().map(|value| value.scalar(&arrow_type(data_type)).unwrap());
    let column = ScalarValue::iter_to_array(scalars).unwrap();
    let batch = RecordBatch::try_new(Arc::new(schema(data_type)), vec![column]).unwrap();

    let properties = WriterProperties::builder().set_max_row_group_row_count(Some(2)).build();
    let mut writer = ArrowWriter::try_new(Vec::new(), batch.schema(), Some(properties)).unwrap();
    writer.write(&batch).unwrap();
    writer.close().unwrap()
}

fn delta_json(data_type: &DataType, rows: &[Datum]) -> String {
    let ids = lake::FooterIds::Named(vec![(vec!["c".to_owned()], 0)]);
    let statistics = lake::of_footer(&footer(data_type, rows), &ids);
    let file = DataFile { rows: rows.len() as u64, statistics, ..DataFile::default() };
    delta::encode(&file, &[firesteel_spark_tree::Field::new("c", data_type.clone(), true)])
}

/// Around the lengths at which writers cut, with characters that have no successor or mark a cut.
const LONG_TEXT: &str = "a{0,31}[a\u{7f}\u{d7ff}\u{fffd}\u{10ffff}]{0,36}";

fn column() -> impl Strategy<Value = (DataType, Vec<Datum>)> {
    let any = primitive_type().prop_flat_map(|data_type| {
        let rows = vec(prop_oneof![2 => datum(&data_type), 1 => Just(Datum::Null)], 1..7);
        (Just(data_type), rows)
    });
    prop_oneof![4 => any, 1 => (Just(DataType::String), vec(LONG_TEXT.prop_map(Datum::Text), 1..4))]
}

proptest! {
    #[test]
    fn deltas_statistics_hold_for_each_row((data_type, rows) in column()) {
        let json = delta_json(&data_type, &rows);
        KnownStats::of_delta(json, &data_type).check(&data_type, &rows);
    }

    #[test]
    fn the_statistics_of_manifests_hold_for_each_row((data_type, rows) in column()) {
        let statistics = lake::of_footer(&footer(&data_type, &rows), &lake::FooterIds::Stored);
        let file = DataFile { statistics, ..DataFile::default() };
        let ids = [("c".to_owned(), 1)].into();

        let schema = schema(&data_type);
        let skipping = lake::DataSkipping::new(vec![&file], &schema, &ids);
        KnownStats::of(&skipping).check(&data_type, &rows);
    }

    #[test]
    fn a_string_that_another_writer_has_cut_is_not_skipped(text in LONG_TEXT, mark in "\u{fffd}?") {
        let prefix: String = text.chars().take(32).collect();
        let json = json!({ "minValues": { "c": prefix }, "maxValues": { "c": format!("{prefix}{mark}") } });
        prop_assert!(KnownStats::of_delta(json.to_string(), &DataType::String).admits(&Datum::Text(text)));
    }
}

#[test]
fn deltas_bounds_are_spelt_as_other_readers_expect() {
    let micros = Datum::Long(1_510_871_468_123_000);
    for (data_type, value, bound) in [
        (DataType::Date, Datum::Long(17_486), json!("2017-11-16")),
        (DataType::Timestamp, micros.clone(), json!("2017-11-16T22:31:08.123Z")),
        (DataType::TimestampNtz, micros, json!("2017-11-16T22:31:08.123")),
        (DataType::Decimal { precision: 20, scale: 2 }, Datum::Decimal(-25), json!(-0.25)),
        (DataType::String, Datum::Text("\"é\n".to_owned()), json!("\"é\n")),
    ] {
        let json = delta_json(&data_type, &[value, Datum::Null]);
        let expected = json!({
            "numRecords": 2,
            "minValues": { "c": bound },
            "maxValues": { "c": bound },
            "nullCount": { "c": 1 },
        });
        assert_eq!(serde_json::from_str::<Json>(&json).unwrap(), expected);
    }
}

#[test]
fn a_timestamp_is_not_skipped_by_a_cut_or_damaged_bound() {
    let bound = json!({ "c": "2017-11-16T14:31:08.123-08:00" });
    let json = json!({ "numRecords": 1, "minValues": bound, "maxValues": bound });
    let admits = |json: &Json, micros: i64| {
        let value = Datum::Long(1_510_871_468_123_000 + micros);
        KnownStats::of_delta(json.to_string(), &DataType::Timestamp).admits(&value)
    };

    assert_eq!([-1, 0, 999, 1001].map(|micros| admits(&json, micros)), [false, true, true, false]);
    for damaged in mutations(&json) {
        assert!(admits(&damaged, 999), "{damaged}");
    }
}

#[test]
fn only_the_files_of_other_buckets_are_skipped() {
    let field = PartitionField { source_id: 1, transform: Transform::Bucket(10), name: "b".to_owned() };
    // Iceberg's specification hashes 34 to 2017239379.
    let files = [9, 8].map(|bucket| DataFile {
        partitioning: [field.clone()].into(),
        partition: vec![Datum::Long(bucket)],
        ..DataFile::default()
    });
    let ids = [("c".to_owned(), 1)].into();
    let schema = schema(&DataType::Long);
    let skipping = lake::DataSkipping::new(files.iter().collect(), &schema, &ids);

    let contained = skipping.contained(&Column::from_name("c"), &[34i64.into()].into()).unwrap();
    assert_eq!(Vec::from_iter(&contained), [None, Some(false)]);
}
