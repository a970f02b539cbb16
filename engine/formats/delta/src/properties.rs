//! The table properties that begin with `delta.`. Pure.

use crate::{DeltaError, Metadata, Result};

pub const APPEND_ONLY: &str = "delta.appendOnly";
pub const CHANGE_DATA_FEED: &str = "delta.enableChangeDataFeed";
pub const COLUMN_MAPPING: &str = "delta.columnMapping.mode";
pub const MAX_COLUMN_ID: &str = "delta.columnMapping.maxColumnId";
/// Before a constraint's name.
pub const CONSTRAINTS: &str = "delta.constraints.";
pub const TARGET_FILE_SIZE: &str = "delta.targetFileSize";
pub(crate) const DELETION_VECTORS: &str = "delta.enableDeletionVectors";
pub(crate) const CHECKPOINT_POLICY: &str = "delta.checkpointPolicy";
pub const TYPE_WIDENING: &str = "delta.enableTypeWidening";
pub(crate) const VARIANT_SHREDDING: &str = "delta.enableVariantShredding";
pub const IN_COMMIT_TIMESTAMPS: &str = "delta.enableInCommitTimestamps";
pub(crate) const ROW_TRACKING: &str = "delta.enableRowTracking";
pub(crate) const MIN_READER: &str = "delta.minReaderVersion";
pub(crate) const MIN_WRITER: &str = "delta.minWriterVersion";
/// Before the name of a table feature.
pub const FEATURE: &str = "delta.feature.";
const CHECKPOINT_INTERVAL: &str = "delta.checkpointInterval";
const STATISTICS_COLUMNS: &str = "delta.dataSkippingStatsColumns";
const INDEXED_COLUMNS: &str = "delta.dataSkippingNumIndexedCols";
pub(crate) const LOG_RETENTION: &str = "delta.logRetentionDuration";
const LOG_CLEANUP: &str = "delta.enableExpiredLogCleanup";
pub(crate) const RETENTION: &str = "delta.deletedFileRetentionDuration";

pub(crate) const DAY_MS: i64 = 86_400_000;

#[derive(Clone, Copy)]
enum Kind {
    Flag,
    Number { least: i64 },
    Interval,
    OneOf(&'static [&'static str]),
    Text,
}

/// Those that can be set. Those without a constant tune other writers, and are only kept.
const SETTABLE: [(&str, Kind); 43] = [
    (CHECKPOINT_POLICY, Kind::OneOf(&["classic", "v2"])),
    (IN_COMMIT_TIMESTAMPS, Kind::Flag),
    (MAX_COLUMN_ID, Kind::Number { least: 0 }),
    (TYPE_WIDENING, Kind::Flag),
    (VARIANT_SHREDDING, Kind::Flag),
    ("delta.autoOptimize", Kind::Flag),
    ("delta.checkpointRetentionDuration", Kind::Interval),
    ("delta.compatibility.symlinkFormatManifest.enabled", Kind::OneOf(&["false"])),
    ("delta.dataSkippingStringPrefixLength", Kind::Number { least: 0 }),
    ("delta.dropFeatureTruncateHistory.retentionDuration", Kind::Interval),
    ("delta.enableIcebergCompatV1", Kind::OneOf(&["false"])),
    ("delta.enableIcebergCompatV2", Kind::OneOf(&["false"])),
    ("delta.enableIcebergCompatV3", Kind::OneOf(&["false"])),
    ("delta.parquet.compression.codec", Kind::Text),
    ("delta.parquet.format.version", Kind::Text),
    ("delta.rowTracking.materializedRowCommitVersionColumnName", Kind::Text),
    ("delta.rowTracking.materializedRowIdColumnName", Kind::Text),
    ("delta.sampleRetentionDuration", Kind::Interval),
    ("delta.workloadBasedColumns.optimizerStatistics", Kind::Text),
    ("delta.writePartitionColumnsToParquet", Kind::Flag),
    (ROW_TRACKING, Kind::Flag),
    (APPEND_ONLY, Kind::Flag),
    (CHANGE_DATA_FEED, Kind::Flag),
    (COLUMN_MAPPING, Kind::OneOf(&["none", "name", "id"])),
    (CHECKPOINT_INTERVAL, Kind::Number { least: 1 }),
    (INDEXED_COLUMNS, Kind::Number { least: -1 }),
    (RETENTION, Kind::Interval),
    (TARGET_FILE_SIZE, Kind::Text),
    (MIN_READER, Kind::OneOf(&["1", "2", "3"])),
    (MIN_WRITER, Kind::OneOf(&["1", "2", "3", "4", "5", "6", "7"])),
    (DELETION_VECTORS, Kind::Flag),
    (LOG_CLEANUP, Kind::Flag),
    (LOG_RETENTION, Kind::Interval),
    ("delta.autoOptimize.autoCompact", Kind::Text),
    ("delta.autoOptimize.optimizeWrite", Kind::Flag),
    ("delta.checkpoint.writeStatsAsJson", Kind::Flag),
    ("delta.checkpoint.writeStatsAsStruct", Kind::Flag),
    (STATISTICS_COLUMNS, Kind::Text),
    ("delta.isolationLevel", Kind::OneOf(&["Serializable", "WriteSerializable"])),
    ("delta.randomPrefixLength", Kind::Number { least: 1 }),
    ("delta.randomizeFilePrefixes", Kind::Flag),
    ("delta.setTransactionRetentionDuration", Kind::Interval),
    ("delta.tuneFileSizesForRewrites", Kind::Flag),
];

/// A property that a user sets, in the spelling that all readers know.
pub fn checked(key: &str, value: &str) -> Result<(String, String)> {
    let lower = key.to_lowercase();
    if !lower.starts_with("delta.") || lower.starts_with(FEATURE) {
        return Ok((key.to_owned(), value.to_owned()));
    }
    let Some((key, kind)) = SETTABLE.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(key)) else {
        let hint = match firesteel_common::nearest(key, SETTABLE.iter().map(|(known, _)| *known)) {
            _ if lower.starts_with(CONSTRAINTS) => "; use ALTER TABLE … ADD CONSTRAINT".to_owned(),
            Some(near) => format!("; did you mean {near}?"),
            None => String::new(),
        };
        let message = format!("the table property {key} is unknown or not supported{hint}");
        return Err(DeltaError::new("DELTA_UNKNOWN_CONFIGURATION", "F0000", message));
    };
    let one_of = |words: &[&str]| {
        let word = words.iter().find(|word| word.eq_ignore_ascii_case(value.trim()));
        word.map(|word| (*word).to_owned()).ok_or_else(|| words.join(" or "))
    };
    let valid = |is_valid: bool, expected: String| is_valid.then(|| value.trim().to_owned()).ok_or(expected);
    let checked = match kind {
        Kind::Flag => one_of(&["true", "false"]),
        Kind::OneOf(words) => one_of(words),
        Kind::Number { least } => valid(
            value.trim().parse().is_ok_and(|number: i64| number >= least),
            format!("a number from {least} on"),
        ),
        Kind::Interval => valid(interval_ms(value).is_some(), "like 'interval 7 days'".to_owned()),
        Kind::Text => Ok(value.to_owned()),
    };
    checked.map(|value| (key.to_owned(), value)).map_err(|expected| {
        DeltaError::new(
            "DELTA_INVALID_PROPERTY_VALUE",
            "22023",
            format!("{key} is '{value}', and has to be {expected}"),
        )
    })
}

pub fn get<'m>(metadata: &'m Metadata, key: &str) -> Option<&'m str> {
    metadata.configuration.get(key).map(|value| value.trim())
}

pub fn is_on(metadata: &Metadata, key: &str) -> bool {
    get(metadata, key).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// Carries over what the earlier commits rely on: no column id is given twice, their timestamps keep their meaning, and their
/// checkpoints stay protected.
pub fn keep_lasting(old: &Metadata, new: &mut Metadata) {
    let has_own_times = is_on(old, IN_COMMIT_TIMESTAMPS);
    let lasts = |key: &str| {
        key == MAX_COLUMN_ID
            || key == IN_COMMIT_TIMESTAMPS && has_own_times
            || key == "delta.requireCheckpointProtectionBeforeVersion"
            || key.starts_with("delta.inCommitTimestamp")
    };
    new.configuration.retain(|key, _| !lasts(key));
    new.configuration.extend(old.configuration.clone().into_iter().filter(|(key, _)| lasts(key)));
}

/// `name` or `id`, if columns have physical names.
pub fn column_mapping(metadata: &Metadata) -> Option<&'static str> {
    ["name", "id"]
        .into_iter()
        .find(|mode| get(metadata, COLUMN_MAPPING).is_some_and(|set| set.eq_ignore_ascii_case(mode)))
}

/// The names and conditions of the CHECK constraints.
pub fn constraints(metadata: &Metadata) -> impl Iterator<Item = (&str, &str)> {
    metadata
        .configuration
        .iter()
        .filter_map(|(key, sql)| Some((key.strip_prefix(CONSTRAINTS)?, sql.as_str())))
}

pub(crate) fn checkpoint_interval(metadata: &Metadata) -> u64 {
    get(metadata, CHECKPOINT_INTERVAL)
        .and_then(|text| text.parse().ok())
        .filter(|every| *every > 0)
        .unwrap_or(10)
}

/// For how many columns files get statistics.
pub fn indexed_columns(metadata: &Metadata) -> usize {
    get(metadata, INDEXED_COLUMNS).map_or(32, |text| text.parse().unwrap_or(usize::MAX))
}

/// The paths of the columns that get statistics in their place.
pub fn statistics_columns(metadata: &Metadata) -> Option<Vec<Vec<String>>> {
    let mut paths = vec![vec![String::new()]];
    let mut is_quoted = false;
    let mut characters =
        get(metadata, STATISTICS_COLUMNS).filter(|list| !list.is_empty())?.chars().peekable();
    while let Some(c) = characters.next() {
        match c {
            '`' if is_quoted && characters.next_if_eq(&'`').is_some() => {
                paths.last_mut()?.last_mut()?.push(c)
            }
            '`' => is_quoted = !is_quoted,
            ',' if !is_quoted => paths.push(vec![String::new()]),
            '.' if !is_quoted => paths.last_mut()?.push(String::new()),
            _ if !is_quoted && c.is_whitespace() => {}
            _ => paths.last_mut()?.last_mut()?.push(c),
        }
    }
    Some(paths)
}

/// How long removed files are kept. A value that cannot be read keeps them for good.
pub fn retention_ms(metadata: &Metadata) -> i64 {
    get(metadata, RETENTION).map_or(7 * DAY_MS, |text| interval_ms(text).unwrap_or(i64::MAX))
}

/// `None` keeps the log for good, as does a value that cannot be read.
pub(crate) fn log_retention_ms(metadata: &Metadata) -> Option<i64> {
    let is_enabled = get(metadata, LOG_CLEANUP).is_none() || is_on(metadata, LOG_CLEANUP);
    get(metadata, LOG_RETENTION).map_or(Some(30 * DAY_MS), interval_ms).filter(|_| is_enabled)
}

/// `interval 1 week 2 days`
fn interval_ms(text: &str) -> Option<i64> {
    let lower = text.to_lowercase();
    let words: Vec<&str> = lower.split_whitespace().skip_while(|word| *word == "interval").collect();
    let part = |pair: &[&str]| {
        let unit = match pair.get(1)?.trim_end_matches('s') {
            "millisecond" => 1,
            "second" => 1000,
            "minute" => 60_000,
            "hour" => 3_600_000,
            "day" => DAY_MS,
            "week" => 7 * DAY_MS,
            _ => return None,
        };
        i64::from(pair[0].parse::<u32>().ok()?).checked_mul(unit)
    };
    words.chunks(2).map(part).reduce(|sum, part| sum?.checked_add(part?))?
}
