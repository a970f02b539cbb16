//! The last commit that a stream has read of a lake table.
//!
//! A table that is restored from a backup gives its version numbers to other commits, which the stream would skip.
//! Delta's offsets have no place for a commit's time, so it is a file of the source's directory.

use firesteel_lake::LakeTable;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_tree::Condition;

const FILE: &str = "last-read";

#[derive(Clone, Copy, PartialEq, Eq)]
struct Commit {
    version: i64,
    /// As the commit itself records it. That of its file changes with each copy.
    timestamp_ms: i64,
}

/// Its methods take the table as it is now.
pub struct LastRead {
    directory: Directory,
    table: String,
    commit: Option<Commit>,
    is_checked: bool,
}

impl LastRead {
    pub fn load(directory: &Directory, table: &str) -> Result<Self, Condition> {
        let commit = directory.text(FILE)?.and_then(|text| {
            let (version, timestamp_ms) = text.split_once(' ')?;
            Some(Commit { version: version.parse().ok()?, timestamp_ms: timestamp_ms.parse().ok()? })
        });
        Ok(Self { directory: directory.clone(), table: table.to_owned(), commit, is_checked: false })
    }

    /// A query that starts at `latest` counts on that version before it has read anything.
    pub fn begin_after(
        &mut self,
        cx: &StatementContext<'_>,
        table: &dyn LakeTable,
        version: i64,
    ) -> Result<(), Condition> {
        if self.commit.is_some() { Ok(()) } else { self.advance(cx, table, version) }
    }

    pub fn forget(&mut self) {
        self.directory.delete(FILE);
        self.commit = None;
    }

    /// An idle query does not read the commit again at each poll.
    pub fn check_once(&mut self, cx: &StatementContext<'_>, table: &dyn LakeTable) -> Result<(), Condition> {
        if self.is_checked { Ok(()) } else { self.check(cx, table) }
    }

    fn check(&mut self, cx: &StatementContext<'_>, table: &dyn LakeTable) -> Result<(), Condition> {
        if let Some(read) = self.commit {
            match cx.wait(table.commit_time(read.version))? {
                Some(now) if now != read.timestamp_ms => return Err(lost_commits(&self.table)),
                None if !self.is_checked => self.check_gone(cx, table, read.version)?,
                _ => {}
            }
        }

        self.is_checked = true;
        Ok(())
    }

    /// If the next commit is gone, too, the source itself finds that out.
    fn check_gone(
        &self,
        cx: &StatementContext<'_>,
        table: &dyn LakeTable,
        version: i64,
    ) -> Result<(), Condition> {
        let oldest = cx.wait(table.history(usize::MAX))??.pop();
        if oldest.is_none_or(|oldest| Some(oldest.id) != version.checked_add(1)) {
            return Ok(());
        }

        let message = format!(
            "the commit {version} of {}, which the query has read last, has been cleaned up, so a restore \
             from a backup would go unnoticed; if there was none, delete {}",
            self.table,
            self.directory.below(FILE).address()
        );
        Err(invalid_stream("STREAMING_SOURCE_SNAPSHOT_LOST", message))
    }

    /// Before a batch that ends in `version`: the sink may get its rows although the checkpoint never commits it.
    pub fn advance(
        &mut self,
        cx: &StatementContext<'_>,
        table: &dyn LakeTable,
        version: i64,
    ) -> Result<(), Condition> {
        let next = cx.wait(table.commit_time(version))?.map(|timestamp_ms| Commit { version, timestamp_ms });
        self.check(cx, table)?;

        if let Some(next) = next.filter(|next| self.commit != Some(*next)) {
            self.directory.overwrite(FILE, format!("{version} {}", next.timestamp_ms).into_bytes())?;
            self.commit = Some(next);
        }
        Ok(())
    }
}

pub fn lost_commits(table: &str) -> Condition {
    let message = format!(
        "{table} has lost commits that the query has read, as after a restore; start anew with another checkpointLocation"
    );
    invalid_stream("STREAMING_SOURCE_SNAPSHOT_LOST", message)
}
