//! Which files belong to what is read. Spark lists a path's own files, or all below it when their directories are partitions.

use super::address::{self, Address};
use super::{glob, types};
use crate::literal::numbers::all_come_back;
use crate::options::{flag, invalid};
use datafusion::error::DataFusionError;
use datafusion::execution::SessionState;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::object_store::path::Path;
use datafusion::object_store::{ObjectMeta, ObjectStore};
use datafusion::scalar::ScalarValue;
use firesteel_sources::SourceError;
use firesteel_sources::directory::{self, CONTROL_DIRECTORY, committed_files};
use firesteel_sources::files::hive::Partition;
use firesteel_sources::files::lake::LakeTable;
use firesteel_sources::files::listing::{
    Listing as Root, PathKind, WarmUp, check_lake_tables, is_hidden, list, list_with_warm_up,
};
use firesteel_spark_functions::time::parse;
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

const LISTED_AT_ONCE: usize = 16;

/// What to look for.
pub struct Listing<'a> {
    pub paths: &'a [String],
    pub options: &'a Options,
    /// Columns that the user has named, whose types count for partitions, too.
    pub schema: Option<&'a [Field]>,
    pub zone: &'a Zone,
    pub case_sensitive: bool,
    /// Otherwise partition columns are strings.
    pub infers_types: bool,
    pub infers_ntz: bool,
    pub strays: StrayDirectories,
    /// Directories below the path, such as `year=2024/month=1`. The files of all others are left out.
    pub only_partitions: Option<BTreeSet<&'a str>>,
}

/// What becomes of directories whose partitions, if they have any, begin elsewhere than those of the others below a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StrayDirectories {
    Refused,
    /// `ignoreInvalidPartitionPaths`: those with partitions are read.
    Tolerated,
    /// They are no part of a table in a catalog.
    LeftOut,
}

impl Listing<'_> {
    /// An option that is a timestamp, in microseconds.
    fn instant(&self, name: &str) -> Result<Option<i64>, Condition> {
        let parse = |text: &String| {
            let moment = parse::timestamp(text).filter(|moment| !moment.only_time);
            let instant = moment.map(|moment| moment.instant(self.zone));
            instant
                .ok_or_else(|| invalid(format!("{name} is {text}, and has to be like 2024-06-01T13:00:00")))
        };
        self.options.get(name).map(parse).transpose()
    }
}

#[derive(Debug, Clone)]
pub struct Found {
    pub store: ObjectStoreUrl,
    /// In the order of their paths, each with the values of the partition columns.
    pub files: Vec<(ObjectMeta, Arc<Vec<ScalarValue>>)>,
    pub partition_columns: Vec<Field>,
}

pub async fn find(
    state: &SessionState,
    listing: &Listing<'_>,
    warm_up: Option<&WarmUp<'_>>,
) -> Result<Found, Condition> {
    let (before, after) = (listing.instant("modifiedbefore")?, listing.instant("modifiedafter")?);
    let mut lists = Vec::new();
    let mut addresses = Vec::new();
    let alternatives = listing
        .paths
        .iter()
        .enumerate()
        .flat_map(|(number, path)| std::iter::repeat(number).zip(glob::expand(&address::held(path))));
    let (numbers, alternatives): (Vec<usize>, Vec<String>) = alternatives.unzip();
    for written in alternatives {
        let address = Address::parse(&written)?;
        let store = store(state, &address.store)?;
        let warm_up = warm_up.filter(|_| addresses.is_empty());
        addresses.push(address.clone());
        lists.push(async move { roots_of(&store, &address, written.ends_with('/'), warm_up).await }.boxed());
    }
    let lists: Vec<Vec<Root>> = stream::iter(lists).buffered(LISTED_AT_ONCE).boxed().try_collect().await?;

    // A path exists if one of its alternatives does.
    let existing = BTreeSet::from_iter(
        numbers.iter().zip(&lists).filter(|(_, roots)| !roots.is_empty()).map(|(number, _)| *number),
    );
    if let Some(at) = numbers.iter().position(|number| !existing.contains(number)) {
        let path = addresses[at].shown();
        return Err(Condition::new("PATH_NOT_FOUND", "42K03", format!("Path does not exist: {path}"))
            .with("path", path));
    }

    // A pattern may match the log of a streaming sink.
    let is_data = |root: &Root| !root.root.parts().any(|name| name.as_ref() == "_spark_metadata");
    let mut roots: Vec<Root> = lists.into_iter().flatten().filter(is_data).collect();
    let Some(first) = addresses.first() else { return Err(no_path()) };
    if addresses.iter().any(|address| address.store != first.store) {
        return Err(Condition::unsupported("reading several stores at once (union() of two DataFrames is)"));
    }
    let wanted = listing.options.get("pathglobfilter").map(|pattern| glob::Pattern::new(pattern));
    // Only the roots that have any are copied: there may be a million files.
    let has_lake_tables =
        |root: &&Root| !root.is_file && !LakeTable::find(&root.root, &root.files).is_empty();
    let listed = Vec::from_iter(roots.iter().filter(has_lake_tables).cloned());
    let is_recursive = flag(listing.options, "recursivefilelookup", false)?;
    let descends = is_recursive || listing.options.contains_key(crate::scan::WITH_SUBDIRECTORIES);
    for root in &mut roots {
        let Root { root: path, files, is_file, .. } = root;
        files.retain(|file| {
            let below: Vec<String> = match is_file {
                true => file.location.filename().into_iter().map(str::to_owned).collect(),
                false => file
                    .location
                    .prefix_match(path)
                    .into_iter()
                    .flatten()
                    .map(|p| p.as_ref().to_owned())
                    .collect(),
            };
            let name = below.last().map_or("", String::as_str);
            let modified = file.last_modified.timestamp_millis() * 1000;
            !below.iter().any(|name| is_hidden(name))
                && listing.only_partitions.as_ref().is_none_or(|only| {
                    // A directory such as `backup` inside a partition is no part of it.
                    let mut depths = (1..below.len()).rev().take(if descends { usize::MAX } else { 1 });
                    depths.any(|depth| only.contains(below[..depth].join("/").as_str()))
                })
                && before.is_none_or(|before| modified < before)
                && after.is_none_or(|after| modified > after)
                && wanted.as_ref().is_none_or(|wanted| wanted.matches(name))
        });
    }
    let mut found = Found { store: first.store.clone(), files: Vec::new(), partition_columns: Vec::new() };
    let is_literal = listing.options.contains_key(crate::literal::IS_LITERAL);
    let all = roots.iter().filter(|_| is_literal).flat_map(|root| &root.files);
    let all = Vec::from_iter(all.map(|file| file.location.clone()));
    if is_recursive || !divide(listing, &roots, &mut found)? {
        take_undivided(roots, is_recursive, &mut found);
    }
    for root in &listed {
        let read = found.files.iter().map(|(file, _)| file);
        check_lake_tables(&found.store, &root.root, &root.files, read).map_err(failed)?;
    }
    check_none_left_out(&all, &found)?;
    Ok(found)
}

/// Spark leaves out directories that are no partitions, which a file literal may not do.
fn check_none_left_out(all: &[Path], found: &Found) -> Result<(), Condition> {
    if all.len() <= found.files.len() {
        return Ok(());
    }
    let read = BTreeSet::from_iter(found.files.iter().map(|(file, _)| &file.location));
    all.iter().find(|path| !read.contains(path)).map_or(Ok(()), |path| {
        Err(crate::literal::unclear(format!(
            "{path} is in a directory that is no partition; read it too with WITH (recursiveFileLookup true), \
             or choose files with a pattern such as 'sales/*.csv'"
        )))
    })
}

/// As in Spark, a path that is named twice is read twice, except in a recursive lookup.
fn take_undivided(roots: Vec<Root>, is_recursive: bool, found: &mut Found) {
    let none = Arc::new(Vec::new());
    let mut seen = BTreeSet::new();
    for root in roots {
        let depth = root.root.parts_count() + 1;
        for file in root.files {
            let is_own = is_recursive || root.is_file || file.location.parts_count() == depth;
            if is_own && (!is_recursive || seen.insert(file.location.clone())) {
                found.files.push((file, Arc::clone(&none)));
            }
        }
    }
}

pub fn no_path() -> Condition {
    Condition::new(
        "_LEGACY_ERROR_TEMP_1140",
        "42000",
        "there is no path to read: load(path), or option(\"path\", …)",
    )
}

pub fn store(state: &SessionState, url: &ObjectStoreUrl) -> Result<Arc<dyn ObjectStore>, Condition> {
    let store = state.runtime_env().object_store(url);
    store.map_err(|error| Condition::unopened_store(error.strip_backtrace()))
}

/// Whether there is a file or a directory, also an empty one.
pub async fn exists(state: &SessionState, address: &Address) -> Result<bool, Condition> {
    directory::exists(state.runtime_env(), &address.store, &address.path()?).await.map_err(failed)
}

/// What an address means: itself, or all that its patterns match.
async fn roots_of(
    store: &Arc<dyn ObjectStore>,
    address: &Address,
    ends_with_slash: bool,
    warm_up: Option<&WarmUp<'_>>,
) -> Result<Vec<Root>, Condition> {
    let roots = match address.names.iter().position(|name| glob::is_pattern(name)) {
        Some(at) => matches(store, address, &address::path(&address.names[..at])?).await?,
        None => {
            let (path, url) = (address.path()?, &address.store);
            let mut root = None;
            if ends_with_slash {
                root = list_with_warm_up(store, url, &path, PathKind::Directory, warm_up)
                    .await
                    .map_err(failed)?;
            }
            // Hadoop takes the name of a file with a slash, too.
            if root.is_none() {
                root = list_with_warm_up(store, url, &path, PathKind::FileOrDirectory, warm_up)
                    .await
                    .map_err(failed)?;
            }
            Vec::from_iter(root)
        }
    };
    Ok(roots)
}

/// All that the patterns below `base` match, as one state of that directory.
async fn matches(
    store: &Arc<dyn ObjectStore>,
    address: &Address,
    base: &Path,
) -> Result<Vec<Root>, Condition> {
    let expanded = || async {
        let mut paths = Vec::new();
        expand(store, Vec::new(), &address.names, &mut paths).await?;
        paths.sort_by(|one, other| one.names.cmp(&other.names));
        let listed = |Match { names, file }| {
            let root = async move {
                if let Some(file) = file {
                    return Ok(Some(Root {
                        root: file.location.clone(),
                        is_file: true,
                        files: vec![file],
                        uncommitted: Vec::new(),
                    }));
                }
                list(store, &address.store, &address::path(&names)?, PathKind::FileOrDirectory)
                    .await
                    .map_err(failed)
            };
            root.boxed()
        };
        let lists: Vec<_> = paths.into_iter().map(listed).collect();
        let roots: Vec<Option<Root>> = stream::iter(lists).buffered(LISTED_AT_ONCE).try_collect().await?;
        Ok(roots.into_iter().flatten().collect())
    };
    let last = Mutex::new(Ok(Vec::new()));
    let files = || async {
        let roots: Result<Vec<Root>, Condition> = expanded().await;
        let files = roots.iter().flatten().flat_map(|root| root.files.iter().cloned()).collect();
        *last.lock().unwrap_or_else(PoisonError::into_inner) = roots;
        Ok(files)
    };
    let committed = committed_files(store, base, files).await.map_err(failed)?;
    let committed: BTreeSet<Path> = committed.into_iter().map(|file| file.location).collect();
    let mut roots = last.into_inner().unwrap_or_else(PoisonError::into_inner)?;
    roots.iter_mut().for_each(|root| root.files.retain(|file| committed.contains(&file.location)));
    Ok(roots)
}

/// A path that a pattern matches.
struct Match {
    names: Vec<String>,
    /// If the listing has shown that it is no directory.
    file: Option<ObjectMeta>,
}

fn expand<'a>(
    store: &'a Arc<dyn ObjectStore>,
    above: Vec<String>,
    names: &'a [String],
    found: &'a mut Vec<Match>,
) -> futures::future::BoxFuture<'a, Result<(), Condition>> {
    async move {
        let Some(at) = names.iter().position(|name| glob::is_pattern(name)) else {
            found.push(Match { names: above.into_iter().chain(names.iter().cloned()).collect(), file: None });
            return Ok(());
        };
        let above: Vec<String> = above.into_iter().chain(names[..at].iter().cloned()).collect();
        let prefix = address::path(&above)?;
        let listed = store.list_with_delimiter(Some(&prefix)).await.map_err(failed)?;
        let files = listed.objects.iter().map(|object| &object.location);
        let pattern = glob::Pattern::new(&names[at]);
        let mut matching: Vec<String> = listed
            .common_prefixes
            .iter()
            .chain(files.filter(|_| at + 1 == names.len()))
            .filter_map(|path| path.filename().map(str::to_owned))
            .filter(|name| name != CONTROL_DIRECTORY && pattern.matches(name))
            .collect();
        matching.sort();
        // In an object store, a directory and its marker have one name.
        matching.dedup();

        let files = listed.objects.iter().filter(|file| file.size > 0 && at + 1 == names.len());
        let files = BTreeMap::from_iter(files.filter_map(|file| Some((file.location.filename()?, file))));
        let mut deeper = Vec::new();
        for name in matching {
            let file = files.get(name.as_str()).copied().cloned();
            let below = above.iter().cloned().chain([name]).collect();
            if file.is_some() {
                found.push(Match { names: below, file });
                continue;
            }
            deeper.push(
                async move {
                    let mut found = Vec::new();
                    expand(store, below, &names[at + 1..], &mut found).await.map(|()| found)
                }
                .boxed(),
            );
        }

        // Only the last level of listings runs side by side, so that their number stays bounded.
        let is_last = names[at + 1..].iter().filter(|name| glob::is_pattern(name)).count() <= 1;
        found.extend(
            stream::iter(deeper)
                .buffered(if is_last { LISTED_AT_ONCE } else { 1 })
                .boxed()
                .try_concat()
                .await?,
        );
        Ok(())
    }
    .boxed()
}

fn failed(error: impl Into<DataFusionError>) -> Condition {
    let error = error.into();
    match SourceError::find(&error) {
        Some(refusal) if refusal.sqlstate == "0A000" => {
            Condition::new("UNSUPPORTED_FEATURE", "0A000", refusal.message.clone())
        }
        _ => Condition::new("FAILED_READ_FILE.NO_HINT", "KD001", error.message()),
    }
}

/// What the names of a directory say, and the files there.
type Directory<'a> = (Vec<Partition>, Vec<&'a ObjectMeta>);

/// Finds the partition columns, and the files of partitions; `false` if there are no partitions.
fn divide(listing: &Listing<'_>, roots: &[Root], found: &mut Found) -> Result<bool, Condition> {
    let base = listing.options.get("basepath").map(|path| Address::parse(path)?.path()).transpose()?;
    // The columns of each directory, and the files there.
    let mut directories: BTreeMap<Path, Directory<'_>> = BTreeMap::new();
    let mut seen = BTreeSet::new();
    let named = BTreeSet::from_iter(
        roots.iter().map(|root| if root.is_file { parent(&root.root) } else { root.root.clone() }),
    );
    let top_of = |directory: &Path| base.clone().unwrap_or_else(|| nearest_named(&named, directory));
    for file in roots.iter().flat_map(|root| &root.files) {
        let entry = directories.entry(parent(&file.location)).or_insert_with_key(|directory| {
            let top = top_of(directory);
            let base = base_path_of(directory, &top).unwrap_or(top);
            let below = directory.prefix_match(&base).into_iter().flatten();
            (below.filter_map(|name| Partition::parse(name.as_ref())).collect(), Vec::new())
        });
        if seen.insert(&file.location) {
            entry.1.push(file);
        }
    }
    directories.retain(|directory, _| base_path_of(directory, &top_of(directory)).is_some());

    // The partitions of a task's attempt can be read, but not as a part of the table.
    let has_partitions = directories.values().any(|(columns, _)| !columns.is_empty());
    let bases = BTreeSet::from_iter(
        directories.keys().filter_map(|directory| base_path_of(directory, &top_of(directory))),
    );
    if has_partitions
        && let Some(attempt) = bases.iter().find(|base| base.parts().any(|name| is_staging(name.as_ref())))
        && bases.len() > 1
    {
        let message = format!("{attempt} is not committed; read the table's root without a pattern");
        return Err(Condition::new("CONFLICTING_DIRECTORY_STRUCTURES", "KD009", message));
    }
    if has_partitions {
        let base_of = |directory: &Path| {
            let has_columns = !directories[directory].0.is_empty();
            base_path_of(directory, &top_of(directory))
                .filter(|_| has_columns)
                .unwrap_or_else(|| directory.clone())
        };
        let bases =
            BTreeMap::from_iter(directories.keys().map(|directory| (directory.clone(), base_of(directory))));
        let is_in_place = |directory: &Path| bases[directory] == top_of(directory);

        match listing.strays {
            StrayDirectories::Refused => check_one_structure(&named, &directories, &bases)?,
            StrayDirectories::LeftOut
                if directories
                    .iter()
                    .any(|(directory, (columns, _))| !columns.is_empty() && is_in_place(directory)) =>
            {
                directories.retain(|directory, _| is_in_place(directory));
            }
            StrayDirectories::LeftOut | StrayDirectories::Tolerated => {}
        }
    }
    directories.retain(|_, (columns, _)| !columns.is_empty());
    let Some((first, (columns, _))) = directories.first_key_value() else { return Ok(false) };
    let names: Vec<String> = columns.iter().map(|found| found.column.clone()).collect();
    let same = |one: &str, other: &str| match listing.case_sensitive {
        true => one == other,
        false => one.to_lowercase() == other.to_lowercase(),
    };
    for (directory, (columns, _)) in &directories {
        if columns.len() != names.len()
            || columns.iter().zip(&names).any(|(found, first)| !same(&found.column, first))
        {
            let message = format!(
                "{first} and {directory} have different partition columns; basePath says where they begin, recursiveFileLookup ignores them"
            );
            return Err(Condition::new("CONFLICTING_PARTITION_COLUMN_NAMES", "KD009", message));
        }
    }
    let is_literal = listing.options.contains_key(crate::literal::IS_LITERAL);
    for (at, name) in names.iter().enumerate() {
        let declared = listing.schema.into_iter().flatten().find(|field| same(&field.name, name));
        let values = directories.values().filter_map(|(columns, _)| columns[at].value.as_deref());
        let data_type = match declared {
            Some(field) => field.data_type.clone(),
            None if listing.infers_types => match types::common(values.clone(), listing.infers_ntz) {
                // A file literal keeps zip=01234 apart from zip=1234.
                DataType::Integer | DataType::Long | DataType::Decimal { .. } | DataType::Double
                    if is_literal && !all_come_back(values.clone()) =>
                {
                    DataType::String
                }
                common => common,
            },
            None => DataType::String,
        };
        let name = declared.map_or(name, |field| &field.name).clone();
        found.partition_columns.push(Field { name, data_type, nullable: true, metadata: None });
    }
    for (directory, (columns, files)) in &directories {
        let value = |(partition, field): (&Partition, &Field)| {
            let text = partition.value.as_deref();
            types::value(text, &field.data_type, listing.zone).ok_or_else(|| {
                let text = text.unwrap_or_default();
                let message = format!(
                    "the directory {directory} has {text:?} for {}, which has another type",
                    field.name
                );
                Condition::new("INVALID_PARTITION_VALUE", "42846", message)
            })
        };
        let values =
            columns.iter().zip(&found.partition_columns).map(value).collect::<Result<Vec<_>, _>>()?;
        let values = Arc::new(values);
        found.files.extend(files.iter().map(|file| ((*file).clone(), Arc::clone(&values))));
    }
    Ok(true)
}

/// Hadoop's committer keeps uncommitted files there.
fn is_staging(name: &str) -> bool {
    name.eq_ignore_ascii_case("_temporary")
}

/// Spark walks up from a directory to `top`, or to the first name above its partitions. If it meets the staging
/// directory, this is no partition.
fn base_path_of(directory: &Path, top: &Path) -> Option<Path> {
    let mut has_columns = false;
    for above in std::iter::successors(Some(directory.clone()), Path::parent) {
        let name = above.filename().unwrap_or_default();
        let is_column = Partition::parse(name).is_some();
        if is_staging(name) {
            return None;
        }
        if above == *top || (has_columns && !is_column) {
            return Some(above);
        }
        has_columns |= is_column;
    }
    Some(Path::default())
}

fn nearest_named(named: &BTreeSet<Path>, directory: &Path) -> Path {
    std::iter::successors(Some(directory.clone()), Path::parent)
        .find(|above| named.contains(above))
        .unwrap_or_default()
}

/// Beside partitions, the files of a plain directory would be left out, and a copy of the table would count twice. Spark also refuses
/// several tables that are each named, whose rows are all read here. `bases` says where each directory's partitions begin.
fn check_one_structure(
    named: &BTreeSet<Path>,
    directories: &BTreeMap<Path, Directory<'_>>,
    bases: &BTreeMap<Path, Path>,
) -> Result<(), Condition> {
    let mut first_below = BTreeMap::new();
    for (directory, base) in bases {
        let (first, first_base) =
            *first_below.entry(nearest_named(named, directory)).or_insert((directory, base));
        if !base.as_ref().eq_ignore_ascii_case(first_base.as_ref()) {
            let message = format!(
                "{first} and {directory} are not partitions of one table; move one away, name the directories to read \
                 and set basePath, or set recursiveFileLookup to read all files without partition columns"
            );
            return Err(Condition::new("CONFLICTING_DIRECTORY_STRUCTURES", "KD009", message));
        }
    }

    let (plain, partitions): (Vec<&Path>, Vec<&Path>) =
        directories.keys().partition(|directory| directories[*directory].0.is_empty());
    let Some(partition) = partitions.first() else { return Ok(()) };
    let mut tops = plain.into_iter().map(|plain| nearest_named(named, plain));
    let Some(plain) = tops.find(|top| !partitions.iter().any(|own| own.prefix_matches(top))) else {
        return Ok(());
    };

    let message = format!(
        "{partition} is a partition, and {plain} is none; set basePath to the table's root, or read them apart and union() them"
    );
    Err(Condition::new("CONFLICTING_DIRECTORY_STRUCTURES", "KD009", message))
}

fn parent(path: &Path) -> Path {
    path.parent().unwrap_or_default()
}
