//! A writer that dies, or whose store fails, at each request of a commit.

use super::formats::TestFormat;
use super::model::{Change, TableState, TableWrite};
use super::store::{Answer, Steps};
use super::table::TestTable;
use crate::commit::faults::Fault;
use futures::future::join;

for_each_format!(
    a_killed_create_leaves_all_files_or_none,
    a_killed_append_leaves_a_whole_version,
    a_killed_overwrite_leaves_a_whole_version,
    a_killed_rewrite_leaves_a_whole_version,
    a_killed_schema_change_leaves_a_whole_version,
    a_killed_checkpoint_leaves_a_whole_version,
    a_killed_write_with_an_id_counts_once_when_it_is_repeated,
    a_write_reports_its_true_outcome_whichever_request_fails,
    a_commit_that_is_refused_or_loses_its_answer_counts_once,
    a_writer_that_cannot_learn_its_outcome_says_so_and_deletes_nothing,
    a_writer_finds_its_unanswered_commit_behind_a_later_one,
    a_store_without_conditional_puts_is_refused,
);

const COMMITS: Steps = Steps::ConditionalPuts(Answer::ServerError);

async fn kill_at_each_request(format: TestFormat, commits: usize, change: Change) {
    let (base, state) = TestTable::with_commits(format, commits).await;
    let write = TableWrite::new(change);
    let mut versions = vec![(commits > 0).then(|| state.clone()), Some(state.after(&write))];
    if format.name() == "paimon" && change == Change::Create {
        // Its schema and its first snapshot are two files.
        versions.insert(1, Some(TableState::empty()));
    }

    let mut seen = Vec::new();
    for at in 0.. {
        let table = base.fork();
        let was_killed = table.stall(at, async |table| table.write(&write).await).await.is_some();
        let found = table.read().await;
        assert!(versions.contains(&found), "killed at {at}: {found:?}");
        seen.push(found.clone());

        // A writer that has only read leaves nothing new for the next one.
        if at == 0 || table.paths().await.len() > base.paths().await.len() + write.files.len() {
            let next = if found.is_some() { Change::Update(0) } else { Change::Create };
            let mut expected = found.unwrap_or_else(TableState::empty);
            table.apply(&mut expected, next).await;
            assert_eq!(table.read().await, Some(expected), "killed at {at}");
        }
        if !was_killed {
            break;
        }
    }

    assert_eq!(seen.first(), versions.first());
    assert_eq!(seen.last(), versions.last());
}

async fn a_killed_create_leaves_all_files_or_none(format: TestFormat) {
    kill_at_each_request(format, 0, Change::Create).await;
}

async fn a_killed_append_leaves_a_whole_version(format: TestFormat) {
    kill_at_each_request(format, 1, Change::Append(0)).await;
}

async fn a_killed_overwrite_leaves_a_whole_version(format: TestFormat) {
    kill_at_each_request(format, 1, Change::Overwrite).await;
}

async fn a_killed_rewrite_leaves_a_whole_version(format: TestFormat) {
    kill_at_each_request(format, 2, Change::Update(1)).await;
}

async fn a_killed_schema_change_leaves_a_whole_version(format: TestFormat) {
    kill_at_each_request(format, 1, Change::AddColumn).await;
}

async fn a_killed_checkpoint_leaves_a_whole_version(format: TestFormat) {
    kill_at_each_request(format, format.checkpoint_interval(), Change::Append(0)).await;
}

async fn a_killed_write_with_an_id_counts_once_when_it_is_repeated(format: TestFormat) {
    let (base, old) = TestTable::with_commits(format, 1).await;
    let first = TableWrite::new(Change::Append(0)).with_id("stream", 7);
    let again = TableWrite::new(Change::Append(0)).with_id("stream", 7);

    for at in 0.. {
        let table = base.fork();
        let was_killed = table.stall(at, async |table| table.write(&first).await).await.is_some();
        let counted = if table.versions().await == 2 { &first } else { &again };

        table.write(&again).await.unwrap();
        assert_eq!(table.read().await, Some(old.after(counted)), "killed at {at}");
        if !was_killed {
            break;
        }
    }
}

async fn a_write_reports_its_true_outcome_whichever_request_fails(format: TestFormat) {
    // Delta's checkpoint follows its commit, so its failure must not fail the write.
    let commits = if format.name() == "delta" { format.checkpoint_interval() } else { 1 };
    let (base, old) = TestTable::with_commits(format, commits).await;
    let write = TableWrite::new(Change::Update(0));

    for fault in [Fault::Refuse, Fault::LoseAnswer, Fault::Outage] {
        for at in 0.. {
            let table = base.fork();
            let (writer, faulty) = table.with_fault(fault, Steps::AllRequests, at);
            let outcome = writer.write(&write).await;

            let expected = if outcome.is_ok() { old.after(&write) } else { old.clone() };
            assert_eq!(table.read().await, Some(expected), "{fault:?} at {at}: {outcome:?}");
            if !faulty.was_reached() {
                assert_eq!(outcome, Ok(()));
                break;
            }
        }
    }
}

async fn a_commit_that_is_refused_or_loses_its_answer_counts_once(format: TestFormat) {
    for change in [Change::Create, Change::Append(0), Change::Overwrite, Change::Update(0), Change::AddColumn]
    {
        let (base, old) = TestTable::with_commits(format, usize::from(change != Change::Create)).await;
        let write = TableWrite::new(change);

        let undisturbed = base.fork();
        let (writer, counter) = undisturbed.with_fault(Fault::Refuse, COMMITS, usize::MAX);
        writer.write(&write).await.unwrap();
        assert!(counter.steps() > 0);

        for fault in [Fault::Refuse, Fault::LoseAnswer] {
            for answer in [Answer::ServerError, Answer::AlreadyExists] {
                for at in 0..counter.steps() {
                    let case = format!("{change:?}, {fault:?} as {answer:?} at {at}");
                    let table = base.fork();
                    let (writer, _) = table.with_fault(fault, Steps::ConditionalPuts(answer), at);

                    assert_eq!(writer.write(&write).await, Ok(()), "{case}");
                    assert_eq!(table.read().await, Some(old.after(&write)), "{case}");
                    assert_eq!(table.versions().await, undisturbed.versions().await, "{case}");
                }
            }
        }
    }
}

async fn a_writer_that_cannot_learn_its_outcome_says_so_and_deletes_nothing(format: TestFormat) {
    let (base, old) = TestTable::with_commits(format, 1).await;
    let write = TableWrite::new(Change::Append(0));

    for answer in [Answer::ServerError, Answer::AlreadyExists] {
        let mut has_looked = false;
        for at in 0.. {
            let table = base.fork();
            let (lossy, _) = table.with_fault(Fault::LoseAnswer, Steps::ConditionalPuts(answer), 0);
            // Only one request fails, so a wrong clean-up would succeed.
            let (writer, faulty) = lossy.with_fault(Fault::Refuse, Steps::AfterConditionalPut, at);
            let outcome = writer.write(&write).await;

            assert_eq!(table.read().await, Some(old.after(&write)), "{answer:?} at {at}");
            if let Err(error) = outcome {
                assert!(error.message.contains("it is not known whether"), "{error}");
                has_looked = true;
            }
            if !faulty.was_reached() {
                break;
            }
        }
        assert!(has_looked, "it has not looked for its commit");
    }
}

async fn a_writer_finds_its_unanswered_commit_behind_a_later_one(format: TestFormat) {
    let (table, old) = TestTable::with_commits(format, 1).await;
    let write = TableWrite::new(Change::Append(0));
    let (lossy, _) = table.with_fault(Fault::LoseAnswer, COMMITS, 0);
    let (writer, faulty) = lossy.with_fault(Fault::Stall, Steps::AfterConditionalPut, 0);

    // The later commit removes its files, so a second try would bring them back.
    let mut expected = old.after(&write);
    let overtake = async {
        faulty.stalled().await;
        table.apply(&mut expected, Change::Delete(0)).await;
        faulty.resume();
    };
    join(async { writer.write(&write).await.unwrap() }, overtake).await;

    assert_eq!(table.read().await, Some(expected));
    assert_eq!(table.versions().await, 3);
}

async fn a_store_without_conditional_puts_is_refused(format: TestFormat) {
    let (table, old) = TestTable::with_commits(format, 1).await;
    let (writer, _) = table.with_fault(Fault::Outage, Steps::ConditionalPuts(Answer::NotSupported), 0);

    let error = writer.write(&TableWrite::new(Change::Overwrite)).await.unwrap_err();
    assert!(error.message.contains("has no conditional put"), "{error}");
    assert_eq!(table.read().await, Some(old));
}
