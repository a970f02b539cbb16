//! What names of files and directories say of a table.

use arrow::datatypes::{DataType, Field, Schema, TimeUnit};
use datafusion::scalar::ScalarValue;
use firesteel_engine::tables::error::TableError;
use firesteel_engine::tables::names::{Content, content, is_hidden};
use firesteel_engine::tables::partitions::{directory, value, values};
use firesteel_engine::tables::schema;
use firesteel_sources::files::hive::{NULL_NAME, Partition, is_same, unescape};

#[test]
fn names_say_what_a_file_is() {
    let csv = |name| content(name, "CSV");
    assert_eq!(csv("1.csv"), Content::Data);
    assert_eq!(csv("3.CSV"), Content::Data);
    assert_eq!(csv("2.csv.gz"), Content::Data);
    assert_eq!(csv("2.Csv.ZST"), Content::Data);
    assert_eq!(csv("part-00000"), Content::Unsaid);
    assert_eq!(csv("days.txt.bz2"), Content::Unsaid);
    assert_eq!(csv("days.parquet"), Content::Other);
    assert_eq!(csv("days.csv.zip"), Content::Other);
    assert_eq!(content("a.PARQUET", "parquet"), Content::Data);
    assert_eq!(content("a.gz.parquet", "PARQUET"), Content::Data);
    assert_eq!(content("a.parquet.gz", "PARQUET"), Content::Other);
    assert_eq!(content("a.jsonl", "NDJSON"), Content::Data);
    for hidden in ["_SUCCESS", ".part-0.crc", "_temporary", "a.csv._COPYING_"] {
        assert!(is_hidden(hidden), "{hidden}");
    }
    for visible in ["_day=1", "a_b.csv", "day=_"] {
        assert!(!is_hidden(visible), "{visible}");
    }
}

/// As Spark writes them, and as it reads them.
#[test]
fn values_survive_as_names_of_directories() {
    for text in [
        "",
        "a/b",
        "100%",
        "a=b",
        "12:30",
        "two\nlines",
        "Žluťoučký 🦀",
        "%2F",
        "a b",
        "..",
        "'\"\\{}[]^#*?\u{7f}",
    ] {
        let name = directory("p", Some(text)).unwrap();
        assert!(!name.contains('/') && !name.chars().any(char::is_control), "{name}");
        assert_eq!(Partition::parse(&name).and_then(|found| found.value).as_deref(), Some(text), "{name}");
    }
    assert_eq!(directory("at", Some("2024-01-05 12:30:00")).unwrap(), "at=2024-01-05 12%3A30%3A00");
    assert_eq!(directory("p", Some("Ž")).unwrap(), "p=Ž");
    assert_eq!(directory("p", None).unwrap(), format!("p={NULL_NAME}"));
    assert!(matches!(directory("p", Some(NULL_NAME)), Err(TableError::NullName { .. })));
    assert!(matches!(directory("p", Some(&"ž".repeat(200))), Err(TableError::TooLong { bytes: 402, .. })));
}

#[test]
fn escapes_of_other_writers_are_understood() {
    // A character as its bytes, as its number, and no escape at all.
    assert_eq!(unescape("%C5%BD"), "Ž");
    assert_eq!(unescape("caf%E9"), "café");
    assert_eq!(unescape("100%"), "100%");
    assert_eq!(unescape("%zz%4"), "%zz%4");
    assert_eq!(unescape("%žž"), "%žž");
}

#[test]
fn names_of_directories_are_compared_by_what_they_mean() {
    assert_eq!(directory("k", Some("{a}")).unwrap(), "k=%7Ba}");
    for (one, other) in
        [("k=a%7Db", "k=a}b"), ("k=a%7db", "K=a}b"), ("k=a%20b", "k=a b"), ("k=%C5%BD", "k=Ž")]
    {
        assert!(is_same(one, other), "{one} {other}");
    }
    let null = format!("k={NULL_NAME}");
    for (one, other) in [("k=a", "k=A"), ("k=", &null), ("k=%257D", "k=}"), ("k=a", "j=a"), ("a%20b", "a b")]
    {
        assert!(!is_same(one, other), "{one} {other}");
    }
}

#[test]
fn directories_stand_for_values_of_the_declared_type() {
    let read = |text, data_type: DataType| value("p", Some(text), &data_type, "t/p").unwrap();
    assert_eq!(read("01", DataType::Int32), ScalarValue::Int32(Some(1)));
    assert_eq!(read("2024-1-5", DataType::Date32), read("2024-01-05", DataType::Date32));
    assert_eq!(read("10", DataType::Decimal128(9, 2)), ScalarValue::Decimal128(Some(1000), 9, 2));
    let at = DataType::Timestamp(TimeUnit::Microsecond, None);
    assert_eq!(read("2024-01-05 00:00:00", at.clone()), read("2024-01-05T00:00:00", at.clone()));
    for data_type in [DataType::Int8, DataType::Date32, DataType::Boolean, DataType::Utf8View, at] {
        assert!(value("p", None, &data_type, "t/p").unwrap().is_null(), "{data_type}");
    }
    assert!(read("", DataType::Int64).is_null());
    assert_eq!(read("", DataType::Utf8), ScalarValue::Utf8(Some(String::new())));
    let error = value("month", Some("May"), &DataType::Int32, "log/month=May").unwrap_err().to_string();
    assert!(error.contains("log/month=May") && error.contains("month is declared as Int32"), "{error}");
}

#[test]
fn partition_columns_are_found_by_name() {
    let columns = [("month".to_owned(), DataType::Int32), ("year".to_owned(), DataType::Int32)];
    let found = values(&columns, &["Year=2024", "x", "month=2"], "t").unwrap();
    assert_eq!(found, Some(vec![ScalarValue::Int32(Some(2)), ScalarValue::Int32(Some(2024))]));
    assert_eq!(values(&columns, &["year=2024"], "t").unwrap(), None);
}

#[test]
fn columns_of_different_files_become_one_table() {
    let columns = |fields: &[(&str, DataType)]| {
        Schema::new(
            fields.iter().map(|(name, kind)| Field::new(*name, kind.clone(), false)).collect::<Vec<_>>(),
        )
    };
    let types = |schema: &Schema| {
        schema.fields().iter().map(|f| (f.name().clone(), f.data_type().clone())).collect::<Vec<_>>()
    };
    let one = columns(&[("a", DataType::Int32), ("b", DataType::Utf8), ("c", DataType::UInt64)]);
    let other = columns(&[("c", DataType::Int64), ("a", DataType::Int64), ("d", DataType::Date32)]);
    let both = schema::add(one.clone(), &other, false, "x").unwrap();
    assert_eq!(
        types(&both),
        [
            ("a".to_owned(), DataType::Int64),
            ("b".to_owned(), DataType::Utf8),
            ("c".to_owned(), DataType::Decimal128(20, 0)),
            ("d".to_owned(), DataType::Date32),
        ]
    );
    assert!(both.field(1).is_nullable() && both.field(3).is_nullable() && !both.field(0).is_nullable());
    let text = columns(&[("a", DataType::Utf8)]);
    let error = schema::add(one.clone(), &text, false, "t/2.parquet").unwrap_err().to_string();
    assert!(
        error.contains("column a is Int32 in some files and Utf8 in others, as in t/2.parquet"),
        "{error}"
    );
    assert_eq!(schema::add(one, &text, true, "x").unwrap().field(0).data_type(), &DataType::Utf8);
}
