//! `FROM 'sales.csv'`: finds the format that a quoted path means.

use crate::StatementContext;
use crate::errors::of_engine;
use firesteel_spark_files::{files_of, literal};
use firesteel_spark_sql::FILE_LITERAL;
use firesteel_spark_tree::{Condition, Node, Options};

/// The read of a file literal, in the format of its option, of its extension, or of the files below it.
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
        None => literal::common_format(path, &files_below(cx, &options, paths)?)?.to_owned(),
    };
    let options = literal::marked(&format, options);
    Ok(Node::Read { format: Some(format), schema: None, options, paths: paths.to_vec() })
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
