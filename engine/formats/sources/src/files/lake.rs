//! Recognizes tables of Delta Lake, Iceberg, Paimon and Hudi by their metadata.
//!
//! Their directories keep the files of deleted and replaced rows, so reading all files gives wrong rows.

use crate::SourceError;
use futures::StreamExt;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore};

const DELTA_LAKE: &str = "Delta Lake";
const HUDI: &str = "Hudi";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LakeTable {
    pub format: &'static str,
    pub directory: Path,
}

impl LakeTable {
    /// The tables at `root` or below it, of which `objects` is the listing.
    pub fn find(root: &Path, objects: &[ObjectMeta]) -> Vec<Self> {
        let (depth, mut tables) = (root.parts_count(), Vec::new());
        for object in objects {
            let names: Vec<&str> = object.location.as_ref().split('/').collect();
            let table = (depth..names.len()).find_map(|at| {
                Some(Self {
                    format: format(&names[at..])?,
                    directory: Path::parse(names[..at].join("/")).ok()?,
                })
            });
            tables.extend(table.filter(|table| !tables.contains(table)));
        }
        tables
    }

    /// The table whose directory this is.
    pub async fn at(store: &dyn ObjectStore, directory: &Path) -> Option<Self> {
        let of_metadata = async |name: &'static str| {
            let mut files = store.list(Some(&directory.clone().join(name)));
            while let Some(Ok(file)) = files.next().await {
                if let Some(table) = Self::find(directory, &[file]).pop() {
                    return Some(table).filter(|table| table.directory == *directory);
                }
            }
            None
        };
        let found =
            futures::future::join_all(["_delta_log", "metadata", "schema", ".hoodie"].map(of_metadata));
        found.await.into_iter().flatten().next()
    }

    /// The table whose directory this is, or that keeps its data or metadata there.
    pub async fn around(store: &dyn ObjectStore, directory: &Path) -> Option<Self> {
        let names = Vec::from_iter(directory.parts());
        let inner = names.iter().rev().take_while(|name| may_be_in_table(name.as_ref())).count();
        let candidates = (0..=inner).map(|up| Path::from_iter(names[..names.len() - up].iter().cloned()));
        let candidates =
            Vec::from_iter(candidates.filter(|path| path.parts_count() > 0 || path == directory));
        let found = futures::future::join_all(candidates.iter().map(|path| Self::at(store, path)));
        found.await.into_iter().flatten().next()
    }

    /// As `format(…)` takes it.
    pub fn format_name(&self) -> String {
        self.format.trim_end_matches(" Lake").to_lowercase()
    }

    pub fn contains(&self, file: &Path) -> bool {
        file.prefix_matches(&self.directory)
    }

    /// `address` is that of the table's directory.
    pub fn refusal(&self, address: &str) -> SourceError {
        let Self { format, .. } = *self;
        let name = self.format_name();
        let message = format!(
            "{address} is a table of {format}: its files may hold deleted and replaced rows\nhint: read it with format(\"{name}\"), or USING {name}"
        );
        SourceError::new("0A000", message)
    }
}

/// Whether lake tables have subdirectories of this name. Above others, no table is looked for: it costs requests.
fn may_be_in_table(name: &str) -> bool {
    let own = ["data", "metadata", "_delta_log", "_change_data", "schema", "snapshot", "manifest", ".hoodie"];
    name.contains('=') || name.starts_with("bucket-") || own.contains(&name)
}

/// The format whose metadata has this path within a table.
fn format(path: &[&str]) -> Option<&'static str> {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    match path {
        ["_delta_log", _, ..] => Some(DELTA_LAKE),
        [".hoodie", _, ..] => Some(HUDI),
        ["metadata", name] => {
            let version = name.trim_start_matches('v').split(['.', '-']).next()?;
            let is_metadata = name.trim_end_matches(".gz").ends_with(".metadata.json");
            (is_metadata && is_number(version)).then_some("Iceberg")
        }
        ["snapshot", name] => name.strip_prefix("snapshot-").is_some_and(is_number).then_some("Paimon"),
        ["schema", "schema-0"] => Some("Paimon"),
        _ => None,
    }
}
