//! What Delta adds to the shared scanner and writer: its options, constraints and change data feed.

mod changes;
pub mod schema;

pub use changes::{ChangeBatch, read_change_batch};

use crate::lake::{self, MergeRules, RowCheck, SparkFormat};
use async_trait::async_trait;
use firesteel_delta::schema::DeltaSchema;
use firesteel_delta::{Delta, DeltaLog, DeltaTable, Metadata, properties};
use firesteel_lake::definition::without_positions;
use firesteel_lake::{Definition, LakeTable, Transaction, Version};
use firesteel_spark_files::place::{self, Address};
use firesteel_spark_files::{Files, Scan, options};
use firesteel_spark_tree::{Condition, Field, Options, SqlConf, quoted_if_needed};
use schema::PhysicalNames;
use std::sync::Arc;

/// Before the names of Delta's own settings.
pub const SETTINGS: &str = "spark.databricks.delta.";

#[async_trait]
impl SparkFormat for Delta {
    async fn no_table(&self, files: &Files<'_>, location: &str) -> Condition {
        let log = match log_at(files, location) {
            Ok(log) => log,
            Err(error) => return error,
        };
        match async { place::exists(files.state, &Address::parse(location)?).await }.await {
            Ok(false) => {
                Condition::new("PATH_NOT_FOUND", "42K03", format!("Path does not exist: {}", log.shown()))
                    .with("path", log.shown())
            }
            _ => log.no_table().into(),
        }
    }

    fn version(&self, files: &Files<'_>, options: &Options) -> Result<Option<Version>, Condition> {
        match (version(options, "versionasof")?, instant_ms(files, options, "timestampasof")?) {
            (None, time) => Ok(time.map(Version::AtMillis)),
            (Some(version), None) => Ok(Some(Version::Named(version.to_string()))),
            (Some(_), Some(_)) => Err(options::invalid("give versionAsOf or timestampAsOf, not both")),
        }
    }

    async fn read_changes(
        &self,
        table: &Arc<dyn LakeTable>,
        files: &Files<'_>,
        options: &Options,
    ) -> Result<Option<Scan>, Condition> {
        if options::flag(options, "readchangefeed", options::flag(options, "readchangedata", false)?)? {
            return changes::read(&*DeltaTable::of(table)?, files, options).await.map(Some);
        }
        match options.keys().find(|name| name.starts_with("starting") || name.starts_with("ending")) {
            Some(name) => Err(options::invalid(format!("{name} needs readChangeFeed=true"))),
            None => Ok(None),
        }
    }

    fn new_columns(&self, columns: &[Field]) -> Vec<Field> {
        columns.to_vec()
    }

    fn with_columns(
        &self,
        old: &Definition,
        columns: Vec<Field>,
        partition_by: &[String],
    ) -> Result<Definition, Condition> {
        let mut metadata = Metadata::default().with_definition(old);
        metadata.partition_columns.extend_from_slice(partition_by);
        schema::set_columns(&mut metadata, &without_positions(&columns), PhysicalNames::Random)?;
        metadata.definition()
    }

    fn merge_rules(&self) -> MergeRules {
        MergeRules { nulls_missing_fields: true, counts_idle_matches: true, ..MergeRules::default() }
    }

    fn evolves_by_default(&self, conf: &SqlConf) -> bool {
        let setting = conf.all().get(&format!("{SETTINGS}schema.autoMerge.enabled"));
        setting.is_some_and(|on| on.trim().eq_ignore_ascii_case("true"))
    }

    fn row_checks(&self, definition: &Definition) -> Result<Vec<RowCheck<String>>, Condition> {
        let metadata = Metadata::default().with_definition(definition);
        let schema = DeltaSchema::of(&metadata)?;
        let invariants = schema.invariants();
        let invariants = invariants.iter().map(|sql| ("of a column", sql.as_str()));

        let check = |(name, sql): (&str, &str)| {
            let message = format!("a row violates the CHECK constraint {name} ({sql})");
            let error = Condition::new("DELTA_VIOLATE_CONSTRAINT_WITH_VALUES", "23001", message);
            RowCheck { holds: sql.to_owned(), error }
        };
        let not_null = |path: Vec<&str>| {
            let field = Vec::from_iter(path.into_iter().map(quoted_if_needed)).join(".");
            let message = format!(
                "{field} is NOT NULL, so neither it nor a struct around it can be NULL; ALTER COLUMN {field} DROP NOT NULL allows that"
            );
            let error = Condition::new("DELTA_NOT_NULL_CONSTRAINT_VIOLATED", "23502", message);
            RowCheck { holds: format!("{field} IS NOT NULL"), error }
        };
        let constraints = properties::constraints(&metadata).chain(invariants).map(check);
        Ok(schema.required_fields().into_iter().map(not_null).chain(constraints).collect())
    }

    fn write_error(&self, error: Condition) -> Condition {
        if error.name != "NOT_NULL_ASSERT_VIOLATION" {
            return error;
        }
        Condition::new("DELTA_NOT_NULL_CONSTRAINT_VIOLATED", "23502", error.message)
    }

    fn compaction_bytes(&self, transaction: &Transaction, conf: &SqlConf) -> Result<u64, Condition> {
        let of_session = conf.bytes(&format!("{SETTINGS}optimize.maxFileSize"), 1 << 30);
        Ok(SqlConf::new(transaction.definition().properties.clone())
            .bytes(properties::TARGET_FILE_SIZE, of_session))
    }
}

fn log_at(files: &Files<'_>, path: &str) -> Result<DeltaLog, Condition> {
    DeltaLog::at(&lake::lake_io(files), &lake::location(path)?)
}

fn instant_ms(files: &Files<'_>, options: &Options, name: &str) -> Result<Option<i64>, Condition> {
    lake::instant_ms(files, options, name)
        .map_err(|error| Condition::new("DELTA_TIMESTAMP_INVALID", "42816", error.message))
}

fn version(options: &Options, name: &str) -> Result<Option<u64>, Condition> {
    let parse = |text: &String| {
        text.trim()
            .parse()
            .map_err(|_| options::invalid(format!("a version is a number from 0 on, not '{text}'")))
    };
    options.get(name).map(parse).transpose()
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

/// The first commit that a stream reads. `None`: it begins with all rows of the table.
pub async fn starting_version(
    table: &DeltaTable,
    files: &Files<'_>,
    options: &Options,
) -> Result<Option<u64>, Condition> {
    let next = table.snapshot.version + 1;
    match (options.get("startingversion"), instant_ms(files, options, "startingtimestamp")?) {
        (Some(_), Some(_)) => Err(options::invalid("give startingVersion or startingTimestamp, not both")),
        (Some(latest), None) if latest.trim().eq_ignore_ascii_case("latest") => Ok(Some(next)),
        (_, None) => version(options, "startingversion"),
        (None, Some(from)) => {
            let times = table.log.timestamps(&table.snapshot).await?;
            let first = times.iter().find(|(_, at)| **at >= from).map(|(version, _)| Some(*version));
            first.ok_or_else(|| {
                options::invalid("startingTimestamp is after the last commit; use startingVersion=latest")
            })
        }
    }
}
