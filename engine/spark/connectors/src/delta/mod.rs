//! Statements on Delta tables. Each reads one version of a table, has tasks write new files, and commits once.

mod alter;
mod connector;
mod create;
mod describe;
mod maintenance;
mod row_level;
mod stream_source;
mod write;

pub use connector::DeltaConnector;

use crate::lake::{OpenTables, with_timestamp};
use firesteel_delta::{DeltaLog, Transaction};
use firesteel_spark_files::Scan;
use firesteel_spark_lakes::delta::{self, DeltaTable, FORMAT, condition, log_at};
use firesteel_spark_session::StatementContext;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, Options};

/// Before the names of Delta's own settings.
const SETTINGS: &str = "spark.databricks.delta.";

fn delta_setting<'c>(cx: &'c StatementContext<'_>, name: &str) -> Option<&'c str> {
    cx.setting(&format!("{SETTINGS}{name}")).map(str::trim)
}

fn delta_log(cx: &StatementContext<'_>, path: &str) -> Result<DeltaLog, Condition> {
    let path = cx.absolute(path);
    cx.check_store(&path)?;
    cx.with_files(async |files| log_at(&files, &path))
}

/// The table as this statement has first seen it; `None` if there is none.
fn find_delta(cx: &StatementContext<'_>, log: &DeltaLog) -> Result<Option<DeltaTable>, Condition> {
    if let Some(table) = OpenTables::<DeltaTable>::of(cx).all().get(&log.shown()) {
        return Ok(Some(table.clone()));
    }
    let table = cx.wait(DeltaTable::open(log))??;
    Ok(table.map(|table| OpenTables::<DeltaTable>::of(cx).all().entry(log.shown()).or_insert(table).clone()))
}

pub fn open_delta(cx: &StatementContext<'_>, path: &str) -> Result<DeltaTable, Condition> {
    let log = delta_log(cx, path)?;
    match find_delta(cx, &log)? {
        Some(table) => Ok(table),
        None => cx.with_files(async |files| Err(delta::missing(&files, &log, &cx.absolute(path)).await)),
    }
}

/// `spark.read.format("delta")`, and the scan of a stored table.
pub fn read_delta(cx: &StatementContext<'_>, options: &Options, paths: &[String]) -> Result<Scan, Condition> {
    cx.check_files(Direction::Read, Some(FORMAT), options)?;
    let (table, options) = (open_delta(cx, delta::path_of(paths, options)?)?, with_timestamp(cx, options)?);
    cx.with_files(async |files| table.read(&files, &options).await)
}

/// A transaction on the version that this statement reads.
pub fn begin(
    cx: &StatementContext<'_>,
    log: &DeltaLog,
    operation: &'static str,
) -> Result<Transaction, Condition> {
    cx.check_no_transaction("a change of a Delta table")?;
    if delta_setting(cx, "write.txnAppId").is_some() {
        return Err(Condition::unsupported(format!("{SETTINGS}write.txnAppId"))
            .instead("the option txnAppId of a write"));
    }
    let base = find_delta(cx, log)?.map(|table| table.snapshot);
    let mut transaction = Transaction::begin(log, base, operation).map_err(condition)?;
    transaction.user = cx.owner();
    transaction.user_metadata = delta_setting(cx, "commitInfo.userMetadata").map(str::to_owned);
    Ok(transaction)
}
