//! Numbers [rows of any length](super::row_layout) in the order of their arrival. It is probed in passes, as [the table of words](super::table)
//! is, and has the same slots.

use super::row_layout::KeyRows;
use super::table::{BLOCK_ROWS, MISSING, hashed_slots, search, tag};
use foldhash::quality::FixedState;
use std::hash::{BuildHasher, Hasher};
use std::hint::black_box;

/// So many bytes of keys are in a near cache anyway.
const CACHED_BYTES: usize = 64 << 10;

pub struct RowTable {
    /// The keys of the groups, one after the other.
    known: Vec<u8>,
    /// Where each begins there, and where the last ends.
    starts: Vec<usize>,
    /// So that the table grows without reading its keys.
    hashes: Vec<u64>,
    slots: Vec<u32>,
}

#[inline]
fn hash(key: &[u8]) -> u64 {
    let mut hasher = FixedState::default().build_hasher();
    hasher.write(key);
    hasher.finish()
}

impl RowTable {
    pub fn new() -> Self {
        Self { known: Vec::new(), starts: vec![0], hashes: Vec::new(), slots: vec![0] }
    }

    /// Makes room for so many keys of so many bytes in all.
    pub fn reserve(&mut self, keys: usize, bytes: usize) {
        self.known.reserve_exact(bytes);
        self.starts.reserve_exact(keys);
        self.hashes.reserve_exact(keys);
        self.make_room(keys);
    }

    /// What [`Self::reserve`] takes.
    pub fn size_for(keys: usize, bytes: usize) -> usize {
        bytes + keys * (size_of::<usize>() + size_of::<u64>()) + hashed_slots(keys) * size_of::<u32>()
    }

    pub fn len(&self) -> usize {
        self.starts.len() - 1
    }

    pub fn size(&self) -> usize {
        self.known.capacity()
            + self.starts.capacity() * size_of::<usize>()
            + self.hashes.capacity() * size_of::<u64>()
            + self.slots.capacity() * size_of::<u32>()
    }

    #[inline(always)]
    pub fn key(&self, group: usize) -> &[u8] {
        &self.known[self.starts[group]..self.starts[group + 1]]
    }

    /// Each row's group. New keys get new groups.
    pub fn intern(&mut self, rows: &KeyRows<'_>, groups: &mut Vec<usize>) {
        groups.resize(rows.len(), MISSING);
        self.make_room(self.len() + rows.len());
        for (block, groups) in groups.chunks_mut(BLOCK_ROWS).enumerate() {
            let first = block * BLOCK_ROWS;
            let hashes = self.find_block(rows, first, groups);
            for (at, group) in groups.iter_mut().enumerate().filter(|(_, group)| **group == MISSING) {
                *group = self.insert(rows.row(first + at), hashes[at]);
            }
        }
    }

    /// Each row's group, or [`MISSING`].
    pub fn find(&self, rows: &KeyRows<'_>) -> Vec<usize> {
        let mut groups = vec![MISSING; rows.len()];
        for (block, groups) in groups.chunks_mut(BLOCK_ROWS).enumerate() {
            self.find_block(rows, block * BLOCK_ROWS, groups);
        }
        groups
    }

    /// A new group for each stretch of equal keys. Not to be mixed with [`Self::intern`].
    pub fn join_neighbours(&mut self, rows: &KeyRows<'_>, groups: &mut Vec<usize>) {
        groups.clear();
        for row in 0..rows.len() {
            if row == 0 || rows.row(row) != rows.row(row - 1) {
                self.push(rows.row(row));
            }
            groups.push(self.len() - 1);
        }
    }

    fn push(&mut self, key: &[u8]) {
        self.known.extend_from_slice(key);
        self.starts.push(self.known.len());
    }

    /// An earlier row of the block may have brought the key.
    fn insert(&mut self, key: &[u8], hash: u64) -> usize {
        let (at, group) = search(&self.slots, hash, |group| self.key(group) == key);
        if group != MISSING {
            return group;
        }
        self.push(key);
        self.hashes.push(hash);
        self.slots[at] = tag(hash, self.slots.len() - 1) | self.len() as u32;
        self.len() - 1
    }

    /// Gives the hashes of the rows from `first` on.
    fn find_block(&self, rows: &KeyRows<'_>, first: usize, groups: &mut [usize]) -> [u64; BLOCK_ROWS] {
        let mut all = [0; BLOCK_ROWS];
        let hashes = &mut all[..groups.len()];
        hashes.iter_mut().enumerate().for_each(|(at, own)| *own = hash(rows.row(first + at)));

        if self.known.len() > CACHED_BYTES {
            self.load_slots(hashes);
            hashes
                .iter()
                .zip(&mut *groups)
                .for_each(|(hash, group)| *group = search(&self.slots, *hash, |_| true).1);
            self.load_keys(groups);
        }
        for (at, (hash, group)) in hashes.iter().zip(groups).enumerate() {
            let key = rows.row(first + at);
            *group = search(&self.slots, *hash, |group| self.key(group) == key).1;
        }
        all
    }

    fn load_slots(&self, hashes: &[u64]) {
        let mask = self.slots.len() - 1;
        black_box(hashes.iter().fold(0, |all, hash| all ^ self.slots[(hash >> 32) as usize & mask]));
    }

    /// Both ends of a key, which mostly lie in two cache lines.
    fn load_keys(&self, groups: &[usize]) {
        let (last_group, last_byte) = (self.len() - 1, self.known.len() - 1);
        let groups = || groups.iter().map(|group| last_group.min(*group));
        black_box(groups().fold(0, |all, group| all ^ self.starts[group]));
        let ends = |group: usize| {
            self.known[self.starts[group].min(last_byte)]
                ^ self.known[self.starts[group + 1].saturating_sub(1)]
        };
        black_box(groups().fold(0, |all, group| all ^ ends(group)));
    }

    fn make_room(&mut self, keys: usize) {
        if hashed_slots(keys) <= self.slots.len() {
            return;
        }
        self.slots = Vec::new();
        self.slots = vec![0; hashed_slots(keys)];
        let mask = self.slots.len() - 1;
        for (block, hashes) in self.hashes.chunks(BLOCK_ROWS).enumerate() {
            self.load_slots(hashes);
            for (group, hash) in (block * BLOCK_ROWS + 1..).zip(hashes) {
                let (at, _) = search(&self.slots, *hash, |_| false);
                self.slots[at] = tag(*hash, mask) | group as u32;
            }
        }
    }
}
