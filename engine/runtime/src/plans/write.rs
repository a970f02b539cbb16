//! The steps of the directory commit protocol, as drivers and the executors' RPCs take them.

use datafusion::error::Result;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_sources::directory::{self, Directory};
use std::time::Duration;

/// What a target has to be, for hints.
pub const WRITABLE: &str = "it must be writable for the worker's user, and outside of what a worker's sandbox keeps read-only: system \
                            directories, or all but its --data-dir";
/// How often the marker files of a write under way are renewed.
pub const RENEWAL: Duration = Duration::from_secs(3600);

/// The first process prepares the directories; any other renews their marker files. Returns the targets whose markers it does not see.
pub async fn prepare(runtime: &RuntimeEnv, directories: &[Directory], is_first: bool) -> Result<Vec<String>> {
    let mut unseen = Vec::new();
    for directory in directories {
        if is_first {
            directory::prepare(runtime, directory).await?;
        } else if !directory::renew(runtime, directory).await? {
            unseen.push(directory.shown());
        }
    }
    Ok(unseen)
}

/// The targets whose marker files this process does not see.
pub async fn unprepared(runtime: &RuntimeEnv, directories: &[Directory]) -> Result<Vec<String>> {
    let mut unseen = Vec::new();
    for directory in directories {
        if !directory::is_prepared(runtime, directory).await? {
            unseen.push(directory.shown());
        }
    }
    Ok(unseen)
}

pub async fn commit(
    runtime: &RuntimeEnv,
    directories: &[Directory],
    attempts: Option<&[String]>,
) -> Result<()> {
    for directory in directories {
        directory::commit(runtime, directory, attempts).await?;
    }
    Ok(())
}

pub async fn abandon(runtime: &RuntimeEnv, directories: &[Directory]) {
    for directory in directories {
        directory::abandon(runtime, directory).await;
    }
}
