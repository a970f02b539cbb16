//! What is wrong with a text file, and where.

use firesteel_sources::files::error::FileError;
use firesteel_sources::files::hive::Partition;
use firesteel_text_formats::Problem;
use object_store::path::Path;

pub fn problem_in(file: &Path, problem: &Problem) -> FileError {
    FileError::new(file_name(file), problem.line(), problem)
}

/// As people call it: most tables have one directory. The files of partitions often have one name, so those are named, too.
pub fn file_name(file: &Path) -> String {
    let names: Vec<&str> = file.as_ref().split('/').collect();
    let partitions = names.iter().rev().skip(1).take_while(|name| Partition::parse(name).is_some()).count();
    names[names.len() - 1 - partitions..].join("/")
}
