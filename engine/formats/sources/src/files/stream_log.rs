//! `_spark_metadata`, the log in which Spark's streaming file sink names the files of its committed batches.
//!
//! Each batch has a file named by its number: a line `v1`, then a line of JSON for each data file. `9.compact` holds all batches up to 9.

use super::error::{FileError, address};
use super::listing::is_hidden;
use datafusion::error::Result;
use datafusion::execution::object_store::ObjectStoreUrl;
use futures::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use serde::Deserialize;
use std::collections::{BTreeMap, HashMap, HashSet};

const DIRECTORY: &str = "_spark_metadata";
const READ_AT_ONCE: usize = 16;

#[derive(Deserialize)]
struct Entry {
    path: String,
    action: String,
}

/// Takes the files of uncommitted batches out of `objects`, the listing of `root`, and returns them. Without a log, none.
pub(super) async fn take_uncommitted(
    store: &dyn ObjectStore,
    url: &ObjectStoreUrl,
    root: &Path,
    objects: &mut Vec<ObjectMeta>,
) -> Result<Vec<ObjectMeta>> {
    let log = root.clone().join(DIRECTORY);
    let log_files: Vec<&Path> =
        objects.iter().map(|object| &object.location).filter(|path| path.prefix_matches(&log)).collect();
    // Before its first commit, the log is an empty directory.
    let is_begun = || url.as_str().starts_with("file:") && std::path::Path::new(&format!("/{log}")).is_dir();
    if log_files.is_empty() && !is_begun() {
        return Ok(Vec::new());
    }
    let damaged = |file: &Path, what: String| {
        let what = format!(
            "{what}\nhint: remove {DIRECTORY} to read all files, also those of batches that have failed"
        );
        FileError::new(address(url, file), None, what)
    };
    let batches = batches(&log, &log_files)
        .map_err(|batch| damaged(&log, format!("the log of the stream lacks batch {batch}")))?;
    let read = |batch: Path| async move {
        Ok::<_, object_store::Error>((store.get(&batch).await?.bytes().await?, batch))
    };
    let texts: Vec<_> = stream::iter(batches).map(read).buffered(READ_AT_ONCE).try_collect().await?;
    let below = |path: &Path| {
        path.as_ref().get(root.as_ref().len()..).unwrap_or_default().trim_start_matches('/').to_owned()
    };
    let listed: HashMap<String, usize> =
        objects.iter().enumerate().map(|(at, object)| (below(&object.location), at)).collect();
    let mut committed = HashSet::new();
    for (text, batch) in texts {
        for entry in entries(&text).map_err(|why| damaged(&batch, why))? {
            // The log has absolute URIs, and the directory may have moved since.
            let path = super::hive::unescape(&entry.path);
            let file = path.match_indices('/').find_map(|(at, _)| listed.get(&path[at + 1..]));
            match (file, entry.action.as_str()) {
                (Some(file), "add") => committed.insert(*file),
                (None, "add") => {
                    return Err(damaged(
                        &batch,
                        format!("the stream has committed {path}, which is missing"),
                    )
                    .into());
                }
                (file, _) => file.is_some_and(|file| committed.remove(file)),
            };
        }
    }
    let (mut kept, mut uncommitted) = (Vec::new(), Vec::new());
    for (at, object) in std::mem::take(objects).into_iter().enumerate() {
        let stays = committed.contains(&at) || below(&object.location).split('/').any(is_hidden);
        if stays { kept.push(object) } else { uncommitted.push(object) }
    }
    *objects = kept;
    Ok(uncommitted)
}

/// The last compaction and all batches after it; or the number of one that is missing.
fn batches(log: &Path, files: &[&Path]) -> Result<Vec<Path>, u64> {
    let mut batches = BTreeMap::new();
    let mut first = 0;
    for file in files.iter().filter(|file| file.parts_count() == log.parts_count() + 1) {
        let name = file.filename().unwrap_or_default();
        let Ok(number) = name.trim_end_matches(".compact").parse::<u64>() else { continue };
        if name.ends_with(".compact") {
            first = first.max(number);
        }
        batches.insert(number, (*file).clone());
    }
    let needed = batches.split_off(&first).into_iter().zip(first..=u64::MAX);
    needed
        .map(|((number, file), expected)| if number == expected { Ok(file) } else { Err(expected) })
        .collect()
}

fn entries(text: &[u8]) -> Result<Vec<Entry>, String> {
    let mut lines = text.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii).filter(|line| !line.is_empty());
    if lines.next() != Some(b"v1") {
        return Err("this is no log of version 1".to_owned());
    }
    lines
        .map(|line| serde_json::from_slice(line).map_err(|error| format!("the log is damaged: {error}")))
        .collect()
}
