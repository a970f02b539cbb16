//! `DELETE` and `UPDATE`.

use super::counts_output;
use super::rewrite::{Branch, Effect, Rewrite, check_written, target_name};
use super::trees::{self, TRUE, filter, is_not_true};
use crate::planner::Planner;
use crate::statements::Output;
use firesteel_delta::{AddFile, Transaction, properties};
use firesteel_spark_files::delta::{CHANGE_TYPE, DeltaTable, FILE_NUMBER, FileKind, condition};
use firesteel_spark_tree::{ColumnAssignment, Condition, Expression, Node, Options, Relation};
use std::sync::Arc;

/// A table whose rows a statement changes.
pub(super) struct Target {
    pub name: Vec<String>,
    pub table: DeltaTable,
    pub transaction: Transaction,
}

impl Planner<'_> {
    pub(super) fn target(&self, target: &Relation, operation: &'static str) -> Result<Target, Condition> {
        let (stored, table) = self.delta_table(target_name(target)?, operation)?;
        let name = [stored.catalog_name(), stored.database.as_deref(), Some(&stored.name)];
        let transaction = self.begin(&table.log, operation)?;
        Ok(Target { name: name.into_iter().flatten().map(str::to_owned).collect(), table, transaction })
    }

    pub(super) fn delete(
        &self,
        target: &Relation,
        filter: Option<Expression>,
        operation: &'static str,
    ) -> Result<Output, Condition> {
        let Target { name, table, transaction } = self.target(target, operation)?;
        transaction.check_removable().map_err(condition)?;
        let rewrite = Rewrite::new(self, target.clone(), name, table, &transaction)?;
        let deleted = self.commit_after(transaction, |transaction| {
            delete_rows(&rewrite, transaction, filter.unwrap_or(TRUE))
        })?;
        counts_output(&[("num_affected_rows", deleted)])
    }

    /// For `replaceWhere`. `new` are the files of the rows that take their place.
    pub(super) fn delete_replaced(
        &self,
        transaction: &mut Transaction,
        filter: Expression,
        new: Vec<AddFile>,
    ) -> Result<(), Condition> {
        let Some(table) = self.find_delta(transaction.log())? else { return Ok(()) };
        let target = Node::Table { name: Vec::new(), options: Options::new() }.into();
        let rewrite = Rewrite::new(self, target, vec![table.log.shown()], table, transaction)?;
        delete_rows(&rewrite, transaction, filter)?;
        if transaction.change_files.is_empty() {
            return Ok(());
        }
        // A commit with change files has to have all its changes in them.
        let new: Vec<_> = new.into_iter().map(Arc::new).collect();
        let columns = rewrite.columns.iter().map(|field| rewrite.old(&field.name));
        let columns = columns.chain([trees::named(trees::text("insert"), CHANGE_TYPE)]).collect();
        let inserts = self.resolve(&trees::project(rewrite.of(new.iter().enumerate(), None)?, columns))?;
        self.write_rows(transaction, inserts, (FileKind::Changes, &Options::new()), Vec::new()).map(drop)
    }

    pub(super) fn update_rows(
        &self,
        target: &Relation,
        holds: Option<Expression>,
        assignments: &[ColumnAssignment],
    ) -> Result<Output, Condition> {
        let Target { name, table, transaction } = self.target(target, "UPDATE")?;
        transaction.check_removable().map_err(condition)?;
        let (rewrite, holds) =
            (Rewrite::new(self, target.clone(), name, table, &transaction)?, holds.unwrap_or(TRUE));
        let effect = Effect::Update(rewrite.values(assignments, &rewrite.only(&[])?)?);
        let updated = self.commit_after(transaction, |transaction| {
            let matches = matches(&rewrite, &holds)?;
            let (touched, updated): (Vec<_>, u64) =
                (matches.iter().map(|(at, _)| *at).collect(), matches.iter().map(|(_, rows)| rows).sum());
            let rows = change(&rewrite, transaction, &touched, &holds, effect)?;
            check_written(rows, rewrite.rows_in(&touched)?)?;
            record(transaction, ("numUpdatedRows", updated), rows.saturating_sub(updated));
            Ok(updated)
        })?;
        counts_output(&[("num_affected_rows", updated)])
    }
}

/// The numbers of the files with rows for which the condition holds, and how many each has.
fn matches(rewrite: &Rewrite<'_>, holds: &Expression) -> Result<Vec<(usize, u64)>, Condition> {
    rewrite.check_condition(&rewrite.only(&[])?, holds)?;
    let counts = rewrite.numbers(&trees::grouped(
        filter(rewrite.all()?, holds.clone()),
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
    transaction: &mut Transaction,
    touched: &[usize],
    holds: &Expression,
    effect: Effect,
) -> Result<u64, Condition> {
    if touched.is_empty() {
        return Ok(0);
    }
    let rows = rewrite.only(touched)?;
    let changed = Branch {
        input: filter(rows.clone(), holds.clone()),
        clauses: vec![(None, effect)],
        has_target: true,
    };
    let others = Branch::copies(filter(rows, is_not_true(holds.clone())));
    rewrite.write(transaction, touched, &[others, changed])
}

/// Returns how many there were.
fn delete_rows(
    rewrite: &Rewrite<'_>,
    transaction: &mut Transaction,
    holds: Expression,
) -> Result<u64, Condition> {
    let matches = matches(rewrite, &holds)?;
    let (mut whole, mut partial): (Vec<_>, Vec<_>) =
        matches.iter().partition(|(at, rows)| rewrite.files[*at].rows() == Some(*rows));
    // A commit with change files has to have all its changes in them.
    if !partial.is_empty() && properties::is_on(transaction.metadata(), properties::CHANGE_DATA_FEED) {
        partial.append(&mut whole);
    }
    transaction.removed.extend(whole.iter().map(|(at, _)| Arc::clone(&rewrite.files[*at])));
    let (touched, counts): (Vec<usize>, Vec<u64>) = partial.into_iter().unzip();
    let copied = change(rewrite, transaction, &touched, &holds, Effect::Delete)?;
    check_written(copied, rewrite.rows_in(&touched)?.saturating_sub(counts.iter().sum()))?;
    let deleted = matches.iter().map(|(_, rows)| rows).sum();
    record(transaction, ("numDeletedRows", deleted), copied);
    Ok(deleted)
}

fn record(transaction: &mut Transaction, changed: (&'static str, u64), copied: u64) {
    let (added, removed) = (transaction.added.len() as u64, transaction.removed.len() as u64);
    transaction.metrics.extend([
        changed,
        ("numCopiedRows", copied),
        ("numAddedFiles", added),
        ("numRemovedFiles", removed),
    ]);
}
