//! `OPTIMIZE`, `VACUUM` and `RESTORE`.

use super::SETTINGS;
use crate::context::StatementContext;
use crate::output::{counts_output, output};
use crate::row_level::trees::{self, filter};
use crate::row_level::{Compacted, Compaction, FileFacts};
use crate::statements::Output;
use firesteel_delta::{AddFile, Metadata, Transaction, properties};
use firesteel_spark_files::delta::{Overwrite, condition};
use firesteel_spark_tree::{Condition, Expression, Options};
use serde_json::{Value, json};
use std::sync::Arc;

const HOUR_MS: f64 = 3_600_000.0;
const SIZES: &str = "STRUCT<min: BIGINT, max: BIGINT, avg: DOUBLE, totalFiles: BIGINT, totalSize: BIGINT>";

impl StatementContext<'_> {
    /// Of any lake table. With `order_by` all files are written anew, each sorted by these columns.
    pub fn optimize(
        &self,
        name: &[String],
        partitions: Option<Expression>,
        order_by: Vec<Vec<String>>,
    ) -> Result<Output, Condition> {
        let path = match self.find(name)?.map(|table| self.lake_table(&table)).transpose()?.flatten() {
            Some(open) => open.table.location().to_owned(),
            None => self.check_optimize(name, partitions.as_ref())?,
        };
        let how = Compaction {
            filter: partitions,
            least_files: if order_by.is_empty() { 2 } else { 1 },
            order_by,
            target_bytes: None,
        };
        let Compacted { considered, removed, added } = self.compact(name, &how)?;
        let metrics = json!({
            "numFilesAdded": added.len(),
            "numFilesRemoved": removed.len(),
            "filesAdded": sizes(&added),
            "filesRemoved": sizes(&removed),
            "totalConsideredFiles": considered,
            "totalFilesSkipped": considered - removed.len(),
        });
        let columns = format!(
            "path STRING, metrics STRUCT<numFilesAdded: BIGINT, numFilesRemoved: BIGINT, filesAdded: {SIZES}, filesRemoved: {SIZES}, \
             totalConsideredFiles: BIGINT, totalFilesSkipped: BIGINT>"
        );
        output(&columns, &[json!({ "path": path, "metrics": metrics })])
    }

    /// What Delta refuses. Returns the table's directory.
    fn check_optimize(&self, name: &[String], partitions: Option<&Expression>) -> Result<String, Condition> {
        let (stored, table) = self.delta_table(name, "OPTIMIZE")?;
        if table.snapshot.protocol.features().contains("clustering") {
            return Err(Condition::unsupported("OPTIMIZE of a table with liquid clustering"));
        }
        if let Some(holds) = partitions {
            let columns = stored.schema.iter().filter(|column| stored.partition_by().contains(&column.name));
            self.resolve(&filter(trees::without_rows(columns.cloned().collect()), holds.clone())).map_err(
                |error| {
                    let message = format!(
                        "the condition of OPTIMIZE can only name partition columns. {}",
                        error.message
                    );
                    Condition::new("DELTA_NON_PARTITION_COLUMN_REFERENCE", "42P10", message)
                },
            )?;
        }
        Ok(table.log.shown())
    }

    pub fn vacuum(&self, name: &[String], hours: Option<f64>, is_dry_run: bool) -> Result<Output, Condition> {
        let (_, table) = self.delta_table(name, "VACUUM")?;
        let own = properties::retention_ms(&table.snapshot.metadata);
        if hours.is_some_and(|hours| hours.is_nan() || hours < 0.0) {
            return Err(Condition::new(
                "DELTA_VACUUM_RETENTION_PERIOD_NEGATIVE",
                "22003",
                "VACUUM keeps files for 0 hours or more",
            ));
        }
        let retention_ms = hours.map_or(own, |hours| (hours * HOUR_MS) as i64);
        let is_checked = self
            .delta_setting("retentionDurationCheck.enabled")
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
        let files = self.wait(log.unreferenced(retention_ms))?.map_err(condition)?;
        if is_dry_run {
            let path =
                |file| json!({ "path": firesteel_delta::DeltaLog { root: file, ..log.clone() }.shown() });
            return output("path STRING", &Vec::from_iter(files.into_iter().map(path)));
        }
        self.wait(log.delete(files))?.map_err(condition)?;
        output("path STRING", &[json!({ "path": log.shown() })])
    }

    pub fn restore(&self, name: &[String], version: &Options) -> Result<Output, Condition> {
        let ((_, table), version) = (self.delta_table(name, "RESTORE")?, self.with_timestamp(version)?);
        let then = self.with_files(async |files| table.as_of(&files, &version).await)?.snapshot;
        let mut transaction = self.begin(&table.log, "RESTORE")?;
        transaction.parameters.insert("version", then.version.to_string());
        // It counts as a read of all rows.
        self.scanner(&transaction)?.overwrite(&mut transaction, Overwrite::All)?;
        transaction.removed.retain(|file| !then.contains(file));
        transaction.restored = then.files().filter(|file| !table.snapshot.contains(file)).cloned().collect();
        restore_metadata(&mut transaction, &then.metadata)?;
        let bytes = |files: &[Arc<AddFile>]| files.iter().map(|file| file.size).sum();
        let counts = [
            ("table_size_after_restore", "tableSizeAfterRestore", then.files().map(|file| file.size).sum()),
            ("num_of_files_after_restore", "numOfFilesAfterRestore", then.files().len() as u64),
            ("num_removed_files", "numRemovedFiles", transaction.removed.len() as u64),
            ("num_restored_files", "numRestoredFiles", transaction.restored.len() as u64),
            ("removed_files_size", "removedFilesSize", bytes(&transaction.removed)),
            ("restored_files_size", "restoredFilesSize", bytes(&transaction.restored)),
        ];
        transaction.metrics.extend(counts.map(|(_, metric, count)| (metric, count)));
        self.commit_after(&mut transaction, |_| Ok(()))?;
        counts_output(&counts.map(|(column, _, count)| (column, count)))
    }
}

fn restore_metadata(transaction: &mut Transaction, then: &Metadata) -> Result<(), Condition> {
    let mut metadata = then.clone();
    properties::keep_lasting(transaction.metadata(), &mut metadata);
    transaction.set_metadata(metadata).map_err(condition)
}

fn sizes(files: &[FileFacts]) -> Value {
    let sizes: Vec<u64> = files.iter().map(|file| file.size).collect();
    let total: u64 = sizes.iter().sum();
    json!({
        "min": sizes.iter().min().unwrap_or(&0),
        "max": sizes.iter().max().unwrap_or(&0),
        "avg": total as f64 / sizes.len().max(1) as f64,
        "totalFiles": sizes.len(),
        "totalSize": total,
    })
}
