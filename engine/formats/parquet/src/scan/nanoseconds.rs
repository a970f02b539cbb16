//! Timestamps in nanoseconds. Spark refuses them all; here they are read as long as no digit is lost.

use arrow::array::{ArrayRef, AsArray};
use arrow::datatypes::{DataType, TimeUnit, TimestampNanosecondType};
use datafusion::error::{DataFusionError, Result};
use firesteel_types::Condition;
use std::sync::Arc;

pub fn are_cut(stored: &DataType, wanted: &DataType) -> bool {
    matches!(
        (stored, wanted),
        (DataType::Timestamp(TimeUnit::Nanosecond, _), DataType::Timestamp(TimeUnit::Microsecond, _))
    )
}

pub fn checked(times: &ArrayRef) -> Result<ArrayRef> {
    if times.as_primitive::<TimestampNanosecondType>().iter().flatten().all(|nanos| nanos % 1000 == 0) {
        return Ok(Arc::clone(times));
    }

    let message = "a Parquet file has times with nanoseconds, and a timestamp holds microseconds; \
                   spark.sql.legacy.parquet.nanosAsLong=true reads them as BIGINT";
    let condition = Condition::new("PARQUET_TYPE_ILLEGAL", "42846", message)
        .with("parquetType", "INT64 (TIMESTAMP(NANOS))");
    Err(DataFusionError::Execution(condition.carried()))
}
