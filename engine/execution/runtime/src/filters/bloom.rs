//! A Bloom filter of 64-bit words over 64-bit hashes: a key sets four bits of one word, so that a look-up is one load and one
//! comparison. (Lang, Neumann, Kemper, Boncz: "Performance-Optimal Filtering", VLDB 2019: register-blocked filters.)
//!
//! The number of words is a power of two and a key's word comes from its hash's upper bits. So a filter can be widened by
//! repeating each word, and filters of different sizes can be merged.

use std::fmt;
use std::iter::repeat_n;

/// With this much room or up to twice as much, about one key in 40 or fewer passes wrongly.
const BITS_PER_KEY: usize = 12;
/// 32 MiB: more than the keys that are ever collected need.
const WORDS_MAX: usize = 4 << 20;

/// Keys that may be there.
#[derive(Clone, PartialEq, Eq)]
pub struct Bloom {
    /// Empty if there is no key at all; otherwise a power of two.
    words: Vec<u64>,
    /// What leaves a word's index of a hash.
    shift: u32,
}

impl fmt::Debug for Bloom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Bloom({} bytes)", self.words.len() * size_of::<u64>())
    }
}

/// Bytes that no filter has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{0} bytes are not a Bloom filter")]
pub struct InvalidBloom(usize);

impl Bloom {
    fn new(words: Vec<u64>) -> Self {
        let shift = 64 - words.len().max(1).trailing_zeros();
        Self { words, shift }
    }

    /// A filter that lets these keys pass, and few others. Repeated keys cost room.
    pub fn of(hashes: &[u64]) -> Self {
        if hashes.is_empty() {
            return Self::new(Vec::new());
        }
        let wanted = (hashes.len() * BITS_PER_KEY).div_ceil(64);
        let mut bloom = Self::new(vec![0; wanted.next_power_of_two().min(WORDS_MAX)]);
        for &hash in hashes {
            let hash = mix(hash);
            let word = bloom.word(hash);
            bloom.words[word] |= bits(hash);
        }
        bloom
    }

    /// Whether there is no key at all.
    pub fn is_empty(&self) -> bool {
        self.words.is_empty()
    }

    /// Whether the key may be there.
    #[inline]
    pub fn contains(&self, hash: u64) -> bool {
        let hash = mix(hash);
        let bits = bits(hash);
        self.words.get(self.word(hash)).is_some_and(|word| word & bits == bits)
    }

    /// The keys of both.
    pub fn merge(self, other: Self) -> Self {
        let (mut wide, narrow) = match self.words.len() >= other.words.len() {
            true => (self, other),
            false => (other, self),
        };
        if !narrow.words.is_empty() {
            let repeat = wide.words.len() / narrow.words.len();
            let widened = narrow.words.iter().flat_map(|word| repeat_n(word, repeat));
            wide.words.iter_mut().zip(widened).for_each(|(word, more)| *word |= more);
        }
        wide
    }

    /// Words in little-endian order.
    pub fn to_bytes(&self) -> Vec<u8> {
        self.words.iter().flat_map(|word| word.to_le_bytes()).collect()
    }

    pub fn from_bytes(bytes: &[u8]) -> Result<Self, InvalidBloom> {
        let (words, rest) = bytes.as_chunks();
        let fits = words.is_empty() || (words.len().is_power_of_two() && words.len() <= WORDS_MAX);
        if !rest.is_empty() || !fits {
            return Err(InvalidBloom(bytes.len()));
        }
        Ok(Self::new(words.iter().map(|bytes| u64::from_le_bytes(*bytes)).collect()))
    }

    #[inline]
    fn word(&self, hash: u64) -> usize {
        // Shifting by 64, for a single word, would not be one.
        hash.checked_shr(self.shift).unwrap_or(0) as usize
    }
}

/// Hashes for hash tables are weak in some of their bits; here all count.
#[inline]
fn mix(hash: u64) -> u64 {
    let hash = (hash ^ (hash >> 32)).wrapping_mul(0xD6E8_FEB8_6659_FD93);
    hash ^ (hash >> 32)
}

/// Four bits from the hash's lower bits, which say nothing of the word.
#[inline]
fn bits(hash: u64) -> u64 {
    (1 << (hash & 63)) | (1 << ((hash >> 6) & 63)) | (1 << ((hash >> 12) & 63)) | (1 << ((hash >> 18) & 63))
}
