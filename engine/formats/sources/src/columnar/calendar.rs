//! Rebasing: Spark 2, Hive and Java's ORC writer count days before 15 October 1582 in the Julian calendar, and Arrow counts all days in
//! the Gregorian one. A rebased value shows the date and time that its writer was given.

use super::zone::{YEAR_1900, Zone};
use arrow::array::{Array, ArrayRef, AsArray};
use arrow::compute::{cast, min};
use arrow::datatypes::{DataType, Date32Type, Int64Type, TimeUnit};
use datafusion::common::exec_err;
use datafusion::error::Result;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// 15 October 1582.
const FIRST_GREGORIAN_DAY: i64 = -141_427;
const DAY_SECONDS: i64 = 86_400;

/// What old dates mean in a file that does not name its writer. The names are Spark's.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RebaseMode {
    #[default]
    Corrected,
    Legacy,
    Exception,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CalendarOptions {
    pub datetime: RebaseMode,
    pub int96: RebaseMode,
    /// The writer's zone where a file does not name it. Empty is UTC.
    pub zone: String,
}

/// How a column is stored. Timestamps without a zone are never rebased.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stored {
    Date,
    Timestamp,
    Int96,
}

impl CalendarOptions {
    /// What such a column of a Parquet or Avro file needs. `metadata` looks a key up in the file's footer or header.
    pub fn rebase<'a>(&self, stored: Stored, metadata: impl Fn(&str) -> Option<&'a str>) -> Option<Rebase> {
        let (marker, first_gregorian, mode) = match stored {
            Stored::Date | Stored::Timestamp => ("org.apache.spark.legacyDateTime", "3.0.0", self.datetime),
            Stored::Int96 => ("org.apache.spark.legacyINT96", "3.1.0", self.int96),
        };
        // Hive's keys: one for Parquet, where only dates are Julian, and one for Avro.
        let of_hive = metadata("writer.date.proleptic").filter(|_| stored == Stored::Date);
        if let Some(is_proleptic) = of_hive.or_else(|| metadata("writer.proleptic")) {
            return (is_proleptic == "false").then(|| Rebase::Julian { zone: String::new() });
        }
        let major_and_minor = |version: &str| -> Vec<u32> {
            version.split('.').take(2).map_while(|part| part.parse().ok()).collect()
        };
        let mode = match metadata("org.apache.spark.version").map(major_and_minor) {
            _ if metadata(marker).is_some() => RebaseMode::Legacy,
            Some(version) if version < major_and_minor(first_gregorian) => RebaseMode::Legacy,
            Some(_) => RebaseMode::Corrected,
            None => mode,
        };
        let zone = metadata("org.apache.spark.timeZone").unwrap_or(&self.zone).to_owned();
        match mode {
            RebaseMode::Corrected => None,
            RebaseMode::Legacy => Some(Rebase::Julian { zone }),
            RebaseMode::Exception => Some(Rebase::Refuse),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Rebase {
    Julian {
        zone: String,
    },
    /// Values that depend on the calendar are an error.
    Refuse,
}

impl Rebase {
    /// Whether a column of this type, whose smallest stored value is `min`, has a value that depends on the calendar.
    pub fn may_change(data_type: &DataType, min: i64) -> bool {
        match data_type {
            DataType::Date32 => min < FIRST_GREGORIAN_DAY,
            DataType::Timestamp(unit, _) => min.div_euclid(per_second(*unit)) < YEAR_1900,
            _ => false,
        }
    }

    /// Rebases dates or timestamps.
    pub fn apply(&self, array: &ArrayRef) -> Result<ArrayRef> {
        let numbers = cast(array, &DataType::Int64)?;
        let numbers = numbers.as_primitive::<Int64Type>();
        if !min(numbers).is_some_and(|min| Self::may_change(array.data_type(), min)) {
            return Ok(Arc::clone(array));
        }
        let Self::Julian { zone } = self else {
            return exec_err!(
                "it has dates before 1582-10-15 or timestamps before 1900, and does not say in which calendar\nhint: set the option \
                 datetimeRebaseMode or int96RebaseMode to LEGACY for files of Spark 2 or Hive, and to CORRECTED for others"
            );
        };
        let DataType::Timestamp(unit, _) = array.data_type() else {
            let days = array.as_primitive::<Date32Type>();
            return Ok(Arc::new(days.unary::<_, Date32Type>(|day| gregorian_day(day.into()) as i32)));
        };
        let (zone, per_second) = (Zone::parse(zone)?, per_second(*unit));
        let rebased = numbers.unary::<_, Int64Type>(|value| match value.div_euclid(per_second) {
            YEAR_1900.. => value,
            stored => {
                let local = gregorian_seconds(stored.saturating_add(zone.java_offset(stored)));
                let shift = zone.instant(local, local).saturating_sub(stored);
                value.saturating_add(shift.saturating_mul(per_second))
            }
        });
        Ok(cast(&rebased, array.data_type())?)
    }
}

fn per_second(unit: TimeUnit) -> i64 {
    match unit {
        TimeUnit::Second => 1,
        TimeUnit::Millisecond => 1_000,
        TimeUnit::Microsecond => 1_000_000,
        TimeUnit::Nanosecond => 1_000_000_000,
    }
}

/// The day whose Gregorian date is the Julian date of `day`. A 29 February that only the Julian calendar has becomes 1 March.
pub fn gregorian_day(day: i64) -> i64 {
    /// 1 March of the Julian year 0. Years that begin in March end with their leap day.
    const MARCH_OF_YEAR_0: i64 = -719_470;
    if day >= FIRST_GREGORIAN_DAY {
        return day;
    }
    let year = (day.saturating_sub(MARCH_OF_YEAR_0).saturating_mul(4).saturating_add(3)).div_euclid(1461);
    // The calendars agree from March 200 to February 300, and move apart by a day in three centuries of four.
    day.saturating_sub(year.div_euclid(100) - year.div_euclid(400) - 2)
}

/// The same for a local time, in seconds.
pub fn gregorian_seconds(local: i64) -> i64 {
    let day = gregorian_day(local.div_euclid(DAY_SECONDS));
    day.saturating_mul(DAY_SECONDS).saturating_add(local.rem_euclid(DAY_SECONDS))
}
