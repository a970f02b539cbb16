//! Offsets of partitions, and the ranges between them. All of it is pure.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::fmt;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TopicPartition {
    pub topic: String,
    pub partition: i32,
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// For each partition, the offset of its next message.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Offsets(pub BTreeMap<TopicPartition, i64>);

/// `until` is not in it. Compaction and transactions leave offsets without a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OffsetRange {
    pub partition: TopicPartition,
    pub from: i64,
    pub until: i64,
}

impl OffsetRange {
    pub fn size(&self) -> u64 {
        self.until.saturating_sub(self.from).try_into().unwrap_or(0)
    }

    pub(crate) fn lost(&self) -> String {
        format!("{} no longer has the offsets {} to {}", self.partition, self.from, self.until - 1)
    }
}

impl Offsets {
    /// Of `{"orders":{"0":123}}`, as Spark's options and checkpoints have it.
    pub fn from_json(json: &Value) -> Option<Self> {
        let mut offsets = BTreeMap::new();
        for (topic, partitions) in json.as_object()? {
            for (partition, offset) in partitions.as_object()? {
                let partition = TopicPartition { topic: topic.clone(), partition: partition.parse().ok()? };
                offsets.insert(partition, offset.as_i64()?);
            }
        }
        Some(Self(offsets))
    }

    pub fn to_json(&self) -> Value {
        let mut topics = BTreeMap::<&str, Map<String, Value>>::new();
        for (TopicPartition { topic, partition }, offset) in &self.0 {
            topics.entry(topic).or_default().insert(partition.to_string(), (*offset).into());
        }
        topics.into_iter().map(|(topic, partitions)| (topic.to_owned(), Value::Object(partitions))).collect()
    }

    /// A new partition begins at 0.
    fn of(&self, partition: &TopicPartition) -> i64 {
        self.0.get(partition).copied().unwrap_or(0)
    }

    /// How many offsets lie between these and `end`.
    pub fn distance(&self, end: &Self) -> u64 {
        let size =
            |(partition, until): (_, &i64)| until.saturating_sub(self.of(partition)).max(0).unsigned_abs();
        end.0.iter().map(size).fold(0, u64::saturating_add)
    }

    /// Whether `end` lacks a partition, or lies before these in one.
    pub fn is_beyond(&self, end: &Self) -> bool {
        self.0.iter().any(|(partition, offset)| end.0.get(partition).is_none_or(|until| until < offset))
    }

    /// For the partitions of `earliest`, the later of both.
    pub fn at_least(&self, earliest: &Self) -> Self {
        Self(
            earliest
                .0
                .iter()
                .map(|(partition, first)| (partition.clone(), self.of(partition).max(*first)))
                .collect(),
        )
    }

    /// About `limit` offsets further, shared out in proportion to each partition's backlog. The arithmetic is Spark's, so batches are cut alike.
    pub fn capped(&self, end: &Self, limit: u64) -> Self {
        let total = self.distance(end) as f64;
        let capped = |(partition, until): (&TopicPartition, &i64)| {
            let from = self.of(partition);
            let share = limit as f64 * (until.saturating_sub(from) as f64 / total);
            (partition.clone(), from.saturating_add((share as i64).max(1)).min(*until))
        };
        Self(end.0.iter().map(capped).collect())
    }

    /// About `limit` offsets further, and at one time in all partitions. `offsets_at` gives the first offsets from a
    /// time in milliseconds on, and a negative one where there is none.
    pub fn capped_by_time<E>(
        &self,
        end: &Self,
        limit: u64,
        offsets_at: impl Fn(i64) -> Result<Self, E>,
    ) -> Result<Self, E> {
        /// In the year 2248.
        const MS_MAX: i64 = 1 << 43;
        let mut times = 0..MS_MAX;
        let mut within = self.clone();
        let mut beyond = end.clone();
        while end.0.len() > 1 && !times.is_empty() {
            let middle = times.start.midpoint(times.end);
            let found = offsets_at(middle)?;
            let mut cut = end.clone();
            for (partition, until) in &mut cut.0 {
                if let Some(offset @ 0..) = found.0.get(partition) {
                    *until = self.of(partition).max(*offset).min(*until);
                }
            }

            if self.distance(&cut) < limit {
                times.start = middle + 1;
                within = cut;
            } else {
                times.end = middle;
                beyond = cut;
            }
        }
        Ok(within.capped(&beyond, limit - self.distance(&within)))
    }

    /// What can be read between these and `end` when partitions begin at `earliest`, and in words what cannot.
    pub fn ranges(&self, end: &Self, earliest: &Self) -> (Vec<OffsetRange>, Vec<String>) {
        let gone = self.0.keys().filter(|partition| !end.0.contains_key(partition));
        let mut lost: Vec<_> =
            gone.map(|partition| format!("{partition} is gone with its messages")).collect();
        let mut ranges = Vec::new();
        for (partition, &until) in &end.0 {
            let (from, range) =
                (self.of(partition), |from, until| OffsetRange { partition: partition.clone(), from, until });
            if until < from {
                lost.push(range(until, from).lost());
                continue;
            }
            let first = earliest.0.get(partition).map_or(until, |first| (*first).clamp(from, until));
            lost.extend((first > from).then(|| range(from, first).lost()));
            ranges.extend((first < until).then(|| range(first, until)));
        }
        (ranges, lost)
    }
}

/// Cuts the ranges into about `splits_min` of at most `size_max` offsets.
pub fn split(ranges: Vec<OffsetRange>, splits_min: Option<u64>, size_max: Option<u64>) -> Vec<OffsetRange> {
    /// Each split is a part of the plan.
    const SPLITS_MAX: u64 = 100_000;
    let total = ranges.iter().map(OffsetRange::size).fold(0, u64::saturating_add);
    let wanted = splits_min.filter(|count| *count > ranges.len() as u64).map(|count| total.div_ceil(count));
    let Some(size) = wanted.into_iter().chain(size_max).min() else { return ranges };
    let size = i64::try_from(size.max(total / SPLITS_MAX).max(1)).unwrap_or(i64::MAX);
    let pieces = |range: OffsetRange| {
        let starts = (range.from..range.until).step_by(size.try_into().unwrap_or(usize::MAX));
        starts.map(move |from| OffsetRange {
            from,
            until: from.saturating_add(size).min(range.until),
            ..range.clone()
        })
    };
    ranges.into_iter().flat_map(pieces).collect()
}
