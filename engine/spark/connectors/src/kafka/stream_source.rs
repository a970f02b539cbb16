//! Kafka's topics. An offset has the next offset of each partition, as Spark logs it.

use super::ask_kafka;
use crate::kafka::Topics;
use firesteel_kafka::KafkaReadOptions;
use firesteel_kafka::offsets::{OffsetRange, Offsets};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::connector::{Source, SourceDefinition, SourceFormat, part_of};
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_session::{PartitionLag, StatementContext};
use firesteel_spark_tree::{Condition, DataType, Options};
use firesteel_stream::Offset;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The file with the types that were inferred for fields of the messages' JSON.
const FIELD_TYPES: &str = "field-types";

/// The file with the id of the topic that the offsets are of.
const TOPIC_ID: &str = "topic-id";
/// The file with what a sync has gone on without, a line for each gap.
pub const GAPS: &str = "gaps";
/// The option of a sync. Other queries know a topic by its name, as in Spark, so they can move to a mirror of it.
pub const CHECKS_TOPIC_ID: &str = "firesteel.checktopicid";
/// For change data, where a key may have moved to another partition, and a truncation is only in one.
pub const CAPS_BY_TIME: &str = "firesteel.capbytime";

struct Kafka {
    topics: Topics,
    checks_topic_id: bool,
    caps_by_time: bool,
    /// How long `minOffsetsPerTrigger` may hold a batch back.
    trigger_delay_max: Duration,
}

pub fn define(
    cx: &StatementContext<'_>,
    schema: Option<&DataType>,
    mut options: StreamOptions,
) -> Result<SourceDefinition, Condition> {
    let delay_ms = options.milliseconds("maxTriggerDelay")?.map_or(15 * 60_000, i64::unsigned_abs);
    let checks_topic_id = options.flag(CHECKS_TOPIC_ID, false)?;
    let caps_by_time = options.flag(CAPS_BY_TIME, false)?;
    let topics = Topics::new(cx, schema, options.0, true)?;
    let (rows, fields) = (topics.rows(cx, Some(Vec::new()))?, Arc::clone(&topics.fields));
    let definition = SourceDefinition::like_rows(
        rows,
        Kafka { topics, checks_topic_id, caps_by_time, trigger_delay_max: Duration::from_millis(delay_ms) },
    )?;
    Ok(definition.with_message_fields(fields))
}

impl Kafka {
    /// A field must not change its type between two runs, because state and sinks have it.
    fn pin_field_types(&self, directory: &Directory) -> Result<(), Condition> {
        let now: BTreeMap<_, _> =
            self.topics.fields.inferred().iter().map(|(name, own)| (name.clone(), own.sql())).collect();
        if now.is_empty() {
            return Ok(());
        }
        let pinned = directory
            .text(FIELD_TYPES)?
            .map(|text| serde_json::from_str(text.strip_prefix("v1\n").unwrap_or_default()));
        let mut pinned: BTreeMap<String, String> =
            pinned.transpose().map_err(|error| directory.unusable(error))?.unwrap_or_default();
        for (name, data_type) in now {
            let before = pinned.entry(name.clone()).or_insert_with(|| data_type.clone());
            if *before != data_type {
                let message = format!(
                    "the field {name} was read as {before}, and the newest messages make it {data_type}; go on as before with \
                     .schema(\"{name} {before}, …\"), or start anew with another checkpointLocation"
                );
                return Err(invalid_stream("INVALID_STREAMING_CHECKPOINT", message));
            }
        }
        directory.overwrite(FIELD_TYPES, format!("v1\n{}", serde_json::json!(pinned)).into_bytes())
    }
}

/// Where batch 0 begins, by the source's directory in a checkpoint.
pub fn first_offsets(directory: &Directory) -> Result<Offsets, Condition> {
    let text = directory.text("0")?.unwrap_or_default();
    let first =
        text.strip_prefix("\0v1\n").and_then(|json| Offsets::from_json(&serde_json::from_str(json).ok()?));
    first.ok_or_else(|| directory.unusable("it is not of a Kafka source"))
}

impl SourceFormat for Kafka {
    fn name(&self) -> String {
        format!("KafkaV2[{}]", self.topics.options.subscription)
    }

    fn open(&self, cx: &StatementContext<'_>, directory: Directory) -> Result<Box<dyn Source>, Condition> {
        let options = Arc::clone(&self.topics.options);
        // Spark's file begins with a zero byte.
        let new = || Ok(format!("\0v1\n{}", ask_kafka(cx, move || options.starting_offsets())?.to_json()));
        directory.pinned("0", new)?;
        let first = first_offsets(&directory)?;
        self.pin_field_types(&directory)?;
        let (topics, trigger_delay_max) = (self.topics.clone(), self.trigger_delay_max);
        Ok(Box::new(KafkaSource {
            topics,
            first,
            pinned: None,
            latest: None,
            id_directory: self.checks_topic_id.then_some(directory),
            trigger_delay_max,
            caps_by_time: self.caps_by_time,
            last_batch: None,
            is_behind: false,
        }))
    }
}

struct KafkaSource {
    topics: Topics,
    /// Where batch 0 begins.
    first: Offsets,
    pinned: Option<Offsets>,
    latest: Option<Offsets>,
    /// That of [`TOPIC_ID`], if the id is checked.
    id_directory: Option<Directory>,
    trigger_delay_max: Duration,
    caps_by_time: bool,
    last_batch: Option<Instant>,
    is_behind: bool,
}

impl KafkaSource {
    /// Whether these offsets are of an earlier topic of the name. Without offsets, the new topic is taken.
    fn is_recreated(&self, cx: &StatementContext<'_>, start: &Offsets) -> Result<bool, Condition> {
        let Some(directory) = &self.id_directory else { return Ok(false) };
        let Some(id) = self.ask(cx, KafkaReadOptions::topic_id)? else { return Ok(false) };
        if directory.pinned(TOPIC_ID, || Ok(id.clone()))? == id {
            return Ok(false);
        }

        let what = "the topic was deleted and created again, so its unread messages are lost";
        if self.topics.options.fails_on_data_loss {
            let message = format!("{what}; ALTER SYNC … ON LOSS CONTINUE reads the new topic");
            return Err(Condition::new("KAFKA_DATA_LOSS", "22000", message));
        }
        if !start.0.is_empty() {
            return Ok(true);
        }

        self.note_gap(cx, format!("{what}; the new topic is read from its beginning"))?;
        directory.overwrite(TOPIC_ID, id.into_bytes()).map(|()| false)
    }

    fn note_gap(&self, cx: &StatementContext<'_>, notice: String) -> Result<(), Condition> {
        if let Some(directory) = &self.id_directory {
            let gaps = directory.text(GAPS)?.unwrap_or_default();
            let gap = notice.split(';').next().unwrap_or_default();
            if !gaps.lines().any(|known| known == gap) {
                directory.overwrite(GAPS, format!("{gaps}{gap}\n").into_bytes())?;
            }
        }
        cx.record_event(notice);
        Ok(())
    }

    fn offsets(&self, offset: &Offset) -> Result<Offsets, Condition> {
        Ok(part_of(offset, Offsets::from_json)?.unwrap_or_else(|| self.first.clone()))
    }

    fn ask<T: Send + 'static>(
        &self,
        cx: &StatementContext<'_>,
        question: impl FnOnce(&KafkaReadOptions) -> Result<T, Condition> + Send + 'static,
    ) -> Result<T, Condition> {
        let options = Arc::clone(&self.topics.options);
        ask_kafka(cx, move || question(&options))
    }
}

impl Source for KafkaSource {
    fn pin(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        let first = self.first.clone();
        self.pinned = Some(self.ask(cx, move |options| options.latest_offsets(&first))?);
        Ok(())
    }

    fn next_offset(
        &mut self,
        cx: &StatementContext<'_>,
        offset: &Offset,
        is_capped: bool,
    ) -> Result<Offset, Condition> {
        let (start, options) = (self.offsets(offset)?, Arc::clone(&self.topics.options));
        let (known, waits) = (start.clone(), is_capped && self.pinned.is_none());
        let latest = match &self.pinned {
            Some(pinned) => pinned.clone(),
            None => self.ask(cx, move |options| options.latest_offsets(&known))?,
        };
        if self.is_recreated(cx, &start)? {
            // A batch without partitions ends the old topic. To the next one, all partitions are new.
            self.is_behind = true;
            return Ok(Some(Offsets::default().to_json()));
        }
        self.latest = Some(latest.clone());
        let backlog = start.distance(&latest);
        let last_batch = *self.last_batch.get_or_insert_with(Instant::now);
        if waits
            && options.offsets_per_trigger_min.is_some_and(|least| backlog < least)
            && last_batch.elapsed() < self.trigger_delay_max
        {
            return Ok(None);
        }
        self.last_batch = Some(Instant::now());
        let cap = options.offsets_per_trigger_max.filter(|most| is_capped && backlog > *most);
        self.is_behind = cap.is_some();
        let end = match cap {
            // Offsets that have expired count for nothing.
            Some(most) => {
                let known = latest.clone();
                let start = start.at_least(&self.ask(cx, move |options| options.earliest_offsets(&known))?);
                if self.caps_by_time {
                    self.ask(cx, move |options| options.capped_by_time(&start, &latest, most))?
                } else {
                    start.capped(&latest, most)
                }
            }
            None => latest,
        };
        Ok(Some(end.to_json()))
    }

    fn read(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        end: &Offset,
    ) -> Result<(Rows, Option<u64>), Condition> {
        let (start, end) = (self.offsets(start)?, self.offsets(end)?);
        if self.is_recreated(cx, &start)? {
            return Ok((self.topics.rows(cx, Some(Vec::new()))?, Some(0)));
        }
        let planned = self.ask(cx, move |options| options.plan(&start, &end))?;
        planned.notices.into_iter().try_for_each(|notice| self.note_gap(cx, notice))?;
        // Not every offset has a message, so rows have to be counted.
        let count = planned.ranges.is_empty().then_some(0);
        Ok((self.topics.rows(cx, Some(planned.ranges))?, count))
    }

    fn is_counted_while_read(&self) -> bool {
        true
    }

    fn latest_offset(&self) -> Offset {
        self.latest.as_ref().map(Offsets::to_json)
    }

    fn metrics(&self, end: &Offset) -> Options {
        let (Some(latest), Ok(end)) = (&self.latest, self.offsets(end)) else { return Options::new() };
        let behind = Vec::from_iter(
            latest.0.iter().map(|(partition, offset)| offset - end.0.get(partition).unwrap_or(&0)),
        );
        let (Some(min), Some(max)) = (behind.iter().min(), behind.iter().max()) else {
            return Options::new();
        };

        let mean = behind.iter().sum::<i64>() as f64 / behind.len() as f64;
        let values = [("min", min.to_string()), ("max", max.to_string()), ("avg", format!("{mean:?}"))];
        values.map(|(kind, value)| (format!("{kind}OffsetsBehindLatest"), value)).into()
    }

    fn is_behind(&self) -> bool {
        self.is_behind
    }

    fn lag(&self, cx: &StatementContext<'_>, committed: &Offset) -> Result<Vec<PartitionLag>, Condition> {
        let (committed, now_ms) = (self.offsets(committed)?, firesteel_spark_session::now_ms());
        let lag = |(range, oldest_ms): (OffsetRange, Option<i64>)| PartitionLag {
            partition: range.partition.to_string(),
            messages: range.size(),
            ms: oldest_ms.map_or(0, |ms| now_ms.saturating_sub(ms).max(0).unsigned_abs()),
        };
        Ok(self.ask(cx, move |options| options.backlog(&committed))?.into_iter().map(lag).collect())
    }
}

/// The messages behind these offsets that have expired already, in words.
pub fn expired_unread(
    cx: &StatementContext<'_>,
    options: Options,
    read: Offsets,
) -> Result<Vec<String>, Condition> {
    let options = Topics::new(cx, None, options, false)?.options;
    ask_kafka(cx, move || {
        let latest = options.latest_offsets(&read)?;
        Ok(read.ranges(&latest, &options.earliest_offsets(&latest)?).1)
    })
}
