//! How dates and times are written in CSV, JSON and XML.

use super::locale::Locale;
use super::options::flag;
use crate::time::pattern::{ParserPolicy, Pattern};
use crate::time::zone::Zone;
use crate::time::{DAY, parse};
use firesteel_spark_tree::{Condition, Options};
use serde::{Deserialize, Serialize};

pub(crate) const ISO_DATE: &str = "yyyy-MM-dd";
pub(crate) const ISO_TIMESTAMP_NTZ: &str = "yyyy-MM-dd'T'HH:mm:ss.SSS";

/// The default pattern of timestamps. Offsets from before standard time have seconds, which the legacy formatter lacks.
pub(crate) fn iso_timestamp(policy: ParserPolicy) -> &'static str {
    match policy {
        ParserPolicy::Legacy => "yyyy-MM-dd'T'HH:mm:ss.SSSXXX",
        _ => "yyyy-MM-dd'T'HH:mm:ss.SSSXXXXX",
    }
}

/// What the options say. Without a pattern, whatever a cast takes is taken.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Patterns {
    pub date: Option<String>,
    pub timestamp: Option<String>,
    pub timestamp_ntz: Option<String>,
    pub zone: String,
    /// The start of the query: `10:15` is a time of this day.
    pub now: i64,
    pub policy: ParserPolicy,
    pub locale: Locale,
    /// Whether a date that misses its pattern is read as a cast reads it.
    pub date_falls_back: bool,
    pub timestamp_falls_back: bool,
    /// Whether a column is inferred to be one of dates.
    pub prefers_date: bool,
    /// Whether timestamps without a zone are inferred as `timestamp_ntz`.
    pub infers_ntz: bool,
}

impl Patterns {
    /// The options as they are given, which is how writers take them.
    pub fn of(options: &Options, zone: String, now: i64, policy: ParserPolicy) -> Self {
        Self {
            date: options.get("dateformat").cloned(),
            timestamp: options.get("timestampformat").cloned(),
            timestamp_ntz: options.get("timestampntzformat").cloned(),
            zone,
            now,
            policy,
            locale: Locale::of(options),
            ..Self::default()
        }
    }

    /// `setting` is the session's default for the option `enableDateTimeParsingFallback`.
    pub fn for_json(self, options: &Options, setting: Option<bool>) -> Result<Self, Condition> {
        let is_legacy = self.policy == ParserPolicy::Legacy;
        let falls_back = |pattern: &Option<String>| {
            flag(options, "enabledatetimeparsingfallback", setting.unwrap_or(is_legacy || pattern.is_none()))
        };

        Ok(Self {
            date_falls_back: falls_back(&self.date)?,
            timestamp_falls_back: falls_back(&self.timestamp)?,
            date: self.date.or_else(|| is_legacy.then(|| ISO_DATE.to_owned())),
            timestamp: self.timestamp.or_else(|| is_legacy.then(|| iso_timestamp(self.policy).to_owned())),
            ..self
        })
    }

    pub fn for_csv(self, options: &Options, setting: Option<bool>) -> Result<Self, Condition> {
        // The legacy parser takes anything that begins with a date for one.
        let prefers_date = flag(options, "preferdate", true)? && self.policy != ParserPolicy::Legacy;
        let read = self.for_json(options, setting)?;
        Ok(Self {
            prefers_date,
            date: read.date.or_else(|| prefers_date.then(|| ISO_DATE.to_owned())),
            ..read
        })
    }

    pub fn for_xml(self, options: &Options) -> Result<Self, Condition> {
        Ok(Self { date_falls_back: false, timestamp_falls_back: false, ..self.for_csv(options, None)? })
    }

    pub fn clock(&self) -> Clock {
        let compiled = |text: &Option<String>, policy| {
            text.as_ref().map(|text| Pattern::of_option(text, policy, &self.locale.tag))
        };
        let guard = |text| {
            let is_guarded = self.policy == ParserPolicy::Exception;
            is_guarded.then(|| Pattern::of_option(text, self.policy, "en").ok()).flatten()
        };
        let ntz_policy = Some(self.policy).filter(|policy| *policy != ParserPolicy::Legacy);

        Clock {
            zone: Zone::find(&self.zone).unwrap_or(Zone::UTC),
            zone_name: self.zone.clone(),
            now: self.now,
            policy: self.policy,
            date: compiled(&self.date, self.policy),
            timestamp: compiled(&self.timestamp, self.policy),
            timestamp_ntz: compiled(&self.timestamp_ntz, ntz_policy.unwrap_or_default()),
            date_guard: guard(ISO_DATE),
            timestamp_guard: guard("yyyy-MM-dd HH:mm:ss"),
            date_falls_back: self.date_falls_back,
            timestamp_falls_back: self.timestamp_falls_back,
        }
    }
}

/// As in Spark, an invalid pattern is an error only for a value that needs it.
type Compiled = Option<Result<Pattern, Condition>>;

fn usable(pattern: &Compiled) -> Result<Option<&Pattern>, Condition> {
    pattern.as_ref().map(|pattern| pattern.as_ref().map_err(Clone::clone)).transpose()
}

/// Fails for a text that only the legacy parser reads.
fn guarded<T>(guard: &Option<Pattern>, text: &str) -> Result<Option<T>, Condition> {
    guard.as_ref().map_or(Ok(()), |guard| guard.check_legacy(text, None)).map(|()| None)
}

/// Reads and writes dates and times. A text that does not fit gives `None`.
pub struct Clock {
    pub zone: Zone,
    zone_name: String,
    now: i64,
    policy: ParserPolicy,
    date: Compiled,
    timestamp: Compiled,
    timestamp_ntz: Compiled,
    /// What the policy `EXCEPTION` has the legacy parser try where there is no pattern.
    date_guard: Option<Pattern>,
    timestamp_guard: Option<Pattern>,
    pub(super) date_falls_back: bool,
    timestamp_falls_back: bool,
}

impl Clock {
    #[inline]
    pub fn date(&self, text: &str) -> Result<Option<i32>, Condition> {
        match self.exact_date(text) {
            Ok(Some(days)) => Ok(Some(days)),
            _ if self.date_falls_back
                && let Some(days) = parse::date(&text.replace("GMT", "")) =>
            {
                Ok(Some(days))
            }
            missed => missed,
        }
    }

    #[inline]
    fn exact_date(&self, text: &str) -> Result<Option<i32>, Condition> {
        match usable(&self.date)? {
            Some(pattern) => pattern.read_date(text),
            None => parse::date(text).map_or_else(|| guarded(&self.date_guard, text), |days| Ok(Some(days))),
        }
    }

    #[inline]
    pub fn instant(&self, text: &str) -> Result<Option<i64>, Condition> {
        let fallback = || self.timestamp_falls_back.then(|| self.cast_instant(&text.replace("GMT", "")))?;
        match self.exact_instant(text) {
            Ok(Some(micros)) => Ok(Some(micros)),
            missed => fallback().map_or(missed, |micros| Ok(Some(micros))),
        }
    }

    #[inline]
    fn exact_instant(&self, text: &str) -> Result<Option<i64>, Condition> {
        match usable(&self.timestamp)? {
            Some(pattern) => Ok(pattern.read(text, &self.zone)?.map(|moment| moment.instant(&self.zone))),
            None if let Some(micros) = self.cast_instant(text) => Ok(Some(micros)),
            None => guarded(&self.timestamp_guard, text),
        }
    }

    fn cast_instant(&self, text: &str) -> Option<i64> {
        let mut moment = parse::timestamp(text)?;
        if moment.only_time {
            moment.local += moment.zone.unwrap_or(self.zone).local(self.now).div_euclid(DAY) * DAY;
        }
        Some(moment.instant(&self.zone))
    }

    /// Without a zone, which the text may not have either.
    pub fn timestamp(&self, text: &str) -> Result<Option<i64>, Condition> {
        let pattern = usable(&self.timestamp_ntz)?;
        let moment = match pattern {
            Some(pattern) => pattern.read(text, &Zone::UTC)?,
            None => parse::timestamp(text),
        };
        match moment.filter(|moment| moment.zone.is_none() && !moment.only_time) {
            None if pattern.is_none() => guarded(&self.timestamp_guard, text),
            moment => Ok(moment.map(|moment| moment.local)),
        }
    }

    /// Inference fails for a pattern of timestamps that cannot be parsed by, whether or not a value needs it.
    pub fn check_timestamp_pattern(&self) -> Result<(), Condition> {
        usable(&self.timestamp)?.map_or(Ok(()), Pattern::check_readable)
    }

    /// The same, and that of timestamps without a zone.
    pub fn check_timestamp_patterns(&self) -> Result<(), Condition> {
        self.check_timestamp_pattern()?;
        usable(&self.timestamp_ntz)?.map_or(Ok(()), Pattern::check_readable)
    }

    /// For inference, which never falls back to a cast.
    pub fn is_date(&self, text: &str) -> bool {
        matches!(self.exact_date(text), Ok(Some(_)))
    }

    pub fn is_instant(&self, text: &str) -> bool {
        matches!(self.exact_instant(text), Ok(Some(_)))
    }

    pub fn is_timestamp(&self, text: &str) -> bool {
        matches!(self.timestamp(text), Ok(Some(_)))
    }

    pub fn date_pattern(&self) -> Result<Option<&Pattern>, Condition> {
        usable(&self.date)
    }

    /// Appends the text of microseconds.
    pub fn timestamp_writer(&self, is_instant: bool) -> Result<impl Fn(i64, &mut String), Condition> {
        let (given, default, zone, zone_name) = match is_instant {
            true => (&self.timestamp, iso_timestamp(self.policy), self.zone, self.zone_name.as_str()),
            false => (&self.timestamp_ntz, ISO_TIMESTAMP_NTZ, Zone::UTC, "UTC"),
        };
        let pattern = given.clone().unwrap_or_else(|| Pattern::parse(default))?;
        Ok(move |micros, out: &mut String| pattern.write(micros, &zone, zone_name, out))
    }
}
