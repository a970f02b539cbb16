//! The last commit that a stream has read of a lake table.
//!
//! A table that is restored from a backup gives its version numbers to other commits, which the stream would skip.
//! Delta's offsets have no place for a commit's time, so it is a file of the source's directory.

use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_tree::Condition;

const FILE: &str = "last-read";

pub struct LastRead {
    pub version: i64,
    /// As the commit itself records it. That of its file changes with each copy.
    pub timestamp_ms: i64,
}

impl LastRead {
    pub fn load(directory: &Directory) -> Result<Option<Self>, Condition> {
        Ok(directory.text(FILE)?.and_then(|text| {
            let (version, timestamp_ms) = text.split_once(' ')?;
            Some(Self { version: version.parse().ok()?, timestamp_ms: timestamp_ms.parse().ok()? })
        }))
    }

    /// A failure costs only the check of the next start.
    pub fn save(&self, directory: &Directory) {
        let _ = directory.overwrite(FILE, format!("{} {}", self.version, self.timestamp_ms).into_bytes());
    }

    /// `now` is the commit at the checkpoint's offset, unless it has expired.
    pub fn check(&self, now: Option<Self>, table: &str) -> Result<(), Condition> {
        match now {
            Some(now) if now.version == self.version && now.timestamp_ms != self.timestamp_ms => {
                Err(lost_commits(table))
            }
            _ => Ok(()),
        }
    }
}

pub fn lost_commits(table: &str) -> Condition {
    let message = format!(
        "{table} has lost commits that the query has read, as after a restore; start anew with another checkpointLocation"
    );
    invalid_stream("STREAMING_SOURCE_SNAPSHOT_LOST", message)
}
