//! Optimistic concurrency: who commits after whom.

use super::formats::TestFormat;
use super::model::Change::{
    self, AddColumn, Append, Compact, Create, Delete, Overwrite, OverwritePartition, Update,
};
use super::model::{TableState, TableWrite};
use super::store::{Answer, Steps};
use super::table::TestTable;
use crate::commit::faults::Fault;
use firesteel_delta::DeltaError;
use firesteel_lake::{Transaction, commit_all};
use firesteel_spark_tree::Condition;
use futures::future::{join, join_all};
use std::sync::Arc;

for_each_format!(
    the_slower_writer_commits_or_fails_as_the_matrix_says,
    a_writer_that_is_overtaken_at_any_request_loses_no_update,
    a_reader_that_is_overtaken_at_any_request_sees_a_whole_version,
    four_writers_that_race_for_one_version_all_commit,
    a_conflict_is_found_behind_harmless_commits,
    a_compaction_is_told_from_new_rows,
    only_one_of_two_creators_succeeds,
    a_write_does_not_reach_a_table_that_was_dropped_or_created_again,
    a_write_id_counts_once_for_each_application,
    two_concurrent_runs_of_one_write_count_once,
);

const CHANGES: [Change; 8] =
    [Append(0), Overwrite, OverwritePartition(0), Update(0), Delete(0), Compact(0), Update(1), AddColumn];

/// A row for each slower writer and a column for each faster one, in the order of `CHANGES`. `.` commits,
/// and a letter is an error of `expected_error`. The rules are under "Several writers" in the manuals.
const DELTA_MATRIX: [&str; 8] = [
    ". . . . . . . M", // append
    "A A A A R R A M", // overwrite
    "A A A A R R . M", // overwrite of the partition
    "A A A A R R . M", // update
    "A A A A R R . M", // delete
    ". D D D D D . M", // compaction
    ". A . . . . A M", // update of the other partition
    ". . . . . . . M", // new column
];
const LAKE_MATRIX: [&str; 8] = [
    ". . . . . . . .", // append
    ". . . . . . . C", // overwrite
    ". . . . . . . C", // overwrite of the partition
    "C C C C C C . C", // update
    "C C C C C C . C", // delete
    ". C C C C C . C", // compaction
    ". C . . . . C C", // update of the other partition
    ". . . . . . . C", // new column
];

fn expected_error(cell: &str) -> Option<&'static str> {
    match cell {
        "A" => Some("DELTA_CONCURRENT_APPEND"),
        "R" => Some("DELTA_CONCURRENT_DELETE_READ"),
        "D" => Some("DELTA_CONCURRENT_DELETE_DELETE"),
        "M" => Some("DELTA_METADATA_CHANGED"),
        "C" => Some("LAKE_COMMIT_CONFLICT"),
        _ => None,
    }
}

fn is_conflict(error: &Condition) -> bool {
    error.state == DeltaError::CONFLICT || error.name == firesteel_lake::error::CONFLICT
}

async fn the_slower_writer_commits_or_fails_as_the_matrix_says(format: TestFormat) {
    let matrix = if format.name() == "delta" { DELTA_MATRIX } else { LAKE_MATRIX };
    let (base, old) = TestTable::with_commits(format, 1).await;

    for (slower, row) in CHANGES.map(TableWrite::new).iter().zip(matrix) {
        for (faster, cell) in CHANGES.map(TableWrite::new).iter().zip(row.split(' ')) {
            let case = format!("{:?} after {:?}", slower.change, faster.change);
            let table = base.fork();
            let pending = table.begin(slower).await.unwrap();
            table.write(faster).await.unwrap();

            let error = pending.await.err().map(|error| error.name);
            assert_eq!(error.as_deref(), expected_error(cell), "{case}");

            let expected = match slower.change {
                _ if error.is_some() => old.after(faster),
                // It replaces only the files that it has seen.
                Compact(_) => old.after(slower).after(faster),
                _ => old.after(faster).after(slower),
            };
            assert_eq!(table.read().await, Some(expected), "{case}");
            for file in &slower.files {
                assert_eq!(table.has(&file.path).await, error.is_none(), "{case}");
            }
        }
    }
}

async fn a_writer_that_is_overtaken_at_any_request_loses_no_update(format: TestFormat) {
    let (base, old) = TestTable::with_commits(format, 1).await;
    let faster = TableWrite::new(Update(0));

    for slower in [Update(0), Update(1)].map(TableWrite::new) {
        let serial = [old.after(&faster).after(&slower), old.after(&slower).after(&faster)];
        let mut has_failed = false;
        for at in 0.. {
            let table = base.fork();
            let Some(stalled) = table.stall(at, async |table| table.write(&slower).await).await else {
                break;
            };
            table.write(&faster).await.unwrap();

            let outcome = stalled.resume().await;
            let found = table.read().await.unwrap();
            if let Err(error) = outcome {
                assert!(is_conflict(&error), "at {at}: {error}");
                assert_eq!(found, old.after(&faster), "at {at}");
                has_failed = true;
            } else {
                assert!(serial.contains(&found), "at {at}: {found:?}");
            }
        }
        assert_eq!(has_failed, slower.change == faster.change);
    }
}

async fn a_reader_that_is_overtaken_at_any_request_sees_a_whole_version(format: TestFormat) {
    let (base, old) = TestTable::with_commits(format, 2).await;
    let write = TableWrite::new(Overwrite);

    for at in 0.. {
        let table = base.fork();
        let read = async |table: TestTable| format.read(&table.uncached(), None).await;
        let Some(stalled) = table.stall(at, read).await else { break };
        table.write(&write).await.unwrap();

        let found = stalled.resume().await.unwrap().unwrap();
        assert!(found == old || found == old.after(&write), "at {at}: {found:?}");
    }
}

async fn four_writers_that_race_for_one_version_all_commit(format: TestFormat) {
    let (table, old) = TestTable::with_commits(format, 1).await;
    let writes = [Append(0), Append(0), Append(2), Update(1)].map(TableWrite::new);

    let serial = table.fork();
    for write in &writes {
        serial.write(write).await.unwrap();
    }

    let writers =
        [(); 4].map(|()| table.with_fault(Fault::Stall, Steps::ConditionalPuts(Answer::ServerError), 0));
    let racing = join_all(writers.iter().zip(&writes).map(|((writer, _), write)| writer.write(write)));
    let start = async {
        join_all(writers.iter().map(|(_, faulty)| faulty.stalled())).await;
        writers.iter().for_each(|(_, faulty)| faulty.resume());
    };

    assert_eq!(join(racing, start).await.0, vec![Ok(()); 4]);
    assert_eq!(table.read().await, Some(writes.iter().fold(old, |state, write| state.after(write))));
    assert_eq!(table.versions().await, 5);
    assert_eq!(table.paths().await.len(), serial.paths().await.len(), "a lost attempt has left files");
}

async fn a_conflict_is_found_behind_harmless_commits(format: TestFormat) {
    let (table, mut state) = TestTable::with_commits(format, 1).await;
    let pending = table.begin(&TableWrite::new(Update(0))).await.unwrap();
    for change in [Append(1), Append(0), Append(1)] {
        table.apply(&mut state, change).await;
    }

    assert!(is_conflict(&pending.await.unwrap_err()));
    assert_eq!(table.read().await, Some(state));
}

async fn a_compaction_is_told_from_new_rows(format: TestFormat) {
    // As in Spark, only Delta minds that a file which was read has gone.
    for (faster, of_delta, of_others) in [
        (&[Compact(1)][..], "R", "."),
        (&[Append(1), Compact(1)], "A", "C"),
        (&[Compact(1), Append(1)], "R", "C"),
    ] {
        let (table, mut state) = TestTable::with_commits(format, 1).await;
        let base = table.open(format.format).await.unwrap().unwrap();

        // It reads all partitions, and deletes the rows of one.
        let mut merge = Transaction::begin(Arc::clone(&base), "MERGE");
        merge.reads.push(Arc::new(|_| true));
        merge.removed = base.files().await.unwrap().to_vec();
        merge.removed.retain(|task| task.file.path.contains("p=0"));

        for change in faster {
            table.apply(&mut state, *change).await;
        }
        let error = commit_all(&[merge]).await.err().map(|error| error.name);

        let expected = expected_error(if format.name() == "delta" { of_delta } else { of_others });
        assert_eq!(error.as_deref(), expected, "{faster:?}");
        if error.is_none() {
            state = state.after(&TableWrite::new(Delete(0)));
        }
        assert_eq!(table.read().await, Some(state), "{faster:?}");
    }
}

async fn create_another(table: &TestTable) -> TableState {
    let mut state = TableState::empty();
    table.apply(&mut state, Create).await;

    // Paimon tables have no id but the millisecond of their creation, which two tables in memory may share.
    if table.format.name() == "paimon" {
        table.edit_json("schema/schema-0", |schema| schema["timeMillis"] = 1.into()).await;
    }
    state
}

async fn only_one_of_two_creators_succeeds(format: TestFormat) {
    let table = TestTable::absent(format);
    let slower = TableWrite::new(Create);
    let pending = table.begin(&slower).await.unwrap();
    let state = create_another(&table).await;

    let expected =
        if format.name() == "delta" { "DELTA_PROTOCOL_CHANGED" } else { "TABLE_OR_VIEW_ALREADY_EXISTS" };
    assert_eq!(pending.await.unwrap_err().name, expected);
    assert_eq!(table.read().await, Some(state));
    assert!(!table.has(&slower.files[0].path).await);
}

async fn a_write_does_not_reach_a_table_that_was_dropped_or_created_again(format: TestFormat) {
    let (table, _) = TestTable::with_commits(format, 1).await;
    let first = table.begin(&TableWrite::new(Append(0))).await.unwrap();
    let second = table.begin(&TableWrite::new(Append(0))).await.unwrap();

    table.io().delete_tree(&table.location()).await.unwrap();
    assert!(is_conflict(&first.await.unwrap_err()));
    assert!(table.paths().await.is_empty());

    let state = create_another(&table).await;
    assert!(is_conflict(&second.await.unwrap_err()));
    assert_eq!(table.read().await, Some(state));
}

async fn a_write_id_counts_once_for_each_application(format: TestFormat) {
    let (table, mut state) = TestTable::with_commits(format, 1).await;
    // A batch without rows uses its id up, too.
    let empty = TableWrite { files: Vec::new(), ..TableWrite::new(Append(0)) };
    table.write(&empty.with_id("a", 5)).await.unwrap();
    for _ in 0..format.checkpoint_interval() {
        table.apply(&mut state, Overwrite).await;
    }

    for (app_id, version, counts) in
        [("a", 5, false), ("a", 4, false), ("b", 0, true), ("a", 6, true), ("b", 0, false), ("a", 6, false)]
    {
        let write = TableWrite::new(Append(0)).with_id(app_id, version);
        table.write(&write).await.unwrap();
        if counts {
            state = state.after(&write);
        }
        assert_eq!(table.read().await.unwrap(), state, "{app_id} {version}");
    }
}

async fn two_concurrent_runs_of_one_write_count_once(format: TestFormat) {
    let (table, old) = TestTable::with_commits(format, 1).await;
    let slower = TableWrite::new(Append(0)).with_id("a", 1);
    let faster = TableWrite::new(Append(0)).with_id("a", 1);
    let pending = table.begin(&slower).await.unwrap();
    table.write(&faster).await.unwrap();

    let error = pending.await.err().map(|error| error.name);
    assert_eq!(error.as_deref(), (format.name() == "delta").then_some("DELTA_CONCURRENT_TRANSACTION"));
    assert_eq!(table.read().await, Some(old.after(&faster)));
    assert!(!table.has(&slower.files[0].path).await);
}
