//! How dates and times are written in files.

use crate::instants;
use crate::options;
use chrono::NaiveDateTime;
use firesteel_spark_functions::Session;
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_functions::time::{DAY, parse};
use firesteel_spark_tree::{Condition, Options};
use serde::{Deserialize, Serialize};

/// What the options say. Without a pattern, whatever a cast takes is taken.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Patterns {
    pub date: Option<String>,
    pub timestamp: Option<String>,
    pub timestamp_ntz: Option<String>,
    pub zone: String,
    /// The start of the query: `10:15` is a time of this day.
    pub now: i64,
}

impl Patterns {
    pub fn of(options: &Options, session: &Session) -> Result<Self, Condition> {
        for name in ["dateformat", "timestampformat", "timestampntzformat"] {
            if let Some(pattern) = options.get(name) {
                return Err(Condition::unsupported(format!(
                    "{name}={pattern} (to_date and to_timestamp of text are)"
                )));
            }
        }
        let zone = options::time_zone(options, session);
        if instants::zone(&zone).is_none() {
            return Err(options::invalid(format!("{zone} is no time zone")));
        }
        Ok(Self { date: None, timestamp: None, timestamp_ntz: None, zone, now: session.now })
    }

    pub fn clock(&self) -> Clock {
        let zone = instants::zone(&self.zone).unwrap_or(Zone::UTC);
        Clock { zone, midnight: zone.local(self.now).div_euclid(DAY) * DAY }
    }
}

/// Reads dates and times.
pub struct Clock {
    zone: Zone,
    /// When today began on its clocks.
    midnight: i64,
}

impl Clock {
    pub fn date(&self, text: &str) -> Option<i32> {
        parse::date(text)
    }

    pub fn instant(&self, text: &str) -> Option<i64> {
        let mut moment = parse::timestamp(text)?;
        moment.local += if moment.only_time { self.midnight } else { 0 };
        Some(moment.instant(&self.zone))
    }

    /// Without a zone, which the text may not have either.
    pub fn timestamp(&self, text: &str) -> Option<i64> {
        let moment = parse::timestamp(text)?;
        (moment.zone.is_none() && !moment.only_time).then_some(moment.local)
    }

    /// What a clock shows at an instant, and its distance to UTC in seconds; of a time without a zone itself.
    pub fn shown(&self, micros: i64, is_instant: bool) -> Option<(NaiveDateTime, Option<i32>)> {
        let offset = is_instant.then(|| self.zone.offset(micros));
        let time = instants::clock(micros.checked_add(offset.unwrap_or(0))?)?;
        Some((time, offset.map(|micros| (micros / 1_000_000) as i32)))
    }
}
