//! The tables call followed what the engine's sources read, and nothing else.

use firesteel_spark_settings::{Class, FormatOption, Setting};
use std::collections::BTreeSet;
use std::path::Path;

/// How the keys begin that look like settings, and are in the metadata of files or of a metastore's tables.
const NO_SETTINGS: [&str; 7] = [
    "spark.sql.catalyst.type",
    "spark.sql.create.version",
    "spark.sql.partitionProvider",
    "spark.sql.sources.provider",
    "spark.sql.sources.schema.",
    "spark.sql.streaming.epochId",
    "spark.sql.streaming.queryId",
];
/// Read for a part of what they mean.
const PARTLY_FOLLOWED: [&str; 1] = ["spark.sql.ansi.enforceReservedKeywords"];

/// Everything between two quotes in Rust and Python sources. In error messages a key is followed by a backslash or by words.
fn literals(directory: &Path, found: &mut BTreeSet<String>) {
    for entry in directory.read_dir().unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() && !path.ends_with("tests") {
            literals(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs" || extension == "py") {
            found.extend(std::fs::read_to_string(path).unwrap().split('"').map(str::to_owned));
        }
    }
}

fn literals_in(directories: &[&str]) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for directory in directories {
        literals(&Path::new(env!("CARGO_MANIFEST_DIR")).join(directory), &mut found);
    }
    found
}

#[test]
fn settings_are_followed_where_the_code_reads_them() {
    let is_prefix =
        |text: &str| Setting::find(text).is_none() && Setting::all().any(|row| row.key.starts_with(text));
    let is_key = |text: &String| {
        text.starts_with("spark.sql.")
            && !text.ends_with('.')
            && !is_prefix(text)
            && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '.' || c == '_')
            && !NO_SETTINGS.iter().any(|start| text.starts_with(start))
    };
    let read: BTreeSet<String> = literals_in(&["../.."]).into_iter().filter(is_key).collect();
    let is_followed = |key: &str| {
        Setting::find(key).is_some_and(|row| matches!(row.class, Class::Followed | Class::PySpark))
    };
    let unlisted: Vec<_> =
        read.iter().filter(|key| !is_followed(key) && !PARTLY_FOLLOWED.contains(&key.as_str())).collect();
    assert!(
        unlisted.is_empty(),
        "the code reads these, and settings.tsv does not call them followed: {unlisted:#?}"
    );
    let unread = Setting::all().filter(|row| row.class == Class::Followed && !read.contains(row.key));
    let unread: Vec<_> = unread.map(|row| row.key).collect();
    assert!(unread.is_empty(), "settings.tsv calls these followed, and no code reads them: {unread:#?}");
}

#[test]
fn followed_options_are_read() {
    let read = literals_in(&[
        "../files",
        "../functions/src/formats",
        "../functions/src/documents",
        "../lakes",
        "../session",
        "../connectors",
        "../../libraries/types",
    ]);
    let is_unread = |row: &&FormatOption| {
        row.class == Class::Followed && !read.contains(row.name.to_lowercase().trim_end_matches('*'))
    };
    let unread: Vec<_> = FormatOption::all().iter().filter(is_unread).map(|row| row.name).collect();
    assert!(unread.is_empty(), "options.tsv calls these followed, and no code reads them: {unread:#?}");
}
