//! The files of the commit protocol inside a target, and what a listing of them says. Pure.
//!
//! ```text
//! .firesteel/_staging/NAME/…                 what the tasks of one write have written
//! .firesteel/_writes/NAME/marker             the write exists; rewritten as its heartbeat
//!                         _SUCCESS           moves to the target in the end
//!                         lock-RANDOM        the write wants to commit
//!                         journal            the files that it adds and removes
//!                         decision           commit or abort; created once
//!                         committed|aborted  the decision has been carried out
//! ```

use super::storage::Entry;
use std::collections::BTreeMap;
use std::time::SystemTime;

/// The hidden directory inside a target. It exists only during writes, and after one was killed.
pub const CONTROL_DIRECTORY: &str = ".firesteel";
/// A directory in the staging directory for the file of a result without rows. No task knows whether the others have any.
pub const IF_EMPTY: &str = "_firesteel_if_empty";
/// Tells other programs that the directory is whole.
pub const SUCCESS: &str = "_SUCCESS";
pub const STAGING: &str = "_staging";
pub const WRITES: &str = "_writes";
/// In the control directory on a disk: what the target was before it became a directory, for the last write that leaves.
pub const WAS_ABSENT: &str = "was-absent";
pub const WAS_FILE: &str = "was-file";
pub const MARKER: &str = "marker";
pub const LOCK: &str = "lock-";
pub const JOURNAL: &str = "journal";
pub const DECISION: &str = "decision";
pub const COMMITTED: &str = "committed";
pub const ABORTED: &str = "aborted";

/// 32 hexadecimal digits, never used twice.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct WriteName(String);

impl WriteName {
    pub fn random() -> Self {
        Self(uuid::Uuid::new_v4().simple().to_string())
    }

    pub fn parse(name: &str) -> Option<Self> {
        (name.len() == 32 && name.bytes().all(|byte| byte.is_ascii_hexdigit())).then(|| Self(name.to_owned()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Either may be empty.
pub fn join(directory: &str, name: &str) -> String {
    match directory.is_empty() || name.is_empty() {
        true => format!("{directory}{name}"),
        false => format!("{directory}/{name}"),
    }
}

pub fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// Of a path below the directory.
pub fn relative<'a>(directory: &str, path: &'a str) -> &'a str {
    path.get(directory.len()..).unwrap_or_default().trim_start_matches('/')
}

pub fn file_name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

/// The path, its parent and so on; the last is empty.
pub fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(path), |path| (!path.is_empty()).then(|| parent(path)))
}

/// The directory, and the tables of which it is a partition: `t/y=1/m=2`, `t/y=1`, `t`. A write to any of them may change it.
pub fn enclosing_tables(directory: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(directory), |path| file_name(path).contains('=').then(|| parent(path)))
}

/// A control directory, or what a write keeps in one. The name alone is not enough: tables may lie below `~/.firesteel`.
pub fn is_control(path: &str) -> bool {
    let mut pairs = path.split('/').zip(path.split('/').skip(1));
    file_name(path) == CONTROL_DIRECTORY
        || pairs.any(|(name, next)| {
            name == CONTROL_DIRECTORY && [STAGING, WRITES, WAS_ABSENT, WAS_FILE].contains(&next)
        })
}

/// `area` is [`STAGING`] or [`WRITES`].
pub fn control_path(target: &str, area: &str) -> String {
    join(target, &format!("{CONTROL_DIRECTORY}/{area}"))
}

/// One write, as a listing shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WriteState {
    pub target: String,
    pub name: WriteName,
    /// Its files by name, each with its time and version.
    files: BTreeMap<String, (SystemTime, Option<String>)>,
}

impl WriteState {
    /// All writes that have files among the entries, whatever their targets are.
    pub fn all_in(entries: &[Entry]) -> Vec<Self> {
        let mut writes = BTreeMap::<_, BTreeMap<_, _>>::new();
        for entry in entries {
            if let Some((target, name, file)) = split_record_path(&entry.path) {
                let version = (entry.modified, entry.version.clone());
                writes.entry((target, name)).or_default().insert(file.to_owned(), version);
            }
        }
        let state = |((target, name), files): ((&str, _), _)| Self { target: target.to_owned(), name, files };
        writes.into_iter().map(state).collect()
    }

    pub fn has(&self, file: &str) -> bool {
        self.files.contains_key(file)
    }

    pub fn file_names(&self) -> impl Iterator<Item = &str> {
        self.files.keys().map(String::as_str)
    }

    pub fn is_finished(&self) -> bool {
        self.has(COMMITTED) || self.has(ABORTED)
    }

    /// Whether other writes have to wait for this one.
    pub fn holds_lock(&self) -> bool {
        !self.is_finished() && (self.has(JOURNAL) || self.files.keys().any(|file| file.starts_with(LOCK)))
    }

    /// Whether readers have to ignore some files that the journal names.
    pub fn hides_files(&self) -> bool {
        self.has(JOURNAL) && !self.has(COMMITTED)
    }

    /// By the clock of the store.
    pub fn last_change(&self) -> SystemTime {
        self.files.values().map(|(modified, _)| *modified).max().unwrap_or(SystemTime::UNIX_EPOCH)
    }
}

/// `TARGET/.firesteel/_writes/NAME/FILE`
pub fn split_record_path(path: &str) -> Option<(&str, WriteName, &str)> {
    let mut names = path.rsplitn(5, '/');
    let (file, name) = (names.next()?, names.next()?);
    if names.next()? != WRITES || names.next()? != CONTROL_DIRECTORY {
        return None;
    }
    Some((names.next().unwrap_or_default(), WriteName::parse(name)?, file))
}
