//! `SHOW TABLE STATS`: rows and size, where metadata and listings tell them.

use super::errors::quoted;
use super::{Answer, Table};
use crate::connector::TableReport;
use crate::context::StatementContext;
use crate::directory::Directory;
use arrow::array::AsArray;
use arrow::datatypes::Int64Type;
use firesteel_sources::catalog::is_lake_format;
use firesteel_sources::files::listing::is_hidden;
use firesteel_spark_files::{format_name, is_built_in};
use firesteel_spark_tree::{Condition, Statement};

pub fn of(cx: &StatementContext<'_>, name: &[String]) -> Result<Answer, Condition> {
    let table = cx.table(name)?;
    let format = table.files().map(|files| format_name(&files.format)).unwrap_or_default();
    let is_lake = is_lake_format(&format);

    let size = if is_lake {
        number(&cx.open(&table).describe(cx, TableReport::Detail)?, "sizeInBytes")
    } else if is_built_in(&format) && table.registered_partitions().is_none() {
        directory_size(cx, &table)?
    } else {
        None
    };

    let rows = if is_lake || ["parquet", "orc"].contains(&format.as_str()) {
        let count = cx.parse_query(&format!("SELECT count(*) AS n FROM {}", quoted(name)))?;
        number(&cx.execute(Statement::Query(count))?, "n")
    } else {
        None
    };
    Ok(Answer::default().perhaps("numRows", [rows]).perhaps("sizeInBytes", [size]))
}

fn number(output: &crate::Output, column: &str) -> Option<String> {
    let at = output.schema.iter().position(|field| field.name == column)?;
    let values = output.batches.iter().filter_map(|batch| batch.column(at).as_primitive_opt::<Int64Type>());
    values.flatten().next()?.map(|value| value.to_string())
}

/// `None` without files: the location may be a pattern or a single file.
fn directory_size(cx: &StatementContext<'_>, table: &Table) -> Result<Option<String>, Condition> {
    let directory = cx.with_files(async |files| Ok(Directory::at(files.location(table.location())?)))?;
    let mut files = directory.files()?;
    files.retain(|file| {
        let below = file.location.prefix_match(&directory.location.root);
        below.is_some_and(|mut names| !names.any(|name| is_hidden(name.as_ref())))
    });
    Ok(files.iter().map(|file| file.size).reduce(u64::saturating_add).map(|bytes| bytes.to_string()))
}
