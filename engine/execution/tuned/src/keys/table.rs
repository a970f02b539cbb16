//! Numbers rows of words in the order of their arrival.
//!
//! A load that misses the CPU's caches takes ten times as long when a branch waits for it as when it overlaps with others. So a large table
//! is probed a block of rows at a time, in passes, and the passes that reach cold memory have no branches.

use super::layout::WORDS_MAX;
use std::hint::black_box;

/// The group of a key that the table lacks.
pub const MISSING: usize = usize::MAX;
/// Of groups, and of rows that are added at once: slots have 32 bits.
pub const GROUPS_MAX: usize = 1 << 29;
/// What one pass loads for so many rows stays in the first cache for the next.
pub(super) const BLOCK_ROWS: usize = 256;
/// Keys of so many words in all are in a near cache anyway.
const CACHED_WORDS: usize = 1 << 12;
/// Single words are not hashed if their range has no more than so many values for each key,
const DENSE_SLOTS_PER_KEY: u64 = 16;
/// and, above so many values, no more than a hash table would have slots.
const DENSE_SLOTS_FREE: u64 = 1 << 22;

pub struct WordTable {
    width: usize,
    /// The keys of the groups, row after row.
    known: Vec<u64>,
    /// A group's number and one, or 0. If keys are hashed, the bits that no slot's index needs have a tag from the hash.
    slots: Vec<u32>,
    /// The least and the greatest of keys of one word.
    range: (u64, u64),
    /// The key of the first slot, if keys are not hashed.
    base: Option<u64>,
}

macro_rules! by_width {
    ($table:expr, $function:ident($($argument:expr),*)) => {
        match $table.width {
            1 => $table.$function::<1>($($argument),*),
            2 => $table.$function::<2>($($argument),*),
            3 => $table.$function::<3>($($argument),*),
            4 => $table.$function::<4>($($argument),*),
            5 => $table.$function::<5>($($argument),*),
            6 => $table.$function::<6>($($argument),*),
            7 => $table.$function::<7>($($argument),*),
            8 => $table.$function::<8>($($argument),*),
            _ => $table.$function::<WORDS_MAX>($($argument),*),
        }
    };
}

impl WordTable {
    pub fn new(width: usize) -> Self {
        Self { width, known: Vec::new(), slots: vec![0], range: (u64::MAX, 0), base: None }
    }

    /// Makes room for so many keys at once. Keys of one word should have been [seen](Self::see).
    pub fn reserve(&mut self, keys: usize) {
        self.known.reserve_exact(keys * self.width);
        self.make_room(keys);
    }

    /// What [`Self::reserve`] takes at most.
    pub fn size_for(&self, keys: usize) -> usize {
        let slots = self.dense_span(keys).map_or(hashed_slots(keys), |span| span as usize + 1);
        keys * self.width * size_of::<u64>() + slots * size_of::<u32>()
    }

    /// Takes note of the range of keys that will come.
    pub fn see(&mut self, rows: &[u64]) {
        if self.width == 1 {
            self.range = rows
                .iter()
                .fold(self.range, |(least, greatest), word| (least.min(*word), greatest.max(*word)));
        }
    }

    fn dense_span(&self, keys: usize) -> Option<u64> {
        let ((least, greatest), keys) = (self.range, keys as u64);
        greatest
            .checked_sub(least)
            .filter(|span| *span < (DENSE_SLOTS_PER_KEY * keys).min(DENSE_SLOTS_FREE + 4 * keys))
    }

    pub fn len(&self) -> usize {
        self.known.len() / self.width
    }

    pub fn size(&self) -> usize {
        self.known.capacity() * size_of::<u64>() + self.slots.capacity() * size_of::<u32>()
    }

    pub fn into_keys(self) -> Vec<u64> {
        self.known
    }

    /// Each row's group. New keys get new groups.
    pub fn intern(&mut self, rows: &[u64], groups: &mut Vec<usize>) {
        groups.resize(rows.len() / self.width, MISSING);
        if !rows.is_empty() {
            // A range that is too wide for any number of keys stays so.
            if self.range.1.saturating_sub(self.range.0) < DENSE_SLOTS_PER_KEY * GROUPS_MAX as u64 {
                self.see(rows);
            }
            self.make_room(self.len() + groups.len());
            by_width!(self, intern_rows(rows, groups));
        }
    }

    /// Each row's group, or [`MISSING`].
    pub fn find(&self, rows: &[u64]) -> Vec<usize> {
        let mut groups = vec![MISSING; rows.len() / self.width];
        by_width!(self, find_rows(rows, &mut groups));
        groups
    }

    /// A new group for each stretch of equal keys. Not to be mixed with [`Self::intern`].
    pub fn join_neighbours(&mut self, rows: &[u64], groups: &mut Vec<usize>) {
        by_width!(self, count_off(rows, groups));
    }

    fn make_room(&mut self, keys: usize) {
        let (least, greatest) = self.range;
        let has_room = match self.base {
            Some(base) => base <= least && greatest - base < self.slots.len() as u64,
            None => hashed_slots(keys) <= self.slots.len(),
        };
        if has_room {
            return;
        }
        self.slots = Vec::new();
        let Some(span) = self.dense_span(keys) else {
            (self.base, self.slots) = (None, vec![0; hashed_slots(keys)]);
            return by_width!(self, rehash());
        };
        // A range that has grown will grow again.
        let margin = if self.known.is_empty() { 0 } else { span / 4 };
        let base = *self.base.insert(least.saturating_sub(margin));
        self.slots = vec![0; (greatest.saturating_add(margin) - base + 1) as usize];
        (1..).zip(&self.known).for_each(|(group, word)| self.slots[(word - base) as usize] = group);
    }

    fn rehash<const WIDTH: usize>(&mut self) {
        let (mask, mut group) = (self.slots.len() - 1, 0);
        for block in self.known.as_chunks::<WIDTH>().0.chunks(BLOCK_ROWS) {
            for hash in &hashes_with_cached_slots(&self.slots, block)[..block.len()] {
                group += 1;
                let (at, _) = search(&self.slots, *hash, |_| false);
                self.slots[at] = tag(*hash, mask) | group;
            }
        }
    }

    fn intern_rows<const WIDTH: usize>(&mut self, rows: &[u64], groups: &mut [usize]) {
        for (block, groups) in
            rows.as_chunks::<WIDTH>().0.chunks(BLOCK_ROWS).zip(groups.chunks_mut(BLOCK_ROWS))
        {
            self.find_block(block, groups);
            if !groups.contains(&MISSING) {
                continue;
            }
            for (row, group) in block.iter().zip(groups).filter(|(_, group)| **group == MISSING) {
                *group = self.insert(row);
            }
        }
    }

    /// An earlier row of the block may have brought the key.
    #[inline]
    fn insert<const WIDTH: usize>(&mut self, row: &[u64; WIDTH]) -> usize {
        let ((at, group), tag) = match self.base.map(|base| (row[0] - base) as usize) {
            Some(at) => ((at, (self.slots[at] as usize).wrapping_sub(1)), 0),
            None => (self.search_exactly(row), tag(hash(row), self.slots.len() - 1)),
        };
        if group != MISSING {
            return group;
        }
        self.known.extend_from_slice(row);
        self.slots[at] = tag | (self.known.len() / WIDTH) as u32;
        self.known.len() / WIDTH - 1
    }

    fn find_rows<const WIDTH: usize>(&self, rows: &[u64], groups: &mut [usize]) {
        for (block, groups) in
            rows.as_chunks::<WIDTH>().0.chunks(BLOCK_ROWS).zip(groups.chunks_mut(BLOCK_ROWS))
        {
            self.find_block(block, groups);
        }
    }

    fn find_block<const WIDTH: usize>(&self, block: &[[u64; WIDTH]], groups: &mut [usize]) {
        let (slots, known) = (self.slots.as_slice(), self.known.as_chunks::<WIDTH>().0);
        if let Some(base) = self.base {
            for (row, group) in block.iter().zip(groups) {
                *group =
                    (*slots.get(row[0].wrapping_sub(base) as usize).unwrap_or(&0) as usize).wrapping_sub(1);
            }
            return;
        }
        if self.known.len() <= CACHED_WORDS {
            return block.iter().zip(groups).for_each(|(row, group)| *group = self.search_exactly(row).1);
        }
        for (hash, group) in hashes_with_cached_slots(slots, block).iter().zip(&mut *groups) {
            *group = search(slots, *hash, |_| true).1;
        }
        let is_wrong =
            |row, group: usize| (group != MISSING) & !are_equal(&known[group.min(known.len() - 1)], row);
        if block.iter().zip(&*groups).fold(false, |any, (row, group)| any | is_wrong(row, *group)) {
            for (row, group) in block.iter().zip(groups).filter(|(row, group)| is_wrong(row, **group)) {
                *group = self.search_exactly(row).1;
            }
        }
    }

    #[inline(always)]
    fn search_exactly<const WIDTH: usize>(&self, row: &[u64; WIDTH]) -> (usize, usize) {
        search(&self.slots, hash(row), |group| are_equal(&self.known.as_chunks::<WIDTH>().0[group], row))
    }

    /// Each row writes its key, as the next group's or as its own again: no branch depends on the data.
    fn count_off<const WIDTH: usize>(&mut self, rows: &[u64], groups: &mut Vec<usize>) {
        let (rows, first) = (rows.as_chunks::<WIDTH>().0, self.len());
        groups.clear();
        let Some(mut before) = rows.first() else { return };
        self.known.resize((first + rows.len()) * WIDTH, 0);
        let (known, mut group) = (self.known.as_chunks_mut::<WIDTH>().0, first);
        groups.extend(rows.iter().map(|row| {
            group = group.wrapping_add(usize::from(!are_equal(before, row)));
            (known[group], before) = (*row, row);
            group
        }));
        self.known.truncate((group + 1) * WIDTH);
    }
}

/// At most half are taken. Where memory does not count it is a quarter, so that the first try is nearly always right.
pub(super) fn hashed_slots(keys: usize) -> usize {
    (2 * keys).max((4 * keys).min(1 << 18)).next_power_of_two()
}

#[inline]
fn hashes_with_cached_slots<const WIDTH: usize>(slots: &[u32], block: &[[u64; WIDTH]]) -> [u64; BLOCK_ROWS] {
    let (mut hashes, mask) = ([0; BLOCK_ROWS], slots.len() - 1);
    hashes.iter_mut().zip(block).for_each(|(own, row)| *own = hash(row));
    black_box(hashes.iter().fold(0, |all, hash| all ^ slots[(hash >> 32) as usize & mask]));
    hashes
}

/// The slot and the number of the first group with this hash's tag that is `wanted`, or a free slot and [`MISSING`].
#[inline(always)]
pub(super) fn search(slots: &[u32], hash: u64, wanted: impl Fn(usize) -> bool) -> (usize, usize) {
    let mask = slots.len().wrapping_sub(1);
    let mut at = (hash >> 32) as usize & mask;
    while slots[at] != 0 {
        let group = ((slots[at] ^ tag(hash, mask)) as usize).wrapping_sub(1);
        if group < mask && wanted(group) {
            return (at, group);
        }
        at = at.wrapping_add(1) & mask;
    }
    (at, MISSING)
}

#[inline]
pub(super) fn tag(hash: u64, mask: usize) -> u32 {
    hash as u32 & !(mask as u32)
}

#[inline]
fn are_equal<const WIDTH: usize>(one: &[u64; WIDTH], other: &[u64; WIDTH]) -> bool {
    one.iter().zip(other).fold(0, |different, (one, other)| different | (one ^ other)) == 0
}

/// Both halves of a product are kept, so that keys with a pattern do not crowd.
#[inline]
fn hash<const WIDTH: usize>(key: &[u64; WIDTH]) -> u64 {
    const ODD: u64 = 0x9E37_79B9_7F4A_7C15;
    let mix = |hash: u64, word: &u64| {
        let product = u128::from(hash ^ word).wrapping_mul(ODD.into());
        product as u64 ^ (product >> 64) as u64
    };
    key.iter().fold(ODD, mix).wrapping_mul(ODD)
}
