//! The log of a file source or a file sink: each entry lists files, and every tenth lists all so far.

use datafusion::object_store::path::Path;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_tree::Condition;
use firesteel_stream::logs::{COMPACT_INTERVAL, file_log_name, is_compaction, text_of, values_of};
use serde_json::Value;

/// Readers may still be at entries that a compaction has replaced. So many stay.
const RETAINED: u64 = 100;

pub struct FileLog {
    directory: Directory,
    pub last: Option<u64>,
    retention_ms: Option<i64>,
}

impl FileLog {
    pub fn open(directory: Directory) -> Result<Self, Condition> {
        Ok(Self { last: directory.numbers()?.last().copied(), directory, retention_ms: None })
    }

    /// A compaction then leaves out older files. As in Spark, it does not delete them.
    pub fn with_retention(self, retention_ms: Option<i64>) -> Self {
        Self { retention_ms, ..self }
    }

    fn compacted(&self, new: Vec<Value>) -> Result<Vec<Value>, Condition> {
        let mut files = [self.files()?, new].concat();
        if let Some(retention_ms) = self.retention_ms {
            let oldest_ms = firesteel_lake::now_ms().saturating_sub(retention_ms);
            files.retain(|file| file["modificationTime"].as_i64().is_none_or(|time| time >= oldest_ms));
        }
        Ok(files)
    }

    pub fn next(&self) -> u64 {
        self.last.map_or(0, |last| last.saturating_add(1))
    }

    /// Whether it was deleted or moved after this run last wrote it.
    pub fn is_gone(&self) -> Result<bool, Condition> {
        let lacks_directory = self.directory.on_disk().is_some_and(|path| !path.is_dir());
        Ok(lacks_directory || self.directory.numbers()?.pop() < self.last)
    }

    /// The files of all entries.
    pub fn files(&self) -> Result<Vec<Value>, Condition> {
        let mut files = Vec::new();
        let compacted = (self.next() / COMPACT_INTERVAL * COMPACT_INTERVAL).saturating_sub(1);
        for name in (compacted..self.next()).map(file_log_name) {
            let text = self.directory.text(&name)?;
            let text = text.ok_or_else(|| self.directory.unusable(format!("it lacks the entry {name}")))?;
            files.extend(values_of(&text).map_err(|error| self.directory.below(&name).unusable(error))?);
        }
        Ok(files)
    }

    pub fn append(&mut self, files: Vec<Value>) -> Result<(), Condition> {
        let number = self.next();
        let files = if is_compaction(number) { self.compacted(files)? } else { files };
        self.directory.create(file_log_name(number), text_of(&files))?;
        self.last = Some(number);
        if let Some(old) = number.checked_sub(RETAINED) {
            self.directory.delete(file_log_name(old));
        }
        Ok(())
    }
}

/// A file as the logs name it. `store` ends with a slash.
pub fn uri(store: &str, path: &Path) -> String {
    let escaped = path.as_ref().chars().map(|letter| match letter {
        _ if !letter.is_ascii()
            || letter.is_ascii_alphanumeric()
            || "/-_.!~*'(),;:$&+=@".contains(letter) =>
        {
            letter.to_string()
        }
        _ => format!("%{:02X}", u32::from(letter)),
    });
    store.to_owned() + &escaped.collect::<String>()
}

/// The path in its store of a file that a log names.
pub fn path_of(uri: &str) -> String {
    let path = match uri.split_once("://") {
        Some((_, rest)) => rest.split_once('/').map_or("", |(_, path)| path),
        None => uri.trim_start_matches("file:").trim_start_matches('/'),
    };
    firesteel_sources::files::hive::unescape(path)
}
