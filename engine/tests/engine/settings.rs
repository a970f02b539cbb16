use datafusion::config::ConfigOptions;
use firesteel_common::settings::{datafusion_options, store_options};
use firesteel_engine::driver::fair_pools::parse_pools;
use firesteel_engine::settings::{Compression, InvalidSetting, MIN_TARGET_PARTITIONS, Settings, check_set};
use firesteel_engine_core::{JobOrder, PoolRules};
use std::collections::BTreeSet;
use std::path::Path;

fn parse(pairs: &[(&str, &str)]) -> Result<Settings, InvalidSetting> {
    Settings::parse(&pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect())
}

#[test]
fn settings_are_typed() {
    let s = parse(&[
        ("firesteel.result.bufferSize", "1m"),
        ("firesteel.result.maxSize", "4g"),
        ("firesteel.scan.bytesPerPartition", "64k"),
        ("firesteel.scheduler.mode", "FAIR"),
        ("firesteel.shuffle.compression", "zstd"),
        ("firesteel.store.AWS_REGION", "eu-1"),
        ("datafusion.execution.batch_size", "4096"),
        ("spark.anything", "x"),
    ])
    .unwrap();
    assert_eq!(s.result_buffer_bytes, 1 << 20);
    assert_eq!(s.result_max.map(|most| most.bytes()), Some(4 << 30));
    assert_eq!(parse(&[("firesteel.result.maxSize", "0")]).unwrap().result_max, None);
    assert_eq!(s.scheduler_order, JobOrder::Fair);
    assert_eq!(s.compression, Compression::Zstd);
    assert_eq!(s.scan_bytes_per_partition, Some(65_536));
    assert_eq!(s.store_options, [("aws_region".to_owned(), "eu-1".to_owned())]);
}

#[test]
fn a_misspelt_key_is_answered_with_the_nearest() {
    let error = parse(&[("firesteel.result.buffersize", "1m")]).unwrap_err().to_string();
    assert!(error.contains("did you mean firesteel.result.bufferSize"), "{error}");
    let error = parse(&[("nonsense", "1")]).unwrap_err().to_string();
    assert!(error.contains("submit config list"), "{error}");
    let error = parse(&[("datafusion.execution.batchsize", "1")]).unwrap_err().to_string();
    assert!(error.contains("did you mean datafusion.execution.batch_size?"), "{error}");
}

#[test]
fn values_that_cannot_work_are_refused() {
    for (key, value) in [
        ("firesteel.execution.mode", "magic"),
        ("firesteel.executor.memoryFraction", "2"),
        ("firesteel.result.bufferSize", "lots"),
        ("firesteel.scheduler.mode", "fairest"),
        ("firesteel.scan.bytesPerPartition", "0"),
        ("firesteel.scan.bytesPerPartition", "99999999999999999999g"),
        ("firesteel.submit.workingDirectory", "relative"),
        ("datafusion.no.such", "1"),
        ("datafusion.execution.batch_size", "many"),
        ("datafusion.execution.target_partitions", "1"),
    ] {
        assert!(parse(&[(key, value)]).is_err(), "{key}={value}");
    }
}

/// What every door knows of DataFusion's options without linking it. After a change of DataFusion:
/// `FIRESTEEL_WRITE_DOCS=1 cargo test --release --workspace --test engine -- the_doors_know`.
#[test]
fn the_doors_know_datafusions_options() {
    let takes = |key: &str, value: &str| {
        let mut options = ConfigOptions::new();
        options.execution.target_partitions = MIN_TARGET_PARTITIONS;
        options.set(key, value).is_ok() && options.execution.target_partitions >= MIN_TARGET_PARTITIONS
    };
    let values = |key: &str| {
        let least = ["0", "1", "2"].into_iter().find(|number| takes(key, number));
        match least {
            _ if takes(key, "neither") || takes(key, "-1") => "any".to_owned(),
            _ if takes(key, "true") && takes(key, "false") => "flag".to_owned(),
            Some(least) if takes(key, "2.5") => format!("number {least}"),
            Some(least) => format!("whole {least}"),
            None => "any".to_owned(),
        }
    };
    let mut options = ConfigOptions::new().entries();
    options.sort_by(|a, b| a.key.cmp(&b.key));
    let known: String =
        options.iter().map(|option| format!("{} {}\n", option.key, values(&option.key))).collect();
    let file = "../common/src/settings/datafusion.txt";
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
    if std::env::var_os("FIRESTEEL_WRITE_DOCS").is_some() {
        std::fs::write(&path, &known).unwrap();
    }
    let written = std::fs::read_to_string(&path).unwrap();
    assert!(written == known, "{file} is not what DataFusion says; run again with FIRESTEEL_WRITE_DOCS=1");
    assert!(known.lines().count() > 100 && datafusion_options().count() == known.lines().count());
}

/// `object_store` has no list of its options, so this finds only new spellings of known ones. `Cargo.lock` tells of a new version.
#[test]
fn the_doors_know_the_options_of_stores() {
    let lock = Path::new(env!("CARGO_MANIFEST_DIR")).join("../Cargo.lock");
    let lock = std::fs::read_to_string(lock).unwrap();
    assert!(
        lock.contains("name = \"object_store\"\nversion = \"0.13.2\""),
        "look for new options in the sources of object_store, add them to common/src/settings/store.txt, and write its version here"
    );
    let takes = |option: &str| parse(&[(&format!("firesteel.store.{option}"), "x")]).is_ok();
    let known: BTreeSet<&str> = store_options().collect();
    let prefixes = ["aws_", "google_", "azure_storage_", "azure_", ""];
    let stems = known
        .iter()
        .map(|option| prefixes.iter().find_map(|prefix| option.strip_prefix(prefix)).unwrap_or(option));
    let spelled = stems.flat_map(|stem| prefixes.map(|prefix| format!("{prefix}{stem}")));
    let taken: BTreeSet<String> = spelled.filter(|option| takes(option)).collect();
    assert_eq!(taken.iter().map(String::as_str).collect::<BTreeSet<_>>(), known);
}

#[test]
fn what_cannot_be_set_is_said_with_a_way_out() {
    assert_eq!(check_set("firesteel.scheduler.pool", "reports"), Ok(()));
    assert_eq!(check_set("datafusion.execution.batch_size", "100"), Ok(()));
    assert_eq!(check_set("datafusion.runtime.memory_limit", "1G"), Ok(()));
    assert_eq!(check_set("distributed.anything", "1"), Ok(()));
    for (key, value, words) in [
        ("firesteel.executor.waitseconds", "5", "submit takes it: --conf firesteel.executor.waitSeconds=5"),
        ("firesteel.store.aws_token", "hush", "--conf firesteel.store.aws_token=***"),
        ("firesteel.schedulr.pool", "x", "did you mean firesteel.scheduler.pool?"),
        ("datafusion.executon.batch_size", "1", "did you mean datafusion.execution.batch_size?"),
        ("datafusion.execution.batch_size", "many", "expected a whole number from 1"),
        ("datafusion.execution.target_partitions", "1", "at least 2 partitions"),
    ] {
        let error = check_set(key, value).unwrap_err().to_string();
        assert!(error.contains(words), "{key}: {error}");
    }
}

#[test]
fn pools_are_read_from_sparks_allocation_file() {
    let xml = r#"<?xml version="1.0"?>
        <!-- The weight of the second is no number. -->
        <allocations>
          <pool name="production"><schedulingMode>fair</schedulingMode><weight> 4 </weight><minShare>2</minShare></pool>
          <pool name="test"><weight>heavy</weight><maxShare>3</maxShare></pool>
        </allocations>"#;
    let production = PoolRules { weight: 4, min_share: 2, order: JobOrder::Fair };
    let expected = [("production".to_owned(), production), ("test".to_owned(), PoolRules::default())];
    assert_eq!(parse_pools(xml).unwrap(), expected.into());
    assert!(parse_pools("<allocations/>").unwrap().is_empty());
    assert!(parse_pools("<allocations><pool>").is_err());
}
