//! What the driver asks the brokers: partitions and their offsets. Calls block.

use crate::client::{CONSUMERS, Consumer, ask};
use crate::config::ClientConfig;
use crate::error::{Result, data_loss, failure, invalid, other};
use crate::offsets::{OffsetRange, Offsets, TopicPartition};
use crate::options::{EARLIEST, KafkaReadOptions, LATEST, Position, Subscription, listed};
use crate::read::fetch::Fetch;
use firesteel_types::Condition;
use rdkafka::consumer::Consumer as _;
use rdkafka::error::{KafkaError, RDKafkaErrorCode as Code};
use rdkafka::{Message, Offset, TopicPartitionList};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// Of all messages of a sample.
const SAMPLE_BYTES_MAX: usize = 64 << 20;

/// The ranges of a read, and notices of what it goes on without.
pub struct Planned {
    pub ranges: Vec<OffsetRange>,
    pub notices: Vec<String>,
}

impl KafkaReadOptions {
    fn with_consumer<T>(&self, work: impl FnOnce(&Consumer) -> Result<T>) -> Result<T> {
        let consumer = CONSUMERS.take(&self.client)?;
        work(&consumer).inspect(|_| CONSUMERS.put(&self.client, consumer))
    }

    /// Those that exist of the subscribed ones.
    fn partitions(&self) -> Result<BTreeSet<TopicPartition>> {
        let of =
            |topic: Option<&str>| self.with_consumer(|consumer| partitions(&self.client, consumer, topic));
        let of_all = |topics: BTreeSet<&str>| -> Result<BTreeSet<_>> {
            topics.into_iter().try_fold(BTreeSet::new(), |all, topic| Ok(&all | &of(Some(topic))?))
        };
        Ok(match &self.subscription {
            Subscription::Topics(topics) => of_all(topics.iter().map(String::as_str).collect())?,
            Subscription::Assign(wanted) => {
                &of_all(wanted.iter().map(|one| one.topic.as_str()).collect())? & wanted
            }
            Subscription::Pattern(pattern) => {
                let is_internal = |topic: &str| {
                    ["__consumer_offsets", "__share_group_state", "__transaction_state"].contains(&topic)
                };
                of(None)?
                    .into_iter()
                    .filter(|one| pattern.is_match(&one.topic) && !is_internal(&one.topic))
                    .collect()
            }
        })
    }

    /// A mistyped topic must not look like an empty one.
    fn check_found(&self, found: &BTreeSet<TopicPartition>) -> Result<()> {
        let has_topic = |topic: &&String| found.iter().any(|one| one.topic == **topic);
        let missing = match &self.subscription {
            Subscription::Topics(topics) => {
                topics.iter().find(|topic| !has_topic(topic)).map(|topic| (topic, format!("topic {topic}")))
            }
            Subscription::Assign(wanted) => {
                wanted.difference(found).next().map(|one| (&one.topic, format!("partition {one}")))
            }
            Subscription::Pattern(_) => None,
        };
        let Some((topic, what)) = missing else { return Ok(()) };
        let all = self.with_consumer(|consumer| partitions(&self.client, consumer, None))?;
        let near = firesteel_common::nearest(topic, all.iter().map(|one| one.topic.as_str()))
            .filter(|near| near != topic);
        let hint = near.map_or("create it first".to_owned(), |near| format!("did you mean {near}?"));
        Err(failure(
            "KAFKA_TOPIC_NOT_FOUND",
            "42P01",
            format!("Kafka at {} has no {what}; {hint}", self.client.servers()),
        ))
    }

    /// `queries` are times or ends. A time after the last message gives [`LATEST`].
    fn list(&self, queries: impl IntoIterator<Item = (TopicPartition, i64)>) -> Result<Offsets> {
        let queries = Offsets(queries.into_iter().collect());
        self.with_consumer(|consumer| list_offsets(&self.client, consumer, &queries))
    }

    fn ends(&self, partitions: &BTreeSet<TopicPartition>, end: i64) -> Result<Offsets> {
        self.list(partitions.iter().map(|partition| (partition.clone(), end)))
    }

    fn resolve(
        &self,
        position: &Position,
        partitions: &BTreeSet<TopicPartition>,
        late_is_latest: bool,
    ) -> Result<Offsets> {
        let mut offsets = match position {
            Position::Earliest => return self.ends(partitions, EARLIEST),
            Position::Latest => return self.ends(partitions, LATEST),
            Position::Offsets(given) | Position::Timestamps(given) if !given.0.keys().eq(partitions) => {
                return Err(invalid(format!(
                    "offsets or times are given for [{}], and have to be for all of [{}]; an offset of -2 is the earliest, and -1 the latest",
                    listed(given.0.keys()),
                    listed(partitions)
                )));
            }
            Position::Offsets(given) => given.clone(),
            Position::Timestamps(times) => self.list(times.0.clone())?,
            Position::Timestamp(ms) => self.ends(partitions, *ms)?,
        };
        let open: Vec<_> = offsets.0.clone().into_iter().filter(|(_, offset)| *offset < 0).collect();
        if let Some((partition, _)) =
            open.first().filter(|_| !late_is_latest && !matches!(position, Position::Offsets(_)))
        {
            return Err(invalid(format!(
                "{partition} has no message at or after the starting time; set startingOffsetsByTimestampStrategy to latest to begin at its end"
            )));
        }
        offsets.0.extend(self.list(open)?.0);
        Ok(offsets)
    }

    /// `None` unless the subscription is of one topic that has an id.
    pub fn topic_id(&self) -> Result<Option<String>> {
        let Subscription::Topics(topics) = &self.subscription else { return Ok(None) };
        let [topic] = Vec::from_iter(topics)[..] else { return Ok(None) };
        self.with_consumer(|consumer| {
            ask(&self.client, consumer, |timeout| crate::topic_id::describe(consumer, topic, timeout))
        })
    }

    /// Where the first batch of a stream begins.
    pub fn starting_offsets(&self) -> Result<Offsets> {
        let partitions = self.partitions()?;
        self.check_found(&partitions)?;
        self.resolve(&self.start, &partitions, self.starts_late_at_latest)
    }

    /// A new leader may for a moment tell less than there is, which must not count as a loss.
    fn settled(&self, end: i64, lacks_some: impl Fn(&Offsets) -> bool) -> Result<Offsets> {
        let mut retries = 0..self.offset_retries;
        loop {
            let offsets = self.ends(&self.partitions()?, end)?;
            if !lacks_some(&offsets) || retries.next().is_none() {
                return Ok(offsets);
            }
            std::thread::sleep(self.offset_retry_interval);
        }
    }

    pub fn latest_offsets(&self, known: &Offsets) -> Result<Offsets> {
        self.settled(LATEST, |latest| known.is_beyond(latest))
    }

    pub fn earliest_offsets(&self, known: &Offsets) -> Result<Offsets> {
        self.settled(EARLIEST, |earliest| known.0.keys().any(|partition| !earliest.0.contains_key(partition)))
    }

    pub fn capped_by_time(&self, start: &Offsets, end: &Offsets, limit: u64) -> Result<Offsets> {
        let partitions = end.0.keys().cloned().collect();
        start.capped_by_time(end, limit, |ms| self.ends(&partitions, ms))
    }

    /// Fails for messages that are gone, unless `failOnDataLoss` says otherwise.
    pub fn plan(&self, start: &Offsets, end: &Offsets) -> Result<Planned> {
        let (ranges, lost) = start.ranges(end, &self.earliest_offsets(end)?);
        match lost.first() {
            Some(what) if self.fails_on_data_loss => Err(data_loss(what)),
            _ => Ok(Planned {
                ranges: crate::offsets::split(ranges, self.splits_min, self.split_size_max),
                notices: lost
                    .iter()
                    .map(|what| format!("Kafka's {what}; the query goes on without them. To fail instead, set failOnDataLoss=true, or \
                             for a sync ON LOSS STOP"))
                    .collect(),
            }),
        }
    }

    /// For `spark.read`.
    pub(crate) fn plan_whole(&self) -> Result<Planned> {
        let mut start = self.starting_offsets()?;
        let partitions = start.0.keys().cloned().collect();
        let (mut end, latest) =
            (self.resolve(&self.end, &partitions, true)?, self.ends(&partitions, LATEST)?);
        let wrong = |what: &str, partition: &TopicPartition| -> Condition {
            invalid(format!("the ending offset of {partition} is {what}"))
        };
        for (((partition, from), until), last) in
            start.0.iter_mut().zip(end.0.values_mut()).zip(latest.0.values())
        {
            if *until > *last && self.fails_on_data_loss {
                return Err(wrong(&format!("{until}, and its messages end at {last}"), partition));
            }
            if *until < *from {
                return Err(wrong(
                    &format!("{until}, which is before the starting offset {from}"),
                    partition,
                ));
            }
            (*from, *until) = ((*from).min(*last), (*until).min(*last));
        }
        self.plan(&start, &end)
    }

    /// What each partition has behind these offsets, and the time of the first message of that.
    pub fn backlog(&self, committed: &Offsets) -> Result<Vec<(OffsetRange, Option<i64>)>> {
        let partitions = self.partitions()?;
        let (first, latest) =
            (committed.at_least(&self.ends(&partitions, EARLIEST)?), self.ends(&partitions, LATEST)?);
        let fetch = Fetch { fails_on_data_loss: false, ..Fetch::of(self) };
        let backlog = |((partition, from), until): ((TopicPartition, i64), i64)| {
            let (range, mut oldest_ms) = (OffsetRange { partition, from, until }, None);
            // It waits for one poll at most.
            fetch.run(&range, |message| {
                oldest_ms = message.and_then(|message| message.timestamp().to_millis());
                Ok(ControlFlow::Break(()))
            })?;
            Ok((range, oldest_ms))
        };
        first.0.into_iter().zip(latest.0.into_values()).map(backlog).collect()
    }

    /// The values of about `count` of the newest messages.
    pub fn sample(&self, count: u64) -> Result<Vec<Vec<u8>>> {
        let partitions = self.partitions()?;
        self.check_found(&partitions)?;
        let (earliest, latest) = (self.ends(&partitions, EARLIEST)?, self.ends(&partitions, LATEST)?);
        let ranges = earliest.ranges(&latest, &earliest).0;
        let each = i64::try_from(count.div_ceil(ranges.len().max(1) as u64)).map_err(other)?;
        let (mut values, mut bytes) = (Vec::new(), 0);
        let fetch = Fetch { fails_on_data_loss: false, ..Fetch::of(self) };
        for range in ranges {
            let newest = OffsetRange { from: range.from.max(range.until - each), ..range };
            fetch.run(&newest, |message| {
                if let Some(value) = message.and_then(|message| message.payload()) {
                    bytes += value.len();
                    values.push(value.to_vec());
                }
                Ok(if bytes < SAMPLE_BYTES_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
            })?;
        }
        Ok(values)
    }
}

/// Of one topic or of all. A topic that does not exist has none.
fn partitions(
    config: &ClientConfig,
    consumer: &Consumer,
    topic: Option<&str>,
) -> Result<BTreeSet<TopicPartition>> {
    ask(config, consumer, |timeout| {
        let (metadata, mut found) = (consumer.fetch_metadata(topic, timeout)?, BTreeSet::new());
        for topic in metadata.topics() {
            if let Some(code) =
                topic.error().map(Code::from).filter(|code| *code != Code::UnknownTopicOrPartition)
            {
                return Err(KafkaError::MetadataFetch(code));
            }
            found.extend(
                topic
                    .partitions()
                    .iter()
                    .map(|one| TopicPartition { topic: topic.name().to_owned(), partition: one.id() }),
            );
        }
        Ok(found)
    })
}

pub(crate) fn list_offsets(config: &ClientConfig, consumer: &Consumer, queries: &Offsets) -> Result<Offsets> {
    if queries.0.is_empty() {
        return Ok(Offsets::default());
    }
    ask(config, consumer, |timeout| {
        let mut list = TopicPartitionList::new();
        for (TopicPartition { topic, partition }, query) in &queries.0 {
            list.add_partition_offset(topic, *partition, Offset::from_raw(*query))?;
        }
        let mut offsets = Offsets::default();
        for answer in consumer.offsets_for_times(list, timeout)?.elements() {
            answer.error()?;
            let partition =
                TopicPartition { topic: answer.topic().to_owned(), partition: answer.partition() };
            let offset = match answer.offset() {
                Offset::Offset(offset) => offset,
                Offset::End if queries.0.get(&partition).is_some_and(|time| *time >= 0) => LATEST,
                _ => return Err(KafkaError::MetadataFetch(Code::OffsetNotAvailable)),
            };
            offsets.0.insert(partition, offset);
        }
        Ok(offsets)
    })
}
