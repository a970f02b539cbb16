//! The settings `…RebaseModeInWrite`. Files are always written in the Gregorian calendar, so other modes refuse the values that differ.

use crate::Files;
use crate::scan::Kind;
use crate::typed::Typed;
use arrow::array::{Array, RecordBatch};
use arrow::datatypes::DataType;
use datafusion::error::{DataFusionError, Result};
use firesteel_sources::columnar::{Rebase, map_leaves};
use firesteel_spark_tree::Condition;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The errors for old values, where there are any.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct OldValues {
    dates: Option<String>,
    timestamps: Option<String>,
}

impl OldValues {
    pub fn of(kind: Kind, files: &Files<'_>) -> Self {
        // Each has a former name, which jobs for Spark 3 use.
        let dates = match kind {
            Kind::Parquet => [
                "spark.sql.parquet.datetimeRebaseModeInWrite",
                "spark.sql.legacy.parquet.datetimeRebaseModeInWrite",
            ],
            Kind::Typed(Typed::Avro) => [
                "spark.sql.avro.datetimeRebaseModeInWrite",
                "spark.sql.legacy.avro.datetimeRebaseModeInWrite",
            ],
            _ => return Self::default(),
        };
        let int96 =
            ["spark.sql.parquet.int96RebaseModeInWrite", "spark.sql.legacy.parquet.int96RebaseModeInWrite"];
        let unit = files.settings.get("spark.sql.parquet.outputTimestampType");
        let is_int96 = kind == Kind::Parquet && unit.is_none_or(|unit| unit.eq_ignore_ascii_case("INT96"));
        let timestamps = if is_int96 { int96 } else { dates };
        let refusal = |keys: [&str; 2], values: &str| {
            let (key, mode) = keys.into_iter().find_map(|key| Some((key, files.settings.get(key)?)))?;
            let condition = match mode.trim().to_uppercase().as_str() {
                "LEGACY" => Condition::unsupported(format!("writing {values} with {key}=LEGACY"))
                    .instead("CORRECTED, for readers other than Spark 2 and old Hive"),
                "EXCEPTION" => Condition::new(
                    "INCONSISTENT_BEHAVIOR_CROSS_VERSION.WRITE_ANCIENT_DATETIME",
                    "42K0B",
                    format!(
                        "old readers take {values} for other ones; {key}=CORRECTED writes them all the same"
                    ),
                ),
                _ => return None,
            };
            Some(condition.carried())
        };
        Self {
            dates: refusal(dates, "dates before 1582-10-15"),
            timestamps: refusal(timestamps, "timestamps before 1900"),
        }
    }

    pub fn check(&self, rows: &RecordBatch) -> Result<()> {
        for column in rows.columns().iter().filter(|_| self.dates.is_some() || self.timestamps.is_some()) {
            map_leaves(column, &mut |leaf| match (leaf.data_type(), &self.dates, &self.timestamps) {
                (DataType::Date32, Some(error), _) | (DataType::Timestamp(_, Some(_)), _, Some(error)) => {
                    Rebase::Refuse.apply(leaf).map_err(|_| DataFusionError::Execution(error.clone()))
                }
                _ => Ok(Arc::clone(leaf)),
            })?;
        }
        Ok(())
    }
}
