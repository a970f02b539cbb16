//! Settings that are not ours: those of DataFusion and of `object_store`. Only the engine links them; a test there
//! (`engine/tests/engine/settings.rs`) compares these lists with them and writes the first one.

use super::values::within;
use std::fmt;

pub const DATAFUSION: &str = "datafusion.";
pub const STORE: &str = "firesteel.store.";
/// Before the name of a connection to a database, and one of its options: `firesteel.connection.bank.url`.
pub const CONNECTION: &str = "firesteel.connection.";

const DATAFUSION_OPTIONS: &str = include_str!("datafusion.txt");
const STORE_OPTIONS: &str = include_str!("store.txt");

/// What an option of DataFusion may be, as far as that is known without it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Values {
    Flag,
    /// A number from this one on.
    Number(u32),
    /// A whole one.
    Whole(u32),
    /// DataFusion itself will say.
    Any,
}

impl Values {
    fn read(text: &str) -> Self {
        match text.split_once(' ') {
            _ if text == "flag" => Self::Flag,
            Some(("number", least)) => least.parse().map_or(Self::Any, Self::Number),
            Some(("whole", least)) => least.parse().map_or(Self::Any, Self::Whole),
            _ => Self::Any,
        }
    }

    pub fn accepts(self, value: &str) -> bool {
        match self {
            Self::Flag => ["true", "false"].iter().any(|word| value.eq_ignore_ascii_case(word)),
            Self::Number(least) => within(value, f64::from(least)..=f64::MAX).is_some(),
            Self::Whole(least) => within(value, u64::from(least)..=u64::MAX).is_some(),
            Self::Any => true,
        }
    }

    pub fn example(self) -> &'static str {
        match self {
            Self::Flag => "true",
            _ => "8",
        }
    }
}

impl fmt::Display for Values {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Flag => f.write_str("true or false"),
            Self::Number(least) => write!(f, "a number from {least}"),
            Self::Whole(least) => write!(f, "a whole number from {least}"),
            Self::Any => f.write_str("a text"),
        }
    }
}

/// Names, and what each may be.
pub fn datafusion_options() -> impl Iterator<Item = (&'static str, Values)> {
    DATAFUSION_OPTIONS.lines().filter_map(|line| {
        let (name, values) = line.split_once(' ')?;
        Some((name, Values::read(values)))
    })
}

/// The beginnings of the options that say how a plan runs. The others concern DataFusion's own SQL, functions,
/// tables and writers, which only a Rust program reaches.
const TUNING: [&str; 24] = [
    "optimizer.",
    "execution.batch_size",
    "execution.coalesce_batches",
    "execution.enable_file_stream_work_stealing",
    "execution.enable_migration_aggregate",
    "execution.enforce_batch_size_in_joins",
    "execution.hash_join_buffering_capacity",
    "execution.max_spill_file_size_bytes",
    "execution.meta_fetch_concurrency",
    "execution.parquet.bloom_filter_on_read",
    "execution.parquet.enable_page_index",
    "execution.parquet.force_filter_selections",
    "execution.parquet.max_in_list_size",
    "execution.parquet.max_predicate_cache_size",
    "execution.parquet.pruning",
    "execution.parquet.pushdown_filters",
    "execution.parquet.reorder_filters",
    "execution.perfect_hash_join_",
    "execution.planning_concurrency",
    "execution.skip_partial_aggregation_",
    "execution.sort_",
    "execution.spill_compression",
    "execution.target_partitions",
    "execution.use_row_number_estimates_",
];

/// Whether an option of DataFusion has an effect on SQL and DataFrames.
pub fn tunes_queries(option: &str) -> bool {
    option.strip_prefix(DATAFUSION).is_some_and(|name| TUNING.iter().any(|known| name.starts_with(known)))
}

/// What has the effect, in SQL and DataFrames, of an option that does not [tune](tunes_queries) them.
pub(super) fn counterpart(option: &str) -> &'static str {
    match option {
        "datafusion.execution.time_zone" => "spark.sql.session.timeZone",
        "datafusion.execution.enable_ansi_mode" => "spark.sql.ansi.enabled",
        "datafusion.execution.parquet.compression" => "spark.sql.parquet.compression.codec",
        _ => "Spark's settings, or the options of the reader or writer,",
    }
}

/// In lower case, without [`STORE`].
pub fn store_options() -> impl Iterator<Item = &'static str> {
    STORE_OPTIONS.split_whitespace()
}

pub fn is_store_option(name: &str) -> bool {
    name.starts_with(crate::hadoop::STORE_OPTION)
        || store_options().any(|option| option.eq_ignore_ascii_case(name))
}
