//! Edges become blocks: adjacency lists of consecutive vertices. Each vertex has all its neighbours in one block, in ascending order.
//!
//! A block is the words `first vertex, n, n + 1 offsets, neighbours`. Vertices without neighbours may be in none.

use crate::packets::{Outboxes, ROW_WORDS};
use crate::{Address, Kernel, Packets};

const BUCKETS_MAX: u32 = 1024;

/// Which vertices are a vertex's neighbours.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sides {
    Sources,
    Targets,
    /// Once for each edge, so twice for a loop.
    Both,
    /// Both, each once, and never the vertex itself.
    Simple,
}

pub(crate) struct Block<'a> {
    pub first: u32,
    offsets: &'a [u32],
    pub neighbours: &'a [u32],
}

impl<'a> Block<'a> {
    pub fn of(words: &'a [u32]) -> Self {
        let (offsets, neighbours) = words[2..].split_at(words[1] as usize + 1);
        Self { first: words[0], offsets, neighbours }
    }

    pub fn lists(&self) -> impl DoubleEndedIterator<Item = (u32, &'a [u32])> + use<'a> {
        let (first, neighbours) = (self.first, self.neighbours);
        let ends = self.offsets.windows(2).enumerate();
        ends.map(move |(at, ends)| (first + at as u32, &neighbours[ends[0] as usize..ends[1] as usize]))
    }
}

/// A bucket is a range of 2ⁿ vertices.
fn bucket_bits(vertices: u32) -> u32 {
    vertices.div_ceil(BUCKETS_MAX).max(4).next_power_of_two().trailing_zeros()
}

/// Sends pairs of a vertex and a neighbour to the vertex's bucket.
pub(crate) struct Scatter {
    sides: Sides,
    bits: u32,
    outboxes: Outboxes,
}

impl Scatter {
    pub fn new(vertices: u32, sides: Sides) -> Self {
        Self { sides, bits: bucket_bits(vertices), outboxes: Outboxes::new(BUCKETS_MAX as usize, 0) }
    }
}

impl Kernel for Scatter {
    fn take(&mut self, _to: Address, edges: &[u32], out: &mut Packets) {
        for &[source, target] in edges.as_chunks().0 {
            if self.sides == Sides::Simple && source == target {
                continue;
            }
            if self.sides != Sides::Targets {
                self.outboxes.send(target >> self.bits, [target, source], &[], out);
            }
            if self.sides != Sides::Sources {
                self.outboxes.send(source >> self.bits, [source, target], &[], out);
            }
        }
    }

    fn finish(&mut self, out: &mut Packets) {
        self.outboxes.flush(out);
    }
}

/// Makes the blocks of one bucket after the other.
pub(crate) struct Build {
    vertices: u32,
    is_simple: bool,
    bucket: u32,
    pairs: Vec<u32>,
}

impl Build {
    pub fn new(vertices: u32, sides: Sides) -> Self {
        Self { vertices, is_simple: sides == Sides::Simple, bucket: 0, pairs: Vec::new() }
    }
}

impl Kernel for Build {
    fn take(&mut self, Address { bucket, .. }: Address, pairs: &[u32], out: &mut Packets) {
        if bucket != self.bucket {
            self.finish(out);
            self.bucket = bucket;
        }
        self.pairs.extend_from_slice(pairs);
    }

    /// A counting sort by vertex. Sorted lists make sums the same, however the edges were spread over tasks.
    fn finish(&mut self, out: &mut Packets) {
        if self.pairs.is_empty() {
            return;
        }
        let bits = bucket_bits(self.vertices);
        let (first, pairs) = (self.bucket << bits, self.pairs.as_chunks::<2>().0);
        let mut ends = vec![0usize; (self.vertices - first).min(1 << bits) as usize];
        pairs.iter().for_each(|[vertex, _]| ends[(vertex - first) as usize] += 1);
        let mut total = 0;
        ends.iter_mut().for_each(|end| total += std::mem::replace(end, total));
        let mut sorted = vec![0; pairs.len()];
        for [vertex, neighbour] in pairs {
            let end = &mut ends[(vertex - first) as usize];
            sorted[*end] = *neighbour;
            *end += 1;
        }
        let (mut start, mut offsets, mut neighbours) = (0, vec![0], Vec::new());
        for (at, end) in ends.iter().enumerate() {
            let list = &mut sorted[std::mem::replace(&mut start, *end)..*end];
            list.sort_unstable();
            match self.is_simple {
                true => neighbours.extend(list.chunk_by(|a, b| a == b).map(|same| same[0])),
                false => neighbours.extend_from_slice(list),
            }
            offsets.push(neighbours.len() as u32);
            if offsets.len() + neighbours.len() >= ROW_WORDS || at + 1 == ends.len() {
                let count = offsets.len() as u32 - 1;
                out.push(self.bucket, 0, &[&[first + at as u32 + 1 - count, count], &offsets, &neighbours]);
                offsets.truncate(1);
                neighbours.clear();
            }
        }
        self.pairs.clear();
    }

    fn bytes(&self) -> usize {
        self.pairs.capacity() * 8
    }
}
