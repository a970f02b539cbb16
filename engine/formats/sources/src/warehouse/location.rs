//! Where a session's warehouse is, and how locations compare.

use firesteel_common::hadoop;
use firesteel_common::settings::{CLUSTER_WAREHOUSE, WORKING_DIRECTORY};
use std::collections::BTreeMap;
use std::path::Path;

/// The setting by which an application names its warehouse.
pub const WAREHOUSE_DIR: &str = "spark.sql.warehouse.dir";
const LOCAL_NAME: &str = "spark-warehouse";

/// The settings that decide which warehouse a session has.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct WarehouseSettings {
    pub explicit: Option<String>,
    pub cluster: Option<String>,
    pub working_directory: Option<String>,
}

impl WarehouseSettings {
    pub fn of(conf: &BTreeMap<String, String>) -> Self {
        let given = |key: &str| conf.get(key).filter(|value| !value.is_empty()).cloned();
        Self {
            explicit: given(WAREHOUSE_DIR).map(|path| hadoop::qualified(conf, &path).unwrap_or(path)),
            cluster: given(CLUSTER_WAREHOUSE.about.name),
            working_directory: given(WORKING_DIRECTORY.about.name),
        }
    }

    /// The directories in which tables are looked up, in order. New tables go into the first. Pure.
    pub fn choose(&self, is_warehouse: impl Fn(&str) -> bool) -> Vec<String> {
        let local = self.absolute(LOCAL_NAME);
        let mut roots = match (&self.explicit, &self.cluster) {
            (Some(explicit), _) => vec![self.absolute(explicit)],
            (None, Some(cluster)) if is_warehouse(&local) => vec![local, self.absolute(cluster)],
            (None, Some(cluster)) => vec![self.absolute(cluster)],
            (None, None) => vec![local],
        };
        roots.dedup();
        roots
    }

    /// [`Self::choose`] on this machine.
    pub fn roots(&self) -> Vec<String> {
        self.choose(|root| {
            let is_database = |directory: &Path| {
                [super::TABLES, super::DATABASE].iter().any(|name| directory.join(name).exists())
            };
            // A worker's sandbox shows that files exist, also where it opens none.
            let Ok(below) = std::fs::read_dir(root) else { return false };
            is_database(Path::new(root)) || below.flatten().any(|entry| is_database(&entry.path()))
        })
    }

    fn absolute(&self, path: &str) -> String {
        let local = path.strip_prefix("file:").unwrap_or(path);
        if local.starts_with('/') || path.contains("://") {
            return normalized(path);
        }
        let current = || std::env::current_dir().unwrap_or_default().display().to_string();
        normalized(&format!("{}/{local}", self.working_directory.clone().unwrap_or_else(current)))
    }
}

/// One spelling for each location: without `file:`, `.`, `..`, and slashes that are doubled or at the end.
pub fn normalized(location: &str) -> String {
    let (store, path) = match location.split_once("://") {
        Some((scheme, rest)) if scheme != "file" => {
            location.split_at(scheme.len() + "://".len() + rest.find('/').unwrap_or(rest.len()))
        }
        _ => ("", location.strip_prefix("file:").unwrap_or(location)),
    };
    let mut names = Vec::new();
    for name in path.split('/') {
        match name {
            "" | "." => {}
            ".." => drop(names.pop()),
            name => names.push(name),
        }
    }
    names.iter().fold(store.to_owned(), |path, name| format!("{path}/{name}"))
}

/// The path from `directory` down to `location`, which lies inside it. Both are normalized.
pub fn below<'a>(location: &'a str, directory: &str) -> Option<&'a str> {
    location.strip_prefix(directory)?.strip_prefix('/')
}

/// Whether two locations are the same, or one lies inside the other.
pub fn overlap(one: &str, other: &str) -> bool {
    let (one, other) = (normalized(one), normalized(other));
    one == other || below(&one, &other).is_some() || below(&other, &one).is_some()
}
