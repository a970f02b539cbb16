//! Long histories: replay, time travel, hints, and the cost of opening a table.

use super::formats::TestFormat;
use super::model::{Change, TableWrite};
use super::store::Steps;
use super::strategies::samples;
use super::table::TestTable;
use crate::commit::faults::Fault;
use firesteel_lake::Version;
use proptest::prelude::*;

for_each_format!(
    each_version_of_a_random_history_equals_the_model,
    time_travel_finds_the_version_that_was_current,
    a_write_that_changes_nothing_makes_no_version,
    a_wrong_hint_misleads_neither_reader_nor_writer,
    opening_takes_no_more_requests_after_many_commits,
);

async fn each_version_of_a_random_history_equals_the_model(format: TestFormat) {
    let change = prop_oneof![
        12 => (0..4i64).prop_map(Change::Append),
        3 => (0..4i64).prop_map(Change::Update),
        2 => (0..4i64).prop_map(Change::Delete),
        2 => (0..4i64).prop_map(Change::Compact),
        2 => (0..4i64).prop_map(Change::OverwritePartition),
        2 => Just(Change::AddColumn),
        1 => Just(Change::Overwrite),
    ];
    let changes = samples(change, 40);
    let (table, mut state) = TestTable::with_commits(format, 1).await;

    let mut states = vec![state.clone()];
    for change in &changes {
        table.apply(&mut state, *change).await;
        assert_eq!(format.read(&table, None).await.unwrap().unwrap(), state, "{changes:?}");
        // Only in Delta is a new column a version.
        states.resize(table.versions().await, state.clone());
    }

    assert_eq!(table.read().await, Some(state), "{changes:?}");
    for (entry, expected) in format.history(&table).await.iter().zip(states) {
        let found = format.read(&table, Some(Version::Named(entry.id.to_string()))).await;
        assert_eq!(found, Ok(Some(expected)), "{changes:?}");
    }
}

async fn time_travel_finds_the_version_that_was_current(format: TestFormat) {
    let (table, mut state) = TestTable::with_commits(format, 1).await;
    let mut states = vec![None, Some(state.clone())];
    for change in [Change::Append(0), Change::Delete(1), Change::Overwrite] {
        table.apply(&mut state, change).await;
        states.push(Some(state.clone()));
    }

    let history = format.history(&table).await;
    let read = async |version| format.read(&table, Some(version)).await.ok().map(Option::unwrap);
    assert_eq!(history.len(), 4);
    for (index, entry) in history.iter().enumerate() {
        assert_eq!(read(Version::AtMillis(entry.timestamp_ms - 1)).await, states[index]);
        assert_eq!(read(Version::AtMillis(entry.timestamp_ms)).await, states[index + 1]);
    }

    assert_eq!(read(Version::Named("99".to_owned())).await, None);
    // Delta refuses a time after its last commit.
    assert_eq!(read(Version::AtMillis(i64::MAX)).await, (format.name() != "delta").then_some(state));
}

async fn a_write_that_changes_nothing_makes_no_version(format: TestFormat) {
    let (table, _) = TestTable::with_commits(format, 1).await;
    let before = table.paths().await;

    for change in [Change::Append(0), Change::Delete(9)] {
        table.write(&TableWrite { files: Vec::new(), ..TableWrite::new(change) }).await.unwrap();
        assert_eq!(table.paths().await, before, "{change:?}");
    }
}

async fn a_wrong_hint_misleads_neither_reader_nor_writer(format: TestFormat) {
    let (base, old) = TestTable::with_commits(format, 11).await;
    let (path, template) = match format.name() {
        "delta" => ("_delta_log/_last_checkpoint", r#"{"version":N,"size":1}"#),
        "iceberg" => ("metadata/version-hint.text", "N"),
        _ => ("snapshot/LATEST", "N"),
    };
    assert!(base.has(path).await);

    for hint in [None, Some(""), Some("2"), Some("99"), Some("-1"), Some("9223372036854775807")] {
        let table = base.fork();
        match hint {
            Some(hint) => table.put(path, template.replace('N', hint)).await,
            None => table.delete(path).await,
        }

        let mut state = old.clone();
        assert_eq!(table.read().await.unwrap(), state, "{hint:?}");
        table.apply(&mut state, Change::Append(0)).await;
        assert_eq!(table.read().await.unwrap(), state, "{hint:?}");
    }
}

async fn opening_takes_no_more_requests_after_many_commits(format: TestFormat) {
    let (table, mut state) = TestTable::with_commits(format, 3).await;

    let mut requests = Vec::new();
    for _ in 0..2 {
        for _ in 0..format.checkpoint_interval() {
            table.apply(&mut state, Change::Overwrite).await;
        }
        let (reader, counter) = table.with_fault(Fault::Refuse, Steps::AllRequests, usize::MAX);
        assert_eq!(reader.read().await.unwrap(), state);
        requests.push(counter.steps());
    }

    // A merged manifest counts towards the next merge, which therefore comes one commit earlier.
    assert!(requests[1] <= requests[0] + 1, "{requests:?}");
}
