//! `OPTIMIZE`, `VACUUM` and `RESTORE`.

use super::rewrite::{Rewrite, check_written};
use super::row_changes::Target;
use super::trees::{self, filter};
use super::{SETTINGS, counts_output, output};
use crate::planner::Planner;
use crate::statements::Output;
use arrow::compute::SortOptions;
use firesteel_delta::{AddFile, Metadata, Transaction, properties};
use firesteel_operators::{Arrangement, Spread};
use firesteel_spark_files::delta::{DeltaScanner, FILE_NUMBER, FileKind, Overwrite, condition};
use firesteel_spark_plans::{Resolved, Rows};
use firesteel_spark_tree::{Condition, Expression, Node, Options, Relation, SqlConf};
use serde_json::{Value, json};
use std::collections::HashMap;
use std::sync::Arc;

const HOUR_MS: f64 = 3_600_000.0;
const SIZES: &str = "STRUCT<min: BIGINT, max: BIGINT, avg: DOUBLE, totalFiles: BIGINT, totalSize: BIGINT>";

impl Planner<'_> {
    /// Compacts the small files of each partition. With `order_by` all files are written anew, each sorted by these columns.
    pub(super) fn optimize(
        &self,
        name: &[String],
        partitions: Option<Expression>,
        order_by: &[Vec<String>],
    ) -> Result<Output, Condition> {
        let target = Relation::from(Node::Table { name: name.to_vec(), options: Options::new() });
        let Target { name, table, mut transaction } = self.target(&target, "OPTIMIZE")?;
        if table.snapshot.protocol.features().contains("clustering") {
            return Err(Condition::unsupported("OPTIMIZE of a table with liquid clustering"));
        }
        let (path, scanner) = (table.log.shown(), self.scanner(&transaction)?);
        let rewrite = Rewrite::new(self, target, name, table, &transaction)?;
        let mut considered: Vec<usize> = (0..rewrite.files.len()).collect();
        if let Some(holds) = partitions {
            let columns = scanner.schema.partition_by.iter().map(|at| rewrite.columns[*at].clone());
            self.resolve(&filter(trees::without_rows(columns.collect()), holds.clone())).map_err(
                |error| {
                    let message = format!(
                        "the condition of OPTIMIZE can only name partition columns. {}",
                        error.message
                    );
                    Condition::new("DELTA_NON_PARTITION_COLUMN_REFERENCE", "42P10", message)
                },
            )?;
            let files = trees::grouped(
                filter(rewrite.only(&considered)?, holds),
                &[FILE_NUMBER],
                vec![trees::count()],
            );
            considered = rewrite.numbers::<1>(&files)?.into_iter().map(|[file]| file as usize).collect();
        }
        let bins = bins(
            &scanner,
            &rewrite.files,
            &considered,
            self.target_file_bytes(transaction.metadata()),
            !order_by.is_empty(),
        )?;
        let compacted = bins.concat();
        let numbered =
            bins.iter().enumerate().flat_map(|(bin, files)| files.iter().map(move |at| (bin, *at)));
        let scan = scanner.numbered(numbered.map(|(bin, at)| (bin, &rewrite.files[at])), None)?;
        let keys = order_by.iter().map(|parts| Expression::Column { parts: parts.clone(), plan_id: None });
        let columns = scan.schema.iter().map(|field| Expression::column(&field.name));
        let columns = columns
            .chain((0..).zip(keys).map(|(at, key): (usize, _)| trees::named(key, &format!("sort key {at}"))))
            .collect();
        let rows = self.above(Resolved::from(Rows::of(scan.plan, &scan.schema)?), |input| {
            trees::project(input, columns)
        })?;
        let mut added = Vec::new();
        if !bins.is_empty() {
            let bin = rewrite.columns.len();
            let order = (bin + 1..=bin + order_by.len()).map(|at| (at, SortOptions::default())).collect();
            let arrangement = Arrangement { spread: Spread::By(vec![bin]), order, file: Some(bin) };
            transaction.changes_data = false;
            transaction.removed = compacted.iter().map(|at| Arc::clone(&rewrite.files[*at])).collect();
            added = self.commit_after(transaction, |transaction| {
                let plan = rows.arranged(&crate::catalog::Names::of(self), &self.functions)?.0;
                let added =
                    self.write_plan(transaction, plan, arrangement, (FileKind::Data, &Options::new()))?;
                check_written(added.iter().filter_map(AddFile::rows).sum(), rewrite.rows_in(&compacted)?)?;
                transaction.metrics.extend([
                    ("numAddedFiles", added.len() as u64),
                    ("numRemovedFiles", compacted.len() as u64),
                ]);
                Ok(added)
            })?;
        }
        let metrics = json!({
            "numFilesAdded": added.len(),
            "numFilesRemoved": compacted.len(),
            "filesAdded": sizes(added.iter().map(|file| file.size).collect()),
            "filesRemoved": sizes(compacted.iter().map(|at| rewrite.files[*at].size).collect()),
            "totalConsideredFiles": considered.len(),
            "totalFilesSkipped": considered.len() - compacted.len(),
        });
        let columns = format!(
            "path STRING, metrics STRUCT<numFilesAdded: BIGINT, numFilesRemoved: BIGINT, filesAdded: {SIZES}, filesRemoved: {SIZES}, \
             totalConsideredFiles: BIGINT, totalFilesSkipped: BIGINT>"
        );
        output(&columns, &[json!({ "path": path, "metrics": metrics })])
    }

    fn target_file_bytes(&self, metadata: &Metadata) -> u64 {
        let of_session = self.functions.conf.bytes(&format!("{SETTINGS}optimize.maxFileSize"), 1 << 30);
        SqlConf::new(metadata.configuration.clone()).bytes(properties::TARGET_FILE_SIZE, of_session)
    }

    pub(super) fn vacuum(
        &self,
        name: &[String],
        hours: Option<f64>,
        is_dry_run: bool,
    ) -> Result<Output, Condition> {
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

    pub(super) fn restore(&self, name: &[String], version: &Options) -> Result<Output, Condition> {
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
        self.commit_after(transaction, |_| Ok(()))?;
        counts_output(&counts.map(|(column, _, count)| (column, count)))
    }
}

fn restore_metadata(transaction: &mut Transaction, then: &Metadata) -> Result<(), Condition> {
    let mut metadata = then.clone();
    properties::keep_lasting(transaction.metadata(), &mut metadata);
    transaction.set_metadata(metadata).map_err(condition)
}

/// The groups of files that each become one. A group has one partition, and about `bytes_max` at most.
fn bins(
    scanner: &DeltaScanner,
    files: &[Arc<AddFile>],
    considered: &[usize],
    bytes_max: u64,
    takes_all: bool,
) -> Result<Vec<Vec<usize>>, Condition> {
    let mut bins = Vec::<(u64, Vec<usize>)>::new();
    #[allow(clippy::mutable_key_type)]
    let mut open = HashMap::new();
    let mut by_size = considered.to_vec();
    by_size.sort_by_key(|at| (files[*at].size, *at));
    for at in by_size {
        let (size, partition) = (files[at].size, scanner.partition_values(&files[at])?);
        match open
            .get(&partition)
            .map(|bin: &usize| &mut bins[*bin])
            .filter(|(bytes, _)| bytes + size <= bytes_max)
        {
            Some((bytes, bin)) => {
                *bytes += size;
                bin.push(at);
            }
            None => {
                open.insert(partition, bins.len());
                bins.push((size, vec![at]));
            }
        }
    }
    let gains = |bin: &Vec<usize>| takes_all || bin.len() > 1 || files[bin[0]].deletion_vector.is_some();
    Ok(bins.into_iter().map(|(_, bin)| bin).filter(gains).collect())
}

fn sizes(sizes: Vec<u64>) -> Value {
    let total: u64 = sizes.iter().sum();
    json!({
        "min": sizes.iter().min().unwrap_or(&0),
        "max": sizes.iter().max().unwrap_or(&0),
        "avg": total as f64 / sizes.len().max(1) as f64,
        "totalFiles": sizes.len(),
        "totalSize": total,
    })
}
