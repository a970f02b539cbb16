//! What the name of a data file says of who wrote it.

/// Whether its name is not that of a task's file.
pub fn is_foreign(path: &str) -> bool {
    write_of(file_name(path)) == file_name(path)
}

pub fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// The id in `part-00000-ID-c000.parquet`. A file with another name is a write of its own.
pub fn write_of(name: &str) -> &str {
    let id = || {
        let (_, rest) = name.strip_prefix("part-")?.split_once('-')?;
        let stem = rest.split('.').next()?;
        // In a partition the number of the file follows a dot.
        Some(stem.rsplit_once("-c").filter(|(_, number)| number.len() == 3).map_or(stem, |(id, _)| id))
    };
    id().filter(|id| id.len() >= 16).unwrap_or(name)
}
