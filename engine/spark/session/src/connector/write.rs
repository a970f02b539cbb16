//! What a statement asks of a write. It is decided once, and each format says what it means without rows.

use super::Connector;
use crate::StatementContext;
use firesteel_spark_functions::formats::options::invalid;
use firesteel_spark_tree::{Condition, Expression, Options, Relation, SaveMode};

pub const OVERWRITE_MODE: &str = "partitionoverwritemode";

#[derive(Debug, Clone, PartialEq)]
pub enum WriteMode {
    ErrorIfExists,
    Ignore,
    Append,
    /// Replaces all rows, or those of the request's static partition.
    Overwrite,
    /// Of these, replaces the rows for which the condition holds.
    OverwriteWhere(Expression),
    /// Dynamic partition overwrite: replaces the partitions that get new rows.
    OverwritePartitions {
        /// False if only the session's setting asks for it.
        is_explicit: bool,
    },
}

impl WriteMode {
    pub fn save_mode(&self) -> SaveMode {
        match self {
            Self::ErrorIfExists => SaveMode::ErrorIfExists,
            Self::Ignore => SaveMode::Ignore,
            Self::Append => SaveMode::Append,
            Self::Overwrite | Self::OverwriteWhere(_) | Self::OverwritePartitions { .. } => {
                SaveMode::Overwrite
            }
        }
    }
}

/// How the columns of the rows find those of the table.
#[derive(Debug, Clone, PartialEq)]
pub enum ColumnMatch {
    /// `INSERT` and `insertInto`: the listed columns, or else all.
    ByPosition(Vec<String>),
    /// `INSERT … BY NAME` and `writeTo`. A missing column gets its default.
    ByName,
    /// `save`, `saveAsTable` and streams: by name, under the format's own rules for missing and new columns.
    Saved,
}

#[derive(Debug, Clone)]
pub struct WriteRequest {
    pub input: Relation,
    pub mode: WriteMode,
    pub columns: ColumnMatch,
    /// The values in `PARTITION (…)`, with the names as the table spells them.
    pub static_partition: Vec<(String, Expression)>,
    /// For a table that the write may create.
    pub partition_by: Vec<String>,
    /// As the user has given them.
    pub options: Options,
    /// It overwrites all rows, although the session asks for a dynamic overwrite.
    pub ignores_dynamic_mode: bool,
}

impl WriteRequest {
    pub fn saved(input: Relation, mode: WriteMode, partition_by: Vec<String>, options: Options) -> Self {
        Self {
            input,
            mode,
            columns: ColumnMatch::Saved,
            static_partition: Vec::new(),
            partition_by,
            options,
            ignores_dynamic_mode: false,
        }
    }

    pub fn is_by_name(&self) -> bool {
        !matches!(self.columns, ColumnMatch::ByPosition(_))
    }
}

impl StatementContext<'_> {
    /// What a save mode means with the options of a write and the settings of the session.
    pub fn write_mode(
        &self,
        connector: &dyn Connector,
        mode: SaveMode,
        options: &Options,
    ) -> Result<WriteMode, Condition> {
        let own_option = || options.get(connector.capabilities().overwrite_mode_option?);
        let explicit = options.get(OVERWRITE_MODE).or_else(own_option).map(String::as_str);
        let scope = explicit.or(self.setting("spark.sql.sources.partitionOverwriteMode")).unwrap_or("static");

        // Taken for static, a mistyped value would delete all other partitions.
        let overwrite = match scope.trim().to_lowercase().as_str() {
            "static" => WriteMode::Overwrite,
            "dynamic" => WriteMode::OverwritePartitions { is_explicit: explicit.is_some() },
            other => {
                return Err(invalid(format!(
                    "partitionOverwriteMode is {other}, and can be static or dynamic"
                )));
            }
        };

        Ok(match mode {
            SaveMode::ErrorIfExists => WriteMode::ErrorIfExists,
            SaveMode::Ignore => WriteMode::Ignore,
            SaveMode::Append => WriteMode::Append,
            SaveMode::Overwrite => overwrite,
        })
    }
}

/// For the writes in which Spark ignores the option. Following `static` would delete rows that Spark keeps.
pub fn without_static_mode(connector: &dyn Connector, options: &Options) -> Options {
    let keys = [Some(OVERWRITE_MODE), connector.capabilities().overwrite_mode_option];
    let mut options = options.clone();
    options.retain(|key, value| !(keys.contains(&Some(key)) && value.trim().eq_ignore_ascii_case("static")));
    options
}
