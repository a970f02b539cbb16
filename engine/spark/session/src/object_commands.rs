//! The commands behind Hadoop's `FileSystem` on an object store (`firesteel/jvm/stores.py`).

use crate::catalog::Answer;
use crate::errors::invalid_plan;
use crate::{Output, StatementContext};
use base64::prelude::{BASE64_STANDARD, Engine};
use datafusion::object_store::path::Path;
use datafusion::object_store::{Error, ObjectMeta, ObjectStore, ObjectStoreExt};
use firesteel_sources::authorization::{PathAccess, Privilege};
use firesteel_sources::files::directories::{delete_if_empty, is_directory, is_hdfs};
use firesteel_sources::files::listing::with_short_first_page;
use firesteel_sources::warehouse::file_access;
use firesteel_spark_files::place::{self, Address};
use firesteel_spark_tree::{Condition, Options};
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};
use std::ops::Range;

pub const RUNNER: &str = "objects";
const COPIES_AT_ONCE: usize = 16;

enum Command {
    Status,
    List,
    Delete,
    Rename(Path),
    Read(Range<u64>),
    Write(Vec<u8>),
}

/// The answer is one value in JSON.
pub fn execute(cx: &StatementContext<'_>, name: &str, options: &Options) -> Result<Output, Condition> {
    let invalid = || invalid_plan(format!("{name} with these options is no command for an object store"));
    let option = |key: &str| options.get(key).ok_or_else(invalid);
    let offset = |key: &str| option(key)?.parse().map_err(|_| invalid());
    let command = match name {
        "status" => Command::Status,
        "list" => Command::List,
        "delete" => Command::Delete,
        "rename" => Command::Rename(Address::parse(option("target")?)?.path()?),
        "read" => Command::Read(offset("start")?..offset("end")?),
        "write" => Command::Write(BASE64_STANDARD.decode(option("content")?).map_err(|_| invalid())?),
        _ => return Err(invalid()),
    };

    // A script reaches its own disk without the driver, but not a guarded warehouse.
    let address = Address::parse(option("path")?)?;
    if address.is_local() && !file_access::is_guarded() {
        return Err(invalid());
    }

    let reads = matches!(command, Command::Status | Command::List | Command::Read(_));
    let paths = Vec::from_iter(["path", "target"].iter().filter_map(|key| options.get(*key).cloned()));
    cx.authorize_paths(&paths, if reads { Privilege::Select.into() } else { PathAccess::PlainWrite })?;
    for path in paths.iter().filter(|_| !reads) {
        cx.note_output(|| firesteel_shadow::Output::files(path))?;
    }

    let store = place::store(&cx.engine.context().state(), &address.store)?;
    let answer = cx.wait(run(store.as_ref(), &address.path()?, command))?.map_err(|error| {
        let message = firesteel_common::redacted(&format!("{}: {error}", address.shown())).into_owned();
        Condition::new("OBJECT_STORE_ERROR", "58030", message).raised_as("java.io.IOException")
    })?;
    Output::of(&Answer::default().text("command_output", [answer.to_string()]))
}

async fn run(store: &dyn ObjectStore, path: &Path, command: Command) -> Result<Value, Error> {
    match command {
        Command::Status => {
            if let Some(object) = head(store, path).await? {
                return Ok(file_entry(&object));
            }
            let exists = is_directory(store, path).await
                || !is_hdfs(store)
                    && with_short_first_page(store.list(Some(path)).try_next()).await?.is_some();
            return Ok(exists.then(|| directory_entry(path)).into());
        }
        Command::List => {
            let listed = store.list_with_delimiter(Some(path)).await?;
            // An empty object `directory/` marks the directory itself.
            let files = listed.objects.iter().filter(|object| object.location != *path).map(file_entry);
            return Ok(files.chain(listed.common_prefixes.iter().map(directory_entry)).collect());
        }
        Command::Read(range) => {
            return Ok(BASE64_STANDARD.encode(store.get_range(path, range).await?).into());
        }
        Command::Write(content) => drop(store.put(path, content.into()).await?),
        Command::Delete => {
            delete(store, objects_at(store, path).await?.into_iter().map(|object| object.location)).await?;
            delete_if_empty(store, path).await?;
        }
        Command::Rename(target) if is_hdfs(store) => store.rename_if_not_exists(path, &target).await?,
        Command::Rename(target) => {
            // Nothing is deleted until all is copied.
            let objects = objects_at(store, path).await?;
            let copy = async |from: &ObjectMeta| {
                let rest = from.location.prefix_match(path).into_iter().flatten();
                // The marker of a directory is listed under a name that nothing has.
                if from.size == 0 && head(store, &from.location).await?.is_none() {
                    return Ok(());
                }
                store.copy(&from.location, &target.parts().chain(rest).collect()).await
            };
            stream::iter(&objects).map(Ok).try_for_each_concurrent(COPIES_AT_ONCE, copy).await?;
            delete(store, objects.into_iter().map(|object| object.location)).await?;
            delete_if_empty(store, path).await?;
        }
    }
    Ok(Value::Null)
}

async fn head(store: &dyn ObjectStore, path: &Path) -> Result<Option<ObjectMeta>, Error> {
    if path.is_root() {
        return Ok(None);
    }
    match store.head(path).await {
        Err(Error::NotFound { .. }) => Ok(None),
        // A policy for `t/*` says nothing of the key `t`.
        Err(Error::PermissionDenied { .. })
            if !is_hdfs(store)
                && matches!(
                    store.head(&path.clone().join("_SUCCESS")).await,
                    Ok(_) | Err(Error::NotFound { .. })
                ) =>
        {
            Ok(None)
        }
        found => found.map(Some),
    }
}

/// The object itself, or all below the directory with the markers of directories.
async fn objects_at(store: &dyn ObjectStore, path: &Path) -> Result<Vec<ObjectMeta>, Error> {
    match head(store, path).await? {
        Some(object) => Ok(vec![object]),
        None => store.list(Some(path)).try_collect().await,
    }
}

async fn delete(store: &dyn ObjectStore, paths: impl Iterator<Item = Path>) -> Result<(), Error> {
    let paths = Vec::from_iter(paths);
    store.delete_stream(stream::iter(paths).map(Ok).boxed()).map_ok(drop).try_collect().await
}

fn file_entry(object: &ObjectMeta) -> Value {
    json!({
        "path": format!("/{}", object.location),
        "is_directory": false,
        "size": object.size,
        "modified_ms": object.last_modified.timestamp_millis(),
    })
}

fn directory_entry(path: &Path) -> Value {
    json!({ "path": format!("/{path}"), "is_directory": true, "size": 0, "modified_ms": 0 })
}
