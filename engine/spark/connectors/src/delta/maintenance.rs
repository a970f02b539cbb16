//! `OPTIMIZE`, `VACUUM`, `RESTORE` and `GENERATE`.

use super::{SETTINGS, begin, delta_setting, open_delta};
use crate::lake::with_timestamp;
use crate::output::{counts_output, output};
use crate::row_level::commit_after;
use crate::row_level::generated::keep_high_water_marks;
use crate::row_level::trees::{self, filter};
use firesteel_delta::{DeltaTable, Metadata, properties};
use firesteel_lake::FileScanTask;
use firesteel_spark_session::catalog::Table;
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_tree::{Condition, Expression, Options};
use serde_json::json;
use std::sync::Arc;

const HOUR_MS: f64 = 3_600_000.0;

/// What Delta refuses. Returns the table's directory.
pub fn check_optimize(
    cx: &StatementContext<'_>,
    stored: &Table,
    partitions: Option<&Expression>,
    order_by: &[Vec<String>],
) -> Result<String, Condition> {
    let is_ordered = |name: &&String| order_by.iter().any(|path| path.join(".").eq_ignore_ascii_case(name));
    if let Some(name) = stored.partition_by().iter().find(is_ordered) {
        cx.engine.notify(format!("{name} is a partition column, so ZORDER BY gains nothing from it"));
    }

    let table = open_delta(cx, stored.location())?;

    if let Some(holds) = partitions {
        let columns = stored.schema.iter().filter(|column| stored.partition_by().contains(&column.name));
        cx.resolve(&filter(trees::without_rows(columns.cloned().collect()), holds.clone())).map_err(
            |error| {
                let message = format!("this condition can only name partition columns. {}", error.message);
                Condition::new("DELTA_NON_PARTITION_COLUMN_REFERENCE", "42P10", message)
            },
        )?;
    }
    Ok(table.log.shown())
}

pub fn vacuum(
    cx: &StatementContext<'_>,
    stored: &Table,
    hours: Option<f64>,
    is_dry_run: bool,
) -> Result<Output, Condition> {
    let table = open_delta(cx, stored.location())?;
    let own = properties::retention_ms(&table.snapshot.metadata);
    if hours.is_some_and(|hours| hours.is_nan() || hours < 0.0) {
        return Err(Condition::new(
            "DELTA_VACUUM_RETENTION_PERIOD_NEGATIVE",
            "22003",
            "VACUUM keeps files for 0 hours or more",
        ));
    }
    let retention_ms = hours.map_or(own, |hours| (hours * HOUR_MS) as i64);
    let is_checked = delta_setting(cx, "retentionDurationCheck.enabled")
        .is_none_or(|on| !on.eq_ignore_ascii_case("false"));
    if retention_ms < own && is_checked {
        let message = format!(
            "the table keeps removed files for {} hours, and queries may still read them; to delete them sooner, set \
             {SETTINGS}retentionDurationCheck.enabled=false",
            own as f64 / HOUR_MS
        );
        return Err(Condition::new("DELTA_VACUUM_RETENTION_PERIOD_TOO_SHORT", "22003", message)
            .raised_as("java.lang.IllegalArgumentException"));
    }
    let log = &table.log;
    let files = cx.wait(log.unreferenced(retention_ms))??;
    if is_dry_run {
        let path = |file| json!({ "path": firesteel_delta::DeltaLog { root: file, ..log.clone() }.shown() });
        return output("path STRING", &Vec::from_iter(files.into_iter().map(path)));
    }
    cx.wait(log.delete(files))??;
    output("path STRING", &[json!({ "path": log.shown() })])
}

pub fn restore(cx: &StatementContext<'_>, stored: &Table, version: &Options) -> Result<Output, Condition> {
    let table = open_delta(cx, stored.location())?;
    let version = with_timestamp(cx, version)?;
    let mut lake = begin(cx, stored.location(), "RESTORE")?;
    let earlier =
        DeltaTable::of(&cx.with_files(async |files| lake.open.as_of(&files, &version).await)?.table)?;
    let then = &earlier.snapshot;

    let transaction = &mut lake.transaction;
    transaction.info.parameters.insert("version", then.version.to_string());
    // It counts as a read of all rows.
    transaction.reads.push(Arc::new(|_| true));
    transaction.removed = table.tasks(table.snapshot.files().filter(|file| !then.contains(file)))?;
    transaction.restored = earlier.tasks(then.files().filter(|file| !table.snapshot.contains(file)))?;

    let mut metadata = Metadata::clone(&then.metadata);
    properties::keep_lasting(&table.snapshot.metadata, &mut metadata);
    let mut definition = metadata.definition()?;
    keep_high_water_marks(&mut definition.columns, &transaction.definition().columns);
    transaction.set_definition(definition)?;
    transaction.cluster_by = Some(then.clustering_columns()?);

    let bytes = |tasks: &[FileScanTask]| tasks.iter().map(|task| task.file.size).sum();
    let counts = [
        ("table_size_after_restore", "tableSizeAfterRestore", then.files().map(|file| file.size).sum()),
        ("num_of_files_after_restore", "numOfFilesAfterRestore", then.files().len() as u64),
        ("num_removed_files", "numRemovedFiles", transaction.removed.len() as u64),
        ("num_restored_files", "numRestoredFiles", transaction.restored.len() as u64),
        ("removed_files_size", "removedFilesSize", bytes(&transaction.removed)),
        ("restored_files_size", "restoredFilesSize", bytes(&transaction.restored)),
    ];
    transaction.info.metrics.extend(counts.map(|(_, metric, count)| (metric, count)));
    commit_after(cx, &mut lake, |_| Ok(()))?;
    counts_output(&counts.map(|(column, _, count)| (column, count)))
}

pub fn generate(cx: &StatementContext<'_>, stored: &Table, mode: &str) -> Result<Output, Condition> {
    if !mode.eq_ignore_ascii_case("symlink_format_manifest") {
        let message = format!("GENERATE makes a symlink_format_manifest, and no {mode}");
        return Err(Condition::new("DELTA_MODE_NOT_SUPPORTED", "0AKDC", message));
    }

    let table = open_delta(cx, stored.location())?;
    cx.wait(table.log.write_manifests(&table.snapshot, firesteel_spark_files::directory))??;
    Ok(Output::default())
}
