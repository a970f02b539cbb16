//! Steps in which each vertex sees its neighbours' values as they were before the step.

use crate::Packets;
use crate::blocks::Block;
use crate::packets::halves;

/// A row of the block's first place and the sums. Each vertex has `width` values.
pub(crate) fn sum(block: &Block<'_>, width: usize, values: &[f64], out: &mut Packets) {
    let (mut words, mut sums) = (vec![block.first], vec![0.0; width]);
    for (_, neighbours) in block.lists() {
        if width == 1 {
            sums[0] = neighbours.iter().fold(0.0, |sum, neighbour| sum + values[*neighbour as usize]);
        } else {
            sums.fill(0.0);
            for neighbour in neighbours {
                let own = &values[*neighbour as usize * width..][..width];
                sums.iter_mut().zip(own).for_each(|(sum, value)| *sum += value);
            }
        }
        words.extend(sums.iter().flat_map(|sum| halves(sum.to_bits())));
    }
    out.push(0, 0, &[&words]);
}

/// The vertices that find a smaller label beside them, each with the smallest.
pub(crate) fn smallest(block: &Block<'_>, labels: &[u32], out: &mut Packets) {
    changes(block, labels, out, |own, neighbours| {
        neighbours.iter().map(|neighbour| labels[*neighbour as usize]).fold(own, u32::min)
    });
}

/// The vertices whose label is not the most frequent one around them, each with that. Among equals the smallest counts.
pub(crate) fn most_frequent(block: &Block<'_>, labels: &[u32], out: &mut Packets) {
    let mut votes = Vec::new();
    changes(block, labels, out, |own, neighbours| {
        votes.clear();
        votes.extend(neighbours.iter().map(|at| labels[*at as usize]));
        votes.sort_unstable();
        votes.chunk_by(|a, b| a == b).rev().max_by_key(|same| same.len()).map_or(own, |same| same[0])
    });
}

fn changes(block: &Block<'_>, labels: &[u32], out: &mut Packets, mut new: impl FnMut(u32, &[u32]) -> u32) {
    let mut pairs = Vec::new();
    for (vertex, neighbours) in block.lists() {
        let own = labels[vertex as usize];
        let label = new(own, neighbours);
        if label != own {
            pairs.extend([vertex, label]);
        }
    }
    out.push_pairs(&pairs);
}
