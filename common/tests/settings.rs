//! The table of settings, and what becomes of settings on their way to a specification.

use firesteel_common::settings::{self, ALL, Property, Reader, check, find};
use firesteel_common::submission::{InvalidSubmission, Submission};
use firesteel_common::{AXES, ApplicationKind, DeployMode, ExecutorCount, Program, Resources};
use std::collections::BTreeSet;

fn said(properties: &[(&str, &str)]) -> Vec<Property> {
    properties.iter().map(|(key, value)| Property::of(key, value)).collect()
}

fn submitted(kind: ApplicationKind, layers: &[&[(&str, &str)]]) -> Submission {
    let layers = layers.iter().map(|layer| said(layer)).collect();
    Submission { kind, resource: "dir/report.sql".into(), layers, ..Default::default() }
}

fn program() -> ApplicationKind {
    ApplicationKind::Program(Program { pyspark: None, name: "job".into(), arguments: vec![], files: vec![] })
}

#[test]
fn every_setting_is_described_once_and_takes_its_own_example() {
    let mut names = BTreeSet::new();
    for setting in ALL {
        let about = setting.about();
        assert!(names.insert(about.name), "{} is there twice", about.name);
        assert!(setting.accepts(about.example), "{}={}", about.name, about.example);
        assert!(about.name.starts_with("firesteel.") && !about.values.is_empty(), "{}", about.name);
        // These are the operator's, for command lines that stay as they are.
        let stands_in =
            [&settings::YARN_MASTER.about, &settings::KUBERNETES_MASTER.about, &settings::KILL_ON_EXIT.about]
                .iter()
                .any(|other| other.name == about.name);
        assert_eq!(
            about.reader == Reader::Submission && !stands_in,
            !about.flag.is_empty(),
            "{}",
            about.name
        );
        // What is read without a value must be one; the others say in words what counts then.
        assert!(
            about.default.contains(' ') || about.default.is_empty() || setting.accepts(about.default),
            "{}",
            about.name
        );
    }
    assert!(AXES.iter().all(|axis| settings::SANDBOX_AXES.about.values.contains(axis)));
}

#[test]
fn settings_go_by_their_names_in_spark_where_a_submission_has_them() {
    let name = |key: &str| find(key).map(|setting| setting.about().name);
    assert_eq!(name("spark.executor.memory"), Some("firesteel.executor.memory"));
    assert_eq!(name("spark.speculation"), None, "it is on here, and was always ignored");
    assert_eq!(name("executor.memory"), None);
}

#[test]
fn defaults_depend_on_what_is_submitted() {
    let resolved = submitted(ApplicationKind::Sql, &[]).resolve().unwrap();
    assert_eq!((resolved.spec.name.as_str(), resolved.spec.deploy_mode), ("report.sql", DeployMode::Client));
    assert_eq!(
        (resolved.spec.driver, resolved.spec.executor),
        (Resources::new(0, 512), Resources::new(1, 1024))
    );
    assert_eq!(resolved.spec.executors, ExecutorCount::Exactly(2));
    let resolved = submitted(program(), &[]).resolve().unwrap();
    assert_eq!((resolved.spec.driver.cores, resolved.spec.executors), (1, ExecutorCount::Exactly(0)));
}

#[test]
fn the_strongest_layer_that_says_something_counts() {
    let layers: &[&[_]] = &[
        &[("spark.executor.cores", "2"), ("firesteel.executor.cores", "3")],
        &[
            ("firesteel.executor.cores", "4"),
            ("firesteel.executor.memory", "2g"),
            ("firesteel.speculation", "false"),
        ],
        &[
            ("firesteel.speculation", "never read"),
            ("spark.sql.shuffle.partitions", "7"),
            ("firesteel.master.port", "1"),
        ],
    ];
    let resolved = submitted(ApplicationKind::Sql, layers).resolve().unwrap();
    assert_eq!(resolved.spec.executor, Resources::new(3, 2048));
    assert_eq!(
        Vec::from_iter(resolved.spec.conf.iter().map(|(key, value)| format!("{key}={value}"))),
        ["firesteel.speculation=false", "firesteel.sql.dialect=spark", "spark.sql.shuffle.partitions=7"]
    );
}

#[test]
fn what_contradicts_itself_or_is_nothing_is_refused() {
    let both: &[&[_]] = &[&[("spark.cores.max", "8"), ("spark.executor.instances", "2")]];
    let error = submitted(ApplicationKind::Sql, both).resolve().unwrap_err();
    assert!(matches!(error, InvalidSubmission::Executors(..)), "{error}");
    let error = |key: &str, value: &str| check(&Property::of(key, value), false).unwrap_err().to_string();
    assert!(
        error("firesteel.speculaton", "false")
            .starts_with("\"firesteel.speculaton\" is not a setting\nhint: ")
    );
    assert!(error("firesteel.script", "SELECT 1").contains("is not a setting"), "it is for one door alone");
    assert!(error("firesteel.executor.memory", "1g").contains("submit config list"), "it does not travel");
    let shown = error("firesteel.shuffle.compression", &"x".repeat(9000));
    assert!(shown.len() < 400 && shown.contains("expected auto, none, lz4 or zstd"), "{shown}");
}

#[test]
fn an_option_of_datafusion_without_effect_on_queries_is_only_for_programs() {
    for (key, hint) in [
        ("execution.time_zone", "spark.sql.session.timeZone"),
        ("execution.parquet.compression", "spark.sql.parquet.compression.codec"),
        ("sql_parser.default_null_ordering", "Spark's settings"),
        ("catalog.has_header", "options of the reader"),
    ] {
        let property = Property::of(&format!("datafusion.{key}"), "true");
        let refusal = check(&property, false).unwrap_err().to_string();
        assert!(refusal.contains("has no effect") && refusal.contains(hint), "{refusal}");
        assert_eq!(check(&property, true), Ok(()));
    }
}

/// Their names are a list that a test of the engine compares with what it links.
#[test]
fn options_of_others_are_known_by_name_and_kind() {
    let check =
        |key: &str, value: &str| check(&Property::of(key, value), false).map_err(|error| error.to_string());
    assert_eq!(check("datafusion.execution.batch_size", "4096"), Ok(()));
    assert!(
        check("datafusion.execution.batch_size", "4k")
            .unwrap_err()
            .contains("expected a whole number from 1")
    );
    assert!(
        check("datafusion.execution.coalesce_batches", "yes").unwrap_err().contains("expected true or false")
    );
    assert_eq!(check("firesteel.store.AWS_Region", "eu"), Ok(()));
    assert!(
        check("firesteel.store.regoin", "eu").unwrap_err().contains("did you mean firesteel.store.region?")
    );
}

#[test]
fn only_a_near_miss_of_a_known_name_is_taken_for_a_typo() {
    assert_eq!(settings::misspelt("spark.executor.memroy").unwrap(), "spark.executor.memory");
    for key in ["spark.executor.memory", "spark.executor.memoryOverhead", "spark.serializer", "memroy"] {
        assert_eq!(settings::misspelt(key), None, "{key}");
    }
}
