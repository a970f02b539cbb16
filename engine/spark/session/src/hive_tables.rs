//! `USING hive`, `format("hive")`, and the tables that are Hive's by default in Spark 3.

use crate::StatementContext;
use crate::catalog::Table;
use crate::connector::OVERWRITE_MODE;
use firesteel_common::hadoop::bare_name;
use firesteel_sources::catalog::{TableKind, TableMetadata};
use firesteel_sources::warehouse::says_external;
use firesteel_spark_files::scan::WITH_SUBDIRECTORIES;
use firesteel_spark_sql::set_hive_format;
use firesteel_spark_tree::hive_text::{TextSerDe, is_property};
use firesteel_spark_tree::{Condition, MetadataChange, Options, TableDefinition};

const TEXT: &str = "hivetext";

/// Spark's options, and the properties of the SerDe that they stand for.
const DELIMITERS: [(&str, &str); 5] = [
    ("fielddelim", "field.delim"),
    ("escapedelim", "escape.delim"),
    ("collectiondelim", "collection.delim"),
    ("mapkeydelim", "mapkey.delim"),
    ("linedelim", "line.delim"),
];

pub(crate) fn names_hive(new: &TableDefinition) -> bool {
    new.format.as_ref().is_some_and(|format| format.eq_ignore_ascii_case("hive"))
}

/// Gives a table of Hive the format and the options of its files.
pub(crate) fn resolve_format(new: &mut TableDefinition) -> Result<(), Condition> {
    if names_hive(new) {
        new.format = None;
        new.options.remove("outputformat");
        for name in ["fileformat", "inputformat", "serde"].map(|key| new.options.remove(key)).iter().flatten()
        {
            set_hive_format(new, name)?;
        }
        if new.format.is_none() {
            set_hive_format(new, "textfile")?;
        }
    }

    if new.format.as_deref() != Some(TEXT) {
        return Ok(());
    }

    for (option, property) in DELIMITERS {
        let value = new.options.remove(option);
        new.options.extend(value.map(|value| (property.to_owned(), value)));
    }
    // A SerDe also reads the table's properties.
    new.options.extend(new.properties.clone().into_iter().filter(|(key, _)| is_serde_property(key)));
    new.options = std::mem::take(&mut new.options)
        .into_iter()
        .map(|(key, value)| (key.to_lowercase(), value))
        .collect();
    if new.options.remove("line.delim").is_some_and(|separator| separator != "\n") {
        return Err(Condition::unsupported("LINES TERMINATED BY anything but '\\n'"));
    }
    Ok(())
}

/// Other delimiters would give other columns of the files that are there.
pub(crate) fn changes_serde(table: &Table, change: &MetadataChange) -> bool {
    let is_text = table.files().is_some_and(|files| files.format == TEXT);
    let is_of_layout = |key: &&String| is_property(None, key) && !key.to_lowercase().starts_with("skip.");
    is_text && changed_properties(change).iter().any(is_of_layout)
}

fn changed_properties(change: &MetadataChange) -> Vec<&String> {
    match change {
        MetadataChange::SetProperties(new) => new.keys().collect(),
        MetadataChange::UnsetProperties(keys) => keys.iter().collect(),
        _ => Vec::new(),
    }
}

/// The SerDe's properties are options of the table's files, too. `table` has the change already.
pub(crate) fn follow_in_options(change: &MetadataChange, table: &mut TableMetadata) {
    let TableKind::Table(files) = &mut table.kind else { return };
    for key in
        changed_properties(change).into_iter().filter(|key| files.format == TEXT && is_serde_property(key))
    {
        match table.properties.get(key) {
            Some(value) => files.options.insert(key.to_lowercase(), value.clone()),
            None => files.options.remove(&key.to_lowercase()),
        };
    }
}

pub(crate) fn makes_external(table: &Table, change: &MetadataChange) -> bool {
    table.files().is_some_and(|files| files.is_managed)
        && matches!(change, MetadataChange::SetProperties(new) if says_external(new))
}

fn is_serde_property(key: &str) -> bool {
    [None, Some(TextSerDe::OpenCsv), Some(TextSerDe::OpenXJson)]
        .into_iter()
        .any(|serde| is_property(serde, key))
}

impl StatementContext<'_> {
    /// Before an overwrite of all partitions. Release 0.3 did not record `STORED AS`, which keeps those
    /// without new rows.
    pub(crate) fn check_not_of_unknown_kind(
        &self,
        table: &Table,
        options: &Options,
    ) -> Result<(), Condition> {
        const RELEASE_0_4_MICROS: i64 = 1_798_934_400_000_000;
        const SETTING: &str = "spark.sql.sources.partitionOverwriteMode";

        let Some((metadata, files)) = table.metadata().zip(table.files()) else { return Ok(()) };
        let is_unknown = table.stored_name()?.catalog.warehouse().is_some()
            && ["parquet", "orc", "avro", TEXT].contains(&files.format.to_lowercase().as_str())
            && metadata.created.is_some_and(|created| created < RELEASE_0_4_MICROS);
        let is_chosen = [options, &files.options].iter().any(|options| options.contains_key(OVERWRITE_MODE))
            || self.functions.conf.all().contains_key(SETTING);
        if !is_unknown || is_chosen {
            return Ok(());
        }

        let message = format!(
            "release 0.3 has created {}, and has not recorded whether it is STORED AS, in which case Spark \
             keeps the partitions that get no rows. Set {SETTING} to dynamic to keep them or to static to \
             delete them, or create the table again",
            table.name
        );
        Err(Condition::new("AMBIGUOUS_OVERWRITE", "42000", message))
    }

    /// Hadoop has an old and a new name for most settings.
    fn hadoop_setting(&self, names: &[&str]) -> Option<String> {
        let mut settings = self.functions.conf.all().iter();
        settings
            .find(|(key, _)| names.contains(&bare_name(key)))
            .map(|(_, value)| value.trim().to_lowercase())
    }

    /// Whether Spark would read and write the table with Hive's classes, whose rules then hold.
    pub fn is_left_to_hive(&self, table: &Table) -> bool {
        let is_converted = |key| self.functions.conf.flag(key, true);
        match table.files().map(|files| files.format.as_str()) {
            Some(TEXT) => true,
            _ if !table.is_in_metastore() || !table.is_hive_serde() => false,
            Some("parquet") => !is_converted("spark.sql.hive.convertMetastoreParquet"),
            Some("orc") => !is_converted("spark.sql.hive.convertMetastoreOrc"),
            _ => true,
        }
    }

    /// What Hadoop's settings say about reading such a table.
    pub fn hive_read_options(&self, table: &Table) -> Options {
        let names = ["mapreduce.input.fileinputformat.input.dir.recursive", "mapred.input.dir.recursive"];

        let (name, value) = match self.is_left_to_hive(table) {
            // `recursiveFileLookup` would turn partition discovery off.
            true if !table.partition_by().is_empty() && !table.is_in_metastore() => (WITH_SUBDIRECTORIES, ""),
            true if self.hadoop_setting(&names).as_deref() == Some("true") => ("recursivefilelookup", "true"),
            _ => return Options::new(),
        };
        Options::from([(name.to_owned(), value.to_owned())])
    }

    pub fn hive_write_options(&self, format: &str) -> Options {
        if format != TEXT || self.hadoop_setting(&["hive.exec.compress.output"]).as_deref() != Some("true") {
            return Options::new();
        }

        let names = ["mapreduce.output.fileoutputformat.compress.codec", "mapred.output.compression.codec"];
        let codec = self.hadoop_setting(&names).filter(|class| !class.ends_with(".defaultcodec"));
        Options::from([("compression".to_owned(), codec.unwrap_or_else(|| "deflate".to_owned()))])
    }

    /// Such a table is overwritten partition by partition. Where no other program looks for its files, they stay
    /// Parquet, which holds every value.
    pub(crate) fn apply_hive_default(&self, new: &mut TableDefinition) -> Result<(), Condition> {
        let is_default = self.functions.conf.flag("spark.sql.legacy.createHiveTableByDefault", false);
        if !is_default
            || new.format.is_some()
            || self.connector_of_new(new)?.name() != self.connectors().of_format(TEXT).name()
        {
            return Ok(());
        }
        let is_shared = new.location.is_some() || self.qualify(&new.name)?.catalog.metastore().is_some();
        set_hive_format(new, if is_shared { "textfile" } else { "parquet" })
    }
}
