//! The loops that every dictionary code passes, eight codes at a time. Builds are for any x86-64, so the CPU is asked at run time.

use super::hybrid::{Kernels, SLACK};
use super::values::NULL;
use std::arch::x86_64::*;

/// With the bits before it in its first byte, a wider number would not fit into a lane.
const WIDTH_MAX: usize = 25;
/// Eight numbers are loaded from so many bytes.
const LOADED_BYTES: usize = 32;

/// Proves that the CPU has these instructions.
#[derive(Clone, Copy)]
pub struct Avx2(());

impl Avx2 {
    pub fn detect() -> Option<Self> {
        (is_x86_feature_detected!("avx2") && is_x86_feature_detected!("popcnt")).then_some(Self(()))
    }

    /// Runs `work`, which has to be inlined, as code for this CPU.
    pub fn enabled<T>(self, work: impl FnOnce() -> T) -> T {
        #[target_feature(enable = "avx2,popcnt")]
        fn run<T>(work: impl FnOnce() -> T) -> T {
            work()
        }
        // SAFETY: `self` proves the features.
        unsafe { run(work) }
    }

    /// Gives each row its next value of `dense`, or [`NULL`]. `nulls` has a bit for each row, and `dense` seven numbers to spare.
    pub fn expand(self, nulls: impl Iterator<Item = u64>, dense: &[u32], slots: &mut [[u32; 8]]) {
        self.enabled(
            #[inline(always)]
            || {
                let mut rest = dense;
                for (word, groups) in nulls.zip(slots.chunks_mut(8)) {
                    for (nulls, group) in word.to_le_bytes().into_iter().zip(groups) {
                        let Some(values) = rest.first_chunk::<8>() else { return };
                        // SAFETY: `self` proves the features, and each pointer is of an array of as many bytes as are moved.
                        unsafe {
                            let places = _mm256_cvtepi8_epi32(_mm_loadl_epi64(
                                PLACES[usize::from(nulls)].as_ptr().cast(),
                            ));
                            let moved = _mm256_permutevar8x32_epi32(
                                _mm256_loadu_si256(values.as_ptr().cast()),
                                places,
                            );
                            let slots = _mm256_or_si256(moved, _mm256_srai_epi32(places, 31));
                            _mm256_storeu_si256(group.as_mut_ptr().cast(), slots);
                        }
                        rest = &rest[nulls.count_zeros() as usize..];
                    }
                }
            },
        );
    }
}

/// For eight rows' bits of NULL: which of the next values each row has. -1 has the bits of [`NULL`].
static PLACES: [[i8; 8]; 256] = {
    assert!(NULL == u32::MAX);
    let mut all = [[-1; 8]; 256];
    let mut at = 0;
    while at < 256 * 8 {
        let (nulls, row) = (at / 8, at % 8);
        if nulls >> row & 1 == 0 {
            all[nulls][row] = (!nulls & ((1 << row) - 1)).count_ones() as i8;
        }
        at += 1;
    }
    all
};

/// Unpacks numbers of one width. Each half of a register gets the bytes of four of them.
#[derive(Clone, Copy)]
pub struct Unpacker {
    pub avx2: Avx2,
    width: usize,
    /// The four bytes in which each number lies, and the bits before it there.
    bytes: [[u8; 4]; 8],
    shifts: [u32; 8],
}

impl Unpacker {
    pub fn new(width: usize) -> Option<Self> {
        let avx2 = Avx2::detect().filter(|_| width <= WIDTH_MAX)?;
        let bit_in_half = |number: usize| number * width - if number < 4 { 0 } else { width / 2 * 8 };
        Some(Self {
            avx2,
            width,
            bytes: std::array::from_fn(|number| {
                std::array::from_fn(|byte| (bit_in_half(number) / 8 + byte) as u8)
            }),
            shifts: std::array::from_fn(|number| (bit_in_half(number) % 8) as u32),
        })
    }
}

/// For code that is [enabled](Avx2::enabled).
impl Kernels for Unpacker {
    #[inline(always)]
    fn repeat(&self, value: u32, block: &mut [u32; SLACK]) {
        for group in block.as_chunks_mut::<8>().0 {
            // SAFETY: `self.avx2` proves the features, and the group has 32 bytes.
            unsafe { _mm256_storeu_si256(group.as_mut_ptr().cast(), _mm256_set1_epi32(value as i32)) };
        }
    }

    #[inline(always)]
    fn unpack(&self, data: &[u8], groups: &mut [[u32; 8]]) {
        let mut rest = data;
        let mut padded = [0; LOADED_BYTES];
        for group in groups {
            let loaded = rest.first_chunk::<LOADED_BYTES>().unwrap_or_else(|| {
                padded[..rest.len()].copy_from_slice(rest);
                &padded
            });
            // SAFETY: `self.avx2` proves the features. The second half begins at byte 12 at most, and all other pointers are of arrays of
            // as many bytes as are moved.
            unsafe {
                let halves =
                    _mm256_loadu2_m128i(loaded.as_ptr().add(self.width / 2).cast(), loaded.as_ptr().cast());
                let words = _mm256_shuffle_epi8(halves, _mm256_loadu_si256(self.bytes.as_ptr().cast()));
                let shifted = _mm256_srlv_epi32(words, _mm256_loadu_si256(self.shifts.as_ptr().cast()));
                let numbers = _mm256_and_si256(shifted, _mm256_set1_epi32(!(-1 << (self.width & 31))));
                _mm256_storeu_si256(group.as_mut_ptr().cast(), numbers);
            }
            rest = rest.get(self.width..).unwrap_or_default();
        }
    }
}
