//! `FROM 'sales.csv'`: finds the format that a quoted path means.

use crate::StatementContext;
use crate::errors::of_engine;
use firesteel_common::nearest;
use firesteel_sources::files::lake::LakeTable;
use firesteel_spark_files::place::{self, Address};
use firesteel_spark_files::{files_of, literal};
use firesteel_spark_sql::FILE_LITERAL;
use firesteel_spark_tree::{Condition, Node, Options};
use std::path::Path;

/// The read of a file literal, in the format of its option, of its extension, of its lake table, or of the files below it.
pub(crate) fn with_format(
    cx: &StatementContext<'_>,
    options: &Options,
    paths: &[String],
) -> Result<Node, Condition> {
    let path = paths.first().map_or("", String::as_str);
    if !cx.functions.conf.flag("spark.sql.runSQLOnFiles", true) {
        let message = format!("'{path}' is a path, and spark.sql.runSQLOnFiles=false allows only tables");
        return Err(Condition::new("TABLE_OR_VIEW_NOT_FOUND", "42P01", message));
    }

    let mut options = options.clone();
    options.remove(FILE_LITERAL);
    let format = match options.remove("format").or_else(|| literal::format_of(path).map(str::to_owned)) {
        Some(format) => format,
        None if let Some(table) = lake_table(cx, path)? => table.format_name(),
        None => literal::common_format(path, &files_below(cx, &options, paths)?)?.to_owned(),
    };
    let options = literal::marked(&format, options);
    Ok(Node::Read { format: Some(format), schema: None, options, paths: paths.to_vec() })
}

/// For a path on a disk that does not exist, names the file that was probably meant.
pub(crate) fn with_similar_name(mut fault: Condition) -> Condition {
    let similar = || {
        let path = Path::new(fault.parameters.get("path")?.strip_prefix("file:")?);
        let entries = path.parent()?.read_dir().ok()?.flatten();
        nearest(path.file_name()?.to_str()?, entries.filter_map(|entry| entry.file_name().into_string().ok()))
    };
    if fault.name == "PATH_NOT_FOUND"
        && let Some(name) = similar()
    {
        fault.message += &match fault.parameters.get("path").is_some_and(|path| path.ends_with(&name)) {
            true => "; its name is taken for a pattern, so put two backslashes before each [, {, * and ?"
                .to_owned(),
            false => format!("; there is {name} beside it"),
        };
    }
    fault
}

fn lake_table(cx: &StatementContext<'_>, path: &str) -> Result<Option<LakeTable>, Condition> {
    let address = Address::parse(&cx.absolute(path))?;
    let Ok(directory) = address.path() else { return Ok(None) };
    let store = place::store(&cx.engine.context().state(), &address.store)?;
    cx.wait(LakeTable::at(store.as_ref(), &directory))
}

/// Lists them as a read does, so that the same rights are checked.
fn files_below(
    cx: &StatementContext<'_>,
    options: &Options,
    paths: &[String],
) -> Result<Vec<String>, Condition> {
    let mut listing = options.clone();
    listing.retain(|name, _| name == "pathglobfilter");
    listing.insert("recursivefilelookup".to_owned(), "true".to_owned());
    let scan = cx.read(Some("binaryfile"), None, &listing, paths)?;
    files_of(&scan.plan).map_err(|error| of_engine(&error))
}
