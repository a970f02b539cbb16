//! Time zones by the names that Spark takes, in microseconds. The file readers' zone, in seconds, has the names and the rules.

use super::{DAY, SECOND, civil, pattern_write::write_offset};
use arrow::array::timezone::Tz;
use firesteel_sources::columnar::Zone as FileZone;
use firesteel_spark_tree::Condition;

#[derive(Debug, Clone, Copy)]
pub enum Zone {
    /// Microseconds east of Greenwich.
    Fixed(i64),
    Named(Tz),
}

impl Zone {
    pub const UTC: Self = Self::Fixed(0);

    pub fn parse(name: &str) -> Result<Self, Condition> {
        Self::find(name).ok_or_else(|| {
            Condition::new("INVALID_TIMEZONE", "22009", format!("there is no time zone {name}"))
                .with("timeZone", name)
                .raised_as("org.apache.spark.SparkDateTimeException")
        })
    }

    pub fn find(name: &str) -> Option<Self> {
        Some(match FileZone::find(name.trim_matches(|c| c <= ' '))? {
            FileZone::Fixed(seconds) => Self::Fixed(seconds * SECOND),
            FileZone::Region(region) => Self::Named(region),
        })
    }

    /// What Java calls this zone, which was found by `name`: `America/Los_Angeles` for `PST`, `GMT+01:00` for `GMT+1`.
    pub(crate) fn id(&self, name: &str) -> String {
        match (self, name.find(['+', '-'])) {
            (Self::Named(region), _) => region.to_string(),
            (Self::Fixed(0), Some(at @ 1..)) => name[..at].to_owned(),
            (Self::Fixed(0), None) => name.to_owned(),
            (Self::Fixed(offset), at) => {
                let mut id = name[..at.unwrap_or(0)].to_owned();
                write_offset('X', 5, offset / SECOND, &mut id);
                id
            }
        }
    }

    /// Microseconds east of Greenwich at an instant.
    #[inline]
    pub fn offset(&self, instant: i64) -> i64 {
        match self {
            Self::Fixed(offset) => *offset,
            Self::Named(region) => FileZone::Region(*region).offset(instant.div_euclid(SECOND)) * SECOND,
        }
    }

    /// The offset without summer time.
    pub(crate) fn standard_offset(&self, year: i64) -> i64 {
        let in_month = |month| self.offset(civil::days(year, month, 15).saturating_mul(DAY));
        in_month(1).min(in_month(7))
    }

    /// As `java.util.TimeZone` has it, which knows no local mean time.
    pub(super) fn legacy_offset(&self, instant: i64) -> i64 {
        match self {
            Self::Fixed(offset) => *offset,
            Self::Named(region) => FileZone::Region(*region).java_offset(instant.div_euclid(SECOND)) * SECOND,
        }
    }

    /// What clocks show at an instant, as microseconds since 1970.
    #[inline]
    pub fn local(&self, instant: i64) -> i64 {
        instant.saturating_add(self.offset(instant))
    }

    /// The instant at which clocks show this. Twice shown: the first; never, because clocks went forward: as if they had not.
    #[inline]
    pub fn instant(&self, local: i64) -> i64 {
        match self {
            Self::Fixed(offset) => local.saturating_sub(*offset),
            Self::Named(_) => self.instant_in_region(local),
        }
    }

    fn instant_in_region(&self, local: i64) -> i64 {
        let before = self.offset(local.saturating_sub(DAY));
        let after = self.offset(local.saturating_add(DAY));
        let early = local.saturating_sub(before.max(after));
        let late = local.saturating_sub(before.min(after));
        if early == late || self.local(early) == local {
            early
        } else if self.local(late) == local {
            late
        } else {
            local.saturating_sub(before)
        }
    }

    /// As [`Self::instant`], but a time that is shown twice keeps the offset that the zone has at `near`.
    pub(crate) fn instant_near(&self, local: i64, near: i64) -> i64 {
        let kept = local.saturating_sub(self.offset(near));
        if self.local(kept) == local { kept } else { self.instant(local) }
    }
}
