//! What an operator sees of its state: the entries of one slice of the hashes, in memory.

use crate::codec::{Bytes, RowCodec};
use crate::manifest::Counts;
use crate::schema::{Record, StoreSchema};
use datafusion::error::Result;
use std::collections::BTreeMap;
use std::ops::Bound;

/// What an entry takes beside its bytes. It is a part of the sizes in manifests.
pub(crate) const ENTRY_OVERHEAD: usize = 48;

#[derive(Clone)]
pub(crate) struct Entry {
    pub value: Bytes,
    /// The watermark that evicts it.
    pub expires: i64,
    /// Of a join: whether the row has met one of the other side.
    pub is_matched: bool,
}

#[derive(Default)]
struct Slot {
    entry: Option<Entry>,
    /// The length of the value that the runs have.
    stored_bytes: Option<usize>,
    is_changed: bool,
}

pub struct Store {
    pub(crate) keys: RowCodec,
    pub(crate) values: RowCodec,
    slots: BTreeMap<Bytes, Slot>,
    /// Of all slices so far.
    pub(crate) counts: Counts,
}

impl Store {
    pub(crate) fn new(schema: &StoreSchema) -> Result<Self> {
        Ok(Self {
            keys: RowCodec::new(schema.keys.clone())?,
            values: RowCodec::new(schema.values.clone())?,
            slots: BTreeMap::new(),
            counts: Counts::default(),
        })
    }

    /// Begins a slice.
    pub(crate) fn load(&mut self, records: Vec<Record>) {
        let slot = |Record { key, entry, .. }| {
            let stored_bytes = Some(entry.as_ref()?.value.len());
            Some((key, Slot { entry, stored_bytes, is_changed: false }))
        };
        self.slots = records.into_iter().filter_map(slot).collect();
    }

    /// Ends a slice.
    pub(crate) fn take_changes(&mut self) -> Vec<(Bytes, Option<Entry>)> {
        let mut changes = Vec::new();
        for (key, Slot { entry, stored_bytes, is_changed }) in std::mem::take(&mut self.slots) {
            if !is_changed || (entry.is_none() && stored_bytes.is_none()) {
                continue;
            }

            let size =
                |value: Option<usize>| value.map_or(0, |value| ENTRY_OVERHEAD + key.len() + value) as i64;
            self.counts.added_rows += i64::from(entry.is_some()) - i64::from(stored_bytes.is_some());
            self.counts.added_bytes +=
                size(entry.as_ref().map(|entry| entry.value.len())) - size(stored_bytes);
            changes.push((key, entry));
        }
        changes
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&Entry> {
        self.slots.get(key)?.entry.as_ref()
    }

    pub(crate) fn put(&mut self, key: Bytes, value: Bytes, expires: i64) {
        self.put_entry(key, Entry { value, expires, is_matched: false });
    }

    pub(crate) fn put_entry(&mut self, key: Bytes, entry: Entry) {
        let slot = self.slots.entry(key).or_default();
        slot.entry = Some(entry);
        slot.is_changed = true;
        self.counts.updated += 1;
    }

    /// Puts a key without a value. False if it is there already.
    pub(crate) fn put_if_absent(&mut self, key: Bytes, expires: i64) -> bool {
        let slot = self.slots.entry(key).or_default();
        if slot.entry.is_some() {
            return false;
        }

        slot.entry = Some(Entry { value: Bytes::default(), expires, is_matched: false });
        slot.is_changed = true;
        self.counts.updated += 1;
        true
    }

    pub(crate) fn mark_matched(&mut self, key: &[u8]) {
        if let Some(Slot { entry: Some(entry), is_changed, .. }) = self.slots.get_mut(key) {
            *is_changed |= !std::mem::replace(&mut entry.is_matched, true);
        }
    }

    pub(crate) fn remove(&mut self, key: &[u8]) -> Option<Entry> {
        let slot = self.slots.get_mut(key)?;
        let entry = slot.entry.take()?;
        slot.is_changed = true;
        self.counts.removed += 1;
        Some(entry)
    }

    pub(crate) fn with_prefix<'s>(
        &'s self,
        prefix: &'s [u8],
    ) -> impl Iterator<Item = (&'s Bytes, &'s Entry)> {
        self.range(prefix, Bound::Included(prefix))
    }

    /// Those with the prefix, from `start` on.
    pub(crate) fn range<'s>(
        &'s self,
        prefix: &'s [u8],
        start: Bound<&[u8]>,
    ) -> impl Iterator<Item = (&'s Bytes, &'s Entry)> + use<'s> {
        let slots = self.slots.range::<[u8], _>((start, Bound::Unbounded));
        slots
            .take_while(move |(key, _)| key.starts_with(prefix))
            .filter_map(|(key, slot)| Some((key, slot.entry.as_ref()?)))
    }

    /// The keys that have expired. They stay and are written again, because a run names each expiry once.
    pub(crate) fn due(&mut self, now: i64) -> Vec<Bytes> {
        let mut keys = Vec::new();
        for (key, slot) in &mut self.slots {
            if slot.entry.as_ref().is_some_and(|entry| entry.expires <= now) {
                slot.is_changed = true;
                keys.push(key.clone());
            }
        }
        keys
    }

    /// Removes what has expired, and returns it in the order of its keys.
    pub(crate) fn evict(&mut self, watermark: i64) -> Vec<(Bytes, Entry)> {
        self.due(watermark)
            .into_iter()
            .filter_map(|key| self.remove(&key).map(|entry| (key, entry)))
            .collect()
    }
}
