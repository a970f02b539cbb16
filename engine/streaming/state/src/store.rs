//! Values by key, in memory, with what has changed since the last checkpoint.

use crate::NEVER;
use crate::codec::{Bytes, RowCodec};
use arrow::datatypes::DataType;
use datafusion::error::Result;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

/// What an entry takes beside its bytes.
const OVERHEAD: usize = size_of::<Bytes>() + size_of::<Entry>();

#[derive(Clone)]
pub(crate) struct Entry {
    pub value: Bytes,
    /// The watermark that evicts it.
    pub expires: i64,
    /// Of a join: whether the row has met one of the other side.
    pub is_matched: bool,
}

pub struct Store {
    /// Says what the values mean. A checkpoint with another one is of another query.
    pub(crate) signature: String,
    pub(crate) keys: RowCodec,
    pub(crate) values: RowCodec,
    pub(crate) entries: BTreeMap<Bytes, Entry>,
    pub(crate) changed: BTreeSet<Bytes>,
    /// Nothing expires before this.
    earliest: i64,
    bytes: usize,
    updated: u64,
    removed: u64,
}

impl Store {
    pub(crate) fn new(meaning: &str, keys: Vec<DataType>, values: Vec<DataType>) -> Result<Self> {
        Ok(Self {
            signature: meaning.to_owned(),
            keys: RowCodec::new(keys)?,
            values: RowCodec::new(values)?,
            entries: BTreeMap::new(),
            changed: BTreeSet::new(),
            earliest: NEVER,
            bytes: 0,
            updated: 0,
            removed: 0,
        })
    }

    pub fn rows(&self) -> usize {
        self.entries.len()
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether it has the types and the meaning of `other`.
    pub fn is_like(&self, other: &Self) -> bool {
        (&self.signature, &self.keys.types, &self.values.types)
            == (&other.signature, &other.keys.types, &other.values.types)
    }

    /// How many rows were updated and removed since the last call.
    pub fn take_counts(&mut self) -> (u64, u64) {
        (std::mem::take(&mut self.updated), std::mem::take(&mut self.removed))
    }

    pub(crate) fn put(&mut self, key: Bytes, value: Bytes, expires: i64) {
        self.put_entry(key, Entry { value, expires, is_matched: false });
    }

    pub(crate) fn put_entry(&mut self, key: Bytes, entry: Entry) {
        self.earliest = self.earliest.min(entry.expires);
        self.changed.insert(key.clone());
        self.updated += 1;
        self.bytes += entry.value.len();
        let own = key.len() + OVERHEAD;
        match self.entries.insert(key, entry) {
            Some(old) => self.bytes -= old.value.len(),
            None => self.bytes += own,
        }
    }

    pub(crate) fn mark_matched(&mut self, key: &[u8]) {
        if let Some(entry) = self.entries.get_mut(key).filter(|entry| !entry.is_matched) {
            entry.is_matched = true;
            self.changed.insert(key.into());
        }
    }

    pub(crate) fn remove(&mut self, key: &[u8]) -> Option<(Bytes, Entry)> {
        let (key, entry) = self.entries.remove_entry(key)?;
        self.bytes -= key.len() + OVERHEAD + entry.value.len();
        self.removed += 1;
        self.changed.insert(key.clone());
        Some((key, entry))
    }

    pub(crate) fn with_prefix<'s>(
        &'s self,
        prefix: &'s [u8],
    ) -> impl Iterator<Item = (&'s Bytes, &'s Entry)> {
        let from = self.entries.range::<[u8], _>((Bound::Included(prefix), Bound::Unbounded));
        from.take_while(move |(key, _)| key.starts_with(prefix))
    }

    /// Whether something expires at or before these microseconds.
    pub fn is_due(&mut self, now: i64) -> bool {
        !self.due(now).is_empty()
    }

    /// The keys that have expired. They stay.
    pub(crate) fn due(&mut self, now: i64) -> Vec<Bytes> {
        let keys = self.expired(now);
        self.earliest = if keys.is_empty() { self.earliest } else { i64::MIN };
        keys
    }

    /// Removes what has expired, and returns it in the order of its keys.
    pub(crate) fn evict(&mut self, watermark: i64) -> Vec<(Bytes, Entry)> {
        self.expired(watermark).iter().filter_map(|key| self.remove(key)).collect()
    }

    /// Sets `earliest` as if they were gone.
    fn expired(&mut self, watermark: i64) -> Vec<Bytes> {
        if watermark < self.earliest {
            return Vec::new();
        }
        let mut expired = Vec::new();
        self.earliest = NEVER;
        for (key, entry) in &self.entries {
            match entry.expires <= watermark {
                true => expired.push(key.clone()),
                false => self.earliest = self.earliest.min(entry.expires),
            }
        }
        expired
    }
}
