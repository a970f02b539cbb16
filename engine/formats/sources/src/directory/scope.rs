//! The directories that an overwrite of some partitions has to list. A store takes a request for each thousand files, so listing the
//! whole table would cost by its age.

use super::layout::{ancestors, join, parent};
use super::storage::{AT_ONCE, PAGE, Result, Storage};
use super::{DirectoryWrite, IfExists, OverwriteScope};
use crate::files::hive;
use futures::{StreamExt, TryStreamExt, stream};
use std::collections::{BTreeMap, BTreeSet};

/// After so many requests for other spellings in one directory, it is listed.
const SEEKS_MAX: usize = 8;

/// Relative to the target; none lies in another. The empty path is the whole target.
pub async fn listed_directories(
    storage: &dyn Storage,
    target: &str,
    write: &DirectoryWrite,
    adds: &BTreeMap<String, String>,
) -> Result<BTreeSet<String>> {
    let whole = BTreeSet::from([String::new()]);
    let named: BTreeSet<String> = match &write.overwrite {
        _ if write.if_exists != IfExists::Write => return Ok(whole),
        OverwriteScope::Nothing => return Ok(BTreeSet::new()),
        // A disk may have links between its directories, and lists quickly.
        _ if !storage.is_object_store() => return Ok(whole),
        OverwriteScope::Within(names) if write.names_outermost => BTreeSet::from([names.join("/")]),
        OverwriteScope::Within(_) => return Ok(whole),
        OverwriteScope::Partitions => adds.keys().map(|to| parent(to).to_owned()).collect(),
    };
    if named.contains("") {
        return Ok(whole);
    }

    let mut all =
        if write.has_exact_names { named } else { with_other_spellings(storage, target, named).await? };
    all.extend(write.relocated.values().flatten().cloned());
    let is_outermost = |directory: &&String| !ancestors(parent(directory)).any(|above| all.contains(above));
    Ok(all.iter().filter(is_outermost).cloned().collect())
}

/// Other writers may have named a partition's directory with other escapes, or its column in other letters.
async fn with_other_spellings(
    storage: &dyn Storage,
    target: &str,
    named: BTreeSet<String>,
) -> Result<BTreeSet<String>> {
    let mut found = named.clone();
    // Each directory that is known so far, with the paths that are wanted below it.
    let mut open = BTreeMap::from([(String::new(), named)]);
    while !open.is_empty() {
        let look = |(above, wanted): (String, BTreeSet<String>)| async move {
            let names = BTreeSet::from_iter(wanted.iter().map(|path| split_first(path).0));
            let listed = children_by_meaning(storage, &join(target, &above), names).await?;
            Result::<_>::Ok((above, wanted, listed))
        };
        let looks = Vec::from_iter(std::mem::take(&mut open).into_iter().map(look));
        let level: Vec<_> = stream::iter(looks).buffer_unordered(AT_ONCE).try_collect().await?;

        for (above, wanted, listed) in level {
            for (name, below) in wanted.iter().map(|path| split_first(path)) {
                for spelling in listed.get(&hive::canonical(name)).into_iter().flatten() {
                    let directory = join(&above, spelling);
                    match below {
                        "" => found.insert(directory),
                        below => open.entry(directory).or_default().insert(below.to_owned()),
                    };
                }
            }
        }
    }
    Ok(found)
}

fn split_first(path: &str) -> (&str, &str) {
    path.split_once('/').unwrap_or((path, ""))
}

/// At least those that mean the same as one of `names`, by their canonical names.
async fn children_by_meaning(
    storage: &dyn Storage,
    directory: &str,
    names: BTreeSet<&str>,
) -> Result<BTreeMap<String, Vec<String>>> {
    let deviations = names.iter().flat_map(|name| deviations(name)).collect();
    let children = match may_have_name_beginning_with(storage, directory, deviations).await? {
        true => storage.children(directory).await?,
        false => names.into_iter().map(str::to_owned).collect(),
    };

    let mut by_meaning = BTreeMap::<String, Vec<String>>::new();
    for name in children {
        by_meaning.entry(hive::canonical(&name)).or_default().push(name);
    }
    Ok(by_meaning)
}

/// A page that begins at one prefix also answers for all that sort before its end.
async fn may_have_name_beginning_with(
    storage: &dyn Storage,
    directory: &str,
    mut prefixes: BTreeSet<String>,
) -> Result<bool> {
    for _ in 0..SEEKS_MAX {
        let Some(first) = prefixes.first() else { break };
        let Some(page) = storage.first_files_after(directory, first).await? else { return Ok(true) };
        if page.iter().any(|file| prefixes.iter().any(|prefix| file.starts_with(prefix))) {
            return Ok(true);
        }

        let Some(last) = page.get(PAGE - 1) else { return Ok(false) };
        prefixes = prefixes.split_off(last);
    }
    Ok(!prefixes.is_empty())
}

/// Any other spelling of a partition's name begins with one of these. No writer escapes a digit or a letter of ASCII.
fn deviations(name: &str) -> Vec<String> {
    let Some(separator) = name.find('=') else { return Vec::new() };
    let mut deviations = Vec::new();
    let mut characters = name.char_indices();
    while let Some((at, character)) = characters.next() {
        let mut others = Vec::new();
        let mut own = character.to_string();
        if let Some(escape) = name.get(at..at + 3).filter(|text| text.starts_with('%')) {
            others.extend([hive::unescape(escape), escape.to_lowercase()]);
            own = escape.to_owned();
            characters.nth(1);
        } else if !character.is_ascii_alphanumeric() && at != separator {
            others.push("%".to_owned());
        }
        if at < separator {
            others.extend([own.to_lowercase(), own.to_uppercase()]);
        }

        others.retain(|other| *other != own && !other.contains(|c: char| c == '/' || c.is_ascii_control()));
        deviations.extend(others.iter().map(|other| format!("{}{other}", &name[..at])));
    }
    deviations
}
