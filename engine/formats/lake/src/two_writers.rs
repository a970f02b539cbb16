//! Refuses a table on S3 that Spark and Firesteel both keep writing.
//!
//! Spark takes a version there without a conditional put. It would overwrite a commit of ours that takes the
//! same version, and neither writer would notice.

use crate::{LakeTable, Result, SnapshotInfo, now_ms};
use firesteel_types::Condition;

/// The last commit of Spark's that the table's owner has accepted, or `any`.
pub const ACCEPTED: &str = "firesteel.sparkCommitsUpTo";
const DAY_MS: i64 = 86_400_000;

#[derive(Debug, PartialEq)]
pub enum Writers {
    One,
    Both,
    /// Older commits decide.
    Unknown,
}

pub fn is_ours(writer: &str) -> bool {
    writer.to_lowercase().starts_with("firesteel")
}

/// `history` begins with the newest commit. Spark counts as stopped after a day without one, and Firesteel after a week.
pub fn writers(history: &[SnapshotInfo], is_unsafe: impl Fn(&SnapshotInfo) -> bool, now_ms: i64) -> Writers {
    let mut has_unsafe = false;
    for commit in history {
        if commit.timestamp_ms < now_ms - if has_unsafe { 7 * DAY_MS } else { DAY_MS } {
            return Writers::One;
        }
        if commit.writer.as_deref().is_some_and(is_ours) {
            return if has_unsafe { Writers::Both } else { Writers::One };
        }
        has_unsafe |= is_unsafe(commit);
    }
    Writers::Unknown
}

pub async fn check_one_writer(table: &dyn LakeTable) -> Result<()> {
    let Some(newest) = table.snapshot_id().filter(|_| table.location().starts_with("s3")) else {
        return Ok(());
    };
    let accepted = table.definition().property(ACCEPTED);
    let is_accepted = accepted.is_some_and(|id| id.eq_ignore_ascii_case("any") || id == newest.to_string());
    if is_accepted || !table.has_other_writer().await {
        return Ok(());
    }

    for limit in [8, 64, 1000] {
        let history = table.history(limit).await?;
        match writers(&history, |commit| table.is_unconditional(commit), now_ms()) {
            Writers::Unknown if history.len() == limit => {}
            Writers::Unknown | Writers::One => break,
            Writers::Both => {
                let message = format!(
                    "another engine has committed to {} since Firesteel last did. If Spark commits on S3 in \
                     the same moment as Firesteel, one commit is lost. Stop one of the two writers, and \
                     then run ALTER TABLE … SET TBLPROPERTIES ('{ACCEPTED}' = '{newest}'). If they never \
                     run at the same time, set it to 'any'",
                    table.name()
                );
                return Err(Condition::new("LAKE_TABLE_HAS_TWO_WRITERS", "55000", message));
            }
        }
    }
    Ok(())
}
