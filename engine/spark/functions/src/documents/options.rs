//! The options of a call, its second argument: a JSON object of texts by names in lower case.

use crate::call::Call;
use crate::error::{Result, engine};
use crate::formats::clock::{ISO_DATE, ISO_TIMESTAMP_NTZ, Patterns, iso_timestamp};
use crate::formats::options::flag;
use crate::time::interval::Units;
use crate::time::pattern::{ParserPolicy, Pattern};
use crate::time::{parse, zone::Zone};
use firesteel_spark_tree::{Condition, Options};

/// An invalid pattern is an error only where a value needs it.
type GivenPattern = std::result::Result<Option<Pattern>, Condition>;

pub(super) struct DocumentOptions {
    pub all: Options,
    pub zone: Zone,
    pub zone_id: String,
    /// The units of the intervals in the type that is read or written, in their order there.
    pub units: Vec<Units>,
    policy: ParserPolicy,
    date: GivenPattern,
    timestamp: GivenPattern,
    timestamp_ntz: GivenPattern,
    /// Whether a text that does not follow its pattern is read as a cast reads it.
    has_fallback: bool,
}

fn given(pattern: &GivenPattern) -> Result<Option<&Pattern>> {
    Ok(pattern.as_ref().map_err(Condition::clone)?.as_ref())
}

impl DocumentOptions {
    pub fn of(call: &Call<'_>) -> Result<Self> {
        let all: Options = serde_json::from_str(call.option(1)?.unwrap_or("{}"))
            .map_err(|error| engine(format!("the options of a function: {error}")))?;
        let zone_id = all.get("timezone").map_or(call.time_zone, String::as_str).to_owned();
        let (policy, locale) = (call.parser_policy, all.get("locale").map_or("en-US", String::as_str));
        let pattern = |name: &str, policy| {
            all.get(name).map(|text| Pattern::of_option(text, policy, locale)).transpose()
        };
        Ok(Self {
            zone: Zone::parse(&zone_id)?,
            zone_id,
            units: crate::text::read_units(call.option(2)?.unwrap_or_default()).collect(),
            policy,
            date: pattern("dateformat", policy),
            timestamp: pattern("timestampformat", policy),
            timestamp_ntz: pattern("timestampntzformat", ParserPolicy::Corrected),
            has_fallback: flag(&all, "enabledatetimeparsingfallback", policy == ParserPolicy::Legacy)?,
            all,
        })
    }

    /// The patterns as they are given.
    pub fn patterns(&self) -> Result<Patterns> {
        let now = std::time::SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as i64;
        let patterns = Patterns::of(&self.all, self.zone_id.clone(), now, self.policy);
        Ok(Patterns { infers_ntz: self.flag("preferstimestampntz", false)?, ..patterns })
    }

    pub fn fails_fast(&self) -> bool {
        self.text("mode").is_some_and(|mode| mode.eq_ignore_ascii_case("failfast"))
    }

    pub fn text(&self, name: &str) -> Option<&str> {
        self.all.get(name).map(String::as_str)
    }

    pub fn flag(&self, name: &str, default: bool) -> Result<bool> {
        Ok(flag(&self.all, name, default)?)
    }

    pub fn corrupt_column(&self) -> &str {
        self.text("columnnameofcorruptrecord").unwrap_or("_corrupt_record")
    }

    pub fn read_date(&self, text: &str) -> Result<Option<i32>> {
        let Some(pattern) = given(&self.date)? else { return Ok(parse::date(text)) };
        Ok(pattern.read_date(text)?.or_else(|| parse::date(text).filter(|_| self.has_fallback)))
    }

    pub fn read_timestamp(&self, text: &str) -> Result<Option<i64>> {
        let moment = match given(&self.timestamp)? {
            Some(pattern) => pattern
                .read(text, &self.zone)?
                .or_else(|| parse::timestamp(text).filter(|_| self.has_fallback)),
            None => parse::timestamp(text),
        };
        Ok(moment.map(|moment| moment.on_today(&self.zone).instant(&self.zone)))
    }

    pub fn read_timestamp_ntz(&self, text: &str) -> Result<Option<i64>> {
        let moment = match given(&self.timestamp_ntz)? {
            Some(pattern) => pattern.read(text, &Zone::UTC)?,
            None => parse::timestamp(text),
        };
        Ok(moment.filter(|moment| moment.zone.is_none() && !moment.only_time).map(|moment| moment.local))
    }

    /// The patterns that dates, timestamps and timestamps without a zone are written by.
    pub fn write_patterns(&self) -> Result<[Pattern; 3]> {
        let or = |pattern: &GivenPattern, default, policy| {
            pattern.clone()?.map_or_else(|| Pattern::of_option(default, policy, "en"), Ok)
        };
        Ok([
            or(&self.date, ISO_DATE, self.policy)?,
            or(&self.timestamp, iso_timestamp(self.policy), self.policy)?,
            or(&self.timestamp_ntz, ISO_TIMESTAMP_NTZ, ParserPolicy::Corrected)?,
        ])
    }
}
