//! Action reconciliation, the kinds of checkpoints, and `VACUUM`.

use super::{
    add, base_of, begin, checkpoint, commit, latest, legacy_protocol, lines, log_file, metadata, paths,
    table_with,
};
use crate::lakes::formats::DELTA;
use crate::lakes::model::{Change, TableWrite};
use crate::lakes::strategies::{damage, mutations, samples};
use crate::lakes::table::TestTable;
use firesteel_delta::{Snapshot, now_ms};
use futures::executor::block_on;
use proptest::collection::{btree_map, vec};
use proptest::option;
use proptest::prelude::*;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// By the number of a file, the offset of its deletion vector; 0 if it has none.
type LiveFiles = BTreeMap<u8, u32>;

#[derive(Debug, Clone)]
struct ForeignCommit {
    /// `None` removes the file.
    files: BTreeMap<u8, Option<u32>>,
    txn_version: Option<i64>,
    is_reversed: bool,
    has_checkpoint: bool,
}

fn foreign_commit() -> impl Strategy<Value = ForeignCommit> {
    let files = btree_map(0..5u8, option::weighted(0.7, 0..3u32), 0..4);
    (files, option::of(0..9i64), any::<bool>(), prop::bool::weighted(0.2)).prop_map(
        |(files, txn_version, is_reversed, has_checkpoint)| ForeignCommit {
            files,
            txn_version,
            is_reversed,
            has_checkpoint,
        },
    )
}

fn file_action(kind: &str, number: u8, offset: u32) -> Json {
    let vector = json!({
        "storageType": "p", "pathOrInlineDv": "/v", "offset": offset, "sizeInBytes": 1, "cardinality": 1,
    });
    json!({ kind: {
        "path": number.to_string(),
        "size": 1,
        "deletionTimestamp": now_ms(),
        "deletionVector": (offset > 0).then_some(vector),
    } })
}

fn live_files(snapshot: &Snapshot) -> Vec<(u8, u32)> {
    let files = snapshot.files().map(|file| {
        let offset = file.deletion_vector.as_ref().and_then(|vector| vector.offset);
        (file.path.parse().unwrap(), offset.unwrap_or(0))
    });
    files.collect()
}

async fn replay_against_model(commits: Vec<ForeignCommit>) {
    let table = table_with(&[]).await;
    let mut live = LiveFiles::new();
    let mut txn_version = None;
    let mut version = 0;

    for commit in commits {
        let mut actions = vec![json!({ "commitInfo": {} })];
        for (number, new) in commit.files {
            let old = live.remove(&number).filter(|old| Some(*old) != new);
            actions.extend(old.map(|offset| file_action("remove", number, offset)));
            actions.extend(new.map(|offset| file_action("add", number, offset)));
            live.extend(new.map(|offset| (number, offset)));
        }
        actions.extend(commit.txn_version.map(|own| json!({ "txn": { "appId": "a", "version": own } })));
        txn_version = commit.txn_version.or(txn_version);
        if commit.is_reversed {
            actions.reverse();
        }

        version += 1;
        table.put(&log_file(version, "json"), lines(&actions)).await;
        if commit.has_checkpoint {
            version = checkpoint(&table).await;
        }

        let incremental = table.delta_log().latest().await.unwrap().unwrap();
        for snapshot in [incremental, latest(&table).await.unwrap()] {
            assert_eq!(snapshot.version, version);
            assert_eq!(live_files(&snapshot), Vec::from_iter(live.clone()));
            assert_eq!(snapshot.transaction_version("a"), txn_version);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn commits_and_checkpoints_replay_as_the_model_does(commits in vec(foreign_commit(), 1..12)) {
        block_on(replay_against_model(commits));
    }
}

#[tokio::test]
async fn a_file_is_removed_under_another_spelling_of_its_path() {
    let table = table_with(&[add("a%2Bb"), add("c")]).await;
    table.put(&log_file(1, "json"), json!({ "remove": { "path": "a+b" } }).to_string()).await;
    assert_eq!(paths(&latest(&table).await.unwrap()), ["c"]);
}

async fn checkpoint_with(path: &str) -> Vec<u8> {
    let table = table_with(&[add(path)]).await;
    table.get(&log_file(checkpoint(&table).await, "checkpoint.parquet")).await
}

#[tokio::test]
async fn a_checkpoint_counts_only_with_all_its_parts() {
    let table = table_with(&[add("a"), add("b")]).await;
    table.put(&log_file(0, "checkpoint.0000000001.0000000002.parquet"), checkpoint_with("a").await).await;
    assert_eq!(paths(&latest(&table).await.unwrap()), ["a", "b"]);

    table.put(&log_file(0, "checkpoint.0000000002.0000000002.parquet"), checkpoint_with("b").await).await;
    table.delete(&log_file(0, "json")).await;
    assert_eq!(paths(&latest(&table).await.unwrap()), ["a", "b"]);
}

#[tokio::test]
async fn a_v2_checkpoint_needs_its_sidecars() {
    let table = TestTable::absent(DELTA);
    let sidecar = json!({ "sidecar": { "path": "s.parquet" } });
    let actions =
        [json!({ "checkpointMetadata": { "version": 5 } }), legacy_protocol(1, 2), metadata(), sidecar];
    table.put(&log_file(5, &format!("checkpoint.{}.json", uuid::Uuid::nil())), lines(&actions)).await;
    table.put(&log_file(6, "json"), lines(&[add("b")])).await;
    assert!(latest(&table).await.is_err());

    table.put("_delta_log/_sidecars/s.parquet", checkpoint_with("a").await).await;
    let log = table.delta_log();
    assert_eq!(paths(&latest(&table).await.unwrap()), ["a", "b"]);
    assert_eq!(paths(&log.at_version(5).await.unwrap()), ["a"]);
    assert_eq!(log.at_version(4).await.unwrap_err().condition, "DELTA_VERSION_NOT_FOUND");
}

#[tokio::test]
async fn other_files_in_the_log_are_ignored_but_a_gap_is_an_error() {
    let table = table_with(&[add("a")]).await;
    let staged = log_file(1, "json").replace('/', "/_staged_commits/");
    for path in [log_file(1, "crc"), log_file(1, "json.tmp"), "_delta_log/1.json".to_owned(), staged] {
        table.put(&path, lines(&[add("b")])).await;
    }
    assert_eq!(paths(&latest(&table).await.unwrap()), ["a"]);

    table.put(&log_file(2, "json"), lines(&[add("b")])).await;
    assert_eq!(latest(&table).await.unwrap_err().condition, "DELTA_VERSIONS_NOT_CONTIGUOUS");
}

#[tokio::test]
async fn a_commit_that_is_cut_within_a_line_is_named() {
    let table = table_with(&[]).await;
    let line = add("a").to_string();
    for end in 1..line.len() {
        table.put(&log_file(1, "json"), &line[..end]).await;
        let error = latest(&table).await.unwrap_err();
        assert!(error.message.contains(&log_file(1, "json")), "{error}");
    }
}

#[tokio::test]
async fn any_wrong_value_in_a_commit_gives_an_error_or_a_table_that_can_be_checkpointed() {
    let table = TestTable::absent(DELTA);
    let actions = json!([legacy_protocol(1, 2), metadata(), file_action("add", 1, 1)]);

    for damaged in mutations(&actions).iter().filter_map(Json::as_array) {
        let table = table.fork();
        table.put(&log_file(0, "json"), lines(damaged)).await;
        match begin(&table).await {
            Ok(transaction) => {
                assert_eq!(commit(&transaction).await, Ok(1));
                assert_eq!(paths(&latest(&table).await.unwrap()), paths(&base_of(&transaction)));
            }
            Err(error) => assert!(["XXKDS", "56038"].contains(&error.state), "{error}"),
        }
    }
}

/// The engine counts even caught panics, and would fail the queries of other tests in this process.
fn hide_panics_of_libraries_on_this_thread() {
    // Installs the counting hook, so that ours comes before it.
    firesteel_runtime::panics::Since::now();

    let own = std::thread::current().id();
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        if std::thread::current().id() != own || panic.location().is_some_and(|at| at.file() == file!()) {
            hook(panic);
        }
    }));
}

#[tokio::test]
async fn a_damaged_checkpoint_is_read_or_called_damaged() {
    let table = TestTable::absent(DELTA);
    let whole = checkpoint_with("a").await;

    hide_panics_of_libraries_on_this_thread();
    let mut errors = 0;
    for damage in samples(damage(), 400) {
        table.put(&log_file(1, "checkpoint.parquet"), damage.apply(&whole)).await;
        if let Err(error) = latest(&table).await {
            assert!(["XXKDS", "56038"].contains(&error.sqlstate), "{damage:?}: {error}");
            errors += 1;
        }
    }
    assert!(errors > 0);
}

#[tokio::test]
async fn in_commit_timestamps_rise_although_another_writers_clock_is_ahead() {
    let ahead = now_ms() + 86_400_000;
    let mut metadata = metadata();
    metadata["metaData"]["configuration"]["delta.enableInCommitTimestamps"] = json!("true");
    let table = table_with(&[json!({ "commitInfo": { "inCommitTimestamp": ahead } }), metadata]).await;

    let slower = begin(&table).await.unwrap();
    commit(&begin(&table).await.unwrap()).await.unwrap();
    commit(&slower).await.unwrap();

    let history = DELTA.history(&table).await;
    assert_eq!(Vec::from_iter(history.iter().map(|entry| entry.timestamp_ms - ahead)), [0, 1, 2]);
}

#[tokio::test]
async fn a_checkpoint_keeps_the_tombstones_that_vacuum_needs() {
    const HOUR_MS: i64 = 3_600_000;
    let removal = json!({ "remove": { "path": "old", "deletionTimestamp": now_ms() - 2 * HOUR_MS } });
    let table = table_with(&[add("live"), removal]).await;
    for path in ["live", "old", "uncommitted"] {
        table.put(path, "rows").await;
    }
    checkpoint(&table).await;

    let log = table.uncached().delta_log();
    assert_eq!(log.unreferenced(3 * HOUR_MS).await, Ok(Vec::new()));
    assert_eq!(log.unreferenced(HOUR_MS).await, Ok(vec!["t/old".into()]));
}

#[tokio::test]
async fn a_vacuum_at_any_request_of_a_write_deletes_only_replaced_files() {
    let (base, first) = TestTable::with_commits(DELTA, 1).await;
    let mut old = first.clone();
    base.apply(&mut old, Change::Update(0)).await;
    let write = TableWrite::new(Change::Append(0));

    for at in 0.. {
        let table = base.fork();
        let Some(stalled) = table.stall(at, async |table| table.write(&write).await).await else { break };
        let log = table.delta_log();
        log.delete(log.unreferenced(0).await.unwrap()).await.unwrap();
        stalled.resume().await.unwrap();

        assert_eq!(table.read().await, Some(old.after(&write)), "at {at}");
        for file in &first.files {
            assert_eq!(table.has(&file.path).await, file.partition == 1, "at {at}");
        }
    }
}

#[tokio::test]
async fn a_commit_takes_no_version_that_a_log_cleanup_has_freed() {
    let table = table_with(&[]).await;
    let slower = begin(&table).await.unwrap();
    checkpoint(&table).await;

    assert_eq!(commit(&slower).await.unwrap_err().name, "DELTA_CONCURRENT_WRITE");
    assert!(!table.has(&log_file(1, "json")).await);
}
