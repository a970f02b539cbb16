//! One pass over a graph: what the tasks are told, and the kernel that each of their partitions runs.

use crate::blocks::{Block, Build, Scatter};
use crate::forest::Forest;
use crate::packets::{halves, joined};
use crate::relax::Relax;
use crate::triangles::{Intersect, Orient};
use crate::wire::{get, put};
use crate::{Address, Packets, Rule, Sides, neighbours};

#[derive(Debug)]
pub enum Step {
    // Over edges
    Scatter {
        vertices: u32,
        sides: Sides,
    },
    Forest {
        vertices: u32,
    },
    // Over the rows of a bucket
    Build {
        vertices: u32,
        sides: Sides,
    },
    Intersect {
        buckets: u32,
        ranks: Vec<u32>,
    },
    // Over blocks
    /// How often each vertex is a neighbour.
    Count {
        vertices: u32,
    },
    Sum {
        width: u32,
        values: Vec<f64>,
    },
    Smallest {
        labels: Vec<u32>,
    },
    MostFrequent {
        labels: Vec<u32>,
    },
    Relax {
        rule: Rule,
        values: Vec<u32>,
    },
    Orient {
        buckets: u32,
        degrees: Vec<u32>,
    },
}

/// The state of one partition. Edges come as pairs of numbers.
pub trait Kernel: Send {
    fn take(&mut self, to: Address, words: &[u32], out: &mut Packets);

    fn finish(&mut self, _out: &mut Packets) {}

    /// The memory that it needs, where that grows with the graph.
    fn bytes(&self) -> usize {
        0
    }
}

struct EachBlock<F>(F);

impl<F: FnMut(&Block<'_>, &mut Packets) + Send> Kernel for EachBlock<F> {
    fn take(&mut self, _to: Address, words: &[u32], out: &mut Packets) {
        self.0(&Block::of(words), out);
    }
}

fn each_block<'a>(work: impl FnMut(&Block<'_>, &mut Packets) + Send + 'a) -> Box<dyn Kernel + 'a> {
    Box::new(EachBlock(work))
}

struct Count(Vec<u64>);

impl Kernel for Count {
    fn take(&mut self, _to: Address, words: &[u32], _out: &mut Packets) {
        Block::of(words).neighbours.iter().for_each(|neighbour| self.0[*neighbour as usize] += 1);
    }

    fn finish(&mut self, out: &mut Packets) {
        out.push_counts(&self.0);
    }

    fn bytes(&self) -> usize {
        self.0.len() * 16
    }
}

const SIDES: [Sides; 4] = [Sides::Sources, Sides::Targets, Sides::Both, Sides::Simple];

impl Step {
    pub fn kernel(&self) -> Box<dyn Kernel + '_> {
        match self {
            Self::Scatter { vertices, sides } => Box::new(Scatter::new(*vertices, *sides)),
            Self::Forest { vertices } => Box::new(Forest::new(*vertices)),
            Self::Build { vertices, sides } => Box::new(Build::new(*vertices, *sides)),
            Self::Intersect { buckets, ranks } => Box::new(Intersect::new(ranks, *buckets)),
            Self::Count { vertices } => Box::new(Count(vec![0; *vertices as usize])),
            Self::Sum { width, values } => {
                each_block(|block, out| neighbours::sum(block, *width as usize, values, out))
            }
            Self::Smallest { labels } => each_block(|block, out| neighbours::smallest(block, labels, out)),
            Self::MostFrequent { labels } => {
                each_block(|block, out| neighbours::most_frequent(block, labels, out))
            }
            Self::Relax { rule, values } => Box::new(Relax::new(*rule, values)),
            Self::Orient { buckets, degrees } => Box::new(Orient::new(degrees, *buckets)),
        }
    }

    /// Whether its input has to be partitioned by bucket, and sorted by bucket and turn.
    pub fn needs_exchange(&self) -> bool {
        matches!(self, Self::Build { .. } | Self::Intersect { .. })
    }

    pub fn name(&self) -> &'static str {
        match self {
            Self::Scatter { .. } => "scatter edges",
            Self::Forest { .. } => "spanning forest",
            Self::Build { .. } => "build blocks",
            Self::Intersect { .. } => "intersect neighbours",
            Self::Count { .. } => "degrees",
            Self::Sum { .. } => "sum of neighbours",
            Self::Smallest { .. } => "smallest label",
            Self::MostFrequent { .. } => "most frequent label",
            Self::Relax { .. } => "relax",
            Self::Orient { .. } => "orient edges",
        }
    }

    /// Its kind and parameters, and the vertices' values.
    fn parts(&self) -> (Vec<u32>, &[u32], &[f64]) {
        match self {
            Self::Scatter { vertices, sides } => (vec![0, *vertices, *sides as u32], &[], &[]),
            Self::Forest { vertices } => (vec![1, *vertices], &[], &[]),
            Self::Build { vertices, sides } => (vec![2, *vertices, *sides as u32], &[], &[]),
            Self::Intersect { buckets, ranks } => (vec![3, *buckets], ranks, &[]),
            Self::Count { vertices } => (vec![4, *vertices], &[], &[]),
            Self::Sum { width, values } => (vec![5, *width], &[], values),
            Self::Smallest { labels } => (vec![6], labels, &[]),
            Self::MostFrequent { labels } => (vec![7], labels, &[]),
            Self::Orient { buckets, degrees } => (vec![8, *buckets], degrees, &[]),
            Self::Relax { rule, values } => {
                let head = match rule {
                    Rule::Distance { width } => vec![9, *width],
                    Rule::Core => vec![10],
                    Rule::Trim => vec![11],
                    Rule::Smallest => vec![12],
                    Rule::Reach => vec![13],
                    Rule::Independent { seed } => [&[14][..], &halves(*seed)].concat(),
                };
                (head, values, &[])
            }
        }
    }

    pub fn bytes(&self) -> usize {
        let (_, words, floats) = self.parts();
        size_of_val(words) + size_of_val(floats)
    }

    pub fn encode(&self, out: &mut Vec<u8>) {
        let (head, words, floats) = self.parts();
        put(out, &head, u32::to_le_bytes);
        put(out, words, u32::to_le_bytes);
        put(out, floats, f64::to_le_bytes);
    }

    pub fn decode(rest: &mut &[u8]) -> Option<Self> {
        let (head, values) = (get(rest, u32::from_le_bytes)?, get(rest, u32::from_le_bytes)?);
        let floats = get(rest, f64::from_le_bytes)?;
        let sides = |number: u32| SIDES.get(number as usize).copied();
        Some(match head[..] {
            [0, vertices, number] => Self::Scatter { vertices, sides: sides(number)? },
            [1, vertices] => Self::Forest { vertices },
            [2, vertices, number] => Self::Build { vertices, sides: sides(number)? },
            [3, buckets] => Self::Intersect { buckets, ranks: values },
            [4, vertices] => Self::Count { vertices },
            [5, width] => Self::Sum { width, values: floats },
            [6] => Self::Smallest { labels: values },
            [7] => Self::MostFrequent { labels: values },
            [8, buckets] => Self::Orient { buckets, degrees: values },
            [9, width] => Self::Relax { rule: Rule::Distance { width }, values },
            [10] => Self::Relax { rule: Rule::Core, values },
            [11] => Self::Relax { rule: Rule::Trim, values },
            [12] => Self::Relax { rule: Rule::Smallest, values },
            [13] => Self::Relax { rule: Rule::Reach, values },
            [14, ref seed @ ..] => {
                Self::Relax { rule: Rule::Independent { seed: joined(seed).next()? }, values }
            }
            _ => return None,
        })
    }
}
