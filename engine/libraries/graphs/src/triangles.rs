//! Triangles. Each edge points to its end of higher degree, which keeps all lists short. A vertex's list then visits the buckets of
//! the vertices in it, where it is intersected with theirs.

use crate::blocks::Block;
use crate::packets::Outboxes;
use crate::{Address, Kernel, Packets};

const RESIDENT: u32 = 0;
const VISITOR: u32 = 1;

/// Sends records of `vertex, n, n neighbours`. A vertex belongs to the bucket of its number modulo `buckets`.
pub(crate) struct Orient<'a> {
    degrees: &'a [u32],
    buckets: u32,
    residents: Outboxes,
    visitors: Outboxes,
}

impl<'a> Orient<'a> {
    pub fn new(degrees: &'a [u32], buckets: u32) -> Self {
        let [residents, visitors] = [RESIDENT, VISITOR].map(|turn| Outboxes::new(buckets as usize, turn));
        Self { degrees, buckets, residents, visitors }
    }
}

impl Kernel for Orient<'_> {
    fn take(&mut self, _to: Address, words: &[u32], out: &mut Packets) {
        let rank = |vertex: u32| (self.degrees[vertex as usize], vertex);
        let (mut higher, mut buckets) = (Vec::new(), Vec::new());
        for (vertex, neighbours) in Block::of(words).lists() {
            higher.clear();
            higher.extend(neighbours.iter().filter(|neighbour| rank(**neighbour) > rank(vertex)));
            let head = [vertex, higher.len() as u32];
            if !higher.is_empty() {
                self.residents.send(vertex % self.buckets, head, &higher, out);
            }
            if higher.len() > 1 {
                buckets.clear();
                buckets.extend(higher.iter().map(|neighbour| neighbour % self.buckets));
                buckets.sort_unstable();
                buckets.dedup();
                buckets.iter().for_each(|bucket| self.visitors.send(*bucket, head, &higher, out));
            }
        }
    }

    fn finish(&mut self, out: &mut Packets) {
        self.residents.flush(out);
        self.visitors.flush(out);
    }
}

/// Counts for each vertex the sides of triangles that lead to a larger id, and those that lead to a smaller one. The rows of a
/// bucket come together, the residents first.
pub(crate) struct Intersect<'a> {
    /// Each vertex's place in the order of the ids.
    ranks: &'a [u32],
    buckets: u32,
    bucket: u32,
    /// Where in `lists` the list of each resident lies.
    places: Vec<(usize, usize)>,
    lists: Vec<u32>,
    is_marked: Vec<bool>,
    counts: Vec<u64>,
}

impl<'a> Intersect<'a> {
    pub fn new(ranks: &'a [u32], buckets: u32) -> Self {
        let places = vec![(0, 0); ranks.len().div_ceil(buckets as usize)];
        let (is_marked, counts) = (vec![false; ranks.len()], vec![0; 2 * ranks.len()]);
        Self { ranks, buckets, bucket: 0, places, lists: Vec::new(), is_marked, counts }
    }

    fn visit(&mut self, vertex: u32, list: &[u32]) {
        list.iter().for_each(|neighbour| self.is_marked[*neighbour as usize] = true);
        for second in list.iter().filter(|neighbour| *neighbour % self.buckets == self.bucket) {
            let (start, end) = self.places[(second / self.buckets) as usize];
            for third in self.lists[start..end].iter().filter(|third| self.is_marked[**third as usize]) {
                for side in [[vertex, *second], [vertex, *third], [*second, *third]] {
                    let [one, other] = side.map(|corner| corner as usize);
                    let is_rising = self.ranks[one] < self.ranks[other];
                    self.counts[2 * one + usize::from(!is_rising)] += 1;
                    self.counts[2 * other + usize::from(is_rising)] += 1;
                }
            }
        }
        list.iter().for_each(|neighbour| self.is_marked[*neighbour as usize] = false);
    }
}

impl Kernel for Intersect<'_> {
    fn take(&mut self, Address { bucket, turn }: Address, mut words: &[u32], _out: &mut Packets) {
        if bucket != self.bucket {
            self.bucket = bucket;
            self.places.fill((0, 0));
            self.lists.clear();
        }
        while let [vertex, length, rest @ ..] = words {
            let list;
            (list, words) = rest.split_at(*length as usize);
            if turn == VISITOR {
                self.visit(*vertex, list);
            } else {
                self.places[(vertex / self.buckets) as usize] =
                    (self.lists.len(), self.lists.len() + list.len());
                self.lists.extend_from_slice(list);
            }
        }
    }

    fn finish(&mut self, out: &mut Packets) {
        out.push_counts(&self.counts);
    }

    fn bytes(&self) -> usize {
        self.places.len() * 16 + self.lists.capacity() * 4 + self.counts.len() * 9
    }
}
