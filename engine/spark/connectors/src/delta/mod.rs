//! The statements that mean something of their own on a Delta table. Scans, writes and commits are `lake`'s.
//!
//! `CREATE`, `ALTER` and the options of a write are not shared: Delta has constraints, defaults and column
//! mapping where the others have catalogs, transforms and field ids, and nearly every refusal differs.

mod alter;
mod clone;
mod connector;
mod convert;
mod create;
mod describe;
mod maintenance;
mod stream_source;
mod write;

pub use connector::DeltaConnector;
pub use convert::read_as_parquet;

use crate::lake::write::{LakeWrite, begin_lake};
use crate::lake::{find_by_path, lake_location, open_by_path};
use firesteel_delta::{Delta, DeltaLog, DeltaTable};
use firesteel_lake::{Definition, LakeFormat};
use firesteel_spark_lakes::delta::SETTINGS;
use firesteel_spark_lakes::lake::OpenTable;
use firesteel_spark_session::StatementContext;
use firesteel_spark_tree::Condition;
use std::sync::Arc;

fn delta_setting<'c>(cx: &'c StatementContext<'_>, name: &str) -> Option<&'c str> {
    cx.setting(&format!("{SETTINGS}{name}")).map(str::trim)
}

fn delta_log(cx: &StatementContext<'_>, path: &str) -> Result<DeltaLog, Condition> {
    let (location, io) = lake_location(cx, path)?;
    DeltaLog::at(&io, &location)
}

fn open_delta(cx: &StatementContext<'_>, path: &str) -> Result<Arc<DeltaTable>, Condition> {
    DeltaTable::of(&open_by_path(cx, &Delta, path)?.table)
}

/// A transaction on the version that this statement reads, or on a new table without columns.
fn begin(cx: &StatementContext<'_>, path: &str, operation: &'static str) -> Result<LakeWrite, Condition> {
    cx.check_no_transaction("a change of a Delta table")?;

    let open = match find_by_path(cx, &Delta, path)? {
        Some(open) => open,
        None => {
            let (location, io) = lake_location(cx, path)?;
            OpenTable::new(&Delta, Delta.stage(&io, &location, &location, Definition::default())?)
        }
    };
    open.table.check_change(open.table.definition(), false)?;

    let mut lake = begin_lake(cx, open, operation)?;
    lake.transaction.info.user_metadata = delta_setting(cx, "commitInfo.userMetadata").map(str::to_owned);
    Ok(lake)
}
