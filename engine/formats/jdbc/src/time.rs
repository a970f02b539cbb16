//! Dates and times as text, and wall clock times in the application's zone. All numbers are days or microseconds since 1970.

use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime, Timelike};
use firesteel_common::java_options::Jvm;
use firesteel_sources::columnar::Zone;
use std::collections::BTreeMap;

pub const SECOND: i64 = 1_000_000;
pub const DAY: i64 = 86_400 * SECOND;
/// The first and the last day of Spark's calendar: 0001-01-01 and 9999-12-31.
pub const FIRST_DAY: i64 = -719_162;
pub const LAST_DAY: i64 = 2_932_896;

pub fn zone(name: &str) -> Zone {
    Zone::find(name).unwrap_or(Zone::Fixed(0))
}

/// JDBC drivers take the zone of the task's JVM, whatever the session's is.
pub fn zone_of_drivers(settings: &BTreeMap<String, String>) -> Option<String> {
    Jvm::of_tasks(settings)
        .time_zone(settings)
        .or_else(|| settings.get("spark.sql.session.timeZone").cloned())
}

/// Whether clocks jump over this time in spring.
pub fn is_skipped(local: i64, zone: &Zone) -> bool {
    to_local(to_instant(local, zone), zone) != local
}

/// Of a time that clocks show twice, the later instant, as with Java's calendars and PostgreSQL.
pub fn to_instant(local: i64, zone: &Zone) -> i64 {
    let seconds = local.div_euclid(SECOND);
    let after = zone.offset(seconds.saturating_add(86_400));
    let offset = match zone.offset(seconds - after) == after {
        true => after,
        false => zone.offset(seconds.saturating_sub(86_400)),
    };
    local.saturating_sub(offset * SECOND)
}

pub fn to_local(instant: i64, zone: &Zone) -> i64 {
    instant.saturating_add(zone.offset(instant.div_euclid(SECOND)) * SECOND)
}

fn calendar(local: i64) -> Option<NaiveDateTime> {
    let is_known = (FIRST_DAY..=LAST_DAY).contains(&local.div_euclid(DAY));
    DateTime::from_timestamp_micros(local).filter(|_| is_known).map(|time| time.naive_utc())
}

/// `None` outside the years 1 to 9999.
pub fn date_text(days: i64) -> Option<String> {
    calendar(days.checked_mul(DAY)?).map(|time| time.date().to_string())
}

pub fn timestamp_text(local: i64) -> Option<String> {
    calendar(local).map(|time| time.to_string())
}

pub fn time_text(since_midnight: i64) -> Option<String> {
    calendar(since_midnight).map(|time| time.time().to_string())
}

pub fn of_parts(year: i32, month: u32, day: u32) -> Option<i64> {
    Some(NaiveDate::from_ymd_opt(year, month, day)?.and_time(NaiveTime::MIN).and_utc().timestamp_micros())
}

/// ISO's spellings, as SQLite's functions read them: the wall clock time, and its offset if the text has one.
pub fn parse(text: &str) -> Option<(i64, Option<i64>)> {
    let text = text.trim().replacen('T', " ", 1);
    if let Ok(time) = DateTime::parse_from_str(&text, "%Y-%m-%d %H:%M:%S%.f%#z") {
        let offset = i64::from(time.offset().local_minus_utc()) * SECOND;
        return Some((time.naive_local().and_utc().timestamp_micros(), Some(offset)));
    }
    let patterns = ["%Y-%m-%d %H:%M:%S%.f", "%Y-%m-%d %H:%M"];
    let local = patterns.iter().find_map(|pattern| NaiveDateTime::parse_from_str(&text, pattern).ok());
    let local = local.or_else(|| Some(text.parse::<NaiveDate>().ok()?.and_time(NaiveTime::MIN)));
    let of_day = |time: NaiveTime| {
        i64::from(time.num_seconds_from_midnight()) * SECOND + i64::from(time.nanosecond() / 1000)
    };
    let local = local.map(|time| time.and_utc().timestamp_micros()).or_else(|| text.parse().ok().map(of_day));
    local.map(|local| (local, None))
}
