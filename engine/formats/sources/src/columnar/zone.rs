//! Time zones as files name them, with the offsets that their writers have used.

use arrow::array::timezone::Tz;
use chrono::{DateTime, Datelike, NaiveDate, Offset, TimeZone};
use datafusion::common::exec_datafusion_err;
use datafusion::error::Result;

/// `java.util.TimeZone` knows no offset before 1900.
pub(super) const YEAR_1900: i64 = -2_208_988_800;
const YEAR_1800: i64 = -5_364_662_400;
/// The zone library has no daylight saving time from 2100 on. These 28 years have every calendar of a year.
const LAST_YEARS: std::ops::RangeInclusive<i32> = 2069..=2096;
const JANUARY_AND_JULY_2037: [i64; 2] = [2_115_590_400, 2_131_228_800];

/// Java's names of three letters that the zone database lacks, or has with another meaning.
const SHORT_NAMES: [(&str, &str); 28] = [
    ("ACT", "Australia/Darwin"),
    ("AET", "Australia/Sydney"),
    ("AGT", "America/Argentina/Buenos_Aires"),
    ("ART", "Africa/Cairo"),
    ("AST", "America/Anchorage"),
    ("BET", "America/Sao_Paulo"),
    ("BST", "Asia/Dhaka"),
    ("CAT", "Africa/Harare"),
    ("CNT", "America/St_Johns"),
    ("CST", "America/Chicago"),
    ("CTT", "Asia/Shanghai"),
    ("EAT", "Africa/Addis_Ababa"),
    ("ECT", "Europe/Paris"),
    ("IET", "America/Indiana/Indianapolis"),
    ("IST", "Asia/Kolkata"),
    ("JST", "Asia/Tokyo"),
    ("MIT", "Pacific/Apia"),
    ("NET", "Asia/Yerevan"),
    ("NST", "Pacific/Auckland"),
    ("PLT", "Asia/Karachi"),
    ("PNT", "America/Phoenix"),
    ("PRT", "America/Puerto_Rico"),
    ("PST", "America/Los_Angeles"),
    ("SST", "Pacific/Guadalcanal"),
    ("VST", "Asia/Ho_Chi_Minh"),
    ("EST", "America/Panama"),
    ("MST", "America/Phoenix"),
    ("HST", "Pacific/Honolulu"),
];

/// All times are seconds since 1970.
#[derive(Debug, Clone, Copy)]
pub enum Zone {
    Fixed(i64),
    Region(Tz),
}

impl Zone {
    /// As [`Self::find`], for the zone that a file names. No name is UTC.
    pub fn parse(name: &str) -> Result<Self> {
        let zone = if name.is_empty() { Some(Self::Fixed(0)) } else { Self::find(name) };
        zone.ok_or_else(|| exec_datafusion_err!("its time zone {name} is unknown"))
    }

    /// A region, one of Java's short names, or an offset such as `+08:00` and `GMT+8`.
    pub fn find(name: &str) -> Option<Self> {
        if matches!(name, "UTC" | "GMT" | "UT" | "Z" | "Etc/UTC") {
            return Some(Self::Fixed(0));
        }
        let name = SHORT_NAMES.iter().find(|(short, _)| *short == name).map_or(name, |(_, long)| long);
        let offset = ["UTC", "GMT", "UT"].iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name);
        match offset.split_at_checked(1)? {
            ("+", digits) => offset_seconds(digits).map(Self::Fixed),
            ("-", digits) => offset_seconds(digits).map(|seconds| Self::Fixed(-seconds)),
            _ => name.parse().ok().map(Self::Region),
        }
    }

    /// How far clocks are ahead of UTC at this instant.
    pub fn offset(&self, instant: i64) -> i64 {
        match self {
            Self::Fixed(offset) => *offset,
            Self::Region(region) => known_time(instant).map_or(0, |time| {
                region.offset_from_utc_datetime(&time.naive_utc()).fix().local_minus_utc().into()
            }),
        }
    }

    /// As `java.util.TimeZone` has it: before 1900, today's standard time and not local mean time.
    pub fn java_offset(&self, instant: i64) -> i64 {
        let [january, july] = JANUARY_AND_JULY_2037;
        if instant < YEAR_1900 { self.offset(january).min(self.offset(july)) } else { self.offset(instant) }
    }

    /// The instant at which clocks show `local`. Where they show it twice, the instant `near` decides.
    pub fn instant(&self, local: i64, near: i64) -> i64 {
        local.saturating_sub(self.offset(local.saturating_sub(self.offset(near))))
    }
}

/// `1`, `01:30`, `0130`, `01:30:15`
fn offset_seconds(digits: &str) -> Option<i64> {
    let parts: Vec<&str> = match digits.len() {
        4 | 6 if !digits.contains(':') => {
            (0..digits.len()).step_by(2).map(|at| digits.get(at..at + 2)).collect::<Option<_>>()?
        }
        _ => digits.split(':').collect(),
    };
    let part = |(part, seconds): (&&str, i64)| {
        let is_number = part.len() <= 2 && part.bytes().all(|byte| byte.is_ascii_digit());
        Some(part.parse::<i64>().ok().filter(|value| is_number && *value < 60)? * seconds)
    };
    let seconds = parts.iter().zip([3600, 60, 1]).map(part).sum::<Option<i64>>()?;
    (parts.len() <= 3 && seconds <= 18 * 3600).then_some(seconds)
}

/// A time with the same offset, in the years for which the zone library has it.
fn known_time(instant: i64) -> Option<DateTime<chrono::Utc>> {
    const SECONDS_OF_400_YEARS: i64 = 146_097 * 86_400;
    const YEAR_2400: i64 = 13_569_465_600;
    let instant = match instant < YEAR_2400 {
        true => instant.max(YEAR_1800),
        false => YEAR_2400 + (instant - YEAR_2400) % SECONDS_OF_400_YEARS,
    };
    let time = DateTime::from_timestamp(instant, 0)?;
    if time.year() <= *LAST_YEARS.end() {
        return Some(time);
    }
    let calendar = |year| NaiveDate::from_yo_opt(year, 1).map(|first| (first.weekday(), first.leap_year()));
    let wanted = calendar(time.year());
    time.with_year(LAST_YEARS.into_iter().find(|year| calendar(*year) == wanted)?)
}
