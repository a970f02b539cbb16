//! The options of Spark's Kafka source.

use crate::config::{ClientConfig, Role};
use crate::error::{Result, invalid};
use crate::offsets::{Offsets, TopicPartition};
use firesteel_types::Options;
use regex::Regex;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// What stands for the ends of a partition, in options as in Kafka's protocol.
pub(crate) const EARLIEST: i64 = -2;
pub(crate) const LATEST: i64 = -1;

#[derive(Debug, Clone)]
pub enum Subscription {
    Topics(BTreeSet<String>),
    /// As in Spark, it may match a part of a name.
    Pattern(Regex),
    Assign(BTreeSet<TopicPartition>),
}

impl Subscription {
    pub fn includes(&self, topic: &str) -> bool {
        match self {
            Self::Topics(topics) => topics.contains(topic),
            Self::Pattern(pattern) => pattern.is_match(topic),
            Self::Assign(partitions) => partitions.iter().any(|partition| partition.topic == topic),
        }
    }
}

/// As Spark's progress has it.
impl fmt::Display for Subscription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topics(topics) => write!(f, "Subscribe[{}]", listed(topics)),
            Self::Pattern(pattern) => write!(f, "SubscribePattern[{pattern}]"),
            Self::Assign(partitions) => write!(f, "Assign[{}]", listed(partitions)),
        }
    }
}

pub(crate) fn listed(all: impl IntoIterator<Item = impl ToString>) -> String {
    all.into_iter().map(|one| one.to_string()).collect::<Vec<_>>().join(", ")
}

/// Where a read begins or ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Position {
    Earliest,
    Latest,
    /// Of every partition. One may be -2 for the earliest and -1 for the latest.
    Offsets(Offsets),
    /// The first message at or after these milliseconds.
    Timestamp(i64),
    Timestamps(Offsets),
}

#[derive(Debug, Clone)]
pub struct KafkaReadOptions {
    pub client: ClientConfig,
    pub subscription: Subscription,
    pub start: Position,
    pub end: Position,
    /// Whether a partition without a message at or after the starting time begins at its end, instead of failing.
    pub starts_late_at_latest: bool,
    pub fails_on_data_loss: bool,
    pub includes_headers: bool,
    pub splits_min: Option<u64>,
    pub split_size_max: Option<u64>,
    /// How long a task waits for its next message.
    pub poll_timeout: Duration,
    pub offset_retries: u64,
    pub offset_retry_interval: Duration,
    pub offsets_per_trigger_max: Option<u64>,
    pub offsets_per_trigger_min: Option<u64>,
}

impl KafkaReadOptions {
    /// Takes those that it knows out of `options`, whose names are in lower case.
    pub fn take(
        options: &mut Options,
        is_stream: bool,
        read_file: &dyn Fn(&str) -> std::io::Result<Vec<u8>>,
        notices: &mut Vec<String>,
    ) -> Result<Self> {
        let mut client = ClientConfig::take(options, Role::Consumer, read_file, notices)?;
        let mut given = Given(options);
        if let (Some(prefix), Some("firesteel")) = (given.text("groupIdPrefix"), client.property("group.id"))
        {
            client.properties.insert("group.id".to_owned(), format!("{prefix}-firesteel"));
        }
        let (start, end) = (given.position("starting")?, given.position("ending")?);
        let has = |position: &Option<Position>, end: i64| match position {
            Some(Position::Offsets(offsets)) => offsets.0.values().any(|offset| *offset == end),
            other => *other == Some(if end == LATEST { Position::Latest } else { Position::Earliest }),
        };
        if is_stream && end.is_some() {
            return Err(invalid(
                "a stream has no ending offsets; use spark.read, or the trigger availableNow",
            ));
        }
        if !is_stream && (has(&start, LATEST) || has(&end, EARLIEST)) {
            return Err(invalid("spark.read can neither start at the latest offset nor end at the earliest"));
        }
        let mut per_trigger = |name| if is_stream { given.number(name, 1) } else { Ok(None) };
        let (most, least) = (per_trigger("maxOffsetsPerTrigger")?, per_trigger("minOffsetsPerTrigger")?);
        if least.zip(most).is_some_and(|(least, most)| least > most) {
            return Err(invalid("minOffsetsPerTrigger is more than maxOffsetsPerTrigger"));
        }
        Ok(Self {
            client,
            subscription: given.subscription()?,
            start: start.unwrap_or(if is_stream { Position::Latest } else { Position::Earliest }),
            end: end.unwrap_or(Position::Latest),
            starts_late_at_latest: given
                .choice("startingOffsetsByTimestampStrategy", ["error", "latest"])?
                .unwrap_or(false),
            fails_on_data_loss: given.flag("failOnDataLoss")?.unwrap_or(true),
            includes_headers: given.flag("includeHeaders")?.unwrap_or(false),
            splits_min: given.number("minPartitions", 1)?,
            split_size_max: given.number("maxRecordsPerPartition", 1)?,
            poll_timeout: Duration::from_millis(
                given.number("kafkaConsumer.pollTimeoutMs", 1)?.unwrap_or(120_000),
            ),
            offset_retries: given.number("fetchOffset.numRetries", 0)?.unwrap_or(3),
            offset_retry_interval: Duration::from_millis(
                given.number("fetchOffset.retryIntervalMs", 0)?.unwrap_or(1000),
            ),
            offsets_per_trigger_max: most,
            offsets_per_trigger_min: least,
        })
    }
}

pub(crate) fn check_topic(name: &str) -> Result<()> {
    let is_allowed = |b: u8| b.is_ascii_alphanumeric() || b"._-".contains(&b);
    match (1..=249).contains(&name.len()) && name.bytes().all(is_allowed) {
        true => Ok(()),
        false => Err(invalid(format!(
            "{name:?} is no topic's name: that has up to 249 letters, digits, dots, dashes and underscores"
        ))),
    }
}

struct Given<'a>(&'a mut Options);

impl Given<'_> {
    fn text(&mut self, name: &str) -> Option<String> {
        self.0.remove(&name.to_lowercase())
    }

    fn parsed<T>(
        &mut self,
        name: &str,
        wanted: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>> {
        let parse = |text: String| {
            parse(text.trim()).ok_or_else(|| invalid(format!("{name} is {text:?}, and has to be {wanted}")))
        };
        self.text(name).map(parse).transpose()
    }

    /// Whether it is the second of two words.
    fn choice(&mut self, name: &str, words: [&str; 2]) -> Result<Option<bool>> {
        self.parsed(name, &words.join(" or "), |text| {
            Some(words.iter().position(|word| word.eq_ignore_ascii_case(text))? == 1)
        })
    }

    fn flag(&mut self, name: &str) -> Result<Option<bool>> {
        self.choice(name, ["false", "true"])
    }

    fn number(&mut self, name: &str, least: u64) -> Result<Option<u64>> {
        self.parsed(name, &format!("a whole number from {least} on"), |text| {
            text.parse().ok().filter(|number| *number >= least)
        })
    }

    /// Of several, the time counts before the times by partition, and those before the offsets.
    fn position(&mut self, side: &str) -> Result<Option<Position>> {
        let json = |text: &str, least: i64| {
            Offsets::from_json(&serde_json::from_str::<Value>(text).ok()?)
                .filter(|all| all.0.values().all(|value| *value >= least))
        };
        let time = self.parsed(&format!("{side}Timestamp"), "milliseconds since 1970", |text| {
            text.parse().ok().filter(|ms| *ms >= 0).map(Position::Timestamp)
        })?;
        let times = self.parsed(
            &format!("{side}OffsetsByTimestamp"),
            r#"JSON such as {"orders":{"0":1700000000000}}"#,
            |text| json(text, 0).map(Position::Timestamps),
        )?;
        let wanted = r#"earliest, latest, or JSON such as {"orders":{"0":23,"1":-2}}"#;
        let offsets = self.parsed(&format!("{side}Offsets"), wanted, |text| {
            match text.to_ascii_lowercase().as_str() {
                "earliest" => Some(Position::Earliest),
                "latest" => Some(Position::Latest),
                _ => json(text, EARLIEST).map(Position::Offsets),
            }
        })?;
        Ok(time.or(times).or(offsets))
    }

    fn subscription(&mut self) -> Result<Subscription> {
        let topics = self.parsed("subscribe", "topics with commas between them", |text| {
            let topics = text.split(',').map(str::trim).filter(|topic| !topic.is_empty());
            Some(topics.map(str::to_owned).collect::<BTreeSet<_>>()).filter(|topics| !topics.is_empty())
        })?;
        let pattern = self.parsed("subscribePattern", "a regular expression without lookaround", |text| {
            Regex::new(text).ok().filter(|_| !text.is_empty())
        })?;
        let assigned = self.parsed("assign", r#"JSON such as {"orders":[0,1]}"#, |text| {
            let topics: BTreeMap<String, Vec<i32>> = serde_json::from_str(text).ok()?;
            let partitions = topics.iter().flat_map(|(topic, all)| {
                all.iter().map(|partition| TopicPartition { topic: topic.clone(), partition: *partition })
            });
            Some(partitions.collect::<BTreeSet<_>>()).filter(|partitions| !partitions.is_empty())
        })?;
        topics
            .iter()
            .flatten()
            .chain(assigned.iter().flatten().map(|one| &one.topic))
            .try_for_each(|topic| check_topic(topic))?;
        match (topics, pattern, assigned) {
            (Some(topics), None, None) => Ok(Subscription::Topics(topics)),
            (None, Some(pattern), None) => Ok(Subscription::Pattern(pattern)),
            (None, None, Some(partitions)) => Ok(Subscription::Assign(partitions)),
            _ => {
                Err(invalid("Kafka needs exactly one of the options subscribe, subscribePattern and assign"))
            }
        }
    }
}
