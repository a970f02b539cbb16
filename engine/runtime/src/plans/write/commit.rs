//! Moves what was written into place.

use super::{AT_ONCE, Directory, list, object_store_error};
use datafusion::common::exec_datafusion_err;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_operators::{PUBLICATION, Publication};
use futures::TryStreamExt;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use std::error::Error;
use std::io;
use std::sync::Arc;

/// What a statement has written could not be moved into place.
#[derive(Debug, thiserror::Error)]
#[error(
    "what was written could not all be moved to {}: {}\nhint: some of its files may be there; the others were removed",
    targets.join(", "),
    crate::error_text::friendly(source)
)]
pub struct CommitError {
    targets: Vec<String>,
    source: DataFusionError,
}

/// Moves what counts into place, and leaves the rest where it is. With `attempts`, tasks wrote into directories named by their
/// attempts ([`into_attempt`]), and only what these have written counts. May be repeated, also while another process does the same.
///
/// # Errors
/// Some files may be in place then.
pub async fn commit(
    runtime: &RuntimeEnv,
    directories: &[Directory],
    attempts: Option<&[String]>,
) -> Result<(), CommitError> {
    let targets = || directories.iter().map(Directory::shown).collect();
    move_into_place(runtime, directories, attempts)
        .await
        .map_err(|source| CommitError { targets: targets(), source })
}

async fn move_into_place(
    runtime: &RuntimeEnv,
    directories: &[Directory],
    attempts: Option<&[String]>,
) -> Result<()> {
    for directory in directories {
        let store = runtime.object_store(&directory.store)?;
        let files = list(&store, &directory.staging).await?;
        let moves = files.into_iter().filter_map(|file| Some((place(directory, attempts, &file)?, file)));
        let (publications, moves): (Vec<_>, Vec<_>) =
            moves.partition(|(_, file)| file.filename() == Some(PUBLICATION));
        futures::stream::iter(moves.into_iter().map(Ok))
            .try_for_each_concurrent(AT_ONCE, |(target, file)| move_file(directory, &store, file, target))
            .await?;
        // The publication stays where it is, for whoever repeats this.
        for (_, file) in publications {
            let text = store.get(&file).await?.bytes().await?;
            let publication =
                Publication::from_json(&text).ok_or_else(|| exec_datafusion_err!("{file} is damaged"))?;
            let removed = publication.publish(store.as_ref(), &directory.target).await?;
            if directory.is_local() {
                remove_emptied(&removed);
            }
        }
    }
    Ok(())
}

/// Directories of partitions whose last files have gone. The target itself has `_SUCCESS`, and stays.
fn remove_emptied(removed: &[Path]) {
    for file in removed {
        let file = std::path::PathBuf::from(format!("/{file}"));
        // The first that is not empty ends it.
        let _ = file.ancestors().skip(1).try_for_each(std::fs::remove_dir);
    }
}

/// Where a file of the staging directory belongs; `None` if it does not count.
fn place(directory: &Directory, attempts: Option<&[String]>, file: &Path) -> Option<Path> {
    let mut relative = file.prefix_match(&directory.staging).into_iter().flatten();
    let counts = match attempts {
        Some(attempts) => relative
            .next()
            .is_some_and(|name| attempts.iter().any(|attempt| attempt.as_str() == name.as_ref())),
        None => *file != directory.mark(),
    };
    counts.then(|| directory.target.parts().chain(relative).collect())
}

async fn move_file(
    directory: &Directory,
    store: &Arc<dyn ObjectStore>,
    file: Path,
    target: Path,
) -> Result<()> {
    match store.rename(&file, &target).await {
        Ok(()) => Ok(()),
        // Somebody else has moved it meanwhile.
        Err(object_store::Error::NotFound { .. }) if store.head(&target).await.is_ok() => Ok(()),
        Err(error) if directory.is_local() && is_across_disks(&error) => {
            let (from, to) = (format!("/{file}"), format!("/{target}"));
            tokio::task::spawn_blocking(move || copy_across_disks(from.as_ref(), to.as_ref()))
                .await
                .map_err(|error| DataFusionError::External(Box::new(error)))??;
            Ok(())
        }
        Err(error) => Err(object_store_error(error)),
    }
}

/// A target may be a link to another disk. Old kernels (before 5.19) say the same of every move to another directory by a process that
/// Landlock restricts.
fn is_across_disks(error: &object_store::Error) -> bool {
    let first: &(dyn Error + 'static) = error;
    let causes = std::iter::successors(Some(first), |&error| error.source());
    causes
        .filter_map(|cause| cause.downcast_ref::<io::Error>())
        .any(|error| error.kind() == io::ErrorKind::CrossesDevices)
}

/// Readers see the file only once it is whole. Somebody else may do the same at the same time.
fn copy_across_disks(from: &std::path::Path, to: &std::path::Path) -> io::Result<()> {
    let part = to.with_file_name(format!(".{}", uuid::Uuid::new_v4().simple()));
    if let Some(above) = to.parent() {
        std::fs::create_dir_all(above)?;
    }
    let copied = std::fs::copy(from, &part).and_then(|_| {
        std::fs::File::open(&part)?.sync_all()?;
        std::fs::rename(&part, to)
    });
    if let Err(error) = copied {
        let _ = std::fs::remove_file(&part);
        let is_moved = error.kind() == io::ErrorKind::NotFound && to.exists();
        return if is_moved { Ok(()) } else { Err(error) };
    }
    match std::fs::remove_file(from) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
