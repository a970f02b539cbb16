//! From a vertex's id to its number.

use crate::Remarks;
use crate::wire::{get, put};
use std::sync::OnceLock;

/// No vertex, or no value.
pub const MISSING: u32 = u32::MAX;

/// Byte strings as Arrow lays them out.
#[derive(Debug, Clone, Copy)]
pub struct Keys<'a> {
    pub offsets: &'a [i32],
    pub bytes: &'a [u8],
}

impl<'a> Keys<'a> {
    pub(crate) fn len(&self) -> usize {
        self.offsets.len().saturating_sub(1)
    }

    fn is_valid(&self) -> bool {
        let is_inside = |offset: &i32| usize::try_from(*offset).is_ok_and(|end| end <= self.bytes.len());
        self.offsets.is_sorted() && self.offsets.iter().all(is_inside)
    }

    #[inline]
    pub(crate) fn get(&self, at: usize) -> &'a [u8] {
        &self.bytes[self.offsets[at] as usize..self.offsets[at + 1] as usize]
    }
}

/// A column of ids without NULL. Those that are no integers are compared as bytes.
#[derive(Debug, Clone, Copy)]
pub enum Ids<'a> {
    Integers(&'a [i64]),
    Keys(Keys<'a>),
}

/// The ids of all vertices, in the order of their numbers.
#[derive(Debug)]
pub struct Index {
    ids: Stored,
    /// Open addressing. Made where it is first needed, for the ids alone travel.
    slots: OnceLock<Vec<u32>>,
}

#[derive(Debug)]
enum Stored {
    Range { first: i64, count: u32 },
    Integers(Vec<i64>),
    Keys { offsets: Vec<i32>, bytes: Vec<u8> },
}

impl Index {
    /// `ids` ascend strictly.
    pub(crate) fn of_integers(ids: &[i64]) -> Self {
        Self::new(match ids {
            [first, .., last] if last.abs_diff(*first) == ids.len() as u64 - 1 => {
                Stored::Range { first: *first, count: ids.len() as u32 }
            }
            _ => Stored::Integers(ids.to_vec()),
        })
    }

    /// `rows` picks distinct keys.
    pub(crate) fn of_keys(keys: Keys<'_>, rows: &[u32]) -> Self {
        let (mut offsets, mut bytes) = (vec![0], Vec::new());
        for row in rows {
            bytes.extend_from_slice(keys.get(*row as usize));
            offsets.push(bytes.len() as i32);
        }
        Self::new(Stored::Keys { offsets, bytes })
    }

    fn new(ids: Stored) -> Self {
        Self { ids, slots: OnceLock::new() }
    }

    pub fn bytes(&self) -> usize {
        match &self.ids {
            Stored::Range { .. } => 0,
            Stored::Integers(ids) => ids.len() * 8 + slot_count(ids.len()) * 4,
            Stored::Keys { offsets, bytes } => bytes.len() + (offsets.len() + slot_count(offsets.len())) * 4,
        }
    }

    /// [`MISSING`] for an id that is no vertex.
    pub fn numbers(&self, wanted: Ids<'_>) -> Vec<u32> {
        match (&self.ids, wanted) {
            (Stored::Range { first, count }, Ids::Integers(wanted)) => {
                let number = |id: &i64| id.wrapping_sub(*first).cast_unsigned();
                wanted
                    .iter()
                    .map(number)
                    .map(|at| if at < u64::from(*count) { at as u32 } else { MISSING })
                    .collect()
            }
            (Stored::Integers(ids), Ids::Integers(wanted)) => {
                let hash = |id: i64| mix(id.cast_unsigned());
                let slots = self.slots.get_or_init(|| table(ids.len(), |at| hash(ids[at])));
                wanted.iter().map(|id| find(slots, hash(*id), |at| ids[at] == *id)).collect()
            }
            (Stored::Keys { offsets, bytes }, Ids::Keys(wanted)) => {
                let keys = Keys { offsets, bytes };
                let slots = self.slots.get_or_init(|| table(keys.len(), |at| hash_bytes(keys.get(at))));
                let number = |key| find(slots, hash_bytes(key), |at| keys.get(at) == key);
                (0..wanted.len()).map(|at| number(wanted.get(at))).collect()
            }
            (_, Ids::Integers(wanted)) => vec![MISSING; wanted.len()],
            (_, Ids::Keys(wanted)) => vec![MISSING; wanted.len()],
        }
    }

    /// The numbers of the edges between vertices. The ends that are unknown integers go to `remarks`.
    pub fn edges(&self, ends: [Ids<'_>; 2], mut remarks: Option<&mut Remarks>) -> Vec<[u32; 2]> {
        let numbers = ends.map(|ids| self.numbers(ids));
        for (ids, numbers) in ends.iter().zip(&numbers) {
            if let (Ids::Integers(ids), Some(remarks)) = (ids, &mut remarks) {
                let unknown = ids.iter().zip(numbers).filter(|(_, number)| **number == MISSING);
                remarks.unknown_ids.extend(unknown.map(|(id, _)| *id));
            }
        }
        let edges = numbers[0].iter().zip(&numbers[1]).map(|(source, target)| [*source, *target]);
        edges.filter(|[source, target]| *source != MISSING && *target != MISSING).collect()
    }

    pub fn encode(&self, out: &mut Vec<u8>) {
        let (kind, integers, offsets, bytes): (_, &[_], &[_], &[_]) = match &self.ids {
            Stored::Range { first, count } => (0, &[*first, i64::from(*count)], &[], &[]),
            Stored::Integers(ids) => (1, ids, &[], &[]),
            Stored::Keys { offsets, bytes } => (2, &[], offsets, bytes),
        };
        out.push(kind);
        put(out, integers, i64::to_le_bytes);
        put(out, offsets, i32::to_le_bytes);
        put(out, bytes, u8::to_le_bytes);
    }

    pub fn decode(rest: &mut &[u8]) -> Option<Self> {
        let kind = *rest.split_off_first()?;
        let integers = get(rest, i64::from_le_bytes)?;
        let (offsets, bytes) = (get(rest, i32::from_le_bytes)?, get(rest, u8::from_le_bytes)?);
        Some(Self::new(match (kind, integers.as_slice()) {
            (0, [first, count]) => Stored::Range { first: *first, count: u32::try_from(*count).ok()? },
            (1, _) => Stored::Integers(integers),
            (2, _) if (Keys { offsets: &offsets, bytes: &bytes }).is_valid() => {
                Stored::Keys { offsets, bytes }
            }
            _ => return None,
        }))
    }
}

/// At most half of the slots are taken.
fn slot_count(ids: usize) -> usize {
    (ids * 2 + 1).next_power_of_two()
}

fn table(ids: usize, hash: impl Fn(usize) -> u64) -> Vec<u32> {
    let mut slots = vec![MISSING; slot_count(ids)];
    let mask = slots.len() - 1;
    for number in 0..ids {
        let mut at = hash(number) as usize & mask;
        while slots[at] != MISSING {
            at = (at + 1) & mask;
        }
        slots[at] = number as u32;
    }
    slots
}

#[inline]
fn find(slots: &[u32], hash: u64, is_it: impl Fn(usize) -> bool) -> u32 {
    let mask = slots.len() - 1;
    let mut at = hash as usize & mask;
    while slots[at] != MISSING && !is_it(slots[at] as usize) {
        at = (at + 1) & mask;
    }
    slots[at]
}

/// A bijection in which each bit depends on all.
#[inline]
pub(crate) fn mix(value: u64) -> u64 {
    const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
    let value = (value ^ value >> 32).wrapping_mul(ODD);
    let value = (value ^ value >> 29).wrapping_mul(ODD);
    value ^ value >> 32
}

#[inline]
fn hash_bytes(key: &[u8]) -> u64 {
    let (words, rest) = key.as_chunks::<8>();
    let last = rest.iter().fold(key.len() as u64, |word, byte| word << 8 | u64::from(*byte));
    words.iter().fold(mix(last), |hash, word| mix(hash ^ u64::from_le_bytes(*word)))
}
