//! Merges base files with their logs as Hudi 1 does: a key's log records first, in their order, and the result with its base row.

use super::log_reader::{BY_COMMIT_TIME, DELETE_KIND, POSITION, SET_COLUMNS};
use crate::versions::{Versions, first_of};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlanBuilder, ident, lit, when};
use firesteel_spark_files::scan::FILE;
use firesteel_spark_tree::{DataType, Field};

const DELETE_MARKER: &str = "_hoodie_is_deleted";

/// 1 for the version that wins.
const RANK: &str = "rank of the version";
const IS_DELETE: &str = "is a delete";
/// NULL for a key that only the base file has. That may have it several times.
const LAST_POSITION: &str = "last position of the key";

pub struct Merge<'a> {
    /// Those that files have, in the order that [`SET_COLUMNS`] counts.
    pub columns: &'a [Field],
    pub ordering_columns: &'a [&'a str],
    pub has_deletes: bool,
    pub has_partial_updates: bool,
    /// Fails the query: a boolean.
    pub duplicate_error: Expr,
    /// The column by which only Hudi 0.x orders log records, and the error for a key where that matters.
    pub former_ordering: Option<(&'a str, Expr)>,
}

fn is_base() -> Expr {
    ident(POSITION).is_null()
}

fn is_untouched() -> Expr {
    ident(LAST_POSITION).is_null()
}

impl Merge<'_> {
    pub fn plan(self, versions: Versions) -> Result<LogicalPlanBuilder> {
        let mut is_delete = ident(DELETE_KIND).is_not_null();
        if self
            .columns
            .iter()
            .any(|column| column.name == DELETE_MARKER && column.data_type == DataType::Boolean)
        {
            is_delete = is_delete.or(ident(DELETE_MARKER).is_true().and(!is_base()));
        }
        let mut versions = self.checked_for_duplicates(versions.with_column(IS_DELETE, is_delete)?)?;
        if let Some((name, error)) = &self.former_ordering {
            versions = checked_for_late_changes(versions, name, error)?;
        }
        if self.has_deletes && !self.ordering_columns.is_empty() {
            versions = after_commit_time_deletes(versions)?;
        }

        let newest_first =
            self.ordering_columns.iter().chain(&[POSITION]).map(|name| ident(*name).sort(false, false));
        let versions = versions.with_rank(RANK, newest_first.collect())?;
        let versions = match self.has_partial_updates {
            true => self.by_column(versions)?,
            false => versions.filter(ident(RANK).eq(lit(1i64)).or(is_untouched()))?,
        };
        versions.rows.filter(!ident(IS_DELETE))
    }

    /// Which of several base rows Hudi changes depends on its reader's settings.
    fn checked_for_duplicates(&self, versions: Versions) -> Result<Versions> {
        const ARRIVAL: &str = "arrival of the version";

        let versions = versions.with_rank(ARRIVAL, vec![ident(POSITION).sort(true, true)])?;
        let versions = versions.with_max(LAST_POSITION, ident(POSITION), Vec::new())?;
        let is_duplicate = is_base().and(ident(ARRIVAL).gt(lit(1i64))).and(!is_untouched());
        versions.filter(when(is_duplicate, self.duplicate_error.clone()).otherwise(lit(true))?)
    }

    /// An update that is the newest when it arrives sets its columns. A late one only fills those that no log record has set.
    fn by_column(&self, versions: Versions) -> Result<Versions> {
        const BEST_SO_FAR: &str = "best rank so far, negated";
        const PRIORITY: &str = "priority of the version";
        const COPY: &str = "copy of the key";

        let in_log = when(!is_base(), -ident(RANK)).end()?;
        let priority = when(ident(RANK).eq(lit(1i64)), lit(i64::MAX))
            .when(is_base(), lit(i64::MIN))
            .when(ident(BEST_SO_FAR).eq(-ident(RANK)), ident(POSITION))
            .otherwise(-ident(POSITION))?;
        let mut versions = versions
            .with_max(BEST_SO_FAR, in_log, vec![ident(POSITION).sort(true, true)])?
            .with_column(PRIORITY, priority)?
            .with_column(COPY, when(is_untouched(), ident(RANK)).otherwise(lit(0i64))?)?;
        versions.keys.push(COPY.to_owned());

        let sets = |index: usize| {
            (!ident(IS_DELETE)).and(ident(SET_COLUMNS).like(lit(format!("%,{index},%"))).is_not_false())
        };
        let columns =
            self.columns.iter().enumerate().map(|(index, column)| (column.name.as_str(), Some(sets(index))));
        let aggregates = columns.chain([(IS_DELETE, None), (FILE, None)]).map(|(name, filter)| {
            Ok((name.to_owned(), first_of(name, ident(PRIORITY).sort(false, false), filter)?))
        });
        versions.aggregate(aggregates.collect::<Result<_>>()?)
    }
}

/// The table does not say which release of Hudi its owner reads it with.
fn checked_for_late_changes(versions: Versions, ordering: &str, error: &Expr) -> Result<Versions> {
    const GREATEST: &str = "greatest logged ordering value";

    let is_last = ident(POSITION).eq(ident(LAST_POSITION));
    let is_late = is_last.and(ident(ordering).lt(ident(GREATEST)));
    versions
        .with_max(GREATEST, when(!is_base(), ident(ordering)).end()?, Vec::new())?
        .filter(when(is_late, error.clone()).otherwise(lit(true))?)
}

/// A delete without an ordering value ends all log records before it. If a record follows, the base row competes again.
fn after_commit_time_deletes(versions: Versions) -> Result<Versions> {
    const LAST_DELETE: &str = "position of the last delete";
    const NEXT_RECORD: &str = "position of the next record, negated";

    let delete = when(ident(DELETE_KIND).eq(lit(BY_COMMIT_TIME)), ident(POSITION)).end()?;
    let later_record =
        when(ident(DELETE_KIND).is_null().and(ident(POSITION).gt(ident(LAST_DELETE))), -ident(POSITION))
            .end()?;
    let is_revived =
        ident(NEXT_RECORD).is_not_null().and(is_base().or(ident(POSITION).gt_eq(-ident(NEXT_RECORD))));
    versions
        .with_max(LAST_DELETE, delete, Vec::new())?
        .with_max(NEXT_RECORD, later_record, Vec::new())?
        .filter(ident(LAST_DELETE).is_null().or(is_revived))
}
