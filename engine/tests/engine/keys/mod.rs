//! Each option and setting that other systems list has a class here.

use firesteel_common::key_table::KeyTable;

fn assert_classed(table: &KeyTable, known: &'static str, scopes: &[&str]) {
    let known = KeyTable::parse(known);
    for scope in scopes {
        let mut names = Vec::from_iter(known.rules(scope).map(|rule| rule.pattern));
        assert!(!names.is_empty(), "{scope} lists no names");

        names.retain(|name| table.find(scope, name).is_none());
        assert!(names.is_empty(), "these have no class in {scope}: {names:?}");
    }
}

#[test]
fn settings_and_properties_of_the_lake_connectors() {
    let scopes =
        ["delta.write", "delta.table", "iceberg.write", "iceberg.table", "paimon.write", "paimon.table"];
    assert_classed(&firesteel_lake::keys::KEYS, include_str!("lakes.txt"), &scopes);
}

#[test]
fn properties_of_the_jdbc_drivers() {
    assert_classed(&firesteel_jdbc::KEYS, include_str!("jdbc.txt"), &["PostgreSQL", "MySQL", "SQLite"]);
}

#[test]
fn settings_of_kafkas_client() {
    assert_classed(&firesteel_kafka::KEYS, include_str!("kafka.txt"), &["kafka"]);
}
