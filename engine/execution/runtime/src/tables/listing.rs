//! Which files in a table's locations are its data, and what is passed by.

use crate::notices;
use crate::tables::names::{self, Content};
use datafusion::catalog::Session;
use datafusion::datasource::listing::ListingTableUrl;
use datafusion::error::Result;
use datafusion::execution::cache::cache_manager::{CachedFileList, TableScopedPath};
use firesteel_sources::authorization::{self, Privilege, authorize_paths};
use firesteel_sources::files::lake::LakeTable;
use firesteel_sources::files::listing::{PathKind, list};
use object_store::{ObjectMeta, ObjectStore};
use std::sync::Arc;

/// What to take for data where names do not say it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unsaid {
    /// Whoever has declared columns knows what lies there.
    Taken,
    /// Only where there is nothing else: columns are made from it.
    TakenAlone,
}

/// Of one location.
#[derive(Debug, Default, PartialEq)]
pub struct Selection {
    /// Indexes in the listing, which may have a million files.
    pub data: Vec<usize>,
    pub passed_by: PassedBy,
}

/// Files that one might take for data of the table, each kind with one of its paths.
#[derive(Debug, Default, PartialEq)]
pub struct PassedBy {
    pub other: Example,
    pub hidden: Example,
    pub below: Example,
    /// In no directory of the partition columns.
    pub outside: Example,
    /// A pattern has chosen files of a table of this format, whose log says which files count.
    pub lake_format: Option<&'static str>,
    /// Without a byte. Many writers leave such files, and nobody misses rows.
    pub empty: Example,
}

/// How many, and the first of them, relative to the location.
#[derive(Debug, Default, PartialEq)]
pub struct Example {
    pub count: usize,
    pub first: String,
}

impl Example {
    pub fn add(&mut self, path: &str) {
        if self.count == 0 {
            path.clone_into(&mut self.first);
        }
        self.count += 1;
    }

    fn notice(&self, table: &str, why: &str) -> Option<String> {
        let (more, verb) = match self.count {
            0 => return None,
            1 => (String::new(), "is"),
            2 => (" and another file".to_owned(), "are"),
            n => (format!(" and {} other files", n - 1), "are"),
        };
        Some(format!("{table}: {}{more} {verb} not read: {why}", self.first))
    }

    fn merge(&mut self, other: Self) {
        if self.count == 0 {
            self.first = other.first;
        }
        self.count += other.count;
    }
}

/// Everything below a location. Listed once a statement, however often that reads the table: the cache is cleared between them.
pub async fn objects(
    session: &dyn Session,
    store: &Arc<dyn ObjectStore>,
    location: &ListingTableUrl,
) -> Result<Arc<Vec<ObjectMeta>>> {
    let key = TableScopedPath { table: location.get_table_ref().clone(), path: location.prefix().clone() };
    let cache = session.runtime_env().cache_manager.get_list_files_cache();
    if let Some(known) = cache.as_ref().and_then(|cache| cache.get(&key)) {
        return Ok(known.files);
    }
    let kind = match (location.get_glob(), location.is_collection()) {
        (Some(_), _) => PathKind::AbovePattern,
        (None, true) => PathKind::Directory,
        (None, false) => PathKind::FileOrDirectory,
    };
    let address = |path: &object_store::path::Path| {
        firesteel_sources::files::error::address(&location.object_store(), path)
    };
    authorize_paths(session.runtime_env(), &[address(location.prefix())], Privilege::Select).await?;

    let Some(listing) = list(store, &location.object_store(), location.prefix(), kind).await? else {
        return Ok(Arc::default());
    };
    if listing.is_file {
        return Ok(Arc::new(listing.files));
    }
    if authorization::is_enforced() {
        // A pattern or a directory may reach into tables from above.
        let with_subdirectories = !session.config_options().execution.listing_table_ignore_subdirectory;
        let files = ["parquet", "csv", "json"]
            .map(|format| select(location, &listing.files, format, Unsaid::Taken, with_subdirectories).data);
        let directories = authorization::directories_of(
            files.iter().flatten().map(|at| address(&listing.files[*at].location)),
        );
        authorize_paths(session.runtime_env(), &directories, Privilege::Select).await?;
    }

    let mut uncommitted = Example::default();
    listing.uncommitted.iter().for_each(|file| uncommitted.add(file.location.filename().unwrap_or_default()));
    let table = location.get_table_ref().as_ref().map_or(location.prefix().as_ref(), |name| name.table());
    if let Some(notice) = uncommitted.notice(table, "not among the files that _spark_metadata names") {
        notices::say(session, &notice);
    }
    let found = CachedFileList::new(listing.files);
    if let Some(cache) = cache {
        cache.put(&key, found.clone());
    }
    Ok(found.files)
}

/// `format` is what the table is `STORED AS`.
pub fn select(
    location: &ListingTableUrl,
    objects: &[ObjectMeta],
    format: &str,
    unsaid: Unsaid,
    with_subdirectories: bool,
) -> Selection {
    let mut selection = Selection::default();
    let Selection { data, passed_by } = &mut selection;
    let mut rest = Vec::new();
    let pattern = location.get_glob().as_ref();
    let names_hidden =
        pattern.is_some_and(|p| p.as_str().split('/').any(|part| part.starts_with(['.', '_'])));
    for (index, meta) in objects.iter().enumerate() {
        let Some(parts) = location.strip_prefix(&meta.location).map(Iterator::collect::<Vec<_>>) else {
            continue;
        };
        if meta.size == 0 {
            if let Some(name) = meta.location.filename().filter(|name| !names::is_hidden(name)) {
                passed_by.empty.add(name);
            }
            continue;
        }
        let Some((name, directories)) = parts.split_last() else {
            // The location is this file.
            data.push(index);
            continue;
        };
        let path = || parts.join("/");
        let content = names::content(name, format);
        if !names_hidden && parts.iter().any(|part| names::is_hidden(part)) {
            if content == Content::Data
                && !name.starts_with("._")
                && !directories.iter().any(|part| names::is_hidden(part))
            {
                passed_by.hidden.add(&path());
            }
            continue;
        }
        if let Some(pattern) = pattern {
            if is_match(&parts, |text| pattern.matches(text), pattern.as_str()) {
                data.push(index);
            }
            continue;
        }
        if !with_subdirectories && directories.iter().any(|part| !part.contains('=')) {
            if content == Content::Data {
                passed_by.below.add(&path());
            }
            continue;
        }
        match content {
            Content::Data => data.push(index),
            Content::Unsaid => rest.push((index, path())),
            Content::Other => passed_by.other.add(&path()),
        }
    }
    if pattern.is_some() {
        let tables = LakeTable::find(location.prefix(), objects).into_iter();
        let mut read = tables.filter(|table| data.iter().any(|at| table.contains(&objects[*at].location)));
        passed_by.lake_format = read.next().map(|table| table.format);
    }
    if unsaid == Unsaid::Taken || data.is_empty() {
        data.extend(rest.into_iter().map(|(index, _)| index));
        data.sort_by_key(|at| &objects[*at].location);
    } else {
        rest.iter().for_each(|(_, path)| passed_by.other.add(path));
    }
    selection
}

/// Whether a pattern means the file or a directory that it is in. Directories of partitions need not be part of the pattern.
fn is_match(parts: &[&str], matches: impl Fn(&str) -> bool, pattern: &str) -> bool {
    let wanted = pattern.trim_end_matches('/').split('/').count();
    let is_meant = |parts: &[&str]| {
        if pattern.contains("**") {
            return matches(&parts.join("/"));
        }
        // A star would match separators, too.
        parts.get(..wanted).is_some_and(|parts| {
            let text = parts.join("/");
            matches(&text) || matches(&format!("{text}/"))
        })
    };
    let plain: Vec<&str> = parts.iter().copied().filter(|part| !part.contains('=')).collect();
    is_meant(parts) || is_meant(&plain)
}

impl PassedBy {
    pub fn merge(&mut self, other: Self) {
        self.other.merge(other.other);
        self.hidden.merge(other.hidden);
        self.below.merge(other.below);
        self.outside.merge(other.outside);
        self.lake_format = self.lake_format.or(other.lake_format);
        self.empty.merge(other.empty);
    }

    /// For the user, who may have taken them for a part of `table`.
    pub fn notices(&self, table: &str, format: &str) -> Vec<String> {
        let of = |example: &Example, why: &str| example.notice(table, why);
        let format = format.to_uppercase();
        [
            of(&self.other, &format!("not named as {format}")),
            of(&self.hidden, "names that begin with _ or . are hidden"),
            of(
                &self.below,
                "in a subdirectory; SET datafusion.execution.listing_table_ignore_subdirectory = false includes those",
            ),
            of(&self.outside, "not in a directory COLUMN=VALUE for each partition column"),
            self.lake_format.map(|format| {
                format!("{table}: these files belong to a table of {format}, whose log is not read: deleted and replaced rows may be among them")
            }),
        ]
        .into_iter()
        .flatten()
        .collect()
    }
}
