//! What the runs of a shadow have changed in one store: a journal in the shadow's directory.

use object_store::path::Path;
use object_store::{Error, ObjectMeta, Result};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::ops::Bound;
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

const JOURNAL: &str = "journal.jsonl";

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Object {
    /// The name of its file, and its ETag.
    pub file: String,
    pub size: u64,
    pub time_ms: u64,
}

impl Object {
    pub fn meta(&self, location: Path) -> ObjectMeta {
        let last_modified = (UNIX_EPOCH + Duration::from_millis(self.time_ms)).into();
        let meta = ObjectMeta {
            location,
            last_modified,
            size: self.size,
            e_tag: Some(self.file.clone()),
            version: None,
        };
        firesteel_sources::files::version::stamp("shadow", meta)
    }
}

/// The real objects that a table had when the shadow first wrote to it. Told by the store's own clock, it needs no list of them all.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Snapshot {
    newest_second: Option<i64>,
    /// Those of that second.
    newest: BTreeSet<String>,
}

impl Snapshot {
    pub fn add(&mut self, object: &ObjectMeta) {
        let second = Some(object.last_modified.timestamp());
        if second > self.newest_second {
            self.newest_second = second;
            self.newest.clear();
        }
        if second == self.newest_second {
            self.newest.insert(object.location.to_string());
        }
    }

    fn has(&self, object: &ObjectMeta) -> bool {
        let second = Some(object.last_modified.timestamp());
        second < self.newest_second
            || second == self.newest_second && self.newest.contains(object.location.as_ref())
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    Put(String, Object),
    Delete(String),
    Freeze(String, Snapshot),
}

impl Change {
    /// What its key is afterwards: `None` if it is deleted.
    pub fn into_object(self) -> Option<Object> {
        match self {
            Self::Put(_, object) => Some(object),
            Self::Delete(_) | Self::Freeze(..) => None,
        }
    }
}

#[derive(Debug)]
pub struct Changes {
    directory: PathBuf,
    /// `None` for what is deleted.
    objects: BTreeMap<String, Option<Object>>,
    frozen: BTreeMap<String, Snapshot>,
}

pub fn failed(error: impl std::error::Error + Send + Sync + 'static) -> Error {
    Error::Generic { store: "the shadow's directory", source: Box::new(error) }
}

/// A key and the prefixes above it, up to the empty one.
pub fn ancestors(key: &str) -> impl Iterator<Item = &str> {
    [key].into_iter().chain(key.rmatch_indices('/').map(|(end, _)| &key[..end])).chain([""])
}

/// The entries whose keys are below a directory.
fn below<'a, T>(map: &'a BTreeMap<String, T>, directory: &str) -> impl Iterator<Item = (&'a String, &'a T)> {
    let start = if directory.is_empty() { String::new() } else { format!("{directory}/") };
    map.range::<str, _>((Bound::Included(start.as_str()), Bound::Unbounded))
        .take_while(move |(key, _)| key.starts_with(&start))
}

impl Changes {
    pub fn open(directory: PathBuf) -> Result<Self> {
        let journal = match fs::read_to_string(directory.join(JOURNAL)) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            journal => journal.map_err(failed)?,
        };
        let mut changes = Self { directory, objects: BTreeMap::new(), frozen: BTreeMap::new() };
        for line in journal.lines() {
            changes.apply(serde_json::from_str(line).map_err(failed)?);
        }
        Ok(changes)
    }

    fn apply(&mut self, change: Change) {
        match change {
            Change::Put(key, object) => drop(self.objects.insert(key, Some(object))),
            Change::Delete(key) => drop(self.objects.insert(key, None)),
            Change::Freeze(prefix, snapshot) => drop(self.frozen.entry(prefix).or_insert(snapshot)),
        }
    }

    pub fn record(&mut self, change: Change) -> Result<()> {
        let line = serde_json::to_string(&change).map_err(failed)? + "\n";
        fs::create_dir_all(&self.directory).map_err(failed)?;
        let journal = File::options().create(true).append(true).open(self.directory.join(JOURNAL));
        journal.and_then(|mut journal| journal.write_all(line.as_bytes())).map_err(failed)?;
        self.apply(change);
        Ok(())
    }

    /// `None` if the shadow has not touched this key, and `Some(None)` if it has deleted it.
    pub fn get(&self, key: &Path) -> Option<Option<Object>> {
        self.objects.get(key.as_ref()).cloned()
    }

    /// Whether this real object is seen.
    pub fn shows(&self, real: &ObjectMeta) -> bool {
        let key = real.location.as_ref();
        !self.objects.contains_key(key)
            && ancestors(key)
                .skip(1)
                .filter_map(|above| self.frozen.get(above))
                .all(|snapshot| snapshot.has(real))
    }

    pub fn is_frozen(&self, prefix: &str) -> bool {
        self.frozen.contains_key(prefix)
    }

    /// The shadow's own objects, in the order of their keys.
    pub fn objects_below(&self, directory: &Path) -> Vec<ObjectMeta> {
        let listed = below(&self.objects, directory.as_ref());
        listed.filter_map(|(key, object)| Some(object.as_ref()?.meta(Path::parse(key).ok()?))).collect()
    }

    pub fn has_objects_below(&self, directory: &Path) -> bool {
        below(&self.objects, directory.as_ref()).any(|(_, object)| object.is_some())
    }

    /// Whether a real directory may have lost all its objects in the shadow.
    pub fn may_hide(&self, directory: &Path) -> bool {
        let directory = directory.as_ref();
        self.objects.contains_key(directory)
            || below(&self.objects, directory).next().is_some()
            || below(&self.frozen, directory).next().is_some()
            || ancestors(directory).any(|above| self.is_frozen(above))
    }
}
