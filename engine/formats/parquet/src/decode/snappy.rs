//! Snappy, as Parquet has it: one block, after its length. Libraries take one element after the other, and each waits for the length of
//! the one before. Pages of numbers consist of the shortest elements there are, so that this was a sixth of all our time.

use super::hybrid::varint;
use bytes::Bytes;
use std::hint::select_unpredictable;

/// A copy of 64 bytes takes three, and nothing says more.
const EXPANSION_MAX: usize = 22;
/// The quick loops move this much at most, whatever an element's length.
const SLACK: usize = 64;
const PATIENCE_MAX: usize = 4096;

/// `has_numbers` only chooses the way that is likely to be quicker.
pub fn decompress(block: &Bytes, has_numbers: bool) -> Option<Bytes> {
    let (length, start) = varint(block)?;
    let (length, input) = (length as usize, &block[start..]);
    if length > input.len() * EXPANSION_MAX {
        return None;
    }
    // Dictionary codes hardly ever shrink.
    if let Some(Element::Literal { head, length: all }) = Element::at(input)
        && (all, head + all) == (length, input.len())
    {
        return Some(block.slice(start + head..));
    }
    let (mut output, mut at, mut patience) = (Vec::with_capacity(length), 0, 1);
    let steps = if has_numbers && input.len() < length { steps(input) } else { Vec::new() };
    loop {
        let before = output.len();
        at = numbers(input, &steps, at, &mut output);
        // What has few such pairs is not tried again and again.
        patience = if output.len() - before < SLACK { (patience * 2).min(PATIENCE_MAX) } else { 1 };
        let before = at;
        at = short_elements(input, at, at + patience, &mut output);
        if at > before {
            continue;
        }
        if at == input.len() {
            return (output.len() == length).then(|| output.into());
        }
        let room = length.checked_sub(output.len())?;
        match Element::at(&input[at..])? {
            Element::Literal { head, length } if length <= room => {
                output.extend_from_slice(input.get(at + head..at + head + length)?);
                at += head + length;
            }
            Element::Copy { head, length, offset } if length <= room && offset > 0 => {
                // What overlaps itself is a pattern, which doubles with each step.
                let (from, end) = (output.len().checked_sub(offset)?, output.len() + length);
                while output.len() < end {
                    output.extend_from_within(from..output.len().min(from + end - output.len()));
                }
                at += head;
            }
            _ => return None,
        }
    }
}

/// `head`: the bytes that describe it.
enum Element {
    Literal { head: usize, length: usize },
    Copy { head: usize, length: usize, offset: usize },
}

impl Element {
    fn at(input: &[u8]) -> Option<Self> {
        let tag = usize::from(*input.first()?);
        let number = |bytes: usize| {
            Some(
                input
                    .get(1..1 + bytes)?
                    .iter()
                    .rev()
                    .fold(0, |number, byte| (number << 8) | usize::from(*byte)),
            )
        };
        Some(match (tag & 3, tag >> 2) {
            (0, short @ ..60) => Self::Literal { head: 1, length: short + 1 },
            (0, long) => Self::Literal { head: long - 58, length: number(long - 59)? + 1 },
            (1, rest) => {
                Self::Copy { head: 2, length: (rest & 7) + 4, offset: (rest >> 3 << 8) | number(1)? }
            }
            (2, rest) => Self::Copy { head: 3, length: rest + 1, offset: number(2)? },
            (_, rest) => Self::Copy { head: 5, length: rest + 1, offset: number(4)? },
        })
    }
}

/// For each byte, the length of the pair that would begin there: a literal and a copy that make eight bytes together, a number's low ones
/// and the others from an earlier number. 0 for none. Most of the answers are never asked for, but vectors give them for less than a loop
/// would wait for the few.
fn steps(input: &[u8]) -> Vec<u8> {
    let from = |first: usize| input.get(first..).unwrap_or_default().iter();
    let pair = |literal: u8, tag: u8, copy: u8| {
        let (is_literal, rest) = (tag == (literal - 1) << 2, 8 - literal);
        let (is_near, is_far) = (copy & 0x1f == (rest - 4) << 2 | 1, copy == (rest - 1) << 2 | 2);
        (u8::from(is_literal & is_near).wrapping_neg() & (literal + 3))
            | (u8::from(is_literal & is_far).wrapping_neg() & (literal + 4))
    };
    let bytes = from(0).zip(from(2)).zip(from(3)).zip(from(4));
    bytes
        .map(|(((tag, one), two), three)| pair(1, *tag, *one) | pair(2, *tag, *two) | pair(3, *tag, *three))
        .collect()
}

/// Takes the pairs of [`steps`], and says where it has stopped.
fn numbers(input: &[u8], steps: &[u8], mut at: usize, output: &mut Vec<u8>) -> usize {
    let (input_end, output_end) =
        (steps.len().min(input.len()).saturating_sub(SLACK), output.capacity().saturating_sub(SLACK));
    let (source, target, mut written) = (input.as_ptr(), output.as_mut_ptr(), output.len());
    while at < input_end && written < output_end {
        // SAFETY: SLACK bytes follow `at` in both.
        let (step, word) = unsafe {
            (*steps.get_unchecked(at), u64::from_le(source.add(at).cast::<u64>().read_unaligned()))
        };
        let (literal, of_copy) = OF_LITERAL[(word as usize >> 2) & 3];
        let copy = word.wrapping_shr(literal);
        let Short { high, mask, .. } = SHORT[copy as usize & 0xff];
        let offset = usize::from(high | ((copy >> 8) as u16 & mask));
        if step == 0 || offset < 8 || offset > written {
            break;
        }
        // SAFETY: the earlier word lies within what has been written, and there is room for one more.
        unsafe {
            let earlier = u64::from_le(target.add(written).sub(offset).cast::<u64>().read_unaligned());
            let number = (earlier & of_copy) | ((word >> 8) & !of_copy);
            target.add(written).cast::<u64>().write_unaligned(number.to_le());
        }
        (at, written) = (at.wrapping_add(step.into()), written.wrapping_add(8));
    }
    // SAFETY: each pair has written its bytes.
    unsafe { output.set_len(written) };
    at
}

/// By a short literal's length: the bits before the copy's tag, and those of the number that the copy gives.
const OF_LITERAL: [(u32, u64); 4] = [(16, !0xff), (24, !0xffff), (32, !0xff_ffff), (40, !0xffff_ffff)];

/// What a tag says to the quick loops.
#[derive(Clone, Copy)]
#[repr(C, align(8))]
struct Short {
    /// 0 for an element that is left to the careful loop.
    length: u8,
    /// The bits of the offset that are in the tag, and which of the next two bytes have the others. Both 0 unless it is a copy.
    high: u16,
    mask: u16,
}

static SHORT: [Short; 256] = {
    let mut all = [Short { length: 0, high: 0, mask: 0 }; 256];
    let mut tag = 0;
    while tag < 256 {
        let rest = (tag >> 2) as u8;
        all[tag] = match tag & 3 {
            0 if rest < 60 => Short { length: rest + 1, high: 0, mask: 0 },
            1 => Short { length: (rest & 7) + 4, high: (rest as u16) >> 3 << 8, mask: 0xff },
            2 => Short { length: rest + 1, high: 0, mask: 0xffff },
            _ => all[tag],
        };
        tag += 1;
    }
    all
};

/// Takes elements for as long as they are ordinary and far from both ends, up to the first literal from `until` on. Literals and copies go
/// the same way, because a processor cannot foresee which comes next. Says where it has stopped.
fn short_elements(input: &[u8], mut at: usize, until: usize, output: &mut Vec<u8>) -> usize {
    let (input_end, output_end) =
        (input.len().saturating_sub(SLACK + 1), output.capacity().saturating_sub(SLACK));
    let (source, target, mut written) = (input.as_ptr(), output.as_mut_ptr(), output.len());
    while at < input_end && written < output_end {
        // SAFETY: more than SLACK bytes follow `at` in the input and `written` in the output's allocation, and no more are touched. A copy
        // begins within what has been written, and its first `length` bytes lie there. Those behind them may be uninitialised: they are
        // only moved, to behind the new length.
        unsafe {
            let (tag, next) = (usize::from(*source.add(at)), source.add(at).add(1));
            let Short { length, high, mask } = SHORT[tag];
            let offset = usize::from(high | (u16::from_le(next.cast::<u16>().read_unaligned()) & mask));
            let (length, is_literal) = (usize::from(length), tag & 3 == 0);
            let reach = select_unpredictable(is_literal, SLACK, offset);
            if length.wrapping_sub(1) >= reach
                || offset > written
                || select_unpredictable(is_literal, at, 0) >= until
            {
                break;
            }
            let to = target.add(written);
            let from = select_unpredictable(is_literal, next, to.sub(offset).cast_const());
            std::ptr::copy(from, to, 16);
            if length > 16 {
                std::ptr::copy(from.add(16), to.add(16), SLACK - 16);
            }
            let (literal, copy) =
                (at.wrapping_add(2).wrapping_add(tag >> 2), at.wrapping_add(1).wrapping_add(tag & 3));
            (at, written) = (select_unpredictable(is_literal, literal, copy), written.wrapping_add(length));
        }
    }
    // SAFETY: each element has written its bytes.
    unsafe { output.set_len(written) };
    at
}
