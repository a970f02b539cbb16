//! What a commit changes in its target, and whether it counts. Pure. Paths are relative to the target, which may be copied or renamed.

use super::error::StorageError;
use super::layout::{IF_EMPTY, SUCCESS, ancestors, file_name, join, parent};
use super::{DirectoryWrite, OverwriteScope};
use crate::files::hive;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The version of [`Journal`] and [`Decision`] as they are stored.
pub const FORMAT: u32 = 1;

/// Written before the first change to the target. Anybody can finish or undo the commit with it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Journal {
    /// The place of each new file in the target, and its place in the staging directory.
    pub adds: BTreeMap<String, String>,
    /// The empty path is an object with the name of the target.
    pub removes: Vec<String>,
    pub had_success_marker: bool,
    pub writes_success_marker: bool,
}

impl Journal {
    pub fn ends_with_success_marker(&self, decision: &Decision) -> bool {
        self.had_success_marker || (self.writes_success_marker && *decision == Decision::Commit)
    }

    /// The files that are no part of the table: the old ones after a commit, else the new ones.
    pub fn obsolete(&self, decision: Option<&Decision>) -> Vec<&str> {
        match decision {
            Some(Decision::Commit) => self.removes.iter().map(String::as_str).collect(),
            _ => self.adds.keys().map(String::as_str).collect(),
        }
    }

    /// Whether all its paths lie inside the target. Writers delete what a journal names.
    pub fn stays_inside(&self) -> bool {
        let is_inside = |path: &String| path.split('/').all(|name| !["", ".", ".."].contains(&name));
        self.adds.iter().all(|(to, from)| is_inside(to) && is_inside(from))
            && self.removes.iter().all(|path| path.is_empty() || is_inside(path))
    }
}

/// The commit point. Whoever creates it first decides.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Decision {
    Commit,
    /// The write failed or was cancelled.
    Abort,
    /// The write was for a new table only, and found this file.
    Exists {
        file: String,
    },
    /// The write with this id found the writer silent, and aborted it.
    Overtaken {
        by: String,
    },
}

/// [`Journal::adds`] for the files of a staging directory. With `attempts`, only the files in directories of these names count.
pub fn additions<'a>(
    staged: impl IntoIterator<Item = &'a str>,
    attempts: Option<&[String]>,
) -> Result<BTreeMap<String, String>, StorageError> {
    let attempts: Option<BTreeSet<&str>> = attempts.map(|names| names.iter().map(String::as_str).collect());
    let (mut adds, mut if_empty) = (BTreeMap::new(), None);
    for from in staged {
        let to = match (&attempts, from.split_once('/')) {
            (None, _) => from,
            (Some(attempts), Some((attempt, to))) if attempts.contains(attempt) => to,
            _ => continue,
        };
        if let Some((IF_EMPTY, to)) = to.split_once('/') {
            if_empty = Some((to.to_owned(), from.to_owned()));
        } else if adds.insert(to.to_owned(), from.to_owned()).is_some() {
            return Err(StorageError::NameTaken { path: to.to_owned() });
        }
    }
    if adds.is_empty() {
        adds.extend(if_empty);
    }
    Ok(adds)
}

/// The additions of a write that has [relocated](DirectoryWrite::relocated) partitions.
pub fn relocate(
    adds: BTreeMap<String, String>,
    write: &DirectoryWrite,
) -> Result<BTreeMap<String, String>, StorageError> {
    let mut relocated = BTreeMap::new();
    for (to, from) in adds {
        let to = match write.relocated.get(parent(&to)) {
            None => to,
            Some(Some(directory)) => join(directory, file_name(&to)),
            Some(None) => continue,
        };
        if relocated.insert(to.clone(), from).is_some() {
            return Err(StorageError::NameTaken { path: to });
        }
    }
    Ok(relocated)
}

/// Which of the existing files a write replaces. Partitions are compared by value.
pub struct Overwritten {
    scope: Scope,
    /// The locations of relocated partitions.
    own_locations: BTreeSet<String>,
    /// What the names of directories are compared by.
    spelling: fn(&str) -> String,
}

enum Scope {
    Within(Vec<String>),
    Below(BTreeSet<String>),
}

impl Overwritten {
    pub fn new(write: &DirectoryWrite, adds: &BTreeMap<String, String>) -> Self {
        let spelling = if write.has_exact_names { str::to_owned } else { canonical };
        let scope = match &write.overwrite {
            OverwriteScope::Nothing => Scope::Below(BTreeSet::new()),
            OverwriteScope::Within(names) => Scope::Within(names.iter().map(|name| spelling(name)).collect()),
            OverwriteScope::Partitions => Scope::Below(adds.keys().map(|to| spelling(parent(to))).collect()),
        };
        let own_locations =
            write.relocated.values().flatten().filter(|_| write.overwrite != OverwriteScope::Nothing);
        Self { scope, own_locations: own_locations.cloned().collect(), spelling }
    }

    /// Whether everything in this directory is replaced.
    pub fn covers(&self, directory: &str) -> bool {
        if ancestors(directory).any(|above| self.own_locations.contains(above)) {
            return true;
        }
        let directory = (self.spelling)(directory);
        match &self.scope {
            Scope::Within(wanted) => {
                wanted.iter().all(|wanted| directory.split('/').any(|name| name == wanted))
            }
            Scope::Below(partitions) => ancestors(&directory).any(|above| partitions.contains(above)),
        }
    }

    /// `_SUCCESS` has steps of its own. A link to a directory is removed as a whole, and never followed.
    pub fn removes(&self, path: &str, is_link: bool) -> bool {
        path != SUCCESS && self.covers(if is_link { path } else { parent(path) })
    }
}

fn canonical(directory: &str) -> String {
    directory.split('/').map(hive::canonical).collect::<Vec<_>>().join("/")
}

/// The directories that hold these files, with all above them up to the empty path.
pub fn directories_of<'a>(files: impl IntoIterator<Item = &'a str>) -> BTreeSet<&'a str> {
    files.into_iter().flat_map(|file| ancestors(parent(file))).collect()
}
