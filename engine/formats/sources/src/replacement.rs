//! Detects a table whose files and description are of different definitions.
//!
//! Replacing a table commits its files first and its description then. So the files' names carry a tag of the definition that they
//! were written for, and a reader compares it with the description.

use crate::catalog::TableMetadata;

/// The writer's option with a tag for the names of its files. No user's option has a space in its name.
pub const FILE_TAG: &str = "file tag";

/// `t1a2b3c4d_5e6f7a8b_5f3a…`: hashes of the table's name and of its layout, and the time of its creation.
pub fn file_tag(table: &TableMetadata) -> String {
    format!("{}{}_{:x}", prefix(table), layout(table), table.created.unwrap_or_default())
}

fn prefix(table: &TableMetadata) -> String {
    format!("t{:08x}_", crc32fast::hash(table.full_name().to_lowercase().as_bytes()))
}

fn layout(table: &TableMetadata) -> String {
    let files = table.files().map(|files| (files.format.to_lowercase(), &files.options, &files.partition_by));
    let text = serde_json::json!([table.schema, files]).to_string();
    format!("{:08x}", crc32fast::hash(text.as_bytes()))
}

/// Whether this file was written for another table of the same name, with other columns.
pub fn is_of_another_definition(table: &TableMetadata, file: &str) -> bool {
    let name = file.rsplit('/').next().unwrap_or_default();
    let tag =
        name.split_once(&prefix(table)).and_then(|(_, rest)| rest.split(['-', '.']).next()?.split_once('_'));
    let Some((written_layout, Ok(written))) =
        tag.map(|(layout, time)| (layout, i64::from_str_radix(time, 16)))
    else {
        return false;
    };
    let created = table.created.unwrap_or_default();
    // An external table may be declared anew, with any columns, over files that are there.
    let is_other = if table.managed_location().is_some() { written != created } else { written > created };
    is_other && written_layout != layout(table)
}
