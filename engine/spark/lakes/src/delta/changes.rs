//! The change data feed: the rows that each commit has inserted, updated and deleted.

use super::schema::CHANGE_COLUMNS;
use super::{instant_ms, version};
use crate::lake::{ExtraColumns, LakeScanner, ScanFile};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::LogicalPlanBuilder;
use firesteel_delta::schema::DeltaSchema;
use firesteel_delta::{Action, AddFile, Commit, DeltaLog, DeltaTable, Snapshot, properties};
use firesteel_lake::{FileScanTask, LakeTable};
use firesteel_sources::files::deletion_vector::RowMask;
use firesteel_spark_files::scan::{Scan, failed};
use firesteel_spark_files::{Files, options};
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use std::collections::{BTreeMap, HashMap};
use std::ops::RangeInclusive;
use std::sync::Arc;

pub async fn read(table: &DeltaTable, files: &Files<'_>, options: &Options) -> Result<Scan, Condition> {
    if options.contains_key("versionasof") || options.contains_key("timestampasof") {
        return Err(options::invalid(
            "the change data feed takes startingVersion and endingVersion, not a version to read",
        ));
    }
    let log = &table.log;
    let times = log.timestamps(&table.snapshot).await?;
    let versions = versions(files, options, &times, table.snapshot.version)?;
    let (commits, last) = commits_with_feed(log, &times, versions).await?;
    check_older_columns(log, &commits, &last).await?;
    scan(&DeltaTable::new(table.io(), log, Arc::new(last)), files, options, &commits, Vec::new())
}

/// Only under column mapping, as in Spark. Without it, a column's name is all that it is known by.
async fn check_older_columns(log: &DeltaLog, commits: &[Commit], last: &Snapshot) -> Result<(), Condition> {
    if properties::column_mapping(&last.metadata).is_none() {
        return Ok(());
    }

    let schema = DeltaSchema::of(&last.metadata)?;
    for (index, Commit { version, actions, .. }) in commits.iter().enumerate() {
        let follows_files = index > 0 || actions.iter().any(|action| action.remove.is_some());
        if !follows_files || actions.iter().all(|action| action.meta_data.is_none()) {
            continue;
        }

        let before = log.at_version(version.saturating_sub(1)).await?;
        if !schema.reads_files_of(&DeltaSchema::of(&before.metadata)?) {
            let message = format!(
                "version {version} of {} has replaced columns; read the changes before it and after it separately",
                log.shown()
            );
            return Err(Condition::new("DELTA_CHANGE_DATA_FEED_INCOMPATIBLE_DATA_SCHEMA", "0AKDC", message));
        }
    }
    Ok(())
}

/// What one batch of a stream reads.
#[derive(Default)]
pub struct ChangeBatch {
    pub versions: Option<RangeInclusive<u64>>,
    /// Files that the first version has. They are inserts, in the place of its own changes.
    pub initial: Option<Vec<FileScanTask>>,
}

/// With the columns of `table`.
pub async fn read_change_batch(
    table: &Arc<DeltaTable>,
    files: &Files<'_>,
    options: &Options,
    batch: ChangeBatch,
) -> Result<Scan, Condition> {
    let mut commits = Vec::new();
    let mut inserts = Vec::new();
    if let Some(versions) = batch.versions {
        let times = table.log.timestamps_of(&table.snapshot, versions.clone()).await?;
        commits = commits_with_feed(&table.log, &times, versions).await?.0;
        if let Some(tasks) = batch.initial {
            let constants = [vec!["insert".into()], version_and_time(&commits.remove(0))].concat();
            inserts.extend(tasks.into_iter().map(|task| (task, constants.clone())));
        }
    }
    scan(table, files, options, &commits, inserts)
}

/// Also gives the metadata of the last.
async fn commits_with_feed(
    log: &DeltaLog,
    times: &BTreeMap<u64, i64>,
    versions: RangeInclusive<u64>,
) -> Result<(Vec<Commit>, Snapshot), Condition> {
    let mut snapshot = Snapshot::clone(&*log.at_version(*versions.start()).await?);
    let commits = log.commits(times, versions.clone(), |_| true).await?;
    for commit in &commits {
        if let Some(metadata) = commit.actions.iter().find_map(|action| action.meta_data.clone()) {
            snapshot.metadata = metadata;
        }
        if !properties::is_on(&snapshot.metadata, properties::CHANGE_DATA_FEED) {
            let message = format!(
                "{} has recorded no changes for version {}; they are recorded once delta.enableChangeDataFeed is true",
                log.shown(),
                commit.version
            );
            return Err(Condition::new("DELTA_MISSING_CHANGE_DATA", "KD002", message)
                .raised_as("org.apache.spark.sql.AnalysisException"));
        }
    }

    Ok((commits, snapshot))
}

fn scan(
    last: &Arc<DeltaTable>,
    files: &Files<'_>,
    options: &Options,
    commits: &[Commit],
    mut derived: Vec<ScanFile>,
) -> Result<Scan, Condition> {
    let scanner = LakeScanner::new(files, &(Arc::clone(last) as _), last.definition(), options)?;
    let mut recorded = Vec::new();
    for commit in commits.iter().filter(|commit| !is_empty_merge(commit)) {
        match recorded_changes(last, commit)? {
            none if none.is_empty() => derived.extend(derived_changes(last, commit)?),
            files => recorded.extend(files),
        }
    }
    let [kind, version, time] = CHANGE_COLUMNS;
    let [kind, version, time] =
        [(kind, DataType::String), (version, DataType::Long), (time, DataType::Timestamp)]
            .map(|(name, data_type)| Field::new(name, data_type, true));
    let in_files =
        ExtraColumns { stored: vec![kind.clone()], constants: vec![version.clone(), time.clone()] };
    let constant = ExtraColumns { stored: Vec::new(), constants: vec![kind, version, time] };
    let mut all = scanner.scan(recorded, in_files, &Arc::default())?;
    for files in without_repeated_paths(derived) {
        let more = scanner.scan(files, constant.clone(), &Arc::default())?.plan;
        all.plan = LogicalPlanBuilder::from(all.plan)
            .union(more)
            .and_then(LogicalPlanBuilder::build)
            .map_err(failed)?;
    }
    Ok(Scan { with_files: all.plan.clone(), has_files: true, ..all })
}

fn versions(
    files: &Files<'_>,
    options: &Options,
    times: &BTreeMap<u64, i64>,
    latest: u64,
) -> Result<RangeInclusive<u64>, Condition> {
    let invalid = |name, message: String| {
        Condition::new(name, "22003", message).raised_as("org.apache.spark.sql.AnalysisException")
    };
    let start = match (version(options, "startingversion")?, instant_ms(files, options, "startingtimestamp")?)
    {
        (Some(version), None) => version,
        (None, Some(from)) => {
            times.iter().find(|(_, at)| **at >= from).map_or(latest + 1, |(version, _)| *version)
        }
        _ => {
            return Err(invalid(
                "DELTA_NO_START_FOR_CDC_READ",
                "give startingVersion or startingTimestamp".to_owned(),
            ));
        }
    };
    let end = match (version(options, "endingversion")?, instant_ms(files, options, "endingtimestamp")?) {
        (version, None) => Some(version.unwrap_or(latest).min(latest)),
        (None, Some(until)) => times.iter().rfind(|(_, at)| **at <= until).map(|(version, _)| *version),
        _ => return Err(options::invalid("give endingVersion or endingTimestamp, not both")),
    };
    end.filter(|end| start <= *end).map(|end| start..=end).ok_or_else(|| {
        invalid(
            "DELTA_INVALID_CDC_RANGE",
            format!("no commit lies between the start and the end; the last version is {latest}"),
        )
    })
}

fn version_and_time(commit: &Commit) -> Vec<ScalarValue> {
    let time =
        ScalarValue::TimestampMicrosecond(Some(commit.timestamp_ms.saturating_mul(1000)), Some("UTC".into()));
    vec![commit.version.cast_signed().into(), time]
}

/// It may have rewritten files, and has no change files to say that their rows are the same.
fn is_empty_merge(commit: &Commit) -> bool {
    let field = |name: &str| commit.info()?.get(name);
    let counts = ["numTargetRowsInserted", "numTargetRowsUpdated", "numTargetRowsDeleted"];
    field("operation").is_some_and(|operation| operation == "MERGE")
        && field("operationMetrics").is_some_and(|metrics| counts.iter().all(|count| metrics[count] == "0"))
}

/// A commit that has change files has all its changes in them.
fn recorded_changes(table: &DeltaTable, commit: &Commit) -> Result<Vec<ScanFile>, Condition> {
    let files = commit.actions.iter().filter_map(|action| action.cdc.clone()).map(|file| AddFile {
        path: file.path,
        partition_values: file.partition_values,
        size: file.size,
        ..AddFile::default()
    });
    files.map(|file| Ok((table.task(&Arc::new(file))?, version_and_time(commit)))).collect()
}

/// Added files are inserts and removed ones deletes. A file that is both has got another deletion vector.
fn derived_changes(table: &DeltaTable, commit: &Commit) -> Result<Vec<ScanFile>, Condition> {
    let by_path = |tasks: Vec<FileScanTask>| {
        BTreeMap::from_iter(tasks.into_iter().map(|task| (task.file.path.clone(), task)))
    };
    let removed = commit.actions.iter().filter_map(removed_file).collect::<Result<Vec<_>, _>>()?;
    let removed = by_path(table.tasks(&removed)?);
    let added = by_path(table.change_in(&commit.actions)?.1);
    let deleted = |task: &FileScanTask| task.mask.as_ref()?.deleted.clone();

    let mut files = Vec::new();
    for (kind, own, others) in [("insert", &added, &removed), ("delete", &removed, &added)] {
        for (path, task) in own {
            // On one side a row counts if it is there, and is deleted on the other.
            let mask = match others.get(path).map(deleted) {
                None => task.mask.clone(),
                Some(None) => continue,
                Some(only) => Some(Arc::new(RowMask { deleted: deleted(task), only })),
            };
            let constants = [vec![kind.into()], version_and_time(commit)].concat();
            files.push((FileScanTask { mask, ..task.clone() }, constants));
        }
    }
    Ok(files)
}

fn removed_file(action: &Action) -> Option<Result<Arc<AddFile>, Condition>> {
    let file = action.remove.as_ref().filter(|file| file.data_change)?;
    let Some((size, partition_values)) = file.size.zip(file.partition_values.clone()) else {
        return Some(Err(Condition::unsupported(
            "the change data feed of a commit that removes files without their sizes",
        )));
    };
    let (path, deletion_vector) = (file.path.clone(), file.deletion_vector.clone());
    Some(Ok(Arc::new(AddFile { path, size, partition_values, deletion_vector, ..AddFile::default() })))
}

/// As few scans as can be, in each of which a path stands once.
fn without_repeated_paths(files: Vec<ScanFile>) -> Vec<Vec<ScanFile>> {
    let (mut scans, mut seen) = (Vec::<Vec<ScanFile>>::new(), HashMap::<String, usize>::new());
    for file in files {
        let times = seen.entry(file.0.file.path.clone()).or_default();
        scans.resize_with(scans.len().max(*times + 1), Vec::new);
        scans[*times].push(file);
        *times += 1;
    }
    scans
}
