//! Searches within short texts, where a call of `memchr` takes longer than the search.

use std::borrow::Cow;

const ONES: u64 = u64::MAX / 0xff;

/// The lowest mark is at the first byte below the bound, which is at most 128.
#[inline(always)]
fn marks_below(word: u64, bound: u8) -> u64 {
    word.wrapping_sub(ONES.wrapping_mul(bound as u64)) & !word & (ONES << 7)
}

/// The index of the first such byte in a word, or 8.
#[inline(always)]
fn first_in(word: u64, [one, other]: [u8; 2], below: u8) -> usize {
    let equal = marks_below(word ^ ONES.wrapping_mul(one as u64), 1)
        | marks_below(word ^ ONES.wrapping_mul(other as u64), 1);
    (equal | marks_below(word, below)).trailing_zeros() as usize / 8
}

/// The first position from `at` on that has one of `wanted`, or a byte less than `below`. Without one, the text's length.
#[inline(always)]
pub(crate) fn find(text: &[u8], mut at: usize, wanted: [u8; 2], below: u8) -> usize {
    while let Some(word) = text.get(at..).and_then(<[u8]>::first_chunk) {
        match first_in(u64::from_le_bytes(*word), wanted, below) {
            8 => at = at.wrapping_add(8),
            found => return at.wrapping_add(found),
        }
    }
    let Some(rest @ [_, ..]) = text.get(at..) else { return text.len() };
    let word = match text.last_chunk() {
        Some(last) => u64::from_le_bytes(*last) >> (64 - 8 * rest.len()),
        None => rest.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte)),
    };
    at + first_in(word, wanted, below).min(rest.len())
}

/// `String::from_utf8_lossy`, which by itself is several times slower for valid text.
#[inline]
pub fn lossy(bytes: &[u8]) -> Cow<'_, str> {
    str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed)
}

/// A piece of a file that is checked for UTF-8 once, and not value by value.
#[derive(Clone, Copy)]
pub struct Block<'a> {
    pub bytes: &'a [u8],
    /// Up to the first byte that is not UTF-8.
    pub(super) valid: &'a str,
}

impl<'a> Block<'a> {
    pub fn new(bytes: &'a [u8]) -> Self {
        let valid = str::from_utf8(bytes).or_else(|error| str::from_utf8(&bytes[..error.valid_up_to()]));
        Self { bytes, valid: valid.unwrap_or_default() }
    }

    /// The part as a string, or its bytes if they are not UTF-8.
    #[inline(always)]
    pub fn checked(&self, range: std::ops::Range<usize>) -> Result<&'a str, &'a [u8]> {
        let bytes = &self.bytes[range.clone()];
        self.valid.get(range).map_or_else(|| str::from_utf8(bytes).map_err(|_| bytes), Ok)
    }
}
