//! Values that have no type of their own.

use chrono::{DateTime, Local, NaiveDateTime, NaiveTime, TimeZone};
pub use firesteel_common::parse_duration;

/// Milliseconds since 1970.
pub fn parse_start(text: &str) -> Result<u64, String> {
    let ms = start_after(text.trim(), &Local::now()).and_then(|ms| ms.try_into().ok());
    ms.ok_or_else(|| "expected 02:30, \"2026-12-24 18:00\", 2026-12-24T18:00:00Z or +10m, and a time that this machine's clock shows".into())
}

fn start_after<Zone: TimeZone>(text: &str, now: &DateTime<Zone>) -> Option<i64> {
    let local =
        |time: NaiveDateTime| Some(now.timezone().from_local_datetime(&time).earliest()?.timestamp_millis());
    if let Some(delay) = text.strip_prefix('+') {
        return Some(now.timestamp_millis() + i64::try_from(parse_duration(delay).ok()?.as_millis()).ok()?);
    }
    if let Ok(time) = DateTime::parse_from_rfc3339(text) {
        return Some(time.timestamp_millis());
    }
    if let Ok(time) = text.parse::<NaiveTime>() {
        let days = now.date_naive().iter_days().take(3);
        return days.filter_map(|day| local(day.and_time(time))).find(|ms| *ms > now.timestamp_millis());
    }
    let (day, time) = text.split_once([' ', 'T']).unwrap_or((text, "00:00"));
    local(NaiveDateTime::new(day.parse().ok()?, time.parse().ok()?))
}

/// The bound is the master's.
pub fn parse_key(text: &str) -> Result<String, String> {
    match text.len() {
        1..=256 => Ok(text.to_owned()),
        _ => Err("expected 1 to 256 bytes".into()),
    }
}

pub fn parse_executor(text: &str) -> Result<u32, String> {
    text.strip_prefix("executor-")
        .unwrap_or(text)
        .parse()
        .map_err(|_| "expected the number of an executor, like 1".into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_start_is_the_next_time_that_the_clock_shows_it() {
        let at = |text: &str| DateTime::parse_from_rfc3339(text).unwrap();
        let now = at("2026-12-24T18:00:00+01:00");
        for (text, start) in [
            ("18:30", "2026-12-24T17:30:00Z"),
            ("02:30", "2026-12-25T01:30:00Z"),
            ("+10m", "2026-12-24T17:10:00Z"),
            ("2027-01-02 03:04", "2027-01-02T02:04:00Z"),
            ("2027-01-02", "2027-01-01T23:00:00Z"),
            ("2027-01-02T03:04:05Z", "2027-01-02T03:04:05Z"),
        ] {
            assert_eq!(start_after(text, &now), Some(at(start).timestamp_millis()), "{text}");
        }
        for bad in ["", "25:00", "tomorrow", "2027-02-30 01:00", "+"] {
            assert_eq!(start_after(bad, &now), None, "{bad}");
        }
    }

    #[test]
    fn a_key_is_neither_empty_nor_a_novel() {
        let key = |text: &str| parse_key(text).is_ok();
        assert!(key("k") && key(&"k".repeat(256)));
        assert!(!key("") && !key(&"k".repeat(257)));
    }

    #[test]
    fn times_are_read_as_people_write_them() {
        for (text, ms) in
            [("10m", 600_000), ("90s", 90_000), ("5", 5_000), ("1h30m", 5_400_000), ("250ms", 250)]
        {
            assert_eq!(parse_duration(text), Ok(Duration::from_millis(ms)), "{text}");
        }
        for bad in
            ["", "0", "m", "-1s", "1.5h", "10 m", "3 weeks", "99999999999999999999s", "18446744073709551615d"]
        {
            assert!(parse_duration(bad).is_err(), "{bad}");
        }
    }
}
