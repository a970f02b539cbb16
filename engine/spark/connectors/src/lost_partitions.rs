//! Some overwrites replace a whole table although the session's `partitionOverwriteMode` is `dynamic`. That is what Spark
//! does, but release 0.3 kept the other partitions, and few expect it. So the user is told, and can undo it.

use std::collections::BTreeSet;

const NAMED_MAX: usize = 3;

/// The directories `column=value` in a file's path from its table.
pub fn partition_of(file: &str) -> String {
    let directories = file.rsplit_once('/').map_or("", |(directories, _)| directories);
    Vec::from_iter(directories.split('/').filter(|directory| directory.contains('='))).join("/")
}

/// Of a table of plain files.
pub fn between(old: &BTreeSet<String>, new: &BTreeSet<String>) -> BTreeSet<String> {
    let partitions = |files: &BTreeSet<String>| {
        let is_hidden =
            |file: &&String| file.split('/').any(|part| part.starts_with(['.', '_']) && !part.contains('='));
        BTreeSet::from_iter(files.iter().filter(|file| !is_hidden(file)).map(|file| partition_of(file)))
    };
    &partitions(old) - &partitions(new)
}

pub fn notice(table: &str, count: usize, names: &BTreeSet<String>, undo: &str) -> String {
    format!(
        "the overwrite of {table} has removed {}. {undo}. As in Spark, partitionOverwriteMode=dynamic counts only for insertInto \
         and INSERT OVERWRITE of this table",
        listed(count, names)
    )
}

pub fn notice_of_path(path: &str, names: &BTreeSet<String>) -> String {
    format!(
        "the overwrite of {path} has removed {}, for good. As in Spark, partitionOverwriteMode=dynamic keeps partitions only \
         where the write has partitionBy",
        listed(names.len(), names)
    )
}

fn listed(count: usize, names: &BTreeSet<String>) -> String {
    let mut named =
        Vec::from_iter(names.iter().map(String::as_str).filter(|name| !name.is_empty()).take(NAMED_MAX));
    named.extend((count > named.len()).then_some("…"));
    let partitions = if count == 1 { "partition" } else { "partitions" };
    format!("{count} {partitions} that got no rows ({})", named.join(", "))
}
