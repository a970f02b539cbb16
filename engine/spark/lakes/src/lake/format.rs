//! What a lake format supplies that needs Spark's options, settings or plans.

use async_trait::async_trait;
use firesteel_lake::definition::without_ids;
use firesteel_lake::{Definition, FileEncoding, LakeFormat, LakeTable, Transaction, Version};
use firesteel_spark_files::{Files, Scan, instants, options};
use firesteel_spark_functions::time::parse;
use firesteel_spark_tree::{Condition, Field, Options, PartitionTransform, SqlConf};
use std::sync::Arc;

/// A condition that each new row has to meet.
pub struct RowCheck<E> {
    /// As SQL, or parsed.
    pub holds: E,
    pub error: Condition,
}

/// The defaults are those of a format with field ids, branches and tags.
#[allow(unused_variables)]
#[async_trait]
pub trait SparkFormat: LakeFormat {
    /// Whether each session setting of its connector is an option of reads and writes, too.
    fn takes_settings_as_options(&self) -> bool {
        false
    }

    /// The error for a directory without a table.
    async fn no_table(&self, files: &Files<'_>, location: &str) -> Condition {
        super::no_table(self.name(), location)
    }

    /// The version that options of time travel name.
    fn version(&self, files: &Files<'_>, options: &Options) -> Result<Option<Version>, Condition> {
        let names = ["versionasof", "snapshot-id", "branch", "tag", "scan.snapshot-id", "scan.tag-name"];
        let mut versions: Vec<Version> =
            names.iter().filter_map(|key| options.get(*key).cloned().map(Version::Named)).collect();
        for (key, text) in
            ["as-of-timestamp", "scan.timestamp-millis"].iter().filter_map(|key| options.get_key_value(*key))
        {
            let invalid =
                |_| options::invalid(format!("{key} is a number of milliseconds since 1970, not '{text}'"));
            versions.push(Version::AtMillis(text.trim().parse().map_err(invalid)?));
        }
        let instant = instant_ms(files, options, "timestampasof")?;
        versions.extend(instant.map(Version::AtMillis));
        match versions.len() {
            0 | 1 => Ok(versions.pop()),
            _ => Err(options::invalid("give one snapshot, branch, tag or time, not several")),
        }
    }

    /// Fails for an option or a setting that would change the rows of this table, and of few others.
    fn check_read(
        &self,
        table: &dyn LakeTable,
        files: &Files<'_>,
        options: &Options,
    ) -> Result<(), Condition> {
        Ok(())
    }

    /// `None` unless the options ask for the change feed.
    async fn read_changes(
        &self,
        table: &Arc<dyn LakeTable>,
        files: &Files<'_>,
        options: &Options,
    ) -> Result<Option<Scan>, Condition> {
        Ok(None)
    }

    /// A query's columns as the format stores them, without the ids of any other table.
    fn new_columns(&self, columns: &[Field]) -> Vec<Field> {
        self.stored_columns(without_ids(columns))
    }

    /// The definition with these columns, of which the new ones get ids, and with more partition columns.
    fn with_columns(
        &self,
        old: &Definition,
        columns: Vec<Field>,
        partition_by: &[String],
    ) -> Result<Definition, Condition> {
        let mut new = old.clone();
        new.set_columns(columns);
        for column in partition_by {
            new.add_partition_field(&PartitionTransform::identity(vec![column.clone()]), None)?;
        }
        Ok(new)
    }

    /// Whether the session asks for schema evolution in every statement.
    fn evolves_by_default(&self, conf: &SqlConf) -> bool {
        false
    }

    fn merge_rules(&self) -> MergeRules {
        MergeRules::default()
    }

    /// The constraints of a table, beside `NOT NULL` and the lengths of strings.
    fn row_checks(&self, definition: &Definition) -> Result<Vec<RowCheck<String>>, Condition> {
        Ok(Vec::new())
    }

    /// Its own condition for the error of a task that writes rows.
    fn write_error(&self, error: Condition) -> Condition {
        error
    }

    /// The size of the files that a compaction aims for.
    fn compaction_bytes(&self, transaction: &Transaction, conf: &SqlConf) -> Result<u64, Condition> {
        match transaction.base().layout(transaction.definition())?.encoding {
            FileEncoding::Specified(spec) => Ok(spec.target_bytes),
            FileEncoding::Plain { .. } => Ok(u64::MAX),
        }
    }
}

/// Where the connectors' `MERGE` statements differ.
#[derive(Debug, Clone, Copy, Default)]
pub struct MergeRules {
    /// Schema evolution widens a column, instead of casting the values.
    pub widens_columns: bool,
    /// With schema evolution, an assigned struct may lack fields, which become NULL.
    pub nulls_missing_fields: bool,
    /// Two source rows must not match one row even if the only clauses are for rows without a match.
    pub counts_idle_matches: bool,
}

impl SparkFormat for firesteel_iceberg::Iceberg {
    fn merge_rules(&self) -> MergeRules {
        MergeRules { widens_columns: true, ..MergeRules::default() }
    }
}

impl SparkFormat for firesteel_paimon::Paimon {
    fn check_read(
        &self,
        table: &dyn LakeTable,
        files: &Files<'_>,
        options: &Options,
    ) -> Result<(), Condition> {
        const OF_MERGING: [&str; 8] = [
            "merge-engine",
            "sequence.",
            "fields.",
            "ignore-delete",
            "deletion-vectors.",
            "merge-on-read",
            "table-read.",
            "remove-record-on",
        ];

        let definition = table.definition();
        let is_merged =
            !matches!(table.primary_key(), Ok(None)) || definition.is_on("deletion-vectors.enabled");
        let changes_rows = |key: &str| {
            key.contains("orc.timestamp-ltz") || is_merged && OF_MERGING.iter().any(|part| key.contains(part))
        };

        let settings = files
            .settings
            .iter()
            .filter_map(|(key, value)| Some((key.strip_prefix("spark.paimon.")?, value)));
        let mut given = options.iter().map(|(key, value)| (key.as_str(), value)).chain(settings);
        match given.find(|(key, value)| changes_rows(key) && definition.property(key) != Some(value.trim())) {
            Some((key, _)) => Err(Condition::unsupported(format!(
                "reading {} with another {key} than its own",
                table.name()
            ))),
            None => Ok(()),
        }
    }

    fn takes_settings_as_options(&self) -> bool {
        true
    }
}

/// An option that is a time, in milliseconds.
pub(crate) fn instant_ms(files: &Files<'_>, options: &Options, name: &str) -> Result<Option<i64>, Condition> {
    let instant = |text: &String| {
        let (moment, zone) = (parse::timestamp(text), instants::zone(&files.session.time_zone));
        let micros =
            moment.filter(|moment| !moment.only_time).zip(zone).map(|(moment, zone)| moment.instant(&zone));
        let message = format!("'{text}' is no timestamp; write it like 2026-06-01 13:00:00");
        micros.map(|micros| micros.div_euclid(1000)).ok_or(options::invalid(message))
    };
    options.get(name).map(instant).transpose()
}
