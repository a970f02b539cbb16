//! The rows that steps make and read.

use std::collections::HashSet;

/// Buckets that are no range of vertices. Every step hands their rows on, so that they reach the driver.
const UNKNOWN_IDS: u32 = u32::MAX;
const NULL_END: u32 = u32::MAX - 1;

/// A row that goes through an exchange is about this long: exchanges gather thousands of rows in a batch, whatever their size.
const EXCHANGED_WORDS: usize = 256;
/// Other rows are about this long.
pub(crate) const ROW_WORDS: usize = 1 << 16;

/// After an exchange the rows of one bucket follow each other, by their turns.
#[derive(Debug, Clone, Copy, Default)]
pub struct Address {
    pub bucket: u32,
    pub turn: u32,
}

/// Rows as columns.
#[derive(Debug, Default)]
pub struct Packets {
    pub buckets: Vec<u32>,
    pub turns: Vec<u32>,
    pub lengths: Vec<usize>,
    pub words: Vec<u32>,
}

impl Packets {
    pub fn push(&mut self, bucket: u32, turn: u32, parts: &[&[u32]]) {
        self.buckets.push(bucket);
        self.turns.push(turn);
        self.lengths.push(parts.iter().map(|part| part.len()).sum());
        parts.iter().for_each(|part| self.words.extend_from_slice(part));
    }

    /// Pairs of a place and its new value, for the driver.
    pub(crate) fn push_pairs(&mut self, pairs: &[u32]) {
        pairs.chunks(ROW_WORDS).for_each(|chunk| self.push(0, 0, &[chunk]));
    }

    /// Counts by place, as rows of the first place and the counts. Stretches of zeros are left out.
    pub(crate) fn push_counts(&mut self, counts: &[u64]) {
        const STRETCH: usize = 4096;
        for (at, stretch) in counts.chunks(STRETCH).enumerate() {
            if stretch.iter().any(|count| *count > 0) {
                let words: Vec<u32> = stretch.iter().flat_map(|count| halves(*count)).collect();
                self.push(0, 0, &[&[(at * STRETCH) as u32], &words]);
            }
        }
    }
}

pub(crate) fn halves(value: u64) -> [u32; 2] {
    [value as u32, (value >> 32) as u32]
}

pub(crate) fn joined(words: &[u32]) -> impl Iterator<Item = u64> {
    words.as_chunks::<2>().0.iter().map(|pair| u64::from(pair[0]) | u64::from(pair[1]) << 32)
}

/// Gathers records for each bucket until they fill a row.
pub(crate) struct Outboxes {
    turn: u32,
    pending: Vec<Vec<u32>>,
}

impl Outboxes {
    pub fn new(buckets: usize, turn: u32) -> Self {
        Self { turn, pending: vec![Vec::new(); buckets] }
    }

    #[inline]
    pub fn send(&mut self, bucket: u32, head: [u32; 2], rest: &[u32], out: &mut Packets) {
        let pending = &mut self.pending[bucket as usize];
        pending.extend_from_slice(&head);
        if !rest.is_empty() {
            pending.extend_from_slice(rest);
        }
        if pending.len() >= EXCHANGED_WORDS {
            out.push(bucket, self.turn, &[pending]);
            pending.clear();
        }
    }

    pub fn flush(&mut self, out: &mut Packets) {
        for (bucket, pending) in self.pending.drain(..).enumerate().filter(|(_, words)| !words.is_empty()) {
            out.push(bucket as u32, self.turn, &[&pending]);
        }
    }
}

/// What was wrong with the edges.
#[derive(Debug, Default)]
pub struct Remarks {
    /// Integers that edges name, and that are no vertex.
    pub unknown_ids: HashSet<i64>,
    pub has_null_end: bool,
}

impl Remarks {
    pub fn is_remark(bucket: u32) -> bool {
        bucket >= NULL_END
    }

    pub fn write(&self, out: &mut Packets) {
        let words: Vec<u32> = self.unknown_ids.iter().flat_map(|id| halves(id.cast_unsigned())).collect();
        words.chunks(EXCHANGED_WORDS).for_each(|chunk| out.push(UNKNOWN_IDS, 0, &[chunk]));
        if self.has_null_end {
            out.push(NULL_END, 0, &[]);
        }
    }

    pub fn read(&mut self, bucket: u32, words: &[u32]) {
        self.has_null_end |= bucket == NULL_END;
        self.unknown_ids.extend(joined(words).map(u64::cast_signed));
    }
}
