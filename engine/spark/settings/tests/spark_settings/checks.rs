//! Warnings and errors.

use firesteel_common::key_table::KeyTable;
use firesteel_spark_settings::{
    Direction, FormatOption, Guard, Setting, check_options, check_overwrite_options, warning,
};
use std::collections::BTreeMap;

fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

#[test]
fn every_row_is_understood() {
    let rows = |text: &str| text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).count();
    assert_eq!(Setting::all().count(), rows(include_str!("../../data/settings.tsv")));
    assert_eq!(FormatOption::all().len(), rows(include_str!("../../data/options.tsv")));
    for setting in Setting::all() {
        setting.supported_values().for_each(|value| setting.validate(value).unwrap());
    }
}

#[test]
fn an_unsupported_value_fails_only_what_depends_on_it() {
    let key = "spark.sql.parquet.int96TimestampConversion";
    let guard = Guard::new(&map(&[(key, "TRUE")]));
    guard.check(|| vec![("read", "csv".to_owned()), ("column", "timestamp".to_owned())]).unwrap();
    let error = guard.check(|| vec![("read", "parquet".to_owned())]).unwrap_err();
    assert!(error.message.starts_with(&format!("{key}=TRUE is not supported")), "{error}");
    assert!(error.message.ends_with("set it to false"), "{error}");
    Guard::new(&map(&[(key, "False")])).check(|| panic!("nobody needs the features")).unwrap();
}

#[test]
fn a_submitted_value_is_validated() {
    let error = Guard::new(&map(&[("spark.sql.ansi.enabled", "yes")])).check(Vec::new).unwrap_err();
    assert_eq!(error.name, "INVALID_CONF_VALUE.TYPE_MISMATCH");
}

#[test]
fn warnings_name_the_nearest_key_and_no_free_text() {
    let mistyped = warning("spark.sql.shufle.partitions", "1").unwrap();
    assert!(mistyped.ends_with("did you mean spark.sql.shuffle.partitions?"), "{mistyped}");
    let plugin = warning("spark.sql.catalog.lake.passphrase", "hunter2").unwrap();
    assert!(plugin.contains("catalog plugins") && !plugin.contains("hunter2"), "{plugin}");
    assert_eq!(warning("spark.sql.adaptive.enabled", "false"), None);
    assert_eq!(warning("spark.executor.memory", "1g"), None);
}

#[test]
fn options_are_checked_by_format_and_direction() {
    let check = |format, direction, name, value| check_options(format, direction, &map(&[(name, value)]));
    let warnings = check("csv", Direction::Read, "inferschem", "true").unwrap();
    assert_eq!(warnings, ["csv has no option inferschem, so it is ignored; did you mean inferSchema?"]);
    assert_eq!(check("csv", Direction::Write, "inferschema", "true"), Ok(Vec::new()));
    assert_eq!(check("parquet", Direction::Write, "parquet.bloom.filter.enabled#id", "true"), Ok(Vec::new()));
    let error = check("parquet", Direction::Write, "parquet.encryption.footer.key", "hunter2").unwrap_err();
    assert!(error.message.contains("footer.key") && !error.message.contains("hunter2"), "{error}");
}

#[test]
fn each_option_of_the_lake_connectors_has_a_class() {
    let known = KeyTable::parse(include_str!("lake_options.txt"));
    for format in ["delta", "iceberg"] {
        assert!(known.rules(format).count() > 30);
        for option in known.rules(format) {
            assert!(FormatOption::is_listed(format, option.pattern), "{format}: {}", option.pattern);
        }
    }
}

#[test]
fn an_overwrite_refuses_a_mistyped_option_only_if_that_would_narrow_it() {
    let check = |name| check_overwrite_options("delta", &map(&[(name, "x")]));

    assert!(check("replace_where").unwrap_err().message.ends_with("did you mean replaceWhere?"));
    assert!(check("spark.sql.sources.partitionoverwritemode").is_err());
    assert_eq!(check("header"), Ok(()));
}
