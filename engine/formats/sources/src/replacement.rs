//! Replacing a table of plain files with other columns, in one step.
//!
//! The old description first announces the new one. The files are then committed with a tag of the new
//! definition in their names. From that moment the warehouse gives the announced description, whether or
//! not the writer lives to store it. A new directory would be simpler, but older releases and other
//! programs know a managed table's directory by the table's name.

use crate::catalog::{Catalog, Properties, Result, TableFiles, TableKind, TableMetadata};
use serde::{Deserialize, Serialize};

/// Before a [`file_tag`], the hidden table property with an [`Announcement`].
const ANNOUNCED: &str = "firesteel.table.replacement.";

/// What a replacement changes of a description.
#[derive(Serialize, Deserialize)]
struct Announcement {
    schema: String,
    format: String,
    options: Properties,
    partition_by: Vec<String>,
    comment: Option<String>,
    properties: Properties,
    owner: Option<String>,
    created: Option<i64>,
}

/// Call it before the files of `new` are written.
pub async fn announce(
    catalog: &(dyn Catalog + 'static),
    old: &TableMetadata,
    new: &TableMetadata,
) -> Result<()> {
    let acl = if crate::authorization::is_enforced() { old.acl() } else { new.acl() };
    let TableMetadata { schema, comment, properties, owner, created, kind, .. } = new.clone().with_acl(acl);
    let TableKind::Table(files) = kind else { return Ok(()) };
    if layout(old) == layout(new) || old.files().is_none_or(|old| old.location != files.location) {
        return Ok(());
    }

    let announcement = Announcement {
        schema,
        format: files.format,
        options: files.options,
        partition_by: files.partition_by,
        comment,
        properties,
        owner,
        created,
    };
    let json = serde_json::json!(announcement).to_string();
    let add = |now: &TableMetadata| {
        let mut table = now.clone();
        table.properties.insert(format!("{ANNOUNCED}{}", file_tag(new)), json.clone());
        Ok(table)
    };
    catalog.update_table(&old.database, &old.name, add).await
}

pub(crate) fn is_announced(table: &TableMetadata) -> bool {
    table.properties.keys().any(|key| key.starts_with(ANNOUNCED))
}

/// Of a description as it is stored.
pub(crate) fn is_announced_in(description: &[u8]) -> bool {
    String::from_utf8_lossy(description).contains(ANNOUNCED)
}

/// The announced description for which these committed files were written, if there is one.
pub(crate) fn committed(old: &TableMetadata, files: &[String]) -> Option<TableMetadata> {
    let has_files = |tag: &str| files.iter().any(|file| file.contains(tag));
    let (_, json) =
        old.properties.iter().find(|(key, _)| key.strip_prefix(ANNOUNCED).is_some_and(has_files))?;
    let Announcement { schema, format, options, partition_by, comment, properties, owner, created } =
        serde_json::from_str(json).ok()?;

    let kind = TableKind::Table(TableFiles { format, options, partition_by, ..old.files()?.clone() });
    Some(TableMetadata { schema, comment, properties, owner, created, kind, ..old.clone() })
}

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
