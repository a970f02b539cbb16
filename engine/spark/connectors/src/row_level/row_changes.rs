//! `DELETE` and `UPDATE`.

use super::predicate::Predicate;
use super::rewrite::{Branch, Effect, MissingFields, Rewrite, check_written};
use super::trees::{self, TRUE};
use super::{RowLevelError, RowLevelWrite, Target, commit_after, generated};
use firesteel_spark_files::FILE_NUMBER;
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_tree::{ColumnAssignment, Condition, Expression, Relation, RowChange};

/// Of a statement that loses its stored rows with a worker.
const ATTEMPTS_MAX: usize = 4;

/// Runs the statement and commits. `begin` gives each attempt its transaction.
pub fn change_rows(
    cx: &StatementContext<'_>,
    change: &RowChange,
    begin: impl Fn() -> Result<Target, Condition>,
) -> Result<Output, Condition> {
    for _ in 1..ATTEMPTS_MAX {
        match try_change(cx, begin()?, change.clone()) {
            Err(error) if RowLevelError::InputLost.is_reason_of(&error) => {
                let keyword = change.keyword();
                cx.engine.notify(format!(
                    "a worker was lost with rows that {keyword} had stored, so it starts again"
                ));
            }
            outcome => return outcome,
        }
    }
    try_change(cx, begin()?, change.clone())
}

fn try_change(cx: &StatementContext<'_>, table: Target, change: RowChange) -> Result<Output, Condition> {
    match change {
        RowChange::Delete { target, condition } => delete(cx, table, &target, condition),
        RowChange::Update { target, condition, assignments } => {
            update_rows(cx, table, &target, condition, &assignments)
        }
        RowChange::Merge(statement) => super::merge::merge(cx, table, *statement),
    }
}

pub fn truncate(cx: &StatementContext<'_>, table: Target) -> Result<(), Condition> {
    delete(cx, table, &trees::plain_target(), None).map(drop)
}

fn delete(
    cx: &StatementContext<'_>,
    table: Target,
    target: &Relation,
    filter: Option<Expression>,
) -> Result<Output, Condition> {
    let Target { name, mut transaction } = table;
    transaction.check_removal()?;
    let mut rewrite = Rewrite::new(cx, target.clone(), name, transaction.as_mut())?;
    let deleted = commit_after(cx, transaction.as_mut(), |transaction| {
        delete_rows(&mut rewrite, transaction, filter.unwrap_or(TRUE))
    })?;
    transaction.output(&[("num_affected_rows", deleted)])
}

fn update_rows(
    cx: &StatementContext<'_>,
    table: Target,
    target: &Relation,
    holds: Option<Expression>,
    assignments: &[ColumnAssignment],
) -> Result<Output, Condition> {
    let Target { name, mut transaction } = table;
    transaction.check_removal()?;
    let mut rewrite = Rewrite::new(cx, target.clone(), name, transaction.as_mut())?;
    let values = rewrite.values(assignments, &rewrite.only(&[])?, MissingFields::Refused)?;
    let effect = Effect::Update(generated::for_update(cx, &rewrite, values)?);
    let predicate = Predicate::new(&mut rewrite, holds.unwrap_or(TRUE))?;

    let updated = commit_after(cx, transaction.as_mut(), |transaction| {
        rewrite.if_consistent(update_matches(&rewrite, transaction, &predicate, effect))
    })?;
    transaction.output(&[("num_affected_rows", updated)])
}

/// Returns how many there were.
fn update_matches(
    rewrite: &Rewrite<'_>,
    transaction: &mut dyn RowLevelWrite,
    predicate: &Predicate,
    effect: Effect,
) -> Result<u64, Condition> {
    let matches = matches(rewrite, predicate)?;
    let touched = Vec::from_iter(matches.iter().map(|(at, _)| *at));
    let updated = matches.iter().map(|(_, rows)| rows).sum();

    let rows = change(rewrite, transaction, &touched, updated, predicate, effect)?;
    let copied = rewrite.copied_rows(&touched, updated)?;
    check_written(rows, copied + updated)?;

    record(transaction, ("numUpdatedRows", updated), copied);
    Ok(updated)
}

/// The numbers of the files with rows for which the condition holds, and how many each has.
fn matches(rewrite: &Rewrite<'_>, predicate: &Predicate) -> Result<Vec<(usize, u64)>, Condition> {
    let counts = rewrite.numbers(&trees::grouped(
        predicate.all_matches(rewrite)?,
        &[FILE_NUMBER],
        vec![trees::count()],
    ))?;
    let mut matches: Vec<_> =
        counts.into_iter().map(|[file, rows]| (file as usize, rows.unsigned_abs())).collect();
    matches.sort_unstable();
    Ok(matches)
}

/// Returns how many rows were written.
fn change(
    rewrite: &Rewrite<'_>,
    transaction: &mut dyn RowLevelWrite,
    touched: &[usize],
    changed_rows: u64,
    predicate: &Predicate,
    effect: Effect,
) -> Result<u64, Condition> {
    if touched.is_empty() {
        return Ok(0);
    }
    let rows = rewrite.only(touched)?;
    let changed =
        Branch { input: predicate.matches(rows.clone()), clauses: vec![(None, effect)], has_target: true };
    let others = Branch::copies(predicate.others(rows));
    rewrite.write(transaction, touched, changed_rows, &[others, changed])
}

/// Returns how many there were.
pub fn delete_rows(
    rewrite: &mut Rewrite<'_>,
    transaction: &mut dyn RowLevelWrite,
    holds: Expression,
) -> Result<u64, Condition> {
    let predicate = Predicate::new(rewrite, holds)?;
    rewrite.if_consistent(delete_matches(rewrite, transaction, &predicate))
}

fn delete_matches(
    rewrite: &Rewrite<'_>,
    transaction: &mut dyn RowLevelWrite,
    predicate: &Predicate,
) -> Result<u64, Condition> {
    let matches = matches(rewrite, predicate)?;
    let (mut whole, mut partial): (Vec<_>, Vec<_>) =
        matches.iter().partition(|(at, rows)| rewrite.files[*at].rows == Some(*rows));
    // A commit with change files has to have all its changes in them.
    if !partial.is_empty() && transaction.has_change_feed() {
        partial.append(&mut whole);
    }
    transaction.remove(&Vec::from_iter(whole.iter().map(|(at, _)| *at)));
    let (touched, counts): (Vec<usize>, Vec<u64>) = partial.into_iter().unzip();
    let changed_rows = counts.iter().sum();
    let copied = change(rewrite, transaction, &touched, changed_rows, predicate, Effect::Delete)?;
    check_written(copied, rewrite.copied_rows(&touched, changed_rows)?)?;
    let deleted = matches.iter().map(|(_, rows)| rows).sum();
    record(transaction, ("numDeletedRows", deleted), copied);
    Ok(deleted)
}

fn record(transaction: &mut dyn RowLevelWrite, changed: (&'static str, u64), copied: u64) {
    let (added, removed) = transaction.file_counts();
    transaction.record(&[
        changed,
        ("numCopiedRows", copied),
        ("numAddedFiles", added),
        ("numRemovedFiles", removed),
    ]);
}
