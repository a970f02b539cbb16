//! The directories that an overwrite of some partitions has to list. A store takes a request for each thousand files, so listing the
//! whole table would cost by its age.

use super::layout::{ancestors, join, parent};
use super::storage::{AT_ONCE, Result, Storage};
use super::{DirectoryWrite, IfExists, OverwriteScope};
use crate::files::hive::{self, Partition};
use futures::{StreamExt, TryStreamExt, stream};
use std::collections::{BTreeMap, BTreeSet};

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
    if named.is_empty() {
        return Ok(named);
    }
    // Capitals sort first, so this file has them if any does.
    let sample = storage.first_partition_file(target).await?;
    let sampled = Vec::from_iter(
        sample.iter().flat_map(|file| file[target.len()..].trim_start_matches('/').split('/')),
    );

    let mut found = BTreeSet::new();
    // Each directory that is known so far, with the names that are wanted below it.
    let mut open = Vec::from_iter(named.iter().map(|directory| (String::new(), directory.as_str())));
    for level in 0.. {
        let guesses = |rest: &str| spellings(rest.split('/').next().unwrap_or_default(), sampled.get(level)?);
        let unguessed =
            open.iter().filter(|(_, rest)| guesses(rest).is_none()).map(|(above, _)| above.clone());
        let list = |above: String| async move {
            let mut by_meaning = BTreeMap::<String, Vec<String>>::new();
            for name in storage.children(&join(target, &above)).await? {
                by_meaning.entry(hive::canonical(&name)).or_default().push(name);
            }
            Result::<_>::Ok((above, by_meaning))
        };
        let listings = Vec::from_iter(BTreeSet::from_iter(unguessed).into_iter().map(list));
        let children: BTreeMap<_, _> = stream::iter(listings).buffer_unordered(AT_ONCE).try_collect().await?;

        let mut next = Vec::new();
        for (above, rest) in &open {
            let (name, below) = rest.split_once('/').unwrap_or((rest, ""));
            let listed = || {
                children.get(above)?.get(&hive::canonical(name)).map(|names| names.iter().cloned().collect())
            };
            for name in guesses(rest).or_else(listed).unwrap_or_default() {
                match below {
                    "" => _ = found.insert(join(above, &name)),
                    below => next.push((join(above, &name), below)),
                }
            }
        }
        open = next;
        if open.is_empty() {
            break;
        }
    }
    Ok(found.into_iter().chain(named.clone()).collect())
}

/// All names that a partition may have beside a `sampled` one of its level. `None` if writers differ in how they escape it.
fn spellings(name: &str, sampled: &str) -> Option<BTreeSet<String>> {
    let is_plain =
        |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    let (column, value) =
        name.split_once('=').filter(|(column, value)| is_plain(column) && is_plain(value))?;
    let theirs = Partition::parse(sampled)?.column;

    let columns = [column.to_owned(), column.to_lowercase(), theirs];
    Some(
        columns
            .iter()
            .filter(|own| own.eq_ignore_ascii_case(column))
            .map(|own| format!("{own}={value}"))
            .collect(),
    )
}
