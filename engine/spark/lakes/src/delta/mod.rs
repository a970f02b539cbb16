//! The rows of Delta tables. Their files are scanned and written as Spark's Parquet files are; the crate `delta` has their log.

mod changes;
mod format;
mod scan;
pub mod schema;
mod write;

pub use format::DeltaFormat;
pub use scan::DeltaScanner;
pub use write::{FileKind, Overwrite, WrittenFiles, delta_write_plan};

use firesteel_delta::{AddFile, DeltaError, DeltaLog, ReadSet, Snapshot};
use firesteel_spark_files::place::{self, Address};
use firesteel_spark_files::scan::ScanFilters;
use firesteel_spark_files::{Files, Scan, instants, options};
use firesteel_spark_functions::time::parse;
use firesteel_spark_tree::{Condition, Options};
use std::sync::Arc;

pub const FORMAT: &str = "delta";
/// The column that says what has happened to a row of the change data feed.
pub const CHANGE_TYPE: &str = "_change_type";

pub fn is_delta(format: &str) -> bool {
    format.eq_ignore_ascii_case(FORMAT)
}

/// Conflicts get the classes that the package `delta-spark` knows: scripts catch them and try again.
pub fn condition(error: DeltaError) -> Condition {
    let class = match error.condition {
        "DELTA_CONCURRENT_APPEND" => Some("io.delta.exceptions.ConcurrentAppendException"),
        "DELTA_CONCURRENT_DELETE_DELETE" => Some("io.delta.exceptions.ConcurrentDeleteDeleteException"),
        "DELTA_CONCURRENT_DELETE_READ" => Some("io.delta.exceptions.ConcurrentDeleteReadException"),
        "DELTA_CONCURRENT_TRANSACTION" => Some("io.delta.exceptions.ConcurrentTransactionException"),
        "DELTA_METADATA_CHANGED" => Some("io.delta.exceptions.MetadataChangedException"),
        "DELTA_PROTOCOL_CHANGED" => Some("io.delta.exceptions.ProtocolChangedException"),
        "DELTA_VERSION_NOT_FOUND" | "DELTA_UNKNOWN_CONFIGURATION" => {
            Some("org.apache.spark.sql.AnalysisException")
        }
        _ => None,
    };
    Condition { class, ..Condition::new(error.condition, error.sqlstate, error.message) }
}

/// One version of a table, and the filters with which a statement has scanned it.
#[derive(Debug, Clone)]
pub struct DeltaTable {
    pub log: DeltaLog,
    pub snapshot: Arc<Snapshot>,
    scans: Arc<ScanFilters>,
}

/// Touches nothing.
pub fn log_at(files: &Files<'_>, path: &str) -> Result<DeltaLog, Condition> {
    let address = Address::parse(path)?;
    Ok(DeltaLog {
        store: place::store(files.state, &address.store)?,
        root: address.path()?,
        url: address.store,
    })
}

/// An option that is a time, in milliseconds.
pub(crate) fn instant_ms(files: &Files<'_>, options: &Options, name: &str) -> Result<Option<i64>, Condition> {
    let instant = |text: &String| {
        let (moment, zone) = (parse::timestamp(text), instants::zone(&files.session.time_zone));
        let micros =
            moment.filter(|moment| !moment.only_time).zip(zone).map(|(moment, zone)| moment.instant(&zone));
        let message = format!("'{text}' is no timestamp; write it like 2026-06-01 13:00:00");
        micros.map(|micros| micros.div_euclid(1000)).ok_or(Condition::new(
            "DELTA_TIMESTAMP_INVALID",
            "42816",
            message,
        ))
    };
    options.get(name).map(instant).transpose()
}

fn version(options: &Options, name: &str) -> Result<Option<u64>, Condition> {
    let parse = |text: &String| {
        text.trim()
            .parse()
            .map_err(|_| options::invalid(format!("a version is a number from 0 on, not '{text}'")))
    };
    options.get(name).map(parse).transpose()
}

impl DeltaTable {
    fn new(log: &DeltaLog, snapshot: Arc<Snapshot>) -> Self {
        Self { log: log.clone(), snapshot, scans: Arc::default() }
    }

    /// The newest version; `None` if there is no table.
    pub async fn open(log: &DeltaLog) -> Result<Option<Self>, Condition> {
        Ok(log.latest().await.map_err(condition)?.map(|snapshot| Self::new(log, snapshot)))
    }

    /// The version that `versionAsOf` or `timestampAsOf` names, or else this one.
    pub async fn as_of(&self, files: &Files<'_>, options: &Options) -> Result<Self, Condition> {
        let version = match (version(options, "versionasof")?, instant_ms(files, options, "timestampasof")?) {
            (None, None) => return Ok(self.clone()),
            (Some(version), None) => version,
            (None, Some(at_ms)) => self.log.version_at(&self.snapshot, at_ms).await.map_err(condition)?,
            (Some(_), Some(_)) => {
                return Err(options::invalid("give versionAsOf or timestampAsOf, not both"));
            }
        };
        Ok(Self::new(&self.log, self.log.at_version(version).await.map_err(condition)?))
    }

    /// `spark.read`: the rows, those of an earlier version, or the change data feed.
    pub async fn read(&self, files: &Files<'_>, options: &Options) -> Result<Scan, Condition> {
        if options::flag(options, "readchangefeed", options::flag(options, "readchangedata", false)?)? {
            return changes::read(self, files, options).await;
        }
        if let Some(name) =
            options.keys().find(|name| name.starts_with("starting") || name.starts_with("ending"))
        {
            return Err(options::invalid(format!("{name} needs readChangeFeed=true")));
        }
        let table = self.as_of(files, options).await?;
        DeltaScanner::new(files, &table.log, &table.snapshot.metadata, options)?.all(&table)
    }

    /// The rows of these files, which this or an earlier version has added.
    pub fn read_files(
        &self,
        files: &Files<'_>,
        options: &Options,
        added: &[Arc<AddFile>],
    ) -> Result<Scan, Condition> {
        let scanner = DeltaScanner::new(files, &self.log, &self.snapshot.metadata, options)?;
        let added = added.iter().map(|file| scanner.file(file, Vec::new())).collect::<Result<_, _>>()?;
        scanner.scan(added, &scan::Extras::default(), Arc::default())
    }

    /// The first commit that a stream reads. `None`: it begins with all rows of the table.
    pub async fn starting_version(
        &self,
        files: &Files<'_>,
        options: &Options,
    ) -> Result<Option<u64>, Condition> {
        let next = self.snapshot.version + 1;
        match (options.get("startingversion"), instant_ms(files, options, "startingtimestamp")?) {
            (Some(_), Some(_)) => {
                Err(options::invalid("give startingVersion or startingTimestamp, not both"))
            }
            (Some(latest), None) if latest.trim().eq_ignore_ascii_case("latest") => Ok(Some(next)),
            (_, None) => version(options, "startingversion"),
            (None, Some(from)) => {
                let times = self.log.timestamps(&self.snapshot).await.map_err(condition)?;
                let first = times.iter().find(|(_, at)| **at >= from).map(|(version, _)| Some(*version));
                first.ok_or_else(|| {
                    options::invalid("startingTimestamp is after the last commit; use startingVersion=latest")
                })
            }
        }
    }

    /// What the scans of it have looked for so far; `None` if there were none.
    pub fn read_set(&self, files: &Files<'_>) -> Result<Option<Arc<dyn ReadSet>>, Condition> {
        let scanner = DeltaScanner::new(files, &self.log, &self.snapshot.metadata, &Options::new())?;
        Ok(scan::read_set(&self.scans, scanner, files.state))
    }
}

/// The one directory that a read names.
pub fn path_of<'a>(paths: &'a [String], options: &'a Options) -> Result<&'a str, Condition> {
    match (paths, options.get("path")) {
        ([path], _) | ([], Some(path)) => Ok(path),
        ([], None) => Err(place::no_path()),
        _ => {
            let message = "a Delta table is read from one path; a filter picks its partitions";
            Err(Condition::new("DELTA_MULTIPLE_LOAD_PATH", "42616", message))
        }
    }
}

/// The error for a directory without a table.
pub async fn missing(files: &Files<'_>, log: &DeltaLog, path: &str) -> Condition {
    match async { place::exists(files.state, &Address::parse(path)?).await }.await {
        Ok(false) => Condition::new("PATH_NOT_FOUND", "42K03", format!("there is no {}", log.shown()))
            .with("path", log.shown()),
        _ => condition(log.no_table()),
    }
}

/// `spark.read`, where no session keeps the table for its statement.
pub(crate) async fn read(files: &Files<'_>, options: &Options, paths: &[String]) -> Result<Scan, Condition> {
    let path = path_of(paths, options)?;
    let log = log_at(files, path)?;
    match DeltaTable::open(&log).await? {
        Some(table) => table.read(files, options).await,
        None => Err(missing(files, &log, path).await),
    }
}
