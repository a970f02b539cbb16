//! What a query probably meant by the name of a table that does not exist.

use super::no_table;
use crate::StatementContext;
use firesteel_common::nearest;
use firesteel_sources::authorization::is_enforced;
use firesteel_spark_tree::Condition;
use std::path::Path;

const EXTENSIONS: [&str; 6] = ["csv", "parquet", "json", "jsonl", "tsv", "xlsx"];

/// As [`no_table`], with a file of that name or a table of a similar one.
pub(super) fn no_table_with_hint(cx: &StatementContext<'_>, name: &[String]) -> Condition {
    let mut error = no_table(name);
    // Under grants, a user may not know all files and tables.
    let ([table], false) = (name, is_enforced()) else { return error };

    let mut files = EXTENSIONS.iter().map(|extension| format!("{table}.{extension}"));
    if let Some(file) = files.find(|file| Path::new(&cx.absolute(file)).is_file()) {
        error.message += &format!("; for the file, write FROM '{file}'");
    } else if let Some(similar) = nearest(table, known_names(cx, name).into_iter()) {
        error.message += &format!("; did you mean {similar}?");
    }
    error
}

/// The session's views, and the tables of the current database if the warehouse has it. Other catalogs are remote.
fn known_names(cx: &StatementContext<'_>, name: &[String]) -> Vec<String> {
    let stored = cx.qualify(name).ok().filter(|name| name.catalog.warehouse().is_some());
    let stored = stored.and_then(|name| cx.in_catalog(name.catalog.list_tables(&name.database)).ok());
    let views = cx.session.views().into_iter().map(|view| view.name.clone());
    views.chain(stored.unwrap_or_default()).collect()
}
