//! What the masters have a driver do for a source. It travels as the application's script.

use super::{Result, SyncDefinition, SyncStatement, check, check_name, parse_script};

const SAMPLE: &str = "SAMPLE SOURCE source";
const COPIES: &str = "-- copies ";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyncTask {
    /// Tells this sync's table and checkpoint from those of an earlier one of its name.
    pub id: String,
    pub definition: Box<SyncDefinition>,
    /// Grows with each `COPY AGAIN`.
    pub copies: u32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DriverTask {
    Sync(SyncTask),
    Verify(SyncTask),
    Sample,
    /// Drops the replication slot of a sync that is gone.
    Release {
        id: String,
    },
}

impl DriverTask {
    pub fn script(&self) -> String {
        let of_sync = |SyncTask { id, definition, copies }: &SyncTask| {
            format!("-- {id}\n{COPIES}{copies}\n{definition}")
        };
        match self {
            Self::Sync(task) => of_sync(task),
            // A second statement, so that an older driver refuses it and does not run the sync.
            Self::Verify(task) => format!("{};\nVERIFY SYNC sync", of_sync(task)),
            Self::Release { id } => format!("-- {id}\nDROP SYNC sync"),
            Self::Sample => SAMPLE.to_owned(),
        }
    }

    pub fn of_script(script: &str) -> Result<Self> {
        let mut lines = script.lines();
        let id = lines.next().and_then(|line| line.strip_prefix("-- ")).unwrap_or_default();
        let id = check_name("sync's id", id, "-").map(|()| id.to_owned());
        let copies = lines.next().and_then(|line| line.strip_prefix(COPIES)?.parse().ok()).unwrap_or(0);

        let mut statements = parse_script(script).transpose()?.into_iter().flatten();
        match (statements.next(), statements.next()) {
            (Some(SyncStatement::CreateSync(definition)), None) => {
                Ok(Self::Sync(SyncTask { id: id?, definition, copies }))
            }
            (Some(SyncStatement::CreateSync(definition)), Some(SyncStatement::VerifySync(_))) => {
                Ok(Self::Verify(SyncTask { id: id?, definition, copies }))
            }
            (Some(SyncStatement::DropSync { .. }), None) => Ok(Self::Release { id: id? }),
            _ => check(script == SAMPLE, || "this is no script of a sync".to_owned()).map(|()| Self::Sample),
        }
    }
}
